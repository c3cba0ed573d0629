// Package drill measures what happens after a fault: it watches Prometheus, Alertmanager, the receiver and the lab over HTTP, and
// writes a report. A trial is judged by the lab's counters, not by what the receiver reports. The package does not import the lab;
// internal/lab/stack starts one.
package drill

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// How often the watch asks the parts of the chain, and how long it may print nothing.
const (
	pollEvery = 200 * time.Millisecond
	sayEvery  = 2 * time.Second
	// Long waits are reported less often.
	longAfter    = 20 * time.Second
	sayLongEvery = 5 * time.Second
)

// Trialling is a fault under watch.
type Trialling struct {
	Endpoints Endpoints
	Out       io.Writer    // the story as it happens, one Write a line; nil: silence
	Each      func(Moment) // gets each moment as it happens; may be nil
	Fault     Fault
	Cluster   string    // of Fault.VM; empty where there is only one
	At        time.Time // of the fault, by the lab's clock
	Profile   string

	// Incident is the one that the trial follows; empty: the leading one of Fault.VM that opened after At.
	Incident string
	// IncidentTimeout is how long after the fault an incident may take to come; zero: as long as the context lasts.
	IncidentTimeout time.Duration

	seen     map[string]bool // the keys of the moments that the story has already
	pending  []happening     // since the last poll, not printed yet
	story    []Moment
	lastLine time.Time            // when the newest line was printed
	downAt   map[string]time.Time // instances of the VM, down since
	upAt     map[string]time.Time // those of downAt that are up again, and since when
	// The newest answers. They stay if a part does not answer a poll.
	counts    LabCounts
	incidents []incident.Incident
	notices   []notice // sorted by name
}

// notice is an alert for operators that began after the fault.
type notice struct{ name, state string }

func (n notice) String() string { return n.name + " is " + n.state }

// Configuration is the only one of the white paper's three that this release runs.
const Configuration = "monitored-host-cluster"

// The configurations without a cluster, which the white paper does not have.
const (
	StandaloneHost = "standalone-host"
	SingleMachine  = "single-machine"
)

// ConfigurationOn returns the configuration of a machine of this layer.
func ConfigurationOn(layer config.Layer) string {
	return config.ByLayer[string]{Cluster: Configuration, Host: StandaloneHost, Windows: SingleMachine}.For(layer)
}

// ErrNoIncident is the error of a trial whose fault led to no incident.
var ErrNoIncident = errors.New("the fault led to no incident")

// Watch follows the trial until its incident has come to its end, or ctx ends. It returns what is known by then;
// the error says why there is no end.
func (t *Trialling) Watch(ctx context.Context) (Trial, error) {
	t.begin()
	tick := time.NewTicker(pollEvery)
	defer tick.Stop()
	for {
		o, err := t.Poll(ctx)
		if err != nil && ctx.Err() == nil {
			t.addOnce("trouble "+err.Error(), time.Now(), "not answered", err.Error())
		}
		trial, ended := t.Observe(o)
		if ended {
			return trial, nil
		}
		timedOut := t.IncidentTimeout > 0 && time.Since(t.At) > t.IncidentTimeout
		if timedOut && trial.Incident == "" {
			return trial, fmt.Errorf("%w within %s%s", ErrNoIncident, t.IncidentTimeout, t.describeNotices("; "))
		}
		select {
		case <-ctx.Done():
			if trial.Incident == "" && len(t.notices) > 0 {
				return trial, fmt.Errorf("%w%s: %w", ErrNoIncident, t.describeNotices("; "), context.Cause(ctx))
			}
			return trial, fmt.Errorf("the incident did not end: %w", context.Cause(ctx))
		case <-tick.C:
		}
	}
}

func (t *Trialling) begin() {
	t.seen = map[string]bool{}
	t.downAt = map[string]time.Time{}
	t.upAt = map[string]time.Time{}
	t.At = t.At.Truncate(time.Millisecond) // as the lab writes the times that it is compared with
	t.addOnce(EventFault, t.At, EventFault, t.Fault.Fault+" on "+t.Fault.VM)
}

// Observation is what the parts of the chain report at one moment. If a part reports nothing, its earlier answer counts.
type Observation struct {
	At        time.Time
	State     LabState
	Counts    *LabCounts          // of the trial's virtual machine
	Failed    time.Time           // when the first probe failed; zero: none is known
	Alerts    []PrometheusAlert   // nil if Prometheus did not answer
	Incidents []incident.Incident // nil if the receiver did not answer
}

// Poll asks every part of the chain once. If a part does not answer, its fields stay empty, and the error says why.
func (t *Trialling) Poll(ctx context.Context) (Observation, error) {
	var errs []error
	o := Observation{At: time.Now()}
	var err error
	o.State, err = t.Endpoints.State(ctx)
	errs = append(errs, err)
	counters, err := t.Endpoints.Counters(ctx)
	errs = append(errs, err)
	if err == nil {
		counts := counters.VMs[t.Fault.VM]
		o.Counts = &counts
	}
	if !t.seen[keyProbe] {
		at, ok, err := t.Endpoints.FirstFailedProbe(ctx, t.Cluster, t.Fault.VM, t.Fault.Instance, t.At)
		errs = append(errs, err)
		if ok {
			o.Failed = at
		}
	}
	o.Alerts, err = t.Endpoints.Alerts(ctx)
	errs = append(errs, err)
	incidents, err := t.Endpoints.Incidents(ctx)
	errs = append(errs, err)
	if err == nil {
		o.Incidents = append([]incident.Incident{}, incidents...) // never nil, which would mean no answer
	}
	return o, errors.Join(errs...)
}

// Observe adds an observation to the trial's story and prints what is new. It returns what is known so far, and whether the incident
// has ended.
func (t *Trialling) Observe(o Observation) (trial Trial, ended bool) {
	if t.seen == nil {
		t.begin()
	}
	t.addLabState(o.State)
	if o.Counts != nil {
		t.counts = *o.Counts
	}
	t.addLabCounts(t.counts)
	if !o.Failed.IsZero() {
		t.addOnce(keyProbe, o.Failed, EventProbe, "recorded by Prometheus")
	}
	t.addRecoveryAlerts(o.Alerts)
	t.updateNotices(o.Alerts)
	if o.Incidents != nil {
		t.incidents = o.Incidents
	}
	followed, found := t.findIncident(t.incidents)
	if found {
		t.addIncident(followed, o.At)
	}
	t.flush() // moves the pending moments into the story, which buildTrial reads
	t.reportProgress(followed)
	trial = t.buildTrial(followed, t.counts)
	if first := t.firstOpened(t.incidents); !first.IsZero() {
		trial.DetectionSeconds = secondsBetween(t.At, first)
	}
	return trial, found && t.endsTrial(followed)
}

// endsTrial reports whether the trial's incident has come so far that the trial is over.
func (t *Trialling) endsTrial(i incident.Incident) bool {
	if i.Phase != incident.Healed {
		return Ended(i)
	}
	// A healed incident is not enough. If the lab has shown instances as down, it must show that at least one of them is back.
	stillDown := len(t.downAt) > 0 && len(t.upAt) == 0
	return !stillDown
}

// addRecoveryAlerts adds to the story the alerts that start a recovery of the VM.
func (t *Trialling) addRecoveryAlerts(all []PrometheusAlert) {
	for _, alert := range all {
		startsRecovery := alert.State == "firing" && alert.Labels["hypervigil"] == "act"
		if startsRecovery && alert.Labels["vm"] == t.Fault.VM && t.belongsToTrial(alert) {
			name := alert.Labels["alertname"]
			key := "alert " + name + alert.Labels["sql_instance"] + alert.Labels["service"]
			t.addOnce(key, alert.ActiveAt, EventAlert, name+" fires in Prometheus")
		}
	}
}

// belongsToTrial reports whether an alert is about the trial's cluster, and began with the fault or later.
func (t *Trialling) belongsToTrial(a PrometheusAlert) bool {
	return t.inCluster(a.Labels["cluster"]) && !a.ActiveAt.Before(t.At)
}

// updateNotices keeps the alerts for operators about the VM or its whole cluster. Some faults lead only to these.
func (t *Trialling) updateNotices(all []PrometheusAlert) {
	if all == nil {
		return // Prometheus did not answer
	}
	t.notices = nil
	for _, a := range all {
		vm := a.Labels["vm"]
		ofVMOrCluster := vm == t.Fault.VM || vm == ""
		if a.Labels["hypervigil"] == "tell" && ofVMOrCluster && t.belongsToTrial(a) {
			t.notices = append(t.notices, notice{name: a.Labels["alertname"], state: a.State})
		}
	}
	// Of the alerts with one name, the first stays: firing sorts before pending.
	slices.SortFunc(t.notices, func(a, b notice) int { return cmp.Or(cmp.Compare(a.name, b.name), cmp.Compare(a.state, b.state)) })
	t.notices = slices.CompactFunc(t.notices, func(a, b notice) bool { return a.name == b.name })
}

// describeNotices names the alerts for operators after a prefix; empty if there is none.
func (t *Trialling) describeNotices(prefix string) string {
	if len(t.notices) == 0 {
		return ""
	}
	texts := make([]string, len(t.notices))
	for n, alert := range t.notices {
		texts[n] = alert.String()
	}
	return prefix + "for an operator, " + strings.Join(texts, ", ")
}

// keyProbe is the key of the first failed probe in Trialling.seen.
const keyProbe = "probe"

// firstOpened is when the first incident of the trial's virtual machine was opened, whatever its class: the first accepted
// webhook. Zero while there is none.
func (t *Trialling) firstOpened(all []incident.Incident) (first time.Time) {
	for _, i := range all {
		fitsTrial := t.Incident == "" && t.concernsInstance(i)
		ofTrial := fitsTrial || i.ID == t.Incident
		if !ofTrial || i.OpenedAt.Before(t.At) {
			continue
		}
		if first.IsZero() || i.OpenedAt.Before(first) {
			first = i.OpenedAt
		}
	}
	return first
}

// Ended reports whether an incident is in a phase that Hypervigil does not leave by itself.
func Ended(i incident.Incident) bool {
	switch i.Phase {
	case incident.Healed, incident.Refused, incident.Reported, incident.Escalated, incident.Proposed:
		return true
	case incident.Open, incident.Confirming, incident.Waiting, incident.Acting, incident.Verifying, incident.Recovering:
		return false
	}
	return false
}

// findIncident finds the incident that t.Incident names. Without a name, it finds the leading one of those that opened after the fault:
// the one whose class comes first in evidence.Faults.
func (t *Trialling) findIncident(all []incident.Incident) (leading incident.Incident, found bool) {
	if t.Incident != "" {
		n := slices.IndexFunc(all, func(i incident.Incident) bool { return i.ID == t.Incident })
		if n < 0 {
			return incident.Incident{}, false
		}
		return all[n], true
	}
	classes := evidence.Faults()
	for _, i := range all {
		if i.OpenedAt.Before(t.At) || !t.concernsInstance(i) {
			continue
		}
		if !found || slices.Index(classes, i.Fault) < slices.Index(classes, leading.Fault) {
			leading = i
			found = true
		}
	}
	return leading, found
}

// inCluster reports whether the trial's virtual machine is in a cluster.
func (t *Trialling) inCluster(cluster string) bool { return t.Cluster == "" || t.Cluster == cluster }

// concernsInstance reports whether an incident can be of the trial's instance: its own, or one of its whole machine.
func (t *Trialling) concernsInstance(i incident.Incident) bool {
	if i.VM.Name != t.Fault.VM || !t.inCluster(i.VM.Cluster) {
		return false
	}
	return t.Fault.Instance == "" || i.Instance == evidence.NoInstance || i.Instance == t.Fault.Instance
}

// addLabState adds what the lab's state shows of the VM.
func (t *Trialling) addLabState(s LabState) {
	for _, server := range s.Instances {
		upAllAlong := server.Up && server.Since.Before(t.At)
		if server.VM != t.Fault.VM || upAllAlong {
			continue
		}
		if !server.Up {
			if _, wasDown := t.downAt[server.Instance]; !wasDown {
				t.downAt[server.Instance] = server.Since
			}
			delete(t.upAt, server.Instance)
			t.addOnce("down "+server.Instance+server.Since.String(), server.Since, EventDown, server.Instance)
			continue
		}
		if _, down := t.downAt[server.Instance]; down {
			t.upAt[server.Instance] = server.Since
			t.addOnce("up "+server.Instance+server.Since.String(), server.Since, EventUp, server.Instance)
		}
	}
}

// addLabCounts adds to the story what the lab has counted since the fault.
func (t *Trialling) addLabCounts(c LabCounts) {
	add := func(kind, event string, list []LabCount) {
		for n, count := range list {
			if !count.At.Before(t.At) {
				t.addOnce(fmt.Sprint(kind, n), count.At, event, strings.TrimSpace(count.Method+" "+count.Detail))
			}
		}
	}
	add("command", EventCommand, c.Commands)
	add("failover", EventFailover, c.FailoversByCluster)
	add("restart", "restart by the cluster", c.RestartsByCluster)
	add("move", "move commanded", c.MovesCommanded)
}

// buildTrial is what is known by now.
func (t *Trialling) buildTrial(i incident.Incident, c LabCounts) Trial {
	trial := Trial{
		Fault: t.Fault.Fault, Configuration: Configuration, Profile: t.Profile, VM: t.Fault.VM, Instance: t.Fault.Instance,
		Incident: i.ID, Alert: i.Alert.Name, FaultAt: stamp(t.At),
		Commands: []string{}, Failures: []string{}, UnexpectedErrors: []string{}, Stages: []Span{}, Outcome: string(i.Phase),
		HealedBy: string(i.HealedBy), Summary: i.Summary, Plan: i.Plan,
	}
	if i.ID != "" {
		trial.AlertAt = stamp(firstStart(i.Alert))
		if trial.Instance == "" {
			trial.Instance = i.Instance
		}
	}
	commands := t.sinceFault(c.Commands)
	for _, command := range commands {
		trial.Commands = append(trial.Commands, command.Method)
	}
	if len(commands) > 0 {
		trial.FirstCommandSeconds = secondsBetween(t.At, commands[0].At)
	}
	trial.FailoversByCluster = len(t.sinceFault(c.FailoversByCluster))
	trial.FailoversCommanded = len(t.sinceFault(c.MovesCommanded))
	trial.SQLDownSeconds = t.longestOutage(trial.Instance)
	trial.Timeline = slices.Clone(t.story)
	slices.SortStableFunc(trial.Timeline, func(a, b Moment) int { return cmp.Compare(a.AtSeconds, b.AtSeconds) })
	return trial
}

// sinceFault returns what the lab has counted at the time of the fault or later.
func (t *Trialling) sinceFault(all []LabCount) (recent []LabCount) {
	for _, count := range all {
		if !count.At.Before(t.At) {
			recent = append(recent, count)
		}
	}
	return recent
}

// longestOutage is how many seconds an instance was down. Without an instance, it is the longest outage among those of the VM. Only
// outages that have ended count, and it is nil if there is none.
func (t *Trialling) longestOutage(instance string) (longest *float64) {
	allInstances := instance == "" || instance == evidence.NoInstance
	for _, name := range slices.Sorted(maps.Keys(t.downAt)) {
		upAt, isBack := t.upAt[name]
		relevant := allInstances || name == instance
		if !isBack || !relevant {
			continue
		}
		outage := secondsBetween(t.downAt[name], upAt)
		if longest == nil || *outage > *longest {
			longest = outage
		}
	}
	return longest
}

// firstStart is when an incident's alert first began. Lost scrapes can end an alert during its fault, and StartsAt is that of the newest
// firing.
func firstStart(a incident.Alert) time.Time {
	if !a.FirstSign.IsZero() && a.FirstSign.Before(a.StartsAt) {
		return a.FirstSign
	}
	return a.StartsAt
}

// stamp is RFC 3339 in UTC with milliseconds, as the lab writes its times.
func stamp(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000Z07:00") }

func secondsBetween(from, to time.Time) *float64 {
	d := roundedSeconds(to.Sub(from))
	return &d
}

// roundedSeconds is a span in seconds to the millisecond, as a number that JSON writes with no more digits than that.
func roundedSeconds(d time.Duration) float64 {
	return float64(d.Round(time.Millisecond).Milliseconds()) / 1e3
}

// Until calls done repeatedly, until it returns true or ctx ends.
func Until(ctx context.Context, done func() bool) error {
	tick := time.NewTicker(pollEvery / 2)
	defer tick.Stop()
	for !done() {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-tick.C:
		}
	}
	return nil
}
