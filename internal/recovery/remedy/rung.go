package remedy

import (
	"fmt"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// Spec describes one rung.
type Spec struct {
	Rung Rung
	// Destructive rungs end the whole guest, or a SQL Server that may still be working: open transactions are lost and have
	// to be rolled back (G34 to G36).
	Destructive bool
	Text        Text
	// plan lists the commands in order. It fails if the evidence is not enough to make every command complete.
	plan func(Case) ([]Command, error)
	// propose lists what an operator would type if no plan can be made.
	propose func(cluster, group, vmID string) []string
}

// Text says what a rung does.
type Text struct {
	Do, Doing, Did string // the verb in three forms
	// Object is what the rung does that to: %[1]s stands for the SQL Server, %[2]s for its VM, and %[3]s for the destination.
	Object string
	// Effect is what users notice; %s stands for the VM. Empty: every SQL Server on it stops at once and starts again.
	Effect string
}

// known are the rungs, made once because they are looked up often, and never changed.
var known = specs()

// specs lists the rungs, in the order of config.KnownRungs.
func specs() []Spec {
	return []Spec{
		restartService(),
		shutdownRestart(),
		nmiRestart(),
		resetVM(),
		liveMigrate(),
		moveSave(),
		moveShutdown(),
		moveTurnOff(),
		whitePaper(),
		startGroup(),
	}
}

// SpecOf finds a rung; ok is false if there is none of that name.
func SpecOf(r Rung) (s Spec, ok bool) {
	for n := range known {
		if known[n].Rung == r {
			return known[n], true
		}
	}
	return Spec{}, false
}

// Acts reports whether the rung acts on a service, VM or node. One that moves and restarts a VM acts on both.
func (r Rung) Acts(on config.RungKind) bool {
	k, ok := config.RungNamed(string(r))
	return ok && k.Acts(on)
}

// Kind is what the rung acts on; if that is two things, the larger one.
func (r Rung) Kind() config.RungKind {
	k, _ := config.RungNamed(string(r))
	return k.Kind
}

// Needs lists the readings from which the rung's plan is made.
func (r Rung) Needs() []evidence.Field {
	switch r.Kind() {
	case config.OnService:
		return []evidence.Field{evidence.FieldDependents, evidence.FieldEvents, evidence.FieldProcess}
	case config.OnNode:
		return []evidence.Field{evidence.FieldHost, evidence.FieldPlacement}
	case config.OnVM:
		return []evidence.Field{evidence.FieldHost}
	}
	return nil
}

// Kills reports whether the rung, used for this fault class, ends a SQL Server that may still be working. Every destructive
// rung does, and so does a restart of SQL Server that has to end its process first. An unknown rung counts as one that does.
func (r Rung) Kills(f evidence.Fault) bool {
	spec, ok := SpecOf(r)
	if !ok || spec.Destructive {
		return true
	}
	sqlServerMayRun := f != evidence.Service && !f.OfService()
	return r == RestartService && sqlServerMayRun
}

// Case is what a plan is made from.
type Case struct {
	Subject  evidence.Subject
	Service  string // Win32_Service.Name of the instance
	Computer string // the guest's name, for the cmdlet lines
	Owner    string // the node that owns the group now, according to the newest snapshot
	// Destination is the node that a move goes to; empty if none was chosen (G20).
	Destination string
	VMID        string // Msvm_ComputerSystem.Name, as proven
	Group       string // the cluster group's name
	Snapshot    evidence.Snapshot
	Baseline    evidence.Baseline
}

// Plan lists the commands of a rung in order. It fails if the evidence is not enough to make every command complete.
func Plan(rung Rung, c Case) ([]Command, error) {
	s, ok := SpecOf(rung)
	if !ok {
		return nil, fmt.Errorf("unknown action %q", rung)
	}
	return s.plan(c)
}

// Propose lists what an operator would type for a rung for which no plan can be made.
func Propose(rung Rung, cluster, group, vmID string) []string {
	s, ok := SpecOf(rung)
	if !ok || s.propose == nil {
		return nil
	}
	return s.propose(cluster, group, vmID)
}

// callTimeout limits one method call. The wait for what it starts is separate (MethodSpec.Within).
const callTimeout = 10 * time.Second
