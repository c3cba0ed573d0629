package alertmanager

import (
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
)

// TestNotices returns the alerts of "notify test": one that the routes send to operators, and one for the channel of news. Each test has
// other labels, because Alertmanager would not repeat a notification for hours.
func TestNotices(cfg *config.Config, now time.Time) (people, news Notice) {
	notice := func(kind, severity, use string) Notice {
		return Notice{
			Labels: map[string]string{
				"alertname": "HypervigilTest", actLabel: kind, "severity": severity, "cluster": cfg.Clusters[0].Name,
				"test": now.UTC().Format(time.RFC3339),
			},
			Annotations: map[string]string{
				"summary":     "Test message from Hypervigil. Nothing is wrong.",
				"description": "An operator is testing the notifications. This channel gets " + use + ".",
			},
			StartsAt: now, EndsAt: now.Add(2 * time.Minute),
		}
	}
	return notice("tell", "critical", "the alerts that need an operator"), notice("info", "info", "what Hypervigil did, and what can wait")
}
