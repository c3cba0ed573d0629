package logging

import (
	"bytes"
	"io"
	"sync"
	"time"

	"github.com/go-kit/log"
	"github.com/go-kit/log/level"
)

const (
	// maxWaiting is how many lines a Queue holds, besides those that it is writing.
	maxWaiting = 4096
	// flushTimeout is how long the end of a program waits for a Queue.
	flushTimeout = 2 * time.Second
)

// Queue writes lines in a goroutine of its own, so that nobody waits for a terminal, a pipe or a disk. A Windows console blocks every write
// while text is selected (github.com/microsoft/terminal/issues/34). A full Queue drops its oldest line, because the last one says why a
// program has ended. The zero value is ready, and safe for concurrent use.
type Queue struct {
	mu      sync.Mutex
	report  log.Logger
	waiting []func()
	dropped int
	emptied chan struct{} // closed when all lines are written; nil while no goroutine writes
}

// ReportTo names the logger that gets the number of dropped lines. It may write to q.
func (q *Queue) ReportTo(logger log.Logger) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.report = logger
}

// Writer returns a writer to w that never waits and never fails.
func (q *Queue) Writer(w io.Writer) io.Writer { return queuedWriter{q, w} }

type queuedWriter struct {
	queue *Queue
	to    io.Writer
}

func (w queuedWriter) Write(line []byte) (int, error) {
	line = bytes.Clone(line)
	w.queue.add(func() { _, _ = w.to.Write(line) }) // there is no other place left
	return len(line), nil
}

func (q *Queue) add(write func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.waiting) == maxWaiting {
		q.waiting = q.waiting[1:]
		q.dropped++
	}
	q.waiting = append(q.waiting, write)
	if q.emptied == nil {
		q.emptied = make(chan struct{})
		go q.writeAll()
	}
}

func (q *Queue) writeAll() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.waiting) > 0 {
		writes := q.waiting
		dropped := q.dropped
		report := q.report
		q.waiting = nil
		q.dropped = 0
		q.mu.Unlock()
		if dropped > 0 && report != nil {
			level.Error(report).Log("msg", "log lines dropped", "count", dropped, "cause", "the terminal, pipe or disk did not take them")
		}
		for _, write := range writes {
			write()
		}
		q.mu.Lock()
	}
	close(q.emptied)
	q.emptied = nil
}

// Flush waits until all lines are written, but at most 2 s.
func (q *Queue) Flush() {
	q.mu.Lock()
	emptied := q.emptied
	q.mu.Unlock()
	if emptied == nil {
		return
	}
	select {
	case <-emptied:
	case <-time.After(flushTimeout):
	}
}
