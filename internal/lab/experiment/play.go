package experiment

import (
	"context"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/hypervigil/hypervigil/internal/setup/drill"
)

// abreast is how many trials without a receiver run at once: they wait most of the time.
const abreast = 4

// monitored reports whether a receiver is there.
func (s setting) monitored() bool { return s.Configuration == drill.MonitoredHostCluster }

// playAll plays the trials in their order and returns those that were played, in that order. Those in virtual time run one
// after the other, those on the real clock without a receiver several at once, those through the whole chain alone. It ends
// at the first that cannot be played.
func playAll(ctx context.Context, plan []setting, on *real, p *progress) ([]drill.Trial, error) {
	v := &virtual{}
	trials := make([]*drill.Trial, len(plan))
	var (
		mu    sync.Mutex
		first error
		work  sync.WaitGroup
		slots = make(chan struct{}, abreast)
	)
	failed := func() bool {
		mu.Lock()
		defer mu.Unlock()
		return first != nil
	}
	done := func(n int, t drill.Trial, err error) {
		mu.Lock()
		defer mu.Unlock()
		if err != nil {
			if first == nil {
				c := plan[n]
				first = fmt.Errorf("%s in %s, era %s, %s clock: %w", c.Scenario.Name, c.Configuration, c.Era, c.Clock, err)
			}
			return
		}
		trials[n] = &t
		p.done(plan[n], t)
	}
	for n, c := range plan {
		if ctx.Err() != nil || failed() {
			break
		}
		switch {
		case c.Clock == drill.VirtualClock:
			t, err := v.play(c)
			done(n, t, err)
		case c.monitored() && !c.measured:
			work.Wait()
			p.begins(c)
			t, err := on.play(ctx, c)
			done(n, t, err)
		default:
			slots <- struct{}{}
			work.Go(func() {
				defer func() { <-slots }()
				t, err := on.play(ctx, c)
				done(n, t, err)
			})
		}
	}
	work.Wait()
	var list []drill.Trial
	for _, t := range trials {
		if t != nil {
			list = append(list, *t)
		}
	}
	if first == nil && ctx.Err() != nil {
		first = context.Cause(ctx)
	}
	return list, first
}

// progress prints how far a drill is. It is not safe for concurrent use.
type progress struct {
	out      io.Writer
	n, total int
	left     time.Duration // about
}

func newProgress(out io.Writer, plan []setting) *progress {
	p := &progress{out: out, total: len(plan)}
	for _, c := range plan {
		p.left += expectedTime(c)
	}
	return p
}

// expectedTime is about how long a trial takes.
func expectedTime(s setting) time.Duration {
	if s.Clock == drill.VirtualClock {
		return 150 * time.Millisecond
	}
	d := 45 * time.Second
	if s.Expected != nil {
		d = max(d, s.Expected.Limit/2)
	}
	if s.monitored() && !s.measured {
		return d + 30*time.Second
	}
	return d / abreast
}

func (p *progress) begins(s setting) {
	fmt.Fprintf(p.out, "\n%s (%s, era %s, profile %s, trial %d, with the real programs). Times count from the fault.\n",
		s.Scenario.Title, s.Configuration, s.Era, s.Profile.Name, s.Repetition)
}

func (p *progress) done(s setting, t drill.Trial) {
	p.n++
	p.left -= expectedTime(s)
	text := t.Outcome
	if t.SQLDownSeconds != nil {
		text += fmt.Sprintf(", down %.1f s", *t.SQLDownSeconds)
	}
	switch {
	case len(t.Failures) > 0:
		text += "; UNEXPECTED: " + strings.Join(t.Failures, "; ")
	case s.Expected != nil:
		text += "; as expected"
	}
	fmt.Fprintf(p.out, "[%3d/%d] %-7s %-26s %-23s %-6s  %s. About %s left.\n", p.n, p.total, s.Clock, s.Scenario.Name, s.Configuration,
		s.Era, text, p.left.Round(time.Second))
}
