package simulate

import (
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/lab/model"
)

// Guests that do not answer, and their disks.

// disks is what the disks of a guest that does not run have done.
type disks struct {
	count uint32
	since time.Time // of that count
	idle  time.Time // when they had last been idle for guestFor
}

// followDisks looks at the disks of a VM, once in each scrape. So each end of an idle time is known only to a scrape.
func (j *judge) followDisks(v *model.VM) {
	if v.Guest == model.GuestRunning {
		return
	}
	count := j.run.Model.DiskCount(v)
	d := j.disks[v.Name]
	if d == nil {
		d = &disks{count: count, since: j.run.now}
		j.disks[v.Name] = d
	}
	switch {
	case count != d.count:
		d.count = count
		d.since = j.run.now
	case j.run.now.Sub(d.since) >= guestFor-2*scrapeEvery:
		d.idle = j.run.now
	}
}

// longIdle is when a VM's disks had last been idle for guestFor; zero if they never were.
func (j *judge) longIdle(vm string) time.Time {
	if d := j.disks[vm]; d != nil {
		return d.idle
	}
	return time.Time{}
}

// guestFor is how long a guest must be dead, and deadFor how long the cluster has for it if it monitors the heartbeat; the
// judge's own copies.
const (
	guestFor = 60 * time.Second
	deadFor  = (60 + 300 + 60) * time.Second
)

// guestDead reports whether a guest shows no sign of life.
func (s *snapshot) guestDead() bool {
	noHeartbeat := s.vm == wmi.VMRunning && s.heartbeat != wmi.HeartbeatOK
	if !s.bound { // another VM at its address does not speak for it
		return noHeartbeat && s.silent
	}
	portAnswers := s.login == dial.Answered || s.login == dial.Refused
	return noHeartbeat && !s.guestKnown && !portAnswers
}
