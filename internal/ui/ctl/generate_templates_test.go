package ctl_test

import (
	"bytes"
	"cmp"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/prometheus/alertmanager/template"

	"github.com/hypervigil/hypervigil/internal/ui/ctl"
)

// TestTheSiteKeepsItsTemplates: with *.tmpl, Alertmanager reads hypervigil.tmpl after company.tmpl, and the last definition counts.
func TestTheSiteKeepsItsTemplates(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	const (
		company  = `{{ define "__subject" }}Company{{ end }}{{- define "slack.default.text" }}Call the help desk.{{ end }}`
		defaults = `{{ template "slack.default.title" . }}: {{ template "slack.default.text" . }}`
		chosen   = `{{ template "hypervigil.subject" . }}: {{ template "hypervigil.slack" . }}`
	)
	ours := &template.Data{
		Status: "firing", CommonLabels: template.KV{"hypervigil": "tell"},
		Alerts: template.Alerts{{Status: "firing", Annotations: template.KV{"summary": "SQL01 is down."}}},
	}
	for name, tt := range map[string]struct {
		before, after map[string]string // the templates at the merge, and those that the site adds later
		warnings      int
		text          string
		data          *template.Data
		want          string
	}{
		"its own":                {before: map[string]string{"company.tmpl": company}, text: defaults, want: "Company: Call the help desk."},
		"its own, added later":   {after: map[string]string{"company.tmpl": company}, text: defaults, want: "Company: Call the help desk."},
		"a receiver uses ours":   {before: map[string]string{"company.tmpl": company}, text: chosen, want: "Company: Call the help desk."},
		"and gets our alert":     {before: map[string]string{"company.tmpl": company}, text: chosen, data: ours, want: "SQL01 is down.: SQL01 is down."},
		"our titles from before": {before: map[string]string{"hypervigil.tmpl": company}, text: defaults, data: ours, want: "SQL01 is down.: SQL01 is down."},
		"those and its own": {
			before: map[string]string{"hypervigil.tmpl": company, "company.tmpl": company}, warnings: 2, text: defaults, want: "Company: Call the help desk.",
		},
	} {
		for _, all := range []bool{false, true} {
			dir := t.TempDir()
			in := func(name string) string { return filepath.Join(dir, name) }
			write := func(files map[string]string) {
				for name, text := range files {
					if err := os.WriteFile(in(name), []byte(text), 0o600); err != nil {
						t.Fatal(err)
					}
				}
			}
			write(map[string]string{
				"alertmanager.yml": "templates:\n  - '*.tmpl'\nroute:\n  receiver: chat\nreceivers:\n  - name: chat\n",
				"hypervigil.yml": "clusters: [{name: c, winrm: http, nodes: [{name: n, addresses: [hv1]}]}]\n" +
					"receiver: {webhook: {token_file: ./token}, alertmanagers: ['http://127.0.0.1:9093']}\n",
				"token": "x",
			})
			write(tt.before)
			args := []string{"generate", "alertmanager", "--merge", in("alertmanager.yml"), "--out", dir}
			if all {
				args = []string{"generate", "all", "--alertmanager", in("alertmanager.yml"), "--prometheus", in("prometheus.yml")}
			}
			var out bytes.Buffer
			code := ctl.Run(t.Context(), append(args, "--config", in("hypervigil.yml")), &out, &out)
			if code != 0 || strings.Count(out.String(), "warning: ") != tt.warnings {
				t.Fatalf("%s: %v = %d, want %d warnings:\n%s", name, args, code, tt.warnings, &out)
			}
			write(tt.after)
			loaded, err := template.FromGlobs([]string{in("hypervigil.tmpl"), in("*.tmpl")})
			if err != nil {
				t.Fatal(err)
			}
			got, err := loaded.ExecuteTextString(tt.text, cmp.Or(tt.data, &template.Data{}))
			if got, _, _ = strings.Cut(got, "\n"); err != nil || got != tt.want {
				t.Errorf("%s: after %v, the alert reads %q (%v), want %q", name, args, got, err, tt.want)
			}
		}
	}
}
