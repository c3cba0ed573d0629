package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"sync"
	"time"

	"github.com/go-kit/log"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/ledger"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	availability "github.com/hypervigil/hypervigil/internal/reporting/history"
	monthly "github.com/hypervigil/hypervigil/internal/reporting/report"
	"github.com/hypervigil/hypervigil/receiver"
)

const (
	historyServers = 1000
	historyMonths  = 13
	historyTrials  = 5
)

// benchHistory starts a receiver of 1,000 SQL Servers with an empty ledger, and with one that has 13 months. Then it lets the receiver run,
// and asks for the first page and for reports. The lab runs in the same process.
func benchHistory(ctx context.Context, b *bench) (outcome, error) {
	l, err := startFleet(b.files, 1+historyServers/25, historyServers, config.Basic)
	if err != nil {
		return outcome{}, err
	}
	defer l.Close()
	alertmanager := httptest.NewServer(http.NotFoundHandler())
	defer alertmanager.Close()
	file, err := configure(l, alertmanager.URL)
	if err != nil {
		return outcome{}, err
	}
	cfg, err := config.Load(file)
	if err != nil {
		return outcome{}, err
	}
	open := func() (*receiver.Receiver, error) {
		return receiver.New(receiver.Options{ConfigFile: file, Logger: log.NewNopLogger(), Registry: prometheus.NewRegistry()})
	}
	start := func() error {
		r, err := open()
		if err != nil {
			return err
		}
		return r.Close()
	}
	empty, err := medianTime(start)
	if err := errors.Join(err, fillHistory(ctx, cfg, time.Now())); err != nil {
		return outcome{}, err
	}
	full, err := medianTime(start)
	info, err2 := os.Stat(cfg.Receiver.Ledger.Path)
	r, err3 := open()
	if err := errors.Join(err, err2, err3); err != nil {
		return outcome{}, err
	}
	defer r.Close()
	var work sync.WaitGroup
	defer work.Wait()
	running, stop := context.WithCancel(ctx)
	defer stop()
	work.Go(func() { _ = r.Run(running) })
	if err := pause(ctx, restWarmUp); err != nil {
		return outcome{}, err
	}
	figures := []figure{
		fact("ledger", float64(info.Size())/1e6, "MB"), fact("start with an empty ledger", empty, "s"),
		atMost("start with 13 months, longer by", full-empty, "s", 1),
	}
	oldest := (availability.MonthOf(time.Now()) - historyMonths).Begin().Format(monthly.MonthFormat)
	for _, page := range []struct {
		name, path string
		goal       float64
	}{
		{"first page", "/", 0.5},
		{"report of the present month, page", "/reports", 2},
		{"report of the oldest month, page", "/reports?month=" + oldest, 2},
		{"report of the oldest month, JSON", "/api/v1/report?month=" + oldest, 2},
	} {
		took, err := medianTime(func() error {
			w := httptest.NewRecorder()
			if r.Web().ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodGet, page.path, nil)); w.Code != http.StatusOK || w.Body.Len() < 50*historyServers {
				return fmt.Errorf("get %s: status %d with %d bytes", page.path, w.Code, w.Body.Len())
			}
			return nil
		})
		if err != nil {
			return outcome{}, err
		}
		figures = append(figures, atMost(page.name, took, "s", page.goal))
	}
	return outcome{Samples: historyTrials, Figures: figures, Note: "medians; each SQL Server has 3 outages, 2 gaps and a patch night a month"}, nil
}

// medianTime is how many seconds a function takes.
func medianTime(do func() error) (float64, error) {
	var all []float64
	for range historyTrials {
		began := time.Now()
		if err := do(); err != nil {
			return 0, err
		}
		all = append(all, time.Since(began).Seconds())
	}
	return median(all), nil
}

// fillHistory writes the present month and those before it to the ledger.
func fillHistory(ctx context.Context, cfg *config.Config, now time.Time) error {
	first := availability.MonthOf(now) - historyMonths
	head, err := json.Marshal(availability.Head{Since: first.Begin(), Until: now})
	if err != nil {
		return err
	}
	records := []ledger.Op{{Key: availability.HeadKey, Value: head}}
	for m := first; m <= availability.MonthOf(now); m++ {
		for n, vm := range cfg.Clusters[0].VirtualMachines {
			for _, s := range availability.SubjectsOf(cfg.Clusters[0].Name, vm) {
				value, err := json.Marshal(busyMonth(s, m.Begin(), time.Duration(n)*time.Minute, now))
				if err != nil {
					return err
				}
				records = append(records, ledger.Op{Key: m.Key(s), Value: value})
			}
		}
	}
	store, err := ledger.OpenBolt(cfg.Receiver.Ledger.Path, ledger.Options{})
	if err != nil {
		return err
	}
	return errors.Join(store.Commit(ctx, 1, records), store.Close())
}

func busyMonth(s availability.Subject, begin time.Time, shift time.Duration, now time.Time) availability.Record {
	r := availability.Record{Spans: []availability.Span{{From: begin, State: availability.Up}}}
	for n, state := range []availability.State{availability.Down, availability.NotRunning, availability.Down, availability.Maintenance, availability.NotRunning, availability.Down} {
		from := begin.AddDate(0, 0, 1+4*n).Add(shift)
		to := from.Add(20 * time.Minute)
		if to.After(now) {
			break
		}
		r.Spans = append(r.Spans, availability.Span{From: from, State: state}, availability.Span{From: to, State: availability.Up})
		if state == availability.Down {
			r.Outages = append(r.Outages, availability.Outage{
				From: from, To: to, State: state, Incident: s.Cluster + "." + s.VM + "." + s.Name + ".service." + from.Format("20060102T150405.000"),
				Fault: evidence.Service, Plan: availability.Plan{Rung: config.RungRestartService, At: from.Add(2 * time.Second), Stage: availability.WouldAct},
				Closed: true, RepairedBy: incident.BySomebodyElse,
			})
		}
	}
	return r
}
