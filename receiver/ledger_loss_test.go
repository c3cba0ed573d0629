package receiver_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/ledger"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// TestALostLedgerPausesRecovery: a pause that an old copy of the ledger, or a new one, has forgotten must not be followed by a command.
func TestALostLedgerPausesRecovery(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	for name, tt := range map[string]struct {
		lose func(path, old string) error
		want string // the reason of the receiver's own pause; empty: there is none
	}{
		"kept":        {func(string, string) error { return nil }, ""},
		"an old copy": {func(path, old string) error { return os.Rename(old, path) }, "the ledger is an old copy"},
		"a new one":   {func(path, _ string) error { return os.Remove(path) }, "the ledger is new"},
		"an old copy on another machine": {
			func(path, old string) error { return errors.Join(os.Rename(old, path), os.Remove(path+".head")) },
			"the ledger may be an old copy: the file ",
		},
		"a damaged file beside it": {func(path, _ string) error { return os.Truncate(path+".head", 20) }, "the ledger may be an old copy or a new one"},
		"an empty one":             {func(path, _ string) error { return os.Truncate(path+".head", 0) }, "the ledger may be an old copy or a new one"},
		"one of another format": {
			func(path, _ string) error { return os.WriteFile(path+".head", []byte("{}"), 0o600) }, "the ledger may be an old copy or a new one",
		},
		"one that cannot be read": {
			func(path, _ string) error { return errors.Join(os.Remove(path+".head"), os.Mkdir(path+".head", 0o700)) },
			"the ledger may be an old copy or a new one",
		},
		"that of an older release, which kept no file beside it": {func(path, _ string) error {
			store, err := ledger.OpenBolt(path, ledger.Options{})
			if err != nil {
				return err
			}
			return errors.Join(store.Commit(t.Context(), 1, []ledger.Op{{Key: "head"}}), store.Close(), os.Remove(path+".head"))
		}, ""},
	} {
		virtual.Run(t, name, func(t *testing.T) {
			c := newChain(t, quickPolicy)
			path := filepath.Join(filepath.Dir(c.config), "ledger.db")
			run := func(reason string) {
				s := c.serveAndCheckLedger()
				pause(t, s.web.URL, reason)
				s.stop()
			}
			run("the first")
			old := path + ".old"
			if b, err := os.ReadFile(path); err != nil || os.WriteFile(old, b, 0o600) != nil {
				t.Fatal(err)
			}
			run("the second")
			if err := tt.lose(path, old); err != nil {
				t.Fatal(err)
			}
			s := c.serveAndCheckLedger()
			until(t, "the receiver's own pause", 10*time.Second, func() (bool, string) {
				own := ""
				for _, p := range pauses(t, s.web.URL) {
					if p.Owner == "Hypervigil" {
						own += p.Reason
					}
				}
				return strings.HasPrefix(own, tt.want) && (own == "") == (tt.want == ""), own
			})
		})
	}
}

// TestAFileThatCannotBeWrittenIsCounted, because an alert depends on that (HypervigilLedgerLossUnnoticed).
func TestAFileThatCannotBeWrittenIsCounted(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := newChain(t, quickPolicy)
		if err := os.Mkdir(filepath.Join(filepath.Dir(c.config), "ledger.db.head"), 0o700); err != nil {
			t.Fatal(err)
		}
		s := c.serve()
		until(t, "the failure in the metrics", 30*time.Second, func() (bool, string) {
			return s.headFailed(), "none"
		})
	})
}

// TestAnUnansweredQuestionOutlivesARestart: with a new ledger and no file beside it, Prometheus is asked until it has answered once. Metrics of
// this receiver's own first start are no sign of an earlier one.
func TestAnUnansweredQuestionOutlivesARestart(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := newChain(t, quickPolicy)
		var answers atomic.Bool
		asked := make(chan time.Time, 100)
		prometheus := virtual.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if !strings.Contains(r.FormValue("query"), "hypervigil_vm_latched") || !answers.Load() {
				http.Error(w, "starting", http.StatusServiceUnavailable)
			} else {
				fmt.Fprint(w, `{"status":"success","data":{"resultType":"vector","result":[{"metric":{},"value":[1,"4"]}]}}`)
			}
			if at, err := time.Parse(time.RFC3339, r.FormValue("time")); err == nil {
				asked <- at
			}
		}))
		t.Cleanup(prometheus.Close)
		c.prometheus(prometheus.URL)
		s := c.serve()
		first := <-asked
		s.stop()
		answers.Store(true)
		s = c.serve()
		until(t, "the receiver's own pause", 30*time.Second, func() (bool, string) {
			all := pauses(t, s.web.URL)
			return len(all) == 1, fmt.Sprint(all)
		})
		if again := <-asked; !again.Equal(first) {
			t.Errorf("Prometheus was asked about the time before %s, and after a restart about the time before %s", first, again)
		}
	})
}

// TestPrometheusRemembersALostDisk: without the ledger and the file beside it, only Prometheus knows that this is no first start.
func TestPrometheusRemembersALostDisk(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	virtual.Test(t, func(t *testing.T) {
		for _, known := range []bool{true, false} {
			c := newChain(t, quickPolicy)
			prometheus := virtual.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				result := ""
				if known && strings.Contains(r.FormValue("query"), `hypervigil_vm_latched{cluster=~"hv-lab"}`) {
					result = `{"metric":{},"value":[1,"4"]}`
				}
				fmt.Fprintf(w, `{"status":"success","data":{"resultType":"vector","result":[%s]}}`, result)
			}))
			t.Cleanup(prometheus.Close)
			c.prometheus(prometheus.URL)
			s := c.serveAndCheckLedger()
			if all := pauses(t, s.web.URL); len(all) > 0 != known {
				t.Errorf("Prometheus knows a receiver: %t; pauses: %+v", known, all)
			}
		}
	})
}

// prometheus configures its URL.
func (c *chain) prometheus(url string) {
	c.t.Helper()
	text, err := os.ReadFile(c.config)
	if err != nil {
		c.t.Fatal(err)
	}
	with := strings.Replace(string(text), "\nreceiver:\n", "\nreceiver:\n  prometheus: "+url+"\n", 1)
	if err := os.WriteFile(c.config, []byte(with), 0o600); err != nil {
		c.t.Fatal(err)
	}
}

// serveAndCheckLedger starts a receiver and waits for the end of its check for a lost ledger. Only after that check does a receiver write
// the file beside the ledger, or fail to. Readiness would say nothing about the check.
func (c *chain) serveAndCheckLedger() *served {
	c.t.Helper()
	began := time.Now()
	time.Sleep(time.Second) // in virtual time, the last run may have written the file at this very moment
	s := c.serve()
	until(c.t, "the file beside the ledger", 30*time.Second, func() (bool, string) {
		text, _ := os.ReadFile(filepath.Join(filepath.Dir(c.config), "ledger.db.head"))
		var head incident.Head
		written := json.Unmarshal(text, &head) == nil && head.At.After(began)
		return written || s.headFailed(), string(text)
	})
	return s
}

// headFailed reports whether the metrics count a failure to write the file beside the ledger.
func (s *served) headFailed() bool {
	_, text := get(s.chain.t, s.web.URL+"/metrics")
	_, after, _ := strings.Cut(text, "\nhypervigil_receiver_ledger_head_errors_total ")
	count, _, _ := strings.Cut(after, "\n")
	return count != "" && count != "0"
}

// pause pauses one VM.
func pause(t *testing.T, web, reason string) {
	t.Helper()
	body := `{"cluster":"hv-lab","vm":"SQL01","owner":"ada","reason":"` + reason + `"}`
	operate(t, http.StatusCreated, http.MethodPost, web+"/api/v1/pauses", body)
}

func pauses(t *testing.T, web string) []guard.Pause {
	t.Helper()
	var all struct{ Pauses []guard.Pause }
	_, text := get(t, web+"/api/v1/pauses")
	if err := json.NewDecoder(strings.NewReader(text)).Decode(&all); err != nil {
		t.Fatal(err)
	}
	return all.Pauses
}
