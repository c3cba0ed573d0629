package lockout

import (
	"maps"
	"slices"
	"time"
)

// An operator who has repaired an account can ask for one try before holdTime ends. That must not add a wrong password to those that
// count already. So it is possible only
//   - if the Guard has saved its second try (RefusedByServer),
//   - if the domain has accepted the same password before, because domain controllers do not count the last two passwords (see Doubted),
//   - or when the rejections of all programs no longer count.

const (
	// secondTryByOperator is a special delay for Try.refused: the second try never starts by itself, only through Retry.
	secondTryByOperator time.Duration = -1
	// rejectionExpiry is the time after which a rejection no longer counts, nor those that other programs got for the same cause.
	rejectionExpiry = window + recent
)

// retry is an operator's request for one try: with one peer or, for a domain account, with any.
type retry struct {
	askedAt    time.Time         // when the operator asked; zero once the request is used
	usedAt     time.Time         // when a login last used a request
	onAccepted func(peer string) // called if the password is accepted; nil without a request
}

// waiting reports whether a request waits for the next login.
func (r *retry) waiting(now time.Time) bool {
	return r.onAccepted != nil && now.Sub(r.askedAt) < recent
}

// use ends the request, and returns what to call if the password is accepted.
func (r *retry) use(now time.Time) func(string) {
	onAccepted := r.onAccepted
	*r = retry{usedAt: now}
	return onAccepted
}

// retryOf is the request that applies to a peer. The caller holds the lock.
func (g *Guard) retryOf(p *peerState) *retry {
	if g.scope == Domain {
		return &g.account.retry
	}
	return &p.retry
}

// retryFrom is from when an operator may ask for a try with a peer; zero if at any time. The caller holds the lock.
func (g *Guard) retryFrom(p *peerState) time.Time {
	r := g.retryOf(p)
	lastRejection := p.rejectedAt
	// A try is harmless if it is the saved second try, or if the domain has accepted the password before. One such try is allowed in
	// each rejectionExpiry.
	harmless := p.secondTrySaved
	if g.scope == Domain {
		lastRejection = g.account.rejectedAt
		harmless = g.account.authenticated
	}
	if harmless && time.Since(r.usedAt) >= rejectionExpiry {
		return time.Time{}
	}
	return slices.MaxFunc([]time.Time{lastRejection, p.rejectedAt, r.usedAt}, time.Time.Compare).Add(rejectionExpiry)
}

// Hold says which peers have rejected a password that is not sent to them now.
type Hold struct {
	Peers []string
	// Until is when the next try is. RetryFrom is from when Retry allows one; zero if it does now.
	Until, RetryFrom time.Time
	// Starting says that each of the peers was starting, and gets its second try in a moment. The password is probably right.
	Starting bool
}

// Hold returns where the password is held back. It has no peers if it may be sent to all.
func (g *Guard) Hold() Hold {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.hold(time.Now())
}

// hold is Hold for a caller with the lock. Until and RetryFrom are the earliest times among the peers.
func (g *Guard) hold(now time.Time) (h Hold) {
	starting := 0
	for _, peer := range slices.Sorted(maps.Keys(g.peers)) {
		p := g.peers[peer]
		_, held := g.blocked(now, peer)
		if held == nil || p.rejection == nil {
			continue
		}
		until := held.Until
		from := g.retryFrom(p)
		if r := g.retryOf(p); r.waiting(now) { // an operator has asked already, so the next login is the next try
			until = now
			from = r.askedAt.Add(rejectionExpiry)
		}
		if len(h.Peers) == 0 || until.Before(h.Until) {
			h.Until = until
		}
		if len(h.Peers) == 0 || from.Before(h.RetryFrom) {
			h.RetryFrom = from
		}
		triesAgainSoon := !p.secondTryAt.IsZero() && held.Until.Sub(now) <= startupDelay
		if p.wasStarting && triesAgainSoon {
			starting++
		}
		h.Peers = append(h.Peers, peer)
	}
	h.Starting = starting > 0 && starting == len(h.Peers)
	if !h.RetryFrom.After(now) {
		h.RetryFrom = time.Time{}
	}
	return h
}

// Retry lets the next login send a password that is held back: once to each peer that has an account of its own, or once for a domain. It
// reports false if that could lock the account, or if nothing is held back. accepted is called for each peer that then accepts the
// password.
func (g *Guard) Retry(accepted func(peer string)) (allowed bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := time.Now()
	for _, peer := range g.hold(now).Peers {
		p := g.peers[peer]
		r := g.retryOf(p)
		if r.waiting(now) {
			continue
		}
		if g.retryFrom(p).After(now) {
			continue
		}
		r.askedAt = now
		r.onAccepted = accepted
		allowed = true
	}
	return allowed
}

// Vouch says that a peer has just accepted the same password from another part of the program. That has also reset the account's counter.
func (g *Guard) Vouch(peer string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.scope == Domain {
		g.clearRejections()
	} else if p := g.peers[peer]; p != nil && p.rejection != nil {
		delete(g.peers, peer)
	}
}
