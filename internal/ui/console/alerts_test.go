package console_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// TestPagesShowTheFiringAlerts, each with its runbook: the first page has all, the page of a VM its own. The API has the same.
func TestPagesShowTheFiringAlerts(t *testing.T) {
	t.Parallel()
	b := newBrowser(t)
	fires := func(name, severity, vm string) overview.Alert {
		return overview.Alert{
			VM: evidence.VM{Cluster: "hv-cl1", Name: vm}, Name: name, Severity: severity, Summary: name + " about " + vm, Description: "Act soon.",
			Runbook: "https://runbooks.example/" + name + ".md", Since: time.Now().Add(-time.Minute),
		}
	}
	l := overview.Alerts{At: time.Now(), Firing: []overview.Alert{fires("SQLServerNotWriting", "critical", "SQL01"), fires("HypervigilExporterDown", "critical", "")}}
	for n := range 30 {
		l.Firing = append(l.Firing, fires("SQLServerBackupTooOld", "warning", fmt.Sprintf("SQL%02d", n+1)))
	}
	b.alerts.Store(&l)
	all := []string{
		"<h3>SQLServerNotWriting about SQL01</h3>", `href="https://runbooks.example/SQLServerNotWriting.md"`, "<h3>HypervigilExporterDown about </h3>",
		"<h3>SQLServerBackupTooOld about SQL01</h3>", "29 more alerts of this kind", "<li>SQLServerBackupTooOld about SQL02</li>", "and 9 more",
	}
	for path, want := range map[string]int{"/": len(all), "/vms/hv-cl1/SQL01": 4} {
		page, found := b.send("GET", path, nil).Body.String(), 0
		for _, part := range all {
			if strings.Contains(page, part) {
				found++
			}
		}
		if found != want {
			t.Errorf("GET %s has %d of %q, want %d", path, found, all, want)
		}
	}
	if answer := b.send("GET", "/api/v1/overview", nil).Body.String(); strings.Count(answer, `"alert": "SQLServerBackupTooOld"`) != 30 {
		t.Errorf("the overview lacks alerts:\n%s", answer)
	}
}

// TestWhatEndedStandsBelowTheAlerts: an operator who was paged must not open an old incident first.
func TestWhatEndedStandsBelowTheAlerts(t *testing.T) {
	t.Parallel()
	b := newBrowser(t)
	b.alerts.Store(&overview.Alerts{At: time.Now(), Firing: []overview.Alert{{Name: "HypervigilExporterDown", Severity: "critical"}}})
	page := b.send("GET", "/", nil).Body.String()
	if alerts, ended := strings.Index(page, `id="h-alerts"`), strings.Index(page, `id="ended"`); alerts < 0 || ended < alerts {
		t.Errorf("the alerts are at %d, and what has ended is at %d:\n%s", alerts, ended, page)
	}
}
