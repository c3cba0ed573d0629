package overview

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hypervigil/hypervigil/internal/platform/display"
)

// headline answers whether everything is well and, if not, whether it needs an operator. The first case that applies is the most important.
func headline(o *Overview) Headline {
	own := o.Hypervigil
	needingOperator := o.faultsNeedingOperator()
	unreported := o.unreported()
	conflict := o.conflict()
	// These three are indexes, or -1. A wide pause covers all actions in a whole cluster, or everywhere.
	widePause := slices.IndexFunc(o.Pauses, func(p Pause) bool { return p.VM == "" && p.Rung == "" })
	downCluster := slices.IndexFunc(o.Clusters, func(c Cluster) bool { return c.State == Down })
	deadNode := o.clusterWithDeadNode()
	switch {
	case o.VMs.Total == 0:
		return Headline{State: Unknown, Title: "No VMs are configured", Text: "Add your machines to hypervigil.yml, and run: " + reloadCommand}
	case !own.UnwrittenSince.IsZero():
		return own.ownHeadline("Hypervigil cannot write its ledger")
	case !own.StuckSince.IsZero():
		return own.ownHeadline("Hypervigil is stuck")
	case needingOperator > 0:
		return o.operatorHeadline(needingOperator, unreported)
	case own.LedgerLost:
		return own.ownHeadline("Automatic recovery is off: the ledger may be incomplete")
	case own.Overloaded:
		return Headline{State: NotReady, NeedsOperator: true, Title: "Hypervigil is overloaded", Text: overloadAdvice}
	case unreported != nil && unreported.NeedsOperator:
		return *unreported
	case conflict != nil:
		return *conflict
	case downCluster >= 0:
		return clusterDownHeadline(o.Clusters[downCluster], unreported)
	case own.State == NotReady && !own.Starting:
		return o.notReadyHeadline()
	case widePause >= 0:
		return o.pauseHeadline(o.Pauses[widePause])
	case own.Starting && o.onlyUnknown(unreported):
		return o.startingHeadline()
	case deadNode >= 0 && o.atRest(unreported):
		return o.clusterHeadline(o.Clusters[deadNode])
	case unreported != nil && (len(o.Causes) == 0 || o.Causes[0].yieldsTo(unreported)):
		return *unreported
	case len(o.Causes) > 0:
		return o.causeHeadline(o.Causes[0])
	}
	return o.faultlessHeadline()
}

// clusterWithDeadNode returns an index, or -1.
func (o *Overview) clusterWithDeadNode() int {
	return slices.IndexFunc(o.Clusters, func(c Cluster) bool { return c.hasDeadNode })
}

// atRest reports whether each fault of a SQL Server or a service is over, or is a stop on purpose.
func (o *Overview) atRest(unreported *Headline) bool {
	if unreported != nil && !settled(unreported.State) {
		return false
	}
	return !slices.ContainsFunc(o.Causes, func(c Cause) bool { return !settled(c.State) || c.State == RecoveryOff })
}

// actSoon is the advice of the alert ClusterNodeDown.
const actSoon = "Act soon, unless somebody works on it."

// clusterHeadline is about a cluster that is not healthy.
func (o *Overview) clusterHeadline(c Cluster) Headline {
	title := fmt.Sprintf("%s, but %s is %s", o.HowManyHealthy(), c.Name, Word(c.State))
	h := Headline{State: c.State, Title: title, Text: c.Text + ".", Repeats: Repeats{State: true}}
	if c.hasDeadNode {
		h.Text += " " + actSoon
	}
	return h
}

func (o *Overview) faultsNeedingOperator() int {
	count := 0
	for _, c := range o.Causes {
		if c.NeedsOperator && c.State != RecoveryOff {
			count++
		}
	}
	return count
}

// yieldsTo reports whether something that is not healthy and has no incident matters more than this cause. Neither a fault that is over
// nor the fault of another service may hide a SQL Server that is down.
func (c Cause) yieldsTo(unreported *Headline) bool {
	if settled(c.State) || c.overtaken {
		return true
	}
	return c.Affected[0].Service != "" && !unreported.ofServices
}

func (h Hypervigil) ownHeadline(title string) Headline {
	return Headline{State: NotReady, NeedsOperator: true, Title: title, Text: h.Text, Repeats: Repeats{Hypervigil: true}}
}

// operatorHeadline is about the faults that need an operator. needing is their number.
func (o *Overview) operatorHeadline(needing int, unreported *Headline) Headline {
	first := o.Causes[0]
	for _, c := range o.Causes { // a lost node matters, whichever fault it has overtaken
		if first.lostMeanwhile == "" && c.lostMeanwhile != "" {
			first.lostMeanwhile = c.Affected[0].Name + " does not answer: " + c.lostMeanwhile
		}
	}
	h := first.headline(o.others())
	h.NeedsOperator = true
	if needing > 1 {
		h.Title = fmt.Sprintf("%d faults need you", needing)
		h.Repeats = Repeats{TextBesideCause: h.Text}
		h.Text = first.Title + ". " + h.Text
	}
	if unreported != nil && unreported.NeedsOperator { // a fault without an incident may be the worse one
		besides := unreported.Title + ". " + unreported.Text
		h.Title = unreported.Title + ", and " + h.Title
		h.Text = first.Title + ". " + besides // pages put the incident's state before the text, so the incident comes first
		h.Repeats.CauseTitle = false
		h.Repeats.TextBesideCause = besides
	}
	return h
}

// mention adds a sentence to a headline about an incident.
func (h *Headline) mention(sentence string) {
	h.Text = addSentence(h.Text, sentence)
	h.Repeats.TextBesideCause = addSentence(h.Repeats.TextBesideCause, sentence)
}

// clusterDownHeadline always calls an operator, because Hypervigil repairs no quorum and no storage.
func clusterDownHeadline(c Cluster, unreported *Headline) Headline {
	h := Headline{State: Down, NeedsOperator: true, Title: c.Name + " has no quorum", Text: "The cluster runs no VM without it. Act now."}
	if c.VotesNeeded > 0 { // the votes are set only while the cluster has its quorum, so a volume is the cause
		h.Title = c.Name + " has lost a shared volume"
		h.Text = c.Text + ". Act now."
	}
	if unreported != nil {
		h.Text += " " + unreported.Title + "."
	}
	return h
}

// onlyUnknown reports whether the state of something is unknown, and no SQL Server or service is known to have a fault.
func (o *Overview) onlyUnknown(unreported *Headline) bool {
	if len(o.Causes) > 0 {
		return false
	}
	if unreported != nil {
		return unreported.State == Unknown
	}
	return slices.ContainsFunc(o.Clusters, func(c Cluster) bool { return c.State == Unknown })
}

// startingHeadline stands until the first answers have arrived.
func (o *Overview) startingHeadline() Headline {
	text := o.Hypervigil.Text + " It is reading " + display.Plural(o.VMs.Total, o.Terms().VM) + "."
	return Headline{State: NotReady, Title: "Hypervigil is starting", Text: text, Repeats: Repeats{State: true, Hypervigil: true}}
}

func (o *Overview) notReadyHeadline() Headline {
	own := o.Hypervigil
	h := Headline{State: NotReady, NeedsOperator: own.NeedsOperator}
	if !own.NoPrometheusSince.IsZero() {
		h.Title = noPrometheus(own.NoPrometheusSince, o.At)
		h.Text = noRecovery + " " + o.HowManyHealthy() + "."
		return h
	}
	h.Title = "Hypervigil is not ready"
	h.Text = own.Text
	h.Repeats = Repeats{State: true, Hypervigil: true}
	return h
}

func (o *Overview) pauseHeadline(p Pause) Headline {
	title := "Automatic recovery is paused"
	if p.Cluster != "" {
		title = "Automatic recovery of " + p.Cluster + " is paused"
	}
	reason := strings.TrimSuffix(p.Reason, ".")
	return Headline{
		State: Paused, Title: title, Until: p.Expires, Repeats: Repeats{State: true},
		Text: fmt.Sprintf("By %s: %s. Hypervigil reports faults but sends no commands. %s", p.Owner, reason, o.others()),
	}
}

// causeHeadline is about a fault that needs no operator, or about a failed action that has switched recovery off.
func (o *Overview) causeHeadline(c Cause) Headline {
	if c.State == RecoveryOff {
		return Headline{
			State: RecoveryOff, NeedsOperator: true, Incident: c.Incident,
			Title: "Automatic recovery of " + c.Affected[0].Scope() + " is off", Text: c.Text,
		}
	}
	deadNode := o.clusterWithDeadNode()
	if deadNode < 0 {
		return c.headline(c.NoAction() + " " + o.others())
	}
	advice := "A node of " + o.Clusters[deadNode].Name + " is down. " + actSoon
	h := c.headline(advice + " " + o.others())
	h.Advice = advice
	return h
}

// faultlessHeadline is the headline if no SQL Server and no service has a fault.
func (o *Overview) faultlessHeadline() Headline {
	healthy := o.HowManyHealthy()
	for _, c := range o.Clusters {
		if c.State != Healthy {
			return o.clusterHeadline(c)
		}
	}
	if o.SQLServers.Total+o.Services.Total == 0 {
		return Headline{State: Unknown, Title: healthy, Text: "Add sql_servers or services to hypervigil.yml, and run: " + reloadCommand}
	}
	if o.Hypervigil.State == Unknown { // it may not learn of a fault
		return Headline{
			State: Unknown, Title: healthy + ", but no alerts arrive", Text: o.Hypervigil.Text + ".", Repeats: Repeats{Hypervigil: true},
		}
	}
	if o.Hypervigil.Starting {
		h := needsNoAction(Healthy, healthy, o.Hypervigil.Text)
		h.Repeats.Hypervigil = true
		return h
	}
	return needsNoAction(Healthy, healthy, o.whereTheyRun())
}

// headline is a headline about the cause. Its title says what happens. If there is nothing to say about that, it says what is broken.
func (c Cause) headline(text string) Headline {
	if c.lostMeanwhile != "" {
		text = strings.TrimSpace(Sentence(c.lostMeanwhile) + " " + text)
	}
	h := Headline{State: c.State, Text: text, Incident: c.Incident, Repeats: Repeats{TextBesideCause: text}}
	severalVMs := slices.ContainsFunc(c.Affected, func(a Affected) bool { return a.VM != c.Affected[0].VM })
	switch {
	case severalVMs && c.NeedsOperator:
		h.Title = c.Title + ". This needs you"
		h.Repeats.CauseTitle = true
	case severalVMs, c.happening() == "":
		h.Title = c.Title
		h.Repeats.CauseTitle = true
		h.Repeats.State = c.titleSaysState
	default:
		h.Title = c.happening()
	}
	return h
}

// happening says who does what about the fault of one VM; empty if the title of the cause says all.
func (c Cause) happening() string {
	name := c.Affected[0].Scope()
	switch {
	case c.State == NeedsApproval && c.NeedsOperator:
		return name + " needs your approval"
	case c.NeedsOperator:
		return name + " needs you"
	case c.AcknowledgedBy != "":
		return c.AcknowledgedBy + " is working on " + name
	case c.ByHand:
		return ""
	case c.State == Healed:
		return name + " is healthy again"
	case c.State == Acting:
		return "Hypervigil is recovering " + name
	case c.State == Confirming:
		return "Hypervigil is checking " + name
	case c.State == Waiting && !c.OnlyReports:
		return "Hypervigil waits before it acts on " + name
	}
	return ""
}

// Headline says how a node and its VMs are.
func (n Node) Headline() Headline {
	h := Headline{State: n.State, Title: n.Name + ": " + n.Text}
	if n.State == Healthy || n.State == Down {
		h.Title = n.Name + " is " + n.Text
	}
	h.Repeats.State = n.State == Down || n.Text == nodeStateUnknown
	if len(n.VMs) == 0 {
		h.Text = "It has no monitored VM."
		return h
	}
	var vms Count
	for _, vm := range n.VMs {
		vms.add(vm.State)
	}
	h.Text = "It has " + display.Plural(vms.Total, "monitored VM") + ": " + byState(vms.States) + "."
	return h
}

// HowManyHealthy says how many SQL Servers and other services are healthy.
func (o *Overview) HowManyHealthy() string {
	servers := o.SQLServers
	services := o.Services
	switch {
	case servers.Total+services.Total == 0:
		return "No SQL Server or service is configured"
	case !o.ListsServices():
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

// others says how many SQL Servers and services are healthy, for the end of a headline about a fault.
func (o *Overview) others() string {
	if !o.ListsServices() {
		return o.SQLServers.others("SQL Server")
	}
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
