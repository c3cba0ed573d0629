package overview

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// fault is an incident with its state in the words of the overview.
type fault struct {
	*incident.Incident
	state State
	needs bool // an operator
}

// faults lists the incidents that need attention.
func faults(s *incident.State, now time.Time) []fault {
	var open []fault
	for i := range s.Incidents.All() {
		if i.Closed() && !i.Latches {
			continue
		}
		kept := i // only these are copied: there may be thousands of others
		state, needs := RecoveryOff, true
		if !i.Closed() {
			state, needs = Classify(&kept, now)
		}
		open = append(open, faultOf(s, &kept, state, needs, now))
	}
	return open
}

// ended lists the incidents that ended in the last 24 h, the newest first: at most a number of them, and how many it left out.
func ended(s *incident.State, now time.Time, maximum int) ([]Cause, int) {
	type end struct {
		at time.Time
		id string
	}
	var all []end
	for i := range s.Incidents.All() {
		if i.Closed() && !i.Latches && now.Sub(i.ClosedAt) < endedFor {
			all = append(all, end{i.ClosedAt, i.ID})
		}
	}
	slices.SortFunc(all, func(a, b end) int { return cmp.Or(b.at.Compare(a.at), strings.Compare(a.id, b.id)) })
	list := []Cause{}
	for _, e := range all[:min(maximum, len(all))] {
		i, _ := s.Incidents.Get(e.id)
		list = append(list, One(s, &i, now))
	}
	return list, len(all) - len(list)
}

// Classify returns the state of an incident, and whether it needs an operator.
func Classify(i *incident.Incident, now time.Time) (State, bool) {
	switch {
	case i.Closed() && i.ByHand != nil && i.Phase == incident.Refused:
		return Blocked, false // it was not started
	case (i.Closed() || watched(i)) && i.ByHand != nil:
		return Done, false
	case i.Closed(), watched(i):
		return Healed, false
	}
	// An operator who works on it knows.
	needs := Next(i, now).Who == Operator && !i.Acked && !i.Noted && i.TakenOver == nil
	switch i.Phase {
	case incident.Open, incident.Confirming:
		return Confirming, needs
	case incident.Waiting:
		if unconfirmed(i) {
			return Confirming, needs
		}
		return Waiting, needs
	case incident.Proposed:
		if i.Offer == nil {
			return Escalated, needs // an approval would not help
		}
		return NeedsApproval, needs
	case incident.Escalated:
		return Escalated, needs
	case incident.Refused:
		if i.Deliberate {
			return Stopped, needs
		}
		return Blocked, needs
	case incident.Reported:
		return Reported, needs
	case incident.Healed:
		return Healed, needs
	case incident.Verifying, incident.Recovering:
		if !acted(i) { // SQL Server came back without a command
			return Confirming, needs
		}
	case incident.Acting:
	}
	return Acting, needs
}

// unconfirmed reports whether the fault itself is still being checked, so that nothing else matters yet, except that many VMs fail.
func unconfirmed(i *incident.Incident) bool {
	return i.ExplainedBy == "" && !storm(i) && guard.Any(i.Certain(), guard.MoreReadings)
}

// storm reports whether many VMs fail at once (G17).
func storm(i *incident.Incident) bool { return guard.Any(i.Verdicts, guard.Storm) }

// Checking reports whether Hypervigil is still confirming the fault, so that no other safety check decides yet.
func Checking(i *incident.Incident) bool {
	return i.Phase == incident.Open || i.Phase == incident.Confirming || i.Phase == incident.Waiting && unconfirmed(i)
}

// NoAction says that an operator need not act. While Hypervigil confirms a fault or waits, that can change.
func (c *Cause) NoAction() string {
	switch {
	case c.State != Confirming && c.State != Waiting:
		return "No action needed."
	case c.WillAsk:
		return "No action needed yet: Hypervigil will ask for your approval."
	case c.OnlyReports:
		return "No action needed yet, but Hypervigil will only report this fault."
	}
	return "No action needed yet."
}

// willAsk reports whether the action needs an approval that was not given yet.
func willAsk(i *incident.Incident) bool {
	return !i.Closed() && i.Offer == nil && i.ApprovedBy() == "" && guard.Any(i.Verdicts, guard.Unapproved) && !guard.Any(i.Verdicts, guard.NotApprovable)
}

// onlyReports reports whether Hypervigil may not act on the fault, for example in mode observe.
func onlyReports(i *incident.Incident) bool {
	return !i.Closed() && slices.ContainsFunc(i.Verdicts, func(v guard.Verdict) bool { return v.Outcome == guard.Refuse && v.Means(guard.WhoMayAct) })
}

// watched reports whether SQL Server is healthy again, and the incident is only open for a while in case it fails again.
func watched(i *incident.Incident) bool {
	return i.Phase == incident.Verifying && !i.HealthyAt.IsZero() && i.Healthy > 0
}

// acted reports whether Hypervigil has sent a command.
func acted(i *incident.Incident) bool {
	return slices.ContainsFunc(i.Commands, func(a incident.CommandRecord) bool { return !a.Issued.IsZero() })
}

// hurts reports whether users are affected: SQL Server accepts no logins, or its alert is critical.
func hurts(i *incident.Incident) bool { return i.Alert.Labels["severity"] == "critical" || !accepts(i) }

// accepts reports whether SQL Server accepted the newest login. Unknown is not good.
func accepts(i *incident.Incident) bool {
	for _, r := range slices.Backward(i.Snapshots) {
		if r.Login.Known() {
			return r.Login.Value.Up
		}
	}
	return false
}

// outcome is what became of a VM that lost its node, if other nodes see that node running. It is empty if the node is down, or nothing was read.
type outcome string

const (
	givenUp   outcome = "given up"  // the cluster has stopped trying to run the VM, for example because its storage is lost
	returning outcome = "returning" // the cluster may be starting it, or has started it
)

// outcomeOf looks at the newest reading. After the fault it looks at all, because a node that is up again may have been down.
func outcomeOf(i *incident.Incident) outcome {
	if c, _ := guard.ClassOf(i.Fault); !c.NodeLost {
		return ""
	}
	var found outcome
	for _, r := range slices.Backward(i.Snapshots) {
		running, stopped := false, true
		for v := range r.KnownViews() {
			n, known := v.Value.Node(i.OwnerBefore)
			if !known || v.Value.By == i.OwnerBefore {
				continue
			}
			if n.State == wmi.NodeDown || n.Status&wmi.NodeIsolated != 0 {
				return ""
			}
			running, stopped = true, stopped && abandoned(v.Value)
		}
		switch {
		case running && stopped:
			found = givenUp
		case running && found == "":
			found = returning
		}
		if running && !over(i) {
			break
		}
	}
	return found
}

// abandoned reports whether the cluster neither runs nor starts the VM. The views of an incident contain only the VM's own group.
func abandoned(v wmi.View) bool {
	return len(v.Groups) > 0 && !slices.ContainsFunc(v.Groups, func(g wmi.Group) bool {
		return g.State != wmi.GroupFailed && g.State != wmi.GroupOffline || g.Status&wmi.GroupWaitingToStart != 0
	})
}

// Decisive is the result of the safety check that an operator has to know: of several waits the one that ends last, unless the cluster may
// still recover the VM. It is false if all checks passed.
func Decisive(i *incident.Incident) (guard.Verdict, bool) {
	verdicts := i.Certain()
	v, stopped := guard.Decide(verdicts)
	// In a storm it matters more that SQL Server cannot be used than which fault this is.
	doubted := func(v guard.Verdict) bool {
		return v.Means(guard.NoAlert) || v.Means(guard.Doubtful) && !(storm(i) && (v.Means(guard.MoreReadings) || !accepts(i)))
	}
	if v.Outcome != guard.Hold || slices.ContainsFunc(verdicts, doubted) {
		return v, stopped
	}
	if first, ok := guard.Find(verdicts, guard.ClusterFirst); ok && !storm(i) {
		return first, true // as long as the cluster can recover the VM, no other wait matters
	}
	endless := func(v guard.Verdict) bool { return v.Means(guard.NoEnd) }
	for _, o := range verdicts {
		if o.Outcome == guard.Hold && (endless(o) && !endless(v) || endless(o) == endless(v) && o.Until.After(v.Until)) {
			v = o
		}
	}
	return v, true
}

// cause is a key that is equal for incidents with one cause.
type cause struct{ kind, cluster, of string }

// ofServices marks the storm of services, which has a brake of its own.
const ofServices = "services"

func causeOf(s *incident.State, f fault) cause {
	own := cause{"incident", f.Cluster, f.ID}
	if f.ExplainedBy != "" {
		if leader, ok := s.Incidents.Get(f.ExplainedBy); ok && leader.ExplainedBy == "" && !leader.Closed() {
			return causeOf(s, fault{Incident: &leader})
		}
		return cause{"incident", f.Cluster, f.ExplainedBy}
	}
	v, stopped := Decisive(f.Incident)
	class, _ := guard.ClassOf(f.Fault)
	node := ""
	if vm := s.Config.VirtualMachine(f.Cluster, f.VM.Name); vm != nil {
		if owners := s.Clusters[f.Cluster].Owners[vm.GroupName()]; len(owners) > 0 {
			node = owners[len(owners)-1].Node
		}
	}
	switch {
	case f.Closed(): // a failed action that was not acknowledged
		return own
	case stopped && v.Means(guard.Storm):
		if f.Fault.OfService() {
			return cause{"storm", f.Cluster, ofServices}
		}
		return cause{"storm", f.Cluster, ""}
	case class.Shared == guard.SharedByCluster:
		return cause{string(f.Fault), f.Cluster, ""}
	case outcomeOf(f.Incident) != "":
		return cause{string(outcomeOf(f.Incident)), f.Cluster, ""}
	case class.Shared == guard.SharedByLostNode && f.OwnerBefore != "":
		return cause{string(f.Fault), f.Cluster, f.OwnerBefore}
	case class.Shared == guard.SharedByNode && node != "" && !v.Means(guard.GuestStarved):
		return cause{string(f.Fault), f.Cluster, node}
	}
	return own
}

// causes groups incidents by their cause, the most urgent first. It returns at most a number of them, and how many it left out.
func causes(s *incident.State, all []fault, now time.Time, maximum int) ([]Cause, int) {
	type group struct {
		cause
		of []fault
	}
	by := map[cause]*group{}
	var list []*group
	for _, f := range all {
		key := causeOf(s, f)
		g := by[key]
		if g == nil {
			g = &group{cause: key}
			by[key], list = g, append(list, g)
		}
		g.of = append(g.of, f)
	}
	for _, g := range list {
		slices.SortFunc(g.of, moreUrgent)
	}
	slices.SortFunc(list, func(a, b *group) int { return moreUrgent(a.of[0], b.of[0]) })
	out := []Cause{}
	for _, g := range list[:min(maximum, len(list))] {
		out = append(out, describe(s, g.cause, g.of, now))
	}
	return out, len(list) - len(out)
}

func moreUrgent(a, b fault) int {
	last := func(is func(fault) bool) int {
		switch {
		case is(a) == is(b):
			return 0
		case is(a):
			return 1
		}
		return -1
	}
	// That the recovery of a service is off must not hide that anything is down.
	latch := func(f fault) bool { return f.state == RecoveryOff && f.Fault.OfService() }
	return cmp.Or(
		last(func(f fault) bool { return !f.needs || latch(f) }),
		last(func(f fault) bool { return f.Deliberate }), // a stop on purpose must not hide a fault
		last(func(f fault) bool { return f.ExplainedBy != "" }),
		last(func(f fault) bool { return settled(f.state) }),
		last(func(f fault) bool { return f.Fault.OfService() && !settled(f.state) }),
		ranks[a.state]-ranks[b.state], a.OpenedAt.Compare(b.OpenedAt), strings.Compare(a.ID, b.ID),
	)
}

// byVM sorts the open incidents to their VMs, the most urgent first.
func byVM(open []fault) map[evidence.VM][]fault {
	of := map[evidence.VM][]fault{}
	for _, f := range open {
		of[f.VM] = append(of[f.VM], f)
	}
	for _, list := range of {
		slices.SortFunc(list, moreUrgent)
	}
	return of
}
