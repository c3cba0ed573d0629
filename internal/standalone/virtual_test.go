//go:build !race

package standalone

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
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
	"github.com/hypervigil/hypervigil/internal/lab/neighbours"
	"github.com/hypervigil/hypervigil/internal/lab/wire"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
	"github.com/hypervigil/hypervigil/internal/standalone/prometheus"
	"github.com/hypervigil/hypervigil/internal/test/support/ostest"
	"github.com/hypervigil/hypervigil/internal/ui/ctl"
	"github.com/hypervigil/hypervigil/rules"
)

// virtual is the lab and the whole program in virtual time, over the real protocols and at the standard speed. Its parts can be stopped, as
// if they were programs of their own.
type virtual struct {
	*Program // a new one after each start
	t        *testing.T
	lab      *lab.Lab
	network  *wire.Memory // a story can start more neighbours on it
	dir      string       // of hypervigil.yml
	file     string
	url      string // of the console
	log      *inbox
	web      http.Handler
	console  atomic.Pointer[http.Handler] // web, for the listener that outlives the program

	mail      *neighbours.MailServer
	pager     *neighbours.Web // sent reads the notifications to pagerPath
	heartbeat *neighbours.Web // is called at heartbeatPath and alarmPath

	flags                                func(*virtual, *Options)
	exporterStopped, alertmanagerStopped atomic.Bool
	pauseOfAlerting                      time.Duration // between two runs of Prometheus and Alertmanager
	stopPrometheus                       func()
	stop                                 func() // stops the program cleanly; it may be called again
}

const (
	pagerPath     = "/pager"
	heartbeatPath = "/ping"
	alarmPath     = "/fail"

	peopleAddress = "oncall@corp.example"
	newsAddress   = "dba@corp.example"
)

// site is the installation in which a story plays. Only spec and mode are required.
type site struct {
	spec model.Spec
	mode config.Mode
	// realms are as in lab.Options.
	realms map[string]string
	mail   neighbours.MailOptions
	// installed leaves the lab as the setups of Windows and SQL Server do, so that discover can read it.
	installed bool
	// discovered is installed, with the hypervigil.yml that "serve NODE" writes.
	discovered bool
	// notify returns the section notify of hypervigil.yml, with its heading. The neighbours run already. The default is mailAndPager.
	notify func(*virtual) string
	// prepare may change the folder of hypervigil.yml before the first start.
	prepare func(dir string)
	// flags may change the options of each start.
	flags func(*virtual, *Options)
}

// mailAndPager sends every message by mail, and new alerts for people to the pager too.
func mailAndPager(v *virtual) string {
	return fmt.Sprintf(`notify:
  people:
    email_configs: [%s]
    webhook_configs: [{url: '%s', send_resolved: false}]
  news:
    email_configs: [%s]
`, mailTo(peopleAddress, v.mail), v.pager.URL+pagerPath, mailTo(newsAddress, v.mail))
}

// mailTo returns an entry of email_configs.
func mailTo(address string, server *neighbours.MailServer) string {
	return fmt.Sprintf("{to: %s, from: hypervigil@corp.example, smarthost: '%s', require_tls: false, send_resolved: true}",
		address, server.Address)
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

// inVirtualTime plays a story in a site with the usual channels. prepare may be nil.
func inVirtualTime(t *testing.T, spec model.Spec, mode config.Mode, prepare func(dir string), story func(*virtual)) {
	t.Helper()
	site{spec: spec, mode: mode, prepare: prepare}.play(t, story)
}

// firstStart is a Tuesday.
var firstStart = time.Date(2026, 3, 10, 13, 0, 0, 0, time.UTC)

// warmUp is the time after a start in which the receiver does not act yet.
const warmUp = 90 * time.Second

// play runs a story after everything has started. Such a test cannot be parallel.
//
// If it hangs, look in the dump of goroutines for one that waits for a mutex whose holder waits for time; see the package once.
func (s site) play(t *testing.T, story func(*virtual)) {
	t.Helper()
	if testing.Short() {
		t.Skip("each story computes for some seconds")
	}
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // its goroutines take turns, and to wake a thread for each costs more than the work
	ostest.ConfigDir(t)                             // without a connection file
	ostest.CacheDir(t)                              // commands record rejected passwords there
	t.Setenv("GODEBUG", "tlsmlkem=0")               // each probe has a handshake, and ML-KEM is a third of its cost
	// No name has an address. The first look-up makes a channel of the package net, which must not belong to a bubble.
	defer func(r *net.Resolver) { net.DefaultResolver = r }(net.DefaultResolver)
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: (&wire.Memory{}).DialContext}
	_, _ = net.DefaultResolver.LookupHost(t.Context(), "lab.invalid")
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(firstStart))
		v := &virtual{t: t, network: &wire.Memory{}, dir: ostest.HistoryDir(t), log: &inbox{}, flags: s.flags, stop: func() {}}
		defer dial.Divert(v.network)()
		options := lab.Options{Spec: s.spec, Dir: v.dir, Logger: log.NewNopLogger(), Memory: v.network, Realms: s.realms}
		if s.installed || s.discovered {
			options = options.AsInstalled()
		}
		v.lab = must(lab.Start(options))
		web := v.serveConsole()
		v.mail = neighbours.StartMail(v.network.Listen(), s.mail)
		v.pager = neighbours.StartWeb(v.network.Listen())
		v.heartbeat = neighbours.StartWeb(v.network.Listen())
		defer func() {
			v.stop()
			check(t, errors.Join(web.Close(), v.mail.Close(), v.pager.Close(), v.heartbeat.Close(), v.lab.Close()))
			time.Sleep(10 * time.Minute) // idle connections end
			if t.Failed() && !*everyFault {
				t.Log(strings.Join(v.log.with(), ""))
			}
		}()
		v.install(s)
		v.start()
		time.Sleep(warmUp)
		story(v)
	})
}

// serveConsole serves the console of whichever program has started last.
func (v *virtual) serveConsole() *http.Server {
	port := v.network.Listen()
	v.url = "http://" + port.Addr().String()
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		(*v.console.Load()).ServeHTTP(w, r)
	})}
	go func() { _ = server.Serve(port) }()
	return server
}

// install writes hypervigil.yml and the files that it names, and the connection file of the approver ada.
func (v *virtual) install(s site) {
	encrypt := "strict"
	if s.installed {
		encrypt = "mandatory"
	}
	v.file = must(v.lab.Config(lab.ConfigOptions{
		Standalone: true, HoldOff: 30 * time.Second, LedgerPath: "data/ledger.db", Encrypt: encrypt,
		Policy: "  approvers: [{name: ada, token_file: ./ada.token}]\n" +
			"  heartbeat: {url_file: ./heartbeat.url, alarm_url_file: ./alarm.url}\n",
	}))
	if s.discovered {
		v.discover()
	}
	if s.notify == nil {
		s.notify = mailAndPager
	}
	text := strings.Replace(string(must(os.ReadFile(v.file))), "mode: act", "mode: "+string(s.mode), 1)
	v.write(filepath.Base(v.file), text+s.notify(v))
	v.write("ada.token", approverToken)
	v.write("heartbeat.url", v.heartbeat.URL+heartbeatPath)
	v.write("alarm.url", v.heartbeat.URL+alarmPath)
	v.write("connection.yml", "{url: '"+v.url+"', approval_token_file: ada.token}")
	v.t.Setenv("HYPERVIGIL_CONNECTION", filepath.Join(v.dir, "connection.yml"))
	if s.prepare != nil {
		s.prepare(v.dir)
	}
}

// write saves a file beside hypervigil.yml.
func (v *virtual) write(name, content string) {
	v.t.Helper()
	check(v.t, os.WriteFile(filepath.Join(v.dir, name), []byte(content), 0o600))
}

// start starts the program, which must not be running. It does not wait for warmUp.
func (v *virtual) start() {
	o := Options{Speed: rules.Standard, Slog: slog.New(slog.NewTextHandler(v.log, nil))}
	o.ConfigFile = v.file
	o.Logger = level.NewFilter(log.NewLogfmtLogger(v.log), level.AllowInfo())
	o.URL = v.url
	o.listen = func(_, address string) (net.Listener, error) { // a story may run "console share"
		host, port, _ := net.SplitHostPort(address)
		return v.network.ListenAt(net.JoinHostPort(cmp.Or(host, "127.0.0.2"), port))
	}
	if v.flags != nil {
		v.flags(v, &o)
	}
	p := must(New(o))
	web := p.Web()
	v.Program = p
	v.web = web
	v.console.Store(&web)

	ctx, cancel := context.WithCancel(context.Background())
	runPrometheus := func(next *prometheus.Prometheus, run context.Context) error {
		evaluating, endEvaluation := context.WithCancel(run)
		v.stopPrometheus = func() {
			p.alerting().cancelPrometheus()
			endEvaluation()
		}
		err := next.Run(evaluating)
		time.Sleep(v.pauseOfAlerting)
		return err
	}
	ended := make(chan error)
	go func() { ended <- p.run(ctx, v.stoppable(p.innerHandler()), runPrometheus) }()
	v.stop = sync.OnceFunc(func() {
		cancel()
		if err := errors.Join(<-ended, p.Close()); err != nil {
			v.t.Error(err)
		}
	})
}

// stoppable breaks off the requests to and from a part that the story has stopped.
func (v *virtual) stoppable(inner http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ofExporter := strings.HasPrefix(r.URL.Path, config.ExporterPath)
		ofAlertmanager := strings.HasPrefix(r.URL.Path, config.AlertmanagerPath) || r.URL.Path == webhookPath
		if ofExporter && v.exporterStopped.Load() {
			panic(http.ErrAbortHandler)
		}
		if ofAlertmanager && v.alertmanagerStopped.Load() {
			panic(http.ErrAbortHandler)
		}
		inner.ServeHTTP(w, r)
	})
}

// sent returns the pages so far, except those with these names.
func (v *virtual) sent(except ...string) (pages []page) {
	for _, request := range v.pager.Accepted() {
		if request.Path != pagerPath || request.Method != http.MethodPost {
			continue
		}
		var data template.Data
		check(v.t, json.Unmarshal([]byte(request.Body), &data))
		if first := data.Alerts[0]; !slices.Contains(except, first.Labels["alertname"]) {
			pages = append(pages, page{request.At, first})
		}
	}
	return pages
}

func (v *virtual) get(path string) string {
	w := httptest.NewRecorder()
	r := httptest.NewRequest("GET", v.url+path, nil)
	r.RemoteAddr = "127.0.0.1:1" // other machines may have to sign in
	v.web.ServeHTTP(w, r)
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
		name := p.Labels["alertname"]
		if !p.urgent() {
			name += " (can wait)"
		}
		list = append(list, fmt.Sprintf("%s after %.0f s", name, p.at.Sub(since).Seconds()))
	}
	return cmp.Or(strings.Join(list, ", "), "no page")
}
