package docs

import (
	"slices"
	"strings"
	"testing"
)

// TestPrintedPathsStillLeadSomewhere: released programs, scripts and dashboards print these paths, some with the name of a part. Each is
// a pointer now, whose links TestEveryLinkLeadsSomewhere follows. Runbooks are named after alerts, whose names internal/test/compat holds.
func TestPrintedPathsStillLeadSomewhere(t *testing.T) {
	t.Parallel()
	var known []string
	for _, printed := range []struct{ path, target, text string }{
		{"guards.md", "reference/safety-checks.md", "## G11 "},
		{"configuration.md", "reference/configuration.md#certificates-of-sql-server", "`tls.verify: false`"},
		{"setup.md", "guides/prometheus.md#4-connect-prometheus-and-alertmanager", "## 4. "},
		{"proof.md", "reference/limits.md#never-run-on-windows", "`permissions.ps1`"},
		{"uplink.md", "reference/safety-checks.md#g8-fault-confirmation", "uplink"},
		{"windows/permissions.md", "guides/accounts.md#in-every-guest", "**Services**"},
	} {
		known = append(known, located(printed.path))
		file, _, _ := strings.Cut(printed.target, "#")
		if !strings.Contains(read(t, printed.path), printed.target+")") || !strings.Contains(read(t, file), printed.text) {
			t.Errorf("%s does not lead to %q in %s", printed.path, printed.text, printed.target)
		}
	}
	for _, page := range pages(t) {
		onlyPoints := len(strings.Fields(read(t, page))) < 30
		if onlyPoints && !slices.Contains(known, page) {
			t.Errorf("%s only points to another page, and no release prints its path: remove it", page)
		}
	}
	for _, script := range []string{"sql/permissions.sql", "windows/permissions.ps1"} {
		if read(t, script) == "" {
			t.Errorf("%s is empty", script)
		}
	}
}
