package simulate

import (
	"time"

	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// Every third schedule has several receivers with etcd. Only the leader decides, so that the lives of one receiver stand for the
// leaders that follow each other. A leader that crashes, or is paused until its lease is over, loses the same things: the step
// that it could not write any more, the commands that it had not sent, or the answers to those that it had.
//
// What differs from a single receiver is that the others accept alerts meanwhile, and that a leader steps down by itself if etcd
// has no quorum.

const (
	several   = 3               // of so many schedules, one has several receivers
	halfLease = 5 * time.Second // after this time without etcd, a leader sends nothing more
	election  = time.Second
)

func (r *run) several() bool { return r.schedule.Seed%several == 0 }

// standIn accepts a notification while no receiver leads. Without a quorum it cannot be stored, so that Alertmanager tries again.
func (r *run) standIn(n incident.Notified) bool {
	leaderless := r.several() && !r.alive
	if !leaderless || r.is(opLedger, "") || r.deliveriesFail() {
		return false
	}
	r.inbox = append(r.inbox, n)
	r.result.count(eventsTable, "notification for the next leader")
	return true
}

// collect gives a new leader what the others have accepted. Each notification stays until its records are written. The first one comes
// twice, as it does if the old leader ended before it could delete it.
func (r *run) collect() {
	again := true
	for len(r.inbox) > 0 {
		n := r.inbox[0]
		n.At = incident.At(r.now)
		r.handle(n)
		if !r.alive || r.stuck != nil {
			r.soon(commitRetry, r.collect)
			return
		}
		if !again {
			r.inbox = r.inbox[1:]
		}
		again = false
	}
}

// withoutQuorum ends the lease of the leader, unless etcd is back before.
func (r *run) withoutQuorum(d time.Duration) {
	if !r.several() || d <= halfLease {
		return
	}
	r.after(halfLease, func() {
		if r.is(opLedger, "") {
			r.crash(d - halfLease + election)
		}
	})
}
