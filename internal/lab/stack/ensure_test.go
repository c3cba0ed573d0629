package stack

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"
)

// goTool stands for the go command: "go build" makes the program, "go version -m" knows nothing of a distribution's package.
const goTool = `#!/bin/sh
case $1 in
env) echo go ;;
build) while [ "$1" != -o ]; do shift; done; printf '#!/bin/sh\n' >"$2/alertmanager"; chmod +x "$2/alertmanager"; echo built >>"$BUILDS" ;;
esac
`

// ensure runs the script with these programs on PATH besides the system's, and returns what it says.
func ensure(t *testing.T, dir string, programs map[string]string) (stdout, stderr string) {
	t.Helper()
	if runtime.GOOS == "windows" {
		t.Skip("the script and its stand-ins need a POSIX system")
	}
	bin := filepath.Join(dir, "bin")
	if err := os.MkdirAll(bin, 0o755); err != nil {
		t.Fatal(err)
	}
	for name, text := range programs {
		if err := os.WriteFile(filepath.Join(bin, name), []byte(text), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	cmd := exec.CommandContext(t.Context(), "sh", "../../tools/ensure", "alertmanager")
	cmd.Env = []string{
		"PATH=" + bin + ":/usr/bin:/bin", "HOME=" + dir, "XDG_CACHE_HOME=" + filepath.Join(dir, "cache"),
		"BUILDS=" + filepath.Join(dir, "builds"), "ENSURE_SILENT_LIMIT=3",
	}
	var reported strings.Builder
	cmd.Stderr = &reported
	out, err := cmd.Output()
	if err != nil {
		t.Errorf("ensure: %v\n%s", err, reported.String())
	}
	return strings.TrimSpace(string(out)), reported.String()
}

// TestDebiansAlertmanagerWillDo: Debian 12 has 0.25, under another name.
func TestDebiansAlertmanagerWillDo(t *testing.T) {
	t.Parallel()
	for version, taken := range map[string]bool{"0.25.0": true, "0.24.0": false} {
		dir := t.TempDir()
		out, _ := ensure(t, dir, map[string]string{
			"go": goTool, "prometheus-alertmanager": "#!/bin/sh\necho 'alertmanager, version " + version + " (branch: debian/sid)'\n",
		})
		if got := out == filepath.Join(dir, "bin", "prometheus-alertmanager"); got != taken {
			t.Errorf("version %s on PATH: ensure says %s; taken = %v, want %v", version, out, got, taken)
		}
	}
}

// TestABuildIsWaitedForWhileItShowsThatItRuns, however long that is, and taken over once it does not.
func TestABuildIsWaitedForWhileItShowsThatItRuns(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("it waits for several seconds")
	}
	dir := t.TempDir()
	programs := map[string]string{"go": goTool}
	path, _ := ensure(t, dir, programs) // builds it, and says where
	lock := filepath.Dir(path) + ".lock"
	write := func(name, text string) {
		if err := os.WriteFile(filepath.Join(lock, name), []byte(text), 0o600); err != nil {
			t.Error(err)
		}
	}
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(lock, 0o755); err != nil {
		t.Fatal(err)
	}
	write("pid", fmt.Sprint(os.Getpid())) // it runs, and writes nothing after 6 s
	began := time.Now()
	done := make(chan struct{})
	go func() {
		defer close(done)
		for n := range 30 {
			write("alive", fmt.Sprint(n))
			time.Sleep(200 * time.Millisecond)
		}
	}()
	_, reported := ensure(t, dir, programs)
	<-done
	if took := time.Since(began); took < 8*time.Second || !strings.Contains(reported, "no sign of life for 3 s; taking over") {
		t.Errorf("it took over after %v, want 3 s after the last sign at 6 s:\n%s", took, reported)
	}
	if builds, _ := os.ReadFile(filepath.Join(dir, "builds")); strings.Count(string(builds), "built") != 2 {
		t.Errorf("builds: %q, want two", builds)
	}
}
