package docs

import (
	"slices"
	"testing"
)

// layers lists the folders from the ground up. Code may import its own folder and those before it. Tests may import everything.
var layers = []string{
	"docs", "internal/platform", "internal/config", "rules", "dashboards",
	"internal/clients", "exporter", "internal/ledger", "internal/recovery", "internal/reporting",
	"internal/alerting", "internal/gateway", "internal/setup", "internal/ui", "receiver", "internal/standalone",
	"internal/lab", "cmd", "internal/test", "internal/tools",
}

// importers names who else may import a folder or a library, besides tests.
var importers = map[string][]string{
	"exporter":                                  {"internal/setup/checkup", "internal/standalone", "cmd"},
	"internal/lab":                              {"cmd/hypervigil-lab"},
	"github.com/microsoft/go-mssqldb":           {"internal/clients/sqlserver"},
	"internal/standalone":                       {"cmd/hypervigil"},
	"go.etcd.io/bbolt":                          {"internal/ledger"},
	"github.com/prometheus/alertmanager/api/v2": {"internal/alerting/alertmanager", "internal/standalone/alertmanager"},
}

// pureLayers compute from what they are given.
var pureLayers = []string{"internal/recovery", "internal/reporting"}

// dataOnly are the other packages whose types and pure functions they may use.
var dataOnly = []string{
	"internal/platform/display", "internal/platform/stall", "internal/config", "rules", "internal/clients/dial", "internal/clients/wmi",
	"internal/ledger", "internal/ledger/audit",
}

// impure is what they must not import.
var impure = []string{"os", "io", "net", "syscall", "context", "sync", "math/rand", "crypto/rand", "log", "runtime", "database/sql", "github.com/go-kit/log"}

func layerOf(pkg string) int {
	return slices.IndexFunc(layers, func(l string) bool { return below(pkg, l) })
}

func isPure(pkg string) bool {
	if ours := layerOf(pkg) >= 0; ours {
		return below(pkg, pureLayers...) || slices.Contains(dataOnly, pkg)
	}
	return !below(pkg, impure...)
}

func TestImportsRunOneWay(t *testing.T) {
	t.Parallel()
	seen := map[string]bool{}
	for _, i := range imports(t) {
		by, what := layerOf(i.by), layerOf(i.what)
		switch {
		case by < 0:
			t.Errorf("%s is in no layer", i.file)
		case i.test:
			continue
		case what > by:
			t.Errorf("%s imports %s, which is above it", i.file, i.what)
		case below(i.by, pureLayers...) && !isPure(i.what):
			t.Errorf("%s imports %s, but decisions are pure", i.file, i.what)
		}
		for dir, allowed := range importers {
			if below(i.what, dir) {
				seen[dir] = true
				if !below(i.by, dir, "internal/test") && !below(i.by, allowed...) {
					t.Errorf("%s imports %s, which only %v may", i.file, i.what, allowed)
				}
			}
		}
	}
	for dir := range importers {
		if !seen[dir] {
			t.Errorf("nobody imports %s", dir)
		}
	}
}
