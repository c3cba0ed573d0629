package standalone

import (
	"context"
	"time"

	client "github.com/hypervigil/hypervigil/internal/alerting/alertmanager"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/setup/generate"
	"github.com/hypervigil/hypervigil/internal/ui/ctl"
)

// TestNotify sends a test message to each channel of the section notify, with the notifiers and templates of real alerts. The program need
// not run.
func TestNotify(ctx context.Context, cfg *config.Config) (deliveries []ctl.Delivery, err error) {
	f, err := unstarted("").generate(cfg, newPipe())
	if err != nil {
		return nil, err
	}
	people, news := client.TestNotices(cfg, time.Now())
	for _, to := range []struct {
		receiver string
		notice   client.Notice
	}{{generate.PeopleReceiver, people}, {generate.NewsReceiver, news}} {
		for channel, err := range f.alertmanager.Send(ctx, to.receiver, to.notice) {
			deliveries = append(deliveries, ctl.Delivery{Channel: channel, Err: err})
		}
	}
	return deliveries, nil
}
