//go:build !race

package receiver

import (
	"context"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-kit/log"

	"github.com/hypervigil/hypervigil/internal/alerting/alertmanager"
	"github.com/hypervigil/hypervigil/internal/alerting/maintenance"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/history"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// These tests use the Alertmanager of patch_night_test.go, and so have its build constraint.

// leadWeekly runs the weekly message and its silence for a while, as a receiver does that has just started.
func leadWeekly(t *testing.T, to *alertmanager.Client, at string, lasts time.Duration) {
	cfg := config.Default()
	cfg.Clusters = []*config.Cluster{{Name: "hv"}}
	cfg.Receiver.WeeklyMessage = at
	s := incident.New(cfg, time.Now())
	state := func() *incident.State { return &s }
	w := &weekly{
		url:   func() string { return "" },
		state: state, post: to.Post, logger: log.NewNopLogger(),
		history: func() *history.Book { return &history.Book{Head: history.Head{Until: time.Now()}} },
		view:    func(now time.Time) overview.Overview { return overview.Of(&s, now) },
	}
	keeper := maintenance.NewKeeper(maintenance.Options{State: state, Alertmanagers: to, Logger: w.logger, OtherMutes: weeklyMutes})
	ctx, cancel := context.WithTimeout(t.Context(), lasts)
	defer cancel()
	var work sync.WaitGroup
	work.Go(func() { w.run(ctx) })
	work.Go(func() { keeper.Run(ctx) })
	work.Wait()
}

func TestTheWeeklyMessageIsSentOnce(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	const atOne = "Saturday 01:00 UTC" // virtual time begins on a Saturday, at midnight
	for _, tt := range []struct {
		name string
		at   string
		// The first receiver runs from midnight. After a gap, the second one runs until 04:00.
		first, gap time.Duration
		want       string // the time of the message
	}{
		{name: "another leader just after it", at: atOne, first: 61 * time.Minute, want: "01:00"},
		{name: "a restart just after the post", at: atOne, first: time.Hour + time.Second, gap: time.Hour, want: "01:00"},
		{name: "no receiver at its time", at: atOne, first: 50 * time.Minute, gap: time.Hour, want: "01:52"},
		{name: "no receiver for hours", at: atOne, first: 50 * time.Minute, gap: 3 * time.Hour},
		{name: "it is off", first: time.Hour},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				n := newNightly(t)
				client := nightClient(t, n)
				leadWeekly(t, client, tt.at, tt.first)
				time.Sleep(tt.gap)
				leadWeekly(t, client, tt.at, 4*time.Hour-tt.first-tt.gap)
				got := ""
				for _, message := range n.to("pager") {
					got += message.At.UTC().Format("15:04")
				}
				if got != tt.want || len(n.to("chat")) > 0 {
					t.Errorf("messages: %v, want only this one to people: %q", n.to("pager", "chat"), tt.want)
				}
			})
		})
	}
}

// TestAlertmanagerSendsEachCauseOnce with the generated routes, although each alert is posted again and again.
func TestAlertmanagerSendsEachCauseOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		sent := time.Now()
		crashed := func(i *incident.Incident) { i.Phase, i.HealthyAt = incident.Verifying, sent }
		changes := []func(*incident.Incident){crashed}
		for n := range 30 {
			changes = append(changes, func(i *incident.Incident) {
				crashed(i)
				i.VM.Name, i.Instance, i.Fault, i.OwnerBefore = "VM"+strconv.Itoa(n), evidence.NoInstance, evidence.Network, "HV2"
			})
		}
		state := recoveringState(sent, changes...)
		n := newNightly(t)
		client := nightClient(t, n)
		for range 9 {
			// Programs also get one HypervigilActed for each incident. The outbox keeps those from mail and chats.
			forReaders := slices.DeleteFunc(noticesAt(state, "", time.Now()), func(n alertmanager.Notice) bool {
				return n.Labels["alertname"] == "HypervigilActed"
			})
			nightCheck(t, client.Post(t.Context(), forReaders))
			time.Sleep(time.Minute)
		}
		got := n.to("pager", "chat")
		if len(got) != 2 || len(got[0].Alerts)+len(got[1].Alerts) != 31 || len(n.to("pager")) > 0 {
			t.Errorf("messages: %v, want one for each of the two causes, as news", got)
		}
	})
}
