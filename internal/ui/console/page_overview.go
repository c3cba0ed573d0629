package console

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// What the first page shows at once. It must stay small with thousands of VMs and incidents.
const (
	maxRows   = 60 // VMs; more are shown as a map
	maxNeeded = 8
	maxOthers = 5
	maxEnded  = 5
	findFrom  = 12 // VMs from which on a search helps
)

type overviewPage struct {
	frame
	overview.Overview
	Headline                                 overview.Headline // of both
	Open, Ended                              []card
	MoreOpen, MoreEnded                      int // incidents that are not shown
	Recovery, RecoveryMark                   string
	Quorum, QuorumMark, Storage, StorageMark string
	Query, Only                              string
	Filters                                  []filter
	Found                                    int
	Map, Finder, Filtered                    bool
	Leader                                   *Leader // nil if there is only one receiver
	Firing                                   *alertList
	Unnotified                               []string // what nobody would learn of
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
	p.Leader = c.oneOfSeveral(r)
	p.Unnotified = c.State().Config.Unnotified()
	p.events()
	p.Firing, p.Rejected = grouped(fold(p.lead(o.Alerts), p.Open, p.Ended)), o.Hypervigil.Rejected
	p.once()
	p.summarize()
	p.find(r.URL.Query())
	refreshed(w, r)
	c.render(w, http.StatusOK, "overview.html", p)
}

// events chooses the faults to show: those that need an operator first.
func (p *overviewPage) events() {
	others := 0
	for _, cause := range p.Causes {
		if !cause.NeedsOperator {
			others++
		}
		if len(p.Open)-others < maxNeeded && cause.NeedsOperator || !cause.NeedsOperator && others <= maxOthers {
			p.Open = append(p.Open, card{Cause: cause, Heading: cause.Title})
		}
	}
	for _, cause := range p.Healed[:min(len(p.Healed), maxEnded)] {
		p.Ended = append(p.Ended, card{Cause: cause, Heading: cause.Title})
	}
	p.MoreOpen, p.MoreEnded = p.MoreCauses+len(p.Causes)-len(p.Open), p.MoreHealed+len(p.Healed)-len(p.Ended)
}

// once leaves out of the headline and the cards what the other says.
func (p *overviewPage) once() {
	h := &p.Headline
	if h.Text == p.Hypervigil.Text || h.Text == p.Hypervigil.Text+"." {
		p.Hypervigil.Text = overview.Upper(overview.Word(p.Hypervigil.State))
	}
	if len(p.Open) == 0 || h.Incident != p.Open[0].Incident {
		return
	}
	first := &p.Open[0]
	p.Wordless, h.Text = true, strings.TrimPrefix(h.Text, first.Title+". ")
	if h.Text == first.Text {
		h.Text = ""
	}
	if strings.HasPrefix(h.Title, first.Title) {
		first.Heading = first.Names()
	}
}

// summarize fills in the line about Hypervigil, quorum and storage.
func (p *overviewPage) summarize() {
	by := p.Hypervigil.Recovery
	switch n := p.VMs.Total; {
	case slices.ContainsFunc(p.Pauses, func(q overview.Pause) bool { return q.Cluster == "" && q.Rung == "" }):
		p.Recovery, p.RecoveryMark = "Paused", "pause"
	case by[overview.Unreliable] > 0:
		p.Recovery, p.RecoveryMark = fmt.Sprintf("Not reliable for %d of %d VMs", by[overview.Unreliable], n), "warn"
		if held := by[overview.OnHold]; held > 0 {
			p.Recovery += fmt.Sprintf(", on hold for %d", held)
		}
	case by[overview.OnHold] > 0:
		p.Recovery, p.RecoveryMark = fmt.Sprintf("On hold for %d of %d VMs", by[overview.OnHold], n), "pause"
	case by["act"] == n && n > 0:
		p.Recovery, p.RecoveryMark = "On", "ok"
	case by["act"] > 0:
		p.Recovery, p.RecoveryMark = fmt.Sprintf("On for %d of %d VMs", by["act"], n), "ok"
	case by["propose"] > 0:
		p.Recovery, p.RecoveryMark = "Only with approval", "off"
	default:
		p.Recovery, p.RecoveryMark = "Off, only reports", "off"
	}
	if len(p.Pauses) > 0 && p.RecoveryMark != "pause" {
		p.Recovery += fmt.Sprintf(", %d paused", len(p.Pauses))
	}
	quorum, lost, volumes, good, slow, worst := 0, 0, 0, 0, 0, "warn"
	for _, cl := range p.Clusters {
		if cl.VotesNeeded > 0 && cl.Votes >= cl.VotesNeeded {
			quorum++
		}
		if cl.Witness.State == overview.Degraded {
			lost++
		}
		for _, v := range cl.Volumes {
			volumes++
			switch v.State { // the others are unknown
			case overview.Healthy:
				good++
			case overview.Degraded:
				slow++
			case overview.Down:
				worst = "bad"
			}
		}
	}
	whole := func(n, total int, bad string) string {
		if n == total {
			return "ok"
		}
		return bad
	}
	p.Quorum, p.QuorumMark = "In "+overview.Share(quorum, len(p.Clusters), "cluster"), whole(quorum, len(p.Clusters), "off")
	if len(p.Clusters) == 1 && quorum == 1 {
		p.Quorum = fmt.Sprintf("%d votes, %d required", p.Clusters[0].Votes, p.Clusters[0].VotesNeeded)
	}
	switch {
	case lost > 0 && len(p.Clusters) == 1:
		p.Quorum, p.QuorumMark = p.Quorum+", witness lost", "warn"
	case lost > 0:
		p.Quorum, p.QuorumMark = fmt.Sprintf("%s, %d without its witness", p.Quorum, lost), "warn"
	}
	switch one := len(p.Clusters) == 1; {
	case good == volumes && one:
		p.Storage, p.StorageMark = overview.Upper(p.Clusters[0].Storage.Text), mark(p.Clusters[0].Storage.State, false)
	case volumes == 0:
		p.Storage, p.StorageMark = "Unknown", "off"
	default:
		p.Storage, p.StorageMark = overview.Share(good, volumes, "volume")+" available", whole(good, volumes, worst)
		if slow > 0 && good+slow == volumes {
			p.Storage = overview.Share(slow, volumes, "volume") + " redirected or in maintenance"
		}
		if one && p.Clusters[0].Storage.State != overview.Unknown {
			p.Storage += ", " + p.Clusters[0].Storage.Text
		}
		if worst != "bad" && slices.ContainsFunc(p.Clusters, func(c overview.Cluster) bool { return c.Storage.State == overview.Degraded }) {
			p.StorageMark = "warn"
		}
	}
}

// find applies search and filters: ?q=, ?state= and ?cluster=.
func (p *overviewPage) find(query url.Values) {
	p.Query, p.Only = strings.TrimSpace(query.Get("q")), query.Get("cluster")
	state := overview.State(query.Get("state"))
	p.Filtered = p.Query != "" || state != ""
	p.Finder = p.VMs.Total > findFrom || p.Filtered
	address := func(s overview.State) string {
		v := url.Values{}
		for name, value := range map[string]string{"q": p.Query, "cluster": p.Only, "state": string(s)} {
			if value != "" {
				v.Set(name, value)
			}
		}
		return "/?" + v.Encode()
	}
	count := map[overview.State]int{}
	text := strings.ToLower(p.Query)
	has := func(s string) bool { return strings.Contains(strings.ToLower(s), text) }
	var shown []overview.Cluster
	for _, cl := range p.Clusters {
		if p.Only != "" && !strings.EqualFold(cl.Name, p.Only) {
			continue
		}
		choose := func(vms []overview.VM, within bool) []overview.VM {
			return slices.DeleteFunc(slices.Clone(vms), func(vm overview.VM) bool {
				if !within && !has(vm.Name) && !slices.ContainsFunc(vm.SQLServers, func(q overview.SQLServer) bool { return has(q.Instance) }) &&
					!slices.ContainsFunc(vm.Services, func(v overview.Service) bool { return has(v.Name) }) {
					return true
				}
				count[vm.State]++
				if state != "" && vm.State != state {
					return true
				}
				p.Found++
				return false
			})
		}
		before := p.Found
		cl.Nodes = slices.Clone(cl.Nodes)
		for n := range cl.Nodes {
			cl.Nodes[n].VMs = choose(cl.Nodes[n].VMs, has(cl.Name) || has(cl.Nodes[n].Name))
		}
		cl.Unplaced = choose(cl.Unplaced, has(cl.Name))
		if p.Found > before || !p.Filtered {
			shown = append(shown, cl)
		}
	}
	p.Clusters = shown
	p.Map = p.Found > maxRows && p.Only == ""
	total := 0
	for _, s := range overview.States() {
		if total += count[s]; count[s] > 0 {
			p.Filters = append(p.Filters, filter{s, address(s), count[s], s == state})
		}
	}
	p.Filters = slices.Insert(p.Filters, 0, filter{"", address(""), total, state == ""})
}

// vmName is a VM on the map. Mark is empty if it is healthy.
type vmName struct{ Name, Path, Mark, Word string }

func names(cluster string, vms []overview.VM) struct{ VMs []vmName } {
	list := make([]vmName, len(vms))
	for n, vm := range vms {
		list[n] = vmName{Name: vm.Name, Path: vmPath(cluster, vm.Name)}
		if vm.State != overview.Healthy {
			list[n].Mark, list[n].Word = mark(vm.State, false), cmp.Or(vm.Text, overview.Word(vm.State))
		}
	}
	return struct{ VMs []vmName }{list}
}

// vmRow is a VM in a table.
type vmRow struct {
	overview.VM
	Path string
	Now  time.Time
	Hit  bool
	// Cluster and Past are for the strips of its SQL Servers and services.
	Cluster string
	Past    past
}

func row(cluster string, vm overview.VM, now time.Time, p past) vmRow {
	hit := vm.State == overview.NeedsApproval || vm.State == overview.Escalated
	return vmRow{vm, vmPath(cluster, vm.Name), now, hit, cluster, p}
}
