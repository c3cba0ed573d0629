package incident_test

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/simulate/gateway"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// sicken makes SQL Server report an error of a component; it still accepts logins.
func (h *harness) sicken(vm, component string) {
	m := h.vms[vm]
	h.Model.Heal(m.problem)
	if component != "" {
		m.problem = h.inject(model.Request{Fault: model.SQLInternal, VM: vm, Component: component})
		h.Sicken(m.sql)
	}
}

// TestAnInternalError: whether a component's error leads to an action depends on the policy's internal_level. SQL Server's
// own report says when it is over.
func TestAnInternalError(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	const terminate, start, stop = string(remedy.TerminateProcess), string(remedy.StartService), string(remedy.StopService)
	restart := []string{stop + " SQLSERVERAGENT", terminate, start + " MSSQLSERVER", start + " SQLSERVERAGENT"}
	tests := map[string]struct {
		policy    string
		component string
		while     func(*harness) // a minute after the error began
		want      []string
		phase     incident.Phase
		says      string
	}{
		"restarted":             {actPolicy + "      internal_level: 4\n", "resource", nil, restart, incident.Healed, "Recovered by Hypervigil"},
		"no level is named":     {actPolicy, "system", nil, nil, incident.Reported, "its internal_level is 0"},
		"above the level":       {actPolicy + "      internal_level: 3\n", "resource", nil, nil, incident.Reported, "up to level 3, but that of component resource has level 4"},
		"only observed":         {"      mode: observe\n      internal_level: 5\n", "query_processing", nil, nil, incident.Reported, "does not allow restart_service"},
		"it does not tell":      {actPolicy + "      internal_level: 5\n", "", func(h *harness) { h.outage(gateway.BlindSQL, "SQL01", true) }, nil, incident.Refused, "cannot read the health report"},
		"the alert was wrong":   {actPolicy + "      internal_level: 5\n", "", func(h *harness) { h.change(time.Minute, func() { h.alert("SQL01", false) }) }, nil, incident.Healed, "recovered by itself"},
		"much would be undone":  {actPolicy + "      internal_level: 5\n", "system", func(h *harness) { h.vms["SQL01"].sql.Open = h.now.Add(-time.Hour) }, nil, incident.Proposed, "G36"},
		"it comes down to it":   {actPolicy + "      internal_level: 3\n", "resource", func(h *harness) { h.change(2*time.Minute, func() { h.sicken("SQL01", "system") }) }, restart, incident.Healed, "Recovered by Hypervigil"},
		"it does not help":      {actPolicy + "      internal_level: 3\n", "system", func(h *harness) { h.change(90*time.Second, func() { h.sicken("SQL01", "system") }) }, restart, incident.Escalated, "component system."},
		"its guest is not read": {actPolicy + "      internal_level: 3\n", "system", func(h *harness) { h.blind("SQL01", true) }, nil, incident.Refused, "cannot read the state"},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newHarness(t, tt.policy)
			w.warm()
			w.sicken("SQL01", tt.component)
			if tt.while != nil {
				tt.while(w)
			}
			w.advance(25 * time.Second)
			w.fire("SQL01", evidence.Internal)
			for range 80 {
				w.advance(15 * time.Second)
				if m := w.vms["SQL01"]; len(w.commands) > 0 { // a new process begins without an error
					w.alert("SQL01", m.sql.Failing != "")
				}
			}
			i := w.only("SQL01", evidence.Internal)
			var got []string
			for _, c := range w.commands {
				got = append(got, strings.TrimSpace(string(c.Method)+" "+c.Service))
			}
			if diff := cmp.Diff(tt.want, got); diff != "" || i.Phase != tt.phase || !strings.Contains(i.Summary, tt.says) {
				t.Errorf("commands (-want +got):\n%s%s, %q; want %s with %q", diff, i.Phase, i.Summary, tt.phase, tt.says)
			}
		})
	}
}
