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

const (
	move  = string(remedy.MoveGroup)
	reset = string(remedy.ResetSystem)
)

// plain lists the methods of the commands that were sent.
func plain(h *harness) []string {
	var names []string
	for _, c := range h.commands {
		names = append(names, string(c.Method))
	}
	return names
}

// TestTheWhitePapersRemedy is a move and then a restart on the new node, also if the receiver restarts meanwhile. The restart
// is sent once, and not if the move or somebody else has already done it.
func TestTheWhitePapersRemedy(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	tests := map[string]struct {
		set   func(*harness)
		while func(*harness) // what happens after the move was sent
		want  []string
		phase incident.Phase
		says  string
	}{
		"both":                    {want: []string{move, reset}, phase: incident.Healed},
		"the move's answer lost":  {set: func(h *harness) { h.loseReply = true }, want: []string{move, reset}, phase: incident.Healed},
		"the move never arrived":  {set: func(h *harness) { h.dropSend = true }, phase: incident.Escalated, says: "3 readings show no effect"},
		"the move came to naught": {set: func(h *harness) { h.vms["SQL01"].NextMove.Fails = true }, want: []string{move}, phase: incident.Escalated, says: "did not leave HV1"},
		"the move hangs": {
			set:  func(h *harness) { h.vms["SQL01"].NextMove.Stuck = true },
			want: []string{move}, phase: incident.Escalated, says: "is moving", // a move that saves the VM is not cancelled
		},
		"a crash in the move": {
			while: func(h *harness) { h.crash(20 * time.Second) },
			want:  []string{move, reset}, phase: incident.Healed,
		},
		"a crash right after the reset": {
			while: func(h *harness) {
				for n := 0; n < 100 && len(h.commands) < 2; n++ {
					h.advance(500 * time.Millisecond)
				}
				h.crash(time.Second)
			},
			want: []string{move, reset}, phase: incident.Healed,
		},
		"the guest comes to on the other node": {
			set: func(h *harness) {
				m := h.vms["SQL01"]
				m.arrives = func() {
					h.revive(m)
					h.alert("SQL01", false)
				}
			},
			want: []string{move}, phase: incident.Healed,
		},
		"somebody restarts it there": {
			set: func(h *harness) {
				m := h.vms["SQL01"]
				m.arrives = func() { h.change(5*time.Second, func() { h.Model.Reset(m.VM) }) }
			},
			want: []string{move}, phase: incident.Escalated, says: "another fault of SQL Server began",
		},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newHarness(t, actPolicy+"      rungs: {white_paper: act}\n")
			if tt.set != nil {
				tt.set(w)
			}
			decide(t, w, remedy.WhitePaper)
			w.advance(200 * time.Millisecond)
			if tt.while != nil {
				tt.while(w)
			}
			w.advance(12 * time.Minute)
			i := w.only("SQL01", evidence.Guest)
			if diff := cmp.Diff(tt.want, plain(w)); diff != "" || i.Phase != tt.phase || !strings.Contains(i.Summary, tt.says) {
				t.Errorf("commands (-want +got):\n%s%s, %q; want %s with %q", diff, i.Phase, i.Summary, tt.phase, tt.says)
			}
			if len(w.commands) < 2 || tt.phase != incident.Healed {
				return
			}
			to := w.commands[0].To
			if c := w.commands[1]; c.Node != to || w.vms["SQL01"].Owner != to {
				t.Errorf("the restart went to %s, the machine is on %s; want both %s", c.Node, w.vms["SQL01"].Owner, to)
			}
			if ran := i.Commands[1].Issued.Sub(w.vms["SQL01"].resumed); ran < remedy.LeastResumed {
				t.Errorf("the restart came %s after the move, sooner than it could be told from it", ran)
			}
		})
	}
}

// TestTheWhitePapersRemedyIsTakenBack: if SQL Server recovers before anything was sent, nothing is moved or restarted.
func TestTheWhitePapersRemedyIsTakenBack(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	for name, lives := range map[string]func(*harness, *machine){
		"a heartbeat": func(_ *harness, m *machine) { m.Heartbeat = wmi.HeartbeatOK },
		"a login": func(h *harness, m *machine) {
			h.revive(m)
			h.alert("SQL01", false)
		},
	} {
		w := newHarness(t, actPolicy+"      rungs: {white_paper: act}\n")
		decide(t, w, remedy.WhitePaper)
		lives(w, w.vms["SQL01"])
		w.advance(10 * time.Minute)
		i := w.only("SQL01", evidence.Guest)
		if len(w.commands) > 0 || i.Phase == incident.Escalated || slices.ContainsFunc(i.Commands, func(a incident.CommandRecord) bool { return !a.Issued.IsZero() }) {
			t.Errorf("%s: %v, %s %q; want nothing sent and nobody called", name, w.methods(), i.Phase, i.Summary)
		}
	}
}

// TestTheWhitePapersRemedyPassesEveryGuard: both commands are sent after the time of G8, and after the cluster's own time if
// it monitors the guest.
func TestTheWhitePapersRemedyPassesEveryGuard(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	for watched, sooner := range map[bool]time.Duration{false: 60 * time.Second, true: 7 * time.Minute} {
		w := newHarness(t, actPolicy+"      rungs: {white_paper: act}\n      ladders: {guest: [white_paper]}\n")
		w.counted, w.Model.Spec.CheckHeartbeat = true, watched
		w.warm()
		w.hangGuest("SQL01")
		w.advance(time.Second)
		w.fire("SQL01", evidence.Guest)
		if w.advance(sooner - time.Second); len(w.commands) > 0 {
			t.Errorf("watched by the cluster %t: %v within %s", watched, w.methods(), sooner)
		}
		w.advance(5 * time.Minute)
		if diff := cmp.Diff([]string{move, reset}, plain(w)); diff != "" {
			i := w.only("SQL01", evidence.Guest)
			t.Errorf("watched by the cluster %t: commands (-want +got):\n%s%s: %s", watched, diff, i.Phase, i.Summary)
		}
	}
}
