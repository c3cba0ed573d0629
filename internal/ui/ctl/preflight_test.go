package ctl_test

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/go-kit/log"

	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/setup/preflight"
	"github.com/hypervigil/hypervigil/internal/test/support/ostest"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
	"github.com/hypervigil/hypervigil/internal/ui/ctl"
)

func TestPreflight(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	ostest.CacheDir(t)
	virtual.Test(t, func(t *testing.T) {
		if runtime.GOOS != "linux" {
			t.Skip("the lab's dead machines need Linux")
		}
		l, err := lab.Start(lab.Options{Dir: t.TempDir(), Logger: log.NewNopLogger(), Memory: virtual.Network()})
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		path, err := l.Config(lab.ConfigOptions{Alertmanagers: []string{"http://127.0.0.1:9093"}})
		if err != nil {
			t.Fatal(err)
		}
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		wrong := filepath.Join(t.TempDir(), "wrong.yml")
		if err := os.WriteFile(wrong, bytes.Replace(text, []byte(l.Address("HV1")), []byte("hv1.invalid"), 1), 0o600); err != nil {
			t.Fatal(err)
		}
		run := func(args ...string) (int, string) {
			var out, errs bytes.Buffer
			return ctl.Run(t.Context(), append([]string{"preflight"}, args...), &out, &errs), out.String()
		}
		code, out := run("--config", wrong)
		const want = "ERROR: The name cannot be resolved.\n  where:  hv-lab/HV1\n  detail: hv-lab/HV1: "
		if code != 1 || !strings.HasPrefix(out, want) || !strings.Contains(out, "\n  why:    ") || !strings.Contains(out, "\n  fix:    "+
			"Correct the DNS settings") {
			t.Errorf("preflight = %d, %s\nwant 1, %s", code, out, want)
		}
		if !strings.Contains(out, "\nNot checked: Alertmanager does not answer. Start it, and run preflight again.") {
			t.Errorf("preflight = %s, want that Alertmanager was not checked", out)
		}
		code, out = run("--config", wrong, "--json")
		var r preflight.Report
		if err := json.Unmarshal([]byte(out), &r); err != nil || code != 1 || len(r.Findings) != 1 || r.Findings[0].Locations[0].Name != "hv-lab/HV1" {
			t.Errorf("preflight --json = %d, %s, %v, want the finding", code, out, err)
		}
		// Each command stands alone in its line, so that it can be copied.
		l.Alter(lab.Alteration{Revoked: []lab.Revoked{{Machine: "SQL03", User: "hv-reader", Right: lab.ReadServices}}})
		if _, out = run("--config", path); !strings.Contains(out, "\n          docs/windows/permissions.ps1 -Account 'hv-reader' -Role Guest\n\n") {
			t.Errorf("preflight = %s\nwant the command in a line of its own", out)
		}
		l.Alter(lab.Alteration{})
		if code, out = run("--config", path); code != 0 || !strings.HasSuffix(out, "\nNo problems found, but not everything was checked.\n") {
			t.Errorf("preflight of a healthy cluster = %d, %s, want 0 and no problem", code, out)
		}
		if code, out = run("--configuration", wrong); code != 2 {
			t.Errorf("preflight of a wrong call = %d, %s, want 2", code, out)
		}
	})
}
