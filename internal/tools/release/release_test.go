package main

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/setup/generate"
	"github.com/hypervigil/hypervigil/internal/test/support/external"
	"github.com/hypervigil/hypervigil/internal/test/support/ostest"
)

// packed writes the archive of a platform with small files in the programs' places, and returns the folder of its files.
func packed(t *testing.T, goos string) (archive string, names map[string]int64) {
	t.Helper()
	t.Chdir("../../..")
	programs, out := t.TempDir(), t.TempDir()
	suffix := ""
	if goos == "windows" {
		suffix = ".exe"
	}
	for _, p := range []string{"hypervigil", "hypervigil-exporter", "hypervigil-receiver", "hypervigilctl", "hypervigil-lab"} {
		if err := os.WriteFile(filepath.Join(programs, p+suffix), []byte(p), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	repository, err := tracked(t.Context())
	if err != nil {
		t.Skip("this is no clone of the repository: ", err)
	}
	files, err := contents(repository, programs, goos)
	if err != nil {
		t.Fatal(err)
	}
	at := time.Unix(1_760_000_000, 0)
	var sums [2][]byte
	for i := range sums {
		archive = filepath.Join(out, string(rune('a'+i)))
		write := writeTar
		if goos == "windows" {
			write = writeZip
		}
		if err := write(archive, "hypervigil-1", files, at); err != nil {
			t.Fatal(err)
		}
		if sums[i], err = os.ReadFile(archive); err != nil {
			t.Fatal(err)
		}
	}
	if !bytes.Equal(sums[0], sums[1]) {
		t.Error("the same files gave two different archives")
	}
	return archive, entries(t, archive, goos)
}

// entries are the names in an archive without their folder, and their modes.
func entries(t *testing.T, archive, goos string) map[string]int64 {
	t.Helper()
	found := map[string]int64{}
	if goos == "windows" {
		z, err := zip.OpenReader(archive)
		if err != nil {
			t.Fatal(err)
		}
		defer z.Close()
		for _, f := range z.File {
			found[strings.TrimPrefix(f.Name, "hypervigil-1/")] = int64(f.Mode().Perm())
		}
		return found
	}
	f, err := os.Open(archive)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	z, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	for r := tar.NewReader(z); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return found
		}
		if err != nil {
			t.Fatal(err)
		}
		found[strings.TrimPrefix(h.Name, "hypervigil-1/")] = h.Mode
	}
}

var link = regexp.MustCompile(`\]\(([^)#:]+)(#[^)]*)?\)`)

func TestAnArchiveHoldsWhatAUserNeeds(t *testing.T) { // it changes the working directory
	for goos, wanted := range map[string][]string{
		"linux": {
			"hypervigil", "hypervigil-exporter", "systemd/hypervigil.service", "systemd/hypervigil-receiver.service", "Containerfile",
			"rules/fast/hypervigil.rules.yml",
		},
		"windows": {"hypervigil.exe", "hypervigil-receiver.exe", "install.ps1", "docs/windows/permissions.ps1", "dashboards/overview.json"},
	} {
		t.Run(goos, func(t *testing.T) {
			_, names := packed(t, goos)
			everywhere := []string{"LICENSE", "THIRD-PARTY-LICENSES.txt", "README.md", "hypervigil.example.yml", "docs/sql/permissions.sql"}
			for _, name := range append(wanted, everywhere...) {
				if _, ok := names[name]; !ok {
					t.Errorf("%s is missing", name)
				}
			}
			for name, mode := range names {
				want := int64(0o644)
				if strings.HasPrefix(name, "hypervigil") && name != "hypervigil.example.yml" {
					want = 0o755
				}
				if mode != want {
					t.Errorf("%s has mode %o, want %o", name, mode, want)
				}
				if path.Ext(name) == ".go" {
					t.Errorf("%s is in it", name)
				}
				if strings.HasPrefix(name, "internal/") {
					t.Errorf("%s is in a folder of the source tree", name)
				}
				if path.Ext(name) == ".md" {
					linked(t, name, names)
				}
			}
		})
	}
}

// linked checks that the links of a page lead to files of the same archive.
func linked(t *testing.T, page string, names map[string]int64) {
	t.Helper()
	b, err := file{source: page}.read()
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range link.FindAllStringSubmatch(string(b), -1) {
		to := path.Join(path.Dir(page), m[1])
		found := false
		for name := range names {
			found = found || name == to || strings.HasPrefix(name, to+"/")
		}
		if !found {
			t.Errorf("%s links to %s, which is not in the archive", page, m[1])
		}
	}
}

// TestPowerShellScripts checks what can be checked without Windows.
func TestPowerShellScripts(t *testing.T) {
	t.Parallel()
	comments := regexp.MustCompile(`(?s)<#.*?#>|(?m)^\s*#.*?$`)
	for _, path := range []string{"../../../docs/windows/install.ps1", "../../../docs/windows/permissions.ps1"} {
		b, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		for n, c := range b {
			if c >= 0x80 { // Windows PowerShell reads a file without a byte order mark in the code page of the system
				t.Fatalf("%s: byte %d is not ASCII", path, n)
			}
		}
		code := comments.ReplaceAllString(string(b), "")
		for _, line := range strings.Split(code, "\n") {
			if strings.Count(line, `"`)%2 != 0 || strings.Count(line, "'")%2 != 0 {
				t.Errorf("%s: a quotation mark is missing: %s", path, line)
			}
		}
		outside := regexp.MustCompile(`"[^"]*"|'[^']*'`).ReplaceAllString(code, "")
		for _, pair := range []string{"()", "{}", "[]"} {
			if opened, closed := strings.Count(outside, pair[:1]), strings.Count(outside, pair[1:]); opened != closed {
				t.Errorf("%s: %d times %s, %d times %s", path, opened, pair[:1], closed, pair[1:])
			}
		}
		for _, name := range regexp.MustCompile(`hypervigil(ctl|-[a-z]+)`).FindAllString(code, -1) {
			if _, err := os.Stat("../../../cmd/" + name); err != nil {
				t.Errorf("%s names the program %s: %v", path, name, err)
			}
		}
	}
}

// TestNewerCommitsHaveNewerVersions: apt refuses to update a package to an older version.
func TestNewerCommitsHaveNewerVersions(t *testing.T) {
	t.Parallel()
	dpkg, rpm := external.Need(t, "dpkg"), external.Need(t, "rpm")
	version := func(number, committed string) string {
		at, err := time.Parse(time.RFC3339, committed)
		if err != nil {
			t.Fatal(err)
		}
		return (&release{version: number, time: at}).packageVersion()
	}
	order := []string{
		"0~f000000", "0.0.0~20261223034759.1c6346f01234", "0.2.0", "0.2.0+3.g1c6346f", // the forms of earlier packages
		version("0.3.0", "2026-12-31T00:30:00+01:00"), version("0.3.0", "2026-12-30T23:30:01Z"), version("0.3.0", "2027-02-01T00:00:00Z"),
		version("0.3.1", "2027-01-01T00:00:00Z"), version("0.10.0-rc.1", "2027-03-01T00:00:00Z"), version("0.10.0", "2027-03-01T00:00:00Z"),
	}
	for n, newer := range order[1:] {
		if out, err := exec.CommandContext(t.Context(), dpkg, "--compare-versions", order[n], "lt", newer).CombinedOutput(); err != nil {
			t.Errorf("dpkg: %s is not older than %s: %v %s", order[n], newer, err, out)
		}
		compare := `%{lua:print(rpm.vercmp("` + order[n] + `", "` + newer + `"))}`
		if out, err := exec.CommandContext(t.Context(), rpm, "--eval", compare).CombinedOutput(); string(out) != "-1\n" {
			t.Errorf("rpm: %s is not older than %s: %v %s", order[n], newer, err, out)
		}
	}
}

// TestPurgeTakesOurPartOutOfPrometheus: otherwise it reports for ever that Hypervigil is down. A file whose marks were damaged stays as it is.
func TestPurgeTakesOurPartOutOfPrometheus(t *testing.T) {
	t.Parallel()
	ostest.NeedLinux(t, "Debian and RPM packages")
	sh, err := exec.LookPath("sh")
	if err != nil {
		t.Skip("no POSIX shell")
	}
	script, err := os.ReadFile("package/postremove.sh")
	if err != nil {
		t.Fatal(err)
	}
	purge := func(dir string) {
		t.Helper()
		text := strings.NewReplacer("/run/systemd/system", dir+"/none", "/etc/prometheus", dir).Replace(string(script))
		if out, err := exec.CommandContext(t.Context(), sh, "-c", text, "postremove.sh", "purge").CombinedOutput(); err != nil {
			t.Errorf("%v\n%s", err, out)
		}
	}
	const before = "scrape_configs:\n  - job_name: ours\n"
	for name, damaged := range map[string]bool{"whole marks": false, "a missing mark": true} {
		dir := t.TempDir()
		merged, err := generate.MergePrometheus([]byte(before), config.Default(), generate.Options{})
		if err != nil {
			t.Fatal(err)
		}
		want := before
		if damaged {
			merged = bytes.Replace(merged, []byte("# END Hypervigil"), nil, 1)
			want = string(merged)
		}
		file := filepath.Join(dir, "prometheus.yml")
		if err := os.WriteFile(file, merged, 0o600); err != nil {
			t.Fatal(err)
		}
		purge(dir)
		if got, err := os.ReadFile(file); err != nil || string(got) != want {
			t.Errorf("%s: %v, left is:\n%s", name, err, got)
		}
	}
	// Without a template that it uses, Alertmanager could not send a notification of the site.
	const block = "# BEGIN Hypervigil\ntemplates: [hypervigil.tmpl]\n# END Hypervigil\n"
	for site, kept := range map[string]bool{
		"title: '{{ template \"hypervigil.title\" . }}'\n": true, `title: "{{template \"hypervigil.title\" .}}"` + "\n": true,
		"# title: '{{ template \"hypervigil.title\" . }}'\n": false, "title: ours\n": false,
	} {
		dir := t.TempDir()
		file, templates := filepath.Join(dir, "alertmanager.yml"), filepath.Join(dir, generate.TemplatesFile)
		if err := errors.Join(os.WriteFile(file, []byte(site+block), 0o600), os.WriteFile(templates, nil, 0o600)); err != nil {
			t.Fatal(err)
		}
		purge(dir)
		got, err := os.ReadFile(file)
		if _, gone := os.Stat(templates); err != nil || strings.Contains(string(got), block) != kept || (gone == nil) != kept {
			t.Errorf("%s: %v, %v, want the templates kept: %t; left is:\n%s", site, err, gone, kept, got)
		}
	}
}

// TestScriptsOfPackages runs them as Debian and RPM do, with commands that only note how they were called. systemctl fails, as it does for a
// masked service: that must not leave a package half installed.
func TestScriptsOfPackages(t *testing.T) {
	t.Parallel()
	ostest.NeedLinux(t, "Debian and RPM packages")
	sh, err := exec.LookPath("sh")
	if err != nil {
		t.Skip("no POSIX shell")
	}
	for call, want := range map[string]string{
		"postinstall.sh configure": "daemon-reload,try-restart", "postinstall.sh 2": "daemon-reload,try-restart",
		"preremove.sh upgrade": "", "preremove.sh 1": "", "preremove.sh remove": "disable", "preremove.sh 0": "disable",
		"postremove.sh upgrade": "daemon-reload", "postremove.sh purge": "daemon-reload,try-reload-or-restart", "postremove.sh 0": "daemon-reload",
	} {
		t.Run(call, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			name, arg, _ := strings.Cut(call, " ")
			script, err := os.ReadFile(filepath.Join("package", name))
			if err != nil {
				t.Fatal(err)
			}
			reported := filepath.Join(dir, "said")
			commands := "systemctl() { echo \"$1\" >>'" + reported + "'; return 1; }\n" +
				"useradd() { :; }; usermod() { :; }; groupadd() { :; }; install() { :; }; getent() { return 2; }; id() { return 1; }\n"
			text := commands + strings.NewReplacer("/run/systemd/system", dir, "/etc/prometheus", dir).Replace(string(script))
			if out, err := exec.CommandContext(t.Context(), sh, "-c", text, name, arg).CombinedOutput(); err != nil {
				t.Errorf("%v\n%s", err, out)
			}
			got, _ := os.ReadFile(reported) // missing if systemctl was not called
			if got := strings.Join(strings.Fields(string(got)), ","); got != want {
				t.Errorf("systemctl was called for %q, want %q", got, want)
			}
		})
	}
}
