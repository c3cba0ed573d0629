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
func (g *Gateway) hear(name string, c *clusterClients) {
	var before map[string]bool
	var rested string   // the node that was asked last
	var until time.Time // and the end of its pause
	for {
		select {
		case <-time.After(config.HeartbeatInterval):
		case <-g.life.Done():
			return
		}
		if time.Since(time.Unix(0, c.sampled.Load())) > 3*g.config.Receiver.SampleInterval { // another receiver leads now
			before = nil
			continue
		}
		begun, node := time.Now(), c.order()[0]
		if node == rested && begun.Before(until) {
			continue
		}
		timeout, _ := c.sampleTimeout() // a sample has the same query
		ctx, cancel := context.WithTimeout(g.life, timeout)
		seen, err := c.hosts[node].GuestHeartbeats(ctx)
		cancel()
		rested, until = node, begun.Add(heartbeatPauses*time.Since(begun))
		if err != nil {
			continue // the next sample finds a node that answers
		}
		for vm, m := range c.vms {
			group := m.config.GroupName()
			if now, online := seen[group]; online && !now && before[group] {
				g.lost(evidence.VM{Cluster: name, Name: vm}, evidence.NoInstance)
			}
		}
		before = seen
		c.received.Store(true)
	}
}
