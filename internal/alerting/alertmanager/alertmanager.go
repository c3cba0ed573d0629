// Package alertmanager queries Alertmanager through its API v2: whether an alert is still active, and which alerts ask for a
// recovery. A notification only wakes the receiver up; it acts on the answers to these queries.
//
//	c, err := alertmanager.New(alertmanager.Options{Alertmanagers: cfg.Receiver.Alertmanagers, Logger: logger})
//	reading := c.Query(ctx, incident.Alert.Labels)
//
// All Alertmanagers are asked at once. One without a complete answer when the context ends, or after 5 s if the context has
// no deadline, counts as unreachable. Alertmanager gets alerts about recoveries (Post), the silences that an operator asks for,
// and those of maintenances (SetMutes). The receiver sets no other silence: that of our own alert would look like its end.
//
// A Client is safe for concurrent use. It uses a new connection for each query, so that a dead one never costs an answer.
package alertmanager

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-kit/log"
	"github.com/go-kit/log/level"
	"github.com/go-openapi/strfmt"
	"github.com/prometheus/alertmanager/api/v2/models"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// defaultTimeout limits a query whose context has no deadline.
const defaultTimeout = 5 * time.Second

// The label and value with which an alert asks for a recovery.
const (
	actLabel = "hypervigil"
	actValue = "act"
)

// errClosed says that Close was called.
var errClosed = errors.New("client is closed")

// Options are what a Client needs; all of it.
type Options struct {
	// Alertmanagers have base URLs, including a path prefix if there is one.
	Alertmanagers []config.Alertmanager
	Logger        log.Logger
	// Names caches the addresses of the URLs' host names; nil caches nothing.
	Names *dial.Names
}

// Client asks the configured Alertmanagers.
type Client struct {
	peers  []*peer
	logger log.Logger
	closed atomic.Bool
}

// Alert is one alert that asks for a recovery.
type Alert struct {
	Labels      map[string]string
	StartsAt    time.Time
	Fingerprint string
	// Suppressed says that another Alertmanager has silenced or inhibited it.
	Suppressed bool
}

// New makes a Client without connecting. The error for an invalid URL contains it without its password.
func New(o Options) (*Client, error) {
	if o.Logger == nil {
		return nil, errors.New("alertmanager client: option Logger is missing")
	}
	if len(o.Alertmanagers) == 0 {
		return nil, errors.New("alertmanager client: no URL")
	}
	c := &Client{logger: o.Logger}
	for i, a := range o.Alertmanagers {
		p, err := newPeer(a, o.Names)
		if err != nil {
			return nil, fmt.Errorf("alertmanager %d of %d: %w", i+1, len(o.Alertmanagers), err)
		}
		c.peers = append(c.peers, p)
	}
	return c, nil
}

// Close ends the use of the client. Queries in progress continue until their contexts end; later ones fail.
func (c *Client) Close() { c.closed.Store(true) }

// Acting lists the alerts that ask for a recovery and that are active in at least one Alertmanager, neither silenced nor
// inhibited: one for each fingerprint, with the earliest StartsAt, ordered by fingerprint. It is an error only if no
// Alertmanager answered.
func (c *Client) Acting(ctx context.Context) ([]Alert, error) {
	answers := c.all(ctx, map[string]string{actLabel: actValue})
	if reachable(answers) == 0 {
		return nil, joined(answers)
	}
	found := map[string]Alert{}
	active := map[string]bool{}
	for _, a := range answers {
		for _, g := range a.alerts {
			fingerprint := *g.Fingerprint
			alert, known := found[fingerprint]
			if !known {
				alert = Alert{Labels: maps.Clone(g.Labels), Fingerprint: fingerprint}
			}
			alert.StartsAt = earliest(alert.StartsAt, time.Time(*g.StartsAt))
			alert.Suppressed = alert.Suppressed || suppressed(g)
			found[fingerprint] = alert
			active[fingerprint] = active[fingerprint] || !suppressed(g)
		}
	}
	var list []Alert
	for _, fingerprint := range slices.Sorted(maps.Keys(found)) {
		if active[fingerprint] {
			list = append(list, found[fingerprint])
		}
	}
	return list, nil
}

// Query returns the present state of the alert with exactly these labels (G7). It is active only if every Alertmanager that can
// know it has it and none silences or inhibits it: if one of them has lost it, that is reason enough to wait. One that has not
// even the Watchdog of Prometheus has heard nothing, for example after a restart. Of it, only the silences count. StartsAt is the
// earliest one, and zero if none has the alert.
//
// The reading is as old as the first answer. It has a Failure if nobody answered; Detail has the errors of each.
func (c *Client) Query(ctx context.Context, labels map[string]string) evidence.Reading[evidence.Alert] {
	labels = withoutEmpty(labels)
	answers := c.each(ctx, func(ctx context.Context, p *peer) answer { return p.query(ctx, labels) })
	r := evidence.Reading[evidence.Alert]{Value: evidence.Alert{Asked: len(c.peers), Reachable: reachable(answers)}}
	if r.Value.Reachable == 0 {
		// The failure of the first one represents all; Detail has every one's own.
		r.At, r.Failure, r.Detail = answers[0].at, answers[0].failure.Reason, joined(answers).Error()
		return r
	}
	has := 0
	for n, a := range answers {
		if a.failure != nil {
			continue
		}
		r.At = earliest(r.At, a.at)
		r.Value.Suppressed = r.Value.Suppressed || a.silenced
		answers[n].failure = a.unclear
		switch {
		case len(a.alerts) > 0:
			has++
			r.Value.StartsAt = earliest(r.Value.StartsAt, time.Time(*a.alerts[0].StartsAt))
			r.Value.Suppressed = r.Value.Suppressed || suppressed(a.alerts[0])
		case a.unaware:
			r.Value.Unaware++
		}
	}
	if err := joined(answers); err != nil {
		r.Detail = err.Error()
	}
	if has == 0 {
		r.Value.Unaware, r.Value.Suppressed = 0, false // there is nothing to know
	}
	r.Value.Active = has > 0 && has+r.Value.Unaware == r.Value.Reachable && !r.Value.Suppressed
	return r
}

// query reads the alert with exactly these labels. If the Alertmanager lacks it, ask finds out whether it can know it.
func (p *peer) query(ctx context.Context, labels map[string]string) answer {
	var a answer
	a.alerts, a.failure = p.alerts(ctx, labels)
	a.at = time.Now()
	// The filter also finds alerts with additional labels.
	a.alerts = slices.DeleteFunc(a.alerts, func(g *models.GettableAlert) bool { return !maps.Equal(g.Labels, labels) })
	if a.failure != nil || len(a.alerts) > 0 {
		return a
	}
	var watchdogs []*models.GettableAlert
	if watchdogs, a.unclear = p.alerts(ctx, watchdog()); a.unclear != nil || len(watchdogs) > 0 {
		return a
	}
	a.silenced, a.unclear = p.silences(ctx, labels)
	a.unaware = a.unclear == nil
	return a
}

// watchdog has the labels of the alert that Prometheus always sends (rules/).
func watchdog() map[string]string {
	return map[string]string{"alertname": "Watchdog", actLabel: "watchdog"}
}

// Notice is an informational alert about a recovery.
type Notice struct {
	Labels, Annotations map[string]string
	StartsAt, EndsAt    time.Time
	URL                 string // the page that explains it
}

// Post sends the notices to every Alertmanager at once, as Prometheus does with its alerts. The error joins those of all that
// failed.
func (c *Client) Post(ctx context.Context, list []Notice) error {
	alerts := make(models.PostableAlerts, 0, len(list))
	for _, n := range list {
		alerts = append(alerts, &models.PostableAlert{
			Annotations: n.Annotations, StartsAt: strfmt.DateTime(n.StartsAt), EndsAt: strfmt.DateTime(n.EndsAt),
			Alert: models.Alert{Labels: n.Labels, GeneratorURL: strfmt.URI(n.URL)},
		})
	}
	return joined(c.each(ctx, func(ctx context.Context, p *peer) answer { return answer{failure: p.post(ctx, alerts)} }))
}

// answer is the answer of one Alertmanager, or why there is none.
type answer struct {
	alerts  []*models.GettableAlert
	failure *Error
	at      time.Time // when the answer or the failure arrived

	// Only for Query, if the alert is missing. unaware: it has heard nothing of Prometheus. silenced: it has a silence for the alert.
	// unclear: it did not tell, so it may know that the alert has ended.
	unaware, silenced bool
	unclear           *Error
}

// all sends the same query to every Alertmanager at once. The answers are in the configuration's order.
func (c *Client) all(ctx context.Context, labels map[string]string) []answer {
	return c.each(ctx, func(ctx context.Context, p *peer) answer {
		alerts, failure := p.alerts(ctx, labels)
		return answer{alerts: alerts, failure: failure}
	})
}

// each calls a function for every Alertmanager.
func (c *Client) each(ctx context.Context, do func(context.Context, *peer) answer) []answer {
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, defaultTimeout)
		defer cancel()
	}
	answers := make([]answer, len(c.peers))
	var work sync.WaitGroup
	for i, p := range c.peers {
		if c.closed.Load() {
			answers[i] = answer{failure: &Error{URL: p.name, Reason: dial.Other, Err: errClosed}, at: time.Now()}
			continue
		}
		work.Go(func() {
			answers[i] = do(ctx, p)
			if answers[i].at.IsZero() {
				answers[i].at = time.Now()
			}
		})
	}
	work.Wait()
	for _, a := range answers {
		if a.failure != nil {
			level.Debug(c.logger).Log("msg", "alertmanager did not answer", "url", a.failure.URL, "reason", a.failure.Reason, "err", a.failure.Err)
		}
	}
	return answers
}

func reachable(answers []answer) int {
	n := 0
	for _, a := range answers {
		if a.failure == nil {
			n++
		}
	}
	return n
}

// joined returns one error, in one line, for all that failed; nil if none did.
func joined(answers []answer) error {
	var all error
	for _, a := range answers {
		switch {
		case a.failure == nil:
		case all == nil:
			all = a.failure
		default:
			all = fmt.Errorf("%w; %w", all, a.failure)
		}
	}
	return all
}

// suppressed reports whether Alertmanager notifies nobody about an alert: it is silenced, inhibited, or muted by a time
// interval. One that Alertmanager has not processed yet ("unprocessed") may turn out to be any of these.
func suppressed(g *models.GettableAlert) bool {
	return *g.Status.State != models.AlertStatusStateActive ||
		len(g.Status.SilencedBy)+len(g.Status.InhibitedBy)+len(g.Status.MutedBy) > 0
}

// earliest returns the earlier of two times; a zero one does not count.
func earliest(a, b time.Time) time.Time {
	if a.IsZero() || b.Before(a) {
		return b.UTC()
	}
	return a
}

// withoutEmpty removes labels without a value, which do not exist for Alertmanager.
func withoutEmpty(labels map[string]string) map[string]string {
	labels = maps.Clone(labels)
	maps.DeleteFunc(labels, func(_, value string) bool { return value == "" })
	return labels
}

// Error says why an Alertmanager could not be queried.
type Error struct {
	URL    string // its base URL
	Reason dial.Reason
	Err    error
}

var _ error = (*Error)(nil)

func (e *Error) Error() string { return fmt.Sprintf("ask %s: %s: %v", e.URL, e.Reason, e.Err) }

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }
