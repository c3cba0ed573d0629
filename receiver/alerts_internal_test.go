package receiver

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/alerting/alertmanager"
)

// TestFiringAlertsForThePages: the last known alerts stay while Alertmanager does not answer, and what the pages show as an incident is left out.
func TestFiringAlertsForThePages(t *testing.T) {
	t.Parallel()
	fires := func(name, class, fault string) alertmanager.Firing {
		return alertmanager.Firing{
			Labels:      map[string]string{"alertname": name, "hypervigil": class, "fault": fault, "severity": "critical", "cluster": "c", "vm": "SQL01", "sql_instance": "-"},
			Annotations: map[string]string{"summary": name, "runbook_url": "https://runbooks/" + name}, StartsAt: time.Now(),
		}
	}
	var failure error
	a := &alerts{raise: func(context.Context, []alertmanager.Firing) {}, read: func(context.Context) ([]alertmanager.Firing, error) {
		return []alertmanager.Firing{
			fires("SQLServerDown", "act", "service"), fires("SQLServerInternalError", "act", "internal"), fires("HypervigilActed", "info", ""),
			fires("SQLServerUnreachable", "tell", ""), fires("Watchdog", "watchdog", ""),
			{Labels: map[string]string{"alertname": "SQLServerVMPaused"}, Inhibited: true},
		}, failure
	}}
	for _, failure = range []error{nil, errors.New("refused")} {
		a.look(t.Context())
		got := a.newest.Load()
		if len(got.Firing) != 3 || got.At.IsZero() || (got.Failure != "") != (failure != nil) {
			t.Fatalf("with the error %v: %+v", failure, got)
		}
		for _, f := range got.Firing {
			if f.Recovery != (f.Name == "SQLServerDown") || f.Runbook == "" || f.VM.Name != "SQL01" || f.Instance != "" {
				t.Errorf("%+v", f)
			}
		}
	}
}

// TestOnlySomeAlertsAreAboutAService: a site may give all of its alerts the label service.
func TestOnlySomeAlertsAreAboutAService(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ name, class, instance, want string }{
		{"SQLServerDown", "act", "MSSQLSERVER", ""},
		{"SQLServerGuestDown", "act", "-", ""},
		{"SQLServerUnreachable", "tell", "MSSQLSERVER", ""},
		{"SQLServerVMPaused", "tell", "", ""},
		{"HypervigilServiceUnknown", "tell", "", ""},
		{"WindowsServiceUnreachable", "tell", "", "db"},
		{"HypervigilServiceLatched", "tell", "", "db"},
		{"ShopIsDown", "act", "", "db"},
	} {
		labels := map[string]string{"alertname": test.name, "hypervigil": test.class, "sql_instance": test.instance, "service": "db"}
		if got := shownAlert(alertmanager.Firing{Labels: labels}).Service; got != test.want {
			t.Errorf("%s is about the service %q, want %q", test.name, got, test.want)
		}
	}
}

// TestAnAlertAboutANode has a cluster and no VM.
func TestAnAlertAboutANode(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ cluster, vm, want string }{{"c", "", "HV1"}, {"c", "SQL01", ""}, {"", "", ""}} {
		labels := map[string]string{"cluster": test.cluster, "vm": test.vm, "node": "HV1"}
		if got := shownAlert(alertmanager.Firing{Labels: labels}).Node; got != test.want {
			t.Errorf("an alert with %v is about the node %q, want %q", labels, got, test.want)
		}
	}
}
