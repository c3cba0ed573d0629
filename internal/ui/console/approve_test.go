package console_test

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-kit/log"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/ledger"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
	"github.com/hypervigil/hypervigil/internal/test/support/servetest"
	"github.com/hypervigil/hypervigil/internal/ui/console"
)

// accepts the name in the header; the receiver has the real check.
func who(r *http.Request) (string, error) {
	if by := r.Header.Get(console.ApprovalHeader); by == "ada" || by == "mallory" {
		return by, nil
	}
	return "", errors.New("nobody whom receiver.approvers names")
}

// offered serves an incident with a proposed plan, and counts the rejected approvals.
func offered(t *testing.T, expires time.Time) (url string, now *atomic.Pointer[incident.State], denied *atomic.Int64) {
	t.Helper()
	s := state()
	s.Config.Receiver.Approvers = []*config.Approver{{Name: "ada"}}
	i, _ := s.Incidents.Get("one")
	i.Phase = incident.Proposed
	i.Offer = &incident.Offer{
		Plan: "feed", Rung: remedy.RestartService, Owner: "HV1", Wanted: []string{"G22 mode_propose"}, Expires: expires,
		Commands: []remedy.Command{{Method: remedy.StartService, Cmdlet: "Start-Service -Name 'MSSQLSERVER'"}},
	}
	s.Incidents = s.Incidents.With(i)
	now, denied = &atomic.Pointer[incident.State]{}, &atomic.Int64{}
	now.Store(s)
	h, err := console.New(console.Options{
		State: now.Load, Reload: func() error { return nil }, Approver: who, Denied: func() { denied.Add(1) }, List: ledger.NewMemory().List,
		Take: func(_ context.Context, e incident.Event) error {
			next, _ := incident.Step(*now.Load(), e)
			now.Store(&next)
			return nil
		},
		Gatherer: prometheus.NewRegistry(), Logger: log.NewNopLogger(),
	})
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	return server.URL, now, denied
}

func TestApprove(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		by, path, body string
		expires        time.Duration
		code           int
		want           string
		taken          bool
	}{
		"the plan":           {"ada", "one", `{"plan":"feed"}`, time.Minute, 200, `"by": "ada"`, true},
		"by nobody":          {"", "one", `{"plan":"feed"}`, time.Minute, 403, "receiver.approvers", false},
		"by no approver":     {"mallory", "one", `{"plan":"feed"}`, time.Minute, 409, "not_an_approver", false},
		"another plan":       {"ada", "one", `{"plan":"dead"}`, time.Minute, 409, "other_plan", false},
		"late":               {"ada", "one", `{"plan":"feed"}`, -time.Minute, 409, "late", false},
		"no plan":            {"ada", "one", `{}`, time.Minute, 400, "plan", false},
		"who is not asked":   {"ada", "one", `{"plan":"feed","by":"bob"}`, time.Minute, 400, "by", false},
		"no such incident":   {"ada", "two", `{"plan":"feed"}`, time.Minute, 404, "not found", false},
		"of another website": {"ada", "one", `{"plan":"feed"}`, time.Minute, 403, "", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			url, now, denied := offered(t, time.Now().Add(tt.expires))
			r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url+"/api/v1/incidents/"+tt.path+"/approve", strings.NewReader(tt.body))
			if err != nil {
				t.Fatal(err)
			}
			r.Header.Set(console.ApprovalHeader, tt.by)
			if name == "of another website" {
				r.Header.Set("Origin", "https://evil.example")
			}
			w, body := servetest.Send(t, r)
			if w != tt.code || !strings.Contains(body, tt.want) {
				t.Errorf("%d %s, want %d with %q", w, body, tt.code, tt.want)
			}
			if got := denied.Load(); (got == 1) != (name == "by nobody") {
				t.Errorf("%d denied", got)
			}
			taken := false
			i, _ := now.Load().Incidents.Get("one")
			for _, a := range i.Approvals {
				taken = taken || a.Refused == "" && a.By == "ada"
			}
			if taken != tt.taken {
				t.Errorf("taken = %t, want %t", taken, tt.taken)
			}
		})
	}
}

// TestWhatIsShownOfAnOffer: the commands, the hash and the end of a proposal, and how to approve it.
func TestWhatIsShownOfAnOffer(t *testing.T) {
	t.Parallel()
	url, _, _ := offered(t, opened.Add(10*time.Minute))
	code, page := servetest.Request(t, http.MethodGet, url+"/incidents/one", "")
	for _, want := range []string{"Start-Service -Name &#39;MSSQLSERVER&#39;", "hypervigilctl approve one --plan feed", `datetime="2026-11-23T08:10:00Z"`, "G22 mode_propose"} {
		if code != http.StatusOK || !strings.Contains(page, want) {
			t.Errorf("the page (%d) does not show %q:\n%s", code, want, page)
		}
	}
}

// TestWhoseTransactionIsInterrupted: an approver can call its owner first. Others, the API and the ledger do not get the names, and what a
// client calls itself stays text.
func TestWhoseTransactionIsInterrupted(t *testing.T) {
	t.Parallel()
	b := newBrowser(t)
	s := *b.state.Load()
	i, _ := s.Incidents.Get("one")
	i.Alert.StartsAt = opened
	s.Incidents = s.Incidents.With(i)
	work := evidence.Work{Oldest: 10 * time.Minute, By: evidence.Client{Login: `CORP\grace`, Host: "<b>PC1</b>", Program: "Excel\n2016"}}
	s.VMs = s.VMs.With(i.VM, incident.VM{VMStats: evidence.VMStats{Work: map[string]evidence.Reading[evidence.Work]{i.Instance: {At: opened, Value: work}}}})
	b.state.Store(&s)
	if page := b.send("GET", "/incidents/one", nil).Body.String(); !strings.Contains(page, "may need 10\u00a0min more") || strings.Contains(page, "grace") {
		t.Errorf("somebody who is not signed in sees who is connected, or not how long the rollback takes:\n%s", page)
	}
	b.signIn()
	const want = `<dd>CORP\grace on &lt;b&gt;PC1&lt;/b&gt;, with Excel 2016.</dd>`
	if page := b.send("GET", "/incidents/one", nil).Body.String(); !strings.Contains(page, want) {
		t.Errorf("the form lacks %s:\n%s", want, page)
	}
	if stored, err := json.Marshal(work); err != nil || strings.Contains(string(stored), "grace") {
		t.Errorf("the ledger and the API get %s, %v", stored, err)
	}
}
