package lockout

import "time"

// Restarted says that a peer could not be reached at the time away, and may have started again since. before is its name at the last login:
// a named instance of SQL Server gets a new port with each start, and has still accepted the password before. Call it before Check or Try.
//
// A guest that has not reached its domain yet rejects the right password, and so does each of its SQL Servers. Two such rejections in a row
// would hold the password back from all peers. So peers that are starting are asked one at a time, and after one rejection they all wait for
// a minute, unless another peer accepts the password first.
func (g *Guard) Restarted(peer, before string, away time.Time) {
	if g == nil || time.Since(away) >= recent {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	p := g.peer(peer)
	if old := g.peers[before]; old != nil && old != p && p.refused == nil && old.accepted.After(p.accepted) {
		p.authenticated, p.accepted = old.authenticated, old.accepted
		old.accepted = time.Time{} // one acceptance allows one second try, not one for each port
	}
	p.away = away
}

// starts reports whether the peer was away a moment ago, and has not accepted the password since.
func (p *peerState) starts(now time.Time) bool {
	return now.Sub(p.away) < recent && p.away.After(p.accepted)
}

// Starting reports whether the peer was away less than two minutes ago, and has not accepted the password since.
func (t *Try) Starting() bool { return t != nil && t.starts }

// RefusedAtStart is Refused for a peer that started less than two minutes ago and may not have reached its domain yet. One more try is
// allowed after a minute, if this peer or its domain had accepted the password before, even in an earlier run.
func (t *Try) RefusedAtStart(err error) {
	t.refused(err, starting, func(p *peerState, _ time.Time) bool {
		return !p.accepted.IsZero() || p.refused == nil && t.keeper.scope == Domain && !t.keeper.unproven()
	})
}
