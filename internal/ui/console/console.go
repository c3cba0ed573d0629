// Package console is the receiver's web interface: the JSON API, the pages, metrics and health. It shows the driver's
// newest state and passes what operators send (pauses, acknowledgements, approvals) to the driver as events. It decides
// nothing, and package overview judges what it shows. It serves the listener that exporter-toolkit protects, and rejects
// forms from other sites.
package console

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/go-kit/log"
	"github.com/go-kit/log/level"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"golang.org/x/time/rate"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/reload"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/history"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
	"github.com/hypervigil/hypervigil/internal/setup/installation"
	"github.com/hypervigil/hypervigil/internal/setup/preflight"
)

// Options are what a console needs; Alerts, History, Recording, Preflight, Silences, Muting, Leader, Hosts, URL and Grafana may be missing.
type Options struct {
	State func() *incident.State // the newest state, which is never changed
	// Alerts returns the firing alerts; nil if they were not read yet.
	Alerts func() *overview.Alerts
	// Process returns what the program knows about itself. Retry lets the next login send a rejected password once, unless that could lock
	// its account. Both may be missing.
	Process func() overview.Process
	Retry   func(credential string) bool
	// Take gives an event to the driver and returns once it is in effect, or an error by the context's deadline.
	Take     func(context.Context, incident.Event) error
	Reload   func() error                        // reloads the configuration, all or nothing
	Approver func(*http.Request) (string, error) // the approver who sent a request, by token or certificate (G23)
	// Config returns the configuration of the last reload, which State has only some time later. It may be missing.
	Config func() *config.Config
	// Reloaded returns what the last successful reload did. It may be missing.
	Reloaded func() reload.Result
	// Trusted reports whether a request comes from the receiver's own machine, or from someone whom the web listener has verified. They may
	// end a pause and allow recovery again if there are no approvers. Nil: nobody may.
	Trusted func(*http.Request) bool
	Denied  func() // counts a rejected approval
	// List reads the ledger; see ledger.Store.
	List func(ctx context.Context, prefix string, fn func(key string, value []byte) error) error
	// History returns a book of the availability history with at least that period. It shows only what is on disk. Nil: there is none.
	History func(ctx context.Context, from, to time.Time) (*history.Book, error)
	// Recording writes the recorded steps, as lines of JSON, from the last checkpoint before a time on. Nil if nothing is
	// recorded.
	Recording func(ctx context.Context, since time.Time, w io.Writer) error
	// Preflight keeps the newest report of preflight. Nil if the receiver does not run it.
	Preflight *preflight.Runner
	// Silences are those in Alertmanager. Nil: the console has no page for them.
	Silences Silences
	// Muting mutes the pages during a maintenance. Nil: the console has no maintenance.
	Muting Muting
	// Leader returns the receiver that leads, or the zero Leader if none does. HandOver lets another one lead, and records who wanted that.
	Leader   func(context.Context) (Leader, error)
	HandOver func(ctx context.Context, by string) error
	Gatherer prometheus.Gatherer
	Logger   log.Logger
	// Hosts are the names under which the listener accepts write requests, besides addresses and localhost. Case does not
	// matter.
	Hosts []string
	// URL is the console's address for people, and Grafana that of Grafana; both may be empty.
	URL, Grafana string
	// Installation completes the commands on the pages. The console adds the token if there are approvers.
	Installation installation.Installation
}

func (o Options) validate() error {
	switch {
	case o.State == nil, o.Take == nil, o.Reload == nil, o.List == nil,
		o.Approver == nil, o.Denied == nil, o.Gatherer == nil, o.Logger == nil:
		return errors.New("console: an option is missing")
	}
	return nil
}

// submitTimeout is how long an operator's request may take to be in effect: written to disk, and part of the state.
const submitTimeout = 5 * time.Second

type console struct {
	Options
	sessions  *sessions
	guests    *rate.Limiter // for writes of people who are not signed in
	denials   *rate.Limiter // for log lines about denied requests
	charting  chan struct{} // full while charts are read
	replaying chan struct{} // full while the recording is sent
}

func newConsole(o Options) *console {
	return &console{
		Options: o, sessions: &sessions{byCookie: map[string]session{}}, charting: make(chan struct{}, 1), replaying: make(chan struct{}, 1),
		guests: rate.NewLimiter(1, guestBurst), denials: rate.NewLimiter(1, guestBurst),
	}
}

// New returns the handler of the web listener.
func New(o Options) (*Handler, error) {
	if err := o.validate(); err != nil {
		return nil, err
	}
	c := newConsole(o)
	c.Approver = c.sessions.accept(o.Approver)
	mux := http.NewServeMux()
	c.addPages(mux)
	c.addManual(mux)
	c.addAPI(mux)
	c.addRetry(mux)
	if o.Preflight != nil {
		c.addPreflight(mux)
	}
	if o.Silences != nil {
		c.addSilences(mux)
	}
	if o.Muting != nil {
		c.addMaintenance(mux)
	}
	if o.Leader != nil {
		mux.HandleFunc("GET /api/v1/leader", c.leader)
		mux.HandleFunc("POST /api/v1/leader/hand-over", c.handOverLead)
	}
	mux.HandleFunc("GET /-/healthy", healthy)
	mux.HandleFunc("GET /-/ready", c.ready)
	mux.HandleFunc("POST /-/reload", c.reload)
	mux.HandleFunc("PUT /-/reload", c.reload)
	mux.Handle("GET /metrics", promhttp.HandlerFor(o.Gatherer, promhttp.HandlerOpts{}))
	return &Handler{Handler: c.protect(c.announceApprovers(mux)), console: c}, nil
}

// addPages adds the pages and the forms that every console has.
func (c *console) addPages(mux *http.ServeMux) {
	mux.HandleFunc("GET /{$}", c.overview)
	mux.HandleFunc("GET /incidents", c.incidentsPage)
	mux.HandleFunc("GET /incidents/{id}", c.incidentPage)
	mux.HandleFunc("GET /vms/{cluster}/{vm}", c.vmPage)
	mux.HandleFunc("GET /vms/{cluster}/{vm}/charts", c.vmCharts)
	mux.HandleFunc("GET /nodes/{cluster}/{node}", c.nodePage)
	mux.HandleFunc("GET /nodes/{cluster}/{node}/charts", c.nodeCharts)
	mux.HandleFunc("GET /reports", c.reportsPage)
	mux.HandleFunc("GET /login", c.account)
	mux.HandleFunc("POST /login", c.signIn)
	mux.HandleFunc("POST /logout", c.signOut)
	mux.HandleFunc("POST /ui/incidents/{id}", c.form("decision", c.decide))
	mux.HandleFunc("POST /ui/pauses", c.form("pause", c.pauseForm))
	mux.HandleFunc("POST /ui/pauses/{id}/end", c.form("end of a pause", c.resumeForm))
	mux.HandleFunc("POST /ui/vms/{cluster}/{vm}", c.form("action by hand", c.startForm))
}

// addAPI adds the part of the API that every console has.
func (c *console) addAPI(mux *http.ServeMux) {
	mux.HandleFunc("GET /api/v1/overview", func(w http.ResponseWriter, _ *http.Request) {
		answer(w, http.StatusOK, c.view())
	})
	mux.HandleFunc("GET /api/v1/incidents", c.incidents)
	mux.HandleFunc("GET /api/v1/incidents/{id}", c.incident)
	mux.HandleFunc("GET /api/v1/incidents/{id}/evidence", c.evidence)
	mux.HandleFunc("POST /api/v1/incidents/{id}/ack", c.ack)
	mux.HandleFunc("POST /api/v1/incidents/{id}/approve", c.approve)
	mux.HandleFunc("POST /api/v1/incidents/{id}/reject", c.reject)
	mux.HandleFunc("POST /api/v1/incidents/{id}/takeover", c.takeOver)
	mux.HandleFunc("POST /api/v1/incidents/{id}/handback", c.handBack)
	mux.HandleFunc("GET /api/v1/vms/{cluster}/{vm}/actions", c.actions)
	mux.HandleFunc("POST /api/v1/vms/{cluster}/{vm}/actions", c.act)
	mux.HandleFunc("GET /api/v1/audit", c.audit)
	mux.HandleFunc("GET /api/v1/report", c.reportFile)
	mux.HandleFunc("GET /api/v1/replay", c.replay)
	mux.HandleFunc("GET /api/v1/rescues", c.readiness)
	mux.HandleFunc("GET /api/v1/pauses", c.pauses)
	mux.HandleFunc("POST /api/v1/pauses", c.pause)
	mux.HandleFunc("DELETE /api/v1/pauses/{id}", c.resume)
	mux.HandleFunc("POST /api/v1/profile", c.profile)
}

// requireOwnHost rejects write requests under a name that is not ours. An attacker's page can have its own name resolve to a loopback
// address and so lead a browser on this machine here (DNS rebinding). The browser then sends the page's name, and the
// cross-origin check sees only one origin. Behind the sign-in any name will do, because such a page has no session.
func (c *console) requireOwnHost(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !onlyReads(r) && !IsGated(r) && !c.isOwnHost(r.Host) {
			refuse(w, http.StatusMisdirectedRequest, "%q is not a name of this console; use its IP address, or set --web.external-url",
				r.Host)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// isOwnHost reports whether a Host header has an IP address, localhost, or one of Options.Hosts.
func (c *console) isOwnHost(host string) bool {
	if h, _, err := net.SplitHostPort(host); err == nil {
		host = h
	}
	host = strings.Trim(host, "[]")
	if _, err := netip.ParseAddr(host); err == nil || strings.EqualFold(host, "localhost") {
		return true
	}
	return slices.ContainsFunc(c.Hosts, func(h string) bool { return strings.EqualFold(h, host) })
}

func (c *console) ready(w http.ResponseWriter, _ *http.Request) {
	if missing := c.State().Ready(time.Now()); len(missing) > 0 {
		w.WriteHeader(http.StatusServiceUnavailable)
		fmt.Fprintln(w, "not ready:")
		for _, m := range missing {
			fmt.Fprintln(w, "-", m)
		}
		return
	}
	fmt.Fprintln(w, "ready")
}

func (c *console) reload(w http.ResponseWriter, r *http.Request) {
	wantsResult := r.Header.Get("Accept") == reload.ResultType
	if err := c.Reload(); err != nil {
		level.Error(c.Logger).Log("msg", "configuration not reloaded, old one stays in use", "err", err)
		if wantsResult {
			answer(w, http.StatusInternalServerError, reload.Result{Refused: err.Error()})
			return
		}
		refuse(w, http.StatusInternalServerError, "configuration not reloaded, the old one stays in use: %v", err)
		return
	}
	var result reload.Result
	if c.Reloaded != nil {
		result = c.Reloaded()
	}
	if wantsResult {
		answer(w, http.StatusOK, result)
		return
	}
	fmt.Fprintln(w, "reloaded")
	for _, note := range result.Notes {
		fmt.Fprintln(w, note)
	}
}

// decode reads a JSON body strictly. If the body is not valid, it answers the request and returns false.
func decode(w http.ResponseWriter, r *http.Request, into any) bool {
	d := json.NewDecoder(r.Body)
	d.DisallowUnknownFields()
	if err := d.Decode(into); err != nil {
		use := ""
		if strings.Contains(err.Error(), "unknown field") { // encoding/json has no type for this error
			use = "; use " + members(into)
		}
		refuse(w, http.StatusBadRequest, "invalid JSON body: %v%s", err, use)
		return false
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		refuse(w, http.StatusBadRequest, "there is more than one JSON value in the body")
		return false
	}
	return true
}

// members lists the JSON members of the struct that a pointer leads to.
func members(into any) string {
	var names []string
	for _, f := range reflect.VisibleFields(reflect.TypeOf(into).Elem()) {
		if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); !f.Anonymous { // the list has the fields of an embedded struct too
			names = append(names, name)
		}
	}
	return strings.Join(names, ", ")
}

func answer(w http.ResponseWriter, code int, v any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	_ = e.Encode(v) // an error means that the client has gone
}

func refuse(w http.ResponseWriter, code int, format string, args ...any) {
	answer(w, code, map[string]string{"error": fmt.Sprintf(format, args...)})
}
