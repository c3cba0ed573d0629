package ctl_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/go-kit/log"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
	"github.com/hypervigil/hypervigil/internal/setup/preflight"
	"github.com/hypervigil/hypervigil/internal/ui/console"
	"github.com/hypervigil/hypervigil/internal/ui/ctl"
)

// consoleWithChannel serves a receiver that has just started. Its last preflight found nothing.
func consoleWithChannel(t *testing.T, unwritten *incident.Unwritten, c overview.Channel) string {
	t.Helper()
	vms := []*config.VirtualMachine{{Name: "SQL01", Policy: "p"}}
	s := incident.New(&config.Config{
		Clusters: []*config.Cluster{{Name: "c", VirtualMachines: vms}}, Receiver: config.Receiver{Policies: map[string]*config.Policy{"p": {}}},
	}, time.Now())
	s.Unwritten = unwritten
	runner := preflight.NewRunner(func(context.Context) (preflight.Report, error) { return preflight.Report{}, nil })
	go runner.Work(t.Context())
	for runner.Status().Report == nil {
		time.Sleep(time.Millisecond)
	}
	h, err := console.New(console.Options{
		State: func() *incident.State { return &s }, Take: func(context.Context, incident.Event) error { return nil },
		Reload: func() error { return nil }, Approver: nobody, Denied: func() {}, Preflight: runner,
		List: func(context.Context, string, func(string, []byte) error) error { return nil },
		Process: func() overview.Process {
			return overview.Process{Delivery: overview.Delivery{Channels: []overview.Channel{c}}}
		},
		Gatherer: prometheus.NewRegistry(), Logger: log.NewNopLogger(),
	})
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	return server.URL
}

func TestAFailingChannelIsExplainedOnceEverywhere(t *testing.T) {
	t.Parallel()
	mail := overview.Channel{
		Name: "mail to dba", Pages: true, FailingSince: time.Now().Add(-time.Hour), Answer: "530 <b>refused", Remedy: "Correct the password.",
	}
	for name, unwritten := range map[string]*incident.Unwritten{"alone": nil, "beside a full disk": {Since: time.Now(), Why: "no space"}} {
		url := consoleWithChannel(t, unwritten, mail)
		check := func(what, text, answer string) {
			t.Helper()
			text = strings.Join(strings.Fields(text), " ")
			if strings.Count(text, answer) != 1 || strings.Count(text, mail.Remedy) != 1 {
				t.Errorf("%s, %s: want the answer and the remedy once:\n%s", name, what, text)
			}
		}
		for command, want := range map[string]int{"status": 3, "status --output nagios": 2} {
			var out strings.Builder
			if got := ctl.Run(t.Context(), strings.Fields(command+" --receiver.url "+url), &out, &out); got != want {
				t.Errorf("%s, %s: exit status %d, want %d", name, command, got, want)
			}
			check(command, out.String(), mail.Answer)
		}
		for _, path := range []string{"/", "/preflight"} {
			check(path, pageText(t, url+path), "530 &lt;b&gt;refused")
		}
		if page := pageText(t, url+"/vms/c/SQL01"); !strings.Contains(page, " fails") {
			t.Errorf("%s: the page of the VM does not mention the channel:\n%s", name, page)
		}
	}
}

func TestAFailingChannelForNewsIsNotHealthy(t *testing.T) {
	t.Parallel()
	url := consoleWithChannel(t, nil, overview.Channel{Name: "Teams", FailingSince: time.Now().Add(-time.Hour), Answer: "404"})
	for command, want := range map[string]int{"status": 4, "status --output json": 4, "status --output nagios": 1} {
		var out strings.Builder
		if got := ctl.Run(t.Context(), strings.Fields(command+" --receiver.url "+url), &out, &out); got != want {
			t.Errorf("%s: exit status %d, want %d:\n%s", command, got, want, &out)
		}
	}
}

func pageText(t *testing.T, url string) string {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(body)
}

func TestStatusSaysOnceThatHypervigilHasJustStarted(t *testing.T) {
	t.Parallel()
	url := consoleWithChannel(t, nil, overview.Channel{Name: "Teams"})
	var out strings.Builder
	ctl.Run(t.Context(), []string{"status", "--receiver.url", url}, &out, &out)
	if strings.Count(out.String(), "has just started") != 1 {
		t.Errorf("want the start once:\n%s", &out)
	}
}
