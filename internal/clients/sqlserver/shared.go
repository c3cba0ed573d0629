package sqlserver

import (
	"context"
	"errors"
	"sync"
	"time"
)

// manners are the settings of each session for reports. It loses every deadlock, waits for a lock for one second at most, and takes no
// locks on what it reads. Without them, reading sys.databases has ended a DBA's DETACH (influxdata/telegraf issues #4988 and #10908;
// learn.microsoft.com, "SET DEADLOCK_PRIORITY", "SET LOCK_TIMEOUT", "SET TRANSACTION ISOLATION LEVEL").
const manners = `SET DEADLOCK_PRIORITY -10; SET LOCK_TIMEOUT 1000; SET TRANSACTION ISOLATION LEVEL READ UNCOMMITTED`

// reportFunc is what a report does after the login. received is true if SQL Server has answered any of it. It may be called a second time if the
// shared connection was closed.
type reportFunc func(a *attempt, s *session) (received bool, err error)

// talk runs a report on the shared connection, or on a new one if there is none. It returns the attempt to which the connection belongs,
// and calls login before each login.
func (p *Prober) talk(ctx context.Context, login func(), query reportFunc) (*attempt, error) {
	if p.shared == nil || !p.shared.enter(ctx) {
		login()
		a := newAttempt(p)
		_, err := perform(ctx, a, func(s *session) (struct{}, error) {
			if _, err := s.exec(manners); err != nil {
				return struct{}{}, err
			}
			_, err := query(a, s)
			return struct{}{}, err
		})
		return a, err
	}
	defer p.shared.leave()
	return p.shared.talk(ctx, p, login, query)
}

// Limits of the shared connection.
const (
	keepIdle = 3 * time.Minute // there is a report every minute
	// keepLong limits its age, because the name may refer to another computer by then.
	keepLong = time.Hour
	// keepTurn is how long a report waits for another one before it logs in itself, at most half of its own time.
	keepTurn = time.Second
)

// shared is the connection that all reports of a Prober use. A login takes many times as long as the queries, and instances that audit
// logins write each to the log.
type shared struct {
	turn chan struct{} // held during a report

	mu     sync.Mutex
	line   *line // nil if there is none
	closed bool
}

// Keep lets all reports share one connection until Close. Everything else still uses a new login. Call it before the first report.
func (p *Prober) Keep() { p.shared = &shared{turn: make(chan struct{}, 1)} }

// Close ends the shared connection and the search for a port. Reports still work afterwards if the port is known, each with a new login.
func (p *Prober) Close() error {
	if p.locator != nil {
		p.locator.close()
	}
	if k := p.shared; k != nil {
		k.mu.Lock()
		l := k.line
		k.line, k.closed = nil, true
		k.mu.Unlock()
		if l != nil {
			l.end(nil)
			<-l.over
		}
	}
	return nil
}

// enter waits for the turn. It returns false if the current report takes too long.
func (s *shared) enter(ctx context.Context) bool {
	s.mu.Lock()
	closed := s.closed
	s.mu.Unlock()
	if closed {
		return false
	}
	timeout := keepTurn
	if deadline, ok := ctx.Deadline(); ok {
		timeout = min(timeout, time.Until(deadline)/2)
	}
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case s.turn <- struct{}{}:
		return true
	case <-timer.C:
	case <-ctx.Done():
	}
	return false
}

func (s *shared) leave() { <-s.turn }

// talk uses the present connection or a new one. Often only a query shows that a connection is gone. If SQL Server has not begun to answer,
// the report starts again.
func (s *shared) talk(ctx context.Context, p *Prober, login func(), query reportFunc) (*attempt, error) {
	s.mu.Lock()
	l := s.line
	s.mu.Unlock()
	if l != nil && time.Since(l.attempt.began) < keepLong {
		if received, err := l.query(ctx, query); err == nil || received || ctx.Err() != nil {
			return l.attempt, err
		}
	}
	if l != nil {
		l.end(nil)
	}
	login()
	l = p.open(ctx)
	s.mu.Lock()
	if s.closed { // in the meantime
		defer l.end(nil)
	} else {
		s.line = l
	}
	s.mu.Unlock()
	_, err := l.query(ctx, query)
	return l.attempt, err
}

// line is a connection that outlives the report that opened it.
type line struct {
	attempt *attempt
	life    context.Context // the connection's own
	end     context.CancelCauseFunc
	queries chan question
	over    chan struct{} // closed at the end of the connection; err is the reason
	err     error
}

type question struct {
	query  reportFunc
	answer chan reply // buffered for one reply
}

type reply struct {
	received bool
	err      error
}

// errIdle ends a connection that is no longer used.
var errIdle = errors.New("not used any more")

// lifetime is the context of a shared connection. Its deadline is that of the report that opened it, and applies only to the login.
type lifetime struct {
	context.Context
	login time.Time
}

// Deadline implements context.Context.
func (l lifetime) Deadline() (time.Time, bool) { return l.login, !l.login.IsZero() }

// open starts the login.
func (p *Prober) open(ctx context.Context) *line {
	life, end := context.WithCancelCause(context.Background())
	login, _ := ctx.Deadline()
	l := &line{attempt: newAttempt(p), life: watched{lifetime{life, login}}, end: end, queries: make(chan question), over: make(chan struct{})}
	go func() {
		defer close(l.over)
		defer end(nil)
		_, l.err = perform(l.life, l.attempt, l.serve)
	}()
	return l
}

// serve runs reports until the connection ends or a report fails.
func (l *line) serve(s *session) (struct{}, error) {
	if _, err := s.exec(manners); err != nil {
		return struct{}{}, err
	}
	idle := time.NewTimer(keepIdle)
	defer idle.Stop()
	for {
		select {
		case q := <-l.queries:
			l.attempt.progress.answered()
			received, err := q.query(l.attempt, s)
			q.answer <- reply{received, err}
			if err != nil {
				return struct{}{}, err
			}
			idle.Reset(keepIdle)
		case <-idle.C:
			return struct{}{}, errIdle
		case <-l.life.Done():
			return struct{}{}, l.life.Err()
		}
	}
}

// query runs a report on the connection. If ctx ends, the connection ends too, because nothing else stops the driver.
func (l *line) query(ctx context.Context, query reportFunc) (received bool, err error) {
	defer context.AfterFunc(ctx, func() { l.end(context.Cause(ctx)) })()
	q := question{query, make(chan reply, 1)}
	select {
	case l.queries <- q:
	case <-l.over:
		return false, l.err
	}
	select {
	case r := <-q.answer:
		return r.received, r.err
	case <-l.over:
	}
	select {
	case r := <-q.answer:
		return r.received, r.err
	default: // the driver is stuck
		return false, l.err
	}
}
