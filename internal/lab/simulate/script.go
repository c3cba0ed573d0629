package simulate

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/setup/drill"
)

// Script is a given sequence of events, with the same world, receiver and judge as a random schedule.
type Script struct {
	Spec model.Spec
	// Policy is the YAML of the only policy, without its braces.
	Policy string
	Seed   uint64
	Steps  []ScriptStep // in the order of At
	// Alone: the cluster runs without a receiver and without monitoring.
	Alone bool
	// The script continues for at least MinWait and at most MaxWait after the last step.
	MinWait, MaxWait time.Duration
	// Watch is called after each event, and once before the first step. It must not keep what it is given.
	Watch func(Sight)
	// Actor, if not nil, acts on the cluster on its own. It is called first at the first step, and then after the time that
	// it returns.
	Actor func(m *model.Model) (again time.Duration)
}

// ScriptStep is one event: a fault of the model, or one of drill.ChainFaults.
type ScriptStep struct {
	At      time.Duration
	Request model.Request
	For     time.Duration // repaired after; 0: never
	// Maintenance starts one of the whole cluster instead, which lasts so long.
	Maintenance time.Duration
}

// Sight is the state of the world at one time. Its alerts are what Prometheus has: each is pending since its condition began to hold, and
// fires in an entry of its own.
type Sight struct {
	Began time.Time // when the steps' At counts from
	Model *model.Model
	State incident.State // of the receiver, which may be kept
	drill.Observation
}

// Course is the result of a script.
type Course struct {
	Began time.Time // when the steps' At counts from
	Ended time.Time
	// Broken are the broken invariants.
	Broken    []Violation
	Incidents []incident.Incident
	Model     *model.Model
	History   string
}

// Stage is a world with a running receiver, in which scripts that differ only in steps and seed begin. It is safe for
// concurrent use.
type Stage struct{ base base }

// NewStage prepares a running receiver for scripts with this cluster and policy.
func NewStage(spec model.Spec, policy string) (*Stage, error) {
	v := variant{name: "script", policy: policy, watched: spec.CheckHeartbeat, strict: true}
	b, err := v.warmOn(spec)
	if err != nil {
		return nil, err
	}
	return &Stage{b}, nil
}

// Play plays a script. Its Spec and Policy must be those of the stage. It returns an error only if a step is impossible.
func (s *Stage) Play(script Script) (Course, error) {
	var t trace
	return playScript(s.base, script, &t)
}

// PlayAlone plays a script without a receiver.
func PlayAlone(script Script) (Course, error) {
	script.Alone = true
	cfg, err := variant{policy: "mode: observe"}.settings(script.Spec)
	if err != nil {
		return Course{}, err
	}
	var t trace
	return playScript(base{spec: script.Spec, config: cfg}, script, &t)
}

func playScript(b base, script Script, t *trace) (Course, error) {
	w, err := newRun(b, Schedule{Seed: script.Seed}, t)
	if err != nil {
		return Course{}, err
	}
	p := &player{run: w, script: script}
	return p.play()
}

// player plays one script.
type player struct {
	*run
	script  Script
	began   time.Time
	pending int // steps and repairs to come
	err     error
}

func (p *player) play() (c Course, err error) {
	w := p.run
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("the receiver panics: %v", r)
		}
	}()
	if p.script.Alone {
		w.queue = nil // nobody scrapes
		w.run(epoch)
	}
	// A fault can happen at any time between two scrapes.
	phase := w.between(0, scrapeEvery)
	began := w.now.Add(phase)
	p.began = began
	if p.script.Watch != nil {
		w.seen = func() { p.script.Watch(p.sight()) }
		w.seen()
	}
	last := time.Duration(0)
	for n, s := range p.script.Steps {
		last = max(last, s.At)
		p.pending++
		w.after(phase+s.At, func() {
			p.pending--
			if err := p.do(s); err != nil && p.err == nil {
				p.err = fmt.Errorf("step %d: %w", n+1, err)
			}
		})
	}
	if p.script.Actor != nil {
		w.after(phase, p.act)
	}
	w.run(began.Add(last + p.script.MinWait))
	failed := func() bool { return p.err != nil || len(w.result.violations) > 0 }
	for end := began.Add(last + p.script.MaxWait); !failed() && w.now.Before(end) && !p.done(); {
		w.run(w.now.Add(time.Second))
	}
	if p.err != nil {
		return Course{}, p.err
	}
	if !p.script.Alone {
		w.outcome()
	}
	return Course{
		Began: began, Ended: w.now, Broken: w.result.violations, Incidents: w.incidents(), Model: w.Model, History: w.trace.String(),
	}, nil
}

func (p *player) act() {
	again := p.script.Actor(p.Model)
	p.happened = true
	if again > 0 {
		p.after(again, p.act)
	}
}

// done reports whether nothing more will happen.
func (p *player) done() bool {
	if p.pending > 0 || p.moves() {
		return false
	}
	if p.script.Alone {
		return true
	}
	if !p.keepsUp() {
		return false
	}
	return len(p.unsettled()) == 0 && len(p.unheard()) == 0 && len(p.waiting()) == 0
}

// waiting are the incidents that still wait for something, with or without a good reason.
func (p *player) waiting() []incident.Incident {
	var list []incident.Incident
	for i := range p.state.Incidents.All() {
		if !i.Closed() && i.Phase == incident.Waiting && i.ExplainedBy == "" {
			list = append(list, i)
		}
	}
	return list
}

func (r *run) incidents() []incident.Incident {
	var list []incident.Incident
	for i := range r.state.Incidents.All() {
		list = append(list, i)
	}
	return list
}

func (p *player) sight() Sight {
	s := Sight{Began: p.began, Model: p.Model, State: p.state, Observation: drill.Observation{At: p.now, Incidents: p.incidents()}}
	for _, a := range p.alerts.list {
		if !a.since.IsZero() {
			s.Alerts = append(s.Alerts, drill.PrometheusAlert{Labels: a.labels(), State: "pending", ActiveAt: a.since})
		}
		if !a.startsAt.IsZero() {
			s.Alerts = append(s.Alerts, drill.PrometheusAlert{Labels: a.labels(), State: "firing", ActiveAt: a.startsAt})
		}
	}
	return s
}

// do carries out one step, and schedules its repair.
func (p *player) do(s ScriptStep) error {
	r := p.run
	if s.Maintenance > 0 {
		r.startMaintenance(Op{What: "cluster", For: s.Maintenance})
		return nil
	}
	if slices.Contains(drill.ChainFaults(), s.Request.Fault) {
		p.take(s)
		return nil
	}
	in, err := r.Model.Inject(s.Request)
	if err != nil {
		return err
	}
	r.trace.add(r.now, "step: %+v", in.Request)
	r.happened = true
	r.judge.injected(in)
	if s.For > 0 {
		p.pending++
		r.after(s.For, func() {
			p.pending--
			r.happened = true
			r.Model.Heal(in.ID)
		})
	}
	return nil
}

// take stops a part of the chain.
func (p *player) take(s ScriptStep) {
	r := p.run
	d := cmp.Or(s.For, p.script.MaxWait)
	r.trace.add(r.now, "step: %s for %s", s.Request.Fault, d)
	switch s.Request.Fault {
	case drill.ExporterDown: // without metrics, no alert begins
		r.disturb(opUnseen, "", d)
	case drill.PrometheusDown:
		r.disturb(opUnseen, "", d)
		r.disturb(opMute, "", d)
	case drill.AlertmanagerDown:
		r.disturb(opAMDown, "", d)
		r.disturb(opLose, "", d)
	case drill.ReceiverDown:
		r.crash(d)
	}
	if s.For > 0 {
		p.pending++
		r.after(s.For, func() { p.pending-- })
	}
}
