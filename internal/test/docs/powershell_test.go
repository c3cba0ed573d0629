package docs

import (
	"encoding/json"
	"os/exec"
	"strings"
	"testing"

	"github.com/hypervigil/hypervigil/internal/test/support/external"
)

// TestPowerShellReadsTheCommands: a command that is pasted must at least be valid.
func TestPowerShellReadsTheCommands(t *testing.T) {
	t.Parallel()
	pwsh := external.Need(t, "pwsh")
	found := map[string]string{}
	for _, page := range pages(t) {
		for _, b := range blocks(read(t, page)) {
			if b.language == "powershell" {
				found[page+": "+b.text] = b.text
			}
		}
	}
	for _, script := range []string{"windows/permissions.ps1", "windows/install.ps1"} {
		found[script] = read(t, script)
	}
	if len(found) < 10 {
		t.Fatalf("%d commands found, want more", len(found))
	}
	list, err := json.Marshal(found)
	if err != nil {
		t.Fatal(err)
	}
	const parse = `
$all = [Console]::In.ReadToEnd() | ConvertFrom-Json -AsHashtable
foreach ($name in $all.Keys) {
    $errors = $null
    $null = [System.Management.Automation.Language.Parser]::ParseInput($all[$name], [ref] $null, [ref] $errors)
    foreach ($e in $errors) { "$name$($e.Message)" }
}`
	c := exec.CommandContext(t.Context(), pwsh, "-NoProfile", "-NonInteractive", "-Command", parse)
	c.Env = append(c.Environ(), "HOME="+t.TempDir(), "POWERSHELL_TELEMETRY_OPTOUT=1")
	c.Stdin = strings.NewReader(string(list))
	if out, err := c.CombinedOutput(); err != nil || len(out) > 0 {
		t.Errorf("%v\n%s", err, out)
	}
}
