// Package history is the availability history: each change of health of each SQL Server and service, and a short record of each outage and
// incident. It is for people. No decision depends on it, and it is not part of incident.State.
//
// A Recorder looks at the receiver's states and returns what has to be written to the ledger. A Book is what was written:
//
//	days := book.Days(subject, from, to, zone)
//	ratio, known := book.Totals(subject, from, to).Availability()
//
// The package is pure. The metrics that "hypervigil serve" keeps are something else (internal/standalone/history).
package history

import (
	"cmp"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
)

// State is the health of a subject.
type State string

// The states. Only Up and Down count for the availability.
const (
	Up          State = "up"
	Down        State = "down"
	Stopped     State = "stopped"     // on purpose
	Maintenance State = "maintenance" // not up during maintenance
	Unknown     State = "unknown"     // Hypervigil could not see it
	NotRunning  State = "not_running" // unknown, because Hypervigil did not run
	Unrecorded  State = "unrecorded"  // before the history began, or while the configuration did not have the subject
	Mixed       State = "mixed"       // so many changes on one day that only their totals are kept
)

// Subject is a SQL Server or another service.
type Subject struct {
	Cluster string `json:"cluster"`
	VM      string `json:"vm"`
	Name    string `json:"name"` // of the instance or the service
	Service bool   `json:"service,omitempty"`
}

// SubjectsOf lists the SQL Servers of a VM, and then its other services.
func SubjectsOf(cluster string, vm *config.VirtualMachine) []Subject {
	list := make([]Subject, 0, len(vm.SQLServers)+len(vm.Services))
	for _, q := range vm.SQLServers {
		list = append(list, Subject{Cluster: cluster, VM: vm.Name, Name: q.Instance})
	}
	for _, s := range vm.Services {
		list = append(list, Subject{Cluster: cluster, VM: vm.Name, Name: s.Name, Service: true})
	}
	return list
}

// String is the name that people use: SQL01, SQL03\REPORTING, or W3SVC on WEB01.
func (s Subject) String() string {
	switch {
	case s.Service:
		return s.Name + " on " + s.VM
	case s.Name == "MSSQLSERVER":
		return s.VM
	}
	return s.VM + `\` + s.Name
}

// server is the SQL Server of an Agent. For any other service, it has the name of the VM.
func (s Subject) server() Subject {
	prefix, instance, _ := strings.Cut(s.Name, "$")
	if !strings.EqualFold(prefix, "SQLAgent") {
		instance = "MSSQLSERVER"
	}
	return Subject{Cluster: s.Cluster, VM: s.VM, Name: instance}
}

// ServerOfAgent returns the SQL Server of an Agent. isAgent is false for any other subject.
func (s Subject) ServerOfAgent() (server Subject, isAgent bool) {
	server = s.server()
	instance := config.SQLServer{Instance: server.Name}
	return server, s.Service && strings.EqualFold(instance.AgentServiceName(), s.Name)
}

// compare sorts by cluster, VM, kind and name. The kinds are compared in reverse, so that SQL Servers come before other services.
func (s Subject) compare(o Subject) int {
	return cmp.Or(cmp.Compare(s.Cluster, o.Cluster), cmp.Compare(s.VM, o.VM), cmp.Compare(o.kind(), s.kind()), cmp.Compare(s.Name, o.Name))
}

// Span is a time in one state.
type Span struct {
	From time.Time `json:"from"`
	// To is not stored: a span lasts until the next one.
	To    time.Time `json:"-"`
	State State     `json:"state"`
	// Totals are those of a Mixed span; nil otherwise.
	Totals *Totals `json:"totals,omitempty"`
}

// Totals is the time in each state.
type Totals struct {
	Up          time.Duration `json:"up_ns,omitempty"`
	Down        time.Duration `json:"down_ns,omitempty"`
	Stopped     time.Duration `json:"stopped_ns,omitempty"`
	Maintenance time.Duration `json:"maintenance_ns,omitempty"`
	Unknown     time.Duration `json:"unknown_ns,omitempty"`
	NotRunning  time.Duration `json:"not_running_ns,omitempty"`
	Unrecorded  time.Duration `json:"unrecorded_ns,omitempty"`
}

// Availability is the part of the counted time in which the subject was up, from 0 to 1. known is false if no time counts.
func (t Totals) Availability() (ratio float64, known bool) {
	if t.Up+t.Down == 0 {
		return 0, false
	}
	return float64(t.Up) / float64(t.Up+t.Down), true
}

// add adds the part of a span that lies in a period. Of a Mixed span, each state gets its share.
func (t *Totals) add(s Span, from, to time.Time) {
	d := earlier(s.To, to).Sub(later(s.From, from))
	if d <= 0 {
		return
	}
	switch s.State {
	case Up:
		t.Up += d
	case Down:
		t.Down += d
	case Stopped:
		t.Stopped += d
	case Maintenance:
		t.Maintenance += d
	case Unknown:
		t.Unknown += d
	case NotRunning:
		t.NotRunning += d
	case Unrecorded:
		t.Unrecorded += d
	case Mixed:
		share := func(of time.Duration) time.Duration {
			return time.Duration(float64(of) * (float64(d) / float64(s.To.Sub(s.From))))
		}
		t.Up += share(s.Totals.Up)
		t.Down += share(s.Totals.Down)
		t.Stopped += share(s.Totals.Stopped)
		t.Maintenance += share(s.Totals.Maintenance)
		t.Unknown += share(s.Totals.Unknown)
		t.NotRunning += share(s.Totals.NotRunning)
		t.Unrecorded += share(s.Totals.Unrecorded)
	}
}

// Day is one day of a strip. It has 23 or 25 hours if summer time begins or ends.
type Day struct {
	From time.Time // in the zone that was asked for
	Totals
}

// shownUnknown is how long the health must be unknown for a day to show it. Each restart of the receiver leaves a short gap.
const shownUnknown = 10 * time.Minute

// State is what a strip shows for the day: the most important of its states.
func (d Day) State() State {
	unknown := d.Unknown + d.NotRunning
	switch {
	case d.Down > 0:
		return Down
	case d.Stopped > 0:
		return Stopped
	case d.Maintenance > 0:
		return Maintenance
	case unknown >= shownUnknown, d.Up == 0 && unknown > 0:
		return Unknown
	case d.Up > 0:
		return Up
	}
	return Unrecorded
}

// Midnight is the beginning of the day of a time in a zone, so many days later.
func Midnight(t time.Time, zone *time.Location, days int) time.Time {
	y, m, d := t.In(zone).Date()
	at := time.Date(y, m, d+days, 0, 0, 0, 0, zone)
	if at.Hour() == 23 { // summer time began at midnight, as in Chile, and Date has chosen the day before
		return at.Add(time.Hour)
	}
	return at
}

func earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
