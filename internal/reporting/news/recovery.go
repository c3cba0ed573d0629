package news

import (
	"cmp"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

const (
	// backLifetime is how long a message about a recovery stays due. It is longer than any usual group_wait, and than a restart.
	backLifetime = 10 * time.Minute
	// slowLifetime is the same for a message about a slow recovery. It ends before the later message, which mutes it until then.
	slowLifetime = backLifetime - gatherFor - time.Minute
	// gatherFor is how long a message waits for the next recovery of the same cause.
	gatherFor = 5 * time.Minute
	// historyWait is how long a message waits for the history, which has its duration. A write can be put off for a minute.
	historyWait = 90 * time.Second

	// A recovery is slow if its first command has not helped after this time. Both limits are shorter than FaultClass.Usual, after which
	// an operator is paged.
	slowForService = time.Minute
	slowForVM      = 3 * time.Minute
)

// Recovery is a message about the incidents of one cause.
type Recovery struct {
	Text
	// Incidents has the oldest first. Its ID identifies the message.
	Incidents []*incident.Incident
	// Until is when the message is no longer news.
	Until time.Time
}

// Recoveries lists the messages that are due. back are those about what is healthy again, and slow those about an action that has not
// helped yet. A quick recovery has only the first kind. A failed one has a page instead, which is not from this package.
func Recoveries(f Facts) (back, slow []Recovery) {
	for _, c := range causesOf(f.State) {
		unreported := slices.Clone(c.pending)
		for _, b := range batchesOf(c.recovered) {
			due, waits := b.due(c.pending, f.Now)
			until := due.Add(backLifetime)
			switch {
			case waits:
				unreported = append(unreported, b...)
			case !f.Now.Before(until), f.leftToNodePage(b), f.waitsForHistory(b):
			default:
				back = append(back, Recovery{Text: f.backText(c.key, b), Incidents: b.oldestFirst(), Until: until})
			}
		}
		if message, isSlow := f.slowRecovery(c.key, unreported); isSlow {
			slow = append(slow, message)
		}
	}
	return back, slow
}

// causeKey is equal for incidents that can have one cause. These are the groups of the console's overview. But the overview follows
// what is so now, and the key must stay the same after the VMs have moved and the incidents are closed.
type causeKey struct {
	cluster  string
	shared   guard.Shared
	fault    string // if the fault is shared, unless the node was lost
	node     string // if the VMs of one node share it
	storm    bool   // many VMs failed at once
	incident string // if the incident has a cause of its own
}

func keyOf(s *incident.State, i *incident.Incident) causeKey {
	class, _ := guard.ClassOf(i.Fault)
	// The state has only the newest storm. An older incident stays alone all the same, because no other one joins its batch.
	beforeEndOfStorm := !i.OpenedAt.After(s.Clusters[i.Cluster].LastStorm)
	switch {
	case class.Shared == guard.SharedByCluster:
		return causeKey{cluster: i.Cluster, shared: class.Shared, fault: string(i.Fault)}
	case lostItsNode(s, i) && i.OwnerBefore != "":
		return causeKey{cluster: i.Cluster, shared: guard.SharedByLostNode, node: i.OwnerBefore}
	case class.Shared == guard.SharedByNode && i.OwnerBefore != "":
		return causeKey{cluster: i.Cluster, shared: class.Shared, fault: string(i.Fault), node: i.OwnerBefore}
	case beforeEndOfStorm && !i.Fault.OfService():
		return causeKey{cluster: i.Cluster, storm: true}
	}
	return causeKey{cluster: i.Cluster, incident: i.ID}
}

// cause has the incidents with one key that are news, or may become news.
type cause struct {
	key                causeKey
	recovered, pending []*incident.Incident
}

func causesOf(s *incident.State) []*cause {
	var list []*cause
	byKey := map[causeKey]*cause{}
	for i := range s.Incidents.All() {
		isRecovered := recovered(s, &i)
		if !isRecovered && !pending(&i) {
			continue
		}
		key := keyOf(s, &i)
		c := byKey[key]
		if c == nil {
			c = &cause{key: key}
			byKey[key] = c
			list = append(list, c)
		}
		if isRecovered {
			c.recovered = append(c.recovered, &i)
		} else {
			c.pending = append(c.pending, &i)
		}
	}
	return list
}

// recovered reports whether the subject is healthy again after a command of Hypervigil, or after the loss of its node. It does not wait
// until the incident is closed, because Hypervigil first watches the subject for minutes.
func recovered(s *incident.State, i *incident.Incident) bool {
	if i.HealthyAt.IsZero() || withOperator(i) {
		return false
	}
	if firstCommand(i) != nil {
		return true
	}
	if !lostItsNode(s, i) || i.ExplainedBy != "" {
		return false
	}
	// The message at the end of a maintenance lists the restarts.
	_, planned := s.InMaintenance(incident.Maintained{Cluster: i.Cluster, VM: i.VM.Name}, i.OpenedAt)
	return !planned
}

// lostItsNode reports whether the VM went down with its node. After a short failure of the node, the only alert may be that of the
// SQL Server, which is not running yet in the VM that the cluster has started elsewhere.
func lostItsNode(s *incident.State, i *incident.Incident) bool {
	class, _ := guard.ClassOf(i.Fault)
	if class.NodeLost {
		return true
	}
	vm := s.Config.VirtualMachine(i.Cluster, i.VM.Name)
	stoppedAndLeftAlone := class.Server == guard.ServerEnded && !i.Deliberate && firstCommand(i) == nil
	if vm == nil || i.OwnerBefore == "" || !stoppedAndLeftAlone {
		return false
	}
	// A later move did not cause the fault. The receiver can learn of a move one sample after the alert.
	movedBefore := i.OpenedAt.Add(s.Config.Receiver.SampleInterval)
	owner := i.OwnerBefore
	for _, o := range s.Clusters[i.Cluster].Owners[vm.Identity().Group] { // only an operator moves a VM without a role
		if o.Since.Before(movedBefore) {
			owner = o.Node
		}
	}
	return owner != i.OwnerBefore
}

// pending reports whether Hypervigil or the cluster still works on the fault.
func pending(i *incident.Incident) bool {
	if i.Closed() || !i.HealthyAt.IsZero() || withOperator(i) {
		return false
	}
	switch i.Phase {
	case incident.Open, incident.Confirming, incident.Waiting, incident.Acting, incident.Verifying, incident.Recovering:
		return true
	case incident.Refused, incident.Proposed, incident.Healed, incident.Reported, incident.Escalated:
	}
	return false
}

// withOperator reports whether an operator has started the incident, has taken it over, or was called because the recovery failed.
func withOperator(i *incident.Incident) bool {
	return i.ByHand != nil || i.TakenOver != nil || i.Phase == incident.Escalated
}

// firstCommand is the first command of an incident that was sent; nil if there was none.
func firstCommand(i *incident.Incident) *incident.CommandRecord {
	n := slices.IndexFunc(i.Commands, wasSent)
	if n < 0 {
		return nil
	}
	return &i.Commands[n]
}

// wasSent reports whether a command of a recovery action has left, or may have.
func wasSent(command incident.CommandRecord) bool {
	neverLeft := command.Result != nil && !command.Result.Sent
	return !command.Issued.IsZero() && !neverLeft && !command.Follower
}

// batch has the recovered incidents of one message, in the order in which they became healthy. It is never empty.
type batch []*incident.Incident

// batchesOf puts incidents together that were open at the same time, and became healthy soon after each other.
func batchesOf(recovered []*incident.Incident) []batch {
	slices.SortFunc(recovered, func(a, b *incident.Incident) int {
		return cmp.Or(a.HealthyAt.Compare(b.HealthyAt), cmp.Compare(a.ID, b.ID))
	})
	var list []batch
	for _, i := range recovered {
		last := len(list) - 1
		if last >= 0 && list[last].overlaps(i) && i.HealthyAt.Before(list[last].deadline()) {
			list[last] = append(list[last], i)
		} else {
			list = append(list, batch{i})
		}
	}
	return list
}

// healthyAt is when the last subject became healthy.
func (b batch) healthyAt() time.Time { return b[len(b)-1].HealthyAt }

// deadline is when the batch stops waiting for further recoveries.
func (b batch) deadline() time.Time { return b.healthyAt().Add(gatherFor) }

func (b batch) overlaps(i *incident.Incident) bool { return !i.OpenedAt.After(b.healthyAt()) }

// due returns since when the message is due, or that it still waits for one of the pending incidents.
func (b batch) due(pending []*incident.Incident, now time.Time) (since time.Time, waits bool) {
	if !slices.ContainsFunc(pending, b.overlaps) {
		return b.healthyAt(), false
	}
	return b.deadline(), now.Before(b.deadline())
}

func (b batch) oldestFirst() []*incident.Incident {
	return slices.SortedFunc(slices.Values(b), func(a, b *incident.Incident) int {
		return cmp.Or(a.OpenedAt.Compare(b.OpenedAt), cmp.Compare(a.ID, b.ID))
	})
}

func (b batch) hasCommands() bool {
	return slices.ContainsFunc(b, func(i *incident.Incident) bool { return firstCommand(i) != nil })
}

// leftToNodePage reports whether the page about a dead node reports these VMs, or is about to. That page and its end are two messages
// already. So VMs that the cluster has brought back are news only if their node returned before it paged.
func (f Facts) leftToNodePage(b batch) bool {
	if b.hasCommands() {
		return false
	}
	first := b.oldestFirst()[0]
	node := NodeOf(first.Cluster, first.OwnerBefore)
	seen := f.State.Clusters[first.Cluster].Seen
	if seen.At.IsZero() { // the receiver has just started, and does not know the state of the node
		return true
	}
	for lost := range seen.Lost {
		if NodeOf(first.Cluster, lost) == node {
			return true
		}
	}
	return f.NodePaged[node].After(first.OpenedAt)
}

// waitsForHistory reports whether the history is about to record the end of an outage.
func (f Facts) waitsForHistory(b batch) bool {
	if f.Now.Sub(b.healthyAt()) >= historyWait {
		return false
	}
	if f.History.Until.Before(b.healthyAt()) {
		return true
	}
	for _, i := range b {
		for _, subject := range subjectsOf(f.State, i) {
			outages := f.outagesOf(subject, i)
			if len(outages) > 0 && outages[len(outages)-1].To.IsZero() {
				return true
			}
		}
	}
	return false
}

// slowRecovery returns the message about the first command of a cause, if that is due. unreported are the incidents of the cause that
// no message has reported as healthy.
func (f Facts) slowRecovery(key causeKey, unreported []*incident.Incident) (message Recovery, isSlow bool) {
	acted := slices.DeleteFunc(slices.Clone(unreported), func(i *incident.Incident) bool { return firstCommand(i) == nil })
	if len(acted) == 0 {
		return Recovery{}, false
	}
	first := slices.MinFunc(acted, func(a, b *incident.Incident) int { return firstCommand(a).Issued.Compare(firstCommand(b).Issued) })
	command := firstCommand(first)
	due := command.Issued.Add(slowForVM)
	if command.Rung.Kind() == config.OnService {
		due = command.Issued.Add(slowForService)
	}
	until := due.Add(slowLifetime)
	if f.Now.Before(due) || !f.Now.Before(until) {
		return Recovery{}, false
	}
	return Recovery{Text: f.slowText(key, first, unreported), Incidents: []*incident.Incident{first}, Until: until}, true
}
