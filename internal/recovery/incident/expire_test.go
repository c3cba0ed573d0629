package incident_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// reload gives the receiver a changed copy of its configuration.
func (h *harness) reload(change func(*config.Cluster)) {
	cfg, cl := *h.Config, *h.Config.Clusters[0]
	cl.VirtualMachines = slices.Clone(cl.VirtualMachines)
	change(&cl)
	cfg.Clusters = []*config.Cluster{&cl}
	h.configure(&cfg)
}

// quiet lets hours pass without events. To save time, the cluster is read every five minutes only, and readiness checks are
// not answered.
func (h *harness) quiet(d time.Duration) {
	h.t.Helper()
	usual := h.Config
	rare := *usual
	rare.Receiver.SampleInterval = 5 * time.Minute
	h.skipReadiness = true
	h.configure(&rare)
	h.advance(d)
	h.skipReadiness = false
	h.configure(usual)
}

// configure reloads the receiver with another configuration.
func (h *harness) configure(cfg *config.Config) {
	h.Config = cfg
	h.step(incident.Reloaded{At: incident.At(h.now), Config: cfg})
}

// kept counts the records whose key has a prefix.
func (h *harness) kept(prefix string) int {
	n := 0
	for key := range h.records {
		if strings.HasPrefix(key, prefix) {
			n++
		}
	}
	return n
}

// TestTakenOutOfTheInventory: an incident of a VM that was removed from the configuration is closed in every phase, blocks no
// other VM, and does not return after a restart.
func TestTakenOutOfTheInventory(t *testing.T) {
	t.Parallel()
	for name, after := range map[string]time.Duration{"while it is read": 100 * time.Millisecond, "while it acts": 1500 * time.Millisecond, "while it is proven": 5 * time.Second} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := readyHarness(t)
			w.kill("SQL01")
			w.fire("SQL01", evidence.Service)
			w.advance(after)
			w.reload(func(c *config.Cluster) {
				c.VirtualMachines = slices.DeleteFunc(c.VirtualMachines, func(vm *config.VirtualMachine) bool { return vm.Name == "SQL01" })
			})
			sent := len(w.commands)
			w.advance(30 * time.Second)
			i := w.only("SQL01", evidence.Service)
			if !i.Closed() || i.Phase != incident.Reported || len(w.commands) != sent {
				t.Errorf("closed = %v as %s with %d more commands, want it told and over: %s", i.Closed(), i.Phase, len(w.commands)-sent, i.Summary)
			}
			w.crash(time.Second)
			w.advance(65 * time.Second)
			w.kill("SQL02")
			w.fire("SQL02", evidence.Service)
			w.advance(10 * time.Second)
			if last := w.commands[len(w.commands)-1]; last.VM.Name != "SQL02" {
				t.Errorf("SQL02 was not started after SQL01 was taken out: %v", w.methods())
			}
		})
	}
}

// TestPutBackIntoTheInventory: if the next reload brings the VM back, its outage is still repaired, unless a command had been
// sent.
func TestPutBackIntoTheInventory(t *testing.T) {
	t.Parallel()
	for name, after := range map[string]time.Duration{"while it is read": 100 * time.Millisecond, "while its first command is decided": 0} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := readyHarness(t)
			w.kill("SQL01")
			w.fire("SQL01", evidence.Service)
			w.advance(after)
			for after == 0 && w.only("SQL01", evidence.Service).Phase != incident.Acting {
				w.advance(5 * time.Millisecond)
			}
			whole := w.Config
			w.reload(func(c *config.Cluster) { c.VirtualMachines = c.VirtualMachines[1:] })
			w.advance(time.Minute)
			w.configure(whole)
			w.notify("SQL01", evidence.Service, "MSSQLSERVER", true, w.vms["SQL01"].alertAt) // Alertmanager repeats active alerts
			w.advance(20 * time.Second)
			if len(w.commands) != 1 {
				t.Errorf("commands = %v after SQL01 was put back, want it started", w.methods())
			}
		})
	}
}

// TestALatchOutlivesItsIncident: it is acknowledged by the incident's id, however long ago that was.
func TestALatchOutlivesItsIncident(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	w.latch()
	id := w.only("SQL01", evidence.Service).ID
	w.quiet(30 * time.Hour)
	w.crash(time.Second)
	w.advance(65 * time.Second)
	w.kill("SQL01")
	w.fire("SQL01", evidence.Service)
	w.advance(10 * time.Second)
	if len(w.commands) != 0 {
		t.Fatalf("commands while latched: %v", w.methods())
	}
	w.step(incident.Acknowledged{At: incident.At(w.now), Incident: id, By: "ada"})
	w.advance(10 * time.Second)
	if len(w.commands) != 1 {
		t.Errorf("commands = %v after the acknowledgement, want the incident that waited for it to act", w.methods())
	}
}

func TestWhatIsOverIsForgotten(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	w.step(incident.PauseSet{At: incident.At(w.now), Pause: pauseOf("SQL04", w.now.Add(time.Hour))})
	w.kill("SQL01")
	w.fire("SQL01", evidence.Service)
	w.advance(5 * time.Minute)
	if w.kept("incident/") != 1 || w.kept("pause/") != 1 {
		t.Fatalf("%d incidents, %d pauses in the ledger, want one each", w.kept("incident/"), w.kept("pause/"))
	}
	w.quiet(25 * time.Hour)
	if w.kept("incident/") != 0 || w.kept("pause/") != 0 || w.state.Incidents.Len() != 0 || len(w.state.Pauses) != 0 {
		t.Errorf("%d incidents, %d actions, %d pauses in the ledger a day later, want none; %d in memory", w.kept("incident/"), w.kept("action/"),
			w.kept("pause/"), w.state.Incidents.Len())
	}
}

// TestOneBadReadEndsNothing: the limit for missing readings counts from the first missing one, not from the incident's
// beginning.
func TestOneBadReadEndsNothing(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	w.kill("SQL01")
	w.silence(true)
	w.fire("SQL01", evidence.Service)
	w.advance(10 * time.Minute)
	w.blind("SQL01", true)
	w.advance(20 * time.Second)
	w.blind("SQL01", false)
	w.silence(false)
	w.advance(20 * time.Second)
	if i := w.only("SQL01", evidence.Service); len(w.commands) != 1 {
		t.Errorf("commands = %v after twenty blind seconds, want it to go on: %s", w.methods(), i.Summary)
	}
	w = newHarness(t, actPolicy)
	w.warm()
	w.kill("SQL01")
	w.blind("SQL01", true)
	w.fire("SQL01", evidence.Service)
	w.advance(3 * time.Minute)
	if v := verdict(w.only("SQL01", evidence.Service), "G8"); v.Outcome != guard.Refuse || v.Reason != "unreadable" {
		t.Errorf("G8 says %s %q after three blind minutes, want it refused as unreadable", v.Outcome, v.Reason)
	}
	w.blind("SQL01", false)
	w.advance(time.Minute)
	if i := w.only("SQL01", evidence.Service); len(w.commands) != 1 {
		t.Errorf("commands = %v a minute after it can be read again, want it taken up: %s", w.methods(), i.Summary)
	}
}

// TestAToldIncidentDoesNotStopTheProofs: a database alert that is only reported for a day must not prevent the verification
// of its VM.
func TestAToldIncidentDoesNotStopTheProofs(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	w := readyHarness(t)
	w.alert("SQL01", true)
	w.notify("SQL01", evidence.Database, "MSSQLSERVER", true, w.now)
	w.quiet(25 * time.Hour)
	if i := w.only("SQL01", evidence.Database); i.Closed() {
		t.Fatalf("the database's incident is over: %s", i.Summary)
	}
	if age := w.now.Sub(vmOf(w, evidence.VM{Cluster: clusterName, Name: "SQL01"}).Identity.At); age > time.Hour {
		t.Errorf("the binding's proof is %s old, want it made anew all the while", age)
	}
}

// TestHealAfterCountsFromTheStop, not from an earlier fault.
func TestHealAfterCountsFromTheStop(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	w := newHarness(t, actPolicy+"      clean_stop: {heal_after: 10m}\n")
	w.warm()
	w.kill("SQL01")
	w.silence(true)
	w.fire("SQL01", evidence.Service)
	w.advance(12 * time.Minute)
	w.stopCleanly("SQL01") // somebody started it, and stops it again on purpose
	w.silence(false)
	w.advance(9 * time.Minute)
	if len(w.commands) != 0 {
		t.Fatalf("commands nine minutes after a clean stop: %v", w.methods())
	}
	w.advance(2 * time.Minute)
	if len(w.commands) == 0 {
		t.Errorf("nothing was started eleven minutes after a clean stop: %s", w.only("SQL01", evidence.Service).Summary)
	}
}

// TestAnotherConfigurationNeedsAnotherProof, because the names may now mean another VM (G33).
func TestAnotherConfigurationNeedsAnotherProof(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	w.blind("SQL01", true) // no new verification is possible
	w.reload(func(c *config.Cluster) {
		vm := *c.VirtualMachines[0]
		vm.Guest.Address = "127.0.1.99"
		c.VirtualMachines[0] = &vm
	})
	w.advance(time.Second)
	if missing := w.state.Ready(w.now); len(missing) != 1 || !strings.Contains(missing[0], "SQL01") {
		t.Errorf("missing = %q after the guest's address changed, want SQL01's proof", missing)
	}
	w.blind("SQL01", false)
	w.advance(30 * time.Second)
	if missing := w.state.Ready(w.now); len(missing) != 0 {
		t.Errorf("missing = %q half a minute later, want the proof made anew", missing)
	}
}

// TestAnotherAddressInTheMiddleOfARung: the rest of an action is not sent to the VM that a name means since a reload (G33).
func TestAnotherAddressInTheMiddleOfARung(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		commands int
		phase    incident.Phase
	}{
		"before the first command":     {0, incident.Refused},
		"after the agent was stopped":  {1, incident.Escalated},
		"after the process was killed": {2, incident.Escalated},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := readyHarness(t)
			w.stall("SQL01")
			w.fire("SQL01", evidence.Hang)
			for w.only("SQL01", evidence.Hang).Phase != incident.Acting || len(w.commands) < tt.commands {
				w.advance(5 * time.Millisecond)
			}
			w.reload(func(c *config.Cluster) {
				vm := *c.VirtualMachines[0]
				vm.Guest.Address = c.VirtualMachines[1].Guest.Address
				c.VirtualMachines[0] = &vm
			})
			i := w.after(2*time.Minute, w.only("SQL01", evidence.Hang).ID, tt.commands, tt.phase)
			if !strings.Contains(i.Summary, `guest "127.0.1.2"`) {
				t.Errorf("%q; want it to name the address", i.Summary)
			}
		})
	}
}

// TestAContradictionReplacesAProof: a reading that shows another computer ends the verification.
func TestAContradictionReplacesAProof(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	id := evidence.VM{Cluster: clusterName, Name: "SQL01"}
	p := vmOf(w, id).Identity
	p.Differs = []string{"the guest is another machine"}
	w.step(incident.IdentityVerified{At: incident.At(w.now), Identity: p})
	w.kill("SQL01")
	w.fire("SQL01", evidence.Service)
	w.advance(10 * time.Second)
	if v := verdict(w.only("SQL01", evidence.Service), "G33"); v.Outcome != guard.Refuse || v.Reason != "differs" || len(w.commands) != 0 {
		t.Errorf("G33 says %s %q after %v, want it refused as differs", v.Outcome, v.Reason, w.methods())
	}
}
