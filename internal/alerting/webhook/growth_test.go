package webhook

import (
	"fmt"
	"strings"
	"testing"

	"github.com/hypervigil/hypervigil/internal/test/support/growthtest"
)

func TestALargeNotificationCostsWhatItIsLong(t *testing.T) {
	growthtest.Linear(t, 64, func(n int) func() {
		alerts := make([]string, n)
		for i := range alerts {
			alerts[i] = fmt.Sprintf(`{"status":"firing","labels":{"alertname":"A","vm":"SQL%d"},"annotations":{"summary":%q},"startsAt":"2026-11-23T09:20:00Z"}`,
				i, strings.Repeat("text ", 100))
		}
		body := []byte(`{"version":"4","groupKey":"g","alerts":[` + strings.Join(alerts, ",") + `]}`)
		return func() {
			if got, _, err := decode(body, received); err != nil || len(got.Alerts) != n {
				t.Errorf("%d of %d alerts: %v", len(got.Alerts), n, err)
			}
		}
	})
}
