//go:build goback

package compat

import (
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/go-kit/log"

	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/test/support/servetest"
)

var releases = flag.String("releases", root+"/build/releases", "folder in which the programs of earlier releases are built and kept")

// release is an earlier release, and how a site has run it.
type release struct {
	commit, program string
	copy            string // of its ledger after an upgrade; empty if it reads today's ledger
	noticesCopy     bool   // and pauses all recovery
}

// TestGoingBack runs each earlier release, upgrades it, goes back with the commands of the manual, and upgrades again. Building them
// takes minutes, so only "make go-back" runs it.
func TestGoingBack(t *testing.T) {
	today := programs(t)
	for _, r := range []release{
		{commit: "c8be2bb", program: "hypervigil-receiver", copy: "schema2"},
		{commit: "731edce6", program: "hypervigil-receiver", copy: "schema3"},
		{commit: "e430c4d1", program: "hypervigil-receiver", copy: "schema3", noticesCopy: true},
		{commit: "2c7ec8a2", program: "hypervigil-receiver"},
		{commit: "2c7ec8a2", program: "hypervigil"},
	} {
		earlier := r.build(t)
		t.Run(r.commit+" "+r.program, func(t *testing.T) {
			t.Parallel()
			goBack(newSite(t, r), earlier, today)
		})
	}
}

func goBack(s *site, earlier, today string) {
	s.bin = earlier
	s.removeUnknownFields()
	s.start()
	s.pause("before")
	s.stop()

	s.bin = today
	s.write("hypervigil.yml", s.config)
	s.start()
	s.pause("after")
	s.heals("SQL01")
	s.stop()

	s.bin = earlier
	s.removeUnknownFields()
	if s.copy != "" {
		s.follow("mv ")
	}
	s.start()
	s.wantPauses(map[string]bool{"before": true, "after": s.copy == "", "lost-ledger": s.noticesCopy})
	if s.noticesCopy {
		s.follow("lost-ledger")
		s.stop()
		s.start()
		s.wantPauses(map[string]bool{"lost-ledger": false})
	}
	s.pause("back")
	s.heals("SQL02")
	s.stop()

	s.bin = today
	s.start()
	s.wantPauses(map[string]bool{"before": true, "back": true, "lost-ledger": false})
}

// build returns the folder with the programs of the release.
func (r release) build(t *testing.T) string {
	t.Helper()
	const script = `[ -x "$1/bin/$3" ] && [ -x "$1/bin/hypervigilctl" ] && exit
		source=$(mktemp -d)
		trap 'rm -r "$source"' EXIT
		git archive "$2" | tar -x -C "$source"
		go -C "$source" build -trimpath -o "$1/bin/" ./cmd/hypervigilctl "./cmd/$3"`
	folder, err := filepath.Abs(filepath.Join(*releases, r.commit))
	if err != nil {
		t.Fatal(err)
	}
	c := exec.CommandContext(t.Context(), "sh", "-ec", script, "sh", folder, r.commit, r.program)
	c.Dir = root
	if out, err := c.CombinedOutput(); err != nil {
		t.Fatalf("build %s: %v\n%s", r.commit, err, out)
	}
	return filepath.Join(folder, "bin")
}

// site has its configuration and its data in one folder.
type site struct {
	release
	t            *testing.T
	lab          *lab.Lab
	dir, bin     string
	config       string // for today's programs
	web, webhook string
	stop         func()
}

func newSite(t *testing.T, r release) *site {
	t.Helper()
	free := servetest.Free(t, 2)
	s := &site{release: r, t: t, dir: t.TempDir(), web: free[0], webhook: free[1]}
	var err error
	s.lab, err = lab.Start(lab.Options{Spec: model.Default(model.Quick()), Dir: s.dir, Logger: log.NewNopLogger()})
	s.check(err)
	t.Cleanup(func() { s.lab.Close() })
	file, err := s.lab.Config(lab.ConfigOptions{
		Standalone: s.standalone(), Alertmanagers: []string{"http://" + servetest.Refusing(t)}, HoldOff: time.Second, Sample: time.Second,
		Policy: "      limits: {hold: 1s}\n  approvers: [{name: ada, token_file: ./ada.token}]\n  report: {keep_months: 24}\n",
	})
	s.check(err)
	newer := "    guest_reader: winrm-reader\n"
	if s.standalone() {
		newer += "    discovery: {}\n"
	}
	s.config = strings.Replace(s.read(file), "    nodes:\n", newer+"    nodes:\n", 1)
	s.write("hypervigil.yml", s.config)
	s.write("ada.token", strings.Repeat("ada", 12)+"\n")
	return s
}

func (s *site) standalone() bool { return s.program == "hypervigil" }

func (s *site) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) read(file string) string {
	s.t.Helper()
	text, err := os.ReadFile(file)
	s.check(err)
	return string(text)
}

func (s *site) write(name, text string) {
	s.t.Helper()
	s.check(os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o600))
}

// try runs the block of the manual that has a text, with the paths and the port of this site.
func (s *site) try(text string) (string, error) {
	s.t.Helper()
	_, section, _ := strings.Cut(s.read(root+"/docs/guides/backup.md"), "### Go back")
	here := strings.NewReplacer("/etc/hypervigil", s.dir, "/var/lib/hypervigil", s.dir, "127.0.0.1:9878", s.web, "schema3", s.copy)
	for _, block := range regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(section, -1) {
		if strings.Contains(block[1], text) {
			c := exec.CommandContext(s.t.Context(), "sh", "-ec", here.Replace(block[1]))
			c.Dir = s.dir
			c.Env = []string{"PATH=" + s.bin + ":" + os.Getenv("PATH"), "HOME=" + s.dir, "HYPERVIGIL_RECEIVER_URL=http://" + s.web}
			out, err := c.CombinedOutput()
			return string(out), err
		}
	}
	s.t.Fatalf("the manual has no command with %q", text)
	return "", nil
}

func (s *site) follow(text string) {
	s.t.Helper()
	if out, err := s.try(text); err != nil {
		s.t.Fatalf("the command with %q: %v\n%s", text, err, out)
	}
}

// removeUnknownFields removes the lines that the installed release names. Each of the newer fields has one line.
func (s *site) removeUnknownFields() {
	s.t.Helper()
	check := "hypervigilctl config check"
	if s.standalone() {
		check = "hypervigil config check"
	}
	out, _ := s.try(check)
	lines := strings.SplitAfter(s.config, "\n")
	for _, match := range regexp.MustCompile(`yml:(\d+): \S+: unknown field`).FindAllStringSubmatch(out, -1) {
		line, _ := strconv.Atoi(match[1])
		lines[line-1] = ""
	}
	s.write("hypervigil.yml", strings.Join(lines, ""))
	s.follow(check)
}

// start returns when the program has had the time to notice a lost ledger.
func (s *site) start() {
	s.t.Helper()
	args := []string{"--webhook.listen-address=" + s.webhook}
	if s.standalone() {
		args = []string{"serve", "--speed=fast"}
	}
	c := exec.Command(filepath.Join(s.bin, s.program), append(args, "--config.file=hypervigil.yml", "--web.listen-address="+s.web)...)
	var output strings.Builder
	c.Dir = s.dir
	c.Stderr = &output
	s.check(c.Start())
	s.stop = sync.OnceFunc(func() {
		_ = c.Process.Signal(syscall.SIGTERM) // Wait reports an earlier end
		if err := c.Wait(); err != nil || s.t.Failed() || strings.Contains(output.String(), "damaged") {
			s.t.Errorf("%s: %v\n%s", c, err, &output)
		}
	})
	s.t.Cleanup(s.stop)
	s.until("the program answers", func() bool { return s.answers("/api/v1/pauses") })
	time.Sleep(6 * time.Second) // the file beside the ledger is written every 5 s
}

func (s *site) answers(path string) bool {
	answer, err := http.Get("http://" + s.web + path)
	return err == nil && answer.Body.Close() == nil && answer.StatusCode == http.StatusOK
}

func (s *site) until(what string, done func() bool) {
	s.t.Helper()
	for end := time.Now().Add(2 * time.Minute); !done(); time.Sleep(250 * time.Millisecond) {
		if time.Now().After(end) {
			s.t.Fatal("timed out: " + what)
		}
	}
}

func (s *site) pause(reason string) {
	s.t.Helper()
	body := fmt.Sprintf(`{"cluster": "hv-lab", "vm": "SQL04", "owner": "ada", "reason": %q}`, reason)
	if code, answer := servetest.Request(s.t, "POST", "http://"+s.web+"/api/v1/pauses", body); code != http.StatusCreated {
		s.t.Fatalf("pause: %d %s", code, answer)
	}
}

// wantPauses checks which pauses exist, by their reason or ID.
func (s *site) wantPauses(want map[string]bool) {
	s.t.Helper()
	pauses := string(get(s.t, "http://"+s.web+"/api/v1/pauses"))
	for name, exists := range want {
		if strings.Contains(pauses, strconv.Quote(name)) != exists {
			s.t.Fatalf("%s: want the pause %s: %t\n%s", s.bin, name, exists, pauses)
		}
	}
}

// heals crashes a SQL Server and waits for its recovery. Only the one program has the rules for that.
func (s *site) heals(vm string) {
	s.t.Helper()
	if !s.standalone() {
		return
	}
	healed := func() int {
		return strings.Count(string(get(s.t, "http://"+s.web+"/api/v1/incidents")), `"healed_by": "hypervigil"`)
	}
	s.until("the program is ready", func() bool { return s.answers("/-/ready") })
	before := healed()
	_, err := s.lab.Inject(model.Request{Fault: "service-crash", VM: vm})
	s.check(err)
	s.until(vm+" is recovered", func() bool { return healed() > before })
}
