// Package overview computes what people look at first: is everything well, and if not, does it need them? Web pages, the API
// and hypervigilctl show the same overview. It is pure, and decides nothing.
package overview

import (
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// State is how something is, in one word.
type State string

// The states, the most urgent first.
const (
	Down          State = "down"           // a node or a cluster does not work
	Alerting      State = "alerting"       // an alert calls an operator
	Escalated     State = "escalated"      // Hypervigil cannot fix it
	NeedsApproval State = "needs_approval" // a plan waits for an operator
	Blocked       State = "blocked"        // a safety check rules an action out
	Reported      State = "reported"       // the policy allows no action
	NotReady      State = "not_ready"      // Hypervigil cannot act now
	Paused        State = "paused"         // an operator paused recovery
	Waiting       State = "waiting"        // a safety check delays the action
	Acting        State = "acting"
	Confirming    State = "confirming"
	RecoveryOff   State = "recovery_off" // off for a VM until an operator acknowledges a failed action
	Stopped       State = "stopped"      // on purpose
	Degraded      State = "degraded"     // works with less redundancy
	Unknown       State = "unknown"      // cannot be read
	Healed        State = "healed"
	Done          State = "done" // an action by hand
	Healthy       State = "healthy"
)

// States lists the states, the most urgent first.
func States() []State {
	return []State{
		Down, Alerting, Escalated, NeedsApproval, Blocked, Reported, NotReady, Paused, Waiting, Acting, Confirming,
		RecoveryOff, Stopped, Degraded, Unknown,
		Healed, Done, Healthy,
	}
}

// ranks are the positions of the states in States. The most urgent state has the lowest rank.
var ranks = func() map[State]int {
	r := map[State]int{}
	for n, s := range States() {
		r[s] = n
	}
	return r
}()

// worst is the more urgent of two states.
func worst(a, b State) State {
	if ranks[b] < ranks[a] {
		return b
	}
	return a
}

// Overview is everything that the first page shows.
type Overview struct {
	At       time.Time `json:"at"`
	Headline Headline  `json:"headline"`
	// Causes are the open faults, one for each cause, the most urgent first. MoreCauses were left out.
	Causes     []Cause `json:"causes"`
	MoreCauses int     `json:"more_causes,omitempty"`
	Pauses     []Pause `json:"pauses"`
	// Maintenances are those that run.
	Maintenances []Maintenance `json:"maintenances,omitempty"`
	// Changes are what discovery has found.
	Changes []Change `json:"changes,omitempty"`
	// Healed are the faults and the actions by hand that ended in the last 24 h, the newest first. MoreHealed were left out.
	Healed     []Cause    `json:"healed"`
	MoreHealed int        `json:"more_healed,omitempty"`
	Hypervigil Hypervigil `json:"hypervigil"`
	// VMs, SQLServers and the other Services count them by state.
	VMs        Count     `json:"vms"`
	SQLServers Count     `json:"sql_servers"`
	Services   Count     `json:"services,omitzero"`
	Clusters   []Cluster `json:"clusters"` // the worst first
	// Alerts are the firing alerts; nil until they were read for the first time.
	Alerts *Alerts `json:"alerts,omitempty"`
	// foldedAgents counts the Services that have no row.
	foldedAgents int
}

// Count is how many there are in each state.
type Count struct {
	Total  int           `json:"total"`
	States map[State]int `json:"states"`
}

func (c *Count) add(s State) {
	if c.States == nil {
		c.States = map[State]int{}
	}
	c.Total++
	c.States[s]++
}

// Headline is the answer in one sentence. Times are separate, so that readers see them in their own time zone.
type Headline struct {
	State         State     `json:"state"`
	NeedsOperator bool      `json:"needs_operator"`
	Title         string    `json:"title"`
	Text          string    `json:"text"`
	Until         time.Time `json:"until,omitzero"`    // of a pause or a maintenance
	Incident      string    `json:"incident,omitzero"` // that it is about, if it is one
	// Advice is the part of Text that asks for something beside the incident, which needs nobody itself.
	Advice string `json:"advice,omitempty"`
	// Repeats lets a page say each thing only once.
	Repeats Repeats `json:"-"`
	// ofServices says that it is about services without an incident, and about no SQL Server.
	ofServices bool
	// facts is the text of a healthy headline without its advice, which the alerts can change.
	facts string
}

// Repeats says what a headline has in common with the rest of the overview.
type Repeats struct {
	// State is set if the title ends with the word for the state, as in "SQL Server on SQL01 is down".
	State bool
	// Hypervigil is set if the text is that of Overview.Hypervigil.
	Hypervigil bool
	// CauseTitle is set if the title begins with the title of the cause that Headline.Incident belongs to.
	CauseTitle bool
	// TextBesideCause is the text without what that cause says itself.
	TextBesideCause string
}

// Cause is one fault, however many VMs it affects.
type Cause struct {
	State         State     `json:"state"`
	NeedsOperator bool      `json:"needs_operator"`
	Title         string    `json:"title"`
	Text          string    `json:"text"` // what is done about it
	Since         time.Time `json:"since"`
	Ended         time.Time `json:"ended,omitzero"`
	// Back is since when SQL Server is healthy again; zero until then.
	Back time.Time `json:"healthy_since,omitzero"`
	// Expected is when SQL Server is expected to work again, if that is known.
	Expected time.Time `json:"expected,omitzero"`
	// Incident is the most urgent one; Affected are all.
	Incident       string     `json:"incident"`
	Affected       []Affected `json:"affected"`
	AcknowledgedBy string     `json:"acknowledged_by,omitempty"`
	Note           string     `json:"note,omitempty"`    // for colleagues, by AcknowledgedBy
	ByHand         bool       `json:"by_hand,omitempty"` // it is no fault, but an action that an operator started
	TakenOver      bool       `json:"taken_over,omitempty"`
	// WillAsk is set if Hypervigil needs an approval before it acts, and does not ask for it yet.
	WillAsk bool `json:"will_ask,omitempty"`
	// OnlyReports is set if Hypervigil will do nothing about the fault, because it may not act, and has not reported it yet.
	OnlyReports bool `json:"only_reports,omitempty"`
	// MayFailOver is set while the cluster inside the guests has time to bring SQL Server back.
	MayFailOver bool `json:"may_fail_over,omitempty"`
	Next        Turn `json:"next"`
	// Maintenance is the ID of the one that covers all of Affected.
	Maintenance string `json:"maintenance,omitempty"`
	// PlanOutOfReach is set if the machine or the process of the plan is gone. The plan must not be shown then.
	PlanOutOfReach bool `json:"plan_out_of_reach,omitempty"`

	// titleSaysState is set if the title ends with the word for the state.
	titleSaysState bool
	overtaken      bool // as in fault
	lostMeanwhile  string
}

// Affected is one incident of a cause.
type Affected struct {
	evidence.VM
	Instance string `json:"sql_instance"` // "-" if the whole VM is affected, and empty if only another service is
	Service  string `json:"service,omitempty"`
	Incident string `json:"incident"`
	State    State  `json:"state"`
	// PlanOutOfReach is as in Cause, for this incident.
	PlanOutOfReach bool `json:"plan_out_of_reach,omitempty"`
}

// Pause is a pause that is in effect.
type Pause struct {
	guard.Pause
	Scope string `json:"scope"`
}

// Hypervigil is the health of Hypervigil itself.
type Hypervigil struct {
	State State  `json:"state"`
	Text  string `json:"text"`
	// NeedsOperator is true if it does not become ready by itself.
	NeedsOperator bool `json:"needs_operator"`
	// Starting is true during the usual wait after a start. The state is NotReady then, but nothing is wrong.
	Starting bool `json:"starting,omitempty"`
	// Unnotified says what hypervigil.yml lacks before somebody is notified.
	Unnotified []string `json:"unnotified,omitempty"`
	// UnwrittenSince is since when the ledger cannot be written. Nothing is decided in this time.
	UnwrittenSince time.Time `json:"ledger_unwritten_since,omitzero"`
	// StuckSince is since when nothing is decided, for another reason than the ledger.
	StuckSince time.Time `json:"stuck_since,omitzero"`
	// LedgerLost is true from the loss of the ledger until an operator allows recovery again.
	LedgerLost bool `json:"ledger_lost,omitempty"`
	// Overloaded is true while Hypervigil lacks processors or memory.
	Overloaded bool `json:"overloaded,omitempty"`
	// NoPrometheusSince is the last sign of life of Prometheus, if the next one is overdue.
	NoPrometheusSince time.Time `json:"no_prometheus_since,omitzero"`
	// Missing lists what is missing before it can act, at most the first ten.
	Missing []string `json:"missing,omitempty"`
	// LastAlert is when the newest Watchdog alert arrived, which shows that alerts arrive.
	LastAlert time.Time `json:"last_alert,omitzero"`
	// Recovery counts the VMs by what Hypervigil would do if they failed now: act, propose, observe, OnHold or Unreliable.
	Recovery map[string]int `json:"recovery"`
	// Blocked are the reasons why it would do less than the policy allows.
	Blocked []Obstacle `json:"blocked,omitempty"`
	// BlockedServices are further reasons that apply only to other services.
	BlockedServices []Obstacle `json:"blocked_services,omitempty"`
	// RefusedReload is set while the newest configuration is not the one in use.
	RefusedReload *RefusedReload `json:"refused_reload,omitempty"`
	// Rejected are the accounts that Hypervigil does not use for now.
	Rejected []RejectedAccount `json:"rejected_accounts,omitempty"`
	// Channels are the ways to people, and ChannelFaults what fails among them, the most urgent first.
	Channels      []Channel      `json:"channels,omitempty"`
	ChannelFaults []ChannelFault `json:"channel_faults,omitempty"`
	// UnreachedSince is since when pages reach nobody.
	UnreachedSince time.Time `json:"unreached_since,omitzero"`
	// recoveryOf is how Recovery counts each VM.
	recoveryOf map[evidence.VM]string
}

// OnHold is what Hypervigil does for a VM during a pause or a cool-down, for example: nothing starts.
const OnHold = "on_hold"

// Cluster is a failover cluster, or a group of machines without one.
type Cluster struct {
	Name  string `json:"name"`
	State State  `json:"state"`
	Text  string `json:"text,omitempty"` // what is wrong
	// RunsOn is as in hypervigil.yml. Only a failover cluster has votes, a witness and storage.
	RunsOn config.Layer `json:"runs_on,omitempty"`
	// Votes are those that are there, and VotesNeeded the majority; 0 if they are not known.
	Votes       int `json:"votes"`
	VotesNeeded int `json:"votes_needed"`
	// Witness is the quorum witness, and Storage the free space on the fullest shared volume.
	Witness            Part                `json:"witness,omitzero"`
	Storage            Part                `json:"storage,omitzero"`
	Volumes            []Volume            `json:"volumes,omitempty"`
	AvailabilityGroups []AvailabilityGroup `json:"availability_groups,omitempty"`
	Nodes              []Node              `json:"nodes"`
	// Unplaced are the VMs whose node is not known, and the machines that have none.
	Unplaced []VM `json:"unplaced,omitempty"`

	hasDeadNode bool
}

// Part is the state of a part of a cluster, such as "online" or "25 % free". If it is unknown, the text says why.
type Part struct {
	State State  `json:"state"`
	Text  string `json:"text"`
}

// Volume is a shared volume, in its worst state on any node.
type Volume struct {
	Name  string `json:"name"`
	State State  `json:"state"`
	Text  string `json:"text,omitempty"`
}

// Node is a host with the VMs that it owns.
type Node struct {
	Name        string   `json:"name"`
	State       State    `json:"state"`
	Text        string   `json:"text"`
	CPU         *float64 `json:"cpu,omitempty"`          // 0 to 1
	MemoryFree  uint64   `json:"memory_free,omitempty"`  // bytes
	MemoryTotal uint64   `json:"memory_total,omitempty"` // bytes
	VMs         []VM     `json:"vms"`
}

// VM is a VM with its SQL Servers and other services.
type VM struct {
	Name       string      `json:"name"`
	State      State       `json:"state"`
	Text       string      `json:"text,omitempty"`
	Incident   string      `json:"incident,omitempty"`
	SQLServers []SQLServer `json:"sql_servers"`
	Services   []Service   `json:"services,omitempty"`
	// RunsOn is as in hypervigil.yml.
	RunsOn config.Layer `json:"runs_on,omitempty"`
	// ByService is the service that State, Text and Incident are about; empty if they are about the VM or a SQL Server.
	ByService string `json:"by_service,omitempty"`
	// Moved is the last move that was seen, and MovedFrom the node before it.
	Moved     time.Time `json:"moved,omitzero"`
	MovedFrom string    `json:"moved_from,omitempty"`
	// Conflict says where the VM runs, if it runs more than once.
	Conflict   string `json:"conflict,omitempty"`
	hyperVName string
}

// SQLServer is an instance of SQL Server.
type SQLServer struct {
	Instance string `json:"instance"`
	State    State  `json:"state"`
	Text     string `json:"text,omitempty"`
	Incident string `json:"incident,omitempty"`
	// Health is what its own answers show. State also says what is done about a fault.
	Health Health `json:"health"`
}

// The limits of what is listed.
const (
	maxCauses  = 200
	maxEnded   = 50
	maxMissing = 10
	endedFor   = 24 * time.Hour
)

// AllHealthy reports whether each SQL Server and each other service is healthy, or was stopped on purpose.
func (o *Overview) AllHealthy() bool { return o.SQLServers.allHealthy() && o.Services.allHealthy() }

func (c Count) allHealthy() bool { return c.States[Healthy]+c.States[Stopped] == c.Total }

// VM finds a VM; nil if there is none.
func (o *Overview) VM(id evidence.VM) *VM {
	for _, c := range o.Clusters {
		if c.Name != id.Cluster {
			continue
		}
		lists := [][]VM{c.Unplaced}
		for _, n := range c.Nodes {
			lists = append(lists, n.VMs)
		}
		for _, list := range lists {
			if n := slices.IndexFunc(list, func(vm VM) bool { return vm.Name == id.Name }); n >= 0 {
				return &list[n]
			}
		}
	}
	return nil
}

// View is the whole overview, as the pages and the API show it. firing is nil until Alertmanager was asked for the first time.
func View(s *incident.State, process Process, firing *Alerts, now time.Time) Overview {
	o := Of(s, now)
	o.AddProcess(process)
	if firing != nil {
		o.Add(*firing.Compared(s, now))
	}
	o.addDelivery(process.Delivery)
	o.addChanges(Changes(s.Config, process.Discovery, now))
	return o
}

// Of is the overview of a state at a time, without the alerts.
func Of(s *incident.State, now time.Time) Overview {
	o := Overview{At: now.UTC(), Pauses: pauses(s, now), Hypervigil: hypervigil(s, now)}
	open := faults(s, now)
	actions := recentActionsOf(s, now)
	o.Causes, o.MoreCauses = causes(s, open, actions, now, maxCauses)
	if s.Unwritten != nil || !s.StuckSince.IsZero() {
		why := "it is stuck"
		if s.Unwritten != nil {
			why = "it cannot write its ledger"
		}
		for n := range o.Causes {
			o.Causes[n].NeedsOperator = true
			o.Causes[n].Text = "Hypervigil does nothing about it, because " + why + "."
		}
	}
	o.Healed, o.MoreHealed = ended(s, actions, now, maxEnded)
	c := &clusterBuilder{s: s, now: now, pauses: o.Pauses, open: byVM(open)}
	o.Clusters = c.clusters()
	o.VMs = c.vms
	o.SQLServers = c.servers
	o.Services = c.services
	o.foldedAgents = c.foldedAgents
	o.markUnreliable(nil)
	o.Maintenances = running(s, now)
	o.Headline = maintainedHeadline(s, &o)
	return o
}
