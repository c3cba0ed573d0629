package exporter

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hypervigil/hypervigil/exporter/internal/probe"
	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/config"
)

// adaptiveTimeout learns how long one target needs for each module. A short timeout reports a dead machine soon, but a slow one would never
// answer within it. The zero value knows nothing. It is safe for concurrent use.
type adaptiveTimeout struct {
	mu       sync.Mutex
	needed   map[string]time.Duration // by module: how long a probe usually takes
	answered bool                     // whether a collector of the target has ever succeeded
	retried  time.Time                // when retryDue was last true; zero after a successful login
}

// retryEvery limits the additional logins to a SQL Server that hangs.
const retryEvery = time.Minute

// loginModule is the module whose time-outs raise the alert about a hang.
const loginModule = "mssql_availability"

// timeoutFactor is how much longer than usual a probe may take.
const timeoutFactor = 3

// adaptiveTimeoutOffset is how long before Prometheus' timeout a probe with a raised timeout ends. If the response came too late,
// Prometheus would lose the results of all its collectors.
const adaptiveTimeoutOffset = time.Second

// timeout returns the timeout of the next probe.
func (a *adaptiveTimeout) timeout(m *config.Module) time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	return min(max(timeoutFactor*a.needed[m.Name], m.Timeout), m.MaxTimeout())
}

// note learns from a probe. It follows a slower target at once, and a faster one over several probes.
func (a *adaptiveTimeout) note(m *config.Module, outcomes []outcome) {
	timeoutIsFixed := m.MaxTimeout() == m.Timeout
	if timeoutIsFixed {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	needed := a.learnFromOutcomes(m, outcomes)
	if needed == 0 {
		return
	}
	if a.needed == nil {
		a.needed = map[string]time.Duration{}
	}
	previous := min(a.needed[m.Name], m.MaxTimeout())
	average := (previous + needed) / 2
	a.needed[m.Name] = max(needed, average)
}

// learnFromOutcomes returns how long the slowest collector has needed, or 0 if the outcomes do not show that. It sets a.answered if a
// collector has succeeded. The caller holds a.mu.
//
// A collector whose machine accepts the connection but answers too late counts with the module's maximum timeout, because a fault may
// have made the machine slow. The login to SQL Server is an exception once the instance has answered. A longer timeout would delay
// the alert about a hang, so only a login that succeeds raises it: see retryDue.
func (a *adaptiveTimeout) learnFromOutcomes(m *config.Module, outcomes []outcome) time.Duration {
	var needed time.Duration
	for i := range outcomes {
		o := &outcomes[i]
		if o.result.Err == nil {
			a.answered = true
			if m.Name == loginModule {
				a.retried = time.Time{}
			}
			needed = max(needed, o.duration-o.result.Waited, time.Nanosecond) // never 0, which means unknown
			continue
		}
		loginAnsweredBefore := m.Name == loginModule && a.answered
		if probe.Late(o.reason) && !loginAnsweredBefore {
			needed = max(needed, m.MaxTimeout())
		}
	}
	return needed
}

// retryDue reports whether a login that has timed out should be repeated with the longest timeout, to learn whether it is only slow.
func (a *adaptiveTimeout) retryDue(m *config.Module, outcomes []outcome, now time.Time) bool {
	late := slices.ContainsFunc(outcomes, func(o outcome) bool {
		return probe.Late(o.reason) && o.reason != dial.ProviderHung // that is a fault of our driver
	})
	if m.Name != loginModule || !late || a.timeout(m) == m.MaxTimeout() {
		return false
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if now.Sub(a.retried) < retryEvery {
		return false
	}
	a.retried = now
	return true
}

// inherit takes over what was learnt with an earlier configuration.
func (a *adaptiveTimeout) inherit(before *adaptiveTimeout) {
	before.mu.Lock()
	defer before.mu.Unlock()
	a.needed = maps.Clone(before.needed)
	a.answered = before.answered
}
