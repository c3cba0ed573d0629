package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/go-kit/log"
	"github.com/prometheus/client_golang/prometheus"
	bolt "go.etcd.io/bbolt"

	"github.com/hypervigil/hypervigil/internal/alerting/webhook"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/freeport"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/setup/drill"
	"github.com/hypervigil/hypervigil/receiver"
)

// The webhook's row: notifications go out at their time whether or not the one before was answered. The floor and the
// webhook alternate in phases.
const (
	webhookRate    = 200 // a second
	webhookAlerts  = 50
	webhookServers = 4 // that the alerts are about
	webhookPhase   = 5 * time.Second
	webhookCount   = int(webhookPhase/time.Second) * webhookRate
	webhookPhases  = 6 // of each
	webhookFloor   = 5 * time.Millisecond
	webhookLongest = 10 * time.Millisecond
)

// benchWebhook posts to a receiver over loopback, with the ledger on the file system of the run's folder, and writes the
// same bytes to a bare bbolt file beside it, one transaction each as they come.
func benchWebhook(ctx context.Context, b *bench) (outcome, error) {
	l, err := startLab(b.files, model.Default(model.Quick()), config.NTLM)
	if err != nil {
		return outcome{}, err
	}
	defer l.Close()
	alertmanager := httptest.NewServer(http.NotFoundHandler()) // so nothing is done about what is posted
	defer alertmanager.Close()
	config, err := configure(l, alertmanager.URL)
	token, err2 := os.ReadFile(filepath.Join(b.files, "webhook.token"))
	address, err3 := freeport.Address()
	if err := errors.Join(err, err2, err3); err != nil {
		return outcome{}, err
	}
	r, err := receiver.New(receiver.Options{ConfigFile: config, Logger: log.NewNopLogger(), Registry: prometheus.NewRegistry()})
	if err != nil {
		return outcome{}, err
	}
	defer r.Close()
	var work sync.WaitGroup
	defer work.Wait()
	running, stop := context.WithCancel(ctx)
	defer stop()
	work.Go(func() { _ = r.Run(running) })
	work.Go(func() { _ = r.ServeWebhook(running, address) })
	h := &hook{
		receiver: r, url: "http://" + address + webhook.DefaultPath, token: strings.TrimSpace(string(token)),
		client: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 100}},
	}
	defer h.client.CloseIdleConnections()
	first := notification(0)
	if ended := drill.Until(ctx, func() bool { err = h.post(ctx, first); return err == nil }); ended != nil {
		return outcome{}, errors.Join(ended, err)
	}
	return h.compare(ctx, filepath.Join(b.files, "bare.db"))
}

// compare alternates between the hook and a bare bbolt file, which it creates.
func (h *hook) compare(ctx context.Context, file string) (outcome, error) {
	bare, err := openBare(file)
	if err != nil {
		return outcome{}, err
	}
	defer bare.Close()
	var floor, took []float64
	var refused int
	var why error // of the last one
	for phase := range 2 * webhookPhases {
		// What is posted and written is made beforehand: it is the sender's work.
		bodies := make([][]byte, webhookCount)
		for i := range bodies {
			bodies[i] = notification(phase*webhookCount + i)
		}
		do := func(ctx context.Context, n int) error { return h.post(ctx, bodies[n]) }
		list := &took
		if phase%2 == 0 {
			do = func(_ context.Context, n int) error {
				return bare.Update(func(tx *bolt.Tx) error {
					return tx.Bucket([]byte(bareBucket)).Put(fmt.Appendf(nil, "%d/%d", phase, n), bodies[n])
				})
			}
			list = &floor
		}
		more, errs := openLoop(ctx, webhookCount, webhookPhase, do)
		*list = append(*list, more...)
		for _, err := range errs {
			if err != nil {
				refused, why = refused+1, err
			}
		}
	}
	if err := ctx.Err(); err != nil {
		return outcome{}, err
	}
	if n, err := h.incidents(); err != nil || n != webhookServers {
		return outcome{}, fmt.Errorf("the notifications opened %d incidents, want %d: %v", n, webhookServers, err)
	}
	note := fmt.Sprintf("each from the moment at which it was due; %d phases of %s of each, alternating; a limit in ms holds where the "+
		"floor is at most %s", webhookPhases, webhookPhase, webhookFloor)
	if why != nil {
		note += "; " + why.Error()
	}
	return outcome{Samples: len(took), Figures: webhookFigures(floor, took, refused), Note: note}, nil
}

// webhookFigures compares the times of both, in milliseconds. A notification that is refused is answered after a second at
// most, which the floor's are not: where the 99th percentile is that of a refused one, it is not reached however small it is.
func webhookFigures(floor, took []float64, refused int) []figure {
	low, p99 := drill.Percentile(floor, 99), drill.Percentile(took, 99)
	ratio, longest := fact("webhook, 99th percentile, of bare bbolt's", p99/low, "×"), fact("webhook, 99th percentile", p99, "ms")
	if low <= float64(webhookFloor)/1e6 {
		longest = atMost(longest.Name, p99, "ms", float64(webhookLongest)/1e6)
	}
	if refused*100 > len(took) {
		longest.Met = longest.AtMost == nil
	}
	return []figure{
		fact("bare bbolt, median", median(floor), "ms"),
		fact("bare bbolt, 99th percentile", low, "ms"),
		atMost("not written within a second, or refused", float64(refused), "", 0),
		fact("webhook, median", median(took), "ms"),
		ratio, longest,
	}
}

// openLoop starts n within a time, evenly and whether or not the one before has ended, and returns how long after its moment each was
// done, in milliseconds.
func openLoop(ctx context.Context, n int, within time.Duration, do func(context.Context, int) error) (took []float64, errs []error) {
	took, errs = make([]float64, n), make([]error, n)
	var open sync.WaitGroup
	began := time.Now()
	for i := range n {
		due := began.Add(within * time.Duration(i) / time.Duration(n))
		select {
		case <-ctx.Done():
		case <-time.After(time.Until(due)):
		}
		open.Go(func() {
			errs[i] = do(ctx, i)
			took[i] = float64(time.Since(due)) / 1e6
		})
	}
	open.Wait()
	return took, errs
}

// hook is a receiver that monitors a healthy lab.
type hook struct {
	receiver *receiver.Receiver
	url      string
	token    string
	client   *http.Client
}

// notification is what Alertmanager would post the n-th time: 50 alerts about the lab's SQL Servers, each time of another moment.
func notification(n int) []byte {
	at := time.Now().Add(-time.Minute)
	alerts := make([]map[string]any, 0, webhookAlerts)
	for i := range webhookAlerts {
		alerts = append(alerts, map[string]any{
			"status": "firing", "startsAt": at, "endsAt": time.Time{},
			"generatorURL": "http://prometheus.corp.example:9090/graph?g0.expr=mssql_up+%3D%3D+0",
			"fingerprint":  fmt.Sprintf("%016x", n*webhookAlerts+i),
			"labels": map[string]string{
				"alertname": fmt.Sprintf("SQLServerDown%d", i/webhookServers), "cluster": "hv-lab", "vm": fmt.Sprintf("SQL%02d", 1+i%webhookServers),
				"sql_instance": "MSSQLSERVER", "fault": "service", "severity": "critical", "hypervigil": "act",
			},
			"annotations": map[string]string{
				"summary":     "SQL Server does not accept connections",
				"description": "The port refuses connections and the service does not run.",
				"runbook_url": "https://hypervigil.example/runbooks/SQLServerDown",
			},
		})
	}
	b, err := json.Marshal(map[string]any{
		"version": "4", "groupKey": fmt.Sprintf(`{}:{cluster="hv-lab", group="%d"}`, n%100), "truncatedAlerts": 0,
		"status": "firing", "receiver": "hypervigil",
		"groupLabels": map[string]string{}, "commonLabels": map[string]string{}, "commonAnnotations": map[string]string{},
		"externalURL": "http://alertmanager.corp.example:9093", "alerts": alerts,
	})
	if err != nil {
		panic(err) // maps of strings
	}
	return b
}

// post posts a notification and wants it accepted.
func (h *hook) post(ctx context.Context, body []byte) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, h.url, bytes.NewReader(body))
	if err != nil {
		return err
	}
	r.Header.Set("Authorization", "Bearer "+h.token)
	_, err = send(h.client, r, http.StatusAccepted)
	return err
}

// incidents counts those that the notifications opened.
func (h *hook) incidents() (int, error) {
	answer := httptest.NewRecorder()
	h.receiver.Web().ServeHTTP(answer, httptest.NewRequest(http.MethodGet, "http://localhost/api/v1/incidents", nil))
	var list struct{ Incidents []json.RawMessage }
	err := json.Unmarshal(answer.Body.Bytes(), &list)
	return len(list.Incidents), err
}

// bareBucket holds what bare bbolt is given.
const bareBucket = "bare"

// openBare opens a bbolt file as the ledger opens its own.
func openBare(path string) (*bolt.DB, error) {
	db, err := bolt.Open(path, 0o600, &bolt.Options{FreelistType: bolt.FreelistMapType, InitialMmapSize: 64 << 20})
	if err != nil {
		return nil, err
	}
	err = db.Update(func(tx *bolt.Tx) error {
		_, err := tx.CreateBucket([]byte(bareBucket))
		return err
	})
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return db, nil
}
