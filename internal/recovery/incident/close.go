package incident

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// close closes an incident and those that it explained.
func (st *stepper) close(i *Incident) {
	i.ClosedAt = st.now
	i.Next = time.Time{}
	i.HealedBy = st.healer(i)
	st.writeFinalSummary(i) // it may correct HealedBy, so it must run before closeWithLeader copies that field
	explained := st.openOf(i.VM, func(other *Incident) bool { return other.ExplainedBy == i.ID })
	for _, other := range explained {
		if other.Alert.Firing {
			continue // it continues on its own; chooseLeaders takes care of that
		}
		st.closeWithLeader(other, i)
	}
	// The VM is verified again, because PIDs and start times have changed. That is left out after the fault of another service, because
	// SQL Server on the same VM may still be faulty.
	if !i.Fault.OfService() {
		st.emit(VerifyIdentity{VM: i.VM})
	}
}

// closeWithLeader closes an incident together with the one that explained it.
func (st *stepper) closeWithLeader(explained, leader *Incident) {
	explained.ClosedAt = st.now
	explained.HealthyAt = leader.HealthyAt
	explained.Next = time.Time{}
	explained.HealedBy = leader.HealedBy
	// SQL Server answers again, which says nothing about its host: that may still be overloaded, or without its network.
	explained.EndUnknown = explained.class().Shared == guard.SharedByNode
	with := "the " + string(leader.Fault) + " fault that caused it"
	switch { // in these two cases the leading incident was an operator's repair, not the cause
	case leader.ByHand != nil:
		with = "the action by hand of " + leader.ByHand.By
	case leader.TakenOver != nil:
		with = "the incident that " + leader.TakenOver.By + " took over"
	}
	st.setPhase(explained, Healed, "Closed together with "+with)
}

// writeFinalSummary says how the incident ended, and sets the phase Healed unless the incident was escalated. If the action of another
// incident ended the fault, it also corrects HealedBy.
func (st *stepper) writeFinalSummary(i *Incident) {
	if i.Phase == Escalated {
		i.Summary += " Healthy again since " + i.HealthyAt.UTC().Format("15:04:05") + " UTC"
		if i.Latches {
			i.Summary += ". The failure switched automatic recovery of " + cmp.Or(i.otherService(), "this VM") + " off"
		}
		i.Summary += "."
		st.timeline(i, "closed", i.Summary)
		return
	}
	if i.ByHand != nil && i.TakenOver == nil {
		st.setPhase(i, Healed, i.byHandSummary())
		return
	}
	var text string
	switch i.HealedBy {
	case ByHypervigil:
		text = fmt.Sprintf("Recovered by Hypervigil: %s (%s)", i.Commands[len(i.Commands)-1].Rung, commandsSent(i))
	case ByCluster:
		from, to := st.ownerChange(i)
		how := "restarted the VM"
		if from != "" {
			how = "moved the VM from " + from + " to " + to
		}
		text = "Recovered by the cluster, which " + how + ". Hypervigil waited for the cluster and sent no command"
	case ByPerson:
		text = "Recovered by an operator: the service that was stopped on purpose is running again. Hypervigil sent no command"
		if t := i.TakenOver; t != nil {
			text = fmt.Sprintf("Recovered by an operator: %s took over at %s", t.By, display.Clock(t.At, st.now))
		}
	case ByItself, BySomebodyElse, ByUnknown:
		healer, summary, found := st.endedByOtherIncident(i)
		if found {
			i.HealedBy = healer
			text = summary
		} else {
			text = i.unaidedSummary()
		}
	}
	st.setPhase(i, Healed, text)
}

// endedByOtherIncident finds out whether the action of another incident ended the fault of i, and returns the healer and the final summary
// for that case. An incident that has sent commands itself never credits another.
func (st *stepper) endedByOtherIncident(i *Incident) (healer Healer, summary string, found bool) {
	if i.begun() {
		return ByUnknown, "", false
	}
	if other, ok := st.relatedIncident(i, (*Incident).InterruptedBy); ok && other.ByHand == nil {
		summary = "No fault of its own: SQL Server was down while Hypervigil restarted it for another incident (" + other.ID + ")"
		return ByHypervigil, summary, true
	}
	other, ok := st.relatedIncident(i, (*Incident).helpedBy)
	if !ok {
		return ByUnknown, "", false
	}
	if other.ByHand != nil {
		return ByPerson, "Recovered by an action that " + other.ByHand.By + " started by hand (" + other.ID + ")", true
	}
	return ByHypervigil, "Recovered by an action for another fault of this VM (" + other.ID + ")", true
}

// relatedIncident finds the oldest other incident of the VM for which related(i, other) is true.
func (st *stepper) relatedIncident(i *Incident, related func(i, o *Incident) bool) (*Incident, bool) {
	ids, _ := st.s.Incidents.byVM.get(machine(i.VM))
	for _, id := range ids {
		other, _ := st.s.Incidents.byID.get(idKey(id))
		if id == i.ID || other.hiddenFrom(i.Fault) {
			continue
		}
		if related(i, other) {
			return other, true
		}
	}
	return nil, false
}

// helpedBy reports whether another incident sent commands during this one.
func (i *Incident) helpedBy(other *Incident) bool {
	return slices.ContainsFunc(other.Commands, func(r CommandRecord) bool {
		return r.wasSent() && r.Issued.After(i.OpenedAt) && r.Issued.Before(i.HealthyAt)
	})
}

// InterruptedBy reports whether the alert of i began shortly after the other incident had ended SQL Server's process or its guest, and
// before SQL Server was healthy again.
func (i *Incident) InterruptedBy(other *Incident) bool {
	serverDown := i.class().Server == guard.ServerEnded && !i.Fault.OfService()
	if !serverDown {
		return false
	}
	began := i.Alert.StartsAt
	notBackYet := other.HealthyAt.IsZero() && !other.Closed()
	backLater := began.Before(other.HealthyAt)
	if !notBackYet && !backLater {
		return false
	}
	return slices.ContainsFunc(other.Commands, func(r CommandRecord) bool {
		terminates := r.Command.Method == remedy.TerminateProcess && r.Command.Instance == i.Instance
		endsServer := terminates || r.Command.Boots()
		shortlyBefore := r.Issued.Before(began) && began.Sub(r.Issued) < progressLimit
		return endsServer && r.wasSent() && shortlyBefore
	})
}

// commandsSent is the number of commands that were sent, in words.
func commandsSent(i *Incident) string {
	n := 0
	for _, r := range i.Commands {
		if r.wasSent() {
			n++
		}
	}
	return display.Plural(n, "command")
}

// wasSent reports whether the command was sent: its result says so or, if the receiver stopped before there was one, its effect
// shows.
func (r CommandRecord) wasSent() bool {
	if r.Result != nil {
		return r.Result.Sent
	}
	return !r.Issued.IsZero() && (r.State == Verified || r.State == Observed)
}

// healer finds out who recovered SQL Server. The first of these that applies counts:
//
//  1. An operator, if the incident was escalated after a command, or is an action by hand.
//  2. Hypervigil, if one of its commands brought SQL Server back.
//  3. An operator, if one took over, or if the service was stopped on purpose and no other incident started it.
//  4. The cluster, if the VM has another owner now, or if its host was lost. Without a cluster, somebody else has moved it.
//
// Otherwise unaided decides.
func (st *stepper) healer(i *Incident) Healer {
	commandsDidNotHelp := i.Phase == Escalated && i.begun()
	switch {
	case commandsDidNotHelp, i.ByHand != nil:
		return ByPerson
	case i.revivedByUs(st.input(i).Service):
		return ByHypervigil
	case i.Deliberate && !st.startedForAnother(i), i.TakenOver != nil:
		return ByPerson
	}
	from, _ := st.ownerChange(i)
	if from == "" && !i.class().NodeLost {
		return i.unaided()
	}
	return st.s.hosting(i.VM).mover
}

// startedForAnother reports whether another incident started the service of this one, as the restart of SQL Server does with Agent.
func (st *stepper) startedForAnother(i *Incident) bool {
	_, ok := st.relatedIncident(i, (*Incident).serviceStartedBy)
	return ok
}

// serviceStartedBy reports whether another incident sent a start of this one's service after the alert began.
func (i *Incident) serviceStartedBy(other *Incident) bool {
	return slices.ContainsFunc(other.Commands, func(r CommandRecord) bool {
		starts := r.Command.Method == remedy.StartService && strings.EqualFold(r.Command.Service, i.otherService())
		return starts && r.wasSent() && r.Issued.After(i.Alert.StartsAt)
	})
}

// revivedByUs reports whether a command of ours that recovers SQL Server (by its service or by the whole VM) was sent and
// took effect.
func (i *Incident) revivedByUs(service string) bool {
	return slices.ContainsFunc(i.Commands, func(r CommandRecord) bool {
		spec, ok := r.Command.Method.Spec()
		own := r.Command.Service == "" || r.Command.Service == service
		revives := ok && spec.Revives && own
		tookEffect := r.State == Verified || r.State == Observed
		return revives && r.wasSent() && tookEffect
	})
}

// ownerChange is the change of the group's owner since shortly before the alert began. Both results are empty if there was none.
func (st *stepper) ownerChange(i *Incident) (from, to string) {
	owners := st.owners(i)
	if len(owners) == 0 {
		return "", ""
	}
	to = owners[len(owners)-1].Node
	if i.OwnerBefore == "" || i.OwnerBefore == to {
		return "", ""
	}
	return i.OwnerBefore, to
}
