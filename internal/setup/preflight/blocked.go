package preflight

import (
	"strings"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
	"github.com/hypervigil/hypervigil/internal/setup/finding"
)

var anotherMachine = cause{
	Error, checkName, "The names of a VM in hypervigil.yml lead to different machines.",
	"Hypervigil would monitor one machine and act on another, so it does not recover the VM.",
	finding.Configured("Correct the addresses in hypervigil.yml, or their entries in DNS."),
}

// oneLine shortens a text from another machine or program to a part of one line.
func oneLine(s string) string { return display.Cut(display.Line(s), maxDetail) }

// fixFromHint puts the command of a hint on a line of its own.
func fixFromHint(h guard.Hint) finding.Fix {
	fix := finding.Say(overview.Upper(display.Line(h.Text)))
	if h.Command != "" {
		return fix.Run(display.Line(h.Command))
	}
	return fix
}

// noteBlockedVM makes a finding of what blocks an action of a VM.
func (c *checks) noteBlockedVM(id evidence.VM, v guard.Verdict) {
	if c.rightAlreadyReported(id, v) {
		return
	}
	why := obstacle(v, "the VM")
	if v.Means(guard.NoOtherNode) && len(c.config.Cluster(id.Cluster).Nodes) == 1 {
		why.severity = Info
		why.problem = "The cluster has only one node, so Hypervigil moves no VM."
		why.fix = finding.Say("Nothing to do.")
	}
	aboutSetup := why.problem != ""
	if aboutSetup {
		c.found.add(why, Location{Name: id.String(), Detail: oneLine(v.Detail)}, id.Name)
	}
}

// rightAlreadyReported reports whether the verdict is about a missing right that already has a finding, for the guest or for the whole
// cluster.
func (c *checks) rightAlreadyReported(id evidence.VM, v guard.Verdict) bool {
	if v.Unwitnessed() {
		return c.found.hasFindingOfCheck(checkPermission, id.String())
	}
	return v.Means(guard.NoRight) && c.found.hasFindingOfCheck(checkPermission, id.Cluster)
}

// noteBlockedService makes a finding of the first thing that blocks an action of a service other than SQL Server. It adds none if the
// service already has a finding, or if the same thing blocks its VM.
func (c *checks) noteBlockedService(id evidence.VM, action incident.RungReadiness) {
	location := id.String() + "/" + action.Instance
	for _, v := range action.Verdicts {
		why := obstacle(v, "the service")
		if !blocks(v) || why.problem == "" {
			continue
		}
		blocksVM := c.found.has(obstacle(v, "the VM"), func(p Location) bool { return p.Name == id.String() })
		serviceHasFinding := c.found.hasFindingOfCheck(checkService, location)
		if blocksVM || serviceHasFinding || c.rightAlreadyReported(id, v) {
			continue
		}
		why.check = checkService
		c.found.add(why, Location{Name: location, Detail: oneLine(v.Detail)}, id.Name)
	}
}

// obstacle converts the result of a safety check to a cause. The field problem is empty if the result is not about the setup.
func obstacle(v guard.Verdict, subject string) cause {
	impact := "Hypervigil would report a fault of " + subject + ", but not recover it."
	why := cause{Error, checkReadiness, v.Problem(), impact, fixFromHint(v.Hint())}
	switch {
	case v.Means(guard.GuestsRecover):
		why.severity = Info
		why.impact = "Its own cluster recovers it. Hypervigil reports its faults, and never stops it or its VM."
		why.fix = finding.Say("Nothing to do: this is intended. " + display.Docs +
			"reference/safety-checks.md lists what Hypervigil can still do (G11).")
	case v.Means(guard.OwnMachine):
		why.severity = Info
		why.impact = "Hypervigil never restarts this machine, or a service that it depends on. It sends no page if the machine fails."
		why.fix = finding.Say("Set up the external heartbeat: " + display.Docs + "guides/without-a-cluster.md#hypervigil-on-a-monitored-machine")
	case v.Unwitnessed():
		why.severity = Warning
		why.impact = noWitness
	case v.Outcome == guard.Propose:
		why.severity = Info
		why.impact = "Hypervigil would ask for your approval before it acts."
	case v.Means(guard.OwnLimit | guard.AnotherAction):
		why.severity = Info
		why.impact = "For now, " + impact
		why.fix = finding.Say("Nothing to do: this ends by itself.")
	}
	return why
}

// vmOrNodeHasError reports whether the VM, or a node of its cluster, has an error already.
func (c *checks) vmOrNodeHasError(id evidence.VM) bool {
	if c.found.hasErrorWithin(id.String()) {
		return true
	}
	cl := c.config.Cluster(id.Cluster)
	vm := cl.VirtualMachine(id.Name)
	needsHost := vm == nil || vm.RunsOn.Has(config.LayerHost)
	return needsHost && c.hostHasError(cl)
}

// hostHasError reports whether a host of the entry has an error.
func (c *checks) hostHasError(cl *config.Cluster) bool {
	return c.found.anyError(func(location string) bool {
		below, inCluster := strings.CutPrefix(location, cl.Name+"/")
		if !inCluster {
			return false
		}
		name, _, _ := strings.Cut(below, "/")
		// A host with a SQL Server of its own is also listed as a VM. A node that the file lacks is in neither list.
		return cl.Node(below) != nil || cl.VirtualMachine(name) == nil
	})
}
