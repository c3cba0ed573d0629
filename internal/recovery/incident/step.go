package incident

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/ledger"
	"github.com/hypervigil/hypervigil/internal/ledger/audit"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
)

// Step makes every decision. It is pure: the same state and event always give the same result, and neither is changed.
func Step(s State, e Event) (State, []Effect) {
	st := &stepper{s: s, now: e.at()}
	if jump, ok := e.(ClockJumped); ok { // first, or a maintenance would end by the new clock
		st.clockJumped(jump)
	}
	if due := st.s.maintenanceDue; !due.IsZero() && !st.now.Before(due) {
		st.maintain()
	}
	switch e := e.(type) {
	case Notified:
		st.notified(e)
	case Sampled:
		if !e.spoiled() {
			st.sampled(e)
			st.maintenanceSampled(e.Cluster)
		}
		st.expire()
	case IdentityVerified:
		st.identityVerified(e)
	case VMPolled:
		st.vmPolled(e.unspoiled())
	case ClusterPolled:
		st.clusterPolled(e)
	case ConnectionLost:
		st.connectionLost(e)
	case CheckedEarly:
		st.checkedEarly(e.unspoiled())
	case ReadDone:
		st.readDone(e)
	case Commanded:
		st.commanded(e)
	case Acknowledged:
		st.acknowledged(e)
	case Approved:
		st.approved(e)
	case Requested:
		st.requested(e)
	case Rejected:
		st.rejected(e)
	case TakenOver:
		st.takenOver(e)
	case HandedBack:
		st.handedBack(e)
	case DryRunDone:
		st.dryRunDone(e)
	case PauseSet:
		st.paused(e)
	case MaintenanceStarted:
		st.maintenanceStarted(e)
	case MaintenanceEnded:
		st.maintenanceEnded(e)
	case Inspected:
		st.inspected(e)
	case LeadHandedOver:
		st.audit(nil, audit.Entry{Event: "lead handed over", By: e.By})
	case PasswordRetried:
		st.passwordRetried(e)
	case SilenceChanged:
		st.silenceChanged(e)
	case Reloaded:
		st.configure(e.Config)
	case Ticked:
		st.expire()
	}
	st.checkWatchdog()
	st.explain()
	st.due()
	if _, tick := e.(Ticked); tick {
		st.s.wake = time.Time{} // it has fired: the next one is requested even if it is for the same time
	}
	st.store()
	return st.s, st.effects
}

// stepper is one run of Step: a working copy of what the event touches, written back at its end.
type stepper struct {
	s       State
	now     time.Time
	effects []Effect
	entries []audit.Entry // of this step, for the audit record

	work copies
}

func (st *stepper) emit(e Effect) { st.effects = append(st.effects, e) }

// past lists the attempts of an incident's cluster. Another incident's may have changed in this step.
func (st *stepper) past(i *Incident) []guard.Attempt {
	list := slices.DeleteFunc(st.s.Incidents.past(i.Cluster), func(attempt guard.Attempt) bool { return st.work.has(attempt.Incident) })
	for _, other := range st.work {
		if other.Cluster == i.Cluster {
			list = append(list, other.past()...)
		}
	}
	return list
}

// latched is the incident that blocks the subject of another one (G14).
func (st *stepper) latched(i *Incident) string {
	vm := i.VM
	service := i.otherService()
	for _, other := range st.work {
		if other.VM == vm && other.Latches && other.otherService() == service {
			return other.ID
		}
	}
	id := st.s.Incidents.LatchedService(vm, service)
	if st.work.has(id) {
		return ""
	}
	return id
}

// setVM changes what is known of a VM. It is written if it has to survive a restart.
func (st *stepper) setVM(id evidence.VM, vm VM, stored bool) {
	st.s.VMs = st.s.VMs.With(id, vm)
	if stored {
		st.emit(Put{Key: ledger.Key("vm", id.Cluster, id.Name), Value: vm})
	}
}

func (st *stepper) setCluster(name string, c Cluster, stored bool) {
	st.s.Clusters = maps.Clone(st.s.Clusters)
	st.s.Clusters[name] = c
	if stored {
		st.emit(Put{Key: ledger.Key("cluster", name), Value: c})
	}
}

// store writes the working copies back and returns the changed incidents and the next Wake as effects.
func (st *stepper) store() {
	for _, i := range st.work {
		old, existed := st.s.Incidents.byID.get(name(i.ID))
		changed := !existed || !old.sameRecord(i)
		if changed && i.Closed() {
			i.archive()
		}
		st.s.Incidents = st.s.Incidents.with(i)
		if changed {
			st.emit(Put{Key: ledger.Key("incident", i.ID), Value: *i})
		}
	}
	st.chain()
	if wake := st.s.next(); !wake.IsZero() && !wake.Equal(st.s.wake) {
		st.s.wake = wake
		if !wake.After(st.now) {
			wake = st.now.Add(minWake)
		}
		st.emit(Wake{When: wake})
	}
}

// minWake prevents that a time in the past wakes the driver without a pause.
const minWake = 10 * time.Millisecond

// timeline adds a line to an incident's timeline.
func (st *stepper) timeline(i *Incident, event, detail string) { st.record(i, event, detail, detail) }

// aboutPlan adds a line that names a plan. Only the audit record needs its complete hash.
func (st *stepper) aboutPlan(i *Incident, event, before, plan, after string) {
	st.record(i, event, before+guard.ShortPlan(plan)+after, before+plan+after)
}

// record adds a line to an incident's timeline, and an entry to the audit record.
func (st *stepper) record(i *Incident, event, detail, audited string) {
	if len(i.Timeline) >= keepTimeline {
		i.shorten()
	}
	i.Timeline = append(i.Timeline, Entry{At: st.now, Event: event, Detail: detail})
	st.audit(i, audit.Entry{Event: event, Detail: audited})
}

// shorten makes room for another line of the timeline. The first line stays, because it shows how the incident began, and so
// do the newest. The second line says how many are missing.
func (i *Incident) shorten() {
	drop := 1
	if i.Dropped == 0 {
		drop = 2 // one of them makes room for the line about it
	}
	i.Dropped += drop
	gap := Entry{At: i.Timeline[2].At, Event: "left out", Detail: itoa(i.Dropped) + " older lines; the audit record has them"}
	i.Timeline = slices.Concat(i.Timeline[:1], []Entry{gap}, i.Timeline[3:])
}

// setPhase changes an incident's phase and reports it.
func (st *stepper) setPhase(i *Incident, phase Phase, summary string) {
	finishing := phase == Acting || phase == Verifying || phase == Recovering
	if i.TakenOver != nil && !i.Closed() && !finishing {
		// Nothing is decided or offered any more, and nobody is called.
		phase = Reported
		summary = i.takenSummary()
	}
	if !strings.HasSuffix(summary, ".") {
		summary += "."
	}
	if i.Phase == phase && i.Summary == summary {
		return
	}
	changed := i.Phase != phase
	if !i.Phase.looksFor() || !phase.looksFor() {
		// The next hold is a different one.
		i.HeldSince = time.Time{}
		i.HeldBy = ""
	}
	i.Phase = phase
	i.Summary = summary
	if phase != Proposed {
		i.Offer = nil
	}
	if phase != Acting {
		i.Capturing = false
	}
	if !changed {
		return
	}
	if phase == Acting { // what follows the commands is judged from then on
		i.StalledSince = time.Time{}
		i.UnprovenSince = time.Time{}
		i.Recovery = nil
		i.RecoveredAt = time.Time{}
	}
	st.timeline(i, string(phase), summary)
	st.emit(LogLine{Message: "incident state changed", Keys: []any{
		"state", string(phase), "incident", i.ID, "cluster", i.Cluster, "vm", i.VM.Name, "sql_instance", i.Instance, "fault",
		string(i.Fault), "summary", summary,
	}})
}

// owner is the node that owns the group in the newest sample; empty before there is one.
func (st *stepper) owner(i *Incident) string {
	if o := st.owners(i); len(o) > 0 {
		return o[len(o)-1].Node
	}
	return ""
}

// owners is the group's owner history in our samples.
func (st *stepper) owners(i *Incident) []guard.Ownership {
	vm, ok := st.s.inventory(i.VM)
	if !ok {
		return nil
	}
	return st.s.Clusters[i.Cluster].Owners[vm.GroupName()]
}

// trimmed is a snapshot whose views contain only one group: a copy, unless that is so already.
func trimmed(snap *evidence.Snapshot, group string) *evidence.Snapshot {
	if onlyOf(snap, group) {
		return snap
	}
	reduced := *snap
	reduced.Views = maps.Clone(snap.Views)
	for node, v := range snap.Views {
		v.Value = trim(v.Value, group)
		reduced.Views[node] = v
	}
	return &reduced
}

// onlyOf reports whether the views of a snapshot contain no other group.
func onlyOf(snap *evidence.Snapshot, group string) bool {
	otherGroup := func(g wmi.Group) bool { return g.Name != group }
	ofOtherGroup := func(r wmi.Resource) bool { return r.Group != group }
	for _, view := range snap.Views {
		if slices.ContainsFunc(view.Value.Groups, otherGroup) || slices.ContainsFunc(view.Value.Resources, ofOtherGroup) {
			return false
		}
	}
	return true
}

// trim reduces a view to one group: the views of a large cluster would fill the ledger.
func trim(v wmi.View, group string) wmi.View {
	t := wmi.View{By: v.By, Info: v.Info, Nodes: v.Nodes}
	if g, ok := v.Group(group); ok {
		t.Groups = []wmi.Group{g}
	}
	for _, r := range v.Resources {
		if r.Group == group {
			t.Resources = append(t.Resources, r)
		}
	}
	return t
}

func itoa(n int) string { return strconv.Itoa(n) }
