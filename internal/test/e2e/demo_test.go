//go:build e2e

package e2e

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/hypervigil/hypervigil/internal/setup/drill"
)

// stuck ends a wait for something that never comes. It is no limit of time: make latency measures those.
const stuck = 8 * time.Minute

// demo is hypervigil-lab demo as make starts it.
type demo struct {
	dir string
	cmd *exec.Cmd
	out bytes.Buffer
}

func newDemo(t *testing.T, env ...string) *demo {
	t.Helper()
	p := programs(t)
	d := &demo{dir: t.TempDir()}
	d.cmd = exec.CommandContext(t.Context(), filepath.Join(bin, "hypervigil-lab"), "demo", "--dir="+d.dir)
	d.cmd.Cancel = func() error { return d.cmd.Process.Signal(os.Interrupt) }
	d.cmd.WaitDelay = 20 * time.Second
	d.cmd.Stdout, d.cmd.Stderr = &d.out, &d.out
	d.cmd.Env = append(os.Environ(), "PROMETHEUS="+p.Prometheus, "PROMTOOL="+p.Promtool, "ALERTMANAGER="+p.Alertmanager, "FAULT=", "POLICY=",
		"KEEP=", "DELAYS=", "CHAIN=")
	d.cmd.Env = append(d.cmd.Env, env...)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(d.out.String())
			for _, name := range []string{"hypervigil.log", "receiver.log"} {
				tail(t, filepath.Join(d.dir, name))
			}
		}
	})
	return d
}

func (d *demo) report(t *testing.T) drill.Report {
	t.Helper()
	var r drill.Report
	b, err := os.ReadFile(filepath.Join(d.dir, "report.json"))
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(b, &r); err != nil {
		t.Fatal(err)
	}
	return r
}

// env reads the file that the demo writes for a shell.
func (d *demo) env(t *testing.T) map[string]string {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(d.dir, "env"))
	if err != nil {
		t.Fatal(err)
	}
	vars := map[string]string{}
	for line := range strings.Lines(string(b)) {
		name, value, ok := strings.Cut(strings.TrimPrefix(strings.TrimSpace(line), "export "), "=")
		if !ok {
			t.Errorf("env has the line %q", line)
		}
		vars[name] = value
	}
	return vars
}

var processOf = regexp.MustCompile(`(\S+) +http:\S+ +\(process (\d+)`)

// leftNothing checks that every process that the demo reported, and every address, is gone.
func (d *demo) leftNothing(t *testing.T, processes int) {
	t.Helper()
	started, err := os.ReadFile(filepath.Join(d.dir, "stage.log"))
	found := processOf.FindAllStringSubmatch(string(started), -1)
	if len(found) != processes {
		t.Errorf("the demo reported %d processes, want %d; %v", len(found), processes, err)
	}
	for _, m := range found {
		pid, err := strconv.Atoi(m[2])
		if err != nil {
			t.Fatal(err)
		}
		gone(t, m[1], pid)
	}
	for name, value := range d.env(t) {
		u, err := url.Parse(value)
		if err != nil || u.Host == "" {
			continue
		}
		if c, err := net.DialTimeout("tcp", u.Host, time.Second); err == nil {
			c.Close()
			t.Errorf("%s: someone still listens on %s", name, u.Host)
		}
	}
}

var offered = regexp.MustCompile(`(agent|web)-[a-z]+`)

// TestEveryOfferedFaultOfAService plays those that the demo's error lists. The faults of SQL Server are played in virtual time, in
// internal/lab/experiment. A demo mostly waits, so each starts as soon as the one before is running.
func TestEveryOfferedFaultOfAService(t *testing.T) { // not parallel, because its demos take all processors
	wrong := newDemo(t, "FAULT=meteor")
	err := wrong.cmd.Run()
	faults := offered.FindAllString(wrong.out.String(), -1)
	if err == nil || len(faults) < 4 {
		t.Fatalf("the demo offers %v, %v", faults, err)
	}
	var demos sync.WaitGroup
	defer demos.Wait()
	for _, fault := range faults {
		d, ended := newDemo(t, "FAULT="+fault), make(chan struct{})
		demos.Go(func() {
			defer close(ended)
			if err := d.cmd.Run(); err != nil { // also after a result that was not expected
				t.Errorf("FAULT=%s: %v", fault, err)
			}
			t.Log(d.out.String())
		})
		await(t, stuck, "the start of "+fault, func() bool {
			select {
			case <-ended:
				return true
			default:
			}
			_, err := os.Stat(filepath.Join(d.dir, "env"))
			return err == nil
		})
	}
}

// TestKeep: the four programs run, two faults from outside on two virtual machines become trials, and the report, the lab's
// counters, Prometheus and the receiver agree about each.
func TestKeep(t *testing.T) {
	t.Parallel()
	d := newDemo(t, "KEEP=1", "CHAIN=four")
	if err := d.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- d.cmd.Wait() }()
	await(t, stuck, "the simulated month, and the demo's env file", func() bool {
		select {
		case err := <-ended:
			ended <- err
			t.Fatalf("the demo ended: %v", err)
		default:
		}
		_, err := os.Stat(filepath.Join(d.dir, "env"))
		return err == nil
	})
	vars := d.env(t)
	e := drill.Endpoints{
		LabControl: vars["HYPERVIGIL_LAB_CONTROL"], Exporter: vars["HYPERVIGIL_EXPORTER_URL"], Receiver: vars["HYPERVIGIL_RECEIVER_URL"],
		Prometheus: vars["PROMETHEUS_URL"], Alertmanager: vars["ALERTMANAGER_URL"],
	}
	for _, base := range []string{e.Receiver, e.Exporter, e.Prometheus, e.Alertmanager} {
		if code, body := fetch(t, base+"/-/ready"); code != 200 {
			t.Errorf("GET %s/-/ready = %d %s", base, code, body)
		}
	}
	for path, want := range map[string]string{
		"/": `: down for 47 min`, "/vms/hv-lab/SQL02": "Started by somebody else after 47 min", "/vms/hv-lab/SQL02/charts": `class="line"`,
	} {
		_, page := fetch(t, e.Receiver+path)
		if !strings.Contains(strings.ReplaceAll(page, "\u00a0", " "), want) || !strings.Contains(page, "are simulated") {
			t.Errorf("GET %s lacks %q of the simulated month, or its label", path, want)
		}
	}
	for _, f := range []string{
		`{"fault": "service-crash", "vm": "SQL02"}`,
		`{"fault": "sql-hang", "vm": "SQL03", "instance": "REPORTING"}`,
	} {
		resp, err := http.Post(e.LabControl+"/faults", "application/json", strings.NewReader(f))
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode/100 != 2 {
			t.Fatalf("POST /faults %s: %s", f, resp.Status)
		}
	}
	await(t, stuck, "two trials", func() bool { return len(d.report(t).Trials) == 2 })
	for _, tr := range d.report(t).Trials {
		t.Run(tr.VM, func(t *testing.T) { d.agree(t, e, tr) })
	}

	if err := d.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	select {
	case err := <-ended:
		if err != nil {
			t.Errorf("KEEP=1 ended by SIGTERM: %v, want exit 0", err)
		}
	case <-time.After(stuck):
		t.Fatal("SIGTERM did not end the demo")
	}
	if lines := strings.Split(d.out.String(), "\n"); lines[1] != "Console: "+e.Receiver {
		t.Errorf("the first line after the start is %q, want the console's address", lines[1])
	}
	d.leftNothing(t, 4)
}

// agree checks that all report the same about one trial.
func (d *demo) agree(t *testing.T, e drill.Endpoints, tr drill.Trial) {
	i := incidentOf(t, e, tr.Incident)
	if tr.Outcome != "healed" || string(i.Phase) != tr.Outcome {
		t.Errorf("report: %s; receiver: %s; want healed", tr.Outcome, i.Phase)
	}
	if both := d.report(t).Trials; both[0].Incident == both[1].Incident {
		t.Errorf("both trials have the incident %s", tr.Incident)
	}
	if i.Alert.Name != tr.Alert {
		t.Errorf("alert: report %q, receiver %q", tr.Alert, i.Alert.Name)
	}
	first := i.Alert.StartsAt
	if !i.Alert.FirstSign.IsZero() { // a busy machine lost scrapes, so the alert ended and fired again
		first = i.Alert.FirstSign
	}
	startsAt, err := time.Parse(time.RFC3339, tr.AlertAt)
	if err != nil || !same(startsAt, first) {
		t.Errorf("firing since: report %s, receiver %s (%v)", tr.AlertAt, first, err)
	}
	if fired := firing(t, e, tr); !same(fired, startsAt) {
		t.Errorf("firing since: report %s, Prometheus' ALERTS %s", tr.AlertAt, fired)
	}
	faultAt, err := time.Parse(time.RFC3339, tr.FaultAt)
	n := slices.IndexFunc(tr.Timeline, func(m drill.Moment) bool { return m.Event == "alert" })
	if err != nil || n < 0 || !same(faultAt.Add(time.Duration(tr.Timeline[n].AtSeconds*float64(time.Second))), startsAt) {
		t.Errorf("the report's timeline lacks the alert at %s: %v", tr.AlertAt, tr.Timeline)
	}
	counters, err := e.Counters(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var counted, sent []string
	for _, c := range counters.VMs[tr.VM].Commands {
		counted = append(counted, c.Method)
	}
	for _, a := range i.Commands {
		if a.Result == nil || !a.Result.Sent {
			t.Errorf("action %d was not sent: %+v", a.Number, a)
		}
		sent = append(sent, string(a.Command.Method))
	}
	if diff := cmp.Diff(counted, tr.Commands); diff != "" {
		t.Errorf("commands of counters and report (-counters +report):\n%s", diff)
	}
	if diff := cmp.Diff(counted, sent); diff != "" {
		t.Errorf("commands of counters and receiver (-counters +receiver):\n%s", diff)
	}
}

func same(a, b time.Time) bool { return a.Sub(b).Abs() <= time.Second }

// firing is when Prometheus' ALERTS first had the trial's alert.
func firing(t *testing.T, e drill.Endpoints, tr drill.Trial) time.Time {
	t.Helper()
	var answer struct {
		Data struct {
			Result []struct {
				Values [][2]any `json:"values"`
			} `json:"result"`
		} `json:"data"`
	}
	query := fmt.Sprintf(`ALERTS{alertname=%q,vm=%q,sql_instance=%q,alertstate="firing"}[30m]`, tr.Alert, tr.VM, tr.Instance)
	fetchJSON(t, e.Prometheus+"/api/v1/query?query="+url.QueryEscape(query), &answer)
	if len(answer.Data.Result) != 1 {
		t.Fatalf("%s has %d series, want 1", query, len(answer.Data.Result))
	}
	seconds, ok := answer.Data.Result[0].Values[0][0].(float64)
	if !ok {
		t.Fatalf("%s: %v", query, answer.Data.Result[0].Values[0])
	}
	return time.UnixMilli(int64(seconds * 1000))
}

// await polls what happens in other processes.
func await(t *testing.T, limit time.Duration, what string, ok func() bool) {
	t.Helper()
	for began := time.Now(); !ok(); time.Sleep(50 * time.Millisecond) {
		if time.Since(began) > limit {
			t.Fatalf("%s did not come within %s", what, limit)
		}
	}
}

// TestDemoInterrupted: Ctrl-C at any time leaves nothing, and a demo that did not finish does not report success.
func TestDemoInterrupted(t *testing.T) {
	t.Parallel()
	d := newDemo(t, "FAULT=guest-crash")
	if err := d.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- d.cmd.Wait() }()
	await(t, stuck, "the fault", func() bool {
		_, err := os.Stat(filepath.Join(d.dir, "env"))
		return err == nil
	})
	// The fault follows the env file within moments; wherever the signal falls, nothing may be left.
	if err := d.cmd.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	select {
	case err := <-ended:
		if _, is := errors.AsType[*exec.ExitError](err); !is {
			t.Errorf("the demo ended with %v, want an exit code that is not 0", err)
		}
	case <-time.After(stuck):
		t.Fatal("Ctrl-C did not end the demo")
	}
	d.leftNothing(t, 1)
}
