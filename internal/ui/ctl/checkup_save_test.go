package ctl_test

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hypervigil/hypervigil/internal/test/support/ostest"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
	"github.com/hypervigil/hypervigil/internal/ui/ctl"
)

// TestCheckupKeepsOtherFiles: a check-up replaces only its own page, and says what it wrote and what it did not.
func TestCheckupKeepsOtherFiles(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	ostest.CacheDir(t)
	virtual.Test(t, func(t *testing.T) {
		vars := serve(t, "--as-installed", "--era", "today")
		dir := t.TempDir()
		page, edited, fresh := filepath.Join(dir, "report.html"), filepath.Join(dir, "hypervigil.yml"), filepath.Join(dir, "new.yml")
		t.Chdir(dir)
		const edits = "# hours of work\n"
		if err := os.WriteFile(edited, []byte(edits), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, c := range []struct {
			args []string
			code int
			want []string
		}{
			{[]string{"--html", edited}, 1, []string{"is not the page of a check-up"}},
			{[]string{"--html", fresh, "--save", fresh}, 1, []string{"use two files"}},
			{[]string{"--html", "new.yml", "--save", fresh}, 1, []string{"use two files"}},
			{[]string{"--html", page, "--save", edited}, 1, []string{"Wrote the report to " + page, "discover --update"}},
			{[]string{"--html", page, "--save", fresh}, 0, []string{"Wrote the report", "Wrote the configuration to " + fresh, "generate all --config"}},
		} {
			var out bytes.Buffer
			code := ctl.Run(t.Context(), append([]string{"checkup", vars["NODE"], "--credentials", vars["CREDENTIALS"]}, c.args...), &out, &out)
			for _, want := range c.want {
				if code != c.code || !strings.Contains(out.String(), want) || strings.Contains(out.String(), "--force") {
					t.Errorf("checkup %v = %d, want %d and %q, and no --force:\n%s", c.args, code, c.code, want, &out)
				}
			}
			if now, err := os.ReadFile(edited); err != nil || string(now) != edits {
				t.Fatalf("checkup %v changed the configuration (%v)", c.args, err)
			}
		}
	})
}
