package lockout

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-kit/log/level"
)

// Try is one use of a password. A nil Try, from a nil Guard, does nothing.
type Try struct {
	guard      *Guard
	peer       string
	digest     [sha256.Size]byte
	began      time.Time
	first      bool // see First
	isStarting bool // see Restarted
	// onRetryAccepted is nil unless an operator asked for the try. It is called if the password is accepted.
	onRetryAccepted func(peer string)
	sent            atomic.Bool // the password or its proof is leaving
	once            sync.Once   // for end
	releaseOnce     sync.Once
	done            chan struct{} // closed when others need not wait any more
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

// timeout is how long others wait for the try at most. A first try ends by itself sooner, within AnswerTimeout.
func (t *Try) timeout() time.Duration {
	if t.first {
		return 2 * AnswerTimeout
	}
	return t.guard.timeout
}

// blocksOthers reports whether others have to wait for the try.
func (t *Try) blocksOthers(now time.Time) bool {
	if t == nil || now.Sub(t.began) >= t.timeout() {
		return false
	}
	select {
	case <-t.done:
		return false
	default:
		return true
	}
}

// end records the result and releases the tries that wait. Only its first call counts, so a caller can defer Done. outcome changes the
// state (see record), and reports whether the next run must know of the change.
func (t *Try) end(outcome func(*Guard, *peerState) bool) {
	if t == nil {
		return
	}
	t.once.Do(func() {
		mustSave := t.record(outcome)
		if mustSave && t.guard.changed != nil {
			t.guard.changed()
		}
		t.release()
	})
}

// record runs outcome with the lock, unless the peer was forgotten or the password has changed.
func (t *Try) record(outcome func(*Guard, *peerState) bool) (mustSave bool) {
	g := t.guard
	g.mu.Lock()
	defer g.mu.Unlock()
	p := g.peers[t.peer]
	if p == nil || g.digest != t.digest {
		return false
	}
	return outcome(g, p)
}

// release ends the wait of others.
func (t *Try) release() { t.releaseOnce.Do(func() { close(t.done) }) }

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
		err = &unansweredError{peer: t.peer, err: err}
		*p = peerState{rejection: err, rejectedAt: now, secondTryAt: now.Add(startupDelay), doubted: true}
		g.account.countRejection(now, err)
		until := p.heldUntil(now, g.scope)
		const peerAccepted = false // nobody has accepted the password yet
		if accountHeld := g.account.heldUntil(now, peerAccepted, g.limit()); !accountHeld.IsZero() {
			until = accountHeld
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
	if t != nil && t.onRetryAccepted != nil {
		defer t.onRetryAccepted(t.peer) // after the result is recorded, and without the lock
	}
	t.end(func(g *Guard, p *peerState) bool {
		if p.rejection != nil {
			_ = level.Info(g.logger).Log("msg", "password accepted again", "peer", t.peer)
		}
		now := time.Now()
		firstAcceptance := g.scope == Domain && !g.account.authenticated
		wasRejected := g.account.refusals > 0 || p.rejection != nil || len(g.earlierRefusals) > 0
		g.earlierRefusals = slices.DeleteFunc(g.earlierRefusals, func(r Refusal) bool { return g.scope == Domain || r.Peer == t.peer })
		if t.onRetryAccepted != nil && g.scope == Domain { // the account works again, so the other peers may accept it too
			g.clearRejections()
		}
		g.account = account{authenticated: true, acceptedAt: now, retry: retry{usedAt: g.account.retry.usedAt}}
		*p = peerState{authenticated: true, acceptedAt: now}
		return firstAcceptance || wasRejected
	})
}

// Refused says that the peer itself rejected the password. The error is its answer, and must not contain the password.
func (t *Try) Refused(err error) {
	t.refused(err, secondTryDelay, (*peerState).acceptedRecently)
}

// RefusedByServer is Refused for a SQL Server that has been running for a while, and checks the password itself. That fault is not
// transient, so a sparing Guard saves its second try for an operator (Retry).
func (t *Try) RefusedByServer(err error) {
	if t == nil || t.guard.scope == Domain || !t.guard.sparing {
		t.Refused(err)
		return
	}
	t.refused(err, secondTryByOperator, (*peerState).acceptedRecently)
}

// Doubted records a rejection that an attacker may have forged, because it came over HTTP. If nobody has accepted the password yet, it may
// really be wrong, and Doubted is the same as Refused. If it was accepted before, the account of a domain is not used for this peer for a
// minute, and still used for all others. That does not lock the account even if the password was changed, because domain controllers do not
// count logins with the last two passwords (github.com/samba-team/samba, source4/auth/ntlm/auth_sam.c, authsam_password_check_and_record).
func (t *Try) Doubted(err error) {
	if t == nil || !t.guard.domainAccepted() {
		t.Refused(err)
		return
	}
	t.end(func(g *Guard, p *peerState) bool {
		if p.rejection == nil {
			_ = level.Warn(g.logger).Log("msg", "password rejected over HTTP", "peer", t.peer, "err", err)
		}
		now := time.Now()
		*p = peerState{
			authenticated: p.authenticated, acceptedAt: p.acceptedAt,
			rejection: err, rejectedAt: now, secondTryAt: now.Add(startupDelay), doubted: true,
		}
		return false // the next run need not know, because this rejection counts only for a minute
	})
}

// domainAccepted reports whether any peer has accepted the password of a domain account. An acceptance by an earlier process is ignored.
func (g *Guard) domainAccepted() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.scope == Domain && g.account.authenticated
}

// refused holds the password back until it can no longer lock an account. If it is probably right, one more try is allowed after pause.
//
// pause also shows the kind of rejection: secondTryDelay for an ordinary one, startupDelay for that of a peer that is starting, and
// secondTryByOperator if the second try is saved for an operator.
func (t *Try) refused(err error, pause time.Duration, probablyRight func(*peerState, time.Time) bool) {
	t.end(func(g *Guard, p *peerState) bool {
		now := time.Now()
		firstRejection := g.scope == Machine || g.account.refusals == 0
		// probablyRight reads the last acceptance, so it must run before the state of the peer is replaced.
		getsSecondTry := probablyRight(p, now) && firstRejection
		*p = peerState{rejection: err, rejectedAt: now, wasStarting: t.isStarting || pause == startupDelay}
		switch {
		case getsSecondTry && pause == secondTryByOperator:
			p.secondTrySaved = true
		case getsSecondTry:
			p.secondTryAt = now.Add(pause)
		}
		refusalsBefore := g.account.refusals
		g.account.countRejection(now, err)
		if t.onRetryAccepted != nil { // an operator's try may come after the window, and a restarted count would let other peers be asked
			g.account.refusals = refusalsBefore + 1
		}
		g.account.rejectedAtStart = pause == startupDelay
		_ = level.Warn(g.logger).Log("msg", "password rejected, not sent again for now", "peer", t.peer, "until",
			p.heldUntil(now, g.scope).Format(time.RFC3339), "err", err)
		return true
	})
}
