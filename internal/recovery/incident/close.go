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
	st.finish(i)
	explained := st.openOf(i.VM, func(j *Incident) bool { return j.ExplainedBy == i.ID })
	for _, j := range explained {
		if j.Alert.Firing {
			continue // it continues on its own; explain() takes care of that
		}
		j.ClosedAt = st.now
		j.HealthyAt = i.HealthyAt
		j.Next = time.Time{}
		j.HealedBy = i.HealedBy
		// SQL Server answers again, which says nothing about its host: that may still be overloaded, or without its network.
		j.EndUnknown = j.class().Shared == guard.SharedByNode
		with := "the " + string(i.Fault) + " fault that caused it"
		switch { // an operator repaired the fault, and did not cause it
		case i.ByHand != nil:
			with = "the action by hand of " + i.ByHand.By
		case i.TakenOver != nil:
			with = "the incident that " + i.TakenOver.By + " took over"
		}
		st.setPhase(j, Healed, "Closed together with "+with)
	}
	// The VM is verified again, because PIDs and start times have changed. After a service's fault, its SQL Server may still have one.
	if !i.Fault.OfService() {
		st.emit(VerifyIdentity{VM: i.VM})
	}
}

// finish writes the final summary.
func (st *stepper) finish(i *Incident) {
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
		st.setPhase(i, Healed, i.done())
		return
	}
	var text string
	switch i.HealedBy {
	case ByHypervigil:
		text = fmt.Sprintf("Recovered by Hypervigil: %s (%s)", i.Commands[len(i.Commands)-1].Rung, sent(i))
	case ByCluster:
		from, to := st.move(i)
		if from != "" {
			text = fmt.Sprintf("Recovered by the cluster, which moved the VM from %s to %s. Hypervigil waited for the cluster and sent no command",
				from, to)
		} else {
			text = "Recovered by the cluster, which restarted the VM. Hypervigil waited for the cluster and sent no command"
		}
	case ByPerson:
		if t := i.TakenOver; t != nil {
			text = fmt.Sprintf("Recovered by an operator: %s took over at %s", t.By, display.Clock(t.At, st.now))
			break
		}
		text = "Recovered by an operator: the service that was stopped on purpose is running again. Hypervigil sent no command"
	case ByItself, BySomebodyElse, ByUnknown:
		text = st.aided(i)
	}
	st.setPhase(i, Healed, text)
}

// aided corrects the healer of an incident that the action of another one ended, and returns the final summary.
func (st *stepper) aided(i *Incident) string {
	if i.begun() {
		return i.unaidedSummary()
	}
	if other, ok := st.besides(i, (*Incident).interruptedBy); ok && other.ByHand == nil {
		i.HealedBy = ByHypervigil
		return "No fault of its own: SQL Server was down while Hypervigil restarted it for another incident (" + other.ID + ")"
	}
	other, ok := st.besides(i, (*Incident).helpedBy)
	switch {
	case !ok:
		return i.unaidedSummary()
	case other.ByHand != nil:
		i.HealedBy = ByPerson
		return "Recovered by an action that " + other.ByHand.By + " started by hand (" + other.ID + ")"
	}
	i.HealedBy = ByHypervigil
	return "Recovered by an action for another fault of this VM (" + other.ID + ")"
}

// besides finds the oldest other incident of the VM that is related to this one.
func (st *stepper) besides(i *Incident, related func(i, o *Incident) bool) (*Incident, bool) {
	ids, _ := st.s.Incidents.of.get(machine(i.VM))
	for _, id := range ids {
		other, _ := st.s.Incidents.byID.get(name(id))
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
		return r.left() && r.Issued.After(i.OpenedAt) && r.Issued.Before(i.HealthyAt)
	})
}

// interruptedBy reports whether SQL Server's alert began after another incident had ended its process or its guest, and before it was back.
func (i *Incident) interruptedBy(other *Incident) bool {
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
		return endsServer && r.left() && shortlyBefore
	})
}

// sent is the number of commands that were sent, in words.
func sent(i *Incident) string {
	n := 0
	for _, r := range i.Commands {
		if r.left() {
			n++
		}
	}
	return display.Plural(n, "command")
}

// left reports whether the command was sent: its result says so or, if the receiver stopped before there was one, its effect
// shows.
func (r CommandRecord) left() bool {
	if r.Result != nil {
		return r.Result.Sent
	}
	return !r.Issued.IsZero() && (r.State == Verified || r.State == Observed)
}

// healer finds out who recovered SQL Server.
func (st *stepper) healer(i *Incident) Healer {
	switch {
	case i.Phase == Escalated && i.begun(), i.ByHand != nil:
		return ByPerson // our commands were not enough, or an operator started them
	case i.revivedByUs(st.input(i).Service):
		return ByHypervigil
	case i.Deliberate && !st.startedForAnother(i), i.TakenOver != nil:
		return ByPerson
	}
	if from, _ := st.move(i); from != "" {
		return ByCluster
	}
	if i.class().NodeLost {
		return ByCluster
	}
	return i.unaided()
}

// startedForAnother reports whether another incident started the service of this one, as the restart of SQL Server does with Agent.
func (st *stepper) startedForAnother(i *Incident) bool {
	_, ok := st.besides(i, func(i, other *Incident) bool {
		return slices.ContainsFunc(other.Commands, func(r CommandRecord) bool {
			starts := r.Command.Method == remedy.StartService && strings.EqualFold(r.Command.Service, i.otherService())
			return starts && r.left() && r.Issued.After(i.Alert.StartsAt)
		})
	})
	return ok
}

// revivedByUs reports whether a command of ours that recovers SQL Server (by its service or by the whole VM) was sent and
// took effect.
func (i *Incident) revivedByUs(service string) bool {
	return slices.ContainsFunc(i.Commands, func(r CommandRecord) bool {
		spec, ok := r.Command.Method.Spec()
		own := r.Command.Service == "" || r.Command.Service == service
		revives := ok && spec.Revives && own
		tookEffect := r.State == Verified || r.State == Observed
		return revives && r.left() && tookEffect
	})
}

// move is the change of the group's owner since shortly before the alert began.
func (st *stepper) move(i *Incident) (from, to string) {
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
