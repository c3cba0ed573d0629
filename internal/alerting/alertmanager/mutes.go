package alertmanager

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/go-openapi/strfmt"
	"github.com/prometheus/alertmanager/api/v2/client/silence"
	"github.com/prometheus/alertmanager/api/v2/models"
)

// muteAuthor marks the silences of maintenances.
const muteAuthor = "Hypervigil maintenance"

// Mute is a silence of a maintenance. It matches the alerts of Cluster whose labels match the regular expressions.
type Mute struct {
	Cluster string
	Labels  map[string]string
	Comment string
	Until   time.Time
}

// key is the same for a mute and for each of its copies in the Alertmanagers.
func (m Mute) key() string {
	return fmt.Sprintf("%q %q %q %d", m.Cluster, m.Labels, m.Comment, m.Until.Unix())
}

// SetMutes leaves every Alertmanager with exactly these mutes for these clusters. Other clusters may belong to another receiver. The error
// joins those of all Alertmanagers that failed.
func (c *Client) SetMutes(ctx context.Context, clusters []string, want []Mute) error {
	return joined(c.each(ctx, func(ctx context.Context, p *peer) answer { return answer{failure: p.setMutes(ctx, clusters, want)} }))
}

// setMutes adds before it removes, so that no page slips through while one mute replaces another. It removes even if it could not add.
func (p *peer) setMutes(ctx context.Context, clusters []string, want []Mute) *Error {
	active, failure := p.activeSilences(ctx)
	if failure != nil {
		return failure
	}
	copies := map[string][]string{} // Alertmanager's IDs by key; members of a cluster of Alertmanagers share their copies
	for _, g := range active {
		if m, ok := muteOf(g); ok && slices.Contains(clusters, m.Cluster) {
			copies[m.key()] = append(copies[m.key()], *g.ID)
		}
	}
	for _, m := range want {
		if _, set := copies[m.key()]; !set {
			failure = cmp.Or(failure, p.addMute(ctx, m))
		}
		copies[m.key()] = nil
	}
	for _, id := range slices.Concat(slices.Collect(maps.Values(copies))...) {
		failure = cmp.Or(failure, p.expire(ctx, id))
	}
	return failure
}

func (p *peer) addMute(ctx context.Context, m Mute) *Error {
	matchers := models.Matchers{{Name: new("cluster"), Value: &m.Cluster, IsRegex: new(false)}}
	for _, name := range slices.Sorted(maps.Keys(m.Labels)) {
		matchers = append(matchers, &models.Matcher{Name: &name, Value: new(m.Labels[name]), IsRegex: new(true)})
	}
	return p.silenceUntil(ctx, models.Silence{Matchers: matchers, CreatedBy: new(muteAuthor), Comment: &m.Comment}, m.Until.Truncate(time.Second))
}

// muteOf reports false for a silence that SetMutes has not set.
func muteOf(g *models.GettableSilence) (Mute, bool) {
	if g.ID == nil || g.CreatedBy == nil || *g.CreatedBy != muteAuthor || g.Comment == nil || g.EndsAt == nil {
		return Mute{}, false
	}
	m := Mute{Labels: map[string]string{}, Comment: *g.Comment, Until: time.Time(*g.EndsAt)}
	for _, matcher := range g.Matchers {
		switch {
		case matcher == nil || matcher.Name == nil || matcher.Value == nil:
		case *matcher.Name == "cluster":
			m.Cluster = *matcher.Value
		default:
			m.Labels[*matcher.Name] = *matcher.Value
		}
	}
	return m, true
}

// silenceUntil sets a silence. Alertmanager moves a start in the past to its own present. So the silence is in effect at once, also if its
// clock is behind ours.
func (p *peer) silenceUntil(ctx context.Context, s models.Silence, end time.Time) *Error {
	s.StartsAt, s.EndsAt = new(strfmt.DateTime(time.Now().Add(-time.Hour))), new(strfmt.DateTime(end))
	return p.request(ctx, func(ctx context.Context, client *http.Client) error {
		params := silence.NewPostSilencesParamsWithContext(ctx).WithHTTPClient(client)
		_, err := p.silence.PostSilences(params.WithSilence(&models.PostableSilence{Silence: s}))
		return err
	})
}

// expire ends the silence with Alertmanager's ID.
func (p *peer) expire(ctx context.Context, id string) *Error {
	return p.request(ctx, func(ctx context.Context, client *http.Client) error {
		_, err := p.silence.DeleteSilence(silence.NewDeleteSilenceParamsWithContext(ctx).WithHTTPClient(client).WithSilenceID(strfmt.UUID(id)))
		return err
	})
}
