package ctl_test

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hypervigil/hypervigil/internal/test/support/ostest"
	"github.com/hypervigil/hypervigil/internal/ui/ctl"
)

// TestEveryFileNamesTheCause: whichever YAML file an editor has spoilt, the error has its name, the line and the cause.
func TestEveryFileNamesTheCause(t *testing.T) {
	ostest.ConfigDir(t)
	dir := t.TempDir()
	bad, good := filepath.Join(dir, "bad.yml"), filepath.Join(dir, "good.yml")
	if err := os.WriteFile(good, []byte("rule_files: [bad.yml]\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	const cfg, nobody = "--config=../../../docs/examples/hypervigil.yml", "--receiver.url=no URL"
	for text, cause := range map[string]string{
		"a: b\r\n# \x93\x8c\x8b\x9e\r\n": "not UTF-8", // Shift-JIS
		"a: b\r# B\xfcro\r":              "not UTF-8", // Windows-1252
		"a:\n\tb: c\n":                   "tab",
		"a:\n\u3000\u3000b: c\n":         "U+3000",
		"a:\n  b:\u00a0c\n":              "U+00A0",
	} {
		if err := os.WriteFile(bad, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, args := range [][]string{
			{"config", "check", bad},
			{"checkup", "no node", "--credentials", bad},
			{"pauses", nobody, "--connection", bad},
			{"pauses", nobody, "--http.config.file", bad},
			{"generate", "prometheus", cfg, "--merge", bad},
			{"generate", "alertmanager", cfg, "--merge", bad},
			{"generate", "all", cfg, "--prometheus", bad, "--alertmanager", good},
			{"generate", "all", "--remove", "--prometheus", good, "--alertmanager", bad},
			{"budget", cfg, "--prometheus", bad, "--alertmanager", good},
			{"budget", cfg, "--prometheus", good, "--alertmanager", bad},
			{"budget", cfg, "--prometheus", good, "--alertmanager", good}, // the rules
		} {
			var out bytes.Buffer
			code := ctl.Run(t.Context(), args, &out, &out)
			if code != 1 || !strings.Contains(out.String(), "bad.yml:2: ") || !strings.Contains(out.String(), cause) {
				t.Errorf("%v with %q = %d, %s; want bad.yml:2 and %q", args, text, code, &out, cause)
			}
		}
	}
}
