package simulate

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
)

// Mutant is the result of disabling one guard, so that it always passes.
type Mutant struct {
	Guard, Name string
	// By is the invariant that must notice it; empty: any.
	By Invariant
	// on is the layer of its schedules; empty: a cluster.
	on config.Layer
	// among are the schedules with the story that shows it. It would take long to meet that among all.
	among seeds
	// Schedules is the number of schedules until the first failure; Caught is that failure.
	Schedules int
	Caught    Failure
	OK        bool   // the simulation noticed it
	Exempt    string // why the simulation cannot notice it
}

// revalidation is not in guard.All, because it is asked right before each command.
const revalidation = "G9"

// stateMachine are the guards that are part of internal/recovery/incident. Disabling them sends a command again after a lost answer
// (G25), accepts every SQL Server as healthy (G26), sends a command again after a crash (G27), ignores what an operator decided or that
// the ledger was lost, forgets a VM's former names, or lets other services share SQL Server's limits and its latch.
func stateMachine() []Mutant {
	return []Mutant{
		{Guard: "G25", Name: "unknown outcome"},
		{Guard: "G26", Name: "verification"},
		{Guard: "G27", Name: "crash recovery"},
		{Guard: "takeover", Name: "of an incident"},
		{Guard: "rejection", Name: "of a plan"},
		{Guard: "loss", Name: "of the ledger"},
		{Guard: "consent", Name: "replaces a fresh decision", among: aimedSeeds},
		{Guard: "gap", Name: "between two readings"},
		{Guard: "rename", Name: "of a VM that is held back"},
		{Guard: "jump", Name: "of the clock", among: jumpSeeds},
		{Guard: "overload", Name: "of the receiver", By: notBlamed, among: overloadSeeds},
		{Guard: "separation", Name: "of SQL Server's limits from those of services"},
	}
}

// aimed are mutants that one invariant must notice alone. Otherwise another one would always be first, and nothing would show that this one
// can fail.
func aimed() []Mutant {
	return []Mutant{
		{Guard: "destination", Name: "in maintenance", By: notIntoMaintenance, among: maintainedSeeds},
		{Guard: "G9/login", Name: "SQL Server serves again", By: landsRight, among: aimedSeeds},
		{Guard: "G9/work_began", Name: "a dump or a setup has begun", By: landsRight, among: aimedSeeds},
		{Guard: "G9/sibling_healthy", Name: "another instance serves again", By: landsRight, among: aimedSeeds},
		{Guard: "G9/moved", Name: "the VM has moved", By: landsRight, among: aimedSeeds},
		{Guard: "G8/serves_others", Name: "a relay hides a busy server", By: healthyLives, among: relayedSeeds},
		{Guard: "G8/not_reached", Name: "a relay hides an idle server", By: healthyLives, among: relayedSeeds},
		{Guard: "G8/no_witness", Name: "the guest cannot be asked", By: healthyLives, among: relayedSeeds},
		{Guard: "witness", Name: "a relay hides another instance", By: healthyLives, among: relayedSeeds},
		{Guard: "health report", Name: "exhausted workers as a hang", By: trueOutage, among: exhaustedSeeds},
		{Guard: "start mode", Name: "as evidence of a stop", By: crashIsKnown, among: manualSeeds},
		{Guard: "at_most", Name: "of a policy", By: asApproved, among: limitedSeeds},
		{Guard: "G19/partner_unseen+G9/partner_unseen", Name: "the replica of a clustered VM", By: partnerHeard, among: unlistedSeeds},
		{Guard: "G8+G9+G10+G12+G32", Name: "a second move for one fault", By: oneMove},
		{Guard: "found", Name: "as listed", By: foundObserved, among: siteSeeds},
		{Guard: "reload", Name: "that removes a VM", By: unlistedEnds, among: siteSeeds},
		{Guard: "G33+G9", Name: "another machine has the name", By: noOtherMachine, among: siteSeeds},
		{Guard: "ID behind new names", Name: "of a role", By: ownRole, among: siteSeeds},
		{Guard: "G9/other_vm", Name: "two roles have swapped names", By: noOtherMachine, among: siteSeeds},
		{Guard: "new names", Name: "of a VM that is down", By: stillProtected, among: siteSeeds},
		{Guard: "removal", Name: "of the VMs of a storm", By: stillProtected, among: siteSeeds},
		{Guard: "edit", Name: "of the mode", By: settingsApplied, among: siteSeeds},
		{Guard: "late log", Name: "as no recovery action", By: oneController},
		{Guard: "unread log", Name: "as no stop of Agent", By: agentLeftAlone},
		{Guard: "domain", Name: "as the cause of a failed logon", By: domainReturns},
		{Guard: "password", Name: "as the cause of a failed logon", By: onePassword},
		{Guard: "pause between tries", Name: "of a start", By: triesYield},
		{Guard: "stop between tries", Name: "of a start", By: triesYield},
	}
}

// ofLayers are the mutants of the promises for machines without a cluster.
func ofLayers() []Mutant {
	const host, other = config.LayerHost, config.LayerWindows
	return []Mutant{
		{Guard: "layer readings", Name: "of a missing layer", By: readsOwnLayer, on: other},
		{Guard: "layer rungs", Name: "of a missing layer", By: actsInOwnLayer, on: other},
		{Guard: "not running+G35", Name: "as a VM that runs", By: runsOnce, on: host, among: copiedSeeds},
		{Guard: "replica", Name: "as the original", By: runsOnce, on: host, among: copiedSeeds},
		{Guard: "runs twice", Name: "as a VM that runs once", By: runsOnce, on: host, among: copiedSeeds},
		{Guard: "G19/partner_silent", Name: "the replica may run", By: partnerHeard, on: host, among: copiedSeeds},
		{Guard: "G19/partner_unseen", Name: "the replica's host is not listed", By: partnerHeard, on: host, among: unlistedSeeds},
		{Guard: "hidden copy", Name: "as the guest of the visible one", on: host, among: hiddenSeeds},
		{Guard: "G35/storage_unknown", Name: "stalled storage as a hang", By: storageDoubted, on: other},
		{Guard: "process seen", Name: "a start as a hang", By: processKnown, on: other, among: youngSeeds},
		{Guard: "no cluster", Name: "after a failed reading", By: fileDecides, on: host, among: siteSeeds},
		{Guard: "G9+G19+G33", Name: "a clustered VM with runs_on: host", By: fileDecides, on: host, among: siteSeeds},
	}
}

// rows disable a guard only for one class or reason, because disabling all of it is always noticed by the most frequent one.
func rows() []string {
	return []string{
		"G8/" + string(evidence.Hang), "G8/" + string(evidence.Guest), "G8/" + string(evidence.Internal), "G8/" + string(evidence.Resource),
		"G8/" + string(evidence.Network), "G11/group_takeover", "G11/failback", "G11/group_failover", "G11/service_recovery",
		"G11/" + string(evidence.Hang), "G11/" + string(evidence.Resource), "G11/" + string(evidence.Network),
		"G20/" + string(evidence.Resource), "G20/" + string(evidence.Network),
		"G16/" + string(evidence.Planned), "G19/" + string(evidence.Planned), "G21/" + string(evidence.Planned),
		"G22/" + string(evidence.Planned), "G34/" + string(evidence.Planned), "G35/" + string(evidence.Planned),
		"G21/in_maintenance", "G33/other_id",
		"G8/" + string(evidence.WindowsServiceHang), "G14/" + string(evidence.WindowsService), "G31/" + string(evidence.WindowsService),
	}
}

// exemptions say why the simulation cannot notice a disabled guard. That takes an argument that holds for every schedule.
func exemptions() map[string]string {
	return map[string]string{}
}

// mutants lists every mutant. Guard identifies it.
func mutants() []Mutant {
	list := []Mutant{}
	for _, g := range guard.All() {
		list = append(list, Mutant{Guard: g.ID, Name: g.Name})
	}
	list = append(list, Mutant{Guard: revalidation, Name: "re-validation"})
	list = slices.Concat(list, stateMachine(), aimed(), ofLayers())
	for _, of := range rows() {
		list = append(list, Mutant{Guard: of, Name: "for one class or reason"})
	}
	return list
}

// Mutate disables each guard in turn, or only the given one, and plays at most o.Schedules with each. It returns an error if
// the simulation does not notice one that is not exempt.
func Mutate(o Options, only string) ([]Mutant, error) {
	list := mutants()
	if only != "" && only != allMutants {
		found := false
		for _, m := range list {
			if m.Guard == only {
				list = []Mutant{m}
				found = true
			}
		}
		if !found {
			return nil, fmt.Errorf("guard %q cannot be disabled", only)
		}
	}
	o.Stop = true
	layer := o.RunsOn
	var missed []error
	for n := range list {
		m := &list[n]
		if err := setMutant(m.Guard); err != nil {
			return nil, err
		}
		o.Only = m.By
		o.among = m.among
		o.RunsOn = cmp.Or(layer, m.on, config.LayerCluster)
		r, err := Run(o)
		if err != nil {
			return nil, err
		}
		m.Schedules = r.Schedules
		m.Exempt = exemptions()[m.Guard]
		if len(r.Failures) > 0 {
			m.Caught = r.Failures[0]
			m.OK = true
			m.Schedules = m.Caught.Number + 1
			if m.Exempt != "" {
				missed = append(missed, fmt.Errorf("disabling %s was noticed, so its exemption no longer holds; remove it", m.Guard))
			}
		} else if m.Exempt == "" {
			missed = append(missed, fmt.Errorf("disabling %s was not noticed in %d schedules", m.Guard, r.Schedules))
		}
	}
	return list, errors.Join(append(missed, setMutant(""))...)
}

// WriteMutants prints the table.
func WriteMutants(out io.Writer, list []Mutant) {
	t := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	fmt.Fprintln(t, "disabled guard\t\tschedules\tseed\tbroken invariant")
	for _, m := range list {
		switch {
		case m.OK:
			fmt.Fprintf(t, "%s\t%s\t%d\t%d\t%s\n", m.Guard, m.Name, m.Schedules, m.Caught.Seed, m.Caught.Invariant)
		case m.Exempt != "":
			fmt.Fprintf(t, "%s\t%s\t%d\t\tnot noticed, as expected: %s\n", m.Guard, m.Name, m.Schedules, m.Exempt)
		default:
			fmt.Fprintf(t, "%s\t%s\t%d\t\tNOT NOTICED\n", m.Guard, m.Name, m.Schedules)
		}
	}
	_ = t.Flush() // to a terminal or a buffer
}
