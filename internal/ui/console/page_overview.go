package console

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// What the first page shows at once. It must stay small with thousands of VMs and incidents.
const (
	maxRows   = 60 // VMs in the table; more are shown as a map
	maxNeeded = 8  // cards of faults that need an operator
	maxOthers = 5  // cards of faults that need none
	maxEnded  = 5  // cards of faults that have ended
	findFrom  = 12 // with more VMs than this, the page has a search field
)

type overviewPage struct {
	frame
	overview.Overview
	Headline            overview.Headline // hides the fields of the same name in frame and Overview
	Open, Ended         []card
	MoreOpen, MoreEnded int     // incidents that are not shown
	Leader              *Leader // nil if there is only one receiver
	Firing              *alertList
	ChannelFaults       []overview.ChannelFault // those that the headline does not explain

	// The facts about all clusters, each with its class.
	Recovery, RecoveryMark string
	Quorum, QuorumMark     string
	Storage, StorageMark   string

	// The search.
	Query    string
	Only     string // the only cluster to show; empty for all
	Filters  []filter
	Found    int
	Map      bool // there are too many VMs for a table
	Finder   bool // the page has a search field
	Filtered bool
}

// filter is a link that shows only the VMs in one state.
type filter struct {
	State   overview.State
	Path    string
	Count   int
	Current bool
}

func (c *console) overview(w http.ResponseWriter, r *http.Request) {
	o := c.view()
	p := overviewPage{frame: c.frame(r, "overview", o.Headline), Overview: o, Headline: o.Headline}
	for _, cl := range o.Clusters {
		p.Scopes = append(p.Scopes, cl.Name)
	}
	p.Leader = c.leaderIfShared(r)
	// Each alert is shown in the first place that fits: in the headline, in a card, or in the list. So the cards are chosen first.
	p.chooseCards()
	alerts := p.moveAlertToHeadline(o.Alerts)
	alerts = moveAlertsToCards(alerts, p.Open, p.Ended)
	p.Firing = grouped(alerts)
	p.Rejected = o.Hypervigil.Rejected
	p.ChannelFaults = slices.DeleteFunc(o.Hypervigil.ChannelFaults, func(f overview.ChannelFault) bool { return f.InHeadline })
	p.dropRepetitions()
	p.summarize()
	p.find(r.URL.Query()) // last, because it removes clusters and VMs from the page
	setRefreshHeader(w, r)
	c.render(w, http.StatusOK, "overview.html", p)
}

// chooseCards limits the faults that the page shows. They keep the order of the overview.
func (p *overviewPage) chooseCards() {
	others := 0 // faults so far that need no operator, including those that got no card
	for _, cause := range p.Causes {
		var fits bool
		if cause.NeedsOperator {
			fits = len(p.Open)-others < maxNeeded
		} else {
			others++
			fits = others <= maxOthers
		}
		if fits {
			p.Open = append(p.Open, card{Cause: cause, Heading: cause.Title})
		}
	}
	for _, cause := range p.Healed[:min(len(p.Healed), maxEnded)] {
		p.Ended = append(p.Ended, card{Cause: cause, Heading: cause.Title})
	}
	p.MoreOpen = p.MoreCauses + len(p.Causes) - len(p.Open)
	p.MoreEnded = p.MoreHealed + len(p.Healed) - len(p.Ended)
}

// dropRepetitions lets the headline, the first card and the line about Hypervigil say each thing only once.
func (p *overviewPage) dropRepetitions() {
	repeats := p.Headline.Repeats
	if repeats.Hypervigil {
		p.Hypervigil.Text = overview.Upper(p.Hypervigil.Word())
	}
	if len(p.Open) == 0 || p.Headline.Incident != p.Open[0].Incident {
		return
	}
	p.Wordless = true
	p.Headline.Text = repeats.TextBesideCause
	if repeats.CauseTitle {
		p.Open[0].Heading = p.Open[0].Names()
	}
}

// ShowsObstacles reports whether the reasons for "On hold" are unfolded. They give way to a fault that lasts, but not to a healed one.
func (p overviewPage) ShowsObstacles() bool {
	for _, c := range p.Open {
		if c.State != overview.Healed {
			return false
		}
	}
	return !p.Hypervigil.Starting
}

// summarize fills in the facts about recovery, quorum and storage.
func (p *overviewPage) summarize() {
	p.Recovery, p.RecoveryMark = marked(p.RecoveryFact())
	p.Quorum, p.QuorumMark = marked(p.QuorumFact())
	p.Storage, p.StorageMark = marked(p.StorageFact())
}

func marked(fact overview.Part) (text, class string) { return fact.Text, plainMark(fact.State) }

// find applies search and filters: ?q=, ?state= and ?cluster=.
func (p *overviewPage) find(query url.Values) {
	p.Query = strings.TrimSpace(query.Get("q"))
	p.Only = query.Get("cluster")
	s := &search{text: strings.ToLower(p.Query), state: overview.State(query.Get("state")), matches: map[overview.State]int{}}
	p.Filtered = p.Query != "" || s.state != ""
	p.Finder = p.VMs.Total > findFrom || p.Filtered
	var shown []overview.Cluster
	for _, cl := range p.Clusters {
		if p.Only != "" && !strings.EqualFold(cl.Name, p.Only) {
			continue
		}
		foundBefore := s.found
		cl = s.inCluster(cl)
		hasMatch := s.found > foundBefore // inCluster counts the VMs that it finds
		if hasMatch || !p.Filtered {
			shown = append(shown, cl)
		}
	}
	p.Clusters = shown
	p.Found = s.found
	p.Map = p.Found > maxRows && p.Only == ""
	p.Filters = p.filters(s)
}

// filters are a link to all VMs that match the text, and one for each state that they have.
func (p *overviewPage) filters(s *search) []filter {
	list := []filter{{Path: p.address(""), Current: s.state == ""}}
	for _, state := range overview.States() {
		if count := s.matches[state]; count > 0 {
			list[0].Count += count
			list = append(list, filter{State: state, Path: p.address(state), Count: count, Current: state == s.state})
		}
	}
	return list
}

// address returns the link to the present search with another state.
func (p *overviewPage) address(state overview.State) string {
	query := url.Values{}
	for name, value := range map[string]string{"q": p.Query, "cluster": p.Only, "state": string(state)} {
		if value != "" {
			query.Set(name, value)
		}
	}
	return "/?" + query.Encode()
}

// search selects VMs by a part of a name, and by their state.
type search struct {
	text  string         // in small letters
	state overview.State // empty for any
	// matches counts the VMs that match the text. found counts those of them that have the state as well.
	matches map[overview.State]int
	found   int
}

// inCluster returns a copy of a cluster with only the VMs that were found. It adds to matches and found.
func (s *search) inCluster(cl overview.Cluster) overview.Cluster {
	cl.Nodes = slices.Clone(cl.Nodes)
	for n, node := range cl.Nodes {
		cl.Nodes[n].VMs = s.among(node.VMs, cl.Name, node.Name)
	}
	cl.Unplaced = s.among(cl.Unplaced, cl.Name)
	return cl
}

// among returns the VMs that were found, and counts them. parents are the names of their cluster and their node. If one of these matches
// the text, all the VMs do.
func (s *search) among(vms []overview.VM, parents ...string) []overview.VM {
	parentMatches := slices.ContainsFunc(parents, s.matchesName)
	var found []overview.VM
	for _, vm := range vms {
		if !parentMatches && !s.matchesVM(vm) {
			continue
		}
		s.matches[vm.State]++
		if s.state == "" || vm.State == s.state {
			found = append(found, vm)
		}
	}
	s.found += len(found)
	return found
}

func (s *search) matchesVM(vm overview.VM) bool {
	return s.matchesName(vm.Name) ||
		slices.ContainsFunc(vm.SQLServers, func(q overview.SQLServer) bool { return s.matchesName(q.Instance) }) ||
		slices.ContainsFunc(vm.Services, func(v overview.Service) bool { return s.matchesName(v.Name) })
}

func (s *search) matchesName(name string) bool {
	return strings.Contains(strings.ToLower(name), s.text)
}

// vmName is a VM on the map. Mark is empty if it is healthy.
type vmName struct{ Name, Path, Mark, Word string }

// names prepares VMs for the map.
func names(cluster string, vms []overview.VM) struct{ VMs []vmName } {
	list := make([]vmName, len(vms))
	for n, vm := range vms {
		list[n] = vmName{Name: vm.Name, Path: vmPath(cluster, vm.Name)}
		if vm.State != overview.Healthy {
			list[n].Mark = plainMark(vm.State)
			list[n].Word = cmp.Or(vm.Text, overview.Word(vm.State))
		}
	}
	return struct{ VMs []vmName }{list}
}

// vmRow is a VM in a table.
type vmRow struct {
	overview.VM
	Path string
	Now  time.Time
	Hit  bool // the row stands out, because the VM awaits the decision of an operator
	// Cluster and Past are for the strips of its SQL Servers and services.
	Cluster string
	Past    past
}

func row(cluster string, vm overview.VM, now time.Time, p past) vmRow {
	return vmRow{VM: vm, Path: vmPath(cluster, vm.Name), Now: now, Hit: vm.AwaitsDecision(), Cluster: cluster, Past: p}
}

// unplacedVMs are the VMs that are listed under no node.
type unplacedVMs struct{ NodeUnknown, WithoutHost []overview.VM }

func unplaced(c overview.Cluster) (u unplacedVMs) {
	for _, vm := range c.Unplaced {
		if vm.Terms().HasHosts {
			u.NodeUnknown = append(u.NodeUnknown, vm)
		} else {
			u.WithoutHost = append(u.WithoutHost, vm)
		}
	}
	return u
}
