package sqlserver

import (
	"sync"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
)

// Accept sets what returns an error if another SQL Server answers than the one that has to. Call it before the first attempt.
func (p *Prober) Accept(accepts func(Info) error) { p.accepts = accepts }

// recognize returns an error if another SQL Server has answered: an address can lead to another one tomorrow. Until an attempt finds the
// right one again, nothing else is read there.
func (p *Prober) recognize(i Info) *Error {
	if p.accepts == nil {
		return nil
	}
	err := p.accepts(i)
	if err == nil {
		p.misled.Store(nil)
		return nil
	}
	wrong := &Error{Target: p.address, Phase: dial.PhaseQuery, Reason: dial.WrongMachine, text: err.Error()}
	p.misled.Store(wrong)
	if p.shared != nil {
		p.shared.drop()
	}
	return wrong
}

// drop closes the present connection.
func (s *shared) drop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.line != nil {
		s.line.end(nil)
	}
}

// instanceNodes are the nodes of a failover cluster instance. They are read once, and again if another instance answers.
type instanceNodes struct {
	mu       sync.Mutex
	instance string // its MachineName
	names    []string
	asked    time.Time
}

// of returns the nodes of the instance behind a session; nil if the login may not read them.
func (n *instanceNodes) of(s *session, instance string) ([]string, error) {
	n.mu.Lock()
	names, known := n.names, n.instance == instance && (n.names != nil || time.Since(n.asked) < permissionRetry)
	n.mu.Unlock()
	if known {
		return names, nil
	}
	names, err := all(s, nodesText, 3, maxReplicas, func(r *record) string { return r.text(0) })
	if err != nil && !survives(err) {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.instance, n.names, n.asked = instance, names, time.Now()
	return names, nil
}
