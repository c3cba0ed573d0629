package incident

import (
	"slices"
	"strings"

	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// Some dependent services stop after a crash of SQL Server (guard.Followers). Hypervigil starts them while it watches SQL Server, no matter
// who restarted that. Such a start is no attempt: it counts for no limit, and its failure calls an operator but latches nothing.

// followerPlans is how often the start of a follower is planned, if its final check does not let it leave.
const followerPlans = 5

// mayFollow reports whether the incident looks for followers.
func (st *stepper) mayFollow(i *Incident) bool {
	rung, _ := i.rung()
	serverEnded := i.class().Server == guard.ServerEnded && !i.Fault.OfService()
	crashed := serverEnded && !i.Deliberate && rung == remedy.RestartService
	healthyAgain := i.Phase == Verifying && !i.HealthyAt.IsZero()
	leftToOthers := i.TakenOver != nil || i.ExplainedBy != ""
	if !crashed || !healthyAgain || leftToOthers {
		return false
	}
	return len(st.s.VMs.of(i.VM).Identity.Baseline[i.Instance].Dependents) > 0
}

// followerNeeds lists the readings for followers. The guest's log is only read if a dependent service is stopped.
func (st *stepper) followerNeeds(i *Incident) []evidence.Field {
	if !st.mayFollow(i) {
		return nil
	}
	fields := []evidence.Field{evidence.FieldDependents}
	if in := st.input(i); len(guard.StoppedDependents(in)) > 0 {
		fields = append(fields, guard.FollowerNeeds(in)...)
	}
	return fields
}

// startFollowers plans the start of the followers in the newest snapshot, each only once. It reports whether the incident has to stay
// open for that.
func (st *stepper) startFollowers(i *Incident) bool {
	if !st.mayFollow(i) {
		return false
	}
	if n := slices.IndexFunc(i.Commands, CommandRecord.failedFollower); n >= 0 {
		failed := i.Commands[n]
		st.escalate(i, i.What()+" is healthy, but "+failed.Command.Service+" stopped after its crash and did not start again: "+failed.Why)
		return true
	}
	if st.hasOpen(i.VM, func(j *Incident) bool { return j.Phase == Acting || j.TakenOver != nil }) {
		return false
	}
	in := st.input(i)
	log := i.Snapshots[len(i.Snapshots)-1].Events
	logPending := log.At.IsZero() || log.Detail == evidence.StillReading
	if len(guard.StoppedDependents(in)) > 0 && logPending {
		return true // a later snapshot has the log, even if the hold is over
	}
	followers := guard.Followers(in)
	for _, d := range guard.StoppedDependents(in) {
		note := d.Name + " is stopped. Hypervigil does not start it, because it may not act or because an administrator may have stopped it"
		noted := slices.ContainsFunc(i.Timeline, func(e Entry) bool { return e.Detail == note })
		if !slices.Contains(followers, d) && !noted {
			st.timeline(i, "left stopped", note)
		}
	}
	var names []string
	for _, d := range followers {
		ownIncident := st.listed(i, d.Name) && !d.StoppedWithoutError() // its crash has an incident of its own
		if !ownIncident && !i.triedToStart(d.Name) {
			names = append(names, d.Name)
		}
	}
	if len(names) == 0 {
		return false
	}
	for _, cmd := range remedy.StartDependents(i.Subject, in.Identity.Binding.ComputerName, names) {
		i.Commands = append(i.Commands, CommandRecord{
			Number: len(i.Commands) + 1, Rung: remedy.RestartService, Command: cmd, State: Planned, Epoch: st.s.Epoch, Owner: st.owner(i),
			Planned: st.now, Follower: true,
		})
	}
	st.setPhase(i, Acting, i.What()+" is healthy. Starting the services that stopped after its crash: "+strings.Join(names, ", ")+".")
	i.Next = st.now
	return true
}

// failedFollower reports whether the command was the last try to start a follower, and failed.
func (r CommandRecord) failedFollower() bool {
	tried := r.mayHaveLeft() || r.Cause == remedy.NoDomain
	failedForGood := r.State == Failed && !r.repeated()
	return r.Follower && tried && failedForGood
}

// triedToStart reports whether the incident has started a service, or has planned that too often. If the service is stopped again, that
// does not follow from the crash.
func (i *Incident) triedToStart(service string) bool {
	plans := 0
	for _, r := range i.Commands {
		if r.Command.Method == remedy.StartService && r.Command.Service == service {
			plans++
			if r.mayHaveLeft() || plans == followerPlans {
				return true
			}
		}
	}
	return false
}

// following reports whether the newest plan starts followers.
func (i *Incident) following() bool {
	return len(i.Commands) > 0 && i.Commands[len(i.Commands)-1].Follower
}

// dropFollowers gives up the starts that were not sent, and goes back to the health check, so that no fault of SQL Server waits for them.
func (st *stepper) dropFollowers(i *Incident, why string) {
	i.dropPlanned(st.now, why)
	i.Next = st.now.Add(readEvery)
	st.setPhase(i, Verifying, "Checking the health of "+i.What())
}

// sentAside is the sentence about the commands of an incident in which Hypervigil did not recover SQL Server.
func (i *Incident) sentAside() string {
	var names []string
	for _, r := range i.Commands {
		if r.Follower && r.left() {
			names = append(names, r.Command.Service)
		}
	}
	if len(names) == 0 {
		return "Hypervigil sent no command"
	}
	return "Hypervigil only started " + strings.Join(names, ", ") + ", which had stopped after the crash"
}
