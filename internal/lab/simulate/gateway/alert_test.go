package gateway_test

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/go-kit/log"
	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/hypervigil/hypervigil/internal/alerting/alertmanager"
	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/simulate/gateway"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// TestAlertmanagersGiveTheSameAnswers compares the simulated reading of an alert with what the receiver's client makes of two
// Alertmanagers. No fault of the lab changes it, but outages do.
func TestAlertmanagersGiveTheSameAnswers(t *testing.T) {
	t.Parallel()
	labels, since := map[string]string{"alertname": "SQLServerServiceDown", "vm": "SQL01"}, time.Date(2026, 11, 23, 9, 20, 0, 0, time.UTC)
	const lacks, down = "", "down"
	for name, c := range map[string]struct {
		outage gateway.Outage
		of     string
		since  time.Time
		states [2]string // of the alert in each Alertmanager
	}{
		"no alert":       {states: [2]string{lacks, lacks}},
		"it fires":       {since: since, states: [2]string{"active", "active"}},
		"it is silenced": {gateway.Silence, "SQL01", since, [2]string{"suppressed", "suppressed"}},
		"one lost it":    {gateway.AMHalf, "", since, [2]string{"active", lacks}},
		"both are down":  {gateway.AMDown, "", since, [2]string{down, down}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var both []config.Alertmanager
			for _, state := range c.states {
				s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					alerts := []any{}
					switch {
					case state == down:
						panic(http.ErrAbortHandler)
					case slices.Contains(r.URL.Query()["filter"], `alertname="Watchdog"`):
						alerts = append(alerts, gettable(map[string]string{"alertname": "Watchdog", "hypervigil": "watchdog"}, "active", since))
					case state != lacks:
						alerts = append(alerts, gettable(labels, state, since))
					}
					w.Header().Set("Content-Type", "application/json")
					_ = json.NewEncoder(w).Encode(alerts) // the client reports what it did not get
				}))
				t.Cleanup(s.Close)
				both = append(both, config.Alertmanager{URL: s.URL})
			}
			client, err := alertmanager.New(alertmanager.Options{Alertmanagers: both, Logger: log.NewNopLogger()})
			if err != nil {
				t.Fatal(err)
			}
			defer client.Close()
			m, err := model.New(model.Default(model.Quick()), since, 1)
			if err != nil {
				t.Fatal(err)
			}
			w := gateway.New(m, nil)
			w.Alerted = func(map[string]string) time.Time { return c.since }
			w.StartOutage(c.outage, c.of, time.Minute)
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			diff := cmp.Diff(client.Query(ctx, labels), w.Alert(labels, m.Now()),
				cmpopts.IgnoreFields(evidence.Reading[evidence.Alert]{}, "At", "Detail"),
				cmp.Transformer("known", func(r dial.Reason) bool { return r == dial.Answered }))
			if diff != "" {
				t.Errorf("-client +simulation:\n%s", diff)
			}
		})
	}
}

// gettable is an alert in API v2 (prometheus/alertmanager, api/v2/openapi.yaml).
func gettable(labels map[string]string, state string, since time.Time) map[string]any {
	none := []string{}
	return map[string]any{
		"labels": labels, "annotations": map[string]string{}, "receivers": none, "fingerprint": labels["alertname"],
		"startsAt": since, "updatedAt": since, "endsAt": since.Add(time.Hour),
		"status": map[string]any{"state": state, "silencedBy": none, "inhibitedBy": none, "mutedBy": none},
	}
}
