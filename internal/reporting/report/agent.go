package report

import (
	"cmp"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/reporting/history"
)

// SQL Server Agent stops and starts with its SQL Server. People are shown an Agent only if it alone was in trouble.

// agentLag is how much sooner an Agent may stop than its SQL Server, and how much later it may be back.
const agentLag = 3 * time.Minute

// AgentFollowed reports whether an Agent was only out together with its SQL Server. until is the end of the history.
func AgentFollowed(ofServer, ofAgent history.Outage, until time.Time) bool {
	serverBack := cmp.Or(ofServer.To, until)
	agentBack := cmp.Or(ofAgent.To, until)
	touches := ofAgent.From.Sub(serverBack) <= together && ofServer.From.Sub(agentBack) <= together
	if ofServer.State == history.Up || !touches {
		return false
	}
	return ofServer.From.Sub(ofAgent.From) <= agentLag && agentBack.Sub(serverBack) <= agentLag
}

// foldAgents marks the outages in which an Agent only followed its SQL Server, and the Agents that had no others.
func (r *Report) foldAgents(until time.Time) {
	outagesOf := map[history.Subject][]*Outage{}
	for n, o := range r.Outages {
		outagesOf[o.Subject] = append(outagesOf[o.Subject], &r.Outages[n])
	}
	rows := r.availabilityBySubject()
	for subject, agent := range rows {
		server, isAgent := subject.ServerOfAgent()
		if !isAgent || rows[server] == nil {
			continue
		}
		aloneUnknown := agent.Percent == nil && agent.Unknown > 0 && rows[server].Percent != nil
		aloneMissed := agent.Missed() && !rows[server].Missed()
		agent.Folded = !aloneUnknown && !aloneMissed
		for _, o := range outagesOf[subject] {
			o.followed = o.followedAmong(outagesOf[server], until)
			if o.followed == nil && o.State != history.Maintenance {
				agent.Folded = false
			}
		}
	}
}

// followedAmong returns the outage of its SQL Server that explains that of an Agent, or nil.
func (o *Outage) followedAmong(ofServer []*Outage, until time.Time) *Outage {
	if o.Fault.OfService() && o.Result.against() { // evidence against an action is never hidden
		return nil
	}
	n := slices.IndexFunc(ofServer, func(server *Outage) bool { return AgentFollowed(server.record, o.record, until) })
	if n < 0 {
		return nil
	}
	return ofServer[n]
}

// Listed is Availability without the Agents that need no row.
func (r *Report) Listed() []Availability {
	return slices.DeleteFunc(slices.Clone(r.Availability), func(a Availability) bool { return a.Folded })
}

// plainName names an Agent by what it does.
func plainName(s history.Subject) string {
	server, isAgent := s.ServerOfAgent()
	if isAgent {
		return "Job scheduler of " + server.String()
	}
	return s.String()
}
