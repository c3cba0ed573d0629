package alertmanager

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base32"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/alertmanager/api/v2/client/silence"
	"github.com/prometheus/alertmanager/api/v2/models"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
)

// silenceable are the values of the label hypervigil that an operator's silence matches. It never matches the Watchdog, or an alert of
// others in the same Alertmanager. This matcher also marks the silence as one of Hypervigil's.
const silenceable = "act|tell|info"

// Silence is a silence that an operator has set through Hypervigil. An empty Alert, Cluster or VM matches all.
type Silence struct {
	ID      string    `json:"id"`
	Alert   string    `json:"alert,omitempty"`
	Cluster string    `json:"cluster,omitempty"`
	VM      string    `json:"vm,omitempty"`
	By      string    `json:"by"`
	Reason  string    `json:"reason"`
	Expires time.Time `json:"expires"`
}

// Identified returns the silence with its ID. That follows from the content, because each Alertmanager gives its copy an ID of its own.
func (s Silence) Identified() Silence {
	s.Expires = s.Expires.UTC().Truncate(time.Second)
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %d", []string{s.Alert, s.Cluster, s.VM, s.By, s.Reason}, s.Expires.Unix()))
	s.ID = base32.StdEncoding.EncodeToString(sum[:5])
	return s
}

// Scope names what is silenced.
func (s Silence) Scope() string {
	what := cmp.Or(s.Alert, "all alerts")
	switch {
	case s.VM != "":
		return what + " of " + s.Cluster + "/" + s.VM
	case s.Cluster != "":
		return what + " of " + s.Cluster
	}
	return what
}

// labels are the fields that stand for a label.
func (s *Silence) labels() map[string]*string {
	return map[string]*string{"alertname": &s.Alert, "cluster": &s.Cluster, "vm": &s.VM}
}

// Silences lists Hypervigil's silences that are in effect in any Alertmanager, the first to expire first. It is an error only if no
// Alertmanager answered.
func (c *Client) Silences(ctx context.Context) ([]Silence, error) {
	var mu sync.Mutex
	found := map[string]Silence{}
	answers := c.each(ctx, func(ctx context.Context, p *peer) answer {
		own, failure := p.ownSilences(ctx)
		mu.Lock()
		defer mu.Unlock()
		for _, s := range own {
			found[s.ID] = s
		}
		return answer{failure: failure}
	})
	if reachable(answers) == 0 {
		return nil, joined(answers)
	}
	return slices.SortedFunc(maps.Values(found), func(a, b Silence) int {
		return cmp.Or(a.Expires.Compare(b.Expires), cmp.Compare(a.ID, b.ID))
	}), nil
}

// Silence sets a silence in every Alertmanager, because they need not form a cluster. The error joins those of all that failed.
func (c *Client) Silence(ctx context.Context, s Silence) error {
	matchers := models.Matchers{{Name: new(actLabel), Value: new(silenceable), IsRegex: new(true)}}
	fields := s.labels()
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if *fields[name] != "" {
			matchers = append(matchers, &models.Matcher{Name: &name, Value: fields[name], IsRegex: new(false)})
		}
	}
	body := models.Silence{Matchers: matchers, CreatedBy: &s.By, Comment: &s.Reason}
	return joined(c.each(ctx, func(ctx context.Context, p *peer) answer {
		return answer{failure: p.silenceUntil(ctx, body, s.Expires)}
	}))
}

// EndSilence ends every copy of a silence. The error joins those of all Alertmanagers that failed.
func (c *Client) EndSilence(ctx context.Context, id string) error {
	return joined(c.each(ctx, func(ctx context.Context, p *peer) answer {
		own, failure := p.ownSilences(ctx)
		for copyID, s := range own {
			if s.ID == id {
				failure = cmp.Or(failure, p.expire(ctx, copyID))
			}
		}
		return answer{failure: failure}
	}))
}

// ownSilences returns Hypervigil's silences that are in effect, by Alertmanager's ID.
func (p *peer) ownSilences(ctx context.Context) (map[string]Silence, *Error) {
	all, failure := p.activeSilences(ctx)
	own := map[string]Silence{}
	for _, g := range all {
		if s, ok := ownSilence(g); ok {
			own[*g.ID] = s
		}
	}
	return own, failure
}

// ownSilence reports false for a silence that Client.Silence cannot have set.
func ownSilence(g *models.GettableSilence) (s Silence, marked bool) {
	if g.ID == nil || g.CreatedBy == nil || g.Comment == nil || g.EndsAt == nil {
		return s, false
	}
	s = Silence{By: *g.CreatedBy, Reason: *g.Comment, Expires: time.Time(*g.EndsAt)}
	for _, m := range g.Matchers {
		if m == nil || m.Name == nil || m.Value == nil || m.IsRegex == nil || m.IsEqual != nil && !*m.IsEqual {
			return s, false
		}
		switch field := s.labels()[*m.Name]; {
		case *m.Name == actLabel && *m.Value == silenceable && *m.IsRegex:
			marked = true
		case field != nil && !*m.IsRegex:
			*field = *m.Value
		default:
			return s, false
		}
	}
	return s.Identified(), marked
}

// activeSilences reads all silences that are in effect.
func (p *peer) activeSilences(ctx context.Context) (active models.GettableSilences, failure *Error) {
	failure = p.request(ctx, func(ctx context.Context, client *http.Client) error {
		answer, err := p.silence.GetSilences(silence.NewGetSilencesParamsWithContext(ctx).WithHTTPClient(client))
		switch {
		case err != nil:
			return err
		case answer.Payload == nil:
			return errNoSilences
		}
		active = slices.DeleteFunc(answer.Payload, func(s *models.GettableSilence) bool {
			return s == nil || s.Status == nil || s.Status.State == nil || *s.Status.State != models.SilenceStatusStateActive
		})
		return nil
	})
	return active, failure
}

// request calls send with a client that has a connection of its own, and classifies the error.
func (p *peer) request(ctx context.Context, send func(context.Context, *http.Client) error) *Error {
	tracker := p.names.NewTracker()
	defer tracker.CloseAll()
	client, err := p.http(ctx, tracker)
	if err != nil {
		return &Error{URL: p.name, Reason: dial.Other, Err: err}
	}
	if err := send(traced(ctx, tracker), client); err != nil {
		return p.failed(ctx, tracker, err)
	}
	return nil
}
