package incident

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
)

// snapshot is a complete State, including what the ledger does not keep. The audit record (G30), the results of readiness
// checks and declined requests are left out, because no decision depends on them. It is unrelated to evidence.Snapshot, which holds the
// readings for one incident.
type snapshot struct {
	Config          *config.Config             `json:"config"`
	Started         time.Time                  `json:"started"`
	Clusters        map[string]clusterSnapshot `json:"clusters"`
	VMs             []vmSnapshot               `json:"vms"`
	Incidents       []incidentSnapshot         `json:"incidents"`
	Pauses          map[string]guard.Pause     `json:"pauses"`
	LastWatchdog    time.Time                  `json:"heard,omitzero"`
	WatchdogMissing bool                       `json:"silent,omitempty"`
	Epoch           uint64                     `json:"epoch,omitempty"`
	Queries         uint64                     `json:"asks"`
	Wake            time.Time                  `json:"wake,omitzero"`
	Jumps           Jumps                      `json:"jumps,omitzero"`
	Lapsed          []guard.Pause              `json:"lapsed,omitempty"`

	Maintenances   []maintenanceSnapshot `json:"maintenances,omitempty"`
	MaintenanceDue time.Time             `json:"maintenance_due,omitzero"`
}

// maintenanceSnapshot is a Maintenance, and what its own JSON leaves out.
type maintenanceSnapshot struct {
	Maintenance Maintenance          `json:"maintenance"`
	After       map[string]Inspected `json:"after,omitempty"`
}

// clusterSnapshot is a Cluster, and what its own JSON leaves out.
type clusterSnapshot struct {
	Cluster Cluster                `json:"cluster"`
	Samples int                    `json:"samples"`
	Lab     evidence.Reading[bool] `json:"lab"`

	StormVMs []string            `json:"storm_vms,omitempty"`
	Listings int                 `json:"listings,omitempty"`
	RanTwice map[string][]string `json:"ran_twice,omitempty"`
	AloneOn  map[string]string   `json:"alone_on,omitempty"`
}

// vmSnapshot is a VM, and what its own JSON leaves out.
type vmSnapshot struct {
	ID        evidence.VM      `json:"id"`
	VM        VM               `json:"vm"`
	VMStats   evidence.VMStats `json:"vitals"`
	Readiness Readiness        `json:"rescue"`
	Early     map[string]early `json:"early,omitempty"`

	Answers map[string]Answer `json:"answers,omitempty"`
}

// incidentSnapshot is an Incident, and what its own JSON leaves out.
type incidentSnapshot struct {
	Incident Incident `json:"incident"`
	Recorded int64    `json:"recorded,omitempty"`
}

// Snapshot encodes a state, so that Resume can continue exactly there.
func Snapshot(s State) ([]byte, error) {
	out := snapshot{
		Config:          s.Config,
		Started:         s.Started,
		Clusters:        map[string]clusterSnapshot{},
		Pauses:          s.Pauses,
		LastWatchdog:    s.LastWatchdog,
		WatchdogMissing: s.WatchdogMissing,
		Epoch:           s.Epoch,
		Queries:         s.Queries,
		Wake:            s.wake,
		MaintenanceDue:  s.maintenanceDue,
		Jumps:           s.Jumps,
		Lapsed:          s.lapsed,
	}
	for _, m := range s.Maintenances {
		out.Maintenances = append(out.Maintenances, maintenanceSnapshot{Maintenance: *m, After: m.after})
	}
	for name, c := range s.Clusters {
		out.Clusters[name] = clusterSnapshot{
			Cluster: c, Samples: c.Samples, Lab: c.Lab, StormVMs: c.stormVMs, Listings: c.listings, RanTwice: c.ranTwice,
			AloneOn: c.aloneOn,
		}
	}
	for id, vm := range s.VMs.All() {
		vm.Readiness.Rungs = nil // vm is a copy, so the state keeps its results
		out.VMs = append(out.VMs, vmSnapshot{
			ID: id, VM: vm, VMStats: vm.VMStats, Readiness: vm.Readiness, Early: vm.early, Answers: vm.Answers,
		})
	}
	for i := range s.Incidents.All() {
		out.Incidents = append(out.Incidents, incidentSnapshot{Incident: i, Recorded: i.recorded})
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
		Config:          cfg,
		Started:         in.Started,
		Clusters:        map[string]Cluster{},
		Pauses:          map[string]guard.Pause{},
		LastWatchdog:    in.LastWatchdog,
		WatchdogMissing: in.WatchdogMissing,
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
		cluster.stormVMs = c.StormVMs
		cluster.Samples = c.Samples
		cluster.listings = c.Listings
		cluster.ranTwice = c.RanTwice
		cluster.aloneOn = c.AloneOn
		cluster.Lab = c.Lab
		s.Clusters[name] = cluster
	}
	for _, v := range in.VMs {
		vm := v.VM
		vm.VMStats = v.VMStats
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
