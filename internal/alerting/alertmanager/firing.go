package alertmanager

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/prometheus/alertmanager/api/v2/models"
	"github.com/prometheus/alertmanager/pkg/labels"
)

// Firing is an alert as operators see it.
type Firing struct {
	Labels, Annotations map[string]string
	StartsAt            time.Time
	Silenced            bool // or muted by a time interval: nobody is notified
	Inhibited           bool // by an alert about its cause
	// UpdatedAt is when it was last sent to an Alertmanager, by that one's clock. It ends at EndsAt, unless it is sent again.
	UpdatedAt, EndsAt time.Time
}

// Watchdog reports whether it is the alert that always fires.
func (f Firing) Watchdog() bool { return f.Labels[actLabel] == "watchdog" }

// Firing lists the alerts of Hypervigil's rules that fire in any Alertmanager, ordered by fingerprint. It is
// an error only if no Alertmanager answered.
func (c *Client) Firing(ctx context.Context) ([]Firing, error) {
	ours, err := labels.NewMatcher(labels.MatchRegexp, actLabel, "act|tell|info|watchdog")
	if err != nil {
		return nil, err
	}
	answers := c.each(ctx, func(ctx context.Context, p *peer) answer {
		alerts, failure := p.matching(ctx, labels.Matchers{ours})
		return answer{alerts: alerts, failure: failure}
	})
	if reachable(answers) == 0 {
		return nil, joined(answers)
	}
	found := map[string]Firing{}
	for _, a := range answers {
		for _, g := range a.alerts {
			f, known := found[*g.Fingerprint]
			if !known {
				f = Firing{Labels: maps.Clone(g.Labels), Annotations: maps.Clone(g.Annotations), Silenced: true, Inhibited: true}
			}
			f.StartsAt = earliest(f.StartsAt, time.Time(*g.StartsAt))
			f.Silenced = f.Silenced && silenced(g) // each Alertmanager notifies by itself
			f.Inhibited = f.Inhibited && len(g.Status.InhibitedBy) > 0
			if g.UpdatedAt != nil && g.EndsAt != nil && time.Time(*g.UpdatedAt).After(f.UpdatedAt) {
				f.UpdatedAt, f.EndsAt = time.Time(*g.UpdatedAt), time.Time(*g.EndsAt)
			}
			found[*g.Fingerprint] = f
		}
	}
	list := []Firing{}
	for _, fingerprint := range slices.Sorted(maps.Keys(found)) {
		list = append(list, found[fingerprint])
	}
	return list, nil
}

func silenced(g *models.GettableAlert) bool {
	return len(g.Status.SilencedBy)+len(g.Status.MutedBy) > 0
}
