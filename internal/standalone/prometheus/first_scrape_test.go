package prometheus

import (
	"errors"
	"log/slog"
	"testing"
	"time"

	client "github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/hypervigil/hypervigil/internal/standalone/history"
	"github.com/hypervigil/hypervigil/internal/test/support/ostest"
)

func TestAReceiverIsNotMissedBeforeItsFirstScrape(t *testing.T) {
	t.Parallel()
	const cannotAct = "vector(1) unless on () " + signOfReceiver + " == 0"
	for name, c := range map[string]struct {
		scraped []float64
		after   time.Duration
		pages   int
	}{
		"not scraped yet":         {after: 10 * time.Second},
		"the scrape is overdue":   {after: 31 * time.Second, pages: 1},
		"scraped, and can act":    {scraped: []float64{0}, after: 10 * time.Second},
		"scraped, and cannot act": {scraped: []float64{1}, after: 10 * time.Second, pages: 1},
	} {
		logger := slog.New(slog.DiscardHandler)
		store, err := history.New(history.Options{Dir: ostest.HistoryDir(t), Logger: logger, Registry: client.NewRegistry()})
		if err != nil {
			t.Fatal(err)
		}
		p := &Prometheus{Options: Options{Store: store, Logger: logger, Registry: client.NewRegistry()}, restorer: newRestorer(nil)}
		p.files.Store(&Files{})
		now := p.restorer.startedAt.Add(c.after)
		for _, value := range c.scraped {
			appender := store.Appender(t.Context())
			_, err := appender.Append(0, labels.FromStrings("__name__", signOfReceiver), now.UnixMilli(), value)
			if err := errors.Join(err, appender.Commit()); err != nil {
				t.Fatal(err)
			}
		}
		if found, err := p.query()(t.Context(), cannotAct, now); err != nil || len(found) != c.pages {
			t.Errorf("%s: %d pages, error %v; want %d", name, len(found), err, c.pages)
		}
	}
}
