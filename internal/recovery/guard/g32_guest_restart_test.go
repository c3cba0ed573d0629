package guard_test

import (
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

func TestTransition(t *testing.T) {
	t.Parallel()
	reported := func(ago time.Duration, o wmi.PlannedShutdown) func(*guard.Input) {
		return func(in *guard.Input) {
			in.VMStats.PlannedShutdown = evidence.Reading[wmi.PlannedShutdown]{At: in.StartsAt.Add(-ago), Value: o}
		}
	}
	event := func(id uint32, ago time.Duration) wmi.PlannedShutdown {
		return wmi.PlannedShutdown{Events: []wmi.Event{{ID: id, At: now.Add(-ago)}}}
	}
	heartbeat := func(opened time.Duration) func(*guard.Input) {
		return func(in *guard.Input) {
			in.Opened = now.Add(-opened)
			latest(func(r *evidence.Snapshot) { r.Host.Value.Heartbeat = wmi.HeartbeatOK })(in)
		}
	}
	for _, test := range []struct {
		name    string
		rung    remedy.Rung
		fault   evidence.Fault
		change  func(*guard.Input)
		outcome guard.Outcome
		reason  string
	}{
		{"it said nothing of it", remedy.ResetVM, evidence.Guest, nil, guard.Pass, ""},
		{"a shutdown", remedy.ResetVM, evidence.Guest, reported(time.Second, event(1074, time.Minute)), guard.Hold, "shutdown"},
		{"a shutdown 29 minutes ago", remedy.ResetVM, evidence.Guest, reported(time.Second, event(6006, 29*time.Minute)), guard.Hold, "shutdown"},
		{"a shutdown 30 minutes ago", remedy.ResetVM, evidence.Guest, reported(time.Second, event(17147, 30*time.Minute)), guard.Propose, "shutdown"},
		{"an update", remedy.ResetVM, evidence.Guest, reported(time.Second, wmi.PlannedShutdown{Servicing: []string{"TiWorker.exe"}}), guard.Hold, "servicing"},
		{"an update that waits for a restart", remedy.ResetVM, evidence.Guest, reported(time.Second, wmi.PlannedShutdown{PendingReboot: true}), guard.Hold, "pending_reboot"},
		{"it was never asked", remedy.ResetVM, evidence.Guest, func(in *guard.Input) { in.VMStats.PlannedShutdown = evidence.Reading[wmi.PlannedShutdown]{} }, guard.Propose, "unknown"},
		{"an update, and the alert begins late", remedy.ResetVM, evidence.Guest, reported(20*time.Minute, wmi.PlannedShutdown{Servicing: []string{"TiWorker.exe"}}), guard.Hold, "servicing"},
		{"it said nothing of it, and the clock of Prometheus is ahead", remedy.ResetVM, evidence.Guest, func(in *guard.Input) {
			reported(time.Second, wmi.PlannedShutdown{})(in)
			in.FirstAt, in.StartsAt = in.StartsAt, in.StartsAt.Add(6*time.Minute)
		}, guard.Pass, ""},
		{"an update an hour ago, and the alert has fired again since", remedy.ResetVM, evidence.Guest, func(in *guard.Input) {
			reported(time.Hour, wmi.PlannedShutdown{Servicing: []string{"TiWorker.exe"}})(in)
			in.FirstSign = in.VMStats.PlannedShutdown.At.Add(time.Minute)
		}, guard.Propose, "servicing"},
		{"an update of yesterday, and nobody read it since", remedy.ResetVM, evidence.Guest, reported(24*time.Hour, wmi.PlannedShutdown{Servicing: []string{"TiWorker.exe"}}), guard.Propose, "unknown"},
		{"it was asked too long ago", remedy.ResetVM, evidence.Guest, reported(6*time.Minute, wmi.PlannedShutdown{}), guard.Propose, "unknown"},
		{"its heartbeat is good", remedy.ResetVM, evidence.Service, heartbeat(time.Minute), guard.Hold, "heartbeat"},
		{"its heartbeat has been good for half an hour", remedy.ResetVM, evidence.Service, heartbeat(30 * time.Minute), guard.Propose, "heartbeat"},
		{"the same, and it installs an update", remedy.ResetVM, evidence.Service, func(in *guard.Input) {
			heartbeat(30 * time.Minute)(in)
			reported(time.Second, wmi.PlannedShutdown{Servicing: []string{"TiWorker.exe"}})(in)
		}, guard.Hold, "servicing"},
		{"its heartbeat is not known", remedy.ResetVM, evidence.Guest, latest(func(r *evidence.Snapshot) { r.Host = lost[wmi.VirtualMachine](dial.TCPTimeout) }), guard.Hold, "unreadable"},
		{"only a service is restarted", remedy.RestartService, evidence.Hang, reported(time.Second, event(1074, time.Minute)), guard.Pass, ""},
		{"nothing is ended by a live migration", remedy.LiveMigrate, evidence.Network, reported(time.Second, event(1074, time.Minute)), guard.Pass, ""},
		{"nothing was read", remedy.ResetVM, evidence.Guest, func(in *guard.Input) { in.Snapshots = nil }, guard.Hold, "no_evidence"},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			in := ending(test.rung, test.fault)
			reported(10*time.Second, wmi.PlannedShutdown{})(&in)
			if test.change != nil {
				test.change(&in)
			}
			if v := says(t, "G32", in); v.Outcome != test.outcome || v.Reason != test.reason {
				t.Errorf("G32 = %s %q (%s), want %s %q", v.Outcome, v.Reason, v.Detail, test.outcome, test.reason)
			}
		})
	}
}

// TestAGuestThatDoesNotComeToTheEndOfItsShutdown is cut off once it is dead: without a heartbeat, and with disks that were
// idle for two minutes.
func TestAGuestThatDoesNotComeToTheEndOfItsShutdown(t *testing.T) {
	t.Parallel()
	lives := func(r *evidence.Snapshot) { r.Host.Value.Heartbeat = wmi.HeartbeatOK }
	for _, tt := range []struct {
		name    string
		rung    remedy.Rung
		still   time.Duration
		age     time.Duration // of the incident
		change  func(*evidence.Snapshot)
		outcome guard.Outcome
		reason  string
	}{
		{"its disks do nothing", remedy.ResetVM, 125 * time.Second, time.Minute, nil, guard.Pass, ""},
		{"they have for a minute", remedy.ResetVM, 70 * time.Second, time.Minute, nil, guard.Hold, "shutting_down"},
		{"they still work after five", remedy.ResetVM, 0, 5 * time.Minute, nil, guard.Propose, "shutting_down"},
		{"it has a heartbeat", remedy.ResetVM, 125 * time.Second, 5 * time.Minute, lives, guard.Hold, "heartbeat"},
		{"and has had it for half an hour", remedy.ResetVM, 125 * time.Second, 31 * time.Minute, lives, guard.Propose, "heartbeat"},
		{"it has restarted", remedy.ResetVM, 70 * time.Second, time.Minute, func(r *evidence.Snapshot) { r.Host.Value.Uptime = 30 * time.Second }, guard.Pass, ""},
		{"it is moved for a fault of its node", remedy.MoveTurnOff, 70 * time.Second, time.Minute, nil, guard.Pass, ""},
	} {
		for _, before := range []bool{false, true} { // by this incident, or by that of the hang before it
			asked := guard.Attempt{Rung: remedy.ShutdownRestart, Started: now.Add(-tt.age - 5*time.Minute), Ended: now.Add(-tt.age)}
			if before {
				asked.Started, asked.Ended = now.Add(-time.Hour), now.Add(-50*time.Minute)
			}
			in := evident(evidence.Guest)
			asked.VM, in.Rung, in.Opened = in.Subject.VM, tt.rung, now.Add(-tt.age)
			if before {
				in.Attempts = []guard.Attempt{asked}
			} else {
				in.OwnAttempts = []guard.Attempt{asked}
			}
			in.VMStats = still(now.Add(-5*time.Second), now.Add(-5*time.Second-tt.still))
			in.VMStats.PlannedShutdown = evidence.Reading[wmi.PlannedShutdown]{At: in.StartsAt}
			if tt.change != nil {
				each(tt.change)(&in)
			}
			if v := says(t, "G32", in); v.Outcome != tt.outcome || v.Reason != tt.reason {
				t.Errorf("%s, by an incident before: %t: %s %q (%s), want %s %q", tt.name, before, v.Outcome, v.Reason, v.Detail, tt.outcome, tt.reason)
			}
		}
	}
}

// The receiver's clock has jumped forward by an hour, and that of the guest has not.
func TestAResetByHandWaitsForAShutdownAfterAJump(t *testing.T) {
	t.Parallel()
	in := ending(remedy.ResetVM, evidence.Planned)
	in.ByHand = &guard.ByHand{By: "ada"}
	in.Opened = now
	in.ClockAhead = time.Hour
	latest(func(r *evidence.Snapshot) { r.Host.Value.Uptime = 10 * time.Minute })(&in)
	in.VMStats.PlannedShutdown = known(wmi.PlannedShutdown{Events: []wmi.Event{{ID: 1074, At: now.Add(-61 * time.Minute)}}})
	if v := says(t, "G32", in); v.Outcome != guard.Hold || v.Reason != "shutdown" {
		t.Errorf("G32 = %s %q (%s), want a wait for the shutdown", v.Outcome, v.Reason, v.Detail)
	}
}
