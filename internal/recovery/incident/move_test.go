package incident_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// occupy lets a move of a VM wait, because another live migration from its node begins right before.
func (h *harness) occupy(m *machine, d time.Duration) {
	m.before = func(c remedy.Command) {
		if c.Method == remedy.MoveGroup {
			other := h.vms["SQL04"]
			other.NextMove.Takes = d
			h.Model.MoveGroup(other.VM, "HV3", wmi.VMLiveMigration, 0)
		}
	}
}

// enlarge gives a VM much memory.
func (h *harness) enlarge(m *machine) {
	m.Memory = 256 << 30
	for _, n := range h.Model.Nodes {
		n.Spare += 512 << 30
	}
}

// TestALiveMigrationIsGivenItsTime: in the cluster's queue, as long as the VM's memory takes, and while it makes progress. A
// stuck one is cancelled; one that completes at that moment counts as done.
func TestALiveMigrationIsGivenItsTime(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	cancel := string(remedy.CancelOperation)
	for name, tt := range map[string]struct {
		set   func(*harness, *machine)
		want  []string
		phase incident.Phase
		says  string
	}{
		"it waits for its turn": {func(h *harness, m *machine) { h.occupy(m, 20*time.Minute) }, []string{move}, incident.Healed, "live_migrate"},
		"its answer was lost, and it waits": {func(h *harness, m *machine) {
			h.occupy(m, 20*time.Minute)
			h.loseReply = true
		}, []string{move}, incident.Healed, "live_migrate"},
		"its turn never comes": {func(h *harness, m *machine) { h.occupy(m, 3*time.Hour) }, []string{move, cancel}, incident.Escalated, "did not leave HV1"},
		"much memory":          {func(h *harness, m *machine) { h.enlarge(m); m.NextMove.Takes = time.Hour }, []string{move}, incident.Healed, "live_migrate"},
		"slow, and it goes on": {func(_ *harness, m *machine) {
			m.NextMove.Takes = 40 * time.Minute
		}, []string{move}, incident.Healed, "live_migrate"},
		"stuck": {func(_ *harness, m *machine) { m.NextMove.Stuck = true }, []string{move, cancel}, incident.Escalated, "did not leave HV1"},
		"stuck, and not always read": {func(h *harness, m *machine) {
			reads := 0
			m.NextMove.Stuck = true
			h.edit = func(_ evidence.Query, r *evidence.Snapshot) {
				if r.Migrated.Known() {
					reads++
					r.Migrated.Value = uint16(7 * (reads / 40 % 2))
				}
			}
		}, []string{move, cancel}, incident.Escalated, "did not leave HV1"},
		"it ended before it was cancelled": {func(_ *harness, m *machine) {
			m.NextMove.Stuck = true
			m.before = func(c remedy.Command) {
				if c.Method == remedy.CancelOperation {
					m.Owner, m.GroupState = c.To, wmi.GroupOnline
				}
			}
		}, []string{move, cancel}, incident.Healed, "live_migrate"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newHarness(t, actPolicy+"      rungs: {live_migrate: act}\n")
			w.warm()
			w.skipReadiness = true // to save time
			m := w.vms["SQL01"]
			w.starve("HV1")
			tt.set(w, m)
			w.advance(10 * time.Second)
			w.fire("SQL01", evidence.Resource)
			for range 80 {
				w.advance(time.Minute)
				if len(w.commands) > 0 {
					w.alert("SQL01", w.Model.UsedUp(m.Owner))
				}
			}
			i := w.only("SQL01", evidence.Resource)
			if diff := cmp.Diff(tt.want, plain(w)); diff != "" || i.Phase != tt.phase || !strings.Contains(i.Summary, tt.says) {
				t.Errorf("commands (-want +got):\n%s%s, %q; want %s with %q", diff, i.Phase, i.Summary, tt.phase, tt.says)
			}
		})
	}
}

// TestAMoveWhoseTurnComesWhileTheReceiverIsAway has its full time from the next start.
func TestAMoveWhoseTurnComesWhileTheReceiverIsAway(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	w := newHarness(t, actPolicy+"      rungs: {live_migrate: act}\n")
	w.warm()
	m := w.vms["SQL01"]
	w.starve("HV1")
	const turn = 20 * time.Minute
	w.occupy(m, turn)
	m.NextMove.Takes = 4 * time.Minute
	w.advance(10 * time.Second)
	w.fire("SQL01", evidence.Resource)
	w.issue(1)
	w.advance(turn - 10*time.Second)
	w.crash(time.Minute)
	for range 10 {
		w.advance(time.Minute)
		w.alert("SQL01", w.Model.UsedUp(m.Owner))
	}
	if i := w.only("SQL01", evidence.Resource); i.Phase != incident.Healed || len(w.commands) != 1 {
		t.Errorf("%v, %s: %s; want it moved", w.methods(), i.Phase, i.Summary)
	}
}

// TestAnAdministratorsMoveIsNotCancelled: if the answer was lost, a running move may be somebody else's.
func TestAnAdministratorsMoveIsNotCancelled(t *testing.T) {
	t.Parallel()
	w := newHarness(t, actPolicy+"      rungs: {live_migrate: act}\n")
	w.warm()
	w.starve("HV1")
	w.dropSend = true
	w.advance(10 * time.Second)
	w.fire("SQL01", evidence.Resource)
	for w.dropSend {
		w.advance(10 * time.Millisecond)
	}
	w.vms["SQL01"].GroupState = wmi.GroupPending
	w.advance(20 * time.Minute)
	if i := w.only("SQL01", evidence.Resource); len(w.commands) > 0 || i.Phase != incident.Escalated {
		t.Errorf("%v, %s: %s; want an operator called and nothing cancelled", w.methods(), i.Phase, i.Summary)
	}
}

// TestNobodyWaitsForALongLiveMigration: another VM's stopped SQL Server is started meanwhile.
func TestNobodyWaitsForALongLiveMigration(t *testing.T) {
	t.Parallel()
	for name, set := range map[string]func(*harness, *machine){
		"it waits for its turn": func(h *harness, m *machine) { h.occupy(m, time.Hour) },
		"it takes long":         func(h *harness, m *machine) { h.enlarge(m); m.NextMove.Takes = time.Hour },
	} {
		w := newHarness(t, actPolicy+"      rungs: {live_migrate: act}\n")
		w.warm()
		w.starve("HV1")
		set(w, w.vms["SQL01"])
		w.advance(10 * time.Second)
		w.fire("SQL01", evidence.Resource)
		w.advance(10 * time.Minute)
		w.kill("SQL02")
		w.fire("SQL02", evidence.Service)
		w.advance(time.Minute)
		if !slices.ContainsFunc(w.commands, func(c remedy.Command) bool { return c.VM.Name == "SQL02" && c.Method == remedy.StartService }) {
			t.Errorf("%s: %v; want SQL Server on SQL02 started", name, w.methods())
		}
	}
}

// TestAGroupThatIsPartlyOnline because another of its resources is offline: SQL Server in the running VM is started anyway.
func TestAGroupThatIsPartlyOnline(t *testing.T) {
	t.Parallel()
	w := newHarness(t, actPolicy)
	w.vms["SQL01"].GroupState = wmi.GroupPartialOnline
	w.warm()
	w.kill("SQL01")
	w.fire("SQL01", evidence.Service)
	w.advance(10 * time.Second)
	if len(w.commands) == 0 || w.commands[0].Method != remedy.StartService {
		i := w.only("SQL01", evidence.Service)
		t.Errorf("%v, %s: %s; want SQL Server started", w.methods(), i.Phase, i.Summary)
	}
}
