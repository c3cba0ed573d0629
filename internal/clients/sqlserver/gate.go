package sqlserver

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// gate decides which databases the queries of one report may open. A query opens a database if it reads a table or view inside it, the
// volume of its files, or a property such as the time of its last check. Such queries take an openable, and only a gate makes one.
// TestNoReportOpensADatabaseThatItMustNot runs every report against databases that must stay closed.
type gate struct {
	open map[int64]openable // by database ID; nil until it is needed
}

// openable is a database that a query may open now.
type openable struct {
	id        int64
	name      string
	secondary bool // a copy that belongs to an availability group
}

// errKeptClosed means that opening a database now could disturb somebody.
var errKeptClosed = errors.New("not opened, because that could disturb others")

// The values of sys.databases.state and user_access for a database in normal use.
const (
	online    = 0
	multiUser = 0
)

// Caution is why a database that is online is never opened.
type Caution string

// The cautions. A query would start a database with AUTO_CLOSE, take the only connection of one in single-user mode, and block the next
// restore of a standby (error 3101).
const (
	CautionAutoClose  Caution = "auto_close"
	CautionRestricted Caution = "restricted"
	CautionStandby    Caution = "standby"
)

// LeftClosed reports whether the database is online, but a setting keeps Hypervigil from opening it.
func (d Database) LeftClosed() (why Caution, closed bool) {
	switch {
	case d.State != online:
		return "", false
	case d.InStandby:
		return CautionStandby, true
	case d.UserAccess != multiUser:
		return CautionRestricted, true
	case d.AutoClose:
		return CautionAutoClose, true
	}
	return "", false
}

// mustStayClosed reports whether opening the database would disturb others, as far as sys.databases shows that. Opening model would block
// CREATE DATABASE, which needs it exclusively (errors 924 and 1807).
func (d Database) mustStayClosed() bool {
	_, closed := d.LeftClosed()
	return closed || d.State != online || d.Name == "model"
}

// databases returns the databases that may be opened.
func (g *gate) databases(s *session) (map[int64]openable, error) {
	if g.open != nil {
		return g.open, nil
	}
	list, err := s.databases()
	if err != nil {
		return nil, err
	}
	var roles map[int64]role
	if slices.ContainsFunc(list, func(d Database) bool { return d.Grouped }) {
		if roles, err = s.roles(); err != nil && !isPermission(err) {
			return nil, err
		}
	}
	g.open = make(map[int64]openable, len(list))
	for _, d := range list {
		unreadableReplica := d.Grouped && roles[d.ID] == unreadable
		if !d.mustStayClosed() && !unreadableReplica {
			g.open[d.ID] = openable{id: d.ID, name: d.Name, secondary: roles[d.ID] == readable}
		}
	}
	return g.open, nil
}

// database returns one database, or errKeptClosed.
func (g *gate) database(s *session, name string) (openable, error) {
	open, err := g.databases(s)
	if err != nil {
		return openable{}, err
	}
	for _, d := range open {
		if strings.EqualFold(d.name, name) {
			return d, nil
		}
	}
	return openable{}, fmt.Errorf("database %s: %w", name, errKeptClosed)
}

// role is that of a replica on this instance.
type role int

const (
	unreadable role = iota // also if it is unknown
	readable               // a secondary that accepts readers
	primary
)

// The queries for replicas (learn.microsoft.com, the page of each view). Without VIEW ANY DEFINITION, sys.availability_replicas returns no
// row, and no secondary is known to be readable.
const (
	rolesText = `SELECT database_id, CAST(replica_id AS nvarchar(36)), is_primary_replica ` +
		`FROM sys.dm_hadr_database_replica_states WHERE is_local = 1`
	readableText = `SELECT CAST(replica_id AS nvarchar(36)) FROM sys.availability_replicas WHERE secondary_role_allow_connections = 2`
)

// roles returns the roles of this instance's databases in availability groups. While a query opens an unreadable secondary, every query on
// sys.dm_exec_requests fails with error 976 or 978, also in the backup jobs of others. Microsoft fixed that in SQL Server 2022 CU 26 and
// 2025 CU 7 (olahallengren/sql-server-maintenance-solution issues #911 and #989).
func (s *session) roles() (map[int64]role, error) {
	readableReplicas, err := all(s, readableText, 1, maxReplicas, func(r *record) string { return r.text(0) })
	if err != nil {
		return nil, err
	}
	forwarders, err := s.forwarders()
	if err != nil {
		return nil, err
	}
	roles := map[int64]role{}
	err = each(s, rolesText, 3, maxFiles, func(r *record) {
		switch {
		case r.flag(2) && !slices.Contains(forwarders, r.text(1)):
			roles[r.number(0)] = primary
		case slices.Contains(readableReplicas, r.text(1)):
			roles[r.number(0)] = readable
		}
	})
	return roles, err
}

// inside returns a query on tables of msdb for another database that has the same tables.
func (o openable) inside(text string) string {
	return strings.ReplaceAll(text, "msdb.", quoteName(o.name)+".")
}

// quoteName quotes any name for T-SQL.
func quoteName(name string) string { return "[" + strings.ReplaceAll(name, "]", "]]") + "]" }
