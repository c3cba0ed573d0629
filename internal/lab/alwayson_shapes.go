package lab

import (
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/sqlengine"
)

// Numbers of the views about availability groups.
const (
	rolePrimary    = 1
	roleSecondary  = 2
	synchronizing  = 1
	replicaHealthy = 2
)

// eachDatabase returns all databases of a group in the same state.
func eachDatabase(g *model.Availability, state sqlengine.ReplicaDatabase) (list []sqlengine.ReplicaDatabase) {
	for _, name := range g.Databases() {
		state.ID = identifier(g.Name + name)
		state.Name = name
		list = append(list, state)
	}
	return list
}

// applyShape changes what the usual group reports.
func applyShape(g *sqlengine.Group, shape model.GroupShape) {
	if shape.DistributedName {
		g.Listeners[0].IPs = nil
	}
	if shape.ReadScale {
		g.ClusterGroup = ""
		g.Listeners[0].IPs = map[string]int64{sharedNetwork + ".1.201": 0} // UNVERIFIED: offline, because no cluster brings it online
	}
	for n := range g.Replicas {
		r := &g.Replicas[n]
		r.Forwarder = shape.CopyOf != "" && r.Role == rolePrimary
		if shape.Unreadable {
			r.Readers = 0
		}
		if shape.ReadScale {
			commitAsynchronously(r)
		}
	}
}

func commitAsynchronously(r *sqlengine.Replica) {
	r.AvailabilityMode = 0
	if r.Role == rolePrimary {
		return
	}
	for n := range r.Databases {
		d := &r.Databases[n]
		d.FailoverReady = false
		d.Synchronization = min(d.Synchronization, synchronizing)
	}
}

// distributedGroups returns the distributed groups that the primary of a member reports.
func distributedGroups(m *model.Model, own *model.Availability) (list []sqlengine.Group) {
	for _, to := range m.AvailabilityGroups {
		n := slices.IndexFunc(m.AvailabilityGroups, func(g *model.Availability) bool { return g.Name == to.CopyOf })
		if n < 0 {
			continue
		}
		if from := m.AvailabilityGroups[n]; own == from || own == to {
			list = append(list, distributedGroup(m, from, to, own))
		}
	}
	return list
}

// distributedGroup follows the rows in dataplat/dbatools issue #6793: the replicas have the names of the members, there in lower case, and
// the forwarder sees only its own side. Only the second member has databases (learn.microsoft.com, "Distributed availability groups").
func distributedGroup(m *model.Model, from, to, own *model.Availability) sqlengine.Group {
	side := func(member *model.Availability, role int64) sqlengine.Replica {
		return sqlengine.Replica{
			ID: identifier(to.Distributed + member.Name), Server: strings.ToLower(member.Name), Local: member == own, Role: role,
			FailoverMode: 1, Connected: 1, Synchronization: replicaHealthy, OperationalState: 2, RecoveryHealth: 1, Readers: 2,
		}
	}
	sender := side(from, rolePrimary)
	sender.Unseen = own != from
	receiver := side(to, roleSecondary)
	state := sqlengine.ReplicaDatabase{Synchronization: synchronizing}
	if !m.Serves(from.Primary) || !m.Serves(to.Primary) {
		receiver.Connected = 0
		receiver.Synchronization = 0
		state.Synchronization = 0
	}
	if own == from {
		receiver.Databases = eachDatabase(from, state)
	}
	return sqlengine.Group{
		ID: identifier(to.Distributed), Name: to.Distributed, Distributed: true, Replicas: []sqlengine.Replica{sender, receiver},
	}
}

// withGroupDatabases adds the databases of an instance's groups to its own.
func withGroupDatabases(list []sqlengine.Database, m *model.Model, vm, instance string) []sqlengine.Database {
	self := vm + "/" + instance
	for _, g := range m.GroupsOf(vm, instance) {
		for _, name := range g.Databases() {
			n := slices.IndexFunc(list, func(d sqlengine.Database) bool { return d.Name == name })
			if n < 0 {
				n = len(list)
				list = append(list, sqlengine.Database{ID: list[n-1].ID + 1, Name: name, Checked: m.Now().Truncate(24 * time.Hour)})
			}
			if g.Faults[self] == model.ReplicaNotJoined {
				list = slices.Delete(list, n, n+1)
				continue
			}
			list[n].Replica = identifier(g.Name + self)
		}
	}
	return list
}

// placeBackups leaves the backups of a group's databases only in the history of the replica that makes them.
func placeBackups(s *sqlengine.Snapshot, g *model.Availability, self string) {
	maker := g.Replicas[0]
	if g.OffloadsBackups {
		maker = g.Replicas[len(g.Replicas)-1]
	}
	ofGroup := func(b sqlengine.Backup) bool { return slices.Contains(g.Databases(), b.Database) }
	hasHistory := self == maker || g.Contained
	if !hasHistory || g.CopyOf != "" {
		s.Backups = slices.DeleteFunc(s.Backups, ofGroup)
	}
	for n := range s.Backups {
		b := &s.Backups[n]
		if !ofGroup(*b) {
			continue
		}
		b.CopyOnly = g.OffloadsBackups && b.Type == "D"
		if g.Contained {
			b.History = g.Name + "_msdb"
			b.Server = model.Machine(maker)
			b.Database = strings.TrimPrefix(b.Database, g.Name+"_")
		}
	}
	if g.Contained {
		s.Jobs = append(s.Jobs, sqlengine.Job{Name: "Backup", Database: g.Name + "_msdb", Outcome: 1, LastRun: s.Now.Truncate(time.Hour)})
	}
}
