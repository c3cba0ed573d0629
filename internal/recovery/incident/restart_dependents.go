package incident

import (
	"slices"
	"strings"

	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// booted reports whether one of our commands booted the guest.
func (i *Incident) booted() bool {
	return slices.ContainsFunc(i.Commands, func(r CommandRecord) bool { return r.Command.Boots() && r.left() })
}

// bringBack plans, once SQL Server is healthy after our commands, the start of services that ran before and are still
// stopped: those that a boot does not start, because their start mode is Manual, and those that a command stopped. They
// belong to the newest rung, and are skipped if they are running by then. It returns false if there is nothing to start, and
// plans only once for each incident; an operator is called about what is still stopped then. If the rung has failed and is
// over, an operator is called about all of them: the one who repaired SQL Server may have left the rest stopped on
// purpose.
func (st *stepper) bringBack(i *Incident) bool {
	vm, ok := st.s.inventory(i.VM)
	down := i.stopped()
	if !ok || !i.begun() || i.Phase == Escalated || i.TakenOver != nil {
		return false
	}
	identity, unstarted := st.s.VMs.of(i.VM).Identity, st.unstartedServices(i)
	for _, name := range unstarted {
		if !slices.Contains(down, name) {
			down = append(down, name)
		}
	}
	if over := i.attempt() == nil; i.BroughtBack || over {
		var manual []string
		for _, q := range vm.SQLServers {
			if over && !i.BroughtBack && i.booted() {
				manual = append(manual, identity.Baseline[q.Instance].Manual...)
			}
		}
		switch {
		case len(down) > 0:
			st.escalate(i, i.What()+" is healthy, but "+strings.Join(append(down, manual...), ", ")+" did not start again after the restart")
		case len(manual) > 0:
			st.escalate(i, i.What()+" is healthy, but "+strings.Join(manual, ", ")+" ran before, does not start automatically and may be down")
		}
		return false
	}
	i.BroughtBack = true
	newest := i.present()[0]
	var names []string
	for _, instance := range instancesOf(vm) {
		var starts []string
		if i.underway() && i.booted() {
			starts = slices.Clone(identity.Baseline[instance].Manual)
		}
		if instance == i.Instance { // the instance whose restart stopped them
			starts = append(starts, down...)
		}
		// Each start with a wrong password helps to lock the account, which SQL Server may use as well.
		starts = slices.DeleteFunc(starts, func(name string) bool { return slices.Contains(unstarted, name) })
		subject := i.Subject
		subject.Instance = instance
		for _, cmd := range remedy.StartDependents(subject, identity.Binding.ComputerName, starts) {
			i.Commands = append(i.Commands, CommandRecord{
				Number: len(i.Commands) + 1, Rung: newest.Rung, Command: cmd, State: Planned, Epoch: st.s.Epoch, Owner: st.owner(i),
				By: newest.By, Planned: newest.Planned,
			})
			names = append(names, cmd.Service)
		}
	}
	if len(names) == 0 {
		return st.bringBack(i) // it calls an operator about what is left
	}
	st.setPhase(i, Acting, i.What()+" is healthy. Starting the services that ran before and do not start automatically: "+strings.Join(names,
		", ")+".")
	i.Next = st.now
	return true
}
