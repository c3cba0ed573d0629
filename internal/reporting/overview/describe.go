package overview

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// describe puts a cause into words. group are its incidents, the most urgent first.
func describe(s *incident.State, key causeKey, group []fault, now time.Time) Cause {
	first := group[0]
	c := Cause{
		State:          first.state,
		NeedsOperator:  first.needsOperator,
		Incident:       first.ID,
		Since:          first.OpenedAt.UTC(),
		Ended:          first.ClosedAt,
		Title:          Title(s, first.Incident),
		Text:           Text(s, first.Incident),
		Expected:       expectedRecovery(s, first, now),
		ByHand:         first.ByHand != nil,
		TakenOver:      first.TakenOver != nil && !first.Closed(),
		WillAsk:        willAsk(first.Incident),
		MayFailOver:    first.state == Blocked && mayFailOver(first.Incident, now),
		OnlyReports:    onlyReports(first.Incident),
		Next:           Next(first.Incident, now),
		Back:           first.HealthyAt.UTC(),
		overtaken:      first.overtaken,
		lostMeanwhile:  first.lostMeanwhile,
		titleSaysState: first.state == Stopped && stoppedOnPurpose(first.Incident),
	}
	if first.planOutOfReach {
		c = c.WithoutPlan(first.Incident)
	}
	c.AcknowledgedBy, c.Note = acknowledged(first.Incident)
	vms := map[evidence.VM]bool{}
	for _, f := range group {
		vms[f.VM] = true
		one := affected(f.Incident, f.state)
		one.PlanOutOfReach = f.planOutOfReach
		c.Affected = append(c.Affected, one)
		datesTheCause := !first.nodeDead || f.Fault == first.Fault // an earlier hang does not say since when a node is down
		if datesTheCause && f.OpenedAt.Before(c.Since) {
			c.Since = f.OpenedAt.UTC()
		}
	}
	if len(vms) > 1 {
		c.Title = sharedTitle(key, len(vms)) + uplinkNote(first.Incident)
		c.titleSaysState = false
		lasts := slices.ContainsFunc(group, func(f fault) bool { return !f.repaired() })
		if !lasts {
			c.Title = repairedTitle(key, len(vms))
		}
		if lasts && key.kind == stormCause { // the title has the reason
			c.Text = "There may be a common cause, so Hypervigil waits until fewer VMs fail, and then for at least 5 min (safety check G17)."
		}
		c.Text = countByState(group) + " " + c.Text
	}
	c.explainByMaintenance(s, group, now)
	return c
}

// sharedTitle is the title of a fault of several VMs.
func sharedTitle(key causeKey, vms int) string {
	many := display.Plural(vms, "VM")
	if key.kind == stormCause && key.of == ofServices {
		return "Services of many VMs in " + key.cluster + " fail at once"
	}
	switch outcome(key.kind) {
	case givenUp:
		return key.cluster + " does not run " + many
	case returning:
		return many + " in " + key.cluster + " are not back yet"
	}
	if c, _ := guard.ClassOf(evidence.Fault(key.kind)); c.Several != "" {
		return fmt.Sprintf(c.Several, many, key.cluster, key.of)
	}
	return "Many VMs in " + key.cluster + " fail at once" // the text has their number
}

// repairedTitle replaces sharedTitle when all VMs are healthy again. It does not say how their node is now.
func repairedTitle(key causeKey, vms int) string {
	many := display.Plural(vms, "VM")
	class, _ := guard.ClassOf(evidence.Fault(key.kind))
	if class.NodeLost {
		return many + " are back after the loss of node " + key.of
	}
	return many + " in " + key.cluster + " are healthy again"
}

// countByState says how many incidents of a cause are in which state.
func countByState(group []fault) string {
	n := map[State]int{}
	for _, f := range group {
		n[f.state]++
	}
	if len(n) == 1 {
		return fmt.Sprintf("%d incidents, all %s.", len(group), Word(group[0].state))
	}
	return fmt.Sprintf("%d incidents: %s.", len(group), byState(n))
}

// byState puts numbers into words, the most urgent state first: "1 down, 3 healthy".
func byState(count map[State]int) string {
	var list []string
	for _, s := range States() {
		if count[s] > 0 {
			list = append(list, fmt.Sprintf("%d %s", count[s], Word(s)))
		}
	}
	return strings.Join(list, ", ")
}

// Word is a state as people read it.
func Word(s State) string {
	switch s {
	case Acting:
		return "recovering"
	case Confirming:
		return "checking"
	case NeedsApproval:
		return "waiting for approval"
	case NotReady:
		return "not ready"
	case Reported:
		return "reported only"
	case RecoveryOff:
		return "recovery off"
	case Stopped:
		return "stopped on purpose"
	}
	return string(s)
}

// Word is the state as people read it. An action by hand recovers nothing.
func (c Cause) Word() string {
	switch {
	case c.TakenOver:
		return "taken over"
	case c.ByHand && c.State == Acting:
		return "in progress"
	}
	return Word(c.State)
}

// subject names what an incident is about. The instance is named only if the VM has several.
func subject(s *incident.State, i *incident.Incident) string {
	if i.Instance == evidence.NoInstance || i.Instance == "" {
		return i.VM.Name
	}
	if vm := s.Config.VirtualMachine(i.Cluster, i.VM.Name); vm != nil && len(vm.SQLServers) == 1 {
		return i.What() + " on " + i.VM.Name
	}
	return Named(i.Subject) + " on " + i.VM.Name
}

// faultOver reports whether the fault is over, although SQL Server may not be healthy yet.
func faultOver(i *incident.Incident) bool {
	if i.Closed() {
		return true
	}
	class, _ := guard.ClassOf(i.Fault)
	stopsLogins := class.Usual > 0 // with other faults, a login proves nothing
	return stopsLogins && acceptsLogins(i)
}

// stoppedOnPurpose reports whether an operator stopped the SQL Server or the service of an incident.
func stoppedOnPurpose(i *incident.Incident) bool {
	if !i.Deliberate || i.Fault.ByHand() {
		return false
	}
	class, _ := guard.ClassOf(i.Fault)
	return class.Server == guard.ServerEnded || i.Fault.OfService()
}

// describe returns a few words about a VM or SQL Server with this fault: what is wrong, and what is done about it.
func (f fault) describe() string {
	c, _ := guard.ClassOf(f.Fault)
	word := Cause{State: f.state, ByHand: f.ByHand != nil, TakenOver: f.TakenOver != nil}.Word()
	switch {
	case f.repaired():
		return "healthy again"
	case awaitsFirstLogin(f.Incident):
		return "answers again, " + word
	case c.Symptom == "" || faultOver(f.Incident) || f.state == Stopped:
		return word
	}
	switch outcomeOf(f.Incident) {
	case givenUp:
		return "not started by the cluster, " + word
	case returning:
		return "not back yet, " + word
	}
	return c.Symptom + ", " + word
}

// Title says what is broken, or was.
func Title(s *incident.State, i *incident.Incident) string {
	what := subject(s, i)
	c, _ := guard.ClassOf(i.Fault)
	switch {
	case i.Fault.ByHand():
		return titleByHand(i, what)
	case stoppedOnPurpose(i):
		return what + " was stopped on purpose"
	case outcomeOf(i) == givenUp && faultOver(i):
		return i.Cluster + " did not run " + i.VM.Name
	case outcomeOf(i) == givenUp:
		return i.Cluster + " does not run " + i.VM.Name
	case outcomeOf(i) == returning && faultOver(i):
		return i.VM.Name + " was down"
	case outcomeOf(i) == returning:
		return i.VM.Name + " is not back yet"
	case c.NodeLost && i.OwnerBefore != "" && faultOver(i):
		return fmt.Sprintf("Node %s went down: %s affected", i.OwnerBefore, i.VM.Name) // it may still be down
	case c.NodeLost && i.OwnerBefore != "":
		return fmt.Sprintf("Node %s is down: %s affected", i.OwnerBefore, i.VM.Name)
	}
	title := c.Title
	if faultOver(i) {
		title = c.Past
	}
	if onlyAlerted(i) {
		return fmt.Sprintf("%s has the alert %s, but Hypervigil finds no fault", what, i.Alert.Name)
	}
	return fmt.Sprintf(title, what) + uplinkNote(i)
}

// titleByHand says who acts on what, or has acted.
func titleByHand(i *incident.Incident, what string) string {
	if i.ByHand == nil || len(i.Ladder) == 0 {
		return what
	}
	action := Phrase(i.Ladder[0], what, i.VM.Name, manualDestination(i))
	failed := len(i.Commands) > 0 && i.Commands[len(i.Commands)-1].State == incident.Failed
	switch {
	case i.Phase == incident.Refused:
		return i.ByHand.By + " could not " + action.Do
	case failed && (i.Closed() || i.Phase == incident.Escalated):
		return i.ByHand.By + " tried to " + action.Do
	case i.Closed():
		return i.ByHand.By + " " + action.Did
	}
	return i.ByHand.By + " is " + action.Doing
}

// uplinkNote names the lost uplink that cuts a VM off, if the newest reading shows one.
func uplinkNote(i *incident.Incident) string {
	if c, _ := guard.ClassOf(i.Fault); !c.Reads(evidence.FieldUplinks) || faultOver(i) {
		return ""
	}
	for _, r := range slices.Backward(i.Snapshots) {
		if !r.Uplinks.Known() {
			continue
		}
		lost := lostUplinks(r.Uplinks.Value)
		if len(lost) == 0 {
			return ""
		}
		return " (uplink " + strings.Join(lost, " and ") + " of the node is disconnected)"
	}
	return ""
}

// Text says in a sentence or two what is done about an incident.
func Text(s *incident.State, i *incident.Incident) string {
	what := subject(s, i)
	switch {
	case i.ByHand != nil && i.Phase != incident.Refused && i.Phase != incident.Escalated:
		return "Reason: " + strings.TrimSuffix(i.ByHand.Reason, ".") + "."
	case i.Closed() && i.Latches:
		return "Hypervigil does not act on " + Scope(i) + " until you allow it again. " + reason(i)
	case i.Closed() && i.HealedBy == incident.ByHypervigil && acted(i):
		last := i.Commands[len(i.Commands)-1]
		did := Phrase(last.Rung, what, i.VM.Name, last.Command.To).Did
		return fmt.Sprintf("Hypervigil %s. %s was healthy %s after the alert.", did, What(s, i), WholeSeconds(i.HealthyAt.Sub(i.OpenedAt)))
	case healthyButWatched(i):
		return completedAction(i, what) + What(s, i) + " is healthy again. The incident stays open for a while, in case the fault returns."
	case awaitsFirstLogin(i):
		return "SQL Server answers again, but does not accept Hypervigil's account yet. That is usual after a boot."
	case i.Phase == incident.Proposed && i.Offer != nil:
		p := Phrase(i.Offer.Rung, what, i.VM.Name, destination(i.Offer.Commands))
		return fmt.Sprintf("Hypervigil proposes to %s.", p.Do)
	case i.Phase == incident.Acting && len(i.Commands) > 0:
		last := i.Commands[len(i.Commands)-1]
		return fmt.Sprintf("Hypervigil is %s.", Phrase(last.Rung, what, i.VM.Name, last.Command.To).Doing)
	case Checking(i) && i.ApprovedBy() != "":
		approved := "Approved by " + i.ApprovedBy()
		if i.Rung < len(i.Ladder) {
			approved += ": " + Phrase(i.Ladder[i.Rung], what, i.VM.Name, "").Do
		}
		return approved + ". Hypervigil repeats the safety checks before it acts."
	case Checking(i):
		return "Hypervigil is checking the fault."
	case i.Phase == incident.Waiting && i.ExplainedBy == "":
		if v, _ := Decisive(i); v.Outcome == guard.Hold {
			return Upper(v.Because()) + "."
		}
	}
	return reason(i)
}

// completedAction says what Hypervigil did, as the beginning of a text. It is empty unless the last command has had its effect.
func completedAction(i *incident.Incident, what string) string {
	if len(i.Commands) == 0 {
		return ""
	}
	last := i.Commands[len(i.Commands)-1]
	if last.State != incident.Verified || last.Issued.IsZero() {
		return ""
	}
	return "Hypervigil " + Phrase(last.Rung, what, i.VM.Name, last.Command.To).Did + ". "
}

// manualDestination is the destination of an action by hand, if it has one.
func manualDestination(i *incident.Incident) string {
	for _, a := range i.Commands {
		if a.Command.To != "" {
			return a.Command.To
		}
	}
	return i.ByHand.To
}

// destination is the node to which some commands move a VM; empty if they move none.
func destination(commands []remedy.Command) string {
	for _, c := range commands {
		if c.To != "" {
			return c.To
		}
	}
	return ""
}

// reason is the summary without the word for the state, which stands beside it.
func reason(i *incident.Incident) string {
	rest := incident.Why(i.Summary)
	// The name of an operator or a service keeps its case. So only a text that has lost the word for its state gets a capital letter.
	shortened := rest != i.Summary
	beginsWithSubject := strings.HasPrefix(rest, i.What()+" ")
	if shortened && !beginsWithSubject {
		rest = Upper(rest)
	}
	return rest
}

// Upper begins a text with a capital letter, unless its first word is a name such as hv-cl1 or live_migrate.
func Upper(s string) string {
	word, _, _ := strings.Cut(s, " ")
	isName := strings.ContainsAny(word, "-_0123456789") && word != "live-migrate"
	if isName {
		return s
	}
	r, n := utf8.DecodeRuneInString(s)
	if n == 0 {
		return s
	}
	return string(unicode.ToUpper(r)) + s[n:]
}

// Verb is an action as a verb, with its object.
type Verb struct{ Do, Doing, Did string }

// Phrase puts an action into words. server is a SQL Server or another service, vm its VM, and to the destination of a move, if it is known.
func Phrase(r remedy.Rung, server, vm, to string) Verb {
	w := remedy.Text{Do: "recover", Doing: "recovering", Did: "recovered", Object: "%[2]s (" + string(r) + ")"}
	if s, ok := remedy.SpecOf(r); ok {
		w = s.Text
	}
	object := " " + fmt.Sprintf(w.Object, server, vm, cmp.Or(to, "another node"))
	return Verb{Do: w.Do + object, Doing: w.Doing + object, Did: w.Did + object}
}

// expectedRecovery is when the action in progress should be over, according to earlier ones; zero if that is unknown or over.
func expectedRecovery(s *incident.State, f fault, now time.Time) time.Time {
	if f.state != Acting || len(f.Commands) == 0 || !f.HealthyAt.IsZero() {
		return time.Time{}
	}
	vm, _ := s.VMs.Get(f.VM)
	rung := f.Commands[len(f.Commands)-1].Rung
	for _, r := range vm.Readiness.Rungs {
		sameAction := r.Fault == f.Fault && r.Rung == rung
		sameSubject := r.Instance == f.Instance || r.Instance == evidence.NoInstance
		if !sameAction || !sameSubject || r.Bound {
			continue
		}
		if at := f.OpenedAt.Add(r.Predicted); at.After(now) {
			return at.UTC()
		}
	}
	return time.Time{}
}

// acknowledged is who acknowledged an incident last or took it over, and their note; empty if nobody did.
func acknowledged(i *incident.Incident) (by, note string) {
	if i.TakenOver != nil {
		return i.TakenOver.By, i.TakenOver.Reason
	}
	return i.AcknowledgedBy()
}

// Names lists what the fault affects.
func (c Cause) Names() string {
	const listed = 5
	var names []string
	for _, a := range c.Affected {
		if !slices.Contains(names, a.Scope()) {
			names = append(names, a.Scope())
		}
	}
	if more := len(names) - listed; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:listed], ", "), more)
	}
	return strings.Join(names, ", ")
}

// AtWork says who works on the fault, and their note; empty if nobody has said so.
func (c Cause) AtWork() string {
	if c.AcknowledgedBy == "" {
		return ""
	}
	note := strings.TrimRight(c.Note, ".")
	textHasNote := c.TakenOver && strings.Contains(c.Text, note)
	if c.Note == "" || textHasNote {
		return c.AcknowledgedBy + " is working on it"
	}
	return c.AcknowledgedBy + " is working on it: " + note
}

// WholeSeconds is a duration as people say it, in whole seconds.
func WholeSeconds(d time.Duration) string { return display.Duration(d.Truncate(time.Second)) }

// One describes a single incident.
func One(s *incident.State, i *incident.Incident, now time.Time) Cause {
	state, needsOperator := Classify(i, now)
	if i.Closed() && i.Latches {
		state = RecoveryOff
		needsOperator = true
	}
	return describe(s, causeKey{}, []fault{faultOf(s, i, state, needsOperator, now)}, now)
}

// repaired reports whether Hypervigil only watches the result of a recovery or of an action by hand. The readings count again then.
func (f fault) repaired() bool { return f.state == Healed || f.state == Done }

// Sentence gives a reason a capital letter and a full stop.
func Sentence(reason string) string { return Upper(strings.TrimSuffix(reason, ".")) + "." }
