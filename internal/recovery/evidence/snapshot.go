package evidence

import (
	"cmp"
	"iter"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
)

// Field is one thing that a snapshot can read.
type Field string

// Each fills the field of Snapshot with this name.
const (
	FieldAlert      Field = "alert"
	FieldLogin      Field = "login"
	FieldDatabases  Field = "databases" // with FieldLogin: also the states of the databases
	FieldService    Field = "service"
	FieldDependents Field = "dependents"
	FieldProcess    Field = "process"
	FieldEvents     Field = "events"
	FieldGuest      Field = "guest"
	FieldHost       Field = "host"
	FieldViews      Field = "views"
	FieldStormCheck Field = "sweep"
	FieldActivity   Field = "activity"
	FieldDumps      Field = "dumps"
	FieldSetup      Field = "setup"
	FieldSiblings   Field = "siblings"
	FieldUplinks    Field = "uplinks" // those of the owner
	FieldMonitoring Field = "monitoring"
	FieldPlacement  Field = "placement" // only before a move, because it reads a lot
	FieldJob        Field = "job"
	FieldMigrated   Field = "migrated" // progress of a move, according to the owner
	// FieldStartErrors is read if a service did not start: an event log may take seconds.
	FieldStartErrors Field = "start_errors"
	// FieldStopEvents is read if a service has stopped.
	FieldStopEvents Field = "stop_words"
	// FieldDiagnostics is the newest health report of the instance.
	FieldDiagnostics Field = "diagnostics"
	// FieldLoads is the load of hosts: performance counters, which may take seconds.
	FieldLoads Field = "loads"
	// FieldRecovery is read before a rung that ends a service's process.
	FieldRecovery Field = "recovery"
	// FieldGuestHost is read if another copy of the VM may run on a standalone host.
	FieldGuestHost Field = "guest_host"
	// FieldGuestGroups is read if a stopped instance with availability groups may be started.
	FieldGuestGroups Field = "guest_groups"
	FieldSelf        Field = "own" // which parts of Hypervigil run in the VM
	// FieldRequired is read before a service other than SQL Server is started.
	FieldRequired Field = "required"
	// FieldRights is read for a MachineReadiness: in the guest or, with Query.Via, on that node.
	FieldRights Field = "rights"
	// FieldWitness is read about a hang. FieldSiblingWitnesses is the same for the other instances, and needs FieldSiblings.
	FieldWitness          Field = "witness"
	FieldSiblingWitnesses Field = "sibling_witnesses"
	// FieldCopies is read in place of FieldViews for a VM on standalone hosts (Within).
	FieldCopies Field = "copies"
)

// StillReading is the Detail of a reading of an event log that goes on in the background.
const StillReading = "still being read"

// InProgress reports whether a reading goes on in the background. The ledger and recordings keep only the Detail to show that.
func InProgress[T any](r Reading[T]) bool { return r.Detail == StillReading }

// Snapshot is everything that was read about a VM (and one instance) in parallel. A field whose At is zero was not read in this
// snapshot.
type Snapshot struct {
	Started  time.Time `json:"started"`
	Finished time.Time `json:"finished"`

	Alert Reading[Alert] `json:"alert"`
	Login Reading[Login] `json:"login"`
	// Service is SQL Server's own service; Dependents are the services that depend on it, running or not.
	Service    Reading[wmi.Service]   `json:"service"`
	Dependents Reading[[]wmi.Service] `json:"dependents"`
	// Process is the service's process, or that of the plan. PID 0 in a known reading means that there is none.
	Process Reading[wmi.Process] `json:"process"`
	// Events are the guest's System events 7031, 7034 and 7036 about the service, newest first. A slow log answers in a later
	// snapshot than the one that asked.
	Events Reading[[]wmi.Event] `json:"events"`
	// DependentEvents are the same for the services of Query.Dependents, by name, if Events is known.
	DependentEvents map[string][]wmi.Event `json:"dependent_events,omitempty"`
	// Stop is why the service is stopped. It is read with Events, if neither the exit code nor the start mode says that.
	Stop Reading[wmi.Stop] `json:"stop,omitzero"`

	Guest      Reading[wmi.GuestIdentity]   `json:"guest"`
	Host       Reading[wmi.VirtualMachine]  `json:"host"`  // the VM according to its host
	Views      map[string]Reading[wmi.View] `json:"views"` // each configured node's view of the cluster
	StormCheck Reading[StormCheck]          `json:"sweep"`
	// Activity is what the host is doing with the VM, Dumps are the guest's processes SqlDumper.exe, and Siblings are the
	// logins of the VM's other instances. They are read if the rung could interrupt what they show.
	Activity Reading[wmi.Activity]     `json:"activity,omitzero"`
	Dumps    Reading[[]wmi.Process]    `json:"dumps,omitzero"`
	Siblings map[string]Reading[Login] `json:"siblings,omitempty"`
	// Setup are the guest's processes of SQL Server's setup.
	Setup Reading[[]wmi.Process] `json:"setup,omitzero"`
	// SiblingDiagnostics are the Diagnostics of the other instances that accept no login.
	SiblingDiagnostics map[string]Reading[Diagnostics] `json:"sibling_diagnostics,omitempty"`
	// Uplinks are the owner's physical network adapters.
	Uplinks Reading[[]wmi.Uplink] `json:"uplinks,omitzero"`
	// Monitoring is whether the cluster monitors the guest's heartbeat.
	Monitoring Reading[wmi.HeartbeatMonitoring] `json:"monitoring,omitzero"`
	// Placement is where the group may run.
	Placement Reading[Placement] `json:"placement,omitzero"`
	Job       Reading[wmi.Job]   `json:"job,omitzero"` // the job that a command has started on a host
	// Migrated is the progress of a live migration in percent.
	Migrated Reading[uint16] `json:"migrated,omitzero"`
	// StopEvents are SQL Server's own events about a wanted stop, newest first. They may arrive in a later snapshot than the one
	// that asked.
	StopEvents Reading[[]wmi.Event] `json:"stop_words,omitzero"`
	// StartErrors are the events about a service that did not start, newest first.
	StartErrors Reading[[]wmi.Event] `json:"start_errors,omitzero"`
	// Recovery is what the guest does by itself when the service's process ends; none: nothing.
	Recovery Reading[[]wmi.RecoveryAction] `json:"recovery,omitzero"`
	// RecoveryDelays are how long Windows waits before each of these actions.
	RecoveryDelays []time.Duration `json:"recovery_delays_ns,omitempty"`
	// GuestHost is the Hyper-V host according to the guest; empty if that knows none.
	GuestHost Reading[string] `json:"guest_host,omitzero"`
	// GuestGroups are the groups of the cluster to which the guest itself belongs, with those of its availability groups.
	GuestGroups Reading[[]wmi.Group] `json:"guest_groups,omitzero"`
	// Diagnostics is the newest health report of SQL Server on an open connection.
	Diagnostics Reading[Diagnostics] `json:"diagnostics,omitzero"`
	// Loads is the load of hosts, by node.
	Loads map[string]Reading[Load] `json:"loads,omitempty"`
	// Self is the part of Hypervigil that runs in the VM.
	Self Reading[Self] `json:"own,omitzero"`
	// Required are the services of Query.Required.
	Required Reading[[]wmi.Service] `json:"required,omitzero"`
	// Rights are those of the operator account.
	Rights Reading[Rights] `json:"rights,omitzero"`
	// Witness is what the guest reports about a hang. SiblingWitnesses are those of the other instances that accept no login.
	Witness          Reading[Witness]            `json:"witness,omitzero"`
	SiblingWitnesses map[string]Reading[Witness] `json:"sibling_witnesses,omitempty"`
	// Copies is what each standalone host has of the VM.
	Copies HostLists `json:"copies,omitempty"`
	// ProcessSeen is for how long the incident has seen this Process, by the receiver's clock. Only a machine without a host has it.
	ProcessSeen time.Duration `json:"process_seen_ns,omitempty"`
}

// KnownViews yields the known views, ordered by node: map order must decide nothing.
func (s *Snapshot) KnownViews() iter.Seq[Reading[wmi.View]] {
	return func(yield func(Reading[wmi.View]) bool) {
		nodes := make([]string, 0, 8) // enough for most clusters without an allocation: every guard calls this
		for node := range s.Views {
			nodes = append(nodes, node)
		}
		slices.Sort(nodes)
		for _, node := range nodes {
			if v := s.Views[node]; v.Known() && !yield(v) {
				return
			}
		}
	}
}

// Group finds a cluster group in the first known view that shows it. That view is returned as well.
func (s *Snapshot) Group(name string) (g wmi.Group, view wmi.View, ok bool) {
	for v := range s.KnownViews() {
		if g, ok := v.Value.Group(name); ok {
			return g, v.Value, true
		}
	}
	return wmi.Group{}, wmi.View{}, false
}

// Unique joins lists of fields into one sorted list without duplicates.
func Unique(lists ...[]Field) []Field {
	all := make([]Field, 0, 16) // enough for most decisions
	for _, list := range lists {
		for _, f := range list {
			// The guards need much the same readings, so dropping duplicates first leaves little to sort.
			if !slices.Contains(all, f) {
				all = append(all, f)
			}
		}
	}
	slices.Sort(all)
	return all
}

// fieldIndexes has, for each Field, the positions of the struct fields of Snapshot that it fills. A Field fills the one that has its name
// in JSON. A few fill a second one.
var fieldIndexes = func() map[Field][]int {
	filledWith := map[string]Field{
		"dependent_events":    FieldEvents,
		"process_seen_ns":     FieldProcess,
		"stop":                FieldEvents,
		"sibling_diagnostics": FieldSiblings,
		"recovery_delays_ns":  FieldRecovery,
	}
	indexes := map[Field][]int{}
	snapshot := reflect.TypeFor[Snapshot]()
	for n := range snapshot.NumField() {
		jsonName, _, _ := strings.Cut(snapshot.Field(n).Tag.Get("json"), ",")
		field := cmp.Or(filledWith[jsonName], Field(jsonName))
		indexes[field] = append(indexes[field], n)
	}
	return indexes
}()

// copyReadings replaces some readings with those of another snapshot.
func (s *Snapshot) copyReadings(source *Snapshot, fields []Field) {
	from := reflect.ValueOf(source).Elem()
	to := reflect.ValueOf(s).Elem()
	for _, field := range fields {
		for _, n := range fieldIndexes[field] {
			to.Field(n).Set(from.Field(n))
		}
	}
}

// Only is the snapshot with only these readings, as if the others had not been made. Tests show a guard only what it declares,
// because a forgotten declaration can make a guard weaker.
func (s *Snapshot) Only(parts []Field) *Snapshot {
	reduced := &Snapshot{Started: s.Started, Finished: s.Finished}
	reduced.copyReadings(s, parts)
	return reduced
}
