// Package console is the receiver's web interface: the JSON API, the pages, metrics and health. It shows the driver's
// newest state and passes what operators send (pauses, acknowledgements, approvals) to the driver as events; it decides
// nothing. It serves the listener that exporter-toolkit protects, and rejects forms from other sites.
package console

import (
	"cmp"
	"context"
	"crypto/rand"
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
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
	"github.com/hypervigil/hypervigil/internal/reporting/history"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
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
}

func (o Options) validate() error {
	if o.State == nil || o.Take == nil || o.Reload == nil || o.Approver == nil || o.Denied == nil || o.List == nil || o.Gatherer == nil ||
		o.Logger == nil {
		return errors.New("console: an option is missing")
	}
	return nil
}

// defaultPause is how long a pause lasts by default (G21).
const defaultPause = 4 * time.Hour

// takenTimeout is how long an operator's request may take to be in effect: written to disk, and part of the state.
const takenTimeout = 5 * time.Second

// maxBody limits the size of a request.
const maxBody = 64 << 10

type console struct {
	Options
	sessions *sessions
	guests   *rate.Limiter // for writes of people who are not signed in
	denials  *rate.Limiter // for log lines about denied requests
	charting chan struct{} // full while charts are read
}

func newConsole(o Options) *console {
	return &console{
		Options: o, sessions: &sessions{by: map[string]session{}}, charting: make(chan struct{}, 1),
		guests: rate.NewLimiter(1, guestBurst), denials: rate.NewLimiter(1, guestBurst),
	}
}

// New returns the handler of the web listener.
func New(o Options) (http.Handler, error) {
	if err := o.validate(); err != nil {
		return nil, err
	}
	c := newConsole(o)
	c.Approver = c.sessions.accept(o.Approver)
	mux := http.NewServeMux()
	mux.HandleFunc("GET /{$}", c.overview)
	mux.HandleFunc("GET /incidents", c.incidentsPage)
	mux.HandleFunc("GET /incidents/{id}", c.page)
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
	return c.named(http.NewCrossOriginProtection().Handler(mux)), nil
}

// named rejects write requests under a name that is not ours. An attacker's page can have its own name resolve to a loopback
// address and so lead a browser on this machine here (DNS rebinding). The browser then sends the page's name, and the
// cross-origin check sees only one origin.
func (c *console) named(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet && r.Method != http.MethodHead && !c.ours(r.Host) {
			refuse(w, http.StatusMisdirectedRequest, "%q is not a name of this receiver; use its IP address, or start it with --web.external-url",
				r.Host)
			return
		}
		next.ServeHTTP(w, r)
	})
}

func (c *console) ours(host string) bool {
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

func (c *console) reload(w http.ResponseWriter, _ *http.Request) {
	if err := c.Reload(); err != nil {
		refuse(w, http.StatusInternalServerError, "configuration not reloaded, the old one stays in use: %v", err)
		return
	}
	fmt.Fprintln(w, "reloaded")
}

// newestFirst lists the incidents, newest first.
func newestFirst(s *incident.State) []incident.Incident {
	all := slices.AppendSeq(make([]incident.Incident, 0, s.Incidents.Len()), s.Incidents.All())
	slices.SortFunc(all, func(a, b incident.Incident) int {
		if d := b.OpenedAt.Compare(a.OpenedAt); d != 0 {
			return d
		}
		return strings.Compare(a.ID, b.ID)
	})
	return all
}

// incidents lists them without their snapshots, which are large.
func (c *console) incidents(w http.ResponseWriter, _ *http.Request) {
	all := newestFirst(c.State())
	for n := range all {
		all[n].Snapshots = nil
	}
	answer(w, http.StatusOK, map[string]any{"incidents": all})
}

func (c *console) incident(w http.ResponseWriter, r *http.Request) {
	i, ok := c.State().Incidents.Get(r.PathValue("id"))
	if !ok {
		refuse(w, http.StatusNotFound, "incident %q not found; GET /api/v1/incidents lists them", r.PathValue("id"))
		return
	}
	answer(w, http.StatusOK, i)
}

func (c *console) ack(w http.ResponseWriter, r *http.Request) {
	var body struct {
		By   string `json:"by"`
		Note bool   `json:"note"`
		Text string `json:"text"` // for colleagues
	}
	if !decode(w, r, &body) {
		return
	}
	if body.By == "" {
		refuse(w, http.StatusBadRequest, `"by" is missing: your name`)
		return
	}
	if p := c.acknowledged(r, body.By, body.Text, body.Note); p != nil {
		refuse(w, p.code, "%s", p.text)
		return
	}
	w.WriteHeader(http.StatusNoContent)
}

// acknowledged accepts an acknowledgement by the API. After a failed action it allows recovery of the VM again, which needs an approver,
// unless it is only a note.
func (c *console) acknowledged(r *http.Request, by, text string, note bool) *problem {
	id := r.PathValue("id")
	i, ok := c.State().Incidents.Get(id)
	if !ok {
		return c.exists(id)
	}
	if i.Latches && !note {
		name, p := c.releaser(r, "acknowledgement of a failed action")
		if p != nil {
			return p
		}
		by = cmp.Or(name, by)
	}
	verified, p := c.guest(r, by, text)
	if p != nil {
		return p
	}
	return c.acknowledge(r.Context(), incident.Acknowledged{
		At: now(), Incident: id, By: by, Note: note, Text: text, Unverified: !verified, Attends: c.operates(r),
	})
}

func (c *console) acknowledge(ctx context.Context, e incident.Acknowledged) *problem {
	if p := c.exists(e.Incident); p != nil {
		return p
	}
	if p := c.settle(ctx, e, ""); p != nil {
		return p
	}
	level.Info(c.Logger).Log("msg", "incident acknowledged", "incident", e.Incident, "by", e.By, "verified", !e.Unverified)
	return nil
}

// exists reports a missing incident.
func (c *console) exists(id string) *problem {
	if _, ok := c.State().Incidents.Get(id); !ok {
		return problemf(http.StatusNotFound, "incident %q not found; GET /api/v1/incidents lists them", id)
	}
	return nil
}

func (c *console) pauses(w http.ResponseWriter, _ *http.Request) {
	list := []guard.Pause{}
	for _, p := range c.State().Pauses {
		list = append(list, p)
	}
	slices.SortFunc(list, func(a, b guard.Pause) int { return strings.Compare(a.ID, b.ID) })
	answer(w, http.StatusOK, map[string]any{"pauses": list})
}

// pauseRequest is a pause as an operator asks for it.
type pauseRequest struct {
	Cluster   string      `json:"cluster"`
	VM        string      `json:"vm"`
	Rung      remedy.Rung `json:"rung"`
	Owner     string      `json:"owner"`
	Reason    string      `json:"reason"`
	ExpiresIn string      `json:"expires_in"`
}

func (c *console) pause(w http.ResponseWriter, r *http.Request) {
	var body pauseRequest
	if !decode(w, r, &body) {
		return
	}
	verified, p := c.guest(r, body.Owner, body.Reason)
	if p == nil {
		var set guard.Pause
		if set, p = c.setPause(r.Context(), body, verified); p == nil {
			answer(w, http.StatusCreated, set)
			return
		}
	}
	refuse(w, p.code, "%s", p.text)
}

// setPause sets a pause. Its scope must exist: an operator would rely on a pause that matches nothing.
func (c *console) setPause(ctx context.Context, q pauseRequest, verified bool) (guard.Pause, *problem) {
	if q.Owner == "" || q.Reason == "" {
		return guard.Pause{}, problemf(http.StatusBadRequest, `"owner" and "reason" are required, so that others know about the pause`)
	}
	duration := defaultPause
	if q.ExpiresIn != "" {
		d, err := config.ParseDuration(q.ExpiresIn)
		if err != nil || d <= 0 {
			return guard.Pause{}, problemf(http.StatusBadRequest, `"expires_in": %q is not a positive duration such as 90m or 4h`, q.ExpiresIn)
		}
		duration = d
	}
	switch {
	case duration > longestPause:
		return guard.Pause{}, problemf(http.StatusBadRequest, `"expires_in": %q is too long; use at most %s, or set mode: observe in hypervigil.yml`,
			q.ExpiresIn, display.Duration(longestPause))
	case len(c.State().Pauses) >= maxPauses:
		return guard.Pause{}, problemf(http.StatusConflict, "there are %d pauses already; end some of them, or pause a whole cluster", maxPauses)
	}
	if err := scope(c.State(), q.Cluster, q.VM, q.Rung); err != nil {
		return guard.Pause{}, problemf(http.StatusBadRequest, "%v", err)
	}
	at := time.Now()
	p := guard.Pause{
		ID: rand.Text()[:8], Cluster: q.Cluster, VM: q.VM, Rung: q.Rung, Owner: q.Owner, Unverified: !verified, Reason: q.Reason, Since: at.UTC(), Expires: at.Add(duration).UTC(),
	}
	return p, c.settle(ctx, incident.PauseSet{At: incident.At(at), Pause: p}, "")
}

func scope(s *incident.State, cluster, vm string, rung remedy.Rung) error {
	if cluster != "" {
		if _, ok := s.Clusters[cluster]; !ok {
			return fmt.Errorf(`"cluster": %q is not in the inventory`, cluster)
		}
	}
	if vm != "" {
		if cluster == "" {
			return errors.New(`"vm" requires "cluster"`)
		}
		if _, ok := s.VMs.Get(evidence.VM{Cluster: cluster, Name: vm}); !ok {
			return fmt.Errorf(`"vm": %q is not in the inventory of cluster %q`, vm, cluster)
		}
	}
	if _, ok := remedy.SpecOf(rung); rung != "" && !ok {
		return fmt.Errorf(`"rung": unknown action %q; use one of %s`, rung, strings.Join(config.Rungs(), ", "))
	}
	return nil
}

func (c *console) resume(w http.ResponseWriter, r *http.Request) {
	by, p := c.releaser(r, "end of a pause")
	if p == nil {
		p = c.endPause(r.Context(), r.PathValue("id"), by)
	}
	if p != nil {
		refuse(w, p.code, "%s", p.text)
		return
	}
	w.WriteHeader(http.StatusNoContent)
}

func (c *console) endPause(ctx context.Context, id, by string) *problem {
	p, ok := c.State().Pauses[id]
	if !ok {
		return problemf(http.StatusNotFound, "pause %q not found; GET /api/v1/pauses lists them", id)
	}
	at := time.Now()
	p.Expires = at.UTC()
	return c.settle(ctx, incident.PauseSet{At: incident.At(at), Pause: p, EndedBy: by}, "")
}

// decode reads a JSON body strictly.
func decode(w http.ResponseWriter, r *http.Request, into any) bool {
	d := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxBody))
	d.DisallowUnknownFields()
	if err := d.Decode(into); err != nil {
		use := ""
		if strings.Contains(err.Error(), "unknown field") {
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
		names = append(names, f.Tag.Get("json"))
	}
	return strings.Join(names, ", ")
}

func answer(w http.ResponseWriter, code int, v any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	_ = e.Encode(v) // nobody is listening any more
}

func refuse(w http.ResponseWriter, code int, format string, args ...any) {
	answer(w, code, map[string]string{"error": fmt.Sprintf(format, args...)})
}
