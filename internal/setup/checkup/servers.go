package checkup

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/exporter"
	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/setup/preflight"
)

// readings finds samples by their names.
type readings map[string][]exporter.Sample

func (r readings) add(list []exporter.Sample) {
	for _, s := range list {
		r[s.Name] = append(r[s.Name], s)
	}
}

// of returns the samples of a metric that have all of the labels.
func (r readings) of(name string, labels map[string]string) []exporter.Sample {
	var list []exporter.Sample
	for _, s := range r[name] {
		fits := true
		for label, value := range labels {
			fits = fits && s.Labels[label] == value
		}
		if fits {
			list = append(list, s)
		}
	}
	return list
}

// by groups the samples by one of their labels.
func (r readings) by(label string) map[string]readings {
	all := map[string]readings{}
	for name, list := range r {
		for _, s := range list {
			value := s.Labels[label]
			if all[value] == nil {
				all[value] = readings{}
			}
			all[value][name] = append(all[value][name], s)
		}
	}
	return all
}

// answers reports whether a SQL Server accepts logins.
func (r readings) answers(cluster, vm, instance string) bool {
	return slices.ContainsFunc(r.of("mssql_up", map[string]string{"cluster": cluster, "vm": vm, "sql_instance": instance}),
		func(s exporter.Sample) bool { return s.Value == 1 })
}

// onlyUnread reports whether an alert is about a failed login that shows nothing about SQL Server, as with a name that is not found.
// The report lists such a SQL Server as not checked, with the cause.
func (r readings) onlyUnread(a alert) bool {
	if a.name != "SQLServerFaultUnknown" || len(r.of("mssql_up", a.labels)) > 0 {
		return false
	}
	return !slices.ContainsFunc(r.of("probe_failure_reason", a.labels), func(s exporter.Sample) bool {
		why := dial.Reason(s.Labels["reason"])
		silent := why == dial.TCPTimeout || why == dial.Unreachable
		return silent && s.Value == 1 && s.Labels["collector"] == "availability"
	})
}

// fullBackups returns the newest full backup of each database of a SQL Server, by SQL Server itself or through VSS.
func (r readings) fullBackups(labels map[string]string) []exporter.Sample {
	newest := map[string]exporter.Sample{}
	for _, name := range []string{"mssql_backup_last_full_timestamp_seconds", "mssql_backup_last_snapshot_timestamp_seconds"} {
		for _, s := range r.of(name, labels) {
			if database := s.Labels["database"]; s.Value > newest[database].Value {
				newest[database] = s
			}
		}
	}
	for _, s := range r.of("mssql_ag_database_suspended", labels) { // another replica may have a newer one
		delete(newest, s.Labels["database"])
	}
	return slices.Collect(maps.Values(newest))
}

// owners returns the node of each VM.
func (r readings) owners() map[string]string {
	all := map[string]string{}
	for _, s := range slices.Concat(r["wsfc_group_owner_info"], r["hyperv_vm_host_info"]) {
		if s.Labels["vm"] != "" {
			all[s.Labels["vm"]] = s.Labels["node"]
		}
	}
	return all
}

// servers lists all SQL Servers.
func servers(c *config.Config, r readings, found []Finding) []Server {
	list := []Server{}
	owners := r.owners()
	vms := r.by("vm")
	for _, cl := range c.Clusters {
		for _, vm := range cl.VirtualMachines {
			for _, q := range vm.SQLServers {
				s := vms[vm.Name].server(cl.Name, vm.Name, q.Instance, found)
				s.Node = owners[vm.Name]
				s.RunsOn = cmp.Or(vm.RunsOn, config.LayerCluster)
				list = append(list, s)
			}
		}
	}
	slices.SortFunc(list, func(a, b Server) int { return strings.Compare(a.Name, b.Name) })
	return list
}

// server describes one SQL Server.
func (r readings) server(cluster, vm, instance string, found []Finding) Server {
	own := map[string]string{"cluster": cluster, "vm": vm, "sql_instance": instance}
	s := Server{Name: server(vm, instance), VM: vm, State: "unknown", Recovery: []Recovery{}}
	for _, why := range r.of("probe_failure_reason", own) {
		if why.Value == 1 && why.Labels["collector"] == "availability" {
			s.State = state(dial.Reason(why.Labels["reason"]), s.Name, found)
		}
	}
	if r.answers(cluster, vm, instance) {
		s.State = up
	}
	for _, reported := range r.of("mssql_server_state", own) {
		if state := reported.Labels["state"]; reported.Value == 1 && state != "running" {
			s.State = strings.ReplaceAll(state, "_", " ")
		}
	}
	for _, info := range r.of("mssql_server_info", own) {
		s.Version = info.Labels["version"]
	}
	s.Databases = len(r.of("mssql_database_state_code", own))
	// A location is the SQL Server itself, or one of its databases, such as "SQL01: Sales".
	inServer := func(at Location) bool { return strings.HasPrefix(at.Name+":", s.Name+":") }
	if !foundAt(found, "SQLServerBackupMissing", inServer) {
		s.Backup = oldest(r.fullBackups(own))
	}
	s.Check = oldest(r.of("mssql_database_last_good_checkdb_timestamp_seconds", own))
	return s
}

// foundAt reports whether a check has a finding at a place that matches.
func foundAt(found []Finding, check string, matches func(Location) bool) bool {
	return slices.ContainsFunc(found, func(f Finding) bool { return f.Check == check && slices.ContainsFunc(f.Locations, matches) })
}

// state says in a few words why a SQL Server does not answer.
func state(why dial.Reason, name string, found []Finding) string {
	for _, c := range checks() {
		if c.state != "" && foundAt(found, c.name, func(at Location) bool { return at.Name == name }) {
			return c.state
		}
	}
	if why == dial.Auth { // Describe would blame a password, but the login may not use one
		return "login refused"
	}
	return why.Describe()
}

// oldest returns the smallest time; nil if there is none, or if one is zero, which means never.
func oldest(list []exporter.Sample) *time.Time {
	least := 0.0
	for n, s := range list {
		if n == 0 || s.Value < least {
			least = s.Value
		}
	}
	if least <= 0 {
		return nil
	}
	at := time.Unix(int64(least), 0).UTC()
	return &at
}

// Faults lists the faults from which Hypervigil recovers a SQL Server, with the words of a table's heading.
func Faults() []struct{ Fault, Text string } {
	return []struct{ Fault, Text string }{
		{string(evidence.Service), "SQL Server crashes"},
		{string(evidence.Hang), "SQL Server hangs"},
		{string(evidence.Guest), "Windows fails"},
		{string(evidence.Network), "the VM loses its network"},
		{string(evidence.Host), "the node fails"},
	}
}

// addRecoveries adds to each SQL Server from which faults it could be recovered.
func (r *Report) addRecoveries(all []preflight.Recovery) {
	for n := range r.Servers {
		s := &r.Servers[n]
		word := replacerFor(s.RunsOn).Replace
		for _, f := range Faults() {
			for _, x := range all {
				if string(x.Fault) != f.Fault || !s.isSubjectOf(x) {
					continue
				}
				one := Recovery{Fault: f.Fault, Missing: []Obstacle{}, Unproven: word(x.Unproven)}
				for _, o := range x.Missing {
					one.Missing = append(one.Missing, Obstacle{Reason: o.Reason, Title: word(o.Problem), Detail: word(o.Detail), Fix: word(o.Fix)})
				}
				s.Recovery = append(s.Recovery, one)
			}
		}
	}
}

// isSubjectOf reports whether a recovery is that of this SQL Server, or of its whole VM.
func (s Server) isSubjectOf(r preflight.Recovery) bool {
	if r.VM.Name != s.VM {
		return false
	}
	return r.Instance == evidence.NoInstance || server(s.VM, r.Instance) == s.Name
}

// vmDown reports whether any SQL Server of a VM does not answer.
func (r *Report) vmDown(vm evidence.VM) bool {
	return slices.ContainsFunc(r.Servers, func(s Server) bool { return s.VM == vm.Name && !s.Up() })
}
