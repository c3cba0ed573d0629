package console

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// vmReadiness is the readiness of one VM.
type vmReadiness struct {
	evidence.VM
	incident.Readiness
	Summary *overview.Summary `json:"summary,omitempty"` // only if the request names a VM
}

// readinessOf lists the readiness of all VMs by cluster and name, or only of those named VM or CLUSTER/VM, in any case.
func readinessOf(s *incident.State, called string) []vmReadiness {
	all := []vmReadiness{}
	for id, vm := range s.VMs.All() {
		if called == "" || strings.EqualFold(called, id.Name) || strings.EqualFold(called, id.String()) {
			all = append(all, vmReadiness{VM: id, Readiness: s.ReadinessOf(vm)})
		}
	}
	return all
}

// shortReadiness is a vmReadiness without the verdicts of the safety checks, which are nearly all of its size.
type shortReadiness struct {
	vmReadiness
	Rungs []shortRung `json:"rungs"`
}

type shortRung struct {
	incident.RungReadiness
	Verdicts struct{} `json:"verdicts,omitzero"` // hides those of the rung
}

// ready reports whether the VM was checked, and all its actions could start.
func (r vmReadiness) ready() bool {
	return !r.At.IsZero() && !slices.ContainsFunc(r.Rungs, func(rung incident.RungReadiness) bool { return !rung.Ready })
}

// readiness returns the readiness of every VM, which is too much for one answer if there are thousands. ?vm=, ?cluster= and ?ready= select
// VMs, and ?short=true leaves out the verdicts.
func (c *console) readiness(w http.ResponseWriter, r *http.Request) {
	s, query, now := c.State(), r.URL.Query(), time.Now()
	called, cluster, ready := query.Get("vm"), query.Get("cluster"), query.Get("ready")
	for _, name := range []string{"ready", "short"} {
		if value := query.Get(name); value != "" && value != "true" && value != "false" {
			refuse(w, http.StatusBadRequest, "the parameter %s must be true or false", name)
			return
		}
	}
	all := slices.DeleteFunc(readinessOf(s, called), func(vm vmReadiness) bool {
		return cluster != "" && !strings.EqualFold(cluster, vm.Cluster) || ready != "" && ready != strconv.FormatBool(vm.ready())
	})
	for n, vm := range all {
		if called != "" && s.Config.VirtualMachine(vm.Cluster, vm.Name) != nil {
			summary := overview.Find(s, vm.VM, now).Summarize(s, vm.VM, c.alerts(), now)
			all[n].Summary = &summary
		}
	}
	if query.Get("short") != "true" {
		answer(w, http.StatusOK, map[string]any{"rescues": all})
		return
	}
	short := make([]shortReadiness, len(all))
	for n, vm := range all {
		short[n] = shortReadiness{vm, make([]shortRung, len(vm.Rungs))}
		for i, rung := range vm.Rungs {
			short[n].Rungs[i].RungReadiness = rung
		}
	}
	answer(w, http.StatusOK, map[string]any{"rescues": short})
}
