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
	state         State
	needsOperator bool
	// nodeDead is set for the fault of a node that is still lost.
	nodeDead      bool
	lostMeanwhile string // see the function
	// overtaken is set for a fault that was over and only watched, when the VM lost its node or its cluster the quorum.
	overtaken      bool
	planOutOfReach bool // as in Cause
}

// faults lists the open incidents, and the closed ones whose failed action still keeps recovery off.
func faults(s *incident.State, now time.Time) []fault {
	var open []fault
	for i := range s.Incidents.All() {
		if i.Closed() && !i.Latches {
			continue
		}
		kept := i // only these are copied to the heap, and not the thousands of closed incidents that are skipped
		if i.Closed() && !s.KeepsRecoveryOff(&kept) {
			continue
		}
		state := RecoveryOff
		needsOperator := true
		if !i.Closed() {
			state, needsOperator = Classify(&kept, now)
		}
		open = append(open, faultOf(s, &kept, state, needsOperator, now))
	}
	return open
}

// firstFault returns the first fault that matches.
func firstFault(all []fault, matches func(fault) bool) (fault, bool) {
	n := slices.IndexFunc(all, matches)
	if n < 0 {
		return fault{}, false
	}
	return all[n], true
}

// ended lists the incidents that ended in the last 24 h, the newest first. It returns at most maximum, and how many it left out.
func ended(s *incident.State, actions recentActions, now time.Time, maximum int) ([]Cause, int) {
	type end struct {
		at time.Time
		id string
	}
	var all []end
	for i := range s.Incidents.All() {
		recent := i.Closed() && now.Sub(i.ClosedAt) < endedFor
		if recent && !i.Latches && actions.sourceOf(&i) == nil {
			all = append(all, end{at: i.ClosedAt, id: i.ID})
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
	case (i.Closed() || healthyButWatched(i)) && i.ByHand != nil:
		return Done, false
	case i.Closed(), healthyButWatched(i):
		return Healed, false
	}
	attended := i.Acked || i.Noted || i.TakenOver != nil // an operator who works on it needs no call
	needsOperator := Next(i, now).Who == Operator && !attended
	switch i.Phase {
	case incident.Open, incident.Confirming:
		return Confirming, needsOperator
	case incident.Waiting:
		if unconfirmed(i) {
			return Confirming, needsOperator
		}
		return Waiting, needsOperator
	case incident.Proposed:
		if i.Offer == nil {
			return Escalated, needsOperator // an approval would not help
		}
		return NeedsApproval, needsOperator
	case incident.Escalated:
		return Escalated, needsOperator
	case incident.Refused:
		if i.Deliberate {
			return Stopped, needsOperator
		}
		return Blocked, needsOperator
	case incident.Reported:
		return Reported, needsOperator
	case incident.Healed:
		return Healed, needsOperator
	case incident.Verifying, incident.Recovering:
		if !acted(i) { // SQL Server came back without a command
			return Confirming, needsOperator
		}
	case incident.Acting:
	}
	return Acting, needsOperator
}

// unconfirmed reports whether the fault itself is still being checked. No other safety check matters then, except the storm brake.
func unconfirmed(i *incident.Incident) bool {
	return i.ExplainedBy == "" && !inStorm(i) && guard.Any(i.Certain(), guard.MoreReadings)
}

// inStorm reports whether many VMs fail at once (G17), and not only because their node is down.
func inStorm(i *incident.Incident) bool {
	return guard.Any(i.Verdicts, guard.Storm) && !onlyLostItsNode(i)
}

// Checking reports whether Hypervigil is still confirming the fault, so that no other safety check decides yet.
func Checking(i *incident.Incident) bool {
	if i.Phase == incident.Waiting {
		return unconfirmed(i)
	}
	return i.Phase == incident.Open || i.Phase == incident.Confirming
}

// NoAction says that an operator need not act. While Hypervigil confirms a fault or waits, that can change.
func (c *Cause) NoAction() string {
	switch {
	case c.MayFailOver:
		return "No action needed yet: Hypervigil calls you if that cluster does not bring it back."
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
	if i.Closed() || i.Offer != nil || i.ApprovedBy() != "" {
		return false
	}
	if i.Phase == incident.Verifying { // it works again, and the verdicts are from before that
		return false
	}
	return guard.Any(i.Verdicts, guard.Unapproved) && !guard.Any(i.Verdicts, guard.NotApprovable)
}

// onlyReports reports whether Hypervigil may not act on the fault, for example in mode observe.
func onlyReports(i *incident.Incident) bool {
	forbids := func(v guard.Verdict) bool { return v.Outcome == guard.Refuse && v.Means(guard.WhoMayAct) }
	return !i.Closed() && slices.ContainsFunc(i.Verdicts, forbids)
}

// healthyButWatched reports whether SQL Server is healthy again, and the incident is only open for a while in case it fails again.
func healthyButWatched(i *incident.Incident) bool {
	return i.Phase == incident.Verifying && !i.HealthyAt.IsZero() && i.Healthy > 0
}

// acted reports whether Hypervigil has sent a command.
func acted(i *incident.Incident) bool {
	return slices.ContainsFunc(i.Commands, func(a incident.CommandRecord) bool { return !a.Issued.IsZero() })
}

// affectsUsers reports whether users are affected: SQL Server accepts no logins, or its alert is critical.
func affectsUsers(i *incident.Incident) bool {
	return i.Alert.Labels["severity"] == "critical" || !acceptsLogins(i)
}

// acceptsLogins reports whether SQL Server accepted the newest login that has a result. It is false if there is none.
func acceptsLogins(i *incident.Incident) bool {
	for _, r := range slices.Backward(i.Snapshots) {
		if r.Login.Known() {
			return r.Login.Value.Up
		}
	}
	return false
}

// awaitsFirstLogin reports whether SQL Server answers again before any action, but has not reached its domain. A boot is the usual cause.
func awaitsFirstLogin(i *incident.Incident) bool {
	beforeAction := i.Phase == incident.Waiting || i.Phase == incident.Confirming
	if !beforeAction || len(i.Snapshots) == 0 {
		return false
	}
	return i.Snapshots[len(i.Snapshots)-1].Login.Value.AccountUnverified()
}

// outcome is what became of a VM that lost its node, if other nodes see that node running.
// It is empty if the node is down, or if nothing was read.
type outcome string

const (
	givenUp   outcome = "given up"  // the cluster has stopped trying to run the VM, for example because its storage is lost
	returning outcome = "returning" // the cluster may be starting it, or has started it
)

// outcomeOf returns the outcome of an incident. While the fault lasts, the newest snapshot that shows the node decides.
// After the fault, all snapshots count, because a node that is up again may have been down earlier.
func outcomeOf(i *incident.Incident) outcome {
	if c, _ := guard.ClassOf(i.Fault); !c.NodeLost {
		return ""
	}
	var found outcome
	for _, snap := range slices.Backward(i.Snapshots) {
		nodeRuns := false   // another node sees the former owner running
		vmAbandoned := true // all nodes that do so agree that the cluster has given up
		for v := range snap.KnownViews() {
			owner, known := v.Value.Node(i.OwnerBefore)
			ownersOwnView := v.Value.By == i.OwnerBefore
			if !known || ownersOwnView {
				continue
			}
			if isLost(owner) {
				return ""
			}
			nodeRuns = true
			vmAbandoned = vmAbandoned && abandoned(v.Value)
		}
		if !nodeRuns {
			continue
		}
		if vmAbandoned { // one snapshot that shows givenUp outweighs all that show returning
			found = givenUp
		} else if found == "" {
			found = returning
		}
		if !faultOver(i) {
			break
		}
	}
	return found
}

// abandoned reports whether the cluster neither runs nor starts the VM. The views of an incident contain only the VM's own group.
func abandoned(v wmi.View) bool {
	for _, g := range v.Groups {
		stopped := g.State == wmi.GroupFailed || g.State == wmi.GroupOffline
		if !stopped || g.Status&wmi.GroupWaitingToStart != 0 {
			return false
		}
	}
	return len(v.Groups) > 0
}

// Decisive returns the result of the safety check that an operator has to know. It is false if all checks passed.
// If several checks delay the action, it is the one that ends last. But the wait for the cluster's own recovery comes before those.
func Decisive(i *incident.Incident) (guard.Verdict, bool) {
	verdicts := i.Certain()
	decisive, stopped := guard.Decide(verdicts)
	doubted := slices.ContainsFunc(verdicts, func(v guard.Verdict) bool { return doubtsFault(i, v) })
	if decisive.Outcome != guard.Hold || doubted {
		return decisive, stopped
	}
	if first, ok := guard.Find(verdicts, guard.ClusterFirst); ok && !inStorm(i) {
		return first, true // as long as the cluster can recover the VM, no other wait matters
	}
	for _, v := range verdicts {
		if v.Outcome == guard.Hold && endsLater(v, decisive) {
			decisive = v
		}
	}
	return decisive, true
}

// doubtsFault reports whether a safety check doubts the fault itself, so that no wait matters yet.
func doubtsFault(i *incident.Incident, v guard.Verdict) bool {
	switch {
	case v.Means(guard.NoAlert):
		return true
	case !v.Means(guard.Doubtful):
		return false
	case inStorm(i): // it matters more that SQL Server cannot be used than which fault this is
		return !v.Means(guard.MoreReadings) && acceptsLogins(i)
	}
	return true
}

// endsLater reports whether wait a ends after wait b. A wait without an end is the latest.
func endsLater(a, b guard.Verdict) bool {
	if a.Means(guard.NoEnd) != b.Means(guard.NoEnd) {
		return a.Means(guard.NoEnd)
	}
	return a.Until.After(b.Until)
}

// causeKey is equal for incidents with one cause.
type causeKey struct {
	kind    string // a fault, an outcome, incidentCause or stormCause
	cluster string
	of      string // depending on kind: a node, the ID of an incident, ofServices, or empty
}

// The kinds of causes that are neither a fault nor an outcome.
const (
	incidentCause = "incident"
	stormCause    = "storm"
)

// ofServices marks the storm of services, which has a brake of its own.
const ofServices = "services"

// causeOf returns the key by which an incident is grouped with others. An incident that another one explains joins that one's group.
func causeOf(s *incident.State, f fault) causeKey {
	own := causeKey{kind: incidentCause, cluster: f.Cluster, of: f.ID}
	if f.ExplainedBy != "" {
		leader, ok := s.Incidents.Get(f.ExplainedBy)
		if ok && leader.ExplainedBy == "" && !leader.Closed() {
			return causeOf(s, fault{Incident: &leader})
		}
		return causeKey{kind: incidentCause, cluster: f.Cluster, of: f.ExplainedBy}
	}
	v, stopped := Decisive(f.Incident)
	class, _ := guard.ClassOf(f.Fault)
	node := s.Owner(f.VM)
	// The widest cause comes first: a storm, then the whole cluster, then one node.
	switch {
	case f.Closed(): // a failed action that was not acknowledged
		return own
	case stopped && v.Means(guard.Storm) && inStorm(f.Incident):
		if f.Fault.OfService() {
			return causeKey{kind: stormCause, cluster: f.Cluster, of: ofServices}
		}
		return causeKey{kind: stormCause, cluster: f.Cluster}
	case class.Shared == guard.SharedByCluster:
		return causeKey{kind: string(f.Fault), cluster: f.Cluster}
	case outcomeOf(f.Incident) != "":
		return causeKey{kind: string(outcomeOf(f.Incident)), cluster: f.Cluster}
	case class.Shared == guard.SharedByLostNode && f.OwnerBefore != "":
		return causeKey{kind: string(f.Fault), cluster: f.Cluster, of: f.OwnerBefore}
	case class.Shared == guard.SharedByNode && node != "" && !v.Means(guard.GuestStarved):
		return causeKey{kind: string(f.Fault), cluster: f.Cluster, of: node}
	}
	return own
}

// causes groups incidents by their cause, the most urgent first. It returns at most maximum, and how many it left out.
func causes(s *incident.State, all []fault, actions recentActions, now time.Time, maximum int) ([]Cause, int) {
	type group struct {
		key    causeKey
		faults []fault
	}
	by := map[causeKey]*group{}
	var list []*group
	for _, f := range all {
		key := causeOf(s, f)
		if source := actions.sourceOf(f.Incident); source != nil {
			if source.Closed() {
				continue
			}
			key = causeOf(s, fault{Incident: source})
		}
		g := by[key]
		if g == nil {
			g = &group{key: key}
			by[key] = g
			list = append(list, g)
		}
		g.faults = append(g.faults, f)
	}
	for _, g := range list {
		slices.SortFunc(g.faults, moreUrgent)
	}
	slices.SortFunc(list, func(a, b *group) int { return moreUrgent(a.faults[0], b.faults[0]) })
	out := []Cause{}
	for _, g := range list[:min(maximum, len(list))] {
		out = append(out, describe(s, g.key, g.faults, now))
	}
	return out, len(list) - len(out)
}

// moreUrgent sorts the more urgent fault first.
func moreUrgent(a, b fault) int {
	return cmp.Or(
		falseFirst(a.canWait(), b.canWait()),
		falseFirst(a.Deliberate, b.Deliberate), // a stop on purpose must not hide a fault
		falseFirst(a.overtaken, b.overtaken),
		falseFirst(!a.nodeDead || a.needsOperator, !b.nodeDead || b.needsOperator), // what an operator can do keeps its order
		falseFirst(a.ExplainedBy != "", b.ExplainedBy != ""),
		falseFirst(settled(a.state), settled(b.state)),
		falseFirst(a.ofBrokenService(), b.ofBrokenService()),
		ranks[a.state]-ranks[b.state],
		a.OpenedAt.Compare(b.OpenedAt),
		strings.Compare(a.ID, b.ID),
	)
}

// canWait reports whether a fault is listed after those that need an operator. A service whose recovery is off needs an operator too,
// but must not hide anything that is down.
func (f fault) canWait() bool {
	serviceRecoveryOff := f.state == RecoveryOff && f.Fault.OfService()
	return !f.needsOperator || serviceRecoveryOff
}

// ofBrokenService reports whether the fault is that of a service other than SQL Server, and still lasts.
func (f fault) ofBrokenService() bool { return f.Fault.OfService() && !settled(f.state) }

// falseFirst compares two conditions for sorting.
func falseFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

// byVM groups the faults by their VM, the most urgent first.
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
