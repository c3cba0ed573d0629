// Package maintenance makes Alertmanager follow the maintenances in the receiver's state: it mutes the pages about what is maintained, and
// posts the message at the end. It decides nothing about actions.
//
//	k := maintenance.NewKeeper(maintenance.Options{State: state, Alertmanagers: client, URL: console, Logger: logger})
//	go k.Run(ctx)
//
// Silences and messages depend on the state alone, so a restart, another leader or an Alertmanager that has lost its data needs nothing
// more. Each silence has its end from the start, and so ends without the receiver. A Keeper is safe for concurrent use.
package maintenance

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-kit/log"
	"github.com/go-kit/log/level"

	"github.com/hypervigil/hypervigil/internal/alerting/alertmanager"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

const (
	// syncEvery is well below the 10 s for which Alertmanager holds a new alert back, so that a window mutes from its start.
	syncEvery   = 5 * time.Second
	syncTimeout = 3 * time.Second
)

// Alertmanagers are those of the present configuration.
type Alertmanagers interface {
	SetMutes(ctx context.Context, clusters []string, want []alertmanager.Mute) error
	Post(context.Context, []alertmanager.Notice) error
}

// Options are the dependencies of a Keeper. Only OtherMutes is optional.
type Options struct {
	State         func() *incident.State
	Alertmanagers Alertmanagers
	URL           func() string // of the console, without a trailing slash; it may be nil
	Logger        log.Logger
	// OtherMutes lists the receiver's further silences. The Keeper sets them too, because it ends each silence that it does not want.
	OtherMutes func(*incident.State, time.Time) []alertmanager.Mute
}

// Keeper keeps the Alertmanagers up to date.
type Keeper struct {
	Options
	failure    atomic.Pointer[error]
	postFailed bool // the last post has failed, and the failure is logged

	mu        sync.Mutex // one Sync at a time, or two would set the same silence
	noneMuted bool       // the last Sync has ended all silences in all Alertmanagers
}

// NewKeeper sends nothing before Run or Sync.
func NewKeeper(o Options) *Keeper { return &Keeper{Options: o} }

// Run works until ctx ends.
func (k *Keeper) Run(ctx context.Context) {
	tick := time.NewTicker(syncEvery)
	defer tick.Stop()
	for {
		_ = k.Sync(ctx) // Sync logs its own failures
		k.post(ctx)
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// Sync sets and ends silences now. The error names each Alertmanager that has not taken the change.
func (k *Keeper) Sync(ctx context.Context) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	s := k.State()
	want := Mutes(s, time.Now())
	if k.OtherMutes != nil {
		want = append(want, k.OtherMutes(s, time.Now())...)
	}
	nothingToEnd := k.noneMuted || len(s.Maintenances) == 0
	if len(want) == 0 && nothingToEnd {
		return nil
	}
	var clusters []string
	for name := range s.Clusters {
		clusters = append(clusters, name)
	}
	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()
	err := k.Alertmanagers.SetMutes(ctx, clusters, want)
	k.noneMuted = err == nil && len(want) == 0
	switch earlier := k.Failure(); {
	case err != nil && earlier == nil:
		level.Warn(k.Logger).Log("msg", "silences of a maintenance not changed", "err", err)
	case err == nil && earlier != nil:
		level.Info(k.Logger).Log("msg", "silences of a maintenance changed again")
	}
	k.failure.Store(&err)
	return err
}

// Failure is the error of the newest Sync that had something to send.
func (k *Keeper) Failure() error {
	if err := k.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// post sends the messages that are due. It logs only the first of a series of failures.
func (k *Keeper) post(ctx context.Context) {
	console := ""
	if k.URL != nil {
		console = k.URL()
	}
	list := Messages(k.State(), console, time.Now())
	if len(list) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()
	err := k.Alertmanagers.Post(ctx, list)
	if err != nil && !k.postFailed {
		level.Warn(k.Logger).Log("msg", "message about a maintenance not posted", "err", err)
	}
	k.postFailed = err != nil
}
