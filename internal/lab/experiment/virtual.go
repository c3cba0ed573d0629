package experiment

import (
	"fmt"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/simulate"
	"github.com/hypervigil/hypervigil/internal/setup/drill"
)

// How long a course in virtual time is followed after its last step. The longest wait is an hour, after which an operator is called.
const (
	leastFollowed = 10 * time.Minute
	maxFollowed   = 80 * time.Minute
)

// virtual plays scenarios in virtual time. The receivers that have watched a healthy cluster are kept, for all the trials
// that begin there. It has one goroutine.
type virtual struct {
	stages map[string]*simulate.Stage
}

func (v *virtual) stage(spec model.Spec, era, policy string) (*simulate.Stage, error) {
	key := fmt.Sprintf("%s %s %s %d %d", policy, spec.Profile.Name, era, len(spec.Nodes), len(spec.VMs))
	if s := v.stages[key]; s != nil {
		return s, nil
	}
	s, err := simulate.NewStage(spec, strings.Join(append([]string{"mode: act"}, drill.Policies()[policy]...), ", "))
	if err != nil {
		return nil, err
	}
	if v.stages == nil {
		v.stages = map[string]*simulate.Stage{}
	}
	v.stages[key] = s
	return s, nil
}

// play plays one trial, and judges it where something is expected of it.
func (v *virtual) play(s setting) (drill.Trial, error) {
	spec, err := clusterOf(s.Scenario, s.Configuration, s.Era, s.Profile)
	if err != nil {
		return drill.Trial{}, err
	}
	if s.cluster != nil {
		spec = s.cluster(spec)
	}
	o := newObserver(s)
	script := simulate.Script{
		Spec: spec, Seed: uint64(s.Repetition), MinWait: leastFollowed, MaxWait: maxFollowed, // not negative
		Watch: o.sees, Actor: s.actor,
	}
	for _, step := range s.Scenario.Steps {
		for _, r := range requests(s.Scenario, step, spec) {
			script.Steps = append(script.Steps, simulate.ScriptStep{At: step.At, Request: r, For: step.For})
		}
	}
	var course simulate.Course
	if s.Configuration == drill.MonitoredHostCluster && s.actor == nil {
		stage, err := v.stage(spec, s.Era, s.Scenario.Policy)
		if err != nil {
			return drill.Trial{}, err
		}
		if course, err = stage.Play(script); err != nil {
			return drill.Trial{}, err
		}
	} else if course, err = simulate.PlayAlone(script); err != nil {
		return drill.Trial{}, err
	}
	t := o.trial(drill.VirtualClock)
	o.evaluate(&t)
	for _, b := range course.Broken {
		t.Failures = append(t.Failures, fmt.Sprintf("broken after %s: %s", b.At.Round(time.Millisecond), b))
	}
	return t, nil
}

// sees takes one sight of a virtual world.
func (o *observer) sees(s simulate.Sight) {
	if o.began.IsZero() {
		o.begin(s.Began.Add(o.Scenario.Begins().At))
	}
	if s.At.Before(o.began) {
		return
	}
	for _, a := range s.Alerts {
		if a.Labels["vm"] == o.Scenario.Victim.VM && (s.Failed.IsZero() || a.ActiveAt.Before(s.Failed)) {
			s.Failed = a.ActiveAt
		}
	}
	o.see(s.Model, s.Observation)
}
