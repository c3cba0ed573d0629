package simulate

import (
	"cmp"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/simulate/gateway"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// Simulated Prometheus and Alertmanager: their timing as the receiver sees it.
const (
	scrapeEvery  = time.Second
	silentFor    = 7 * time.Second  // "for" of the rules for faults that show as missing answers
	resolveAfter = 5 * time.Second  // an alert is resolved a little after its condition ended
	guestSays    = 25 * time.Second // a port that refuses connections for longer, while the service runs, counts as a hang in the rules
	repeatEvery  = 60 * time.Second
	retryAfter   = 10 * time.Second // of a delivery that failed
)

// alert is one alert: pending, active or inactive.
type alert struct {
	evidence.Subject
	labelSet map[string]string // see labels
	sick     func() bool       // whether its condition really holds
	pending  time.Duration     // "for" of its rule
	since    time.Time         // when the condition began to hold; zero: it does not
	startsAt time.Time         // zero: not active
	cleared  time.Time         // when the condition of an active alert ended
	lied     time.Time         // until then the exporter reports the condition, whether it holds or not
	repeat   time.Time
	last     time.Time // the newest StartsAt so far
}

type alerts struct {
	run  *run
	list []*alert
	of   []alertsOf // the same alerts by VM
}

// alertsOf are the alerts of one VM.
type alertsOf struct {
	vm   *model.VM
	list []*alert
}

func newAlerts(r *run) alerts {
	a := alerts{run: r}
	for _, vm := range r.Config.Clusters[0].VirtualMachines {
		v := r.Model.VM(vm.Name)
		first := len(a.list)
		id := evidence.VM{Cluster: r.spec.Cluster, Name: vm.Name}
		for _, q := range vm.SQLServers {
			s := v.Server(q.Instance)
			if s == nil { // it was uninstalled
				continue
			}
			lives := func() bool { return r.Manner(v) == gateway.Answers }
			serves := func() bool { return s.Up && lives() }
			a.add(evidence.Subject{VM: id, Instance: q.Instance, Fault: evidence.Service}, 0, func() bool {
				queued := r.Queued(s)
				ended := !s.Up && !s.Hung
				justFilled := queued > 0 && queued < guestSays
				refuses := ended || justFilled || r.refusedBriefly(v)
				return refuses && lives()
			})
			a.add(evidence.Subject{VM: id, Instance: q.Instance, Fault: evidence.Hang}, silentFor, func() bool {
				queued := r.Queued(s)
				hung := s.Hung && (queued <= 0 || queued >= guestSays-silentFor)
				silent := hung || r.Full(s) || r.silenced(v, s)
				return (silent && lives()) || r.Manner(v) == gateway.Hangs
			})
			a.add(evidence.Subject{VM: id, Instance: q.Instance, Fault: evidence.Internal}, internalFor,
				func() bool { return s.Failing != "" && serves() })
			a.add(evidence.Subject{VM: id, Instance: q.Instance, Fault: evidence.Database}, 0, never)
			a.add(evidence.Subject{VM: id, Instance: q.Instance, Fault: evidence.Resource}, resourceFor,
				func() bool { return r.Strained() && serves() && r.Model.Suffers(v) })
		}
		none := func(f evidence.Fault, sick func() bool) {
			if len(vm.SQLServers) > 0 { // the rules for a whole VM are about its SQL Servers
				a.add(evidence.Subject{VM: id, Instance: evidence.NoInstance, Fault: f}, silentFor, sick)
			}
		}
		none(evidence.Guest, func() bool {
			silent := !slices.ContainsFunc(v.Servers, func(s *model.Server) bool { return !s.Hung })
			noHeartbeat := v.State == wmi.VMRunning && v.Heartbeat == wmi.HeartbeatLostCommunication
			return noHeartbeat && (silent || r.Manner(v) != gateway.Answers)
		})
		none(evidence.Network, func() bool { return v.Heartbeat == wmi.HeartbeatOK && !r.Model.Node(v.Owner).Board })
		none(evidence.Host, func() bool { return !r.Model.Node(v.Owner).Powered || v.GroupState == wmi.GroupFailed })
		none(evidence.Storage, never)
		a.addServices(vm)
		a.of = append(a.of, alertsOf{v, a.list[first:]})
	}
	return a
}

func never() bool { return false }

func (a *alerts) add(s evidence.Subject, pending time.Duration, sick func() bool) {
	a.list = append(a.list, &alert{Subject: s, sick: sick, pending: pending})
}

// labels are made when they are needed: most alerts of a schedule never fire.
func (al *alert) labels() map[string]string {
	if al.labelSet == nil {
		al.labelSet = map[string]string{
			"alertname": string(al.Fault), "cluster": al.Cluster, "vm": al.Name, "sql_instance": al.Instance,
			"fault": string(al.Fault), "severity": "critical", "hypervigil": "act",
		}
	}
	return al.labelSet
}

// alerted is the subject of the alert that opened an incident. The incident's own fault class may have changed since.
func alerted(i incident.Incident) evidence.Subject {
	s := i.Subject
	s.Fault = evidence.Fault(i.Alert.Labels["fault"])
	return s
}

func (a *alerts) find(s evidence.Subject) *alert {
	for _, al := range a.list {
		if al.Subject == s {
			return al
		}
	}
	return nil
}

// scrape is one scrape with the evaluation of all rules.
func (r *run) scrape() {
	for vm, instance := range r.Broken() {
		r.handle(incident.ConnectionLost{At: incident.At(r.now), VM: evidence.VM{Cluster: r.spec.Cluster, Name: vm}, Instance: instance})
	}
	r.Strains()
	r.judge.followWorld()
	unseen := r.is(opUnseen, "")
	for _, of := range r.alerts.of {
		if r.well(of.vm) && !slices.ContainsFunc(of.list, (*alert).stirs) {
			continue // the common case, kept fast
		}
		r.lateReports(of.vm)
		for _, a := range of.list {
			r.alerts.turn(a, unseen)
		}
	}
	if r.now.Before(r.rests) {
		r.after(r.rests.Sub(r.now), r.scrape)
		return
	}
	r.after(scrapeEvery, r.scrape)
}

// lateReports lets the receiver notice that a health report has just become overdue.
func (r *run) lateReports(v *model.VM) {
	for _, s := range v.Servers {
		silent := s.Hung || r.Stalled(v.Name)
		if late := r.now.Sub(r.Received(v.Name, s)) - r.SetEvery(v.Name); silent && late >= time.Second && late < time.Second+scrapeEvery {
			r.handle(incident.ConnectionLost{At: incident.At(r.now), VM: evidence.VM{Cluster: r.spec.Cluster, Name: v.Name}, Instance: s.Instance})
		}
	}
}

// stirs reports whether an alert needs an evaluation: its condition held a moment ago, or a false alert is simulated.
func (al *alert) stirs() bool {
	return !al.since.IsZero() || !al.startsAt.IsZero() || !al.lied.IsZero()
}

// well reports whether a VM has none of the faults that alerts are about.
func (r *run) well(v *model.VM) bool {
	if r.Strained() || r.Stalled(v.Name) {
		return false
	}
	guestWell := r.Manner(v) == gateway.Answers && v.Heartbeat == wmi.HeartbeatOK && v.GroupState == wmi.GroupOnline
	ails := func(s *model.Server) bool {
		acceptsLogins := s.Up && !s.Hung && !r.Full(s)
		return !acceptsLogins || s.Failing != ""
	}
	return guestWell && !slices.ContainsFunc(v.Servers, ails) && r.servicesWell(v)
}

// keepsUp reports whether the receiver runs and can write its ledger.
func (r *run) keepsUp() bool { return r.alive && r.stuck == nil }

// deliveriesFail reports whether Alertmanager cannot reach any receiver.
func (r *run) deliveriesFail() bool { return r.is(opWebhook, "") || r.is(opCut, "") }

// turn evaluates one alert; unseen means that the scrape failed.
func (a *alerts) turn(al *alert, unseen bool) {
	r := a.run
	holds := !unseen && (al.sick() || r.now.Before(al.lied))
	switch {
	case !holds && al.startsAt.IsZero():
		al.since = time.Time{}
	case !holds && al.cleared.IsZero():
		al.cleared = r.now
	case !holds && r.now.Sub(al.cleared) >= resolveAfter:
		at := al.startsAt
		al.since = time.Time{}
		al.startsAt = time.Time{}
		al.cleared = time.Time{}
		a.deliver(al, false, at)
	case !holds:
	case al.since.IsZero():
		al.since = r.now
		r.happened = true
		fallthrough
	case al.startsAt.IsZero():
		if r.now.Sub(al.since) < al.pending {
			return
		}
		al.startsAt = r.now
		al.repeat = r.now.Add(repeatEvery)
		if r.is(opSkew, "") {
			al.startsAt = al.startsAt.Add(r.ahead)
		}
		al.last = al.startsAt
		a.deliver(al, true, al.startsAt)
	default:
		al.cleared = time.Time{}
		if !r.now.Before(al.repeat) {
			al.repeat = r.now.Add(repeatEvery)
			a.deliver(al, true, al.startsAt)
		}
	}
}

// watchdogEvery is how often Alertmanager repeats the Watchdog alert.
const watchdogEvery = time.Minute

// watchdog sends the Watchdog alert, which always fires, in the same way as other notifications. A failed delivery is not
// repeated, because the next one follows within a minute.
func (r *run) watchdog() {
	r.after(watchdogEvery, r.watchdog)
	if r.is(opMute, "") || r.is(opLose, "") {
		return
	}
	d := r.between(20*time.Millisecond, 300*time.Millisecond)
	if r.is(opLate, "") {
		d = r.between(time.Second, 40*time.Second)
	}
	r.after(d, func() {
		if !r.keepsUp() || r.deliveriesFail() {
			return
		}
		r.handle(incident.Notified{At: incident.At(r.now), Alerts: []incident.NotifiedAlert{
			{Firing: true, Labels: map[string]string{"alertname": "Watchdog", "hypervigil": "watchdog", "severity": "none"}},
		}})
	})
}

// deliver sends a notification, which may be lost, late, duplicated, or accepted only at a later attempt.
func (a *alerts) deliver(al *alert, firing bool, startsAt time.Time) {
	r := a.run
	r.happened = true
	if r.is(opLose, "") {
		r.result.count(eventsTable, "notification lost")
		return
	}
	times := 1
	if r.is(opDouble, "") {
		times = 2
	}
	for range times {
		d := r.between(20*time.Millisecond, 300*time.Millisecond)
		if r.is(opLate, "") {
			d = r.between(time.Second, 40*time.Second)
		}
		r.after(d, func() { a.arrive(al, firing, startsAt) })
	}
}

// arrive is the receiver's webhook: it answers once the resulting records are on disk. What it did not accept is sent again.
func (a *alerts) arrive(al *alert, firing bool, startsAt time.Time) {
	r := a.run
	again := func() { r.after(retryAfter, func() { a.arrive(al, firing, startsAt) }) }
	n := incident.Notified{At: incident.At(r.now), Alerts: []incident.NotifiedAlert{
		{Firing: firing, Labels: al.labels(), StartsAt: startsAt, Fingerprint: al.Subject.String()},
	}}
	if !r.keepsUp() || r.deliveriesFail() {
		if !r.standIn(n) {
			again()
		}
		return
	}
	r.result.count(eventsTable, "notification")
	r.trace.add(r.now, "notified: %s firing %t since %.3fs", al.Subject, firing, startsAt.Sub(epoch).Seconds())
	r.handle(n)
	if !r.keepsUp() {
		again()
	}
}

// reconcile reads all active alerts, as the receiver does after its start.
func (r *run) reconcile() {
	if r.is(opAMDown, "") || r.is(opCut, "") {
		return
	}
	n := incident.Notified{At: incident.At(r.now)}
	for _, al := range r.alerts.list {
		if !al.startsAt.IsZero() && !r.is(opSilence, al.Name) {
			n.Alerts = append(n.Alerts, incident.NotifiedAlert{
				Firing: true, Labels: al.labels(), StartsAt: al.startsAt,
				Fingerprint: al.Subject.String(),
			})
		}
	}
	r.handle(n)
}

// active is since when an alert with these labels has been active; zero if there is none.
func (a *alerts) active(labels map[string]string) time.Time {
	for _, al := range a.list {
		if al.startsAt.IsZero() {
			continue
		}
		sameSubject := al.Name == labels["vm"] && al.Instance == cmp.Or(labels["service"], labels["sql_instance"])
		if sameSubject && string(al.Fault) == labels["fault"] {
			return al.startsAt
		}
	}
	return time.Time{}
}
