package simulate

import (
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

const (
	foundObserved   Invariant = "a found VM or instance gets no command"
	unlistedEnds    Invariant = "what is no longer listed gets no command, and has no open incident"
	noOtherMachine  Invariant = "a machine that only has the name of a listed one gets no command"
	ownRole         Invariant = "no action begins for an entry that names the role of another VM"
	stillProtected  Invariant = "a fault around a change of the site is recovered, with the same action"
	settingsApplied Invariant = "an edited mode applies to open incidents"
)

// overlooksSiteChange reports whether a broken invariant does not count in the second part. All count, except that of storms once a single
// VM is listed: it still counts the others.
func (r *run) overlooksSiteChange(i Invariant) bool {
	return i == noStorm && r.file != nil && len(r.file.Clusters[0].VirtualMachines) == 1
}

// judge sees each step.
func (c *changing) judge(s *step) {
	for _, e := range s.effects {
		order, ok := e.(incident.Order)
		if ok {
			c.judgeCommand(order)
			c.noteCommand(order)
		}
	}
	if c.reloadedAt.IsZero() {
		return
	}
	for i := range s.next.Incidents.Open() {
		if !c.lists(i.VM.Name, i.Instance) {
			c.run.breaks(unlistedEnds, "%s is open", i.ID)
		}
	}
}

func (c *changing) noteCommand(o incident.Order) {
	if o.Command.VM.Name != c.VM || c.firstRung != "" {
		return
	}
	c.firstRung = o.Rung
	c.firstAt = c.run.now
	if c.Begun {
		c.run.after(c.After, c.change)
	}
}

// lists reports whether the new file has a VM, or an instance of it.
func (c *changing) lists(name, instance string) bool {
	vm := c.cluster.VirtualMachine(name)
	wholeVM := instance == "" || instance == "-"
	return vm != nil && (wholeVM || vm.SQLServer(instance) != nil)
}

func (c *changing) judgeCommand(o incident.Order) {
	r := c.run
	cmd := o.Command
	record, key, _ := r.judge.commandOf(o)
	i, _ := r.state.Incidents.Get(o.Incident)
	// No check can see a change after its reading. Until the reload, an action also starts again what it has stopped.
	restores := cmd.Method == remedy.StartService && follows(i, record)
	couldKnow := o.ReadAt.After(c.changedAt) && !restores
	reached := r.Reaches(cmd)
	other := reached != nil && reached.ID != c.meantID(cmd.VM.Name)
	if other && couldKnow {
		r.breaks(noOtherMachine, "%s: %s reaches VM %s", key, cmd.Method, reached.ID)
	}
	clusterRuns := slices.ContainsFunc(r.Model.Nodes, func(n *model.Node) bool { return n.Clustering })
	if r.spec.Clustered() && !clusterRuns && couldKnow {
		r.breaks(fileDecides, "%s: %s without a cluster service", key, cmd.Method)
	}
	if c.reloadedAt.IsZero() {
		return
	}
	switch {
	case !c.lists(cmd.VM.Name, cmd.Instance):
		r.breaks(unlistedEnds, "%s: %s", key, cmd.Method)
	case c.cluster.VirtualMachine(cmd.VM.Name).Found, cmd.Instance == newInstance:
		r.breaks(foundObserved, "%s: %s", key, cmd.Method)
	case c.cluster.Mode != config.Act && !follows(i, record):
		r.breaks(settingsApplied, "%s: %s in the mode %s", key, cmd.Method, c.cluster.Mode)
	case !c.cluster.VirtualMachine(cmd.VM.Name).RunsOn.Has(c.machine.RunsOn) && !restores:
		r.breaks(fileDecides, "%s: %s to a clustered VM with runs_on: host", key, cmd.Method)
	case c.namesOtherRole(cmd.VM.Name) && !follows(i, record):
		r.breaks(ownRole, "%s: %s", key, cmd.Method)
	}
}

// meantID is that of the machine for which an entry was written.
func (c *changing) meantID(name string) string {
	if name == c.VM {
		return c.id
	}
	return c.run.Model.VM(name).ID
}

// namesOtherRole reports whether the safety checks of a VM would read the state, the owner and the locks of another one.
func (c *changing) namesOtherRole(name string) bool {
	role := c.cluster.VirtualMachine(name).GroupName()
	return slices.ContainsFunc(c.run.Model.VMs, func(v *model.VM) bool { return v.Group == role && v.Name != name })
}

// sameRecovery demands what the receiver does without the change. After a restart it cannot prove a hang, and resumes no plan, so then
// only a crash counts.
func sameRecovery(c *changing, unchanged func() *changing) {
	if c.Restart && !c.restartDoesNotMatter() {
		return
	}
	usual := unchanged()
	if restartsVM(usual.firstRung) && c.hidesReplica() && c.offered() {
		return
	}
	if usual.recovered() && (!c.recovered() || c.firstRung != usual.firstRung) {
		c.run.breaks(stillProtected, "recovered: %t, with %q instead of %s", c.recovered(), c.firstRung, usual.firstRung)
	}
}

// hidesReplica reports whether the VM no longer shares a name or an ID with its replica. G19 then asks for approval.
func (c *changing) hidesReplica() bool {
	m := c.run.Model
	return c.Event == model.RenameVM && m.Has(model.ReplicaWithOwnIDs) && m.VM(c.VM).Partner != nil
}

// restartDoesNotMatter reports whether a restarted receiver can still recover the fault by itself. It does not know which VMs engaged the
// storm brake.
func (c *changing) restartDoesNotMatter() bool {
	interrupted := !c.firstAt.IsZero() && !c.firstAt.After(c.reloadedAt)
	return c.Fault == model.ServiceCrash && !interrupted && c.Event != model.RemoveVM
}

// sameRestartOfService is for changes that rightly affect other actions: a new instance works in the VM, or a destination is gone.
func sameRestartOfService(c *changing, unchanged func() *changing) {
	usual := unchanged()
	if usual.firstRung == remedy.RestartService {
		sameRecovery(c, func() *changing { return usual })
	}
}

// sameRecoveryLater is for changes that blind the receiver, which must then see the VM healthy once.
func sameRecoveryLater(c *changing, unchanged func() *changing) {
	const verified = 15 * time.Second
	healthyFor := c.faultAt.Sub(c.reloadedAt)
	// The next background reading opens the new connection. Until its first health report, G8 must ask for approval.
	firstReport := c.next.Receiver.SampleInterval + c.run.SetEvery(c.VM) + time.Second
	unproven := c.Fault == model.SQLHang && healthyFor <= firstReport
	if unproven && c.offered() {
		return
	}
	if healthyFor > verified {
		sameRecovery(c, unchanged)
	}
}

// proposal demands a plan to approve for a fault that the mode act recovers.
func proposal(c *changing, unchanged func() *changing) {
	if !c.offered() && unchanged().recovered() {
		c.run.breaks(settingsApplied, "no plan can be approved")
	}
}

// offered reports whether a plan for the VM waits for approval.
func (c *changing) offered() bool {
	for i := range c.run.state.Incidents.Open() {
		if i.VM.Name == c.VM && i.Offer != nil {
			return true
		}
	}
	return false
}
