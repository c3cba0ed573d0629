package gateway

import (
	"context"
	"sync"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// An overloaded machine gets fewer questions from a shared reading, never more.
const (
	// sharedTimeout limits a shared reading. It does not end with its callers, so that a slow answer is not asked for again.
	sharedTimeout = time.Minute
	// restFactor makes the pause after an answer at least this many times as long as the answer took, up to longestRest.
	restFactor  = 4
	longestRest = time.Minute
	// firstRetry is the pause after a failure. It doubles with each further one, up to longestRest.
	firstRetry = time.Second
)

// shared is a reading that serves many callers. It is made once at a time, in the background, and keeps its true time. Callers must not
// change its value. The zero value is ready; it is safe for concurrent use.
type shared[T any] struct {
	mu      sync.Mutex
	last    evidence.Reading[T]
	ended   time.Time     // of last, with the monotonic clock
	begun   time.Time     // the same
	retry   time.Duration // the pause after last, if that failed
	running chan struct{} // closed at the end of the reading; nil if there is none
}

// source is how a shared reading is made.
type source[T any] struct {
	gateway *Gateway
	turns   turns // to wait for; nil if there is no need
	read    func(context.Context) (T, error)
}

// recent returns the last answer if it arrived within age and was asked for after the last known change. Otherwise it reads again.
func (s *shared[T]) recent(ctx context.Context, from source[T], age time.Duration, changed time.Time) evidence.Reading[T] {
	return s.await(ctx, from, time.Time{}, func() bool {
		passed, took := time.Since(s.ended), s.ended.Sub(s.begun)
		rest := min(restFactor*took, longestRest)
		if !s.last.Known() {
			rest, age = took, min(age, s.retry)
		}
		return passed < rest || passed < age && !s.begun.Before(changed)
	})
}

// after returns an answer that was asked for at a given time or later.
func (s *shared[T]) after(ctx context.Context, from source[T], t time.Time) evidence.Reading[T] {
	return s.await(ctx, from, t, func() bool { return !s.begun.Before(t) && s.last.Known() })
}

// next returns the next answer that arrives, if it was asked for at a given time or later.
func (s *shared[T]) next(ctx context.Context, from source[T], t time.Time) evidence.Reading[T] {
	return s.await(ctx, from, t, func() bool { return false })
}

// newest is the last result, however old; the zero one if there is none.
func (s *shared[T]) newest() evidence.Reading[T] {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.last
}

// await returns the last result if that suffices. Otherwise it waits for a reading that begins at notBefore or later, until ctx ends.
func (s *shared[T]) await(ctx context.Context, from source[T], notBefore time.Time, suffices func() bool) evidence.Reading[T] {
	at := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.ended.IsZero() && suffices() {
		return s.last
	}
	for ctx.Err() == nil {
		if s.running == nil {
			s.running = make(chan struct{})
			from.gateway.work.Go(func() { s.run(from) })
		}
		running := s.running
		s.mu.Unlock()
		select {
		case <-running:
		case <-ctx.Done():
		}
		s.mu.Lock()
		if s.running != running && !s.begun.Before(notBefore) {
			return s.last
		}
	}
	if !s.ended.IsZero() && !s.last.Known() { // it says more than a time-out
		return s.last
	}
	return timed(unread[T](at, dial.QueryTimeout, dial.QueryTimeout.Describe()))
}

// run makes the reading.
func (s *shared[T]) run(from source[T]) {
	defer from.turns.take(from.gateway.life, longestTurn)()
	ctx, cancel := context.WithTimeout(from.gateway.life, sharedTimeout)
	defer cancel()
	begun := time.Now()
	r := reading(ctx, from.read)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last, s.begun, s.ended = r, begun, time.Now()
	if s.retry = min(max(firstRetry, 2*s.retry), longestRest); r.Known() {
		s.retry = 0
	}
	close(s.running)
	s.running = nil
}

// turns limits how many shared readings ask one host at the same time, so that an incident finds short queues and idle connections there.
type turns chan struct{}

const (
	turnsPerHost = 2
	// longestTurn is how long a turn counts, so that a provider that hangs does not keep the others from being read.
	longestTurn = 3 * time.Second
)

// take waits for a turn, or until ctx ends, and returns a function that ends the turn. It ends by itself after longest.
func (t turns) take(ctx context.Context, longest time.Duration) (end func()) {
	if t == nil {
		return func() {}
	}
	select {
	case t <- struct{}{}:
	case <-ctx.Done():
		return func() {}
	}
	free := sync.OnceFunc(func() { <-t })
	late := time.AfterFunc(longest, free)
	return func() {
		late.Stop()
		free()
	}
}

// part picks a part of a shared reading, with the time of the whole.
func part[A, T any](all evidence.Reading[A], pick func(A) (T, error)) evidence.Reading[T] {
	r := evidence.Reading[T]{At: all.At, Took: all.Took, Failure: all.Failure, Detail: all.Detail}
	if !all.Known() {
		return r
	}
	if v, err := pick(all.Value); err != nil {
		r.Failure, r.Detail = reason(err), detail(err)
	} else {
		r.Value = v
	}
	return r
}

// both joins two shared readings. The result is as old as the older one, and took as long as the slower one.
func both[A, B, T any](a evidence.Reading[A], b evidence.Reading[B], join func(A, B) (T, error)) evidence.Reading[T] {
	if a.Known() && !b.Known() {
		return evidence.Reading[T]{At: b.At, Took: b.Took, Failure: b.Failure, Detail: b.Detail}
	}
	r := part(a, func(a A) (T, error) { return join(a, b.Value) })
	if r.Known() {
		if r.Took = max(a.Took, b.Took); b.At.Before(a.At) {
			r.At = b.At
		}
	}
	return r
}
