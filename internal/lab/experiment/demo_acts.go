package experiment

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/stack"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/setup/drill"
)

// act is one fault of a demo.
type act interface {
	// summary says what breaks, what is lost by that, and what has to follow.
	summary() (fault, victim string, expected drill.Row)
	// run causes the fault and follows it. The trial's failures say how it differs from what was expected.
	run(ctx context.Context, s *stack.Stage, each func(drill.Moment)) (drill.Trial, error)
}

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
		p.acts, p.spec = []act{serviceDemoOf(o.Fault, o.Policy)}, WithServices()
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

// twoActs is a crash, and then a fault that only a move cures. They hit different VMs, because each VM has a cool-down after an action.
func twoActs() (plot, error) {
	crash, err := settingOf(model.ServiceCrash, "")
	if err != nil {
		return plot{}, err
	}
	crash.Scenario.Victim.VM, crash.Expected.Because = "SQL02", "it has crashed, and the cluster does not notice that"
	p, err := plotOf(settingOf(model.LANBoard, ""))
	p.acts = slices.Insert(p.acts, 0, act(crash))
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
		c.Scenario.Title = "the VMs of a host lose their network, so that only a move helps"
		c.Expected.Because = "the policy allows live migration, and the cluster does not move this VM itself (Protected Network is off)"
		c.toAnswer, c.Expected.Outcome = true, string(incident.Verifying) // the alert keeps firing for 20 s more
	}
	return c, nil
}

func (s setting) summary() (fault, victim string, expected drill.Row) {
	return fmt.Sprintf("%s (%s)", s.Scenario.Title, s.Scenario.Victim.VM), "SQL Server", s.Expected.Row
}

func (s setting) run(ctx context.Context, stage *stack.Stage, each func(drill.Moment)) (drill.Trial, error) {
	return (&course{setting: s, lab: stage.Lab, chain: &stage.Endpoints, config: stage.Config, spec: model.Default(s.Profile), each: each}).play(ctx)
}

// expectation says in words how a fault of the demo ends, and why.
func expectation(e drill.Row, victim string) string {
	switch {
	case e.Acts == drill.ByCluster:
		return "the cluster recovers " + victim + ", because " + e.Because
	case e.Acts != drill.ByHypervigil:
		return "Hypervigil does not act, because " + e.Because
	}
	return "Hypervigil recovers " + victim + ", because " + e.Because
}
