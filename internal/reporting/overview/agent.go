package overview

import (
	"slices"
	"strings"

	"github.com/hypervigil/hypervigil/internal/config"
)

// To an administrator, SQL Server Agent is a part of its SQL Server. So lists give it a row only if it alone is in trouble.

// InstanceOfAgent returns the SQL Server whose Agent a service is; empty for any other service.
func InstanceOfAgent(vm *config.VirtualMachine, service string) string {
	for _, server := range vm.SQLServers {
		if strings.EqualFold(server.AgentServiceName(), service) {
			return server.Instance
		}
	}
	return ""
}

// foldAgents marks the Agents that need no row, and returns their number.
func (vm *VM) foldAgents(inventoried *config.VirtualMachine) (count int) {
	for n, service := range vm.Services {
		instance := InstanceOfAgent(inventoried, service.Name)
		server := slices.IndexFunc(vm.SQLServers, func(s SQLServer) bool { return s.Instance == instance })
		if server >= 0 && !service.hasOwnTrouble(vm.SQLServers[server]) {
			vm.Services[n].Folded = true
			count++
		}
	}
	return count
}

// hasOwnTrouble reports whether something is wrong with an Agent that the row of its SQL Server does not explain.
func (s Service) hasOwnTrouble(server SQLServer) bool {
	switch {
	case s.Latch != "":
		return true
	case s.State == Healthy, server.Health.State == Down:
		return false
	case server.Health.State == Unknown && (s.State == Confirming || s.State == Waiting): // both may be starting after a boot
		return false
	case s.Incident != "":
		return s.Incident != server.Incident
	}
	return s.State != Unknown || server.Health.State != Unknown
}

// ListedServices are the services that get a row.
func (vm VM) ListedServices() []Service {
	return slices.DeleteFunc(slices.Clone(vm.Services), func(s Service) bool { return s.Folded })
}

// ListsServices reports whether any service gets a row.
func (o Overview) ListsServices() bool { return o.Services.Total > o.foldedAgents }
