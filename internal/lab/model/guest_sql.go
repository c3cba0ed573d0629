package model

import (
	"strings"
	"time"
)

// Server is one instance of SQL Server.
type Server struct {
	Instance string
	Port     uint16 // on which it listens
	Dynamic  bool   // it chose that port itself
	Hung     bool
	Failing  string    // the component of sp_server_diagnostics that is in error, if one is
	Since    time.Time // up or down since
	Up       bool      // accepts logins
	Started  time.Time
	// Open is when the oldest open transaction with changes began; zero if there is none. A restart of SQL Server ends it, and everything
	// else here.
	Open            time.Time
	RollingBack     bool
	Backup, Restore bool
	Refuses         bool // it rejects the monitoring password
	Expired         bool // its certificate has expired
	// Rejects is its answer to every new login, unless it is zero. LoginTakes is how long that answer or any other takes.
	Rejects    Rejection
	LoginTakes time.Duration
	// Written is the number of rows changed by the open transactions of this run, and Undo of those that the next start must roll back.
	// While it is Recovering, SQL Server accepts logins, but the database cannot be used before its undo.
	Written, Undo int
	Recovering    bool
	recovery      struct {
		since time.Time
		takes time.Duration
	}
	Slow   time.Duration // additional duration of the next recovery
	Frozen bool          // writes wait for the snapshot of a backup
	// Faults of the database sales, which survive a restart of SQL Server.
	Suspect, LogFull, ReadOnly, LogStalls bool
	queued                                bool // the accept queue is full, for as long as it hangs
	service                               *Service
	cluster                               *GuestCluster // nil unless it is clustered between guests
}

// Full reports whether it hangs and its accept queue is full, so that Windows refuses connections.
func (s *Server) Full() bool { return s.Hung && s.queued }

// Service is the instance's service.
func (s *Server) Service() *Service { return s.service }

// install adds an instance of SQL Server and its agent.
func (m *Model) install(v *VM, name string) *Server {
	service, agent := "MSSQLSERVER", "SQLSERVERAGENT"
	if name != "MSSQLSERVER" {
		service, agent = "MSSQL$"+name, "SQLAgent$"+name
	}
	server := &Server{Instance: name, Port: 1433, Up: true, Since: v.Booted.Add(time.Minute), Started: v.Booted.Add(time.Minute)}
	if name != "MSSQLSERVER" { // as setup leaves a named instance
		server.Port, server.Dynamic = 49700+uint16(len(v.Servers)), true
	}
	server.service = m.addService(v, service, "SQL Server ("+name+")", "sqlservr.exe", "")
	server.service.Server = server
	v.Servers = append(v.Servers, server)
	m.addService(v, agent, "SQL Server Agent ("+name+")", sqlAgent, service)
	return server
}

// Server finds an instance; the first where the name is empty; nil if there is none.
func (v *VM) Server(instance string) *Server {
	for _, s := range v.Servers {
		if instance == "" || s.Instance == instance || strings.EqualFold(s.Instance, instance) { // == is faster, and mostly enough
			return s
		}
	}
	return nil
}

// serve changes whether an instance accepts logins.
func (m *Model) serve(s *Server, up bool) {
	if s.Up == up {
		return
	}
	s.Up, s.Since = up, m.now
	m.changes(s)
	if !up {
		m.downs(s)
	}
}

// Working stores the number of rows changed by the open transactions of a run of SQL Server, given by its process ID.
func (s *Server) Working(pid uint32, rows int) {
	if s.service.PID == pid {
		s.Written = rows
	}
}

// lose ends the process. The next start must undo its open transactions, and those of earlier runs that were not undone.
func (s *Server) lose() {
	s.Undo, s.Written, s.Recovering = s.Undo+s.Written, 0, false
}

// recover recovers the database after a start of SQL Server. The duration is proportional to the rows that must be undone
// (learn.microsoft.com, "Understanding Recovery Performance in SQL Server"). Redo since the last checkpoint takes no time here.
func (m *Model) recover(v *VM, s *Server) {
	if s.Undo == 0 && s.Slow == 0 {
		return
	}
	s.Recovering = true
	s.recovery.since, s.recovery.takes = m.now, time.Duration(s.Undo)*m.Spec.Profile.Recovery+s.Slow
	m.inGuest(v, s.recovery.takes, same(&s.service.turn, func() { s.Undo, s.Slow, s.Recovering = 0, 0, false }))
}

// Recovered is the completed share of the running recovery.
func (s *Server) Recovered(now time.Time) float64 {
	if !s.Recovering || s.recovery.takes <= 0 {
		return 0
	}
	return min(1, float64(now.Sub(s.recovery.since))/float64(s.recovery.takes))
}

// undoBegins is the share of a recovery after which the undo begins.
const undoBegins = 0.5

// Undoing reports whether the undo has begun. From then on the Enterprise and Developer editions open the database (learn.microsoft.com,
// "What's in Enterprise only? (Fast Recovery)").
func (s *Server) Undoing(now time.Time) bool { return s.Recovered(now) >= undoBegins }
