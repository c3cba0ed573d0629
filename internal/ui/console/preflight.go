package console

import (
	"fmt"
	"net/http"

	"github.com/hypervigil/hypervigil/internal/reporting/overview"
	"github.com/hypervigil/hypervigil/internal/setup/preflight"
)

type preflightPage struct {
	frame
	preflight.Status
}

// addPreflight adds the page and the API of preflight.
func (c *console) addPreflight(mux *http.ServeMux) {
	mux.HandleFunc("GET /preflight", func(w http.ResponseWriter, r *http.Request) {
		s := c.Preflight.Status()
		c.render(w, http.StatusOK, "preflight.html", preflightPage{c.frame(r, "preflight", preflightHeadline(s)), s})
	})
	mux.HandleFunc("POST /preflight", func(w http.ResponseWriter, r *http.Request) {
		c.Preflight.Start() // if it is running already, the page shows that
		http.Redirect(w, r, "/preflight", http.StatusSeeOther)
	})
	mux.HandleFunc("GET /api/v1/preflight", func(w http.ResponseWriter, _ *http.Request) { answer(w, http.StatusOK, c.Preflight.Status()) })
	mux.HandleFunc("POST /api/v1/preflight", func(w http.ResponseWriter, _ *http.Request) {
		if !c.Preflight.Start() {
			refuse(w, http.StatusConflict, "preflight is running already; GET /api/v1/preflight shows its result")
			return
		}
		answer(w, http.StatusAccepted, c.Preflight.Status())
	})
}

// preflightHeadline says in a sentence what preflight found.
func preflightHeadline(s preflight.Status) overview.Headline {
	h := overview.Headline{State: overview.Unknown, Title: "Preflight has not run yet", Text: "It checks whether everything can be monitored and recovered, and changes nothing."}
	if r := s.Report; r != nil {
		h.State, h.Title, h.Text = overview.Healthy, "No problems found", "The check began at "+r.At.UTC().Format("2006-01-02 15:04:05 MST")+"."
		if n := len(r.Findings); n > 0 {
			h.State, h.Title = overview.Degraded, fmt.Sprintf("Problems found: %d", n)
		} else if len(r.Unchecked) > 0 {
			h.State, h.Title = overview.Unknown, "No problems found, but not everything was checked"
		}
	}
	switch {
	case !s.RunningSince.IsZero():
		h.State, h.Title = overview.Acting, "Preflight is running"
		h.Text = "It began at " + s.RunningSince.UTC().Format("15:04:05 MST") + ". A run takes up to two minutes. The first one waits for the end of the hold-off."
	case s.Error != "":
		h.Text = "The last run failed: " + s.Error
	}
	return h
}
