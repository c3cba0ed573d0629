package ctl_test

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hypervigil/hypervigil/internal/test/support/ostest"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
	"github.com/hypervigil/hypervigil/internal/ui/ctl"
)

// TestConformance runs the command as a volunteer does, from a node's address to the report.
func TestConformance(t *testing.T) {
	if testing.Short() {
		t.Skip("it runs the whole check several times")
	}
	virtual.Test(t, func(t *testing.T) {
		vars := serve(t, "--as-installed")
		dir := t.TempDir()
		file := filepath.Join(dir, "hypervigil.yml")
		text := run(t, "discover", "--node", vars["NODE"], "--credentials", vars["CREDENTIALS"])
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		out := filepath.Join(dir, "new", "report")
		shown := run(t, "conformance", "--config", file, "--out", out)
		if !strings.Contains(shown, " identify: holds\n") || !strings.Contains(shown, " 0 fail.\nReport: "+filepath.Join(out, "report.txt")) {
			t.Errorf("conformance prints\n%s", shown)
		}
		wrong := filepath.Join(dir, "wrong.yml")
		if err := os.WriteFile(wrong, []byte(strings.ReplaceAll(text, "instance: REPORTING", "instance: OTHER")), 0o600); err != nil {
			t.Fatal(err)
		}
		interrupted, interrupt := context.WithCancel(t.Context())
		interrupt()
		for _, tt := range []struct {
			ctx          context.Context
			args         []string
			stdout, want string
		}{
			{t.Context(), []string{"--config", wrong, "--out", out}, " services: FAILS\n", " assertions fail\n"},
			{interrupted, []string{"--config", file, "--out", out}, "\n0 of ", "interrupted; the report contains what was checked"},
			{t.Context(), []string{"--config", filepath.Join(dir, "none.yml")}, "", "none.yml: " + ostest.NoFile()},
			{t.Context(), []string{"--config", file, "--change-vm", "hv-lab/SQL01"}, "", "differ; pass the VM that may be changed in both"},
			{t.Context(), []string{"--config", file, "--out", out, "--drill", out + "/."}, "", "would replace the report of the drill"},
			{t.Context(), []string{"--config", file, "--out", dir, "--drill", out}, "", "is not the report of a drill"},
			{t.Context(), []string{"--config", file, "--out", out, "--drill", dir}, "", "leave out --drill"},
			{t.Context(), []string{"--config", file, "--out", file}, "", "write report: "},
		} {
			var stdout, stderr bytes.Buffer
			code := ctl.Run(tt.ctx, append([]string{"conformance"}, tt.args...), &stdout, &stderr)
			if code != 1 || !strings.Contains(stdout.String(), tt.stdout) || !strings.Contains(stderr.String(), tt.want) {
				t.Errorf("conformance %v = %d, want 1 and %q\n%s%s", tt.args, code, tt.want, stdout.String(), stderr.String())
			}
		}
	})
}
