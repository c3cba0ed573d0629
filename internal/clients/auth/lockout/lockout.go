// Package lockout prevents a wrong password from locking its account. A password that a peer has rejected is not sent to it
// again until it changes, or until the rejection no longer counts under any common lockout policy.
//
//	guard := lockout.New(lockout.Machine, logger)
//	try, err := guard.Try(ctx, "HV1", password) // *Blocked: not allowed now; it contains the peer's last answer
//	…
//	try.Refused(err) // or Accepted, Unanswered, or Done if the answer was neither
//
// The first logins of a domain account need more care. Until a peer has accepted the password, now or in an earlier run, it is sent to
// one peer at a time, and the others wait for its answer. A slow domain controller counts a wrong password even if the caller has left.
// So the login waits for the answer for up to AnswerTimeout (Kerberos: 10 s), and counts as rejected if there is none.
//
// These limits remain:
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
	"strings"
	"sync"
	"time"

	"github.com/go-kit/log"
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
	// holdTime is how long a rejected password is not sent again.
	holdTime = 3*window + 2*recent
	// recent is how long an event counts as recent: an acceptance, a start of a peer, or the permission for a second try.
	recent = 2 * time.Minute
	// secondTryDelay is the wait before a second try. A peer gets one if it accepted the password recently, because a SQL Server that
	// cannot reach its domain for a moment rejects the right password, too.
	secondTryDelay = 10 * time.Second
	// startupDelay replaces secondTryDelay after a start of the peer, which takes about a minute to reach its domain.
	startupDelay = time.Minute
	// maxRejections is how many rejections within the window block a domain account everywhere, not only at the peers that rejected
	// it. For secondTryDelay after the first rejection, only peers that accepted the password before are asked. If one of them accepts
	// it, the fault lies with a single peer, and Windows resets the counter.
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
	return fmt.Sprintf("%v; not tried again before %s unless the password changes or its file is saved again, "+
		"so that the account is not locked", b.Err, b.Until.UTC().Format(time.RFC3339))
}

// Unwrap returns the peer's answer.
func (b *Blocked) Unwrap() error { return b.Err }

// Text returns the text of an error without the time until which the password is held back. It is for pages that show that time once.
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
	// unprovenLimit is how many rejections block a domain account whose password nobody has accepted yet.
	unprovenLimit int
	// sparing is true in a program that runs beside the exporter.
	sparing bool

	mu     sync.Mutex
	digest [sha256.Size]byte // of the password that the following fields are about
	peers  map[string]*peerState
	// account is what is known about a domain account, from all peers.
	account account
	saved   time.Time // when the file of the password was saved; zero if there is none
	// recalled is what an earlier process knew, and inherited are the Guards of an earlier configuration. Both are nil after they were
	// compared with the password.
	recalled        *Memory
	inherited       []*Guard
	acceptedEarlier bool   // the password was accepted in an earlier process or configuration
	changed         func() // see OnChange; may be nil
	// unwatched is set by Unwatched, and earlierRefusals are the rejections of such a password in earlier runs.
	unwatched       bool
	earlierRefusals []Refusal
}

// account counts consecutive rejections within the window, without an acceptance in between.
type account struct {
	authenticated   bool      // a peer has accepted the password
	acceptedAt      time.Time // of the last acceptance, maybe in an earlier process
	refusals        int
	rejectedAt      time.Time // of the last rejection
	err             error     // the answer of the last rejection
	rejectedAtStart bool      // the last rejection came from a peer that was starting
	pending         *Try      // the last try that others had to wait for; it may have ended
	retry           retry
}

// heldUntil returns until when a peer must not be asked; zero if it may be. peerAccepted says that this peer has accepted the password
// before, and limit how many rejections block the account.
func (a *account) heldUntil(now time.Time, peerAccepted bool, limit int) time.Time {
	until := time.Time{}
	acceptedOnlyElsewhere := a.authenticated && !peerAccepted
	switch {
	case a.refusals >= limit:
		until = a.rejectedAt.Add(holdTime)
	case a.refusals > 0 && acceptedOnlyElsewhere: // see maxRejections
		until = a.rejectedAt.Add(secondTryDelay)
	}
	if now.Before(until) {
		return until
	}
	return time.Time{}
}

// countRejection counts a rejection. The count starts again if the previous rejection is older than the window.
func (a *account) countRejection(now time.Time, err error) {
	if now.Sub(a.rejectedAt) > window {
		a.refusals = 0
	}
	a.refusals++
	a.rejectedAt = now
	a.err = err
}

// peerState is what is known about one peer.
type peerState struct {
	authenticated  bool      // the peer has accepted the password
	acceptedAt     time.Time // of the last acceptance; zero once the password was rejected
	rejection      error     // the answer with which it rejected the password; nil if there is none
	rejectedAt     time.Time // of the last rejection
	unreachableAt  time.Time // see Restarted
	secondTryAt    time.Time // from when a second try is allowed; zero if none is
	doubted        bool      // the rejection is not certain, and counts only until secondTryAt
	wasStarting    bool      // the peer was starting when it rejected the password
	secondTrySaved bool      // the second try was saved for an operator
	pending        *Try      // as account.pending, for an account of this peer alone
	retry          retry
}

// acceptedRecently reports whether the peer accepted the password a moment ago, so that it is probably right.
func (p *peerState) acceptedRecently(now time.Time) bool { return now.Sub(p.acceptedAt) <= recent }

// heldUntil returns until when the peer must not be asked; zero if it may be.
//
// A peer may be down when its second try is due. A domain account keeps that try, because its password has worked before, and a domain
// does not count its last two passwords (see Doubted). A machine counts each one, so its try waits until the rejection has expired.
func (p *peerState) heldUntil(now time.Time, scope Scope) time.Time {
	missedSecondTry := !p.doubted && now.Sub(p.secondTryAt) > recent
	until := p.secondTryAt
	switch {
	case p.secondTryAt.IsZero():
		until = p.rejectedAt.Add(holdTime)
	case missedSecondTry && scope == Machine:
		until = p.rejectedAt.Add(rejectionExpiry)
	}
	if p.rejection == nil || !now.Before(until) {
		return time.Time{}
	}
	return until
}

// New returns the Guard of an account. It logs which passwords are not sent, and until when.
func New(s Scope, l log.Logger) *Guard {
	g := &Guard{scope: s, logger: l, timeout: timeout, unprovenLimit: maxRejections, peers: map[string]*peerState{}}
	if s == Domain {
		g.timeout = domainTimeout
	}
	return g
}

// NewSparing returns a Guard that sends the password of a domain account only once before a peer has accepted it. If the one
// peer that was asked is wrong, nobody else is asked for a long time.
func NewSparing(s Scope, l log.Logger) *Guard {
	g := New(s, l)
	g.unprovenLimit = 1
	g.sparing = true
	return g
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
		decided := g.decide(time.Now(), peer, digest)
		if decided.held != nil {
			return nil, decided.held
		}
		if decided.try != nil {
			return decided.try, nil
		}
		pending := decided.waitFor
		timer := time.NewTimer(time.Until(pending.began.Add(pending.timeout())))
		select {
		case <-pending.done:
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
	now := time.Now()
	g.usePassword(sha256.Sum256([]byte(secret)))
	p, held := g.blocked(now, peer)
	if held != nil && !g.retryOf(p).waiting(time.Now()) { // an operator's request lifts the hold for one try
		return held
	}
	return nil
}

// Held returns until when a rejected password is held back: from all peers if it is that of a domain account, otherwise from any. It is
// zero if the password may be sent.
func (g *Guard) Held() time.Time {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := time.Now()
	if g.scope == Domain {
		const peerAccepted = true // leaves out the short wait that applies only to some peers
		return g.account.heldUntil(now, peerAccepted, g.limit())
	}
	last := time.Time{}
	for _, p := range g.peers {
		if until := p.heldUntil(now, g.scope); until.After(last) {
			last = until
		}
	}
	return last
}

// usePassword makes the state of the Guard refer to the password with this digest. For another password than the last one, it drops all
// that is known, and applies what was inherited or recalled. The caller holds the lock.
func (g *Guard) usePassword(digest [sha256.Size]byte) {
	if digest == g.digest {
		return
	}
	g.digest = digest
	g.account = account{}
	clear(g.peers)
	g.applyEarlierState()
}

// blocked returns the state of a peer, and why the password must not be sent to that peer. The *Blocked is nil if the password may be sent.
// The caller holds the lock.
func (g *Guard) blocked(now time.Time, peer string) (*peerState, *Blocked) {
	p := g.peer(peer)
	if until := p.heldUntil(now, g.scope); !until.IsZero() {
		return p, &Blocked{Err: p.rejection, Until: until}
	}
	if g.scope != Domain {
		return p, nil
	}
	if until := g.account.heldUntil(now, p.authenticated, g.limit()); !until.IsZero() {
		return p, &Blocked{Err: g.account.err, Until: until}
	}
	// After a rejection by a peer that was starting, all starting peers wait (see Restarted).
	rejectedAtStart := g.account.rejectedAtStart && g.account.refusals > 0
	mustWait := rejectedAtStart && p.isStarting(now)
	waitEnds := g.account.rejectedAt.Add(startupDelay)
	if mustWait && now.Before(waitEnds) {
		return p, &Blocked{Err: g.account.err, Until: waitEnds}
	}
	return p, nil
}

// peer returns what is known about a peer, and adds an empty state for a new peer. The caller holds the lock.
func (g *Guard) peer(name string) *peerState {
	if g.peers[name] == nil {
		g.peers[name] = &peerState{}
	}
	return g.peers[name]
}

// unproven reports whether nobody has accepted the password of a domain account, now or in an earlier run. The caller holds the lock.
func (g *Guard) unproven() bool {
	return g.scope == Domain && !g.account.authenticated && !g.acceptedEarlier
}

// limit is how many rejections block a domain account. The caller holds the lock.
func (g *Guard) limit() int {
	if g.unproven() {
		return g.unprovenLimit
	}
	return maxRejections
}

// decision is the result of decide. Exactly one field is set.
type decision struct {
	try     *Try     // the password may be sent
	held    *Blocked // it must not be sent
	waitFor *Try     // the result of this other try is needed first
}

// decide begins a new try, unless the password is held back or another try must end first.
func (g *Guard) decide(now time.Time, peer string, digest [sha256.Size]byte) decision {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.usePassword(digest)
	p, held := g.blocked(now, peer)
	operatorRetry := g.retryOf(p)
	if held != nil && !operatorRetry.waiting(now) {
		return decision{held: held}
	}
	// Tries take turns for each account: that of the peer, or the one that all peers of a domain share.
	pendingSlot := &p.pending
	mayBeRejected := !p.authenticated
	if g.scope == Domain {
		pendingSlot = &g.account.pending
		mayBeRejected = !g.account.authenticated || g.account.refusals > 0
	}
	t := &Try{
		guard: g, peer: peer, digest: digest, began: now,
		first: g.unproven(), isStarting: p.isStarting(now), done: make(chan struct{}),
	}
	// A password that may be rejected is sent in one try at a time, so that the others can learn from the answer.
	if mayBeRejected || t.isStarting {
		if other := *pendingSlot; other.blocksOthers(now) {
			return decision{waitFor: other}
		}
		*pendingSlot = t
	}
	if held != nil { // only the operator's request allows this try
		t.onRetryAccepted = operatorRetry.use(now)
	}
	return decision{try: t}
}
