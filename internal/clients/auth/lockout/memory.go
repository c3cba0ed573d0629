package lockout

import (
	"errors"
	"maps"
	"slices"
	"time"
)

// Memory is what a program keeps for its next run: where and when a password was rejected, and whether another peer accepted it. It contains
// nothing by which a guess could be checked, not even a hash. Whether the password is still the same follows from when its file was saved.
type Memory struct {
	Peers    []Refusal `json:"places,omitempty"`
	Accepted bool      `json:"accepted,omitempty"`
	// AcceptedAt is the last time. Rejections before it do not count for the account, only for their peer.
	AcceptedAt time.Time `json:"accepted_at,omitzero"`
	Saved      time.Time `json:"saved,omitzero"` // when the file of the password was saved
}

// Refusal is one rejection.
type Refusal struct {
	Peer    string    `json:"peer"`
	At      time.Time `json:"at"`
	Message string    `json:"said"`
	// Again is from when the peer may be asked once more, if the password is probably right.
	Again time.Time `json:"again,omitzero"`
}

// counts reports whether a rejection still holds the password back.
func (r Refusal) counts() bool { return time.Since(r.At) < silence }

// Counts reports whether any rejection still holds the password back.
func (m Memory) Counts() bool { return slices.ContainsFunc(m.Peers, Refusal.counts) }

// errEnded says why an answer was not read.
var errEnded = errors.New("the program ended before the answer")

// Settle waits a moment for the answer to a first try, before the process ends. Without one, that counts as a rejection if the password was
// sent.
func (g *Guard) Settle() {
	g.mu.Lock()
	pending := g.account.pending
	g.mu.Unlock()
	if !pending.First() {
		return
	}
	select {
	case <-pending.over:
	case <-time.After(g.timeout):
		if pending.sent.Load() {
			pending.Unanswered(errEnded)
		} else {
			pending.Done()
		}
	}
}

// Rejections returns the rejections that still count. ok is false if there are none.
func (g *Guard) Rejections() (m Memory, ok bool) {
	m = g.memory()
	return m, m.Counts()
}

// Known returns the rejections that still count, and whether the password of a domain account was accepted. ok is false if neither is known.
func (g *Guard) Known() (m Memory, ok bool) {
	m = g.memory()
	return m, m.Accepted || m.Counts()
}

func (g *Guard) memory() Memory {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.recalled != nil { // the password was not used in this run
		return *g.recalled
	}
	m := Memory{AcceptedAt: g.account.accepted, Saved: g.saved, Peers: slices.Clone(g.earlier)}
	m.Accepted = g.scope == Domain && !g.unproven() && g.account.refusals < maxRejections // otherwise it has probably changed
	for peer, p := range g.peers {
		if p.refused == nil || time.Since(p.at) >= silence || p.doubted && !g.unproven() {
			continue
		}
		r := Refusal{Peer: peer, At: p.at, Message: p.refused.Error()}
		if !p.doubted {
			r.Again = p.second
		}
		if !slices.Contains(m.Peers, r) {
			m.Peers = append(m.Peers, r)
		}
	}
	return m
}

// OnChange sets what is called as soon as Known has changed, before another login begins. Call it before the first login.
func (g *Guard) OnChange(f func()) { g.changed = f }

// Unwatched says that the password has no file which shows whether it has changed since an earlier run. So it is sent once more after a
// restart, but not a third time.
func (g *Guard) Unwatched() { g.unwatched, g.first = true, 1 }

// Recall gives a new Guard what an earlier process knew. It counts if the same password is tried again.
func (g *Guard) Recall(m Memory) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.recalled = &m
}

// Inherit gives a new Guard what that of another credential for the same account knows. It counts if the same password is tried again.
func (g *Guard) Inherit(from *Guard) {
	from.mu.Lock()
	recalled := from.recalled
	from.mu.Unlock()
	g.mu.Lock()
	defer g.mu.Unlock()
	g.inherited = append(g.inherited, from)
	if recalled != nil {
		g.recalled = recalled
	}
}

// Saved says when the file of the password was saved. Saving it again has the same effect as a new password: it is sent once more, because
// somebody may have unlocked or corrected the account.
func (g *Guard) Saved(at time.Time) {
	if g == nil {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if !at.After(g.saved) {
		return
	}
	if !g.saved.IsZero() {
		g.forgive()
	}
	g.saved = at
}

// forgive forgets all rejections. The caller holds the lock.
func (g *Guard) forgive() {
	maps.DeleteFunc(g.peers, func(_ string, p *peerState) bool { return p.refused != nil })
	g.account.refusals = 0
}

// remember applies what was inherited and recalled if the password is still the same. The caller holds the lock.
func (g *Guard) remember() {
	m, guards := g.recalled, g.inherited
	g.recalled, g.inherited, g.known = nil, nil, false
	for _, other := range guards {
		g.adopt(other)
	}
	if m == nil || !m.Saved.Equal(g.saved) { // saving the file again has the same effect as a new password
		return
	}
	if g.unwatched {
		g.earlier = slices.DeleteFunc(slices.Clone(m.Peers), func(r Refusal) bool { return !r.counts() })
	} else {
		g.known = g.known || m.Accepted
		if m.AcceptedAt.After(g.account.accepted) {
			g.account.accepted = m.AcceptedAt
		}
	}
	for _, r := range m.Peers {
		if !r.counts() || g.unwatched && !g.twice(r.Peer) {
			continue
		}
		err := errors.New(r.Message)
		g.peers[r.Peer] = &peerState{refused: err, at: r.At, second: r.Again}
		if r.At.Before(m.AcceptedAt) { // another peer accepted the password since
			continue
		}
		g.account.refusals++
		if r.At.After(g.account.at) {
			g.account.at, g.account.err = r.At, err
		}
	}
}

// twice reports whether earlier runs have sent an unwatched password twice in vain. The caller holds the lock.
func (g *Guard) twice(peer string) bool {
	n := 0
	for _, r := range g.earlier {
		if g.scope == Domain || r.Peer == peer {
			n++
		}
	}
	return n > 1
}

// adopt copies what another Guard knows about the same password. The caller holds the lock of k.
func (g *Guard) adopt(from *Guard) {
	from.mu.Lock()
	defer from.mu.Unlock()
	if from.digest != g.digest {
		return
	}
	for peer, p := range from.peers {
		if known := g.peers[peer]; known == nil || p.at.After(known.at) {
			adopted := *p
			adopted.pending = nil
			g.peers[peer] = &adopted
		}
	}
	if !g.account.authenticated && g.account.refusals <= from.account.refusals {
		g.account = from.account
		g.account.pending = nil
	}
	g.known = g.known || from.known
}
