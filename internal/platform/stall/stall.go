// Package stall measures for how long this process could not run: because its machine lacks processors or memory, or because it was
// stopped. A time-out of such a moment says nothing about the other side.
//
//	m := stall.Start()
//	defer m.Stop()
//	if timedOut && m.Since(began).Spoils(began, time.Now()) { … }
//
// A *Meter is safe for concurrent use. A nil one has measured nothing.
package stall

import (
	"runtime"
	"slices"
	"sync"
	"time"
)

const (
	// tick is how often a Meter wakes.
	tick = 100 * time.Millisecond
	// minStall is how late a Meter must wake to count a stall. A busy machine and the garbage collector cause shorter delays all the time.
	minStall = 100 * time.Millisecond
	// minStarvation is the shortest loss that Starved counts.
	minStarvation = 500 * time.Millisecond
	// Window is the time over which a process counts as overloaded.
	Window = 30 * time.Second
	// overloadHold is how long Overloaded stays true after the last stall, so that it does not flap.
	overloadHold = 10 * time.Second
	// moment is the time that Congested looks at.
	moment = 5 * time.Second
	// retention is how long a stall is remembered. It is longer than any reading takes.
	retention = 5 * time.Minute
)

// Stall is a time in which the process could not run.
type Stall struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
}

// List has stalls that do not overlap, oldest first.
type List []Stall

// Within returns how much of the time between from and to was lost in stalls.
func (l List) Within(from, to time.Time) time.Duration {
	var lost time.Duration
	for _, s := range l {
		begins := max(0, s.From.Sub(from))
		ends := min(to.Sub(from), s.To.Sub(from))
		lost += max(0, ends-begins)
	}
	return lost
}

// Spoils reports whether half of a wait was lost, so that its time-out proves nothing.
func (l List) Spoils(from, to time.Time) bool {
	lost := l.Within(from, to)
	return lost > 0 && lost >= to.Sub(from)/2
}

// Meter measures the stalls of this process.
type Meter struct {
	stop func()

	mu        sync.Mutex
	lastAwake time.Time // when the Meter's goroutine last had its turn
	stalls    List
	overload  Stall // see Load.Last
}

// Start begins to measure.
func Start() *Meter { return StartWith(runtime.Gosched) }

// StartWith is Start with the function that waits for a processor. Go runs a goroutine at once if its timer fires, but one whose answer
// has arrived waits behind all others. So a timer can be on time in a process that is seconds behind. Gosched joins that queue, and so
// shows what /sched/latencies samples, and also when it happened.
func StartWith(awaitTurn func()) *Meter {
	quit := make(chan struct{})
	var work sync.WaitGroup
	m := &Meter{lastAwake: time.Now()}
	m.stop = sync.OnceFunc(func() {
		close(quit)
		work.Wait()
	})
	work.Go(func() {
		for {
			select {
			case <-quit:
				return
			case <-time.After(tick):
				awaitTurn()
				m.mu.Lock()
				m.recordStall(time.Now())
				m.lastAwake = time.Now()
				m.mu.Unlock()
			}
		}
	})
	return m
}

// Stop ends the measurement. The time after that looks like a stall.
func (m *Meter) Stop() {
	if m != nil {
		m.stop()
	}
}

// recordStall records or extends a stall if the Meter's goroutine is late. Since and Load call it too, because the timer of a time-out may
// fire before that goroutine has its turn. The caller holds m.mu.
func (m *Meter) recordStall(now time.Time) {
	due := m.lastAwake.Add(tick)
	if now.Sub(due) >= minStall {
		m.stalls = slices.DeleteFunc(m.stalls, func(s Stall) bool { return now.Sub(s.To) > retention || s.From.Equal(due) })
		m.stalls = append(m.stalls, Stall{From: due, To: now})
		if m.stalls.Within(now.Add(-Window), now) >= Window/3 {
			if !m.overloaded(due) {
				m.overload.From = due
			}
			m.overload.To = now
		}
	}
}

func (m *Meter) overloaded(at time.Time) bool { return at.Before(m.overload.To.Add(overloadHold)) }

// Since lists the stalls that ended after a time.
func (m *Meter) Since(t time.Time) List {
	if m == nil {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.recordStall(time.Now())
	first := slices.IndexFunc(m.stalls, func(s Stall) bool { return s.To.After(t) })
	if first < 0 {
		return nil
	}
	return slices.Clone(m.stalls[first:])
}

// Starved reports whether stalls have taken a third of limit, and at least 500 ms, since began. It is for work that consists of several
// waits with their own time-outs, all within limit.
func (m *Meter) Starved(began time.Time, limit time.Duration) bool {
	return m.Since(began).Within(began, time.Now()) >= max(minStarvation, limit/3)
}

// Congested reports whether the process is overloaded and still falls behind: stalls have taken a third of the last 5 s. The stall
// with which the overload began does not count, so one long pause is no congestion.
func (m *Meter) Congested() bool {
	load := m.Load()
	from := time.Now().Add(-moment)
	further := slices.DeleteFunc(m.Since(from), func(s Stall) bool { return s.From.Equal(load.Last.From) })
	return load.Overloaded && further.Within(from, time.Now()) >= moment/3
}

// Load is what a Meter has measured.
type Load struct {
	// Lately is the time lost within the last Window.
	Lately time.Duration
	// Overloaded says that a third of a Window was lost, at most 10 s ago.
	Overloaded bool
	// Last is the newest overload, from the stall with which it began to its last one; zero if there was none.
	Last Stall
}

// Load returns the present measurement.
func (m *Meter) Load() Load {
	if m == nil {
		return Load{}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	m.recordStall(now)
	return Load{Lately: m.stalls.Within(now.Add(-Window), now), Overloaded: m.overloaded(now), Last: m.overload}
}
