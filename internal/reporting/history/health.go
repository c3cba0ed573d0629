package history

import (
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

const (
	// settling is how long after a failed login it may turn out that the subject is down, or was stopped on purpose.
	settling = 2 * time.Minute
	// starting is how long a subject that was stopped on purpose may take to start again before it counts as down.
	starting = 5 * time.Minute
)

// view is what the receiver knows of a VM at one look.
type view struct {
	state     *incident.State
	id        evidence.VM
	config    *config.VirtualMachine
	answers   map[string]incident.Answer
	incidents []*incident.Incident
	now       time.Time
}

func newView(s *incident.State, cluster string, vm *config.VirtualMachine, now time.Time) *view {
	id := evidence.VM{Cluster: cluster, Name: vm.Name}
	known, _ := s.VMs.Get(id)
	return &view{state: s, id: id, config: vm, answers: known.Answers, now: now}
}

// health is the state of a subject, and since when it has it.
func (v *view) health(s Subject, t *track) (State, time.Time) {
	last := t.last()
	state, since := v.measured(s, t)
	if state == Up {
		t.wanted = time.Time{}
		return state, since
	}
	if state != Down && state != Unknown {
		return state, since
	}
	// A new span corrects the last one only if that has just begun, and nothing was planned because of it.
	if last.State != Up && (v.now.Sub(last.From) > settling || v.planned(s)) && state == Down || last.State == Maintenance {
		since = v.now
	}
	if v.wanted(s) {
		t.wanted = v.now
	}
	_, maintenance := v.state.InMaintenance(incident.Maintained{Cluster: v.id.Cluster, VM: v.id.Name}, v.now)
	switch {
	case maintenance && last.State != Down && last.State != Stopped: // an outage that began earlier goes on
		return Maintenance, since
	case state == Down && v.now.Sub(t.wanted) < starting && (t.wanted.Equal(v.now) || !v.planned(s)):
		return Stopped, since
	case last.State == Stopped:
		return state, v.now
	}
	return state, since
}

// measured is what the readings show: Up, Down or Unknown. If they show nothing new, it is the last state.
func (v *view) measured(s Subject, t *track) (State, time.Time) {
	a, last, interval := v.answers[s.Name], t.last(), v.state.Config.Receiver.SampleInterval
	login, fresh := a.Login, v.state.Config.Receiver.Fresh()
	current, due := v.now.Sub(login.At) <= fresh, login.At.Add(interval)
	works := login.Known() && login.Value.Up
	if works {
		t.failing = time.Time{}
	} else if t.failing.IsZero() {
		t.failing = login.At
	}
	// The guest is not asked while it seems dead, so the newest login can be older than the fault.
	lost, down := v.lost(), last.State == Down || last.State == Stopped
	switch {
	case !lost.IsZero() && login.At.IsZero():
		return Down, v.now
	case lost.After(login.At) && works:
		t.lost = v.now
		return Down, earlier(lost, due)
	case login.At.IsZero() && v.now.Sub(v.state.Started) <= fresh:
		return last.State, last.From // not read yet
	case login.At.IsZero():
		return Unknown, v.now
	case !current && v.state.Role(v.id, v.now) != incident.RoleUnknown && (v.alerted(s) || v.state.Role(v.id, v.now).Down()):
		t.lost = v.now
		return Down, due
	case !current && down && v.now.Sub(t.lost) <= fresh:
		return last.State, last.From // the guest is back, and is asked again soon
	case !current:
		return Unknown, later(later(due, t.lost), last.From.Add(time.Millisecond))
	case stored(login.At).Before(last.From) && (works || last.State == NotRunning):
		return last.State, last.From
	case works:
		return Up, login.At
	case !login.Known():
		return Unknown, later(login.At, last.From.Add(time.Millisecond))
	}
	// Without any answer, the receiver's own network may be the cause. So somebody else has to see a fault, too.
	silent := login.Value.Reason == dial.TCPTimeout || login.Value.Reason == dial.Unreachable
	if role := v.state.Role(v.id, v.now); silent && !role.Down() && !v.alerted(s) && (role == incident.RoleUnknown || !down) {
		if down {
			return Unknown, v.now
		}
		return Unknown, t.failing
	}
	if last.State == NotRunning {
		return Down, login.At
	}
	return Down, t.failing
}

// lost is since when the whole VM has been down, according to the cluster or to an alert; zero if neither says so.
func (v *view) lost() time.Time {
	since := v.state.HeartbeatLost(v.id)
	for _, i := range v.incidents {
		if c, _ := guard.ClassOf(i.Fault); i.Instance == evidence.NoInstance && c.Usual > 0 && active(i) && i.Alert.Firing {
			if at := earlier(i.Alert.StartsAt, i.OpenedAt); since.IsZero() || at.Before(since) {
				since = at
			}
		}
	}
	return since
}

// active reports whether the fault of an incident still lasts.
func active(i *incident.Incident) bool { return !i.Closed() && i.HealthyAt.IsZero() }

// covers reports whether an incident is about a subject. Windows stops an Agent together with its SQL Server.
func (v *view) covers(i *incident.Incident, s Subject) bool {
	switch {
	case i.Instance == evidence.NoInstance, slices.ContainsFunc(i.Commands, onVM):
		return true
	case i.Fault.OfService() == s.Service:
		return i.Instance == s.Name
	}
	q := v.config.SQLServer(i.Instance)
	return s.Service && q != nil && strings.EqualFold(q.AgentServiceName(), s.Name)
}

// onVM reports whether a command was sent that affects the whole VM.
func onVM(a incident.CommandRecord) bool { return a.Recovers() && a.Rung.Kind() != config.OnService }

func (v *view) has(s Subject, is func(*incident.Incident) bool) bool {
	return slices.ContainsFunc(v.incidents, func(i *incident.Incident) bool { return active(i) && v.covers(i, s) && is(i) })
}

// alerted reports whether an incident says that the subject is down.
func (v *view) alerted(s Subject) bool { return v.has(s, interrupts) }

// planned reports whether Hypervigil has confirmed a fault of the subject, and planned an action against it.
func (v *view) planned(s Subject) bool {
	return v.has(s, func(i *incident.Incident) bool { return i.ByHand == nil && planOf(i).Stage != "" })
}

// wanted reports whether something shows that the subject is off on purpose.
func (v *view) wanted(s Subject) bool {
	return v.state.Role(v.id, v.now) == incident.RoleOffline || v.has(s, func(i *incident.Incident) bool { return i.Deliberate }) ||
		v.has(s, func(i *incident.Incident) bool { return i.ByHand != nil }) &&
			!v.has(s, func(i *incident.Incident) bool { return i.ByHand == nil && i.ExplainedBy == "" || v.before(i) })
}

// before reports whether an incident began before an action by hand, which therefore is a repair.
func (v *view) before(i *incident.Incident) bool {
	return i.ByHand == nil && slices.ContainsFunc(v.incidents, func(j *incident.Incident) bool { return j.ByHand != nil && i.OpenedAt.Before(j.OpenedAt) })
}
