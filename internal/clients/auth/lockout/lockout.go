// Package lockout prevents a wrong password from locking its account. A password that a peer has rejected is not sent to it
// again until it changes, or until the rejection no longer counts under any common lockout policy.
//
//	k := lockout.New(lockout.Machine, logger)
//	try, err := k.Try(ctx, "HV1", password) // *Blocked: not allowed now; it contains the peer's last answer
//	…
//	try.Refused(err) // or Accepted, Unanswered, or Done if the answer was neither
//
// The first logins of a domain account need more care. Until a peer has accepted the password, now or in an earlier run, it is sent to
// one peer at a time, and the others wait for its answer. A slow domain controller counts a wrong password even if the caller has left.
// So the login waits for the answer for up to AnswerTimeout (Kerberos: 10 s), and counts as rejected if there is none.
//
// What remains:
//   - If a peer hangs or disconnects just after it received the right password for the first time, the others wait for its answer. The
//     exporter then tries another peer. The receiver does not use the account for 49 minutes, unless the password changes or its file is
//     saved again. Neither does preflight, even if it was interrupted and runs again.
//   - A Guard knows of earlier answers only if it inherits or recalls them. Both programs inherit them at a reload, and recall them at a
//     restart if they can write to their folder. A restart cannot see whether a password in an environment variable was corrected, so it
//     sends such a password twice.
//
// A Guard belongs to one account, no matter who uses it. It is safe for concurrent use, and starts no goroutine.
package lockout

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-kit/log"
	"github.com/go-kit/log/level"
)

// The lockout policy that must never be triggered: the fifth wrong password locks the account (CIS benchmarks for Microsoft
// Windows Server, 1.2.2, "5 or fewer"), and the counter restarts with a wrong password more than fifteen minutes after the
// last one (1.2.4, "15 or more minutes"; MS-SAMR 3.1.5.14.6). Logins of SQL Server follow the policy of their computer.
//
// Three programs may use one account: the exporter, the receiver and preflight. The exporter sends a wrong password twice, the
// others once (NewSparing), and then none of them for longer than three windows. Of three programs, two are then more than a
// window apart, so that the counter restarts before a fifth wrong password, whenever the programs start.
const (
	// window is how long a wrong password counts.
	window = 15 * time.Minute
	// silence is how long a rejected password is not sent again.
	silence = 3*window + 2*recent
	// A password that the peer accepted within recent before its rejection may be tried once more after again: a SQL Server
	// that cannot reach its domain for a moment rejects the right password, too. This second try expires after recent.
	recent = 2 * time.Minute
	again  = 10 * time.Second
	// starting replaces again after a start of the peer, which takes about a minute to reach its domain.
	starting = time.Minute
	// maxRejections is how many rejections within the window block a domain account everywhere, not only at the peers that rejected
	// it. After the first rejection, only peers that accepted the password before are asked, for as long as again: if one of
	// them accepts it, the fault lies with a single peer, and Windows resets the counter.
	maxRejections = 2
)

// How long a try makes others with the same password wait, unless it is a first try. A peer that rejects a password does so at once, but
// may have to ask a distant domain controller first.
const (
	timeout       = 200 * time.Millisecond
	domainTimeout = 2 * time.Second
)

// AnswerTimeout is how long a first try (Try.First) waits for the answer of the peer, even if its caller leaves earlier.
const AnswerTimeout = 30 * time.Second

// Scope says where an account exists.
type Scope int

// The scopes.
const (
	// Machine: each peer has its own account with that name, such as a SQL Server login or a local Windows user.
	Machine Scope = iota
	// Domain: all peers share one account.
	Domain
)

// String is the scope in lower case.
func (s Scope) String() string {
	switch s {
	case Machine:
		return "machine"
	case Domain:
		return "domain"
	}
	return fmt.Sprintf("Scope(%d)", int(s))
}

// Blocked says that a password was not sent, with the peer's answer to the last try.
type Blocked struct {
	Err   error
	Until time.Time // when it may be sent again; zero if the caller was waiting for another try
	// Waited is the peer of another try that had no result yet when the caller's time ended. Nobody has rejected the password
	// then. Otherwise it is empty.
	Waited string
}

// Error says what was rejected, and until when it is not sent again.
func (b *Blocked) Error() string {
	if b.Until.IsZero() {
		return b.Err.Error()
	}
	return fmt.Sprintf("%v; not tried again before %s unless the password changes or its file is saved again, so that the account is not locked", b.Err,
		b.Until.UTC().Format(time.RFC3339))
}

// Unwrap returns the peer's answer.
func (b *Blocked) Unwrap() error { return b.Err }

// Text is the text of an error without until when the password is held back, for readers who learn that once, beside it.
func Text(err error) string {
	text := err.Error()
	if h, ok := errors.AsType[*Blocked](err); ok {
		text = strings.Replace(text, h.Error(), h.Err.Error(), 1)
	}
	return text
}

// errPending says that the caller's time ended while it waited for the result of another try.
var errPending = errors.New("waiting for the result of another login with the same password")

// Guard knows what happened to one account's password. Create it with New; a nil Guard blocks nothing.
type Guard struct {
	scope   Scope
	logger  log.Logger
	timeout time.Duration
	// first is how many rejections block a domain account whose password nobody has accepted yet.
	first int
	// sparing is true in a program that runs beside the exporter.
	sparing bool

	mu     sync.Mutex
	digest [sha256.Size]byte // of the password that the following fields are about
	peers  map[string]*peerState
	// account is what is known about a domain account, from all peers.
	account account
	saved   time.Time // when the file of the password was saved; zero if there is none
	// recalled is what an earlier process knew, and inherited what the Guards of an earlier configuration know; nil after their comparison
	// with the password. known says that the password was accepted then.
	recalled  *Memory
	inherited []*Guard
	known     bool
	changed   func() // see OnChange; may be nil
	// unwatched is as in Unwatched, and earlier are the rejections of such a password in earlier runs.
	unwatched bool
	earlier   []Refusal
}

// account counts consecutive rejections within the window, without an acceptance in between.
type account struct {
	authenticated bool      // a peer has accepted the password
	accepted      time.Time // the last time, maybe by an earlier process
	refusals      int
	at            time.Time // of the last rejection
	err           error
	booting       bool // the last rejection came from a peer that was starting
	pending       *Try
	retry         retry
}

// held reports until when a peer must not be asked; zero if it may be. proven says that this peer has accepted the password
// before, and limit how many rejections block the account.
func (a *account) held(now time.Time, authenticated bool, limit int) time.Time {
	until := time.Time{}
	switch {
	case a.refusals >= limit:
		until = a.at.Add(silence)
	case a.refusals > 0 && a.authenticated && !authenticated:
		until = a.at.Add(again)
	}
	if now.Before(until) {
		return until
	}
	return time.Time{}
}

// refused counts a rejection.
func (a *account) refused(now time.Time, err error) {
	if now.Sub(a.at) > window {
		a.refusals = 0
	}
	a.refusals++
	a.at, a.err = now, err
}

// peerState is what is known about one peer.
type peerState struct {
	authenticated bool
	accepted      time.Time // the last time; zero once the password was rejected
	refused       error
	at            time.Time // of the last rejection
	away          time.Time // see Restarted
	second        time.Time // from when a second try is allowed; zero if none is
	doubted       bool      // the rejection is not certain, and counts only until second
	spare         bool      // the second try was saved for an operator
	pending       *Try
	retry         retry
}

// held reports until when the peer must not be asked; zero if it may be.
func (p *peerState) held(now time.Time) time.Time {
	until := p.at.Add(silence)
	if p.doubted {
		until = p.second
	}
	switch {
	case p.refused == nil || !now.Before(until):
		return time.Time{}
	case p.second.IsZero() || now.Sub(p.second) > recent:
		return until
	case now.Before(p.second):
		return p.second
	}
	return time.Time{}
}

// New returns the Guard of an account. It logs which passwords are not sent, and until when.
func New(s Scope, l log.Logger) *Guard {
	k := &Guard{scope: s, logger: l, timeout: timeout, first: maxRejections, peers: map[string]*peerState{}}
	if s == Domain {
		k.timeout = domainTimeout
	}
	return k
}

// NewSparing returns a Guard that sends the password of a domain account only once before a peer has accepted it. If the one
// peer that was asked is wrong, nobody else is asked for a long time.
func NewSparing(s Scope, l log.Logger) *Guard {
	k := New(s, l)
	k.first, k.sparing = 1, true
	return k
}

// Try asks whether a password may be sent to a peer now, and waits for the result of another try: for a moment, or until ctx ends if that
// is a first try. Call it just before the password or its proof is sent, so that a peer that never gets that far delays nobody. The error
// is a *Blocked, or that of ctx if it was already over. The caller must end the returned Try by one of its methods.
func (g *Guard) Try(ctx context.Context, peer, secret string) (*Try, error) {
	if g == nil {
		return nil, nil
	}
	digest := sha256.Sum256([]byte(secret))
	for {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		try, held, pending := g.decide(time.Now(), peer, digest)
		switch {
		case held != nil:
			return nil, held
		case try != nil:
			return try, nil
		}
		timer := time.NewTimer(time.Until(pending.began.Add(pending.timeout())))
		select {
		case <-pending.over:
		case <-timer.C:
		case <-ctx.Done():
			timer.Stop()
			return nil, &Blocked{Err: errPending, Waited: pending.peer}
		}
		timer.Stop()
	}
}

// Check reports whether a password is held back from a peer, without using it. The error is a *Blocked.
func (g *Guard) Check(peer, secret string) error {
	if g == nil {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if p, held := g.blocked(time.Now(), peer, sha256.Sum256([]byte(secret))); held != nil && !g.retryOf(p).granted(time.Now()) {
		return held
	}
	return nil
}

// Held returns until when a rejected password is held back: from all peers if it is that of a domain account, otherwise from any. It is zero
// if the password may be sent.
func (g *Guard) Held() time.Time {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := time.Now()
	if g.scope == Domain {
		return g.account.held(now, true, g.limit())
	}
	last := time.Time{}
	for _, p := range g.peers {
		if until := p.held(now); until.After(last) {
			last = until
		}
	}
	return last
}

// blocked returns what is known about a peer, and why the password must not be sent to it, if so. The caller holds the lock.
func (g *Guard) blocked(now time.Time, peer string, digest [sha256.Size]byte) (*peerState, *Blocked) {
	if digest != g.digest {
		g.digest, g.account = digest, account{}
		clear(g.peers)
		g.remember()
	}
	p := g.peer(peer)
	if until := p.held(now); !until.IsZero() {
		return p, &Blocked{Err: p.refused, Until: until}
	}
	if g.scope == Domain {
		if until := g.account.held(now, p.authenticated, g.limit()); !until.IsZero() {
			return p, &Blocked{Err: g.account.err, Until: until}
		}
		if until := g.account.at.Add(starting); g.account.booting && g.account.refusals > 0 && p.starts(now) && now.Before(until) {
			return p, &Blocked{Err: g.account.err, Until: until}
		}
	}
	return p, nil
}

// peer returns what is known about a peer. The caller holds the lock.
func (g *Guard) peer(name string) *peerState {
	if g.peers[name] == nil {
		g.peers[name] = &peerState{}
	}
	return g.peers[name]
}

// unproven reports whether nobody has accepted the password of a domain account, now or in an earlier run. The caller holds the lock.
func (g *Guard) unproven() bool { return g.scope == Domain && !g.account.authenticated && !g.known }

// limit is how many rejections block a domain account. The caller holds the lock.
func (g *Guard) limit() int {
	if g.unproven() {
		return g.first
	}
	return maxRejections
}

// decide returns a new try, or the reason why none is allowed, or the other try to wait for.
func (g *Guard) decide(now time.Time, peer string, digest [sha256.Size]byte) (*Try, *Blocked, *Try) {
	g.mu.Lock()
	defer g.mu.Unlock()
	p, held := g.blocked(now, peer, digest)
	if r := g.retryOf(p); held != nil && !r.granted(now) {
		return nil, held, nil
	}
	pending, doubtful := &p.pending, !p.authenticated
	if g.scope == Domain {
		pending, doubtful = &g.account.pending, !g.account.authenticated || g.account.refusals > 0
	}
	t := &Try{keeper: g, peer: peer, digest: digest, began: now, first: g.unproven(), starts: p.starts(now), over: make(chan struct{})}
	if doubtful || t.starts {
		if (*pending).excludes(now) {
			return nil, nil, *pending
		}
		*pending = t
	}
	if held != nil {
		t.retried = g.retryOf(p).use(now)
	}
	return t, nil, nil
}

// Try is one use of a password. A nil Try, from a nil Guard, does nothing.
type Try struct {
	keeper *Guard
	peer   string
	digest [sha256.Size]byte
	began  time.Time
	first  bool
	starts bool // see Restarted
	// retried is set if an operator asked for the try, and is called if the password is accepted.
	retried func(peer string)
	sent    atomic.Bool // the password or its proof is leaving
	once    sync.Once
	free    sync.Once
	over    chan struct{} // closed when others need not wait any more
}

// First reports whether nobody has accepted the password of a domain account yet. The caller must then wait for the answer for
// AnswerTimeout, even if its own context ends earlier.
func (t *Try) First() bool { return t != nil && t.first }

// Sending says that the password or its proof leaves now. Before that, a first try that ends without an answer counts as nothing.
func (t *Try) Sending() {
	if t != nil {
		t.sent.Store(true)
	}
}

// timeout is how long others wait for the try at most. A first try always ends before.
func (t *Try) timeout() time.Duration {
	if t.first {
		return 2 * AnswerTimeout
	}
	return t.keeper.timeout
}

// excludes reports whether others have to wait for the try.
func (t *Try) excludes(now time.Time) bool {
	if t == nil || now.Sub(t.began) >= t.timeout() {
		return false
	}
	select {
	case <-t.over:
		return false
	default:
		return true
	}
}

// end records the first result, unless the password has changed meanwhile. outcome reports whether the next run must know of it.
func (t *Try) end(outcome func(*Guard, *peerState) bool) {
	if t == nil {
		return
	}
	t.once.Do(func() {
		if t.record(outcome) && t.keeper.changed != nil {
			t.keeper.changed()
		}
		t.release()
	})
}

func (t *Try) record(outcome func(*Guard, *peerState) bool) bool {
	k := t.keeper
	k.mu.Lock()
	defer k.mu.Unlock()
	p := k.peers[t.peer]
	return p != nil && k.digest == t.digest && outcome(k, p)
}

// release ends the wait of others.
func (t *Try) release() { t.free.Do(func() { close(t.over) }) }

// Done says that the peer neither accepted nor rejected the password.
func (t *Try) Done() { t.end(func(*Guard, *peerState) bool { return false }) }

// Answered says that the peer seems to have accepted the password, but has not proven it yet. Others need not wait for a first try any
// more. The caller must still end the Try.
func (t *Try) Answered() {
	if t.First() {
		t.release()
	}
}

// Unanswered says that the password or its proof was sent, and no answer arrived. For a first try, that may have been a rejection, so it
// counts as one for the account. The peer itself is not asked for a minute, so that another one can show that the password is right. The
// error must not contain the password.
func (t *Try) Unanswered(err error) {
	t.end(func(g *Guard, p *peerState) bool {
		if !t.first || !g.unproven() {
			return false
		}
		now := time.Now()
		err = &unansweredError{t.peer, err}
		*p = peerState{refused: err, at: now, second: now.Add(starting), doubted: true}
		g.account.refused(now, err)
		until := p.held(now)
		if all := g.account.held(now, false, g.limit()); !all.IsZero() {
			until = all
		}
		_ = level.Warn(g.logger).Log("msg", "login not answered, password not sent again for now", "peer", t.peer, "until",
			until.Format(time.RFC3339), "err", err)
		return true
	})
}

// ErrUnanswered means that the password is held back although nobody has rejected it.
var ErrUnanswered = errors.New("login not answered")

// unansweredError is the reason after Unanswered.
type unansweredError struct {
	peer string
	err  error
}

// Error says what happened, and what that may mean.
func (e *unansweredError) Error() string {
	return fmt.Sprintf("%s did not answer the login; the password may be wrong (%v)", e.peer, e.err)
}

// Is reports whether target is ErrUnanswered. The cause is not unwrapped, because a timeout in the past is not one of the present caller.
func (e *unansweredError) Is(target error) bool { return target == ErrUnanswered }

// Accepted says that the peer accepted the password.
func (t *Try) Accepted() {
	if t != nil && t.retried != nil {
		defer t.retried(t.peer)
	}
	t.end(func(g *Guard, p *peerState) bool {
		if p.refused != nil {
			_ = level.Info(g.logger).Log("msg", "password accepted again", "peer", t.peer)
		}
		now := time.Now()
		news := g.scope == Domain && !g.account.authenticated || g.account.refusals > 0 || p.refused != nil || len(g.earlier) > 0
		g.earlier = slices.DeleteFunc(g.earlier, func(r Refusal) bool { return g.scope == Domain || r.Peer == t.peer })
		if t.retried != nil && g.scope == Domain { // the account works again, so the other peers may accept it too
			g.forgive()
		}
		g.account = account{authenticated: true, accepted: now, retry: retry{used: g.account.retry.used}}
		*p = peerState{authenticated: true, accepted: now}
		return news
	})
}

// Refused says that the peer itself rejected the password. The error is its answer, and must not contain the password.
func (t *Try) Refused(err error) {
	t.refused(err, again, func(p *peerState, now time.Time) bool { return now.Sub(p.accepted) <= recent })
}

// RefusedByServer is Refused for a SQL Server that has been running for a while, and checks the password itself. That is no passing fault,
// so a sparing Guard saves its second try for an operator (Retry).
func (t *Try) RefusedByServer(err error) {
	if t == nil || t.keeper.scope == Domain || !t.keeper.sparing {
		t.Refused(err)
		return
	}
	t.refused(err, byOperator, func(p *peerState, now time.Time) bool { return now.Sub(p.accepted) <= recent })
}

// Doubted records a rejection that an attacker may have forged, because it came over HTTP. If nobody has accepted the password yet, it may
// really be wrong, and Doubted is the same as Refused. If it was accepted before, the account of a domain is not used for this peer for a
// minute, and still used for all others. That does not lock the account even if the password was changed, because domain controllers do not
// count logins with the last two passwords (github.com/samba-team/samba, source4/auth/ntlm/auth_sam.c, authsam_password_check_and_record).
func (t *Try) Doubted(err error) {
	if t == nil || !t.keeper.trusts() {
		t.Refused(err)
		return
	}
	t.end(func(g *Guard, p *peerState) bool {
		if p.refused == nil {
			_ = level.Warn(g.logger).Log("msg", "password rejected over HTTP", "peer", t.peer, "err", err)
		}
		now := time.Now()
		*p = peerState{authenticated: p.authenticated, accepted: p.accepted, refused: err, at: now, second: now.Add(starting), doubted: true}
		return false // it counts for a minute
	})
}

// trusts reports whether any peer has accepted the password of a domain account.
func (g *Guard) trusts() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.scope == Domain && g.account.authenticated
}

// refused blocks the password: for a moment if it is probably right, otherwise until it can no longer lock an account.
func (t *Try) refused(err error, moment time.Duration, right func(*peerState, time.Time) bool) {
	t.end(func(g *Guard, p *peerState) bool {
		now := time.Now()
		a := &g.account
		second := time.Time{}
		if right(p, now) && (g.scope == Machine || a.refusals == 0) {
			second = now.Add(moment)
		}
		*p = peerState{refused: err, at: now, second: second}
		if moment == byOperator {
			p.second, p.spare = time.Time{}, !second.IsZero()
		}
		before := a.refusals
		if a.refused(now, err); t.retried != nil { // the count must not begin again, which would let other peers be asked
			a.refusals = before + 1
		}
		a.booting = moment == starting
		_ = level.Warn(g.logger).Log("msg", "password rejected, not sent again for now", "peer", t.peer, "until",
			p.held(now).Format(time.RFC3339), "err", err)
		return true
	})
}
