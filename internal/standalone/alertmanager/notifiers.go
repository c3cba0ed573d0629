package alertmanager

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"time"

	"github.com/prometheus/alertmanager/alert"
	"github.com/prometheus/alertmanager/config"
	"github.com/prometheus/alertmanager/nflog"
	"github.com/prometheus/alertmanager/notify"
	"github.com/prometheus/alertmanager/notify/email"
	"github.com/prometheus/alertmanager/notify/msteamsv2"
	"github.com/prometheus/alertmanager/notify/opsgenie"
	"github.com/prometheus/alertmanager/notify/pagerduty"
	"github.com/prometheus/alertmanager/notify/slack"
	"github.com/prometheus/alertmanager/notify/webhook"
	"github.com/prometheus/alertmanager/template"
	promconfig "github.com/prometheus/common/config"
	"github.com/prometheus/common/model"

	client "github.com/hypervigil/hypervigil/internal/alerting/alertmanager"
)

// notifiers makes those of a receiver. Alertmanager's own function for this would link all 18 kinds, with the client of Amazon SNS.
func notifiers(r config.Receiver, t *template.Template, l *slog.Logger, hook ...promconfig.HTTPClientOption) ([]notify.Integration, error) {
	var all []notify.Integration
	var errs []error
	add := func(kind string, index int, settings notify.ResolvedSender) func(notify.Notifier, error) {
		return func(n notify.Notifier, err error) {
			all, errs = append(all, notify.NewIntegration(n, settings, kind, index, r.Name)), append(errs, err)
		}
	}
	for n, c := range r.EmailConfigs {
		add("email", n, c)(email.New(c, t, l), nil)
	}
	for n, c := range r.MSTeamsV2Configs {
		add("msteamsv2", n, c)(msteamsv2.New(c, t, l))
	}
	for n, c := range r.SlackConfigs {
		add("slack", n, c)(slack.New(c, t, l))
	}
	for n, c := range r.PagerdutyConfigs {
		add("pagerduty", n, c)(pagerduty.New(c, t, l))
	}
	for n, c := range r.OpsGenieConfigs {
		add("opsgenie", n, c)(opsgenie.New(c, t, l))
	}
	for n, c := range r.WebhookConfigs {
		add("webhook", n, c)(webhook.New(c, t, l, hook...))
	}
	return all, errors.Join(errs...)
}

// sendTimeout limits one message of Send.
const sendTimeout = 15 * time.Second

// Send sends a notice once to each channel of a receiver, past routes and silences. It yields the field of each channel with its result.
func (f *Files) Send(ctx context.Context, receiver string, n client.Notice) iter.Seq2[string, error] {
	a := &alert.Alert{Alert: model.Alert{Labels: labelSet(n.Labels), Annotations: labelSet(n.Annotations), StartsAt: n.StartsAt}}
	ctx = notify.WithGroupKey(notify.WithGroupLabels(notify.WithReceiverName(ctx, receiver), a.Labels), a.Labels.String())
	ctx = notify.WithNotificationReason(ctx, notify.ReasonFirstNotification)
	return func(yield func(string, error) bool) {
		for _, channel := range f.receivers[receiver] {
			if !yield(fmt.Sprintf("notify.%s.%s_configs[%d]", receiver, channel.Name(), channel.Index()), send(ctx, channel, a)) {
				return
			}
		}
	}
}

// send does not wait for a notifier that ignores its context, as that for mail does once it is connected.
func send(ctx context.Context, channel notify.Integration, a *alert.Alert) error {
	ctx, cancel := context.WithTimeout(notify.WithNflogStore(ctx, nflog.NewStore(nil)), sendTimeout)
	defer cancel()
	result := make(chan error, 1)
	go func() {
		_, err := channel.Notify(ctx, a)
		result <- err
	}()
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return fmt.Errorf("no answer: %w", ctx.Err())
	}
}

func labelSet(m map[string]string) model.LabelSet {
	set := model.LabelSet{}
	for name, value := range m {
		set[model.LabelName(name)] = model.LabelValue(value)
	}
	return set
}
