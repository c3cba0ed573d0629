package receiver

import (
	"maps"
	"slices"

	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// process is what the receiver knows about itself, apart from its decisions.
func (r *Receiver) process() overview.Process {
	p := overview.Process{RefusedReload: r.refusedReload.Load(), Discovery: r.discovery()}
	g := r.gateway.hold()
	defer g.users.Done()
	for _, name := range slices.Sorted(maps.Keys(g.config.Credentials)) {
		if h := g.Clients().Lockout(name).Hold(); len(h.Peers) > 0 {
			p.Rejected = append(p.Rejected, overview.RejectedAccount{
				Credential: name, By: h.Peers, NextTry: h.Until.UTC(), RetryFrom: h.RetryFrom.UTC(), Starting: h.Starting,
			})
		}
	}
	return p
}

// retry lets the next login send the rejected password of a credential once. It reports false if that could lock the account.
func (r *Receiver) retry(credential string) bool {
	g := r.gateway.hold()
	defer g.users.Done()
	if g.config.Credentials[credential] == nil {
		return false
	}
	return g.Clients().Lockout(credential).Retry(func(peer string) {
		if s := r.options.Standalone; s != nil && s.Accepted != nil {
			s.Accepted(credential, peer)
		}
	})
}
