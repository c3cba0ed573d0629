//go:build e2e

package e2e

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/stack"
	"github.com/hypervigil/hypervigil/internal/platform/buildinfo"
	"github.com/hypervigil/hypervigil/internal/test/support/external"
)

var releaseOnce sync.Once

// release returns a folder with the packages for this platform. They are built once for all tests.
func release(t *testing.T) string {
	t.Helper()
	dir := filepath.Join(bin, "release")
	releaseOnce.Do(func() { buildRelease(t, dir, "022") })
	return dir
}

// released is the file of the release that matches a pattern.
func released(t *testing.T, pattern string) string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(release(t), pattern))
	if err != nil || len(files) != 1 {
		t.Fatalf("%s = %q, %v; want one file", pattern, files, err)
	}
	return files[0]
}

var debianOnce sync.Once

// debian returns a clean system for one test.
func debian(t *testing.T) string {
	t.Helper()
	mmdebstrap := external.Need(t, "mmdebstrap")
	clean, own := filepath.Join(bin, "debian"), filepath.Join(t.TempDir(), "debian")
	debianOnce.Do(func() { command(t, nil, mmdebstrap, "--variant=essential", "--include=passwd", "bookworm", clean) })
	command(t, nil, "cp", "--archive", clean, own)
	return own
}

// hasLicences checks that an installed system has the licences of the linked modules.
func hasLicences(t *testing.T, root string) {
	t.Helper()
	command(t, nil, "cmp", "../../../THIRD-PARTY-LICENSES.txt", filepath.Join(root, "usr/share/hypervigil/THIRD-PARTY-LICENSES.txt"))
}

func TestTheDebianPackageHasTheLicences(t *testing.T) { // as below
	root := t.TempDir()
	command(t, nil, external.Need(t, "dpkg-deb"), "--extract", released(t, "*.deb"), root)
	hasLicences(t, root)
}

// TestRPM installs and removes the package as Red Hat does, in a system that lacks only the packages that it needs.
func TestRPM(t *testing.T) { // as below
	if os.Geteuid() != 0 {
		t.Skip("to install a package needs root")
	}
	program, root := external.Need(t, "rpm"), debian(t)
	rpm := func(args ...string) { command(t, nil, program, append([]string{"--root", root}, args...)...) }
	rpm("--initdb")
	rpm("--install", "--nodeps", released(t, "*.rpm"))
	rpm("--verify", "--nodeps", "hypervigil")
	for _, name := range []string{"hypervigil-exporter", "hypervigil-receiver"} {
		command(t, nil, "chroot", root, "id", name)
		command(t, nil, "chroot", root, name, "--version")
	}
	command(t, nil, "chroot", root, "hypervigil", "--version")
	hasLicences(t, root)
	rpm("--erase", "hypervigil")
	for _, name := range []string{"usr/bin/hypervigilctl", "usr/share/hypervigil"} {
		if _, err := os.Stat(filepath.Join(root, name)); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s is left behind: %v", name, err)
		}
	}
}

// TestContainer builds the image from the archive, and lets its user write to the folder of the ledger.
func TestContainer(t *testing.T) { // as below
	if os.Geteuid() != 0 {
		t.Skip("to build a container needs root here")
	}
	program, dir := external.Need(t, "buildah"), t.TempDir()
	buildah := func(args ...string) string {
		storage := []string{"--root", filepath.Join(dir, "images"), "--runroot", filepath.Join(dir, "run"), "--storage-driver", "vfs"}
		return strings.TrimSpace(command(t, nil, program, append(storage, args...)...))
	}
	archive := filepath.Join(dir, "archive")
	command(t, nil, "tar", "--extract", "--strip-components=1", "--one-top-level="+archive, "--file="+released(t, "*.tar.gz"))
	buildah("build", "--isolation=chroot", "--tag=hypervigil", archive)
	container := buildah("from", "--pull=never", "localhost/hypervigil")
	out := buildah("run", "--isolation=chroot", container, "--", "hypervigilctl", "generate", "rules", "--out=/var/lib/hypervigil")
	if out != "/var/lib/hypervigil/hypervigil.rules.yml" {
		t.Errorf("it writes %q", out)
	}
	buildah("run", "--isolation=chroot", container, "--", "hypervigil", "serve", "--help")
	hasLicences(t, buildah("mount", container))
	buildah("rm", "--all")
}

func buildRelease(t *testing.T, dir, umask string, env ...string) {
	t.Helper()
	modules, err := filepath.Abs("testdata/no_modules.sh")
	if err != nil {
		t.Fatal(err)
	}
	env = append(env, "CYCLONEDX="+modules, "NFPM="+strings.TrimSpace(command(t, nil, "../../tools/ensure", "nfpm")))
	command(t, env, "sh", "-c", `umask "$0" && exec go -C ../../.. run ./internal/tools/release "$@"`, umask,
		"--version=0.1.0", "--time=1", "--out="+dir, "linux/"+runtime.GOARCH)
}

// TestReleasesAreReproducible: the same commit gives the same bytes, no matter who builds it, where and when.
func TestReleasesAreReproducible(t *testing.T) { // a build takes all processors, and the other tests measure time
	first, second := release(t), filepath.Join(t.TempDir(), "second")
	buildRelease(t, second, "077", "TMPDIR="+t.TempDir(), "TZ=Asia/Tokyo")
	files, err := os.ReadDir(first)
	if err != nil {
		t.Fatal(err)
	}
	if len(files) < 5 {
		t.Errorf("%d files, want an archive, two packages, the list of modules and the checksums", len(files))
	}
	for _, f := range files {
		a, err := os.ReadFile(filepath.Join(first, f.Name()))
		if err != nil {
			t.Fatal(err)
		}
		if b, err := os.ReadFile(filepath.Join(second, f.Name())); err != nil || !bytes.Equal(a, b) {
			t.Errorf("%s differs in the second build, %v", f.Name(), err)
		}
	}
}

// TestGoInstall installs each program from a clone without network. The one program then heals a crash.
func TestGoInstall(t *testing.T) { // as above
	clone, to := filepath.Join(t.TempDir(), "clone"), t.TempDir()
	command(t, nil, "git", "clone", "--quiet", "--depth=1", "file://"+absolute(t, "../../.."), clone)
	if mod := command(t, nil, "go", "-C", clone, "mod", "edit", "-json"); !strings.Contains(mod, `"Replace": null`) ||
		!strings.Contains(mod, `"Exclude": null`) {
		t.Error("go.mod has replace or exclude, with which \"go install\" of a version refuses it")
	}
	command(t, []string{"GOBIN=" + to, "GOPROXY=off", "GOWORK=off", "GOFLAGS=-trimpath"}, "go", "-C", clone, "install", "-ldflags=-w", "./cmd/...")
	for _, name := range []string{"hypervigil", "hypervigil-exporter", "hypervigil-receiver", "hypervigilctl", "hypervigil-lab"} {
		want := name + ", version " + buildinfo.Version() + " "
		if out := command(t, nil, "sh", "-c", `"$0" --version 2>&1`, filepath.Join(to, name)); !strings.HasPrefix(out, want) {
			t.Errorf("%s --version: %q, want %q", name, out, want)
		}
	}
	t.Parallel() // the build is over
	s, err := stack.Start(t.Context(), stack.Options{Dir: t.TempDir(), Programs: stack.Programs{One: stack.OneIn(to)}, Out: testLog{t}})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Stop()
	got := outcomeOf(trial(t, s, model.Request{Fault: model.ServiceCrash, VM: "SQL01"}, time.Minute))
	if want := (outcome{Outcome: "healed", HealedBy: "hypervigil", Commands: 1, Starts: 1}); got != want {
		t.Errorf("a crash: %+v, want %+v", got, want)
	}
}
