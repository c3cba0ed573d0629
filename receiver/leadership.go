package receiver

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/go-kit/log"
	"github.com/go-kit/log/level"

	"github.com/hypervigil/hypervigil/internal/alerting/webhook"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/ledger/etcd"
	"github.com/hypervigil/hypervigil/internal/ledger/leader"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/ui/console"
)

// With etcd, several receivers run. Each of them accepts alerts. The one that etcd elected leads: it decides and acts. The others
// stand by: they store their alerts in etcd for the leader.

const (
	electionRetry = time.Second // after an error of etcd
	resignTimeout = 2 * time.Second
)

// openEtcd connects to etcd. This receiver stands by until Run.
func (r *Receiver) openEtcd(cfg *config.Config) error {
	o := r.options
	settings := cfg.Receiver.Ledger.Etcd
	name, err := os.Hostname()
	if err != nil {
		return err
	}
	access, err := etcd.Configured(settings)
	if err != nil {
		return err
	}
	store, err := etcd.Open(context.Background(), access)
	if err != nil {
		return err
	}
	r.store = store
	r.etcd = store
	if old, err := etcd.Outdated(context.Background(), access); err == nil && len(old) > 0 {
		level.Warn(o.Logger).Log("msg", "etcd is too old; install "+etcd.LeastVersion+" or later from "+etcd.Releases,
			"members", strings.Join(old, ", "))
	}
	r.standby = console.Standby(console.Options{
		Leader: r.leader, Reload: r.requests.Request, Reloaded: r.lastReload, Gatherer: o.Registry,
		Logger: log.With(o.Logger, "component", "console"), Hosts: o.Hosts, URL: o.URL, Installation: o.installation(),
	})
	r.candidate, err = leader.New(leader.Options{
		Client: store.Client(), Election: store.Election(), Name: name, URL: o.URL, Lease: settings.Lease,
	})
	return err
}

// compete leads whenever this receiver is elected, until ctx ends.
func (r *Receiver) compete(ctx context.Context) {
	logger := log.With(r.options.Logger, "component", "election")
	for ctx.Err() == nil {
		won, err := r.candidate.Campaign(ctx)
		if err == nil {
			level.Info(logger).Log("msg", "this receiver leads", "epoch", won.Epoch())
			err = r.lead(ctx, won)
			level.Info(logger).Log("msg", "this receiver stands by", "epoch", won.Epoch())
		}
		if err == nil || ctx.Err() != nil {
			continue
		}
		level.Error(logger).Log("msg", "leadership failed", "err", err)
		select {
		case <-ctx.Done():
		case <-time.After(electionRetry):
		}
	}
}

// lead decides and acts until the leadership is lost or handed over, or ctx ends. It resigns after the last command has
// returned, so that the command's result is on record for the next leader.
func (r *Receiver) lead(ctx context.Context, won *leader.Term) error {
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), resignTimeout)
		defer cancel()
		_ = won.Resign(ctx) // otherwise the lease ends by itself
	}()
	var watch sync.WaitGroup
	defer watch.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watch.Go(func() {
		select {
		case <-won.Lost():
			cancel()
		case <-ctx.Done():
		}
	})
	t, err := r.begin(won)
	if err != nil {
		return err
	}
	// While the last commands return, notifications go to the next leader.
	context.AfterFunc(t.driver.ctx, func() { r.term.CompareAndSwap(t, nil) })
	err = t.run(ctx)
	r.term.CompareAndSwap(t, nil)
	return errors.Join(err, t.close())
}

// begin makes a term. It blocks reloads meanwhile, because the new term would miss them.
func (r *Receiver) begin(won *leader.Term) (*term, error) {
	r.reloading.Lock()
	defer r.reloading.Unlock()
	t, err := r.newTerm(won.Epoch())
	if err != nil {
		return nil, err
	}
	t.driver.valid = won.Valid
	r.term.Store(t)
	return t, nil
}

// deliver stores a notification for the leader.
func (r *Receiver) deliver(ctx context.Context, n webhook.Notification) error {
	value, err := json.Marshal(n)
	if err != nil {
		return err
	}
	return r.etcd.Deliver(ctx, value)
}

// collect takes the notifications that other receivers have stored.
func (t *term) collect(ctx context.Context) {
	for ctx.Err() == nil {
		err := t.receiver.etcd.Deliveries(ctx, func(value []byte) error {
			var n webhook.Notification
			if err := json.Unmarshal(value, &n); err != nil {
				level.Error(t.receiver.options.Logger).Log("msg", "stored notification not readable; dropped", "err", err)
				return nil
			}
			return t.accept(ctx, n)
		})
		if ctx.Err() != nil {
			return
		}
		level.Warn(t.receiver.options.Logger).Log("msg", "stored notifications not read; trying again", "err", err)
		select {
		case <-ctx.Done():
		case <-time.After(electionRetry):
		}
	}
}

// leader returns the receiver that leads, for the console.
func (r *Receiver) leader(ctx context.Context) (console.Leader, error) {
	if r.candidate != nil {
		l, err := r.candidate.Leader(ctx)
		return console.Leader{Name: l.Name, URL: l.URL, Since: l.Since, Here: r.term.Load() != nil}, err
	}
	name, err := os.Hostname()
	started := r.term.Load().driver.state.Load().Started
	return console.Leader{Name: name, URL: r.options.URL, Since: started, Here: true, Alone: true}, err
}

// handOver ends the term, so that another receiver is elected. It refuses if no other receiver stands by: this receiver would be
// elected again, and would only repeat its hold-off.
func (t *term) handOver(ctx context.Context, by string) error {
	if t.receiver.candidate == nil {
		return errors.New("there is no other receiver: the ledger is a file")
	}
	hasStandby, err := t.receiver.candidate.Others(ctx)
	if err != nil {
		return err
	}
	if !hasStandby {
		return errors.New("no other receiver stands by; start one first")
	}
	// A slow ledger is one reason to hand over. So the term ends even if the record of the handover was not written in time.
	err = t.driver.take(ctx, incident.LeadHandedOver{At: now(), By: by})
	if err != nil && !errors.Is(err, errNotTaken) {
		return err
	}
	t.driver.stop()
	return nil
}
