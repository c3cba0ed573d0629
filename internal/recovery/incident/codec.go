package incident

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
)

// kinds has one value of each type of event, by its name in recordings. Such a name never changes.
func kinds() map[string]Event {
	return map[string]Event{
		"Notified":     Notified{},
		"Sampled":      Sampled{},
		"Proved":       IdentityVerified{},
		"Sensed":       VMPolled{},
		"Looked":       ReadDone{},
		"Rehearsed":    DryRunDone{},
		"Commanded":    Commanded{},
		"Acknowledged": Acknowledged{},
		"Approved":     Approved{},
		"Requested":    Requested{},
		"Rejected":     Rejected{},
		"TakenOver":    TakenOver{},
		"HandedBack":   HandedBack{},
		"PauseSet":     PauseSet{},
		"Reloaded":     Reloaded{},
		"Ticked":       Ticked{},

		"ClusterPolled":   ClusterPolled{},
		"LeadHandedOver":  LeadHandedOver{},
		"SilenceChanged":  SilenceChanged{},
		"PasswordRetried": PasswordRetried{},

		"ClockJumped":    ClockJumped{},
		"ConnectionLost": ConnectionLost{},
		"CheckedEarly":   CheckedEarly{},

		"MaintenanceStarted": MaintenanceStarted{},
		"MaintenanceEnded":   MaintenanceEnded{},
		"Inspected":          Inspected{},
	}
}

// retired are the events of recordings of 0.1.0 that no longer exist. Each let the next step follow, which the time does today, so they are
// read as Ticked. They are not in kinds, where each type has one name: the name under which it is written.
var retired = []string{"PlanStored", "Kept", "ClaimLost"}

// kindOf is the name of an event's type in recordings.
func kindOf(e Event) (string, bool) {
	for name, k := range kinds() {
		if reflect.TypeOf(k) == reflect.TypeOf(e) {
			return name, true
		}
	}
	return "", false
}

// tagged is an event in its recorded form.
type tagged struct {
	Type  string          `json:"type"`
	At    time.Time       `json:"at"`
	Event json.RawMessage `json:"event"`
}

// MarshalEvent encodes an event: the name of its type, its time, and its other fields.
func MarshalEvent(e Event) ([]byte, error) {
	name, ok := kindOf(e)
	if !ok {
		return nil, fmt.Errorf("write event %T: it has no name in recordings", e)
	}
	body, err := json.Marshal(e) // its At has no exported fields
	if err != nil {
		return nil, fmt.Errorf("write event %s: %w", name, err)
	}
	return json.Marshal(tagged{name, e.at(), body})
}

// UnmarshalEvent is the reverse of MarshalEvent.
func UnmarshalEvent(b []byte) (Event, error) {
	var t tagged
	if err := json.Unmarshal(b, &t); err != nil {
		return nil, fmt.Errorf("read event: %w", err)
	}
	kind, ok := kinds()[t.Type]
	if slices.Contains(retired, t.Type) {
		kind = Ticked{}
		ok = true
	}
	if !ok {
		return nil, fmt.Errorf("read event: unknown type %q in this version", t.Type)
	}
	v := reflect.New(reflect.TypeOf(kind))
	if err := json.Unmarshal(t.Event, v.Interface()); err != nil {
		return nil, fmt.Errorf("read event %s: %w", t.Type, err)
	}
	v.Elem().FieldByName("At").Set(reflect.ValueOf(At(t.At)))
	return v.Elem().Interface().(Event), nil
}

// Slim is the event without what decides nothing about an incident, because a large cluster's views would fill a recording. Step decides
// the same with it. This remains:
//   - of a sample, the one view that counts, with the groups of the inventory
//   - of the views of a snapshot, the incident's group
//   - of a readiness check or a poll of a cluster, no reading
func Slim(s State, e Event) Event {
	switch e := e.(type) {
	case DryRunDone:
		e.Snapshots = nil
		e.Trials = nil
		return e
	case ReadDone:
		i, _ := s.Incidents.Get(e.Incident)
		if vm, ok := s.inventory(i.VM); ok && e.Snapshot != nil {
			e.Snapshot = trimmed(e.Snapshot, vm.GroupName())
		}
		return e
	case Sampled:
		return slimSample(s, e)
	case ClusterPolled:
		e.Stats = evidence.ClusterStats{}
		return e
	}
	return e
}

func slimSample(s State, sampled Sampled) Event {
	if sampled.spoiled() {
		return Ticked{sampled.At}
	}
	all := sampled.Views
	st := stepper{s: s}
	view, trusted := st.trusted(sampled)
	sampled.Views = nil
	if trusted {
		view.Resources = nil
		view.Groups = slices.DeleteFunc(slices.Clone(view.Groups), func(g wmi.Group) bool {
			return len(s.groups[group{sampled.Cluster, g.Name}]) == 0
		})
		sampled.Views = map[string]evidence.Reading[wmi.View]{}
		for node, r := range all {
			if r.Known() && r.Value.By == view.By {
				r.Value = view
				sampled.Views[node] = r
				break
			}
		}
	}
	return sampled
}

// snapshot is a complete State, including what the ledger does not keep. The audit record (G30), the results of readiness
// checks and declined requests are left out, because no decision depends on them.
type snapshot struct {
	Config    *config.Config             `json:"config"`
	Started   time.Time                  `json:"started"`
	Clusters  map[string]clusterSnapshot `json:"clusters"`
	VMs       []vmSnapshot               `json:"vms"`
	Incidents []incidentSnapshot         `json:"incidents"`
	Pauses    map[string]guard.Pause     `json:"pauses"`
	Received  time.Time                  `json:"heard,omitzero"`
	Silent    bool                       `json:"silent,omitempty"`
	Epoch     uint64                     `json:"epoch,omitempty"`
	Queries   uint64                     `json:"asks"`
	Wake      time.Time                  `json:"wake,omitzero"`
	Jumps     Jumps                      `json:"jumps,omitzero"`
	Lapsed    []guard.Pause              `json:"lapsed,omitempty"`

	Maintenances   []maintenanceSnapshot `json:"maintenances,omitempty"`
	MaintenanceDue time.Time             `json:"maintenance_due,omitzero"`
}

type maintenanceSnapshot struct {
	Maintenance Maintenance          `json:"maintenance"`
	After       map[string]Inspected `json:"after,omitempty"`
}

type clusterSnapshot struct {
	Cluster Cluster                `json:"cluster"`
	Samples int                    `json:"samples"`
	Lab     evidence.Reading[bool] `json:"lab"`
}

type vmSnapshot struct {
	ID        evidence.VM      `json:"id"`
	VM        VM               `json:"vm"`
	Vitals    evidence.VMStats `json:"vitals"`
	Readiness Readiness        `json:"rescue"`
	Early     map[string]early `json:"early,omitempty"`

	Answers map[string]Answer `json:"answers,omitempty"`
}

type incidentSnapshot struct {
	Incident Incident `json:"incident"`
	Recorded int64    `json:"recorded,omitempty"`
}

// Snapshot encodes a state, so that Resume can continue exactly there.
func Snapshot(s State) ([]byte, error) {
	out := snapshot{
		Config:         s.Config,
		Started:        s.Started,
		Clusters:       map[string]clusterSnapshot{},
		Pauses:         s.Pauses,
		Received:       s.LastWatchdog,
		Silent:         s.WatchdogMissing,
		Epoch:          s.Epoch,
		Queries:        s.Queries,
		Wake:           s.wake,
		MaintenanceDue: s.maintenanceDue,
		Jumps:          s.Jumps,
		Lapsed:         s.lapsed,
	}
	for _, m := range s.Maintenances {
		out.Maintenances = append(out.Maintenances, maintenanceSnapshot{*m, m.after})
	}
	for name, c := range s.Clusters {
		out.Clusters[name] = clusterSnapshot{c, c.Samples, c.Lab}
	}
	for id, vm := range s.VMs.All() {
		vm.Readiness.Rungs = nil
		out.VMs = append(out.VMs, vmSnapshot{id, vm, vm.VMStats, vm.Readiness, vm.early, vm.Answers})
	}
	for i := range s.Incidents.All() {
		out.Incidents = append(out.Incidents, incidentSnapshot{i, i.recorded})
	}
	b, err := json.Marshal(out)
	if err != nil {
		return nil, fmt.Errorf("write state: %w", err)
	}
	return b, nil
}

// Resume restores a state from a snapshot, with the snapshot's configuration or, if cfg is not nil, with that one.
func Resume(b []byte, cfg *config.Config) (State, error) {
	var in snapshot
	if err := json.Unmarshal(b, &in); err != nil {
		return State{}, fmt.Errorf("read state: %w", err)
	}
	if cfg == nil {
		cfg = in.Config
	} else if len(cfg.Receiver.MaintenanceWindows) > 0 {
		in.MaintenanceDue = in.Started // the windows may differ from those of the snapshot
	}
	s := State{
		Started:         in.Started,
		Clusters:        map[string]Cluster{},
		Pauses:          map[string]guard.Pause{},
		LastWatchdog:    in.Received,
		WatchdogMissing: in.Silent,
		Epoch:           in.Epoch,
		Queries:         in.Queries,
		wake:            in.Wake,
		maintenanceDue:  in.MaintenanceDue,
		Jumps:           in.Jumps,
		lapsed:          in.Lapsed,
	}
	for _, m := range in.Maintenances {
		m.Maintenance.after = m.After
		s.setMaintenance(m.Maintenance)
	}
	for id, p := range in.Pauses {
		s.Pauses[id] = p
	}
	for name, c := range in.Clusters {
		cluster := c.Cluster
		cluster.Samples = c.Samples
		cluster.Lab = c.Lab
		s.Clusters[name] = cluster
	}
	for _, v := range in.VMs {
		vm := v.VM
		vm.VMStats = v.Vitals
		vm.Readiness = v.Readiness
		vm.early = v.Early
		vm.Answers = v.Answers
		s.VMs = s.VMs.With(v.ID, vm)
	}
	for _, i := range in.Incidents {
		i.Incident.recorded = i.Recorded
		s.Incidents = s.Incidents.With(i.Incident)
	}
	return s.configured(cfg), nil
}
