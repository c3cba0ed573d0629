package standalone

import (
	"net/http"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/webguard"
)

// webhookPath is the receiver's webhook, which only the Alertmanager inside can reach.
const webhookPath = "/webhook"

// Web is the handler of the web listener: the console, and below it the other parts, which can only be read. docs/guides/security.md lists
// the routes.
func (p *Program) Web() http.Handler {
	return webguard.Below(p.options.URL, p.closeSideDoor(p.allRoutes()))
}

// allRoutes asks for no sign-in.
func (p *Program) allRoutes() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/", p.console())
	for route, handler := range p.routes() {
		mux.Handle(route, http.NewCrossOriginProtection().Handler(handler))
	}
	return webguard.RefuseEmbedding(mux)
}

// routes are those that the web listener has besides the console's.
func (p *Program) routes() map[string]http.Handler {
	routes := map[string]http.Handler{
		// A posted alert could forge the Watchdog. A silence holds recovery back, so it needs an approver and an audit entry.
		"POST " + config.AlertmanagerPath + "/api/v2/alerts":         refusal(http.StatusForbidden, onlyOwnAlerts),
		"POST " + config.AlertmanagerPath + "/api/v2/silences":       refusal(http.StatusForbidden, useSilences),
		"DELETE " + config.AlertmanagerPath + "/api/v2/silence/{id}": refusal(http.StatusForbidden, useSilences),
	}
	for _, path := range []string{"/probe", "/sd", "/stopped", "/metrics"} {
		routes["GET "+config.ExporterPath+path] = http.StripPrefix(config.ExporterPath, p.exporter.Handler())
	}
	api := webguard.LimitSize(webguard.LimitTime(limitFilters(p.alertmanagerAPI())))
	for _, path := range []string{"/api/v2/alerts", "/api/v2/alerts/groups", "/api/v2/silences", "/api/v2/status", "/metrics"} {
		routes["GET "+config.AlertmanagerPath+path] = http.StripPrefix(config.AlertmanagerPath, api)
	}
	for route := range p.alerting().webRoutes {
		routes[route] = p.ofAlerting(func(a *alerting) http.Handler { return a.webRoutes[route] })
	}
	return routes
}

const (
	onlyOwnAlerts = "only Hypervigil's own rules raise alerts here"
	useSilences   = `set and end silences in the console, or with "hypervigil silence"`
)

// innerHandler serves the parts to each other.
func (p *Program) innerHandler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", p.console())
	mux.Handle("GET "+config.ExporterPath+"/", http.StripPrefix(config.ExporterPath, p.exporter.Handler()))
	api := http.StripPrefix(config.AlertmanagerPath, p.alertmanagerAPI())
	mux.Handle(config.AlertmanagerPath+"/", api)
	mux.Handle("POST "+config.AlertmanagerPath+"/api/v2/silences", p.saveBeforeAnswer(api))
	mux.Handle("DELETE "+config.AlertmanagerPath+"/api/v2/silence/{id}", p.saveBeforeAnswer(api))
	for route := range p.alerting().innerRoutes {
		mux.Handle(route, p.ofAlerting(func(a *alerting) http.Handler { return a.innerRoutes[route] }))
	}
	if p.receiver == nil {
		mux.Handle(webhookPath, p.console()) // answers 503 with the reason
	} else {
		mux.Handle(webhookPath, p.receiver.InnerWebhook())
	}
	return mux
}

// console returns the receiver's web handler. Without a receiver, the handler refuses every request with the reason.
func (p *Program) console() http.Handler {
	if p.receiver == nil {
		return refusal(http.StatusServiceUnavailable, "recovery has not started, so nothing is recovered: "+p.receiverErr.Error())
	}
	return p.receiver.Web()
}

// saveBeforeAnswer answers a change of a silence only when it is on disk.
func (p *Program) saveBeforeAnswer(api http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		api.ServeHTTP(savingWriter{w, p.stateSaver}, r)
	})
}

// savingWriter saves the state before it writes the status of an answer. Alertmanager's API calls WriteHeader for every answer.
type savingWriter struct {
	http.ResponseWriter
	stateSaver *stateSaver
}

func (s savingWriter) WriteHeader(code int) {
	s.stateSaver.save() // the silence is in effect in any case, and a failure raises HypervigilDataNotWritten
	s.ResponseWriter.WriteHeader(code)
}

func refusal(code int, why string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { http.Error(w, why, code) })
}
