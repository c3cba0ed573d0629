package gateway

import (
	"context"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// A node that needs long for its answer, because the cluster is large, is asked less often than every config.HeartbeatInterval: it spends at most
// a twentieth of its time on that, also if it does not answer in time. The samples then notice a lost heartbeat.
const heartbeatPauses = 20

// hear reports the loss of each guest's heartbeat until the Gateway is closed. The readings that confirm a dead guest then begin (incident/early.go),
// and not only at the next sample.
func (s *Gateway) hear(name string, p *clusterClients) {
	var before map[string]bool
	var rested string   // the node that was asked last
	var until time.Time // and the end of its pause
	for {
		select {
		case <-time.After(config.HeartbeatInterval):
		case <-s.life.Done():
			return
		}
		if time.Since(time.Unix(0, p.sampled.Load())) > 3*s.config.Receiver.SampleInterval { // another receiver leads now
			before = nil
			continue
		}
		begun, node := time.Now(), p.order()[0]
		if node == rested && begun.Before(until) {
			continue
		}
		timeout, _ := p.sampleTimeout() // a sample has the same query
		ctx, cancel := context.WithTimeout(s.life, timeout)
		seen, err := p.hosts[node].GuestHeartbeats(ctx)
		cancel()
		rested, until = node, begun.Add(heartbeatPauses*time.Since(begun))
		if err != nil {
			continue // the next sample finds a node that answers
		}
		for vm, m := range p.vms {
			group := m.config.GroupName()
			if now, online := seen[group]; online && !now && before[group] {
				s.lost(evidence.VM{Cluster: name, Name: vm}, evidence.NoInstance)
			}
		}
		before = seen
		p.received.Store(true)
	}
}
