package receiver_test

import (
	"encoding/json"
	"net/http"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/setup/preflight"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// TestPreflightByItself: the receiver runs preflight after its start, with the safety checks that it runs anyway.
func TestPreflightByItself(t *testing.T) {
	if testing.Short() {
		t.Skip("the receiver runs the first safety checks of each VM within a minute")
	}
	virtual.Test(t, func(t *testing.T) {
		c := newChainOn(t, lab.Options{}, quickPolicy)
		s := c.serve()
		s.ready()
		if code := c.post(s.webhook, body("firing", time.Now(), map[string]string{"alertname": "Watchdog", "hypervigil": "watchdog"})); code != http.StatusAccepted {
			t.Fatalf("Watchdog = %d", code)
		}
		var status preflight.Status
		until(t, "a report", 2*time.Minute, func() (bool, string) {
			code, text := get(t, s.web.URL+"/api/v1/preflight")
			if err := json.Unmarshal([]byte(text), &status); err != nil || code != http.StatusOK {
				t.Fatalf("GET /api/v1/preflight = %d, %s, %v", code, text, err)
			}
			return status.Report != nil, text
		})
		t.Logf("%+v", *status.Report)
		if r := status.Report; len(r.Findings) > 0 || status.Error != "" {
			t.Errorf("findings in a healthy cluster: %+v", r.Findings)
		}
		for _, u := range status.Report.Unchecked {
			if u.Check == "readiness" {
				t.Errorf("not checked: %s", u.Reason)
			}
		}
	})
}
