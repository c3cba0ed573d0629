//go:build !race

package standalone

import (
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/test/support/proof"
)

func TestTheFirstDayDoesNotLookBroken(t *testing.T) {
	proof.Need(t)
	nobody := func(*virtual) string { return "" }
	site{spec: twoGuests().Serving("SQL01", "SQLSERVERAGENT"), mode: config.Act, installed: true, notify: nobody}.play(t, func(v *virtual) {
		// says checks status and the first page. A text that begins with ! must be missing.
		says := func(texts ...string) {
			v.t.Helper()
			_, status := v.command("hypervigil status")
			for _, shown := range []string{status, spokenText(v.get("/"))} {
				flat := strings.Join(strings.Fields(shown), " ")
				for _, text := range texts {
					text, unwanted := strings.CutPrefix(text, "!")
					if strings.Contains(flat, text) == unwanted {
						v.t.Fatalf("has %q: %t\n%s", text, unwanted, shown)
					}
				}
			}
		}
		says("All 2 SQL Servers are healthy", "Ready, but nobody is notified", "notify.people is not set", "!alerts arriving", "!SQLSERVERAGENT")

		must(v.lab.Inject(model.Request{Fault: model.GuestRestart, VM: "SQL01"}))
		v.within(5*time.Minute, "a login that fails after the boot", func() bool { return len(v.overview().Hypervigil.Rejected) > 0 })
		says("waits before it logs in", "!rejected", "!repaired the account", "!Act now")
		v.within(3*time.Minute, "healthy", func() bool { o := v.overview(); return o.AllHealthy() })

		must(v.lab.Inject(model.Request{Fault: model.ServiceCrash, VM: "SQL02"}))
		v.within(3*time.Minute, "healed, and still watched", func() bool { return v.overview().Headline.Title == "SQL02 is healthy again" })
		if page := v.get("/"); !strings.Contains(page, `id="blocked" class="fold" open`) {
			v.t.Errorf("the reason for the hold is folded:\n%s", page)
		}
		v.within(8*time.Minute, "the incident is closed", func() bool { return len(v.overview().Healed) > 0 })
		says("SQL02: the last action on this VM", "waits on purpose")
	})
}

// TestARestartedHangIsOneEvent: the restart raises the alert about a stopped SQL Server, and stops the Agent.
func TestARestartedHangIsOneEvent(t *testing.T) {
	proof.Need(t)
	site{spec: twoGuests().Serving("SQL01", "SQLSERVERAGENT"), mode: config.Act, installed: true}.play(t, func(v *virtual) {
		v.cause(model.SQLHang, "SQL01")
		incidents := 0
		for range 240 {
			time.Sleep(time.Second)
			o := v.overview()
			if len(o.Causes)+len(o.Healed) > 1 || strings.Contains(o.Headline.Title, "SQLSERVERAGENT") {
				v.t.Fatalf("%s\nopen: %+v\nended: %+v", o.Headline.Title, o.Causes, o.Healed)
			}
			for _, c := range o.Causes {
				incidents = max(incidents, len(c.Affected))
			}
		}
		if healed := v.overview().Healed; incidents != 2 || len(healed) != 1 {
			v.t.Errorf("%d incidents, ended: %+v; want two incidents as one event", incidents, healed)
		}
	})
}
