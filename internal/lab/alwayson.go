package lab

import (
	"crypto/sha256"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/sqlengine"
)

// alwaysOn returns the availability groups of an instance and their cluster; nil for none. learn.microsoft.com documents the numbers on the
// pages of the views, such as sys.dm_hadr_availability_replica_states.
func alwaysOn(m *model.Model, self string) *sqlengine.Hadr {
	var h *sqlengine.Hadr
	for _, g := range m.AvailabilityGroups {
		if !slices.Contains(g.Replicas, self) {
			continue
		}
		if h == nil {
			h = &sqlengine.Hadr{}
		}
		h.Groups = append(h.Groups, availabilityGroup(m, g, self))
		if g.Primary == self {
			h.Groups = append(h.Groups, distributedGroups(m, g)...)
		}
		if g.ReadScale {
			continue
		}
		h.QuorumState = 1
		for _, r := range g.Replicas {
			vm := model.Machine(r)
			if slices.ContainsFunc(h.Members, func(known sqlengine.Member) bool { return known.Name == vm }) {
				continue
			}
			state := int64(0)
			if m.Serves(r) {
				state = 1
			}
			h.Members = append(h.Members, sqlengine.Member{Name: vm, State: state, Votes: 1})
		}
	}
	return h
}

// availabilityGroup returns a group as one of its replicas reports it. Only the primary knows the state of the others.
func availabilityGroup(m *model.Model, g *model.Availability, self string) sqlengine.Group {
	primary, mode := g.Primary, int64(1) // manual
	led := m.Serves(primary) && g.State != wmi.GroupOffline
	if g.Automatic {
		mode = 0
	}
	out := sqlengine.Group{
		ID: identifier(g.Name + " of " + g.Replicas[0]), ClusterGroup: g.ID(), Name: g.Name,
		FailureConditionLevel: 3, HealthCheckTimeout: 30 * time.Second,
	}
	for _, r := range g.Replicas {
		vm, name, _ := strings.Cut(r, "/")
		fault := g.Faults[r]
		connected := m.Serves(r) && led && (r == primary || fault != model.ReplicaDisconnected)
		replica := sqlengine.Replica{
			ID: identifier(g.Name + r), Server: serverName(vm, name), Local: r == self, AvailabilityMode: 1, FailoverMode: mode,
			Role: 2, OperationalState: 2, RecoveryHealth: 1, Readers: 2,
		}
		database := sqlengine.ReplicaDatabase{FailoverReady: connected}
		switch {
		case r == primary && g.State != wmi.GroupOffline:
			replica.Role, replica.Connected, replica.Synchronization = 1, 1, 2
			database.Synchronization, database.LagSec = 2, -1
		case connected:
			replica.Connected, replica.Synchronization, database.Synchronization = 1, 2, 2
			fallBehind(&replica, &database, fault)
		default:
			if r == self && !led {
				replica.Role = 0
			}
			database.LogSendQueue = 1024
		}
		replica.Databases = eachDatabase(g, database)
		replica.Unseen = (self != primary || g.State == wmi.GroupOffline) && !replica.Local
		out.Replicas = append(out.Replicas, replica)
	}
	address := int64(1) // online
	if g.NoListener || g.State == wmi.GroupOffline {
		address = 0
	}
	listener := strings.ToLower(g.Name) + "-listener"
	out.Listeners = []sqlengine.Listener{{ID: g.Name, Name: listener, IPs: map[string]int64{sharedNetwork + ".1.200": address}}}
	applyShape(&out, g.GroupShape)
	return out
}

// fallBehind applies the component of model.ReplicaFault to a secondary that is connected.
func fallBehind(r *sqlengine.Replica, d *sqlengine.ReplicaDatabase, fault string) {
	switch fault {
	case model.ReplicaSuspended, model.ReplicaStuck:
		r.Synchronization, d.Synchronization, d.Suspended = 0, 0, fault == model.ReplicaSuspended
	case model.ReplicaBehind:
		r.Synchronization, d.Synchronization, d.LogSendQueue, d.LagSec = 1, 1, 2<<20, 900
	case model.ReplicaUnready:
		r.Synchronization, d.Synchronization = 1, 1
	case model.ReplicaRedoBlocked:
		d.RedoQueue = 21 << 20
		d.RedoRate = 93 << 10 // the last one
	case model.ReplicaNotJoined:
		d.NotJoined = true
	}
	d.FailoverReady = fault == "" || fault == model.ReplicaRedoBlocked
}

// identifier returns the same UUID for the same text.
func identifier(text string) (u sqlengine.UUID) {
	sum := sha256.Sum256([]byte(text))
	copy(u[:], sum[:])
	return u
}
