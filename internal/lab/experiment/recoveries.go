package experiment

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/setup/drill"
)

// recoveryLimit replaces the bounds of expected.yml, which are for a Windows of ordinary speed.
const recoveryLimit = 5 * time.Minute

// Recover plays a hang, a dead guest and a failover by Hypervigil to their ends, at the same time and each Trials times. It ignores
// Scenario, Era and Clock. A trial has a failure if it does not end as expected.yml says, or if there is a false alarm. With vms above 0,
// the cluster has so many VMs.
func (c Commands) Recover(ctx context.Context, vms int) ([]drill.Trial, error) {
	table, err := drill.Table()
	if err != nil {
		return nil, err
	}
	var plan []setting
	for _, fault := range []struct{ scenario, era string }{
		{"sql-hang", drill.EraToday},
		{"guest-crash", drill.EraToday},
		{"lan-board-moves", drill.Era2008R2}, // today's cluster moves the VM by itself
	} {
		s, err := drill.ScenarioNamed(fault.scenario)
		if err != nil {
			return nil, err
		}
		for _, setup := range (&Options{Configurations: []string{drill.MonitoredHostCluster}, Eras: []string{fault.era}}).rows(s, table) {
			setup.Clock, setup.Profile, setup.measured, setup.speed, setup.delays = drill.RealClock, model.Quick(), true, c.Speed, c.Delays
			setup.Expected.Limit = recoveryLimit
			if vms > 0 {
				setup.cluster = func(spec model.Spec) model.Spec { return crowded(spec, s, vms) }
			}
			for n := range c.Trials {
				setup.Repetition, setup.seed = n+1, c.Seed+uint64(len(plan))
				plan = append(plan, setup)
			}
		}
	}
	return playAll(ctx, plan, &real{dir: c.Dir, programs: c.Programs}, newProgress(c.Out, plan))
}

// crowded returns a cluster with so many VMs on three hosts. If a host loses its network, the victim has a fourth host to itself: the storm
// brake holds every action if a third of all VMs fail.
func crowded(spec model.Spec, s drill.Scenario, vms int) model.Spec {
	spec = spec.Sized(vms, 3)
	if s.Begins().Fault == model.LANBoard {
		const own = "HV4"
		spec.Nodes = append(spec.Nodes, own)
		spec.VMs[slices.IndexFunc(spec.VMs, func(v model.VMSpec) bool { return v.Name == s.Victim.VM })].Node = own
	}
	return spec
}

// FalseAlarm begins each failure of a trial that is a false alarm.
const FalseAlarm = "false alarm: "

// addFalseAlarms adds to the failures of a trial that has just ended.
func addFalseAlarms(ctx context.Context, e drill.Endpoints, t *drill.Trial) error {
	alerts, err := e.Range(ctx, "ALERTS", time.Hour)
	if err != nil {
		return fmt.Errorf("read the alerts of the trial: %w", err)
	}
	t.Failures = append(t.Failures, falseAlarms(alerts, t.VM, time.Now())...)
	return nil
}

// falseAlarms returns the pages, which a fault that Hypervigil heals does not need, and the alerts that start the recovery of another VM
// than the victim. Some pages wait for longer than a trial takes, so one that has been pending for the last minute counts too.
func falseAlarms(alerts []drill.Series, victim string, now time.Time) (list []string) {
	for _, a := range alerts {
		l := a.Labels
		page := l["hypervigil"] == "tell" && l["severity"] == "critical"
		persists := a.Samples[0].At.Before(now.Add(-time.Minute)) && a.Samples[len(a.Samples)-1].At.After(now.Add(-20*time.Second))
		if (page || l["hypervigil"] == "act" && l["vm"] != victim) && (l["alertstate"] == "firing" || persists) {
			list = append(list, fmt.Sprintf("%s%s{vm=%q} was %s", FalseAlarm, l["alertname"], l["vm"], l["alertstate"]))
		}
	}
	slices.Sort(list)
	return slices.Compact(list)
}
