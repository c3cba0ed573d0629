package evidence

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/platform/display"
)

// Bundle has the diagnostics that were read right before a rung, because the rung destroys them: they show later why SQL
// Server had failed. It contains figures, states and the text of events, but no statement of a session and no credential.
type Bundle struct {
	VM       VM        `json:"target"`
	Incident string    `json:"incident"`
	Number   int       `json:"number"` // that of the plan's first action
	Rung     string    `json:"rung"`
	Started  time.Time `json:"started"`
	Finished time.Time `json:"finished"`
	// Instances are those that the rung ends.
	Instances map[string]InstanceDiagnostics `json:"instances"`
	// Host is the VM according to its host, Disks are the virtual disks of that host, the busiest first.
	Host  Reading[wmi.VirtualMachine] `json:"host"`
	Disks Reading[[]Disk]             `json:"disks"`
	// GuestEvents are those of the services in the guest's System log, ServerEvents those of SQL Server in its Application
	// log, and ClusterEvents those of the failover cluster in the host's System log; newest first.
	GuestEvents   Reading[[]wmi.Event] `json:"guest_events"`
	ServerEvents  Reading[[]wmi.Event] `json:"server_events"`
	ClusterEvents Reading[[]wmi.Event] `json:"cluster_events"`
	// Sampled are the newest background readings, each with its time.
	Sampled VMStats `json:"sampled"`
	// Cut lists what was shortened because of the size limit.
	Cut []string `json:"cut,omitempty"`
}

// InstanceDiagnostics is what an instance of SQL Server reports about itself.
type InstanceDiagnostics struct {
	// Diagnostics is the last report of sp_server_diagnostics. It may be old, because a SQL Server that hangs reports no
	// more; its time is that of its arrival.
	Diagnostics Reading[[]Component] `json:"diagnostics"`
	Waits       Reading[[]Wait]      `json:"waits"` // since the instance's start, the longest first
	Sessions    Reading[Sessions]    `json:"sessions"`
	Work        Reading[Work]        `json:"work"`
}

// Component is one component of sp_server_diagnostics.
type Component struct {
	Name      string             `json:"name"`
	State     int64              `json:"state"`                // 0 unknown, 1 clean, 2 warning, 3 error
	ErrorSets int                `json:"error_sets,omitempty"` // in a row
	Figures   map[string]float64 `json:"figures,omitempty"`
}

// Wait is how long sessions have waited for one thing since the instance's start.
type Wait struct {
	Type  string        `json:"type"`
	Tasks int64         `json:"tasks"`
	Time  time.Duration `json:"time_ns"`
}

// Sessions are blocked sessions and open transactions of users.
type Sessions struct {
	Blocked           int           `json:"blocked"`
	LongestBlocked    time.Duration `json:"longest_blocked_ns"`
	Transactions      int           `json:"transactions"`
	OldestTransaction time.Duration `json:"oldest_transaction_ns"`
}

// Disk is a virtual disk of a host. Its name is derived from the file's path.
type Disk struct {
	Name   string `json:"name"`
	Errors uint64 `json:"errors"` // since it was opened
	Queue  uint64 `json:"queue"`
}

// MaxBundle is the size limit of the JSON, in bytes: with a few hundred incidents a day the ledger grows by about 10 MiB.
const MaxBundle = 64 << 10

// The limits for the parts.
const (
	maxWaits     = 40
	maxDisks     = 64
	maxEvents    = 30
	maxString    = 300 // bytes of one string of an event
	maxStrings   = 8
	maxFigures   = 80
	maxInstances = 8
)

// Bounded is the bundle within its size limit. It does not modify anything that it shares with b.
func (b Bundle) Bounded() Bundle {
	b.Cut = nil
	cut := func(what string) {
		if !slices.Contains(b.Cut, what) {
			b.Cut = append(b.Cut, what)
		}
	}
	instances := map[string]InstanceDiagnostics{}
	for _, name := range slices.Sorted(maps.Keys(b.Instances)) {
		if len(instances) == maxInstances {
			cut("instances")
			break
		}
		s := b.Instances[name]
		s.Waits.Value = slices.SortedFunc(slices.Values(s.Waits.Value), func(a, b Wait) int {
			return cmp.Or(cmp.Compare(b.Time, a.Time), cmp.Compare(a.Type, b.Type))
		})
		s.Waits.Value = head(s.Waits.Value, maxWaits, func() { cut("waits") })
		s.Diagnostics.Value = slices.Clone(s.Diagnostics.Value)
		for n, c := range s.Diagnostics.Value {
			if len(c.Figures) <= maxFigures {
				continue
			}
			cut("diagnostics")
			kept := map[string]float64{}
			for _, f := range slices.Sorted(maps.Keys(c.Figures))[:maxFigures] {
				kept[f] = c.Figures[f]
			}
			s.Diagnostics.Value[n].Figures = kept
		}
		instances[name] = s
	}
	b.Instances = instances
	b.Disks.Value = slices.SortedFunc(slices.Values(b.Disks.Value), func(a, b Disk) int {
		return cmp.Or(cmp.Compare(b.Queue, a.Queue), cmp.Compare(b.Errors, a.Errors), cmp.Compare(a.Name, b.Name))
	})
	b.Disks.Value = head(b.Disks.Value, maxDisks, func() { cut("disks") })
	b.GuestEvents.Value = shortened(b.GuestEvents.Value, func() { cut("guest_events") })
	b.ServerEvents.Value = shortened(b.ServerEvents.Value, func() { cut("server_events") })
	b.ClusterEvents.Value = shortened(b.ClusterEvents.Value, func() { cut("cluster_events") })
	// This may still be too large, because names can have any length. The least useful part goes first.
	for _, drop := range []struct {
		what string
		do   func()
	}{
		{"cluster_events", func() { b.ClusterEvents.Value = nil }},
		{"disks", func() { b.Disks.Value = nil }},
		{"guest_events", func() { b.GuestEvents.Value = nil }},
		{"server_events", func() { b.ServerEvents.Value = nil }},
		{"instances", func() { b.Instances = map[string]InstanceDiagnostics{} }},
	} {
		if b.size() <= MaxBundle {
			break
		}
		drop.do()
		cut(drop.what)
	}
	return b
}

func (b Bundle) size() int {
	j, err := json.Marshal(b)
	if err != nil {
		return 2 * MaxBundle // a number that JSON does not have: removed with its part
	}
	return len(j)
}

// Missing lists what could not be read, each with its reason, in a fixed order. What has the same reason stands together.
func (b Bundle) Missing() []string {
	var whats, whys []string
	note := func(what string, known bool, failure dial.Reason) {
		if known {
			return
		}
		why := failure.Describe()
		if failure == "" {
			why = "not read"
		}
		last := len(whys) - 1
		if last >= 0 && whys[last] == why {
			whats[last] += ", " + what
			return
		}
		whats = append(whats, what)
		whys = append(whys, why)
	}
	for _, name := range slices.Sorted(maps.Keys(b.Instances)) {
		s := b.Instances[name]
		note("health report of "+name, s.Diagnostics.Known(), s.Diagnostics.Failure)
		note("waits of "+name, s.Waits.Known(), s.Waits.Failure)
		note("sessions of "+name, s.Sessions.Known(), s.Sessions.Failure)
		note("transactions of "+name, s.Work.Known(), s.Work.Failure)
	}
	note("VM on its host", b.Host.Known(), b.Host.Failure)
	note("virtual disks", b.Disks.Known(), b.Disks.Failure)
	note("events of Windows services", b.GuestEvents.Known(), b.GuestEvents.Failure)
	note("events of SQL Server", b.ServerEvents.Known(), b.ServerEvents.Failure)
	note("events of the cluster", b.ClusterEvents.Known(), b.ClusterEvents.Failure)
	for n := range whats {
		whats[n] += " (" + whys[n] + ")"
	}
	return whats
}

func head[T any](list []T, maximum int, cut func()) []T {
	if len(list) <= maximum {
		return list
	}
	cut()
	return list[:maximum:maximum]
}

// shortened returns the newest events with shortened strings, without their raw data.
func shortened(events []wmi.Event, cut func()) []wmi.Event {
	events = slices.SortedStableFunc(slices.Values(events), func(a, b wmi.Event) int { return b.At.Compare(a.At) })
	events = head(events, maxEvents, cut)
	for n := range events {
		e := &events[n]
		e.Data = nil
		e.Strings = slices.Clone(head(e.Strings, maxStrings, cut))
		for m, s := range e.Strings {
			if len(s) > maxString {
				e.Strings[m] = display.Cut(s, maxString)
				cut()
			}
		}
	}
	return events
}
