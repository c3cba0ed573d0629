package preflight_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/promql/parser"
	"go.yaml.in/yaml/v3"

	"github.com/hypervigil/hypervigil/internal/config"
	lab "github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/setup/generate"
	"github.com/hypervigil/hypervigil/internal/setup/installation"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
	"github.com/hypervigil/hypervigil/rules"
)

// prometheus answers as Prometheus does with generated rules (prometheus.io, "HTTP API"). Tests change it between runs.
type prometheus struct {
	url   string
	rules []map[string]any
	pools []string
	down  map[string]string // errors by scrape pool

	reach  string // of the history, in seconds
	config string
	age    time.Duration // of the data that the rules evaluate

	withoutAlertmanager bool // no job scrapes it
}

// evaluated is when the rules were evaluated.
var evaluated = time.Date(2026, 11, 24, 12, 0, 0, 0, time.UTC)

func newPrometheus(t *testing.T) *prometheus {
	t.Helper()
	p := &prometheus{pools: []string{
		"mssql_availability", "hyperv", "wsfc", "guest", "service_state", "service_check", "mssql_stopped", "hypervigil_exporter", "hypervigil_receiver",
	}}
	p.load(t, generate.RuleOptions{Speed: rules.Standard, Console: "https://hypervigil.corp.example"})
	p.url = virtual.Serve(t, p)
	return p
}

// load reads a file of rules, and writes each query in Prometheus' own way.
func (p *prometheus) load(t *testing.T, o generate.RuleOptions) {
	t.Helper()
	text, err := generate.Rules(o)
	if err != nil {
		t.Fatal(err)
	}
	var file struct {
		Groups []struct {
			Rules []struct {
				Record, Alert, Expr string
				For                 model.Duration
				Keep                model.Duration `yaml:"keep_firing_for"`
				Labels, Annotations map[string]string
			}
		}
	}
	if err := yaml.Unmarshal(text, &file); err != nil {
		t.Fatal(err)
	}
	p.rules = nil
	for _, g := range file.Groups {
		for _, r := range g.Rules {
			query, err := parser.NewParser(parser.Options{}).ParseExpr(r.Expr)
			if err != nil {
				t.Fatal(err)
			}
			p.rules = append(p.rules, map[string]any{
				"name": r.Record + r.Alert, "query": query.String(), "duration": time.Duration(r.For).Seconds(),
				"keepFiringFor": time.Duration(r.Keep).Seconds(), "labels": r.Labels, "annotations": r.Annotations,
				"lastEvaluation": evaluated,
			})
		}
	}
}

// ServeHTTP implements http.Handler.
func (p *prometheus) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var data any
	switch r.URL.Path {
	case "/api/v1/rules":
		data = map[string]any{"groups": []any{map[string]any{"name": "all", "rules": p.rules}}}
	case "/api/v1/scrape_pools":
		data = map[string]any{"scrapePools": p.pools}
	case "/api/v1/status/config":
		data = map[string]any{"yaml": p.config}
	case "/api/v1/query":
		if _, err := parser.NewParser(parser.Options{}).ParseExpr(r.FormValue("query")); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		at := strconv.FormatInt(evaluated.Add(-p.age).Unix(), 10)
		data = map[string]any{"resultType": "vector", "result": []any{map[string]any{"metric": struct{}{}, "value": []any{1.5, at}}}}
		if p.reach != "" && strings.Contains(r.FormValue("query"), "history_reach") {
			data = map[string]any{"result": []any{map[string]any{"value": []any{1.5, p.reach}}}}
		}
		if p.withoutAlertmanager && strings.Contains(r.FormValue("query"), "alertmanager_") {
			data = map[string]any{"resultType": "vector", "result": []any{}}
		}
	case "/api/v1/targets":
		target := map[string]string{"health": "up"}
		if why := p.down[r.FormValue("scrapePool")]; why != "" {
			target = map[string]string{"health": "down", "lastError": why}
		}
		data = map[string]any{"activeTargets": []any{target}}
	default:
		http.NotFound(w, r)
		return
	}
	_ = json.NewEncoder(w).Encode(map[string]any{"status": "success", "data": data})
}

func TestPrometheus(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	tests := map[string]struct {
		change func(*prometheus)
		want   []string
	}{
		"adapted to a site": {change: func(p *prometheus) {
			p.load(t, generate.RuleOptions{
				Speed: rules.Fast, Selector: `site="berlin"`, Runbooks: "https://wiki.corp.example/runbooks", Console: "https://hypervigil.corp.example",
			})
			for n, pool := range p.pools {
				p.pools[n] = "berlin_hypervigil_" + strings.TrimPrefix(pool, "hypervigil_")
			}
		}},
		"commands fitted to an installation": {change: func(p *prometheus) {
			site := installation.Installation{Program: "hypervigil", Config: "/srv/my files/h.yml", Receiver: "https://hv:1", Token: "FILE"}
			p.load(t, generate.RuleOptions{Speed: rules.Standard, Console: "https://hv:1", Commands: site})
		}},
		"no rules": {
			change: func(p *prometheus) { p.rules = nil },
			want:   []string{"error prometheus: Prometheus has no rules of Hypervigil. | http://127.0.0.1:*generate rules --speed standard --out"},
		},
		"rules of another version": {
			change: func(p *prometheus) {
				p.load(t, generate.RuleOptions{Speed: rules.Fast, Console: "https://hypervigil.corp.example"})
				p.rules = p.rules[1:]
				p.rules[0]["query"] = "up == 0"
			},
			want: []string{"warning prometheus: Prometheus has the rules of another version of Hypervigil, or changed ones.*" +
				"generate rules --speed fast --out /etc/prometheus --console-url https://hypervigil.corp.example"},
		},
		"rules on old data": {
			change: func(p *prometheus) { p.config, p.age = "global: {rule_query_offset: 1m}", time.Minute },
			want:   []string{"warning prometheus: Prometheus evaluates the rules on old data. | http://127.0.0.1:*query_offset: 0s"},
		},
		"only the rules of others on old data": {
			change: func(p *prometheus) { p.config, p.age = "global: {rule_query_offset: 1m}", 0 },
		},
		"Alertmanager is not scraped": {
			change: func(p *prometheus) { p.withoutAlertmanager = true },
			want:   []string{"warning prometheus: Prometheus does not scrape Alertmanager. | http://127.0.0.1:*Add a job"},
		},
		"a rule fails": {
			change: func(p *prometheus) { p.rules[0]["lastError"] = "many-to-many matching not allowed" },
			want:   []string{"warning prometheus: Prometheus cannot evaluate a rule of Hypervigil."},
		},
		"a scrape job is missing": {
			change: func(p *prometheus) { p.pools = p.pools[1:] },
			want:   []string{"error prometheus: Prometheus lacks a scrape job of Hypervigil. | http://127.0.0.1:*hypervigilctl generate prometheus"},
		},
		"a prometheus.yml from before the list of stopped SQL Servers": {
			change: func(p *prometheus) {
				p.pools = slices.DeleteFunc(p.pools, func(s string) bool { return s == generate.StoppedJob })
			},
			want: []string{"warning prometheus: Prometheus does not read the exporter's list of SQL Servers that have just stopped. | " +
				"http://127.0.0.1:*hypervigilctl generate prometheus"},
		},
		"the exporter does not answer": {
			change: func(p *prometheus) {
				p.down = map[string]string{"hyperv": "connection refused", "hypervigil_exporter": "connection refused"}
			},
			want: []string{"error prometheus: Prometheus gets no answer from Hypervigil. | scrape job hyperv, " +
				"scrape job hypervigil_exporter |*Start hyper"},
		},
	}
	for name, tt := range tests {
		virtual.Run(t, name, func(t *testing.T) {
			s := start(t, lab.Spec{})
			tt.change(s.prometheus)
			misconfiguration{want: tt.want}.check(t, s)
		})
	}
	virtual.Test(t, func(t *testing.T) {
		s := start(t, lab.Spec{})
		s.prometheus.pools = []string{"hypervigil_exporter", "hypervigil_receiver"} // the exporter lists the targets of the others
		s.prometheus.down = map[string]string{"hypervigil_exporter": "connection refused", "hypervigil_receiver": "connection refused"}
		r := s.run(t, nil)
		if len(r.Findings) > 0 || len(r.Unchecked) != 1 || !strings.Contains(r.Unchecked[0].Reason, "Start hypervigil-exporter and") {
			t.Errorf("before the first start: findings = %s, not checked = %+v", texts(r.Findings), r.Unchecked)
		}
		r = s.run(t, func(c *config.Config) { c.Receiver.Prometheus = nil })
		if len(r.Findings) > 0 || len(r.Unchecked) != 1 || !strings.Contains(r.Unchecked[0].Reason, "hypervigil.yml has no receiver.prometheus") {
			t.Errorf("without an address: findings = %s, not checked = %+v", texts(r.Findings), r.Unchecked)
		}
	})
}

// TestPreflightSaysHowToGetLinks: rules that were generated earlier link to loopback, which is no better than no link.
func TestPreflightSaysHowToGetLinks(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	virtual.Test(t, func(t *testing.T) {
		s := start(t, lab.Spec{})
		for _, link := range []string{"", "http://127.0.0.1:9878/{{ $labels.vm }}"} {
			s.prometheus = newPrometheus(t)
			s.prometheus.load(t, generate.RuleOptions{Speed: rules.Standard})
			for _, rule := range s.prometheus.rules {
				if annotations, _ := rule["annotations"].(map[string]string); annotations != nil {
					annotations[installation.ConsoleURL] = link
				}
			}
			r := s.run(t, nil)
			notes := strings.Join(texts(r.Notes), "\n")
			if len(r.Findings) > 0 || !strings.Contains(notes, "--web.external-url") || !strings.Contains(notes, "--console-url") {
				t.Errorf("with the link %q: findings = %s, notes = %s", link, texts(r.Findings), notes)
			}
		}
	})
}

func TestAShortHistoryIsReported(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	virtual.Test(t, func(t *testing.T) {
		s := start(t, lab.Spec{})
		s.prometheus = newPrometheus(t)
		s.prometheus.reach = "864000"
		r := s.run(t, func(c *config.Config) { c.Standalone = true })
		if found := fmt.Sprintf("%+v", r.Findings); !strings.Contains(found, "it holds about 10 days; 30 days need about 12 GiB") {
			t.Errorf("findings = %s", found)
		}
	})
}
