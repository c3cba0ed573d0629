package console_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	promconfig "github.com/prometheus/common/config"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// usePrometheus gives the browser's console a Prometheus, a node, and a SQL Server in its VM.
func (b *browser) usePrometheus(h http.HandlerFunc) *httptest.Server {
	server := httptest.NewServer(h)
	b.t.Cleanup(server.Close)
	s := b.state.Load()
	s.Config.Receiver.Prometheus = &config.Alertmanager{URL: server.URL, HTTP: promconfig.DefaultHTTPClientConfig}
	if cl := s.Config.Clusters[0]; cl.Nodes == nil {
		cl.Nodes, cl.VirtualMachines[0].SQLServers = []*config.Node{{Name: "HV1"}, {Name: "HV2"}}, []*config.SQLServer{{Instance: "MSSQLSERVER"}}
		known := s.Clusters[cl.Name]
		known.Owners = map[string][]guard.Ownership{"SQL01": {{Node: "HV1", Since: time.Now().Add(-40 * 24 * time.Hour)}}}
		s.Clusters[cl.Name] = known
	}
	return server
}

// falling answers each query with one series that falls, and has a text in all its labels.
func falling(text string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		number := func(name string) float64 { v, _ := strconv.ParseFloat(r.FormValue(name), 64); return v }
		series := map[string]any{
			"metric": map[string]string{"sql_instance": text, "volume": text, "database": text, "version": text, "edition": text},
			"value":  []any{number("time"), "20"},
		}
		var values [][]any
		for at := number("start"); at > 0 && at <= number("end"); at += number("step") {
			values = append(values, []any{at, fmt.Sprint(20 + (number("end")-at)/86400)})
		}
		series["values"] = values
		_ = json.NewEncoder(w).Encode(map[string]any{"data": map[string]any{"result": []any{series}}})
	}
}

// shows checks the status of a page, and texts that it must have. A text that begins with ! must be missing.
func (b *browser) shows(path string, code int, texts ...string) {
	b.t.Helper()
	w := b.send("GET", path, nil)
	_, page, _ := strings.Cut(w.Body.String(), "<body>")
	page, _, _ = strings.Cut(strings.ReplaceAll(page, "\u00a0", " "), "<script>\"use strict\"")
	if w.Code != code {
		b.t.Errorf("GET %s = %d, want %d", path, w.Code, code)
	}
	for _, text := range texts {
		if text, not := strings.CutPrefix(text, "!"); strings.Contains(page, text) == not {
			b.t.Errorf("GET %s has %q: %t, want %t\n%.6000s", path, text, not, !not, page)
		}
	}
}

func TestCharts(t *testing.T) {
	t.Parallel()
	b := newBrowser(t)
	b.usePrometheus(falling(`"><script>alert(1)</script>`))
	const vm = "/vms/hv-cl1/SQL01"
	b.shows(vm, 200, `data-charts="`+vm+`/charts"`, `<a href="/nodes/hv-cl1/HV1">HV1</a>`)
	b.shows(vm+"?range=30d", 200, `data-charts="`+vm+`/charts?range=30d"`)
	b.shows("/incidents/one", 200, `data-charts="`+vm+`/charts?around=2026-11-23T08:00:00Z"`)
	b.shows(vm+"/charts?range=7d", 200, "Last 7 days", "Login time", "Cache hit ratio", "Oldest log backup", "A point covers 42 min",
		"Full in about 20 days, at the rate of the last 7 days", "&lt;script&gt;alert", "!<script>alert", "!ZgotmplZ", "!Charts are missing")
	b.shows(vm+"/charts?around=2020-11-23T08:00:00Z", 200, "The hour around", "23 Nov, 07:30", "08:30", "!Full in", "!Uptime", "!data-again")
	b.shows("/nodes/HV-CL1/hv1/charts", 200, "Charts of HV1", "WMI response time", "!Login time")
	b.shows(vm+"/charts?range=1y", 400, "use 1h, 24h, 7d or 30d")
	b.shows(vm+"/charts?around=noon", 400, "is not valid; use one such as")
	b.shows("/vms/hv-cl1/SQL09/charts", 404, "not in the inventory")
	b.shows("/nodes/hv-cl1/HV9/charts", 404, "not in the inventory")
}

func TestMissingChartsSayWhy(t *testing.T) {
	t.Parallel()
	b := newBrowser(t)
	const path = "/vms/hv-cl1/SQL01/charts"
	b.shows(path, 200, "Set receiver.prometheus in hypervigil.yml")
	b.usePrometheus(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusUnauthorized) })
	b.shows(path, 200, "Hypervigil cannot read from Prometheus", "401 Unauthorized", "!No data for this")
	b.usePrometheus(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "<html>") })
	b.shows(path, 200, "does not answer as expected")
	b.usePrometheus(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{"data": {"result": []}}`) })
	b.shows(path, 200, "No data for this time", "!Charts are missing")
}

// TestOnlyChartsWaitForPrometheus: while it hangs, all other pages answer, and it gets no second query.
func TestOnlyChartsWaitForPrometheus(t *testing.T) {
	t.Parallel()
	b := newBrowser(t)
	var queries atomic.Int32
	arrived := make(chan struct{})
	b.usePrometheus(func(_ http.ResponseWriter, r *http.Request) {
		if queries.Add(1) == 1 {
			close(arrived)
		}
		<-r.Context().Done()
	})
	const path = "/vms/hv-cl1/SQL01/charts"
	get := func(ctx context.Context) string {
		w := httptest.NewRecorder()
		b.handler.ServeHTTP(w, httptest.NewRequestWithContext(ctx, "GET", path, nil))
		return w.Body.String()
	}
	ctx, leave := context.WithCancel(t.Context())
	var first sync.WaitGroup
	first.Go(func() { get(ctx) })
	defer first.Wait()
	defer leave()
	<-arrived
	for _, other := range []string{"/", "/vms/hv-cl1/SQL01", "/incidents/one", "/nodes/hv-cl1/HV1"} {
		b.shows(other, 200, "<h1")
	}
	b.send("GET", path, nil, "X-Hypervigil-Update", "1")
	short, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	if page := get(short); !strings.Contains(page, "Prometheus did not answer within") {
		t.Errorf("a request that never got its turn does not say so:\n%s", page)
	}
	if n := queries.Load(); n != 1 {
		t.Errorf("Prometheus got %d queries, want 1", n)
	}
}

func TestThePageOfANode(t *testing.T) {
	t.Parallel()
	b := newBrowser(t)
	b.usePrometheus(falling("x"))
	cluster := evidence.VM{Cluster: "hv-cl1"}
	b.alerts.Store(&overview.Alerts{Firing: []overview.Alert{
		{VM: cluster, Node: "HV1", Name: "A", Severity: "warning", Summary: "about HV1"},
		{VM: cluster, Node: "HV2", Name: "B", Severity: "warning", Summary: "about HV2"},
	}})
	b.shows("/", 200, `href="/nodes/hv-cl1/HV1"`)
	b.shows("/nodes/hv-cl1/HV1", 200, "HV1: not read", `href="/vms/hv-cl1/SQL01"`, "about HV1", "!about HV2", "See the overview: SQL01")
	b.shows("/nodes/hv-cl1/HV2", 200, "It has no monitored VM", "about HV2", "!about HV1")
	b.shows("/nodes/hv-cl1/HV9", 404, "not in the inventory")
}
