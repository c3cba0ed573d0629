package preflight

import (
	"strings"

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

// shown is a text of others as a part of one line.
func shown(s string) string { return display.Cut(display.Line(s), maxDetail) }

// steps puts the command of a hint on a line of its own.
func steps(h guard.Hint) finding.Fix {
	fix := finding.Say(overview.Upper(display.Line(h.Text)))
	if h.Command != "" {
		return fix.Run(display.Line(h.Command))
	}
	return fix
}

// block makes a finding of what blocks an action of a VM.
func (c *checks) block(id evidence.VM, v guard.Verdict) {
	if c.explained(id, v) {
		return
	}
	why := obstacle(v, "the VM")
	if v.Means(guard.NoOtherNode) && len(c.config.Cluster(id.Cluster).Nodes) == 1 {
		why.severity, why.problem, why.fix = Info, "The cluster has only one node, so Hypervigil moves no VM.",
			finding.Say("Nothing to do.")
	}
	if why.problem != "" {
		c.found.add(why, Location{Name: id.String(), Detail: shown(v.Detail)}, id.Name)
	}
}

// explained reports whether a right is missing that has a finding about the whole cluster, or about the guest, already.
func (c *checks) explained(id evidence.VM, v guard.Verdict) bool {
	if v.Unwitnessed() {
		return c.found.about(checkPermission, id.String())
	}
	return v.Means(guard.NoRight) && c.found.about(checkPermission, id.Cluster)
}

// blockService makes a finding of the first thing that blocks an action of another service, unless the service has a finding already or the
// same blocks its VM.
func (c *checks) blockService(id evidence.VM, a incident.RungReadiness) {
	location := id.String() + "/" + a.Instance
	for _, v := range a.Verdicts {
		why := obstacle(v, "the service")
		ofVM := c.found.has(obstacle(v, "the VM"), func(p Location) bool { return p.Name == id.String() })
		if blocks(v) && why.problem != "" && !ofVM && !c.explained(id, v) && !c.found.about(checkService, location) {
			why.check = checkService
			c.found.add(why, Location{Name: location, Detail: shown(v.Detail)}, id.Name)
		}
	}
}

// obstacle is the cause for the result of a safety check. It has no problem if the result is not about the setup.
func obstacle(v guard.Verdict, of string) cause {
	would := "Hypervigil would report a fault of " + of + ", but not recover it."
	why := cause{Error, checkReadiness, v.Problem(), would, steps(v.Hint())}
	switch {
	case v.Means(guard.GuestsRecover):
		why.severity, why.impact = Info, "The cluster of the guests recovers it. Hypervigil reports its faults, and never stops it or its VM."
		why.fix = finding.Say("Nothing to do: this is intended. " + display.Docs + "reference/safety-checks.md lists what Hypervigil can still do (G11).")
	case v.Unwitnessed():
		why.severity, why.impact = Warning, noWitness
	case v.Outcome == guard.Propose:
		why.severity, why.impact = Info, "Hypervigil would ask for your approval before it acts."
	case v.Means(guard.OwnLimit | guard.AnotherAction):
		why.severity, why.impact = Info, "For now, "+would
		why.fix = finding.Say("Nothing to do: this ends by itself.")
	}
	return why
}

// broken reports whether the VM, or a node of its cluster, has an error already.
func (c *checks) broken(id evidence.VM) bool {
	if c.found.wrong(id.String()) {
		return true
	}
	cl := c.config.Cluster(id.Cluster)
	return c.found.any(func(location string) bool {
		name, in := strings.CutPrefix(location, id.Cluster+"/")
		name, _, _ = strings.Cut(name, "/")
		return in && cl.VirtualMachine(name) == nil
	})
}
