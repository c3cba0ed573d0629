package console

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/go-kit/log/level"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// Leader is the receiver that decides and acts. The others store alerts for it.
type Leader struct {
	Name  string    `json:"name"`
	URL   string    `json:"url,omitempty"` // of its console
	Since time.Time `json:"since,omitzero"`
	// Here is set if it is the receiver that answers, and Alone if its ledger is a file, so that no other one can lead.
	Here  bool `json:"here,omitempty"`
	Alone bool `json:"alone,omitempty"`
}

// leaderTimeout limits a question to etcd, so that a page appears without it as well.
const leaderTimeout = time.Second

// Standby returns the handler of the web listener while this receiver does not lead. It says who does. Of the options it needs Leader,
// Reload, Gatherer, Logger and Hosts.
func Standby(o Options) http.Handler {
	o.Approver = func(*http.Request) (string, error) { return "", errors.New("this receiver stands by") }
	c := newConsole(o)
	mux := http.NewServeMux()
	mux.HandleFunc("/", c.standbyPage)
	mux.HandleFunc("/api/", c.elsewhere)
	mux.HandleFunc("GET /api/v1/leader", c.leader)
	mux.HandleFunc("GET /-/healthy", healthy)
	mux.HandleFunc("GET /-/ready", func(w http.ResponseWriter, r *http.Request) {
		_, text := c.whoLeads(r)
		http.Error(w, "not ready:\n- "+text, http.StatusServiceUnavailable)
	})
	mux.HandleFunc("POST /-/reload", c.reload)
	mux.HandleFunc("PUT /-/reload", c.reload)
	mux.Handle("GET /metrics", promhttp.HandlerFor(o.Gatherer, promhttp.HandlerOpts{}))
	return c.named(http.NewCrossOriginProtection().Handler(mux))
}

func healthy(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "healthy") }

// whoLeads returns the leader, and a sentence for operators without its full stop.
func (c *console) whoLeads(r *http.Request) (Leader, string) {
	ctx, cancel := context.WithTimeout(r.Context(), leaderTimeout)
	defer cancel()
	l, err := c.Leader(ctx)
	switch {
	case err != nil:
		return l, "this receiver stands by, and cannot see who leads: " + err.Error()
	case l.Name == "":
		return l, "no receiver leads at the moment; one of them takes over within seconds if etcd has a quorum"
	}
	return l, fmt.Sprintf("this receiver stands by; %s has been the leader since %s", l.Name, l.Since.UTC().Format("2006-01-02 15:04:05 UTC"))
}

// standbyPage answers with an error status. Otherwise a page that was open while this receiver led would count as up to date.
func (c *console) standbyPage(w http.ResponseWriter, r *http.Request) {
	l, text := c.whoLeads(r)
	p := messagePage{frame: c.frame(r, "", overview.Headline{Title: "Standby", State: overview.Waiting}), Text: sentence(text), Back: "/", Button: "Try again"}
	if l.URL != "" {
		p.Back, p.Button = l.URL, "Open "+l.Name
	}
	refreshed(w, r)
	c.render(w, http.StatusServiceUnavailable, "message.html", p)
}

// elsewhere declines a request that only the leader can answer. Nothing was done, so that a client can send it to the leader.
func (c *console) elsewhere(w http.ResponseWriter, r *http.Request) {
	l, text := c.whoLeads(r)
	if l.URL != "" {
		text += "; ask " + l.URL
	}
	answer(w, http.StatusServiceUnavailable, map[string]any{"error": text, "leader": l})
}

func (c *console) leader(w http.ResponseWriter, r *http.Request) {
	l, text := c.whoLeads(r)
	if l.Name == "" {
		refuse(w, http.StatusServiceUnavailable, "%s", text)
		return
	}
	answer(w, http.StatusOK, l)
}

// oneOfSeveral returns the leader for a page; nil if there is only one receiver.
func (c *console) oneOfSeveral(r *http.Request) *Leader {
	if c.Leader == nil {
		return nil
	}
	if l, _ := c.whoLeads(r); l.Name != "" && !l.Alone {
		return &l
	}
	return nil
}

// handOverLead lets another receiver lead, but not in the middle of an action.
func (c *console) handOverLead(w http.ResponseWriter, r *http.Request) {
	by, p := c.operator(r, "hand-over")
	if p != nil {
		refuse(w, p.code, "%s", p.text)
		return
	}
	for i := range c.State().Incidents.Open() {
		if i.Phase == incident.Acting {
			refuse(w, http.StatusConflict, "an action on %s is in progress (incident %s); try again when it has ended", i.VM, i.ID)
			return
		}
	}
	ctx, cancel := context.WithTimeout(r.Context(), takenTimeout)
	defer cancel()
	if err := c.HandOver(ctx, by); err != nil {
		refuse(w, http.StatusConflict, "%v", err)
		return
	}
	level.Info(c.Logger).Log("msg", "leadership handed over", "by", by)
	w.WriteHeader(http.StatusNoContent)
}
