package lockout

import (
	"maps"
	"slices"
	"time"
)

// An operator who has repaired an account can ask for one try before the silence ends. That must not add a wrong password to those that
// count already. So it is possible only
//   - if the Guard has saved its second try (RefusedByServer),
//   - if the domain has accepted the same password before, because domain controllers do not count the last two passwords (see Doubted),
//   - or when the rejections of all programs no longer count.

const (
	// byOperator stands for the time of a second try that only Retry starts.
	byOperator time.Duration = -1
	// forgotten is when a rejection no longer counts, and neither do those of other programs for the same cause.
	forgotten = window + recent
)

// retry is an operator's request for one try: with one peer or, for a domain account, with any.
type retry struct {
	asked, used time.Time
	accepted    func(peer string)
}

// granted reports whether a request waits for the next login.
func (r *retry) granted(now time.Time) bool { return r.accepted != nil && now.Sub(r.asked) < recent }

// use ends the request, and returns what to call if the password is accepted.
func (r *retry) use(now time.Time) func(string) {
	accepted := r.accepted
	*r = retry{used: now}
	return accepted
}

// retryOf is the request that applies to a peer. The caller holds the lock.
func (g *Guard) retryOf(p *peerState) *retry {
	if g.scope == Domain {
		return &g.account.retry
	}
	return &p.retry
}

// retryFrom is from when an operator may ask for a try with a peer. The caller holds the lock.
func (g *Guard) retryFrom(p *peerState) time.Time {
	r, last, harmless := g.retryOf(p), p.at, p.spare
	if g.scope == Domain {
		last, harmless = g.account.at, g.account.authenticated
	}
	if harmless && time.Since(r.used) >= forgotten {
		return time.Time{}
	}
	return slices.MaxFunc([]time.Time{last, p.at, r.used}, time.Time.Compare).Add(forgotten)
}

// Hold says which peers have rejected a password that is not sent to them now.
type Hold struct {
	Peers []string
	// Until is when the next try is. RetryFrom is from when Retry allows one; zero if it does now.
	Until, RetryFrom time.Time
}

// Hold returns where the password is held back. It has no peers if it may be sent to all.
func (g *Guard) Hold() Hold {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.hold(time.Now())
}

// hold is Hold for a caller with the lock.
func (g *Guard) hold(now time.Time) (h Hold) {
	for _, peer := range slices.Sorted(maps.Keys(g.peers)) {
		p := g.peers[peer]
		_, held := g.blocked(now, peer, g.digest)
		if held == nil || p.refused == nil {
			continue
		}
		until, from := held.Until, g.retryFrom(p)
		if r := g.retryOf(p); r.granted(now) {
			until, from = now, r.asked.Add(forgotten)
		}
		if len(h.Peers) == 0 || until.Before(h.Until) {
			h.Until = until
		}
		if len(h.Peers) == 0 || from.Before(h.RetryFrom) {
			h.RetryFrom = from
		}
		h.Peers = append(h.Peers, peer)
	}
	if !h.RetryFrom.After(now) {
		h.RetryFrom = time.Time{}
	}
	return h
}

// Retry lets the next login send a password that is held back: once to each peer that has an account of its own, or once for a domain. It
// reports false if that could lock the account, or if nothing is held back. accepted is called for each peer that then accepts the password.
func (g *Guard) Retry(accepted func(peer string)) (allowed bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := time.Now()
	for _, peer := range g.hold(now).Peers {
		p := g.peers[peer]
		if r := g.retryOf(p); !r.granted(now) && !g.retryFrom(p).After(now) {
			r.asked, r.accepted, allowed = now, accepted, true
		}
	}
	return allowed
}

// Vouch says that a peer has just accepted the same password from another part of the program. That has also reset the account's counter.
func (g *Guard) Vouch(peer string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.scope == Domain {
		g.forgive()
	} else if p := g.peers[peer]; p != nil && p.refused != nil {
		delete(g.peers, peer)
	}
}
