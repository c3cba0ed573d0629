package experiment

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/stack"
	"github.com/hypervigil/hypervigil/internal/setup/drill"
)

// act is one fault of a demo.
type act interface {
	summary() summary
	// run causes the fault and follows it. The trial's failures say how it differs from what was expected.
	run(ctx context.Context, s *stack.Stage, each func(drill.Moment)) (drill.Trial, error)
}

// summary has the sentences of an act that do not depend on how it goes.
type summary struct {
	vm    string
	fault string
	// confirmation is printed when Hypervigil decides to act. It names only what the safety checks demand for this fault.
	confirmation string
}

// plainConfirmation fits every fault.
const plainConfirmation = "Hypervigil has confirmed the fault, and all safety checks pass."

// plot is what a demo plays, and on which cluster.
type plot struct {
	acts   []act // none with KEEP=1
	spec   model.Spec
	policy string
}

// plot returns what the options mean.
func (o DemoOptions) plot() (plot, error) {
	if err := o.check(); err != nil {
		return plot{}, err
	}
	p := plot{spec: model.Default(model.Quick()), policy: o.Policy}
	switch {
	case slices.Contains(serviceFaults(), o.Fault):
		p.acts, p.spec = []act{serviceDemoOf(o.Fault)}, WithServices()
	case o.Fault == model.Quarantine: // the default cluster quarantines no node
		era, err := model.EraNamed(drill.EraToday)
		p.spec = p.spec.In(era)
		return p, err
	case o.Keep == "1":
	case o.Fault == "":
		return twoActs()
	default:
		return plotOf(settingOf(o.Fault, o.Policy))
	}
	if o.Keep == "1" {
		p.acts = nil
	}
	return p, nil
}

// twoActs is a hang, and a fault that only a move cures. They hit different hosts, and begin together: one after the other would take
// a minute longer.
func twoActs() (plot, error) {
	hang, err := settingOf(model.SQLHang, "")
	if err != nil {
		return plot{}, err
	}
	network, err := settingOf(model.LANBoard, "")
	if err != nil {
		return plot{}, err
	}
	hang.Scenario.Victim.VM = "SQL02"
	hang.otherVictim = network.Scenario.Victim.VM
	network.otherVictim = hang.Scenario.Victim.VM
	p, err := plotOf(network, nil)
	p.acts = []act{hang, network}
	return p, err
}

// plotOf is a plot with one act, on the cluster for which its result is expected.
func plotOf(s setting, err error) (plot, error) {
	if err != nil {
		return plot{}, err
	}
	spec, err := clusterOf(s.Scenario, s.Configuration, s.Era, s.Profile)
	if err == nil && s.cluster != nil {
		spec = s.cluster(spec)
	}
	return plot{acts: []act{s}, spec: spec, policy: s.Scenario.Policy}, err
}

// settingOf is the trial of one of demoFaults, on today's cluster.
func settingOf(fault, policy string) (setting, error) {
	name, era := fault, drill.EraToday
	switch {
	case fault == model.ServiceStop && policy != "":
		name = "service-stop-healed"
	case fault == model.LANBoard:
		name, policy, era = "lan-board-moves", drill.MovesPolicy, drill.Era2008R2 // the row for a cluster without Protected Network
	}
	s, err := drill.ScenarioNamed(name)
	if err != nil {
		return setting{}, err
	}
	table, err := drill.Table()
	if err != nil {
		return setting{}, err
	}
	rows := (&Options{Configurations: []string{drill.MonitoredHostCluster}, Eras: []string{era}}).rows(s, table)
	if len(rows) == 0 {
		return setting{}, fmt.Errorf("expected.yml has no result for %s", name)
	}
	c := rows[0]
	c.Scenario.Policy, c.Era = cmp.Or(policy, drill.DefaultPolicy), drill.EraToday
	c.Clock, c.Profile, c.Repetition = drill.RealClock, model.Quick(), 1
	if fault == model.LANBoard {
		c.cluster = func(s model.Spec) model.Spec { s.ProtectedNetwork = false; return s }
	}
	return c, nil
}

func (s setting) summary() summary {
	vm := s.Scenario.Victim.VM
	switch s.Scenario.Begins().Fault {
	case model.SQLHang:
		return summary{
			vm: vm, fault: "SQL Server hangs in the VM " + vm + ". Its service still runs, but nobody can log in.",
			confirmation: "Hypervigil has confirmed the hang, with its own logins and from inside the VM. All safety checks pass.",
		}
	case model.LANBoard:
		return summary{
			vm: vm, fault: "the host of " + vm + " loses the network for its VMs. Protected Network is off.",
			confirmation: "Hypervigil has confirmed that the VM runs, and that its host has no uplink. A live migration is safe: " +
				"the policy allows it, the cluster has quorum, and another host has storage, network and enough memory.",
		}
	}
	fault := fmt.Sprintf("%s (%s).", s.Scenario.Title, vm)
	return summary{vm: vm, fault: fault + whyNoAction(s.Expected.Row, "SQL Server"), confirmation: plainConfirmation}
}

func (s setting) run(ctx context.Context, stage *stack.Stage, each func(drill.Moment)) (drill.Trial, error) {
	expected := *s.Expected
	expected.Limit = patience // the drill judges the seconds, and the demo only the outcome
	s.Expected = &expected
	s.patient = true
	c := &course{setting: s, lab: stage.Lab, chain: &stage.Endpoints, config: stage.Config, spec: model.Default(s.Profile), each: each}
	return c.play(ctx)
}

// whyNoAction is a further sentence about a fault that Hypervigil is expected to leave alone. It is empty for other faults.
func whyNoAction(e drill.Row, victim string) string {
	switch e.Acts {
	case drill.ByHypervigil:
		return ""
	case drill.ByCluster:
		return " The cluster should recover " + victim + ", because " + e.Because + "."
	}
	return " Hypervigil should not act, because " + e.Because + "."
}
