// Package gateway answers the receiver's queries from a simulated cluster, and carries out its commands there. It does what
// internal/gateway does with real servers. The random simulation and the tests of internal/recovery/incident share it.
//
//	w := gateway.New(m, cfg)
//	snapshot := w.Read(query, m.Now())
//
// The time is that of the model. A Fake is not safe for concurrent use.
package gateway

import (
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// Fake is a simulated cluster as the receiver sees it.
type Fake struct {
	needed []Reply // by the machines, for the newest turn

	Model  *model.Model
	Config *config.Config // of the receiver

	// Alerted is since when Alertmanager has an alert with these labels; zero if it has none.
	Alerted    func(labels map[string]string) time.Time
	Self       map[string]evidence.Self  // parts of Hypervigil that run in a VM, by VM
	Controlled map[string]evidence.Login // VMs whose SQL Servers belong to a guest cluster or an availability group
	Elsewhere  bool                      // the nodes do not identify themselves as the lab
	Busy       bool                      // the clients of a SQL Server that hangs fill its accept queue
	// Rights are those of the operator accounts that are missing or unknown, by VM or node.
	Rights map[string]evidence.Rights
	// Delay is how long Windows needs for its next answer; nil if it answers at once.
	Delay func(evidence.Source) time.Duration

	backdated uint32 // a process; see Backdate
	logs      slowLogs
	reloaded  *config.Config // see Reload; nil before that

	outages    []outage                    // a few, which are asked for in every reading
	swapped    map[string]string           // by VM: the VM that its addresses lead to, during Swap
	owners     map[string]string           // by the newest sample, as in internal/gateway
	identified map[string]bool             // nodes that have identified themselves since the receiver's start
	databases  map[string]string           // shared by all instances; read-only
	streams    map[streamID]stream         // of diagnostics, by VM and instance, since the receiver's start
	filled     map[*model.Server]filling   // servers that accept no new logins
	sickSince  map[*model.Server]time.Time // when a component of a server went into error
	stalledAt  map[string]time.Time        // when the relay before a VM last began to stall
	strained   bool                        // a VM has lacked resources at least once
	strain     map[string][]strain         // when each VM began or ceased to
}

// New returns a cluster without outages, and a receiver that has not read anything yet.
func New(m *model.Model, c *config.Config) *Fake {
	return &Fake{
		Model: m, Config: c,
		swapped: map[string]string{}, owners: map[string]string{}, identified: map[string]bool{},
		databases: databaseStates(), streams: map[streamID]stream{}, filled: map[*model.Server]filling{},
		sickSince: map[*model.Server]time.Time{}, strain: map[string][]strain{}, stalledAt: map[string]time.Time{},
	}
}

// Disconnect closes the receiver's connections, as at its end.
func (f *Fake) Disconnect() {
	clear(f.identified)
	clear(f.streams)
	clear(f.logs.services)
}

// Connect opens the connections of a receiver that has been running since the given time.
func (f *Fake) Connect(since time.Time) {
	for _, n := range f.Model.Spec.Nodes {
		f.identified[n] = true
	}
	for _, v := range f.Model.VMs {
		for _, s := range v.Servers {
			f.streams[streamID{v.Name, s.Instance}] = stream{server: s, opened: since}
		}
	}
}
