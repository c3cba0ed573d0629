package incident

import (
	"fmt"
	"slices"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

func ladder(p *config.Policy, f evidence.Fault) []remedy.Rung {
	var rungs []remedy.Rung
	for _, r := range p.Ladder(string(f)) {
		rungs = append(rungs, remedy.Rung(r))
	}
	return rungs
}

// noLadder reports an incident for which there is no ladder.
func (st *stepper) noLadder(i *Incident) {
	vm, _ := st.s.inventory(i.VM)
	why := i.class().Off(st.s.policy(vm))
	if !vm.RunsOn.Has(config.FaultLayer(string(i.Fault))) {
		why = "runs_on: " + vm.RunsOn.String()
	}
	if why != "" {
		why = " (" + why + ")"
	}
	st.setPhase(i, Reported, fmt.Sprintf(reportedOnly+"policy %q has no recovery action for %s faults%s", vm.Policy, i.Fault, why))
}

// reloadLadders gives the open incidents the ladders of the present configuration.
func (st *stepper) reloadLadders() {
	for _, i := range st.open(every) {
		st.reloadLadder(i)
	}
}

// reloadLadder gives one incident the ladder of the present configuration.
func (st *stepper) reloadLadder(i *Incident) {
	if i.ByHand != nil {
		return // its action was not chosen by the policy
	}
	vm, _ := st.s.inventory(i.VM)
	i.Policy = vm.Policy
	rungs := ladder(st.s.policy(vm), i.Fault)
	if i.begun() {
		rungs = i.onward(rungs)
	}
	if !slices.Equal(i.Ladder, rungs) {
		i.Ladder = rungs
		st.restartLadder(i)
	}
	if st.s.modeEdited(i) {
		st.decideAgain(i)
	}
}

// onward is the new ladder of an incident for which a command was already sent. Up to that rung the ladder stays as it was.
// The rungs that the new configuration has after that one follow.
func (i *Incident) onward(configured []remedy.Rung) []remedy.Rung {
	kept := min(i.lastRung()+1, len(i.Ladder))
	rungs := slices.Clone(i.Ladder[:kept])
	next := slices.Index(configured, i.lastSent().Rung) + 1 // if the new ladder lacks that rung, all of its rungs follow
	for _, r := range configured[next:] {
		if !slices.Contains(rungs, r) {
			rungs = append(rungs, r)
		}
	}
	return rungs
}

// lastRung is the index of the rung whose command was sent last; 0 if there was none.
func (i *Incident) lastRung() int { return max(0, slices.Index(i.Ladder, i.lastSent().Rung)) }

// lastSent is the newest command that was sent, or may have been; the zero CommandRecord if there is none.
func (i *Incident) lastSent() CommandRecord {
	for _, record := range slices.Backward(i.Commands) {
		if record.maybeSent() {
			return record
		}
	}
	return CommandRecord{}
}

// restartLadder continues an incident with a changed ladder. A plan of which nothing was sent is dropped, and the ladder starts again.
// A rung whose command was sent is finished and not repeated; if it has failed, the next rung that fits the cause follows.
func (st *stepper) restartLadder(i *Incident) {
	if i.Phase == Acting && !i.underway() {
		st.rollback(i, "the configuration has changed")
	}
	i.Rung = i.lastRung()
	stillChecked := i.stillChecked()
	switch i.Phase {
	case Acting, Verifying, Recovering, Healed:
		return // the new ladder matters only if the present rung fails
	case Escalated:
		if i.begun() && !stillChecked {
			return
		}
	case Open, Confirming, Waiting, Refused, Proposed, Reported: // these are decided again below
	}
	if i.ExplainedBy != "" { // it waits for another incident
		return
	}
	i.Asked = ""
	if i.begun() {
		next, ok := i.nextRungFor(i.failure())
		if !ok {
			st.escalate(i, "the new configuration has no action after the one that failed")
			return
		}
		i.Rung = next
	}
	if len(i.Ladder) == 0 {
		st.noLadder(i)
		st.readLater(i)
		return
	}
	i.Next = st.now
	st.setPhase(i, Confirming, fmt.Sprintf("The configuration has changed. Checking %s", i.Ladder[i.Rung]))
}

// failure is why the rung of the last sent command failed; empty if it did not. Three kinds of failed commands do not count: one that was
// tried again, one that was cut off, and a stop, because a dependent service that did not stop does not fail a rung.
func (i *Incident) failure() remedy.Cause {
	rung := i.lastSent().Rung
	for _, record := range i.Commands {
		if record.Rung != rung || record.Cause == "" {
			continue
		}
		if record.repeated() || cutsOff(record.Cause) {
			continue
		}
		if record.Command.Method != remedy.StopService {
			return record.Cause
		}
	}
	return ""
}
