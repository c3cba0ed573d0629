package overview

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// pauses are those in effect, the longest first.
func pauses(s *incident.State, now time.Time) []Pause {
	list := []Pause{}
	for _, p := range s.Pauses {
		if p.Expires.IsZero() || now.Before(p.Expires) {
			list = append(list, Pause{p, scope(p)})
		}
	}
	slices.SortFunc(list, func(a, b Pause) int {
		if d := strings.Compare(a.Cluster+"/"+a.VM, b.Cluster+"/"+b.VM); d != 0 {
			return d
		}
		return strings.Compare(a.ID, b.ID)
	})
	return list
}

// scope is what a pause applies to, in words.
func scope(p guard.Pause) string {
	what := "all clusters"
	switch {
	case p.VM != "":
		what = p.Cluster + "/" + p.VM
	case p.Cluster != "":
		what = p.Cluster
	}
	if p.Rung != "" {
		what += ", only " + strings.ReplaceAll(string(p.Rung), "_", " ")
	}
	return what
}

// maxWhy limits the text of an error, in bytes.
const maxWhy = 500

// overloadAdvice is what follows from an overload.
const overloadAdvice = "It may miss faults or recover them late. Check the processors and the memory of its machine."

// watchdogLate is when the alert Watchdog, which arrives every minute, was missing once.
const watchdogLate = 2*time.Minute + slack

func hypervigil(s *incident.State, now time.Time) Hypervigil {
	h := Hypervigil{State: Healthy, Text: "Ready, alerts arriving", LastAlert: s.LastWatchdog}
	h.recovery(s, now)
	starting, unverified, braked := s.Starting(now), s.Unverified(), braked(s, now)
	switch {
	case s.Unwritten != nil:
		h.State, h.NeedsOperator, h.UnwrittenSince = NotReady, true, s.Unwritten.Since.UTC()
		h.Text = "Hypervigil has sent no commands since " + display.Clock(s.Unwritten.Since, now) + ", because it cannot write its ledger: " +
			display.Cut(s.Unwritten.Why, maxWhy)
	case s.LedgerLost():
		h.State, h.NeedsOperator, h.LedgerLost = NotReady, true, true
		h.Text = "Hypervigil sends no commands, because " + s.Pauses[guard.LostLedger].Reason + ": " + display.Program + " resume " + guard.LostLedger
	case s.Overloaded > 0: // Prometheus may only seem to be silent
		h.State, h.NeedsOperator, h.Overloaded = NotReady, true, true
		h.Text = s.Overload() + ". " + overloadAdvice
	case !s.NoPrometheusSince.IsZero():
		h.State, h.NeedsOperator, h.NoPrometheusSince = NotReady, true, s.NoPrometheusSince.UTC()
		h.Text = noPrometheus(s.NoPrometheusSince, now) + ". " + noRecovery
	case s.WatchdogMissing:
		h.NeedsOperator = len(starting) == 0 // the first one may take a minute after a start
		h.State, h.Text = NotReady, "No alerts arrive from Alertmanager. Until they do, Hypervigil watches but sends no commands."
	case len(starting) > 0:
		h.State, h.Text = NotReady, "Hypervigil has just started and still reads the clusters. It sends no commands yet."
	case len(braked) > 0:
		h.State = Waiting
		h.Text = "Many VMs in " + strings.Join(braked, ", ") + " failed at once, or Hypervigil could not reach them. " +
			"It starts no action there by itself until 5 min after this has ended."
	case len(unverified) > 0:
		h.State = Degraded
		h.Text = fmt.Sprintf("Ready, but not for %s, which could not be verified", Share(len(unverified), s.VMs.Len(), "VM"))
	case s.LastWatchdog.IsZero():
		h.Text = "Ready, no alert has arrived yet"
	case now.Sub(s.LastWatchdog) > watchdogLate:
		h.State, h.Text = Unknown, "No alert has arrived since "+display.Clock(s.LastWatchdog, now)
	}
	h.Missing = append(starting, unverified...)
	if more := len(h.Missing) - maxMissing; more > 0 {
		h.Missing = append(h.Missing[:maxMissing], fmt.Sprintf("and %d more", more))
	}
	return h
}

// braked lists the clusters in which the storm brake (G17) is engaged.
func braked(s *incident.State, now time.Time) []string {
	var names []string
	for _, cl := range s.Config.Clusters {
		if guard.StormHold(s.Clusters[cl.Name].LastStorm, now) {
			names = append(names, cl.Name)
		}
	}
	return names
}

// headline answers whether everything is well and, if not, whether it needs an operator.
func headline(o *Overview) Headline {
	needing := 0
	for _, c := range o.Causes {
		if c.NeedsOperator && c.State != RecoveryOff {
			needing++
		}
	}
	first := Cause{}
	if len(o.Causes) > 0 {
		first = o.Causes[0]
	}
	about := func(state State, title, text string) Headline {
		return Headline{State: state, Title: title, Text: text, Incident: first.Incident}
	}
	plainly := func(state State, title, text string) Headline {
		return Headline{State: state, Title: title, Text: text}
	}
	unreported := o.unreported()
	paused := slices.IndexFunc(o.Pauses, func(p Pause) bool { return p.VM == "" && p.Rung == "" })
	degraded := slices.IndexFunc(o.Clusters, func(c Cluster) bool { return c.State != Healthy })
	down := slices.IndexFunc(o.Clusters, func(c Cluster) bool { return c.State == Down })
	switch {
	case o.VMs.Total == 0:
		return plainly(Unknown, "No VMs are configured", "Add your clusters to hypervigil.yml and reload Hypervigil.")
	case !o.Hypervigil.UnwrittenSince.IsZero():
		h := plainly(NotReady, "Hypervigil cannot write its ledger", o.Hypervigil.Text)
		h.NeedsOperator = true
		return h
	case o.Hypervigil.LedgerLost && needing == 0:
		return Headline{State: NotReady, NeedsOperator: true, Title: "Automatic recovery is off: the ledger may be incomplete", Text: o.Hypervigil.Text}
	case o.Hypervigil.Overloaded && needing == 0:
		return Headline{State: NotReady, NeedsOperator: true, Title: "Hypervigil is overloaded", Text: overloadAdvice}
	case needing > 0:
		h := about(first.State, fmt.Sprintf("%d faults need you", needing), first.Title+". "+o.others())
		if needing == 1 {
			h.Title, h.Text = short(first), o.others()
		}
		if unreported != nil && unreported.NeedsOperator { // the incident is not all, and may not be the worst
			h.Title = unreported.Title + ", and " + h.Title
			h.Text = first.Title + ". " + unreported.Title + ". " + unreported.Text // the state before it is the incident's
		}
		h.NeedsOperator = true
		return h
	case unreported != nil && unreported.NeedsOperator:
		return *unreported
	case down >= 0: // Hypervigil repairs no quorum and no storage
		c := o.Clusters[down]
		h := Headline{State: Down, NeedsOperator: true, Title: c.Name + " has no quorum", Text: "The cluster runs no VM without it. Act now."}
		if c.VotesNeeded > 0 {
			h.Title, h.Text = c.Name+" has lost a shared volume", c.Text+". Act now."
		}
		if unreported != nil {
			h.Text += " " + unreported.Title + "."
		}
		return h
	case o.Hypervigil.State == NotReady:
		h := plainly(NotReady, "Hypervigil is not ready", o.Hypervigil.Text)
		h.NeedsOperator = o.Hypervigil.NeedsOperator
		if since := o.Hypervigil.NoPrometheusSince; !since.IsZero() {
			h.Title, h.Text = noPrometheus(since, o.At), noRecovery+" "+o.HowManyHealthy()+"."
		}
		return h
	case paused >= 0:
		p := o.Pauses[paused]
		title := "Automatic recovery is paused"
		if p.Cluster != "" {
			title = "Automatic recovery of " + p.Cluster + " is paused"
		}
		return Headline{
			State: Paused, Title: title, Until: p.Expires,
			Text: fmt.Sprintf("By %s: %s. Hypervigil reports faults but sends no commands. %s", p.Owner, strings.TrimSuffix(p.Reason, "."), o.others()),
		}
	case unreported != nil && len(o.Causes) > 0 && (settled(first.State) || first.Affected[0].Service != "" && !unreported.ofServices):
		return *unreported // neither what works again nor another service may hide a SQL Server that is down
	case len(o.Causes) > 0 && first.State != RecoveryOff:
		return about(first.State, short(first), first.NoAction()+" "+o.others())
	case unreported != nil:
		return *unreported
	case len(o.Causes) > 0:
		h := about(RecoveryOff, "Automatic recovery of "+first.Affected[0].Scope()+" is off", first.Text)
		h.NeedsOperator = true
		return h
	case degraded >= 0:
		c := o.Clusters[degraded]
		return plainly(c.State, fmt.Sprintf("%s, but %s is %s", o.HowManyHealthy(), c.Name, Word(c.State)), c.Text+".")
	}
	if o.SQLServers.Total+o.Services.Total == 0 {
		return plainly(Unknown, o.HowManyHealthy(), "Add sql_servers or services to the VMs in hypervigil.yml, and reload Hypervigil.")
	}
	if o.Hypervigil.State == Unknown { // whether it would learn of a fault
		return plainly(Unknown, o.HowManyHealthy()+", but no alerts arrive", o.Hypervigil.Text+".")
	}
	return plainly(Healthy, o.HowManyHealthy(), fmt.Sprintf("They run on %s in %s. No action needed.",
		display.Plural(o.VMs.Total, "VM"), display.Plural(len(o.Clusters), "cluster")))
}

// short says what happens with a cause: its title, which says what is broken, stands below.
func short(c Cause) string {
	name := c.Affected[0].Scope()
	for _, a := range c.Affected {
		if a.VM != c.Affected[0].VM && c.NeedsOperator {
			return c.Title + ". This needs you"
		}
		if a.VM != c.Affected[0].VM {
			return c.Title
		}
	}
	switch {
	case c.State == NeedsApproval && c.NeedsOperator:
		return name + " needs your approval"
	case c.NeedsOperator:
		return name + " needs you"
	case c.AcknowledgedBy != "":
		return c.AcknowledgedBy + " is working on " + name
	case c.ByHand:
		return c.Title
	case c.State == Healed:
		return name + " is healthy again"
	case c.State == Acting:
		return "Hypervigil is recovering " + name
	case c.State == Confirming:
		return "Hypervigil is checking " + name
	case c.State == Waiting && !c.OnlyReports:
		return "Hypervigil waits before it acts on " + name
	}
	return c.Title
}

// HowManyHealthy says how many SQL Servers and other services are healthy.
func (o *Overview) HowManyHealthy() string {
	servers, services := o.SQLServers, o.Services
	switch {
	case servers.Total+services.Total == 0:
		return "No SQL Server or service is configured"
	case services.Total == 0:
		return servers.healthy("SQL Server")
	case servers.Total == 0:
		return services.healthy("service")
	}
	return servers.share("SQL Server") + " and " + strings.ToLower(services.share("service")) + " are healthy"
}

// share says how many are healthy, as the subject of a sentence.
func (c Count) share(of string) string {
	switch healthy := c.States[Healthy]; {
	case healthy == c.Total && c.Total == 1:
		return "The " + of
	case healthy == c.Total && c.Total == 2 && of == "service":
		return "Both services"
	case healthy == c.Total:
		return "All " + display.Plural(c.Total, of)
	default:
		return Share(healthy, c.Total, of)
	}
}

// healthy says how many are healthy.
func (c Count) healthy(of string) string {
	if c.States[Healthy] == 1 {
		return c.share(of) + " is healthy"
	}
	return c.share(of) + " are healthy"
}

// others says how the SQL Servers and services are that the headline is not about.
func (o *Overview) others() string {
	return strings.TrimSpace(o.SQLServers.others("SQL Server") + " " + o.Services.others("service"))
}

func (c Count) others(of string) string {
	switch healthy := c.States[Healthy]; {
	case healthy == 0:
		return ""
	case c.Total-healthy == 1 && healthy == 1:
		return "The other " + of + " is healthy."
	case c.Total-healthy == 1:
		return "The other " + display.Plural(healthy, of) + " are healthy."
	}
	return c.healthy(of) + "."
}
