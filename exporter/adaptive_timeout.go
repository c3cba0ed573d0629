package exporter

import (
	"maps"
	"sync"
	"time"

	"github.com/hypervigil/hypervigil/exporter/internal/probe"
	"github.com/hypervigil/hypervigil/internal/config"
)

// adaptiveTimeout learns how long one target needs for each module. A short timeout reports a dead machine soon, but a slow one would never answer
// within it. The zero value knows nothing. It is safe for concurrent use.
type adaptiveTimeout struct {
	mu       sync.Mutex
	needed   map[string]time.Duration // by module
	answered bool                     // whether a login to SQL Server has ever succeeded
}

// timeoutFactor is how much longer than usual a probe may take.
const timeoutFactor = 3

// slowOffset is how long before Prometheus' timeout a lengthened probe ends. A response that comes too late loses all its collectors.
const slowOffset = time.Second

// timeout returns the timeout of the next probe.
func (a *adaptiveTimeout) timeout(m *config.Module) time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	return min(max(timeoutFactor*a.needed[m.Name], m.Timeout), m.MaxTimeout())
}

// note learns from a probe. It follows a slower target at once, and a faster one in some probes.
//
// A machine that accepts the connection and answers too late gets all the time in the next probe, because it may have become slow with a
// fault. A login gets that only until SQL Server has answered once: if its logins suddenly take seconds, that is the fault.
func (a *adaptiveTimeout) note(m *config.Module, outcomes []outcome) {
	if m.MaxTimeout() == m.Timeout {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	var needed time.Duration
	for i := range outcomes {
		switch o := &outcomes[i]; {
		case o.result.Err == nil:
			needed, a.answered = max(needed, o.duration-o.result.Waited, 1), true
		case probe.Late(o.reason) && (m.Name != "mssql_availability" || !a.answered):
			needed = max(needed, m.MaxTimeout())
		}
	}
	if needed == 0 {
		return
	}
	if a.needed == nil {
		a.needed = map[string]time.Duration{}
	}
	a.needed[m.Name] = max(needed, (min(a.needed[m.Name], m.MaxTimeout())+needed)/2)
}

// inherit takes over what was learnt with an earlier configuration.
func (a *adaptiveTimeout) inherit(before *adaptiveTimeout) {
	before.mu.Lock()
	defer before.mu.Unlock()
	a.needed, a.answered = maps.Clone(before.needed), before.answered
}
