package exporter

import (
	"net/url"
	"strconv"
	"strings"

	"github.com/hypervigil/hypervigil/internal/config"
)

// perPage is the number of entries on a page at /, which keeps it below 100 KB.
const perPage = 20

// selection is the part of the inventory that the page at / shows.
type selection struct {
	Search string // words that an entry must contain
	Failed bool   // only entries with a failed probe
	Page   int    // from 1
}

func readSelection(query url.Values) selection {
	failed, _ := strconv.ParseBool(query.Get("failed"))
	page, _ := strconv.Atoi(query.Get("page"))
	return selection{Search: strings.TrimSpace(query.Get("search")), Failed: failed, Page: max(1, page)}
}

// link returns the relative address of another page of the selection.
func (s selection) link(page int) string {
	query := url.Values{"page": {strconv.Itoa(page)}}
	if s.Search != "" {
		query.Set("search", s.Search)
	}
	if s.Failed {
		query.Set("failed", "true")
	}
	return "?" + query.Encode()
}

// entry is a cluster, a host, or a VM with its SQL Servers.
type entry struct {
	cluster string
	rows    []entryRow
}

// entryRow is a row of an entry before its links are made.
type entryRow struct {
	landingRow
	target  string
	probers []config.Prober
}

// find returns the selected entries in the order of the configuration.
func (g *generation) find(selected selection) []entry {
	words := strings.Fields(strings.ToLower(selected.Search))
	var found []entry
	for _, e := range entries(g.config.Clusters) {
		if !e.contains(words) {
			continue
		}
		if selected.Failed && !g.failing(e) {
			continue
		}
		found = append(found, e)
	}
	return found
}

// contains reports whether each word is part of a target's name, an address or a type.
func (e entry) contains(words []string) bool {
	if len(words) == 0 {
		return true
	}
	var text strings.Builder
	for _, r := range e.rows {
		text.WriteString(strings.ToLower(r.target + " " + r.Type + " " + strings.Join(r.Addresses, " ") + " "))
	}
	for _, word := range words {
		if !strings.Contains(text.String(), word) {
			return false
		}
	}
	return true
}

// failing reports whether the last probe of any target of the entry failed.
func (g *generation) failing(e entry) bool {
	for _, row := range e.rows {
		for _, prober := range row.probers {
			t := g.targets[targetKey{prober, row.target}]
			if t != nil && t.last.failing() {
				return true
			}
		}
	}
	return false
}

func entries(clusters []*config.Cluster) []entry {
	var all []entry
	for _, cl := range clusters {
		if cl.RunsOn.Has(config.LayerCluster) {
			all = append(all, entry{cluster: cl.Name, rows: []entryRow{{
				landingRow: landingRow{Name: cl.Name, Type: "Cluster"},
				target:     cl.Name,
				probers:    []config.Prober{config.ProberWSFC},
			}}})
		}
		for _, n := range cl.Nodes {
			all = append(all, entry{cluster: cl.Name, rows: []entryRow{{
				landingRow: landingRow{Name: n.Name, Type: "Hyper-V host", Addresses: n.Addresses},
				target:     cl.Name + "/" + n.Name,
				probers:    []config.Prober{config.ProberHyperV},
			}}})
		}
		for _, vm := range cl.VirtualMachines {
			all = append(all, entry{cluster: cl.Name, rows: vmRows(cl.Name, vm)})
		}
	}
	return all
}

// vmRows returns a row for a VM, and one for each of its SQL Servers.
func vmRows(cluster string, vm *config.VirtualMachine) []entryRow {
	noun := vm.RunsOn.Words().VM
	row := landingRow{Name: vm.Name, Type: strings.ToUpper(noun[:1]) + noun[1:]}
	if vm.Group != "" && vm.Group != vm.Name {
		row.Type = "VM, role " + vm.GroupName()
	}
	if vm.Guest.Address != "" {
		row.Addresses = []string{vm.Guest.Address}
	}
	rows := []entryRow{{
		landingRow: row,
		target:     cluster + "/" + vm.Name,
		probers:    []config.Prober{config.ProberGuest, config.ProberApplication, config.ProberService},
	}}
	for _, s := range vm.SQLServers {
		rows = append(rows, entryRow{
			landingRow: landingRow{Name: s.Instance, Type: "SQL Server", Inside: true, Addresses: []string{s.Address}},
			target:     cluster + "/" + vm.Name + "/" + s.Instance,
			probers:    []config.Prober{config.ProberMSSQL},
		})
	}
	return rows
}
