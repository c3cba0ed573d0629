package sqlserver

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	mssql "github.com/microsoft/go-mssqldb"

	"github.com/hypervigil/hypervigil/internal/clients/auth/lockout"
	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/config"
)

// grace is how long a call waits for the driver to notice that its connection was closed. Most of the promised 100 ms is left for a busy
// computer, because a caller that cannot wait for us would answer without the reason.
const grace = 25 * time.Millisecond

// cancelTime is how long SQL Server may take to confirm that it has cancelled a statement before the connection is closed.
const cancelTime = time.Second

// maxAbandoned limits the abandoned attempts at one instance. At the limit, no new attempt begins until one of them ends. So a driver that
// never returns costs this many goroutines, plus those of attempts that were under way together.
const maxAbandoned = 4

// errHung means that the driver is stuck. That is our fault and shows nothing about SQL Server.
var errHung = fmt.Errorf("skipped: %d earlier attempts are stuck in the driver", maxAbandoned)

// attempt is one login and everything after it.
type attempt struct {
	prober   *Prober
	began    time.Time
	tracker  *dial.Tracker
	progress *progress
	connect  time.Duration // longest time until the port accepts the connection; 0: that of the context
	secret   config.Secret
	// waiting is true while we wait for a Kerberos ticket. Silence is then not that of SQL Server.
	waiting atomic.Bool
	// held is set if the secret was not sent. Otherwise try is the attempt with it.
	held atomic.Pointer[lockout.Blocked]
	try  *lockout.Try // only used by the driver's goroutine
	// rejected drops the Kerberos ticket that was sent; nil if there was none. Only used by the driver's goroutine.
	rejected func()
	// raw is the driver's connection, and expiry closes it if the answer to a first login does not arrive; only used by the driver's
	// goroutine. late is true while we wait for that answer, even after the caller has left.
	raw    *dial.Conn
	expiry *time.Timer
	late   atomic.Bool
	// busy is true while SQL Server works on a statement.
	busy atomic.Bool
	// port is where we looked for the instance; nil if its port is fixed.
	port atomic.Pointer[port]
}

func newAttempt(p *Prober) *attempt {
	t := p.names.NewTracker()
	return &attempt{prober: p, began: time.Now(), tracker: t, progress: &progress{tracker: t, strict: p.strict}}
}

// durations returns the time spent in each phase that the attempt reached.
func (a *attempt) durations() map[dial.Phase]time.Duration {
	out := make(map[dial.Phase]time.Duration)
	for p, d := range a.tracker.Durations() {
		if p == dial.PhaseDNS || p == dial.PhaseTCP {
			out[p] = d
		}
	}
	a.progress.durations(out)
	return out
}

// How an attempt's goroutine and its caller separate.
const (
	together int32 = iota
	finished
	abandoned
)

// perform logs in, runs ask, and returns at the end of that or of ctx. Closing the connection ends whatever the driver waits for.
func perform[T any](ctx context.Context, a *attempt, query func(*session) (T, error)) (T, error) {
	type answer struct {
		value T
		err   error
	}
	var none T
	if err := ctx.Err(); err != nil {
		return none, err
	}
	if a.prober.Abandoned() >= maxAbandoned {
		return none, errHung
	}
	var secret config.Secret
	if a.prober.password != nil {
		var err error
		if secret, err = a.prober.password(); err != nil {
			return none, fmt.Errorf("%w: %w", errPassword, err)
		}
	}
	a.secret = secret
	answers := make(chan answer, 1) // buffered, so that an abandoned goroutine can end
	var parting atomic.Int32
	go func() {
		v, err := converse(ctx, a, secret, query)
		if err != nil {
			a.tracker.CloseAll()
		}
		answers <- answer{v, err}
		if !parting.CompareAndSwap(together, finished) {
			a.prober.abandoned.Add(-1)
		}
	}()
	select {
	case got := <-answers:
		return got.value, got.err
	case <-ctx.Done():
	}
	cancelled := a.end()
	if a.late.Load() {
		return none, ctx.Err()
	}
	timer := time.NewTimer(grace)
	defer timer.Stop()
	select {
	case got := <-answers:
		return got.value, got.err
	case <-timer.C:
	}
	abandon := func() {
		a.prober.abandoned.Add(1)
		if !parting.CompareAndSwap(together, abandoned) {
			a.prober.abandoned.Add(-1)
		}
	}
	if cancelled {
		time.AfterFunc(cancelTime+grace, abandon)
	} else {
		abandon()
	}
	return none, ctx.Err()
}

// end closes the connection because the caller's time is over. If SQL Server works on a statement, the driver cancels that first with an
// attention (MS-TDS 2.2.1.7). SQL Server could go on with it otherwise, and each later report would add one. The connection is then closed
// when SQL Server has confirmed that, or after cancelTime.
func (a *attempt) end() (cancelled bool) {
	if !a.busy.Load() {
		a.tracker.CloseAll()
		return false
	}
	a.tracker.Check()
	time.AfterFunc(cancelTime, a.tracker.CloseAll)
	return true
}

// converse is the part of an attempt in which the driver runs.
func converse[T any](ctx context.Context, a *attempt, secret config.Secret, query func(*session) (T, error)) (_ T, err error) {
	var none T
	cfg := a.prober.config
	if a.prober.authenticate == nil {
		cfg.Password = secret.Reveal()
	} else {
		cfg.ProtocolParameters = map[string]any{providerName: a.prober.authenticate(ctx, a)}
	}
	cfg.TLSConfig = cfg.TLSConfig.Clone() // the driver changes it
	cfg.TLSConfig.VerifyConnection = a.progress.certificate
	a.prober.certificates.Hook(cfg.TLSConfig)
	connector := mssql.NewConnectorConfig(cfg)
	connector.Dialer = a.dialer(ctx)
	defer func() { a.try.Done() }()
	defer func() {
		if recover() != nil { // for example if a server asks for a Windows account during the login of another one
			err = errInvalid
			a.outcome(err)
			_ = a.rejoin()
		}
	}()
	dc, err := connector.Connect(context.WithoutCancel(ctx))
	a.outcome(err)
	if left := a.rejoin(); err == nil {
		err = left
	}
	if err != nil {
		a.prober.certificates.Failed(err)
		return none, err
	}
	a.prober.connected(a.tracker.Durations()[dial.PhaseTCP])
	a.progress.querying()
	s := &session{conn: dc, life: ctx, busy: &a.busy}
	if err := a.recognize(s); err != nil {
		return none, err
	}
	v, err := query(s)
	if err != nil {
		// The driver's Close would reuse its buffers for the next connection while its reader may still need them. The caller closes the
		// socket, and the garbage collector frees the buffers.
		return none, err
	}
	// The answer has arrived, so an error here does not matter.
	_ = dc.Close()
	return v, nil
}

// dialer connects once, within the context of the call instead of the driver's.
func (a *attempt) dialer(ctx context.Context) dialFunc {
	dialled := false
	return func(string, string) (net.Conn, error) {
		if dialled {
			return nil, errRouted
		}
		dialled = true
		dialing := ctx
		if a.connect > 0 {
			var cancel context.CancelFunc
			dialing, cancel = context.WithTimeout(ctx, a.connect)
			defer cancel()
		}
		// A caller whose time is over may leave before dial returns, and still has to know whether the port is the instance's.
		c, at, err := a.prober.dial(dialing, a.tracker, func(at port) { a.port.Store(&at) })
		if a.prober.locator != nil {
			a.port.Store(&at)
		}
		if err != nil {
			a.prober.away.Store(time.Now().UnixNano())
			return nil, &unreached{err}
		}
		a.progress.connected()
		a.raw, _ = c.(*dial.Conn)
		// This comes after the connection, so that a closed port is noticed even while the secret is held back.
		if err := a.admit(ctx); err != nil {
			return nil, err
		}
		return &conn{Conn: c, progress: a.progress}, nil
	}
}

// admit checks whether the secret may be sent to this instance.
func (a *attempt) admit(ctx context.Context) error {
	peer := a.peer()
	before, _ := a.prober.lastPeer.Swap(peer).(string)
	a.prober.lockout.Restarted(peer, before, time.Unix(0, a.prober.away.Load()))
	switch {
	case a.prober.password == nil:
		return nil // Kerberos has its own rules, and a fallback to NTLM calls use
	case a.prober.authenticate != nil:
		// Other logins of the account would wait for the result of a Try, so windowsLogin makes it when SQL Server is ready for the password.
		return a.hold(a.prober.lockout.Check(peer, a.secret.Reveal()))
	}
	return a.use(ctx)
}

// use asks for permission to send the secret now.
func (a *attempt) use(ctx context.Context) error {
	try, err := a.prober.lockout.Try(ctx, a.peer(), a.secret.Reveal())
	a.try = try
	return a.hold(err)
}

// outlive keeps the connection open for the answer to a first login, even if the caller leaves earlier: SQL Server's domain counts a wrong
// password in any case.
func (a *attempt) outlive() error {
	a.try.Sending()
	if !a.try.First() {
		return nil
	}
	if !a.tracker.Release(a.raw) {
		a.try.Done() // nothing was sent
		return net.ErrClosed
	}
	raw := a.raw
	a.expiry = time.AfterFunc(lockout.AnswerTimeout, func() { _ = raw.Close() })
	a.late.Store(true)
	return nil
}

// rejoin ends outlive. It closes the connection and returns an error if the caller has left.
func (a *attempt) rejoin() error {
	if a.expiry == nil {
		return nil
	}
	a.expiry.Stop()
	a.late.Store(false)
	return a.tracker.Adopt(a.raw)
}

// hold ends the attempt if the secret is held back.
func (a *attempt) hold(err error) error {
	var held *lockout.Blocked
	if errors.As(err, &held) {
		a.progress.proving() // the phase in which the secret was rejected
		a.held.Store(held)
		a.tracker.CloseAll()
	}
	return err
}

// outcome records whether SQL Server accepted the secret, rejected it, did neither, or did not answer.
func (a *attempt) outcome(err error) {
	var server mssql.Error
	switch {
	case err == nil:
		a.try.Accepted()
	case errors.As(err, &server):
		number, reason, _ := numbered(server, dial.PhaseLogin)
		if reason != dial.Auth || !refusesSecret(number) {
			return
		}
		if a.rejected != nil {
			a.rejected()
		}
		why := &refusal{number, a.redact(err)}
		switch {
		case a.prober.seeksDomain(number, 2*time.Minute):
			a.try.RefusedAtStart(why)
		case time.Since(time.Unix(0, a.prober.away.Load())) < 2*time.Minute: // the login's database may not be recovered yet
			a.try.Refused(why)
		default:
			a.try.RefusedByServer(why)
		}
	default:
		a.try.Unanswered(errors.New(a.redact(err)))
	}
}

// refusal is SQL Server's error for a rejected secret.
type refusal struct {
	number int32
	text   string
}

func (r *refusal) Error() string { return r.text }

// domainTime is how long SQL Server may look for a domain controller after its start.
const domainTime = 5 * time.Minute

// seeksDomain reports whether an error shows that SQL Server is starting. Until it reaches a domain controller, it rejects every Windows
// account with error 18452, "untrusted domain" (learn.microsoft.com, MSSQLSERVER_18452).
func (p *Prober) seeksDomain(number int32, within time.Duration) bool {
	return number == 18452 && time.Since(time.Unix(0, p.away.Load())) < within
}

// unreached is why there is no connection. The driver adds a text with a port that may not be the one we tried.
type unreached struct{ error }

// Unwrap returns the cause.
func (e *unreached) Unwrap() error { return e.error }

// dialFunc is the driver's dialer. It resolves names itself.
type dialFunc func(network, addr string) (net.Conn, error)

var _ mssql.HostDialer = dialFunc(nil)

// DialContext connects.
func (f dialFunc) DialContext(_ context.Context, network, addr string) (net.Conn, error) {
	return f(network, addr)
}

// HostName informs the driver that the dialer resolves names.
func (dialFunc) HostName() string { return "" }

// session is a connection after the login.
type session struct {
	conn driver.Conn
	life context.Context // of the attempt; its end cancels a statement
	busy *atomic.Bool    // that of the attempt
	now  circumstances   // of the present report
}

// begin notes that SQL Server works on a statement until done is called.
func (s *session) begin() (done func()) {
	s.busy.Store(true)
	return func() { s.busy.Store(false) }
}
