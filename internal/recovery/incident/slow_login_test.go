package incident_test

import (
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/lab/simulate/gateway"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// TestSlowLoginsAreHealthy: if the exporter has enough time for a login, the receiver has it as well.
func TestSlowLoginsAreHealthy(t *testing.T) {
	t.Parallel()
	w := newHarness(t, actPolicy)
	w.Config.Exporter.Modules["mssql_availability"].Timeout = gateway.LoginTakes + time.Second
	w.step(incident.Reloaded{At: incident.At(w.now), Config: w.Config})
	w.warm()
	w.outage(gateway.SlowLogin, "SQL01", true)
	w.kill("SQL01")
	w.fire("SQL01", evidence.Service)
	w.advance(3 * time.Minute)
	if i := w.only("SQL01", evidence.Service); i.Phase != incident.Healed || i.HealedBy != incident.ByHypervigil {
		t.Errorf("%s, healed by %q: %s", i.Phase, i.HealedBy, i.Summary)
	}
	w.kill("SQL02")
	w.fire("SQL02", evidence.Service)
	w.advance(3 * time.Minute)
	if i := w.only("SQL02", evidence.Service); i.Phase != incident.Healed {
		t.Errorf("the next VM: %s: %s", i.Phase, i.Summary)
	}
}

// TestASlowLoginShowsARecovery: the exporter's timeout grows by itself, so nobody has configured a longer one.
func TestASlowLoginShowsARecovery(t *testing.T) {
	t.Parallel()
	w := newHarness(t, actPolicy)
	w.warm()
	w.outage(gateway.SlowLogin, "SQL01", true)
	w.kill("SQL01")
	w.fire("SQL01", evidence.Service)
	w.advance(3 * time.Minute)
	if i := w.only("SQL01", evidence.Service); i.Phase != incident.Healed || i.HealedBy != incident.ByHypervigil {
		t.Errorf("%s, healed by %q: %s", i.Phase, i.HealedBy, i.Summary)
	}
}
