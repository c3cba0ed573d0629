package receiver

import (
	"maps"
	"slices"
	"strings"

	"github.com/go-kit/log"
	"github.com/go-kit/log/level"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// modes groups the rungs of a VM's ladders by how far each may go, according to policy, cluster and this release, sorted by
// name. Limits weaker than their defaults are not considered: whether the cluster is the lab is known only later.
func modes(cfg *config.Config, cluster *config.Cluster, vm *config.VirtualMachine) map[config.Mode][]string {
	policy := cfg.Policy(vm)
	rungs := map[string]bool{}
	for fault, ladder := range policy.Ladders {
		if !vm.CanHave(fault) {
			continue
		}
		for _, rung := range ladder {
			rungs[rung] = true
		}
	}
	byMode := map[config.Mode][]string{}
	for _, rung := range slices.Sorted(maps.Keys(rungs)) {
		mode := policy.ModeOf(rung).AtMost(cluster.Mode)
		_, implemented := remedy.SpecOf(remedy.Rung(rung))
		if mode == config.Act && !implemented {
			mode = config.Propose
		}
		if vm.Found {
			mode = config.Observe
		}
		byMode[mode] = append(byMode[mode], rung)
	}
	return byMode
}

// logModes logs for each VM what may be sent, so that the log shows which modes applied when.
func logModes(logger log.Logger, cfg *config.Config) {
	for _, cluster := range cfg.Clusters {
		for _, vm := range cluster.VirtualMachines {
			if cfg.NeverTouch(cluster.Name, vm) {
				level.Info(logger).Log("msg", "mode", "cluster", cluster.Name, "vm", vm.Name, "policy", vm.Policy, "never_touch", true)
				continue
			}
			keys := []any{"msg", "mode", "cluster", cluster.Name, "vm", vm.Name, "policy", vm.Policy}
			byMode := modes(cfg, cluster, vm)
			for _, mode := range slices.Backward(config.Modes()) {
				if len(byMode[mode]) > 0 {
					keys = append(keys, string(mode), strings.Join(byMode[mode], ","))
				}
			}
			limits := cfg.Policy(vm).AtMost
			for _, fault := range slices.Sorted(maps.Keys(limits)) {
				keys = append(keys, fault+"_at_most", string(limits[fault]))
			}
			if weaker := cfg.Weaker(cfg.Policy(vm)); len(weaker) > 0 {
				keys = append(keys, "outside_the_lab", "observe only, because "+strings.Join(weaker, ", "))
			}
			level.Info(logger).Log(keys...)
		}
	}
}
