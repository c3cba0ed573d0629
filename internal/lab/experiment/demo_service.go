package experiment

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/stack"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/setup/drill"
)

// The victims among the other Windows services.
const (
	agentVM, agentService = "SQL01", "SQLSERVERAGENT"
	webVM, webService     = "WEB01", "W3SVC"
)

// WithServices returns the demo's cluster for faults of other Windows services: SQL Server Agent of SQL01 is listed, and WEB01 has a web
// server and no SQL Server.
func WithServices() model.Spec {
	s := model.Default(model.Quick()).Serving(agentVM, agentService)
	s.VMs = append(s.VMs, model.VMSpec{Name: webVM, Group: webVM, Node: s.Nodes[len(s.Nodes)-1], Services: []string{webService}})
	return s
}

// serviceDemo is a fault of a Windows service other than SQL Server. It is no scenario of the drill, which measures SQL Server's downtime.
type serviceDemo struct {
	fault    model.Request
	expected drill.Row
}

func serviceFaults() []string {
	return []string{model.AgentCrash, model.WebCrash, model.WebHang, model.WebStop}
}

// serviceDemoOf returns the demo of one of serviceFaults.
func serviceDemoOf(fault string) serviceDemo {
	d := serviceDemo{model.Request{Fault: fault, VM: webVM, Instance: webService}, drill.Row{
		Acts: drill.ByHypervigil, Outcome: string(incident.Healed), Commands: map[string]int{drill.KindStartService: 1},
		Because: "it has crashed, and nobody stopped it",
	}}
	switch fault {
	case model.AgentCrash:
		d.fault.VM, d.fault.Instance = agentVM, agentService
	case model.WebHang:
		d.expected.Commands[drill.KindStopService] = 1
		d.expected.Because = "its check gets no answer, and no SQL Server has a fault"
	case model.WebStop: // under every policy, because clean_stop.heal_after starts only SQL Server
		d.expected = drill.Row{Acts: drill.ByNobody, Outcome: string(incident.Refused), Because: "the service was stopped on purpose"}
	}
	return d
}

func (d serviceDemo) summary() summary {
	does := map[string]string{model.WebHang: "hangs", model.WebStop: "is stopped on purpose"}[d.fault.Fault]
	fault := fmt.Sprintf("the service %s %s (%s).", d.fault.Instance, cmp.Or(does, "crashes"), d.fault.VM)
	return summary{vm: d.fault.VM, fault: fault + whyNoAction(d.expected, d.fault.Instance), confirmation: plainConfirmation}
}

func (d serviceDemo) run(ctx context.Context, s *stack.Stage, each func(drill.Moment)) (drill.Trial, error) {
	r := d.fault
	in, err := s.Lab.Inject(r)
	if err != nil {
		return drill.Trial{}, err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, patience, fmt.Errorf("%s have passed", patience))
	defer cancel()
	watch := drill.Trialling{
		Endpoints: s.Endpoints, Each: each, Profile: model.Quick().Name, At: time.Time(in.At),
		Fault: drill.Fault{Fault: r.Fault, VM: r.VM, Instance: r.Instance},
	}
	trial, err := d.follow(ctx, &watch)
	if err != nil {
		return drill.Trial{}, err
	}
	trial.Acts = trial.Actor(trial.FirstCommandSeconds, nil, nil)
	trial.Measure()
	trial.Evaluate(drill.Expected{Row: d.expected})
	if slices.ContainsFunc(trial.Timeline, func(m drill.Moment) bool { return m.Event == drill.EventDown }) {
		trial.Failures = append(trial.Failures, "SQL Server was down")
	}
	return trial, nil
}

// follow watches the incident to its end. A refusal that is not expected can come from a late answer, and may pass.
func (d serviceDemo) follow(ctx context.Context, watch *drill.Trialling) (trial drill.Trial, err error) {
	err = drill.Until(ctx, func() (ended bool) {
		now, _ := watch.Poll(ctx) // a part that does not answer is asked again
		trial, ended = watch.Observe(now)
		return ended && !blockedUnexpectedly(trial.Outcome, d.expected.Outcome)
	})
	if err != nil {
		return trial, fmt.Errorf("wait for the end of the incident: %w", err)
	}
	return trial, nil
}
