//go:build linux && !race

package ctl_test

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/setup/drill"
	"github.com/hypervigil/hypervigil/internal/test/support/adtest"
)

// TestTheCommandsOfREADME runs its commands up to serve in a fresh clone of the last commit, as an administrator who has run kinit.
// TestTheFirstRecoveryOfREADME in internal/test/e2e runs the others. The race detector would not see into these programs.
func TestTheCommandsOfREADME(t *testing.T) {
	if testing.Short() {
		t.Skip("it builds the programs, and plays the demo")
	}
	if _, err := os.Stat("../../../.git"); err != nil {
		t.Skip("it needs a clone")
	}
	if !adtest.Apart(t) { // for the names of the lab, and the console's port
		return
	}
	clone := filepath.Join(t.TempDir(), "hypervigil")
	if out, err := exec.CommandContext(t.Context(), "git", "clone", "--quiet", "../../..", clone).CombinedOutput(); err != nil {
		t.Fatalf("git clone: %v\n%s", err, out)
	}
	commands := ""
	for _, rest := range strings.Split(fileText(t, clone, "README.md"), "```sh\n")[1:] {
		block, _, _ := strings.Cut(rest, "```")
		commands += block
	}
	for line := range strings.Lines(commands) {
		switch {
		case strings.HasPrefix(line, "make test "): // CI runs each of its tests
			if !strings.Contains(fileText(t, clone, ".ci/run"), "\nmake test ") {
				t.Error("CI does not run README's make test")
			}
		case strings.HasPrefix(line, "make demo "):
			demoAsPrinted(t, clone, line)
		case strings.Contains(line, " serve "):
			serveAsPrinted(t, clone, line)
			return
		default:
			if out, err := shell(t.Context(), clone, line).CombinedOutput(); err != nil {
				t.Fatalf("%s%v\n%s", line, err, out)
			}
		}
	}
	t.Errorf("README does not say how to use it:\n%s", commands)
}

// demoAsPrinted runs the line without Prometheus and Alertmanager. A hang is healed, one failover cures a lost network, and nothing is
// left.
func demoAsPrinted(t *testing.T, clone, line string) {
	t.Helper()
	demo := shell(t.Context(), clone, line)
	demo.Env = append(os.Environ(), "PROMETHEUS=missing", "PROMTOOL=missing", "ALERTMANAGER=missing",
		"FAULT=", "POLICY=", "KEEP=", "DELAYS=", "CHAIN=")
	out, err := demo.CombinedOutput()
	if err != nil {
		t.Fatalf("%s%v\n%s", line, err, out)
	}
	_, story, _ := strings.Cut(string(out), "Starting Hypervigil") // after the lines of the build
	t.Log(story)
	wantInOrder(t, "the demo", story,
		"Fault 1 of 2", "hangs", "SQLServerHung fires", "The cluster calls SQL02 healthy", "confirmed the hang", "safety checks pass",
		"end process", "start MSSQLSERVER", "answers again", "4 commands, 0 failovers. 0 of ", `mail: "SQL02 did not accept logins, and was back`,
		"Fault 2 of 2", "SQLServerCutOff fires", "has no uplink", "has quorum", "move SQL01", "answers again",
		"1 command, 1 failover. 0 of ", `mail: "SQL01 had no network connection, and was back`,
		"make demo FAULT=service-crash", "Everything has stopped")
	if number := regexp.MustCompile(`\bG\d+`).FindString(story); number != "" {
		t.Errorf("the demo names the safety check %s", number)
	}
	if n := strings.Count(story, "\n") - strings.Count(story, "  …\n"); n > 25 { // a slow demo shows that it goes on
		t.Errorf("the demo has %d lines, want at most 25", n)
	}
	dir := filepath.Join(clone, "build", "demo")
	checkDemoReport(t, dir)
	checkDemoLeftNothing(t, dir)
}

// wantInOrder ignores how the text is wrapped.
func wantInOrder(t *testing.T, name, text string, parts ...string) {
	t.Helper()
	text = strings.Join(strings.Fields(text), " ")
	for _, part := range parts {
		_, rest, ok := strings.Cut(text, part)
		if !ok {
			t.Errorf("%s: %q is missing, or not in its place", name, part)
			continue
		}
		text = rest
	}
}

func checkDemoReport(t *testing.T, dir string) {
	t.Helper()
	var report drill.Report
	if err := json.Unmarshal([]byte(fileText(t, dir, "report.json")), &report); err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, tr := range report.Trials {
		got = append(got, fmt.Sprintln(tr.Fault, tr.VM, tr.Outcome, tr.Acts, tr.Commands, tr.FailoversByCluster, tr.FailoversCommanded))
		if tr.DetectionSeconds == nil || tr.SQLDownSeconds == nil {
			t.Errorf("%s: the report lacks the time of the detection or of the outage", tr.Fault)
		}
	}
	want := []string{
		"sql-hang SQL02 healed hypervigil " +
			"[Win32_Service.StopService Win32_Process.Terminate Win32_Service.StartService Win32_Service.StartService] 0 0\n",
		"lan-board SQL01 healed hypervigil [MSCluster_ResourceGroup.MoveToNewNodeParams] 0 1\n",
	}
	if !slices.Equal(got, want) {
		t.Fatalf("the report has %q, want %q", got, want)
	}
	// The story's reasons for the move are those of the safety checks.
	move := fmt.Sprint(report.Trials[1].Timeline)
	for _, reason := range []string{"held not confirmed yet", "uplink is down; confirmed", "has quorum", "is the destination"} {
		if !strings.Contains(move, reason) {
			t.Errorf("the timeline of the move lacks %q: %s", reason, move)
		}
	}
	if !slices.ContainsFunc(report.Parameters, func(p drill.Parameter) bool { return p.Name == "receiver.hold_off" }) {
		t.Error("the report does not list the shortened waits")
	}
}

// checkDemoLeftNothing checks that the demo's one process, and every address, is gone.
func checkDemoLeftNothing(t *testing.T, dir string) {
	t.Helper()
	processes := regexp.MustCompile(`\(process (\d+)`).FindAllStringSubmatch(fileText(t, dir, "stage.log"), -1)
	if len(processes) != 1 {
		t.Fatalf("the demo reported %d processes, want 1", len(processes))
	}
	if _, err := os.Stat("/proc/" + processes[0][1]); err == nil {
		t.Errorf("process %s of the demo still runs", processes[0][1])
	}
	for _, address := range regexp.MustCompile(`127\.[\d.]+:\d+`).FindAllString(fileText(t, dir, "env"), -1) {
		if c, err := net.DialTimeout("tcp", address, time.Second); err == nil {
			c.Close()
			t.Errorf("someone still listens on %s", address)
		}
	}
}

// serveAsPrinted runs the line with a node of the lab, until status reports a healthy cluster that is only observed.
func serveAsPrinted(t *testing.T, clone, line string) {
	t.Helper()
	realm, names := joined(t, "")
	mountHosts(t, names)
	t.Setenv("KRB5_CONFIG", realm.Config)
	t.Setenv("KRB5CCNAME", "FILE:"+realm.Cache())
	t.Setenv("HOME", t.TempDir())
	output, err := os.Create(filepath.Join(clone, "serve.log"))
	if err != nil {
		t.Fatal(err)
	}
	defer output.Close()
	ctx, stop := context.WithTimeout(t.Context(), 4*time.Minute)
	defer stop()
	serve := shell(ctx, clone, "exec "+strings.Replace(line, "hv1.corp.example", full("HV1"), 1))
	serve.Stdout, serve.Stderr = output, output
	if err := serve.Start(); err != nil {
		t.Fatal(err)
	}
	var ended error
	over := make(chan struct{})
	go func() { ended = serve.Wait(); close(over); stop() }()
	const healthy = "All 5 SQL Servers are healthy"
	var status string
	for ctx.Err() == nil && !strings.Contains(status, healthy) {
		time.Sleep(time.Second)
		out, _ := shell(t.Context(), clone, "./hypervigil status").Output() // it fails until the console listens
		status = cmp.Or(string(out), status)
	}
	_ = serve.Process.Signal(syscall.SIGINT) // it may have ended before
	<-over
	printed := fileText(t, clone, "serve.log")
	if ended != nil || !strings.Contains(status, healthy) || !strings.Contains(printed, "Console: http://127.0.0.1:9878") {
		t.Fatalf("%s%v\n%s\nstatus:\n%s", line, ended, printed, status)
	}
	if written := fileText(t, clone, "hypervigil.yml"); !strings.Contains(written, "mode: observe") || strings.Contains(written, "mode: act") {
		t.Errorf("serve wrote a configuration that does more than observe:\n%s", written)
	}
}

func shell(ctx context.Context, dir, line string) *exec.Cmd {
	c := exec.CommandContext(ctx, "sh", "-c", line)
	c.Dir = dir
	return c
}

func fileText(t *testing.T, dir, name string) string {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}
