package workflows

// These tests are not parallel: Linux refuses to run a new script while another test's fork still has it open for writing.

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hypervigil/hypervigil/internal/test/support/external"
)

// standIn is a program that prints how it was called. It fails if FAIL has its name.
const standIn = `#!/bin/sh
printf '%s\n' "called: ${0##*/} $*"
[ "${0##*/}" != "$FAIL" ]
`

// run runs a command in a new folder with these files. Its folder bin comes first in PATH.
func run(t *testing.T, files map[string]string, failing string, command ...string) (string, error) {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o700)); err != nil {
			t.Fatal(err)
		}
	}
	c := exec.CommandContext(t.Context(), command[0], command[1:]...)
	c.Dir = dir
	c.Env = append(os.Environ(), "PATH="+dir+"/bin:"+os.Getenv("PATH"), "HOME="+dir, "FAIL="+failing,
		"COMPUTERNAME=RUNNER", "POWERSHELL_TELEMETRY_OPTOUT=1", "NO_COLOR=1")
	out, err := c.CombinedOutput()
	return string(out), err
}

func TestAJobRunsOnlyItsStages(t *testing.T) {
	files := map[string]string{
		".ci/run":               read(t, ".ci/run"),
		".ci/proof":             read(t, ".ci/proof"),
		"internal/tools/verify": "#!/bin/sh\necho \"verify $* peers=$REQUIRE_PEERS\"; exit 1\n",
		"bin/dpkg-query":        "#!/bin/sh\necho install ok installed\n",
	}
	for _, name := range []string{"go", "make", "npm", "pwsh", "apt-get", "apt-cache"} {
		files["bin/"+name] = standIn
	}
	for job, want := range map[string]string{"lint": "verify lint peers=\n", "proof peers e2e": "verify proof peers e2e peers=1\n"} {
		out, err := run(t, files, "", "sh", "-c", "REQUIRE_PEERS= .ci/run "+job)
		if err == nil || !strings.HasSuffix(out, want) || strings.Contains(out, "called: make") {
			t.Errorf("%s: %v, want only %q and its failure:\n%s", job, err, want, out)
		}
	}
}

func TestATestThatEveryJobSkipsFails(t *testing.T) {
	for result, passes := range map[string]bool{"pass": true, "skip": false, "fail": false} {
		files := map[string]string{"summary": read(t, "internal/tools/summary"), "a": result + " p TestA 1\n", "b": "skip p TestA 0\n"}
		if out, err := run(t, files, "", "sh", "-c", "./summary all a b"); (err == nil) != passes {
			t.Errorf("%s and skip: %v, want that it passes: %t\n%s", result, err, passes, out)
		}
	}
}

func TestOnlyTheTagOfTheVersionIsReleased(t *testing.T) {
	for _, c := range []struct {
		version, tag, failing, want string
		uploads                     bool
	}{
		{"1.2.3", "v1.2.3", "", "create v1.2.3 --draft --verify-tag --prerelease=false", true},
		{"1.2.3-rc.1", "v1.2.3-rc.1", "", "--prerelease=true", true},
		{"1.2.3", "v1.2.4", "", "asks for v1.2.3", false},
		{"1.2.3", "v1.2.3", "go", "called: go test", false},
		{"1.2.3", "v1.2.3", "make", "called: make release", false},
	} {
		out, err := run(t, map[string]string{
			".ci/release": read(t, ".ci/release"), "internal/platform/buildinfo/VERSION": c.version + "\n",
			"bin/go": standIn, "bin/make": standIn, "bin/gh": standIn,
		}, c.failing, ".ci/release", c.tag)
		if (err == nil) != c.uploads || strings.Contains(out, "called: gh") != c.uploads || !strings.Contains(out, c.want) {
			t.Errorf("%+v: %v\n%s", c, err, out)
		}
	}
}

// windows stands in for the cmdlets and drives that only Windows has.
const windows = `
foreach ($name in 'Start-Service', 'Restart-Service', 'Set-ItemProperty', 'New-Item', 'Export-Certificate', 'New-LocalUser', 'Unblock-File') {
    Set-Item "function:$name" { "called: $($MyInvocation.InvocationName) $args" }
}
function Get-ItemProperty { @{ SQLEXPRESS = 'MSSQL16.SQLEXPRESS' } }
function New-SelfSignedCertificate { @{ Thumbprint = 'AB12' } }
function Get-ChildItem { 'HTTP', 'HTTPS' | ForEach-Object { [pscustomobject]@{ Keys = "Transport=$_", 'Address=*' } } }
function Remove-Item { "called: Remove-Item $($input.Keys)." }
`

func TestTheWindowsRunnerIsPreparedAsTheManualSays(t *testing.T) {
	pwsh := external.Need(t, "pwsh")
	const page = "docs/guides/test-your-cluster.md"
	script := read(t, ".ci/windows.ps1")
	files := map[string]string{
		"windows.ps1": script, page: read(t, page), "docs/windows/permissions.ps1": `"called: permissions $args"`,
		"bin/go": standIn, "bin/choco": standIn, "bin/sqlcmd": standIn, "bin/certutil": standIn, "build/bin/trial.exe": standIn,
	}
	prepare := func(failing, flag string) (string, error) {
		return run(t, files, failing, pwsh, "-NoProfile", "-NonInteractive", "-Command", windows+"./windows.ps1 "+flag)
	}
	out, err := prepare("", "-DisposableMachine")
	rest := out
	for _, want := range []string{
		"choco install sql-server-express", "Remove-Item Transport=HTTPS Address=*.", "sqlcmd", "Restart-Service MSSQL$SQLEXPRESS",
		"certutil -encode winrm.cer winrm.pem", "New-LocalUser hv-reader", `permissions -Account RUNNER\hv-operator`,
		"trial.exe --program=build/bin/hypervigil.exe --machine=RUNNER --credentials=credentials.yml --ca-file=winrm.pem --out=build/trial -- ",
	} {
		var found bool
		if _, rest, found = strings.Cut(rest, "called: "+want); err != nil || !found {
			t.Fatalf("%v, want %q next:\n%s", err, want, out)
		}
	}
	if credentials := matches(`(?s)@'(.*?)'@`, script)[0]; !strings.Contains(files[page], credentials) {
		t.Errorf("the manual has other accounts than these:%s", credentials)
	}
	for _, failing := range []string{"sqlcmd", "trial.exe"} {
		out, err := prepare(failing, "-DisposableMachine")
		if _, after, found := strings.Cut(out, "called: "+failing); err == nil || !found || strings.Contains(after, "called: ") {
			t.Errorf("%v, want an end at the failure of %s:\n%s", err, failing, out)
		}
	}
	if out, err := prepare("", ""); err == nil || strings.Contains(out, "called: ") {
		t.Errorf("%v, want a refusal without -DisposableMachine:\n%s", err, out)
	}
}
