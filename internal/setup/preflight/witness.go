package preflight

import (
	"context"
	"slices"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
)

// What happens if the guest cannot be asked about a hang (G8), and if the reason is that its counters cannot be read.
const (
	noWitness       = "Hypervigil would ask for your approval before it ends a hang."
	noGuestCounters = "The load of the machine is missing in the metrics, and ending a hung SQL Server needs your approval."
)

// connections is the query for the TCP connections of a guest. They are needed only to confirm a hang, so the query does nothing
// unless the guest has a SQL Server or a service with a check.
func (m machine) connections(g *wmi.Guest) restrictedQuery {
	anyServiceHasCheck := slices.ContainsFunc(m.otherServices, func(s *config.Service) bool { return s.Check != "" })
	return restrictedQuery{"TCP connections (root/StandardCimv2)", Warning, config.LayerWindows, noWitness, func(ctx context.Context) error {
		if len(m.sqlServers) == 0 && !anyServiceHasCheck {
			return nil
		}
		_, err := g.Listening(ctx, wmi.Listener{PID: wmi.SystemProcess})
		return err
	}}
}
