package standalone

import (
	"context"
	"io"
	"log/slog"
	"mime/quotedprintable"
	"net/http"
	"net/textproto"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-kit/log"
	"github.com/go-kit/log/level"

	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/wire"
	"github.com/hypervigil/hypervigil/internal/test/support/ostest"
	bubble "github.com/hypervigil/hypervigil/internal/test/support/virtual"
	"github.com/hypervigil/hypervigil/internal/ui/console"
	"github.com/hypervigil/hypervigil/rules"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// slow marks a parallel test that waits for the real intervals of rules and routes.
func slow(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("it takes up to a minute")
	}
	t.Parallel()
}

// until allows for a machine that is very busy.
func until(t *testing.T, what string, done func() bool) {
	t.Helper()
	for end := time.Now().Add(3 * time.Minute); !done(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("timed out: " + what)
		}
	}
}

// inbox keeps texts: mails, the bodies of requests, or the lines of a log.
type inbox struct {
	mu    sync.Mutex
	texts []string
}

func (i *inbox) Write(text []byte) (int, error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.texts = append(i.texts, string(text))
	return len(text), nil
}

// with returns the texts that contain all the parts.
func (i *inbox) with(parts ...string) []string {
	i.mu.Lock()
	defer i.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(i.texts), func(text string) bool {
		return slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(text, part) })
	})
}

// mailServer accepts every mail. It returns the field email_configs that sends to it.
func mailServer(t *testing.T) (field string, mails *inbox) {
	t.Helper()
	l, mails := bubble.Port(t, wire.Answering), &inbox{}
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			talk := textproto.NewConn(c)
			_ = talk.PrintfLine("220 ready")
			for line, err := talk.ReadLine(); err == nil && line != "QUIT"; line, err = talk.ReadLine() {
				if line == "DATA" {
					_ = talk.PrintfLine("354 go on")
					mail, _ := talk.ReadDotBytes()
					head, body, _ := strings.Cut(string(mail), "\n\n")
					text, _ := io.ReadAll(quotedprintable.NewReader(strings.NewReader(body)))
					_, _ = mails.Write(append([]byte(head+"\n\n"), text...))
				}
				_ = talk.PrintfLine("250 ok")
			}
			_ = talk.PrintfLine("221 bye")
			talk.Close()
		}
	}()
	return `email_configs: [{to: a@corp.example, from: b@corp.example, require_tls: false, smarthost: "` + l.Addr().String() + `"}]`, mails
}

// hookServer accepts every request, and keeps its path and its body.
func hookServer(t *testing.T) (url string, requests *inbox) {
	t.Helper()
	requests = &inbox{}
	url = bubble.Serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		_, _ = requests.Write(append([]byte(r.URL.Path+" "), body...))
		_, _ = io.WriteString(w, "ok")
	}))
	return url, requests
}

const approverToken = "the-token-of-the-approver-ada-0123456789"

// newLab starts the lab, and writes a hypervigil.yml for it that ends with more. The lab has two VMs on
// different nodes: with three, logins that a busy machine delays could engage the storm brake.
func newLab(t *testing.T, more string) (l *lab.Lab, file string) {
	t.Helper()
	dir := ostest.HistoryDir(t)
	spec := model.Default(model.Quick())
	spec.VMs = spec.VMs[:2]
	l = must(lab.Start(lab.Options{Spec: spec, Dir: dir, Logger: log.NewNopLogger(), Memory: bubble.Network()}))
	t.Cleanup(func() { l.Close() })
	file = must(l.Config(lab.ConfigOptions{
		Standalone: true, HoldOff: time.Second, Sample: time.Second, LedgerPath: "data/ledger.db",
		Policy: "      limits: {hold: 1s}\n      rungs: {live_migrate: act}\n    observed: {mode: observe}\n" +
			"  approvers: [{name: ada, token_file: ./ada.token}]\n",
	}))
	check(t, os.WriteFile(filepath.Join(dir, "ada.token"), []byte(approverToken), 0o600))
	text := string(must(os.ReadFile(file))) + more
	check(t, os.WriteFile(file, []byte(text), 0o600))
	return l, file
}

// running is the program with its web listener.
type running struct {
	*Program
	url  string
	stop func()
}

func start(t *testing.T, file string) *running {
	t.Helper()
	return startAt(t, file, "http://console.example")
}

func startAt(t *testing.T, file, externalURL string) *running {
	t.Helper()
	lines, web := &inbox{}, bubble.Unstarted(t, nil)
	o := Options{Speed: rules.Fast, Slog: slog.New(slog.NewTextHandler(lines, nil))}
	o.ConfigFile, o.Logger, o.URL = file, level.NewFilter(log.NewLogfmtLogger(lines), level.AllowInfo()), externalURL
	p, err := New(o)
	check(t, err)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error)
	go func() { ended <- p.Run(ctx) }()
	web.Config.Handler = p.Web()
	web.Start()
	stop := sync.OnceFunc(func() {
		web.Close()
		cancel()
		for _, err := range []error{<-ended, p.Close()} {
			if err != nil {
				t.Error(err)
			}
		}
	})
	t.Cleanup(func() {
		stop()
		if t.Failed() {
			t.Log(strings.Join(lines.with(), ""))
		}
	})
	return &running{p, web.URL, stop}
}

// request sends a request as the approver.
func (r *running) request(method, path, body string) (code int, answer string) {
	request := must(http.NewRequest(method, r.url+path, strings.NewReader(body)))
	request.Header.Set(console.ApprovalHeader, approverToken)
	response := must(http.DefaultClient.Do(request))
	defer response.Body.Close()
	return response.StatusCode, string(must(io.ReadAll(response.Body)))
}

// shows reports whether the answer to a GET has a text.
func (r *running) shows(path, text string) bool {
	_, body := r.request("GET", path, "")
	return strings.Contains(body, text)
}

// ready waits until the receiver would act, and the rules see all SQL Servers.
func (r *running) ready(t *testing.T) {
	t.Helper()
	until(t, "ready", func() bool { code, _ := r.request("GET", "/-/ready", ""); return code == http.StatusOK })
	until(t, "probed", func() bool { return r.shows("/prometheus/api/v1/query?query=sum(mssql_up)", `"2"`) })
}
