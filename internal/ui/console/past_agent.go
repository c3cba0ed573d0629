package console

import (
	"slices"

	"github.com/hypervigil/hypervigil/internal/reporting/history"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
	"github.com/hypervigil/hypervigil/internal/reporting/report"
)

// serverOf returns the SQL Server of an Agent. It is false for any other subject.
func (p past) serverOf(s history.Subject) (history.Subject, bool) {
	if !s.Service {
		return history.Subject{}, false
	}
	vm := p.config.VirtualMachine(s.Cluster, s.VM)
	if vm == nil {
		return history.Subject{}, false
	}
	instance := overview.InstanceOfAgent(vm, s.Name)
	return history.Subject{Cluster: s.Cluster, VM: s.VM, Name: instance}, instance != ""
}

// ownOutages are the outages of a subject, without those that an Agent shared with its SQL Server.
func (p past) ownOutages(s history.Subject) []history.Outage {
	outages := p.Book.Outages(s, p.From, p.now)
	server, isAgent := p.serverOf(s)
	if !isAgent {
		return outages
	}
	ofServer := p.Book.Outages(server, p.From, p.now)
	return slices.DeleteFunc(outages, func(ofAgent history.Outage) bool {
		return slices.ContainsFunc(ofServer, func(o history.Outage) bool { return report.AgentFollowed(o, ofAgent, p.now) })
	})
}

// onlyFollowedItsServer reports whether a subject is an Agent that had no outage of its own.
func (p past) onlyFollowedItsServer(s history.Subject) bool {
	_, isAgent := p.serverOf(s)
	return isAgent && len(p.ownOutages(s)) == 0
}
