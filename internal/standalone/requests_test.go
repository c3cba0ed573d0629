//go:build !race

package standalone

import (
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/test/support/quiet"
	"github.com/hypervigil/hypervigil/internal/test/support/requesttest"
)

func TestNoRandomRequestCostsTooMuch(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for some seconds")
	}
	sendRandomRequests(t, requesttest.Reader.Run)
}

func TestNoRandomRequestTakesTooLong(t *testing.T) {
	quiet.Need(t)
	sendRandomRequests(t, func(r requesttest.Reader, t *testing.T) {
		r.Timed = true
		r.Run(t)
	})
}

// sendRandomRequests leaves the query API to the package prometheus, and a large state to the package console.
func sendRandomRequests(t *testing.T, run func(requesttest.Reader, *testing.T)) {
	send := func(name string, r requesttest.Reader) { t.Run(name, func(t *testing.T) { run(r, t) }) }
	_, file := newLab(t, "")
	p := start(t, file)
	until(t, "an alert fires", func() bool { return p.shows("/alertmanager/api/v2/alerts", "Watchdog") })
	valid := map[string]string{
		"cluster": "hv-lab", "vm": "SQL01", "node": "HV1", "id": "none", "name": "none", "alert": "Watchdog", "file": "metrics.md",
		"module": "guest", "target": "hv-lab/SQL01",
	}
	below := func(prefix string) []string {
		return slices.DeleteFunc(slices.Sorted(maps.Keys(p.routes())), func(route string) bool { return !strings.Contains(route, prefix) })
	}
	// After five reloads, each one waits for 3 s.
	pages := slices.DeleteFunc(requesttest.Routes(t, "../ui/console"), func(route string) bool { return strings.HasSuffix(route, "/-/reload") })

	send("console", requesttest.Reader{
		Handler: p.receiver.Web(), Routes: append(pages, "GET /runbooks/{alert}", "GET /manual/{file...}"), Valid: valid, Requests: 20,
		Parameters: append(requesttest.Parameters(t, "../ui/console"), "without", "label.job"),
	})
	send("exporter", requesttest.Reader{
		Handler: http.StripPrefix(config.ExporterPath, p.exporter.Handler()), Routes: append(below(config.ExporterPath), "GET /exporter/"),
		Parameters: requesttest.Parameters(t, "../../exporter"), Valid: valid, Requests: 20,
	})
	send("alertmanager", requesttest.Reader{
		Handler: p.Web(), Routes: below(config.AlertmanagerPath), Valid: valid, Requests: 150,
		Parameters: []string{"filter", "receiver", "receiver_matchers", "active"},
	})
	t.Run("usual filters", func(t *testing.T) {
		for _, filter := range []string{`alertname=~"W[a-z]{2,20}"`, `vm!~"` + strings.Repeat("SQL001|", 500) + `x"`, `job!="a{1000}{1000}"`} {
			if !p.shows("/alertmanager/api/v2/alerts?filter="+url.QueryEscape(filter), "Watchdog") {
				t.Errorf("%.50s finds no Watchdog", filter)
			}
		}
	})
}
