package gateway

import (
	"context"
	"sync"
	"time"

	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// The operator accounts are used only for commands and for the reading right before each, for which the command waits. A TLS
// handshake and a login that needs a domain controller take long, so that both are done beforehand.
const (
	prepareTimeout = 5 * time.Second // and the patience of the query
	preparedFor    = time.Minute     // an idle connection is kept for 90 s
)

// prepare connects with the account that a command would use, to the guest or to the node a.Via, with as many connections as
// the reading before the command needs. Nobody waits for it; a failure shows in that reading.
func (g *Gateway) prepare(c *clusterClients, vc *vmClients, a evidence.Query) {
	name, connect := "guest "+a.VM.Name, func(ctx context.Context) error { _, err := vc.operator.Identity(ctx); return err }
	if a.Via != "" {
		h, ok := c.operators[a.Via]
		if !ok {
			return
		}
		name, connect = a.Via, func(ctx context.Context) error {
			var work sync.WaitGroup
			defer work.Wait()
			work.Go(func() { _, _ = h.VirtualMachine(ctx, c.known(vc, a.VMID)) })
			_, err := h.GroupView(ctx, vc.config.GroupName())
			return err
		}
	} else if vc.operator == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.prepared[name]) < preparedFor {
		return
	}
	c.prepared[name] = time.Now()
	go func() {
		ctx, cancel := context.WithTimeout(g.life, prepareTimeout+max(a.ExtraTimeout, a.ExtraGuestTimeout))
		defer cancel()
		if connect(ctx) != nil { // the next snapshot tries again
			c.mu.Lock()
			defer c.mu.Unlock()
			delete(c.prepared, name)
		}
	}()
}
