package simulate

import (
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
)

// TestEachChangeOfTheSite also shows that each event gets as far as the reload, with a crash before that and after it.
func TestEachChangeOfTheSite(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	b := bare(t)
	for _, layer := range config.Layers() {
		playEachChange(t, b, layer)
	}
}

func playEachChange(t *testing.T, b *bases, layer config.Layer) {
	t.Helper()
	for _, event := range siteEventsOn(layer) {
		for _, after := range []time.Duration{-time.Second, -30 * time.Second} {
			change := SiteChange{Event: event.name, Variant: "quick", VM: twoInstances, Fault: model.ServiceCrash, After: after, Lag: 12 * time.Second}
			var history trace
			r := b.play(Schedule{Seed: 2, RunsOn: layer, Site: change}, &history)
			if len(r.violations) > 0 || !r.reached["site: "+event.name] {
				t.Errorf("%s, %+v: broken: %v, or nothing has changed\n%s", layer, change, r.violations, &history)
			}
		}
	}
}
