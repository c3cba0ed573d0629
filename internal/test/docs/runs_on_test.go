package docs

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// asksForLayer finds a question about runs_on. A look-up in a table, or in the list of a layer's VMs, is none.
var asksForLayer = regexp.MustCompile(`[hH]as\((config\.Layer|\w+, config\.Layer|[\w.]*Layer\(\))|(RunsOn|[lL]ayer|Layer\(\))\.Has|` +
	`\.Standalone\(\)|([!=]=|case) (config\.)?Layer[A-Z]|RunsOn [!=]=|\.Has(Cluster|Hosts)\b`)

// mayAskForLayer has the reason of each file that asks, without "internal/". Prefer a row in a table (architecture.md) to a new entry.
var mayAskForLayer = map[string]string{
	// These filter a list whose entries name their layer.
	"exporter/layers.go":               "collectors, and the metric of the layers",
	"clients/wmi/settings.go":          "WMI namespaces",
	"config/layer.go":                  "ladders, and the fields of the file",
	"config/service.go":                "fault classes",
	"gateway/command.go":               "the last refusal of a command",
	"gateway/layer.go":                 "the gateway's way to ask",
	"recovery/evidence/layer.go":       "readings",
	"recovery/guard/layer.go":          "safety checks and their parts",
	"recovery/incident/byhand.go":      "actions by hand",
	"recovery/incident/ladder.go":      "names the layer as the reason for a missing ladder",
	"setup/budget/budget.go":           "fault classes, and the cluster's share of the time",
	"setup/checkup/checks.go":          "checks",
	"setup/checkup/describe.go":        "fault classes",
	"setup/conformance/conformance.go": "assertions",
	"setup/drill/onsite/fault.go":      "faults",
	"setup/preflight/machines.go":      "restricted queries",
	"setup/preflight/prometheus.go":    "jobs",

	// These are rules of safety, which a reader must see where they apply.
	"gateway/direct.go":                      "a cluster may have taken over a standalone VM",
	"gateway/identity.go":                    "a VM must have a UUID",
	"gateway/standalone.go":                  "an unexpected cluster ends a proof",
	"recovery/evidence/evidence.go":          "without a host, the computer name identifies a machine",
	"recovery/guard/class_hang.go":           "no host corrects the clock",
	"recovery/guard/g17_storm_brake.go":      "no view names the owner",
	"recovery/guard/g21_pause.go":            "the machine may be a drained node itself",
	"recovery/guard/g33_vm_identity.go":      "a board may have a placeholder as its UUID",
	"recovery/guard/g35_work_in_progress.go": "no host rules out stalled storage",
	"recovery/incident/layer.go":             "owners need a host, and G8 a process's age without one",
	"recovery/incident/maintenance.go":       "the machine may be the maintained node itself",
	"setup/conformance/process.go":           "proves the machine before it ends a process",

	// These take or judge a step that only some layers have.
	"exporter/generation.go":                   "the cluster's target",
	"exporter/internal/guest/guest.go":         "the uptime that no host reports",
	"gateway/capture.go":                       "diagnostics of host and cluster",
	"gateway/pollcluster.go":                   "witness and shared volumes",
	"gateway/pollvm.go":                        "virtual disks",
	"gateway/prepare.go":                       "a second connection for the cluster",
	"gateway/rights.go":                        "rights in the cluster",
	"gateway/sample.go":                        "the cluster's view",
	"recovery/evidence/bundle.go":              "what does not exist is not missing",
	"recovery/guard/readiness.go":              "no host is no failed reading",
	"recovery/incident/background.go":          "schedules the cluster's readings",
	"recovery/incident/hosts.go":               "copies on standalone hosts",
	"recovery/incident/input.go":               "gives the guards the standalone hosts",
	"recovery/incident/maintenance_compare.go": "a silent host is a result, a silent cluster is none",
	"recovery/incident/readiness_machine.go":   "which hosts may get a command",
	"recovery/incident/sample.go":              "only a cluster's sample needs a quorum",
	"recovery/incident/state.go":               "which samples the start waits for",
	"reporting/history/health.go":              "only an alert shows a loss of power",
	"reporting/history/lost_host.go":           "only a cluster brings the VMs of a lost host back",
	"setup/checkup/checkup.go":                 "settings of a standalone host",
	"setup/checkup/leftout.go":                 "a cluster of one node",
	"setup/conformance/changes.go":             "restores the role",
	"setup/conformance/clusters.go":            "locates a VM, and requires an operator",
	"setup/conformance/final_check.go":         "which commands to time",
	"setup/conformance/machines.go":            "replicas",
	"setup/preflight/blocked.go":               "a host's error explains only its VMs",
	"setup/preflight/causes.go":                "a stopped cluster service",
	"setup/preflight/clusters.go":              "the cluster's settings",
	"setup/preflight/hosts.go":                 "whether a host should show VMs",
	"setup/preflight/rights.go":                "full access to the cluster",

	// These find the layer, or read and write the fields that depend on it.
	"config/check.go":                   "only hosts need an operator",
	"config/defaults.go":                "only hosts get an operator",
	"config/found_merge.go":             "which names follow a renamed VM",
	"setup/discover/add.go":             "which entry a machine may join",
	"setup/discover/confirm.go":         "replicas, and VMs of silent hosts",
	"setup/discover/follow.go":          "which machines can vanish, or get another role",
	"setup/discover/hosted.go":          "VMs that no cluster lists",
	"setup/discover/leftout.go":         "why a standalone VM is off",
	"setup/discover/machine.go":         "machines without a host",
	"setup/discover/read.go":            "whom to ask",
	"setup/discover/refresh.go":         "recognises a VM by its role or its name",
	"setup/discover/run.go":             "VMs that move between entries, and the summary",
	"setup/discover/update.go":          "tells VMs from other machines",
	"setup/discover/update_identity.go": "matches entries, and notices a changed layer",
	"setup/discover/write.go":           "the fields of each layer",

	// These show only the parts that exist.
	"exporter/find.go":                  "the cluster's row",
	"exporter/landing.go":               "headings and modules",
	"reporting/overview/clusters.go":    "quorum, or the states of hosts",
	"reporting/overview/health.go":      "a lost quorum or node",
	"reporting/overview/maintenance.go": "the summary of hosts",
	"reporting/overview/terms.go":       "counts clusters",
	"ui/console/page_overview.go":       "machines without a host",
	"ui/console/silences.go":            "the field for a node",
	"ui/ctl/explain_node.go":            "the state of a group",
	"ui/ctl/servers.go":                 "the column of nodes",
	"ui/ctl/status.go":                  "the line of a group",
}

func TestOnlyListedFilesAskForTheLayer(t *testing.T) {
	t.Parallel()
	asks := map[string]bool{}
	for _, i := range imports(t) {
		name := strings.TrimPrefix(filepath.ToSlash(i.file), "internal/")
		if _, seen := asks[name]; seen || i.test || below(i.by, "internal/lab", "internal/test", "internal/tools") {
			continue
		}
		code, err := os.ReadFile(filepath.Join(root, i.file))
		if err != nil {
			t.Fatal(err)
		}
		asks[name] = asksForLayer.Match(code)
		if asks[name] && mayAskForLayer[name] == "" {
			t.Errorf("%s asks for the layer; use a table, or give the reason in mayAskForLayer", name)
		}
	}
	for name := range mayAskForLayer {
		if !asks[name] {
			t.Errorf("%s no longer asks for the layer; remove it from mayAskForLayer", name)
		}
	}
}
