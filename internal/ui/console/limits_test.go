//go:build !race

package console_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-kit/log"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/ledger/audit"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/test/support/quiet"
	"github.com/hypervigil/hypervigil/internal/test/support/requesttest"
	"github.com/hypervigil/hypervigil/internal/ui/console"
)

func TestNoRandomRequestCostsTooMuch(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for some seconds")
	}
	randomRequests(t).Run(t)
}

func TestNoRandomRequestTakesTooLong(t *testing.T) {
	quiet.Need(t)
	r := randomRequests(t)
	r.Timed = true
	r.Run(t)
}

// randomRequests has 1,000 VMs, and as many pauses and bytes of incidents as the defaults allow.
func randomRequests(t *testing.T) requesttest.Reader {
	small := state()
	cluster := small.Config.Clusters[0]
	cluster.Nodes = []*config.Node{{Name: "HV1"}}
	for n := range 1000 {
		cluster.VirtualMachines = append(cluster.VirtualMachines, &config.VirtualMachine{
			Name: fmt.Sprint("SQL", n), Policy: config.StandardPolicy, SQLServers: []*config.SQLServer{{Instance: config.DefaultInstance}},
		})
	}
	s := incident.New(small.Config, opened)
	i, _ := small.Incidents.Get("one")
	i.Timeline = slices.Repeat([]incident.Entry{{At: opened, Event: "held", Detail: strings.Repeat("x", 600)}}, 100)
	for n := range 1000 {
		i.ID = fmt.Sprint(n)
		i.VM.Name = fmt.Sprint("SQL", n)
		s.Incidents = s.Incidents.With(i)
		s.Pauses[i.ID] = guard.Pause{ID: i.ID, Cluster: cluster.Name, Reason: strings.Repeat("<", 1000), Expires: time.Now().Add(time.Hour)}
	}
	b := newBrowser(t)
	b.state.Store(&s)
	return requesttest.Reader{
		Handler: b.handler, Routes: requesttest.Routes(t, "."), Parameters: requesttest.Parameters(t, "."), Requests: 3,
		Valid: map[string]string{"cluster": cluster.Name, "vm": "SQL1", "node": "HV1", "id": "1", "name": "none"},
	}
}

func TestAnUploadIsNotRead(t *testing.T) {
	t.Parallel()
	for _, path := range []string{"/incidents", "/reports", "/api/v1/report"} {
		body := strings.NewReader("--x\r\nContent-Disposition: form-data; name=a; filename=a\r\n\r\n" + strings.Repeat("a", 1<<20))
		r := httptest.NewRequest("GET", path, body)
		r.Header.Set("Content-Type", "multipart/form-data; boundary=x")
		newBrowser(t).handler.ServeHTTP(httptest.NewRecorder(), r)
		if read := body.Size() - int64(body.Len()); read > 100_000 {
			t.Errorf("%s has read %d bytes", path, read)
		}
	}
}

// slowClient needs some time for each write, and honours a deadline as a connection does.
type slowClient struct {
	*httptest.ResponseRecorder
	needs    time.Duration
	deadline time.Time
}

func (c *slowClient) SetWriteDeadline(t time.Time) error {
	c.deadline = t
	return nil
}

func (c *slowClient) WriteString(s string) (int, error) { return c.Write([]byte(s)) }

func (c *slowClient) Write(b []byte) (int, error) {
	if !c.deadline.IsZero() && time.Until(c.deadline) < c.needs {
		time.Sleep(time.Until(c.deadline))
		return 0, context.DeadlineExceeded
	}
	time.Sleep(c.needs)
	return c.ResponseRecorder.Write(b)
}

// withSilentLedger is a console whose ledger answers after an hour, and whose recording has ten lines.
func withSilentLedger(t *testing.T) http.Handler {
	t.Helper()
	s := state()
	s.Audit, _ = s.Audit.Append(audit.Entry{At: opened, Event: "held"}, 1<<30)
	h, err := console.New(console.Options{
		State: func() *incident.State { return s }, Take: func(context.Context, incident.Event) error { return nil },
		Reload: func() error { return nil }, Approver: who, Denied: func() {}, Gatherer: prometheus.NewRegistry(), Logger: log.NewNopLogger(),
		List: func(ctx context.Context, _ string, _ func(string, []byte) error) error {
			ctx, cancel := context.WithTimeout(ctx, time.Hour)
			defer cancel()
			<-ctx.Done()
			return ctx.Err()
		},
		Recording: func(ctx context.Context, _ time.Time, w io.Writer) error {
			for range 10 {
				if _, err := fmt.Fprintln(w, "{}"); err != nil {
					return err
				}
			}
			return ctx.Err()
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	return h
}

// fetch returns the status, or 0 if the answer was broken off.
func fetch(h http.Handler, path string, eachWrite time.Duration) (status int) {
	defer func() {
		if p := recover(); p != nil && p != http.ErrAbortHandler {
			panic(p)
		}
	}()
	client := &slowClient{ResponseRecorder: httptest.NewRecorder(), needs: eachWrite}
	h.ServeHTTP(client, httptest.NewRequest("GET", path, nil))
	return client.Code
}

const recordingPath = "/api/v1/replay?events=all"

func TestNoRequestWaitsForALedgerOrAClient(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h := withSilentLedger(t)
		for _, path := range []string{"/", "/api/v1/incidents", "/api/v1/incidents/one/evidence", "/api/v1/audit", recordingPath} {
			began := time.Now()
			fetch(h, path, time.Hour)
			if took := time.Since(began); took > 30*time.Second {
				t.Errorf("%s took %v", path, took)
			}
		}
	})
}

func TestOneRecordingIsSentAtATime(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h := withSilentLedger(t)
		slow := make(chan int)
		go func() { slow <- fetch(h, recordingPath, 20*time.Second) }()
		synctest.Wait()
		meanwhile := fetch(h, recordingPath, 0)
		first := <-slow
		afterwards := fetch(h, recordingPath, 0)
		if first != http.StatusOK || meanwhile != http.StatusTooManyRequests || afterwards != http.StatusOK {
			t.Errorf("a slow download: %d, one meanwhile: %d, one afterwards: %d; want 200, 429, 200", first, meanwhile, afterwards)
		}
	})
}
