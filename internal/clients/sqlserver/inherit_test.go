package sqlserver

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/tdsserver"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// TestContinue: after a reload, the reports in error are counted on, and the connection stays open.
func TestContinue(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		rest := make(chan tdsserver.Result)
		var asked atomic.Int32
		i := start(t, server{handler: handler{query: func(context.Context, *tdsserver.Session, tdsserver.Request) tdsserver.Response {
			asked.Add(1)
			return sets(set(3, 1, 1), rest)
		}}})
		open := func() *Stream { return NewStream(i.prober(t, config.Strict), time.Minute) }
		errors := func(s *Stream) int { return s.Health(within(t, 10*time.Second)).Set.Components[0].ErrorSets }
		first := open()
		if n := errors(first); n != 1 {
			t.Fatalf("%d reports in error at first, want 1", n)
		}
		rest <- set(3, 1, 1)
		for errors(first) < 2 {
		}
		second := open()
		next := second.Continue(first)
		if err := first.Close(); err != nil { // by the configuration before
			t.Fatal(err)
		}
		if n := errors(next); n != 2 {
			t.Errorf("%d reports in error after the reload, want 2", n)
		}
		rest <- set(3, 1, 1)
		for errors(next) < 3 {
		}
		if n := asked.Load(); n != 1 {
			t.Errorf("%d connections, want the first one kept", n)
		}
		for _, s := range []*Stream{second, next} {
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
		}
		if h := next.Health(t.Context()); h.Err == nil {
			t.Error("the stream is open after both configurations closed it")
		}
		other := open()
		if other.Continue(next) != other {
			t.Error("a closed stream is continued")
		}
		other.prober.username = "another"
		third := open()
		if third.Continue(other) != third {
			t.Error("a stream with another login is continued")
		}
	})
}
