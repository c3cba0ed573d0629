// Package sqlengine answers the statements that the product, its tests and new users of the lab send to a simulated SQL Server. An Engine
// is an instance with its tables, across all runs of the service (Snapshot.Run).
//
//	engine, err := sqlengine.New(instance)
//	srv, err := tdsserver.New(tdsserver.Options{Handler: engine, …})
//
// It does not interpret T-SQL. A SELECT takes columns from one of the views, with simple comparisons, or what constant knows. All other
// statements must be in statements. Case, spaces and comments do not matter. Anything else returns SQL Server's error number, and a text
// that says where an entry is missing.
//
// Tables are durable as in SQL Server. Committed changes survive the end of the service, and open transactions are rolled back, also at the
// end of a session. Queries read what was last committed (READ_COMMITTED_SNAPSHOT). There are no locks: if another session has changed a
// table since, the commit of a transaction fails.
//
// An Engine is safe for concurrent use.
package sqlengine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hypervigil/hypervigil/internal/lab/tdsserver"
)

// Engine answers for one instance.
type Engine struct {
	instance Instance
	store    *store
	options  sync.Map // by session, if it has changed any
}

var _ tdsserver.Handler = (*Engine)(nil)

// New returns the engine of an instance.
func New(i Instance) (*Engine, error) {
	if i == nil {
		return nil, errors.New("sql engine: no instance")
	}
	return &Engine{instance: i, store: newStore(i)}, nil
}

// Dedicated returns the engine for the instance's dedicated administrator connection. It has the same tables and an Instance of its own.
// SQL Server reserves a scheduler, memory and a port for that connection, so that it responds there while other connections hang
// (learn.microsoft.com, "Diagnostic connection for database administrators").
func (e *Engine) Dedicated(i Instance) *Engine { return &Engine{instance: i, store: e.store} }

// Login accepts a login or returns SQL Server's error. Numbers, severities and texts in this package are from learn.microsoft.com,
// "Database Engine events and errors".
func (e *Engine) Login(ctx context.Context, l tdsserver.Login) *tdsserver.Error {
	s := e.instance.Snapshot()
	switch s.Phase {
	case Running:
	case ShuttingDown:
		return raise(17188, 16, "SQL Server cannot accept new connections, because it is shutting down.")
	case Hung:
		<-ctx.Done()
		return nil
	}
	if s.LoginTakes > 0 {
		select {
		case <-time.After(s.LoginTakes):
		case <-ctx.Done():
			return nil
		}
	}
	if s.Rejection != 0 {
		return raise(s.Rejection, 14, "%s", s.RejectionText)
	}
	if l.Windows && s.NoDomain {
		return raise(18452, 14, "Login failed. The login is from an untrusted domain.")
	}
	admitted := l.Windows && e.instance.Admit(l.User)
	if !l.Windows {
		admitted = e.instance.Authenticate(l.User, l.Password)
	}
	if !admitted {
		return raise(18456, 14, "Login failed for user '%s'.", l.User)
	}
	if l.Database != "" && s.usable(l.Database) != nil {
		return raise(4060, 11, "Cannot open database %q requested by the login. The login failed.", l.Database)
	}
	return nil
}

// Query answers a request.
func (e *Engine) Query(ctx context.Context, session *tdsserver.Session, r tdsserver.Request) tdsserver.Response {
	s := e.instance.Snapshot()
	switch s.Phase {
	case Running:
	case ShuttingDown:
		return tdsserver.Fail(raise(6005, 14, "SHUTDOWN is in progress."))
	case Hung:
		<-ctx.Done()
		return tdsserver.Response{}
	}
	if !e.store.enter(s.Run) {
		return tdsserver.Response{HangUp: true}
	}
	env := &environment{Snapshot: s, engine: e, ctx: ctx, session: session}
	var resp tdsserver.Response
	for _, text := range split(plain(r.Text), ';') {
		result := env.run(text)
		resp.Results = append(resp.Results, result)
		if result.Error != nil {
			break
		}
	}
	return resp
}

// run answers one statement.
func (env *environment) run(text string) tdsserver.Result {
	if parts := selectText.FindStringSubmatch(text); parts != nil {
		return env.query(parts)
	}
	s, args := find(compiledStatements(), text)
	if s.run == nil {
		return refuse(102, 15, "Incorrect syntax near '%.40s'. %s", text, help)
	}
	return s.run(env, args)
}

// help is for new users, and for developers who have added a statement to the product.
const help = "The lab's SQL Server answers the statements of Hypervigil, SELECT 1, SELECT @@VERSION and SELECT * FROM sys.databases; " +
	"another one needs an entry in internal/lab/sqlengine/views.go or statements.go."

// environment is the state from which one request is answered.
type environment struct {
	Snapshot
	engine  *Engine
	ctx     context.Context // of the one request that the environment is for
	session *tdsserver.Session
	failed  *tdsserver.Error // why the present statement cannot be answered
}

// raise returns an error of SQL Server.
func raise(number int32, class byte, format string, args ...any) *tdsserver.Error {
	return &tdsserver.Error{Number: number, Class: class, State: 1, Message: fmt.Sprintf(format, args...)}
}

// refuse returns a result with one error.
func refuse(number int32, class byte, format string, args ...any) tdsserver.Result {
	return tdsserver.Result{Error: raise(number, class, format, args...)}
}

// killed returns the error for a session whose server has ended.
func killed() *tdsserver.Error {
	return raise(596, 21, "Cannot continue the execution because the session is in the kill state.")
}

func lockTimeout() *tdsserver.Error { return raise(1222, 16, "Lock request time out period exceeded.") }

// denied returns the error for a missing permission.
func denied(needs Grant) *tdsserver.Error {
	switch needs {
	case ServerState:
		return raise(300, 14, "VIEW SERVER STATE permission was denied on object 'server', database 'master'.")
	case Registry:
		return raise(229, 14, "The EXECUTE permission was denied on the object 'xp_regread', database 'mssqlsystemresource', schema 'sys'.")
	}
	return raise(229, 14, "The SELECT permission was denied on a table of the database 'msdb', schema 'dbo'.")
}

// Ended discards what a session left open.
func (e *Engine) Ended(s *tdsserver.Session) {
	e.options.Delete(s)
	e.store.rollback(s)
}

// open reports that a statement opens a database.
func (env *environment) open(name string) {
	if env.Opened != nil {
		env.Opened(name)
	}
}

// opened does the same by ID.
func (env *environment) opened(id int) {
	for _, d := range env.Databases {
		if d.ID == id {
			env.open(d.Name)
		}
	}
}

// enter fails if the login may not use the database, or if that is not available.
func (env *environment) enter(database string) {
	if env.failed != nil {
		return
	}
	env.failed = env.usable(database)
	open := slices.Contains([]string{"master", "tempdb", "msdb"}, strings.ToLower(database)) // every login is a guest there
	if env.failed == nil && env.Lacks&ConnectAny != 0 && !open {
		env.failed = raise(916, 14, "The server principal %q is not able to access the database %q.", env.session.Login().User, database)
	}
}

// obstacle returns the error if the login or another session keeps a view from being read.
func (env *environment) obstacle(v view) *tdsserver.Error {
	if env.Lacks&v.needs != 0 {
		return denied(v.needs)
	}
	if strings.Contains(v.from, "sys.databases") || strings.Contains(v.from, "sys.master_files") {
		if failed := env.meet(); failed != nil {
			return failed
		}
	}
	for _, r := range env.Requests {
		if strings.HasPrefix(v.from, "sys.dm_exec_requests") && r.Opens != "" {
			return env.usable(r.Opens)
		}
	}
	return nil
}

// meet returns what happens to a query on the list of databases while other sessions change it.
func (env *environment) meet() *tdsserver.Error {
	o := env.engine.optionsOf(env.session)
	for _, c := range env.Changes {
		switch {
		case o.uncommitted && !c.Schema:
			continue
		case c.Deadlock && o.priority < c.Priority:
			return raise(1205, 13, "Transaction was deadlocked and has been chosen as the deadlock victim.")
		case c.Deadlock:
			c.Victim()
			continue
		}
		var timeout <-chan time.Time // none if there is no limit
		if o.lockTimeout >= 0 {
			timeout = time.After(o.lockTimeout)
		}
		select {
		case <-env.ctx.Done():
			return killed()
		case <-timeout:
			return lockTimeout()
		}
	}
	return nil
}

// find returns the database with that name.
func (s *Snapshot) find(name string) (Database, bool) {
	for _, d := range s.Databases {
		if strings.EqualFold(d.Name, name) {
			return d, true
		}
	}
	return Database{}, false
}

// usable returns nil if a database can be used, otherwise SQL Server's error.
func (s *Snapshot) usable(name string) *tdsserver.Error {
	d, ok := s.find(name)
	if !ok {
		return raise(911, 16, "Database '%s' does not exist. Make sure that the name is entered correctly.", name)
	}
	switch d.State {
	case Online:
		return s.readable(d.Name)
	case Restoring:
		return raise(927, 14, "Database '%s' cannot be opened. It is in the middle of a restore.", name)
	case Recovering, RecoveryPending:
		return raise(922, 14, "Database '%s' is being recovered. Waiting until recovery is finished.", name)
	case Suspect:
		return raise(926, 14, "Database '%s' cannot be opened. It has been marked SUSPECT by recovery.", name)
	case Offline:
	}
	return raise(942, 14, "Database '%s' cannot be opened because it is offline.", name)
}

// primary and secondary are the values of Replica.Role.
const primary, secondary = 1, 2

// readable returns the error for a database of a secondary that accepts no readers, otherwise nil.
func (s *Snapshot) readable(name string) *tdsserver.Error {
	for _, r := range s.seenReplicas() {
		its := slices.ContainsFunc(r.Databases, func(d ReplicaDatabase) bool { return strings.EqualFold(d.Name, name) })
		switch {
		case !its || !r.Local:
		case r.Role != secondary && !r.Forwarder:
		case r.Readers == 0:
			return raise(976, 14, "The target database, '%s', is in an availability group and not accessible for queries.", name)
		case r.Readers == 1:
			return raise(978, 14, "The target database ('%s') is in an availability group and accessible for reading only.", name)
		}
	}
	return nil
}
