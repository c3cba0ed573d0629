//go:build !race

package standalone

import (
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/docs"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/test/support/proof"
)

// runbookShows runs a command of a runbook, and looks for what the runbook promises.
func (v *virtual) runbookShows(alert, command string, wants ...string) {
	v.t.Helper()
	runbook, _ := docs.Runbook(alert)
	if !strings.Contains(runbook, "`hypervigil "+command+"`") {
		v.t.Errorf("the runbook of %s lacks the command %s", alert, command)
	}
	_, out := v.command("hypervigil " + strings.NewReplacer("hv-cl1", "hv-lab", "WEB01", "SQL01").Replace(command))
	for _, want := range wants {
		if !strings.Contains(out, want) {
			v.t.Errorf("%s: %s does not show %q: %s", alert, command, want, out)
		}
	}
}

// TestRunbooksShowTheFault without PromQL. Most faults add up, so that one short story has them all.
func TestRunbooksShowTheFault(t *testing.T) {
	proof.Need(t)
	withWriteProbe := func(v *virtual) string {
		return mailAndPager(v) + "\nexporter: {modules: {writes: {prober: mssql, timeout: 4s, collectors: [write_probe]}}}\n"
	}
	site{spec: cluster(model.Fault{Of: model.OfService}), mode: config.Observe, notify: withWriteProbe}.play(t, func(v *virtual) {
		inject := func(fault string) string { return must(v.lab.Inject(model.Request{Fault: fault, VM: "SQL01"})).ID }
		const readings = "readings SQL01"
		v.runbookShows("HypervigilCollectorBlind", readings, "hv-lab/SQL01/MSSQLSERVER, as of", "No reading or check has failed")
		v.runbookShows("HypervigilIncidentProposed", "status --all", "SQL01 HV1")

		inject(model.DatabaseSuspect)
		inject(model.SQLInternal)
		inject(model.WebCrash)
		time.Sleep(65 * time.Second)
		v.runbookShows("SQLServerDatabaseWorse", readings, "state suspect: sales")
		v.runbookShows("SQLServerNotWriting", readings, "write to sales fails with the reason unavailable")
		v.runbookShows("SQLServerInternalError", readings, "component system has the state error")
		v.runbookShows("WindowsServiceUnreachable", "readings WEB01", "W3SVC has the state crashed", "check of W3SVC has the state refused")

		expired := inject(model.CertificateExpired)
		time.Sleep(12 * time.Second)
		v.runbookShows("HypervigilCertificateRefused", readings, "reason tls", "expired")
		v.lab.Heal(expired)

		inject(model.MonitorPassword)
		time.Sleep(35 * time.Second)
		v.runbookShows("HypervigilCredentialRefused", "status", "Credential sql-monitor was rejected by")
		v.runbookShows("HypervigilCredentialRefused", readings, "reason auth", "Login failed")

		must(v.lab.Inject(model.Request{Fault: model.HostPowerOff, Node: "HV1"}))
		time.Sleep(45 * time.Second)
		v.runbookShows("HypervigilClusterBlind", "readings hv-cl1", "nodes fail with the reason", "timeout: HV1", "Error: HV1: ")
		v.runbookShows("SQLServerFaultUnknown", readings, "reason tcp_timeout: availability")
		v.runbookShows("ApplicationDown", readings, "application.tcp has the state timeout")

		v.exporterStopped.Store(true)
		time.Sleep(12 * time.Second)
		v.runbookShows("HypervigilProbesLost", readings, "mssql_availability got lost")
	})
}
