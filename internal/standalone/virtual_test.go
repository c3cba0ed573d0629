//go:build !race

package standalone

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-kit/log"
	"github.com/go-kit/log/level"
	"github.com/prometheus/alertmanager/template"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/wire"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
	"github.com/hypervigil/hypervigil/internal/setup/generate"
	"github.com/hypervigil/hypervigil/internal/standalone/alertmanager"
	"github.com/hypervigil/hypervigil/internal/ui/ctl"
	"github.com/hypervigil/hypervigil/rules"
)

// virtual is the lab and the whole program in virtual time, over the real protocols and at the standard speed. Its parts can be stopped, as if
// they were programs of their own.
type virtual struct {
	*Program
	t    *testing.T
	lab  *lab.Lab
	file string
	url  string // of the console
	web  http.Handler

	exporterStopped, alertmanagerStopped atomic.Bool
	stopPrometheus                       func()

	mu    sync.Mutex
	pages []page
}

// page is a notification to the receiver "people" with a new alert.
type page struct {
	at             time.Time
	template.Alert // the first one
}

// urgent reports whether the page calls an operator at once.
func (p page) urgent() bool {
	return p.Labels["severity"] == "critical" || p.Annotations["act"] == "now"
}

// inVirtualTime runs a story after everything has started. prepare may be nil. Such a test cannot be parallel.
//
// If it hangs, look in the dump of goroutines for one that waits for a mutex whose holder waits for time; see the package once.
func inVirtualTime(t *testing.T, spec model.Spec, mode config.Mode, prepare func(dir string), story func(*virtual)) {
	t.Helper()
	if testing.Short() {
		t.Skip("each story computes for some seconds")
	}
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // its goroutines take turns, and waking another thread for each costs more than the work
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())        // without a connection file
	// No name has an address. The first look-up makes a channel of the package net, which must not belong to a bubble.
	defer func(r *net.Resolver) { net.DefaultResolver = r }(net.DefaultResolver)
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: (&wire.Memory{}).DialContext}
	_, _ = net.DefaultResolver.LookupHost(t.Context(), "lab.invalid")
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(time.Date(2026, 3, 10, 13, 0, 0, 0, time.UTC)))
		network, dir, lines := &wire.Memory{}, t.TempDir(), &inbox{}
		defer dial.Divert(network)()
		v := &virtual{t: t, lab: must(lab.Start(lab.Options{Spec: spec, Dir: dir, Logger: log.NewNopLogger(), Memory: network}))}
		v.file = must(v.lab.Config(lab.ConfigOptions{
			Standalone: true, HoldOff: 30 * time.Second, LedgerPath: "data/ledger.db",
			Policy: "  approvers: [{name: ada, token_file: ./ada.token}]\n",
		}))
		text := strings.Replace(string(must(os.ReadFile(v.file))), "mode: act", "mode: "+string(mode), 1)
		check(t, os.WriteFile(v.file, []byte(text), 0o600))
		check(t, os.WriteFile(filepath.Join(dir, "ada.token"), []byte(approverToken), 0o600))
		if prepare != nil {
			prepare(dir)
		}
		web := network.Listen()
		v.url = "http://" + web.Addr().String()
		connection := filepath.Join(dir, "connection.yml")
		check(t, os.WriteFile(connection, []byte("{url: '"+v.url+"', approval_token_file: ada.token}"), 0o600))
		t.Setenv("HYPERVIGIL_CONNECTION", connection)

		o := Options{Speed: rules.Standard, Slog: slog.New(slog.NewTextHandler(lines, nil))}
		o.ConfigFile, o.Logger, o.URL = v.file, level.NewFilter(log.NewLogfmtLogger(lines), level.AllowInfo()), v.url
		v.Program = must(New(o))
		v.web = v.Web()
		stop := v.run(web)
		defer func() {
			stop()
			check(t, v.Close())
			check(t, v.lab.Close())
			time.Sleep(10 * time.Minute) // idle connections end
			if t.Failed() && !*everyFault {
				t.Log(strings.Join(lines.with(), ""))
			}
		}()
		time.Sleep(90 * time.Second)
		story(v)
	})
}

// run is Program.Run with parts that can be stopped, and a pager.
func (v *virtual) run(web *wire.Port) (stop func()) {
	inner := v.innerHandler()
	servers := []*http.Server{{Handler: v.web}, {Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/pager":
			v.paged(r)
		case v.exporterStopped.Load() && strings.HasPrefix(r.URL.Path, config.ExporterPath),
			v.alertmanagerStopped.Load() && (strings.HasPrefix(r.URL.Path, config.AlertmanagerPath) || r.URL.Path == webhookPath):
			panic(http.ErrAbortHandler)
		default:
			inner.ServeHTTP(w, r)
		}
	})}}
	// The channels of the section notify use sockets. So the generated routes get a receiver for people under another name.
	routes := string(must(generate.Alertmanager(v.files.config, generate.Options{
		Speed: rules.Standard, Webhooks: []string{v.options.innerURL() + webhookPath}, Inner: true,
	})))
	routes = strings.NewReplacer("receiver: people", "receiver: pager",
		"- name: people\n", "- {name: pager, webhook_configs: [{url: 'http://127.0.0.1/pager', send_resolved: false}]}\n").Replace(routes)
	v.alertmanager.Apply(must(alertmanager.Parse(alertmanager.Source{
		Config: []byte(routes), Templates: generate.Templates(), Console: v.prometheus.URL, Inner: v.inner.DialContext, Logger: v.options.Slog,
	})))

	var work sync.WaitGroup
	ctx, cancel := context.WithCancel(context.Background())
	evaluating, end := context.WithCancel(ctx)
	v.stopPrometheus = func() { v.stop(); end() }
	work.Go(func() { _ = servers[0].Serve(web) })
	work.Go(func() { _ = servers[1].Serve(v.inner) })
	work.Go(func() { _ = v.receiver.Run(ctx) })
	work.Go(func() { v.alertmanager.Run(ctx) })
	storing, stored := context.WithCancel(context.Background())
	work.Go(func() { v.store.Run(storing) })
	work.Go(func() {
		defer stored()
		_ = v.prometheus.Run(evaluating)
		<-ctx.Done()
	})
	return func() {
		v.stopPrometheus()
		time.Sleep(time.Second)
		cancel()
		for _, s := range servers {
			s.Close()
		}
		work.Wait()
	}
}

func (v *virtual) paged(r *http.Request) {
	var sent template.Data
	if err := json.NewDecoder(r.Body).Decode(&sent); err != nil {
		v.t.Error(err)
		return
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.pages = append(v.pages, page{time.Now(), sent.Alerts[0]})
}

// sent returns the pages so far, except those with these names.
func (v *virtual) sent(except ...string) []page {
	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(v.pages), func(p page) bool { return slices.Contains(except, p.Labels["alertname"]) })
}

func (v *virtual) get(path string) string {
	w := httptest.NewRecorder()
	v.web.ServeHTTP(w, httptest.NewRequest("GET", v.url+path, nil))
	return w.Body.String()
}

func (v *virtual) overview() (o overview.Overview) {
	check(v.t, json.Unmarshal([]byte(v.get("/api/v1/overview")), &o))
	return o
}

// within waits until something is so, and fails if that takes longer.
func (v *virtual) within(limit time.Duration, what string, done func() bool) {
	v.t.Helper()
	for end := time.Now().Add(limit); !done(); time.Sleep(5 * time.Second) {
		if !time.Now().Before(end) {
			v.t.Fatalf("not within %s: %s\n%+v", limit, what, v.overview().Headline)
		}
	}
}

// command runs a command line as a shell would, if its only quotes are single ones.
func (v *virtual) command(line string) (code int, output string) {
	var args []string
	for n, part := range strings.Split(line, "'") {
		if n%2 == 1 {
			args = append(args, part)
		} else {
			args = append(args, strings.Fields(part)...)
		}
	}
	var out strings.Builder
	code = ctl.Program{Name: args[0]}.Run(v.t.Context(), args[1:], &out, &out)
	return code, strings.Join(strings.Fields(out.String()), " ")
}

func describe(pages []page, since time.Time) string {
	var list []string
	for _, p := range pages {
		list = append(list, fmt.Sprintf("%s%s after %.0f s", p.Labels["alertname"], map[bool]string{false: " (can wait)"}[p.urgent()], p.at.Sub(since).Seconds()))
	}
	return cmp.Or(strings.Join(list, ", "), "no page")
}
