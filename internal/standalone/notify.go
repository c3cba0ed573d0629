package standalone

import (
	"context"
	"sync"
	"time"

	"github.com/prometheus/alertmanager/alert"
	"github.com/prometheus/common/model"

	client "github.com/hypervigil/hypervigil/internal/alerting/alertmanager"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/setup/generate"
	"github.com/hypervigil/hypervigil/internal/setup/installation"
	"github.com/hypervigil/hypervigil/internal/standalone/delivery"
	"github.com/hypervigil/hypervigil/internal/standalone/outbox"
	"github.com/hypervigil/hypervigil/internal/ui/ctl"
)

// TestNotify sends a test message to all destinations of the section notify at once, with the senders and templates of real alerts. Routes
// and silences do not apply. The program need not run.
func TestNotify(ctx context.Context, cfg *config.Config) ([]ctl.Delivery, error) {
	f, err := offlineOptions("").generate(cfg, newPipe())
	if err != nil {
		return nil, err
	}
	people, news := client.TestNotices(cfg, time.Now())
	console := cfg.ConsoleURL("")
	if installation.Reachable(console) {
		people.Annotations[installation.ConsoleURL] = console
		news.Annotations[installation.ConsoleURL] = console
	}
	notices := map[string]client.Notice{generate.PeopleReceiver: people, generate.NewsReceiver: news}
	ctx, cancel := context.WithTimeout(ctx, outbox.AttemptTimeout)
	defer cancel()

	var deliveries []ctl.Delivery
	var sends []func() *delivery.Failure
	for _, c := range f.alertmanager.Channels() {
		for _, d := range c.Destinations {
			name := c.Field()
			if len(c.Destinations) > 1 {
				name += " (" + d.Name + ")"
			}
			deliveries = append(deliveries, ctl.Delivery{Channel: name})
			sends = append(sends, func() *delivery.Failure { return d.Send(ctx, testMessage(c.Receiver, notices[c.Receiver])) })
		}
	}
	var all sync.WaitGroup
	for n, send := range sends {
		all.Go(func() {
			failure := send()
			if failure != nil {
				deliveries[n].Err = failure
			}
		})
	}
	all.Wait()
	return deliveries, nil
}

func testMessage(receiver string, n client.Notice) delivery.Message {
	a := &alert.Alert{Alert: model.Alert{Labels: labelSet(n.Labels), Annotations: labelSet(n.Annotations), StartsAt: n.StartsAt}}
	return delivery.Message{Receiver: receiver, GroupKey: a.Labels.String(), GroupLabels: a.Labels, Alerts: []*alert.Alert{a}}
}

func labelSet(m map[string]string) model.LabelSet {
	set := model.LabelSet{}
	for name, value := range m {
		set[model.LabelName(name)] = model.LabelValue(value)
	}
	return set
}
