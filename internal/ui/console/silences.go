package console

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/hypervigil/hypervigil/internal/alerting/alertmanager"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
	"github.com/hypervigil/hypervigil/rules"
)

// A silence mutes pages, and holds back the recovery that its alerts would start (G7). So only an approver may set or end one, and the
// audit record gets the entry before Alertmanager gets the request.

// Silences are those in Alertmanager.
type Silences interface {
	Silences(context.Context) ([]alertmanager.Silence, error)
	Silence(context.Context, alertmanager.Silence) error
	EndSilence(ctx context.Context, id string) error
}

// silenceRequest is a silence as an operator asks for it.
type silenceRequest struct {
	Alert     string `json:"alert"`
	Cluster   string `json:"cluster"`
	VM        string `json:"vm"`
	Reason    string `json:"reason"`
	ExpiresIn string `json:"expires_in"`
}

type silencesPage struct {
	frame
	List   []alertmanager.Silence
	Alerts []string // to choose from
	Chosen silenceRequest
}

// addSilences adds the page and the API of silences.
func (c *console) addSilences(mux *http.ServeMux) {
	mux.HandleFunc("GET /silences", c.silencesPage)
	mux.HandleFunc("POST /ui/silences", c.form("silence", c.silenceForm))
	mux.HandleFunc("POST /ui/silences/{id}/end", c.form("end of a silence", func(r *http.Request, by string) (string, *problem) {
		return "/silences", c.endSilence(r.Context(), r.PathValue("id"), by)
	}))
	mux.HandleFunc("GET /api/v1/silences", func(w http.ResponseWriter, r *http.Request) {
		list, p := c.silences(r.Context())
		if p != nil {
			refuse(w, p.code, "%s", p.text)
			return
		}
		answer(w, http.StatusOK, map[string]any{"silences": list})
	})
	mux.HandleFunc("POST /api/v1/silences", c.silence)
	mux.HandleFunc("DELETE /api/v1/silences/{id}", func(w http.ResponseWriter, r *http.Request) {
		by, p := c.operator(r, "end of a silence")
		if p == nil {
			p = c.endSilence(r.Context(), r.PathValue("id"), by)
		}
		if p != nil {
			refuse(w, p.code, "%s", p.text)
			return
		}
		w.WriteHeader(http.StatusNoContent)
	})
}

func (c *console) silences(ctx context.Context) ([]alertmanager.Silence, *problem) {
	list, err := c.Silences.Silences(ctx)
	if err != nil {
		return nil, problemf(http.StatusBadGateway, "read the silences: %v", err)
	}
	return append([]alertmanager.Silence{}, list...), nil
}

func (c *console) silencesPage(w http.ResponseWriter, r *http.Request) {
	list, p := c.silences(r.Context())
	h := overview.Headline{
		Title: "Nothing is silenced",
		Text:  "Nobody is notified of a silenced alert, and it starts no recovery. This page lists only silences that were set through Hypervigil.",
	}
	switch {
	case p != nil:
		h.State, h.Title, h.Text = overview.Unknown, "Alertmanager does not answer", sentence(p.text)
	case len(list) > 0:
		h.Title = display.Plural(len(list), "silence")
	}
	q := r.URL.Query()
	page := silencesPage{
		frame: c.frame(r, "silences", h), List: list, Alerts: rules.AlertNames(),
		Chosen: silenceRequest{Alert: q.Get("alert"), Cluster: q.Get("cluster"), VM: q.Get("vm")},
	}
	for _, cl := range c.State().Config.Clusters {
		page.Scopes = append(page.Scopes, cl.Name)
	}
	c.render(w, http.StatusOK, "silences.html", page)
}

func (c *console) silenceForm(r *http.Request, by string) (string, *problem) {
	f := r.PostForm
	_, p := c.setSilence(r.Context(), by, silenceRequest{
		Alert: f.Get("alert"), Cluster: f.Get("cluster"), VM: strings.TrimSpace(f.Get("vm")), Reason: f.Get("reason"), ExpiresIn: f.Get("expires_in"),
	})
	return "/silences", p
}

func (c *console) silence(w http.ResponseWriter, r *http.Request) {
	by, p := c.operator(r, "silence")
	if p == nil {
		var body silenceRequest
		if !decode(w, r, &body) {
			return
		}
		var set alertmanager.Silence
		if set, p = c.setSilence(r.Context(), by, body); p == nil {
			answer(w, http.StatusCreated, set)
			return
		}
	}
	refuse(w, p.code, "%s", p.text)
}

// checkSilence refuses what matches nothing, because an operator would rely on it.
func (c *console) checkSilence(q silenceRequest) (time.Duration, *problem) {
	duration, err := config.ParseDuration(cmp.Or(q.ExpiresIn, defaultPause.String()))
	switch {
	case q.Alert == "" && q.Cluster == "" && q.VM == "":
		return 0, problemf(http.StatusBadRequest, "name an alert, a cluster or a VM; a silence for everything would hide every fault")
	case q.Alert != "" && !slices.Contains(rules.AlertNames(), q.Alert):
		return 0, problemf(http.StatusBadRequest, `"alert": %q is not an alert of Hypervigil; use a name such as SQLServerDown`, display.Cut(q.Alert, 80))
	case q.Alert == "Watchdog":
		return 0, problemf(http.StatusBadRequest, `"alert": Watchdog shows that alerts arrive, and pages nobody; to stop actions, pause recovery`)
	case q.Reason == "" || utf8.RuneCountInString(q.Reason) > maxReason:
		return 0, problemf(http.StatusBadRequest, `"reason" is required, so that others know about the silence; use at most %d characters`, maxReason)
	case err != nil || duration < time.Minute || duration > longestPause:
		return 0, problemf(http.StatusBadRequest, `"expires_in": %q is not allowed; use a duration from 1m to 366d, such as 4h`, q.ExpiresIn)
	}
	if err := scope(c.State(), q.Cluster, q.VM, ""); err != nil {
		return 0, problemf(http.StatusBadRequest, "%v", err)
	}
	return duration, nil
}

func (c *console) setSilence(ctx context.Context, by string, q silenceRequest) (alertmanager.Silence, *problem) {
	q.Reason = strings.TrimSpace(q.Reason)
	duration, p := c.checkSilence(q)
	if p != nil {
		return alertmanager.Silence{}, p
	}
	s := alertmanager.Silence{
		Alert: q.Alert, Cluster: q.Cluster, VM: q.VM, By: by, Reason: q.Reason, Expires: time.Now().Add(duration),
	}.Identified()
	return s, c.changeSilence(ctx, incident.SilenceSet, s, by, func(ctx context.Context) error { return c.Silences.Silence(ctx, s) })
}

func (c *console) endSilence(ctx context.Context, id, by string) *problem {
	list, p := c.silences(ctx)
	if p != nil {
		return p
	}
	n := slices.IndexFunc(list, func(s alertmanager.Silence) bool { return strings.EqualFold(s.ID, id) })
	if n < 0 {
		return problemf(http.StatusNotFound, "silence %q not found; it may have expired", display.Cut(id, 40))
	}
	s := list[n]
	return c.changeSilence(ctx, incident.SilenceEnded, s, by, func(ctx context.Context) error { return c.Silences.EndSilence(ctx, s.ID) })
}

// changeSilence writes the audit entry, and then sends the change. A failure gets an entry of its own.
func (c *console) changeSilence(ctx context.Context, change incident.SilenceChange, s alertmanager.Silence, by string,
	send func(context.Context) error,
) *problem {
	ctx = context.WithoutCancel(ctx) // an operator who leaves must not separate the entry from the change; each step has a timeout
	e := incident.SilenceChanged{
		At: now(), Change: change, By: by, Cluster: s.Cluster, VM: s.VM,
		Detail: fmt.Sprintf("%s, %s, until %s: %s", s.ID, s.Scope(), s.Expires.Format(time.RFC3339), s.Reason),
	}
	if p := c.settle(ctx, e, ""); p != nil {
		return p
	}
	err := send(ctx)
	if err == nil {
		return nil
	}
	e.At, e.Change, e.Detail = now(), incident.SilenceFailed, s.ID+": "+display.Cut(err.Error(), maxReason)
	_ = c.settle(ctx, e, "") // the operator needs to know the first failure
	return problemf(http.StatusBadGateway, "not every Alertmanager has taken the change: %v", err)
}
