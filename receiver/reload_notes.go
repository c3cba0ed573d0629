package receiver

import (
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/go-kit/log/level"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/reload"
	"github.com/hypervigil/hypervigil/internal/setup/installation"
)

// notApplied lists, in sentences, what a reload with this configuration does not reach.
func (r *Receiver) notApplied(next *config.Config) []string {
	notes := generatedFileNotes(r.configuration(), next)
	t := r.term.Load()
	if t == nil {
		return notes
	}
	return append(notes, t.driver.state.Load().NotReachedBy(next)...)
}

// generatedFileNotes names the edits that a separate Prometheus or Alertmanager gets only through its own file.
func generatedFileNotes(old, next *config.Config) (notes []string) {
	if next.Standalone {
		return nil
	}
	forPrometheus := func(c *config.Config) []any {
		return []any{c.Exporter.Modules, c.Exporter.TimeoutOffset, c.Receiver.Alertmanagers}
	}
	if !reflect.DeepEqual(forPrometheus(old), forPrometheus(next)) {
		notes = append(notes, "Prometheus keeps its old jobs, timeouts and Alertmanagers until you generate its file again and reload it.")
	}
	forAlertmanager := func(c *config.Config) []any { return []any{c.Notify, c.Receiver.Webhook} }
	if !reflect.DeepEqual(forAlertmanager(old), forAlertmanager(next)) {
		notes = append(notes, "Alertmanager keeps its old channels and token until you generate its file again and reload it.")
	}
	return notes
}

// describeReload says what a reload with a changed configuration does.
func (r *Receiver) describeReload(next *config.Config) reload.Result {
	old := r.configuration()
	warnings := next.Warnings()
	// A new mode can make an old warning matter: too few controls prevent every action.
	if !policyModeChanged(old, next) && !clusterModeChanged(old, next) {
		known := old.Warnings()
		waivers := next.WaiverWarnings() // each reload names them
		warnings = slices.DeleteFunc(warnings, func(w string) bool { return slices.Contains(known, w) && !slices.Contains(waivers, w) })
	}
	warnings = append(warnings, stillObserved(old, next)...)
	if !next.Standalone {
		warnings = append(warnings, "only this receiver was reloaded; reload the exporter and any other receiver too")
	}
	return reload.Result{Changes: next.Differences(old), Commands: describeCommands(old, next), Notes: r.notApplied(next), Warnings: warnings}
}

// describeCommands says which servers can get commands, if the reload changes that.
func describeCommands(old, next *config.Config) (sentences []string) {
	servers := serversByMode(next)
	if maps.EqualFunc(servers, serversByMode(old), slices.Equal) {
		return nil
	}
	if len(servers) == 0 {
		return []string{"No server can get commands now."}
	}
	if names := servers[config.Act]; len(names) > 0 {
		sentences = append(sentences, "Hypervigil can now send commands by itself to: "+strings.Join(names, ", ")+".")
	}
	if names := servers[config.Propose]; len(names) > 0 {
		sentences = append(sentences, "Hypervigil can now send commands after an approval to: "+strings.Join(names, ", ")+".")
	}
	return sentences
}

// serversByMode lists the VMs that can get commands, by the highest mode of their actions.
func serversByMode(cfg *config.Config) map[config.Mode][]string {
	servers := map[config.Mode][]string{}
	for _, cluster := range cfg.Clusters {
		for _, vm := range cluster.VirtualMachines {
			allowed := slices.Collect(maps.Values(cfg.AllowedRungs(cluster, vm)))
			highest := config.Propose
			if slices.Contains(allowed, config.Act) {
				highest = config.Act
			}
			if len(allowed) > 0 {
				servers[highest] = append(servers[highest], cluster.Name+"/"+vm.Name)
			}
		}
	}
	return servers
}

// policyModeChanged reports whether a policy has another mode, even for just one rung or fault class.
func policyModeChanged(old, next *config.Config) bool {
	for name, policy := range next.Receiver.Policies {
		before := old.Receiver.Policies[name]
		if before != nil && !sameModes(before, policy) {
			return true
		}
	}
	return false
}

// clusterModeChanged reports whether a cluster or one of its VMs has another mode. A VM gets its modes from its policy.
func clusterModeChanged(old, next *config.Config) bool {
	for _, cluster := range next.Clusters {
		before := old.Cluster(cluster.Name)
		if before == nil {
			continue
		}
		if before.Mode != cluster.Mode {
			return true
		}
		for _, vm := range cluster.VirtualMachines {
			earlier := before.VirtualMachine(vm.Name)
			if earlier != nil && !sameModes(old.Policy(earlier), next.Policy(vm)) {
				return true
			}
		}
	}
	return false
}

func sameModes(a, b *config.Policy) bool {
	return a.Mode == b.Mode && maps.Equal(a.Rungs, b.Rungs) && maps.Equal(a.AtMost, b.AtMost)
}

// stillObserved warns if an edit has raised only one of the two modes that recovery needs.
func stillObserved(old, next *config.Config) (warnings []string) {
	for _, cluster := range next.Clusters {
		before := old.Cluster(cluster.Name)
		if before == nil || next.MayAct(cluster) {
			continue
		}
		switch {
		case before.Mode == config.Observe && cluster.Mode != config.Observe:
			warnings = append(warnings, cluster.Name+" is still only observed; to allow recovery, also change mode below receiver.policies")
		case !anyPolicyActs(old, before) && anyPolicyActs(next, cluster):
			warnings = append(warnings, cluster.Name+" is still only observed; to allow recovery, also change its mode below clusters")
		}
	}
	return warnings
}

func anyPolicyActs(cfg *config.Config, cluster *config.Cluster) bool {
	return slices.ContainsFunc(cluster.VirtualMachines, func(vm *config.VirtualMachine) bool { return cfg.Policy(vm).Acts() })
}

// noteReload logs the result of a reload, and keeps it for the answer.
func (r *Receiver) noteReload(result reload.Result) {
	result.File = installation.Absolute(r.options.ConfigFile)
	for _, change := range result.Changes {
		level.Info(r.options.Logger).Log("msg", "setting changed", "change", change)
	}
	for _, note := range result.Notes {
		level.Warn(r.options.Logger).Log("msg", "configuration does not apply everywhere yet", "detail", note)
	}
	r.reloaded.Store(&result)
}

// lastReload may only be called after a reload.
func (r *Receiver) lastReload() reload.Result { return *r.reloaded.Load() }
