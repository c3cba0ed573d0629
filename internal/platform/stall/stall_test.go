package stall

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyTheLossOfHalfAWaitSpoilsIt(t *testing.T) {
	t.Parallel()
	at := func(seconds time.Duration) time.Time { return time.Unix(0, 0).Add(seconds * time.Second) }
	stalls := List{{at(10), at(14)}, {at(15), at(16)}}
	for _, tt := range []struct {
		from, to time.Duration
		want     bool
	}{{0, 10, false}, {0, 16, false}, {6, 16, true}, {11, 12, true}, {14, 15, false}, {16, 20, false}} {
		if got := stalls.Spoils(at(tt.from), at(tt.to)); got != tt.want {
			t.Errorf("Spoils(%d, %d) = %t, want %t", tt.from, tt.to, got, tt.want)
		}
	}
}

func TestOverloadBeginsAndEnds(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := &Meter{lastAwake: time.Now()}
		run := func(total, gap time.Duration) (l Load) {
			for range total / gap {
				time.Sleep(gap)
				l = m.Load()
				m.lastAwake = time.Now()
			}
			return l
		}
		if l := run(time.Minute, 190*time.Millisecond); l != (Load{}) {
			t.Errorf("a busy machine: %+v, want no loss", l)
		}
		if l := run(8*time.Second, 4*time.Second); l.Overloaded || l.Lately < 7*time.Second {
			t.Errorf("after two stalls: %+v, want a loss, but no overload", l)
		}
		if l := run(4*time.Second, 4*time.Second); !l.Overloaded {
			t.Errorf("after three stalls: %+v, want an overload", l)
		}
		if l := run(overloadHold+tick, tick); l.Overloaded {
			t.Errorf("after a quiet time: %+v, want no overload", l)
		}
		paused := time.Now()
		run(330*time.Second, 330*time.Second)
		if l := run(time.Minute, tick); l.Last.From.Sub(paused) != tick || l.Last.To.Sub(paused) != 330*time.Second {
			t.Errorf("a minute after a pause at %s: %+v, want its 330 s", paused, l)
		}
	})
}

// In a process with too much work, timers are on time, and some goroutine always runs.
func TestTheWaitForAProcessorIsLostTime(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		wait, lasts           time.Duration
		overloaded, congested bool
	}{
		"a busy machine":   {wait: 90 * time.Millisecond, lasts: time.Minute},
		"a burst":          {wait: 300 * time.Millisecond, lasts: 8 * time.Second},
		"too much work":    {wait: 300 * time.Millisecond, lasts: 20 * time.Second, overloaded: true, congested: true},
		"a single pause":   {wait: time.Minute, lasts: time.Minute, overloaded: true},
		"hardly any turns": {wait: 20 * time.Second, lasts: 55 * time.Second, overloaded: true, congested: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := StartWith(func() { time.Sleep(tt.wait) })
			defer m.Stop()
			for range tt.lasts / (10 * time.Millisecond) {
				time.Sleep(10 * time.Millisecond)
				m.Load()
			}
			if overloaded, congested := m.Load().Overloaded, m.Congested(); overloaded != tt.overloaded || congested != tt.congested {
				t.Errorf("%s: overloaded = %t, congested = %t, want %t and %t", name, overloaded, congested, tt.overloaded, tt.congested)
			}
		})
	}
}
