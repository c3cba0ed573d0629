package onsite

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/setup/drill"
)

// Check is a condition that must hold before an operator causes a fault.
type Check struct {
	Name    string
	OK      bool
	Detail  string
	Unblock string // what to do if it is not OK
}

// facts are what the checks are made of.
type facts struct {
	subject      evidence.Subject // whose fault it will be
	neverTouch   bool
	notReady     error // why the receiver is not ready; nil if it is
	readiness    []drill.VMReadiness
	readinessErr error
	incidents    []incident.Incident
	incidentsErr error
	pauses       []drill.Pause
	pausesErr    error
	probes       []drill.Series
	probesErr    error
}

// How old a reading may be: the readiness is checked every minute, and SQL Server is probed at least every 5 s.
const (
	maxReadinessAge = 5 * time.Minute
	maxProbeAge     = time.Minute
)

// probesBack is how far back the probes are read from Prometheus.
const probesBack = 2 * time.Minute

// check makes every check. What could not be read does not pass.
func check(f facts, now time.Time) []Check {
	checks := []Check{{Name: "inventory", OK: true, Detail: f.subject.VM.String() + " and its instance are in hypervigil.yml"}}
	for _, r := range []result{f.allowed(), f.receiver(), f.ready(now), f.noIncident(), f.noPause(), f.monitoring(now)} {
		checks = append(checks, r.check())
	}
	return checks
}

// result is what one check found. It passes if there is neither an error nor a problem.
type result struct {
	name       string
	passDetail string // the detail if it passes
	err        error  // why the facts could not be read
	problem    string
	unblock    string
}

func (r result) check() Check {
	if r.err != nil {
		r.problem = strings.Join(strings.Fields(r.err.Error()), " ")
	}
	if r.problem == "" {
		return Check{Name: r.name, OK: true, Detail: r.passDetail}
	}
	return Check{Name: r.name, Detail: r.problem, Unblock: r.unblock}
}

func (f facts) allowed() result {
	r := result{name: "allowed", passDetail: "not listed in receiver.never_touch", unblock: "choose another VM"}
	if f.neverTouch {
		r.problem = "the VM is listed in receiver.never_touch, so Hypervigil would not act"
	}
	return r
}

func (f facts) receiver() result {
	return result{
		name: "receiver", passDetail: "reachable and ready", err: f.notReady, unblock: "start Hypervigil, and wait until /-/ready answers 200",
	}
}

func (f facts) ready(now time.Time) result {
	actions, ready := f.actions(now)
	explain := display.Program + " explain " + display.Shell(f.subject.VM.String())
	r := result{name: "readiness", passDetail: actions, err: f.readinessErr, unblock: explain}
	if !ready {
		r.problem = actions
	}
	return r
}

func (f facts) noIncident() result {
	r := result{name: "incidents", passDetail: "none is open for this VM", err: f.incidentsErr}
	for _, i := range f.incidents {
		if i.VM == f.subject.VM && i.ClosedAt.IsZero() {
			r.problem = fmt.Sprintf("incident %s is %s: %s", i.ID, i.Phase, i.Summary)
			r.unblock = display.Program + " explain " + display.Shell(i.ID)
			break
		}
	}
	return r
}

func (f facts) noPause() result {
	r := result{name: "pauses", passDetail: "none applies to this VM", err: f.pausesErr}
	for _, p := range f.pauses {
		ofCluster := p.Cluster == "" || p.Cluster == f.subject.VM.Cluster
		ofVM := p.VM == "" || p.VM == f.subject.VM.Name
		ofAction := p.Rung == "" || f.usesAction(p.Rung)
		if ofCluster && ofVM && ofAction {
			r.problem = fmt.Sprintf("paused by %s: %s", p.Owner, p.Reason)
			r.unblock = display.Program + " resume " + display.Shell(p.ID)
			break
		}
	}
	return r
}

func (f facts) monitoring(now time.Time) result {
	return result{
		name: "monitoring", passDetail: "the last probe of the instance succeeded", err: f.probesErr, problem: f.monitoringProblem(now),
		unblock: "check the targets page of Prometheus",
	}
}

// actions describes the actions for this fault class with their modes, or why there are none. It reports whether one could start now.
func (f facts) actions(now time.Time) (text string, ready bool) {
	n := slices.IndexFunc(f.readiness, func(r drill.VMReadiness) bool { return r.VM == f.subject.VM })
	switch {
	case n < 0:
		return "Hypervigil does not know the VM", false
	case now.Sub(f.readiness[n].At) > maxReadinessAge:
		return "not checked within " + display.Duration(maxReadinessAge), false
	}
	var words []string
	for _, rung := range f.rungs(f.readiness[n]) {
		word := fmt.Sprintf("%s (mode %s)", rung.Rung, rung.Mode)
		if rung.Ready {
			ready = true
		} else {
			word += " is blocked: " + rung.Decisive.Because()
		}
		words = append(words, word)
	}
	if len(words) == 0 {
		return "the policy has no action for the fault class " + string(f.subject.Fault), false
	}
	return "actions for the fault class " + string(f.subject.Fault) + ": " + strings.Join(words, "; "), ready
}

// rungs are a VM's actions for this fault.
func (f facts) rungs(vm drill.VMReadiness) []incident.RungReadiness {
	return slices.DeleteFunc(slices.Clone(vm.Rungs), func(rung incident.RungReadiness) bool {
		otherInstance := rung.Instance != evidence.NoInstance && rung.Instance != f.subject.Instance
		return rung.Fault != f.subject.Fault || otherInstance
	})
}

// usesAction reports whether the action with this name can follow from this fault.
func (f facts) usesAction(name string) bool {
	hasName := func(rung incident.RungReadiness) bool { return string(rung.Rung) == name }
	for _, vm := range f.readiness {
		if vm.VM == f.subject.VM && slices.ContainsFunc(f.rungs(vm), hasName) {
			return true
		}
	}
	return false
}

// monitoringProblem is why Prometheus does not see a healthy instance; empty if it does.
func (f facts) monitoringProblem(now time.Time) string {
	var newest drill.Sample
	for _, s := range f.probes {
		if n := len(s.Samples); n > 0 && s.Samples[n-1].At.After(newest.At) {
			newest = s.Samples[n-1]
		}
	}
	switch {
	case now.Sub(newest.At) > maxProbeAge:
		return "Prometheus has no probe of the instance from the last " + display.Duration(maxProbeAge)
	case newest.Value != 1:
		return "the last probe of the instance failed"
	}
	return ""
}
