package preflight_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	lab "github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// victoriaMetrics answers as version 1.79.5 does with -vmalert.proxyURL. Its rules have keep_firing_for, as those of later versions do.
type victoriaMetrics struct {
	*prometheus
	offset, age float64 // in seconds
}

func (v *victoriaMetrics) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var data any
	switch r.URL.Path {
	case "/api/v1/rules":
		groups := []any{}
		for _, rule := range v.rules {
			own := map[string]any{"datasourceType": "prometheus"}
			for name, value := range rule {
				own[strings.Replace(name, "keepFiringFor", "keep_firing_for", 1)] = value
			}
			groups = append(groups, map[string]any{"rules": []any{own}})
		}
		data = map[string]any{"groups": groups}
	case "/api/v1/status/config":
		text := "scrape_configs:\n"
		for _, pool := range v.pools {
			text += "- job_name: " + pool + "\n"
		}
		data = map[string]any{"yaml": text}
	case "/api/v1/query":
		value := v.age
		if r.FormValue("query") == "now() - time()" {
			value = v.offset
		}
		data = map[string]any{"resultType": "vector", "result": []any{map[string]any{"value": []any{1798314740, fmt.Sprint(value)}}}}
	case "/api/v1/targets": // of all jobs, whatever the request asks for
		var targets []any
		for _, pool := range v.pools {
			health := map[bool]string{true: "up", false: "down"}[v.down[pool] == ""]
			targets = append(targets, map[string]string{"scrapePool": pool, "health": health, "lastError": v.down[pool]})
		}
		data = map[string]any{"activeTargets": targets}
	default:
		http.Error(w, "unsupported path requested", http.StatusBadRequest)
		return
	}
	_ = json.NewEncoder(w).Encode(map[string]any{"status": "success", "data": data})
}

func TestVictoriaMetrics(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	late := []string{"warning prometheus: VictoriaMetrics evaluates the rules on old data. | http://127.0.0.1:*" +
		"-search.latencyOffset=1s, and vmalert with -rule.evalDelay=1s -remoteWrite.flushInterval=1s"}
	for name, tt := range map[string]struct {
		change func(*victoriaMetrics)
		want   []string
	}{
		"with the flags":         {func(*victoriaMetrics) {}, nil},
		"with its defaults":      {func(v *victoriaMetrics) { v.offset, v.age = 30.0007, 41 }, late},
		"only vmalert's default": {func(v *victoriaMetrics) { v.age = 45 }, late},
		"without vmalert": {
			func(v *victoriaMetrics) { v.rules = nil },
			[]string{"error prometheus: VictoriaMetrics shows no rules of vmalert. | http://127.0.0.1:*-vmalert.proxyURL"},
		},
		"one job fails": {
			func(v *victoriaMetrics) { v.down = map[string]string{"hyperv": "connection refused"} },
			[]string{"error prometheus: Prometheus gets no answer from Hypervigil. | scrape job hyperv |"},
		},
	} {
		virtual.Run(t, name, func(t *testing.T) {
			s := start(t, lab.Spec{})
			v := &victoriaMetrics{prometheus: s.prometheus, offset: 1.0007, age: 12}
			tt.change(v)
			v.url = virtual.Serve(t, v)
			misconfiguration{want: tt.want}.check(t, s)
		})
	}
}
