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
func serviceDemoOf(fault, policy string) serviceDemo {
	d := serviceDemo{model.Request{Fault: fault, VM: webVM, Instance: webService}, drill.Row{
		Acts: drill.ByHypervigil, Outcome: string(incident.Healed), Commands: map[string]int{drill.KindStartService: 1},
		Because: "it has crashed, and nobody stopped it",
	}}
	switch {
	case fault == model.AgentCrash:
		d.fault.VM, d.fault.Instance = agentVM, agentService
	case fault == model.WebHang:
		d.expected.Commands[drill.KindStopService] = 1
		d.expected.Because = "its check gets no answer, and no SQL Server has a fault"
	case fault == model.WebStop && policy == drill.HealCleanStopPolicy:
		d.expected.Because = "the policy also starts a service that was stopped on purpose"
	case fault == model.WebStop:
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
	trial, err := (&drill.Trialling{
		Endpoints: s.Endpoints, Each: each, Profile: model.Quick().Name, At: time.Time(in.At),
		Fault: drill.Fault{Fault: r.Fault, VM: r.VM, Instance: r.Instance},
	}).Watch(ctx)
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
