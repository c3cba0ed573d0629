//go:build !race

package standalone

import (
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/test/support/proof"
	"github.com/hypervigil/hypervigil/rules"
)

// Only Prometheus and Alertmanager stand still here. TestTheProgramOutlastsItsClock pauses a whole process, but watches for a short time.
func TestNoAlertEndsBecauseOfAPause(t *testing.T) {
	proof.Need(t)
	spec := model.Default(model.Quick())
	spec.VMs = spec.VMs[:2]
	site{spec: spec, mode: config.Observe}.play(t, func(v *virtual) {
		must(v.lab.Inject(model.Request{Fault: model.ServiceCrash, VM: "SQL02"}))
		v.within(2*time.Minute, "the page", func() bool { return len(v.sent()) == 1 })
		v.pauseOfAlerting = 330 * time.Second
		v.alertmanagerStopped.Store(true)
		v.alerting().end()
		time.Sleep(v.pauseOfAlerting)
		v.alertmanagerStopped.Store(false)
		time.Sleep(5 * time.Minute)
		v.pauseOfAlerting = 0
		// The receiver has gone on, so its own pages about the silent rules are right.
		if pages := v.sent(rules.ReceiverAlerts()...); len(pages) != 1 {
			v.t.Errorf("pages: %s; want only the first", describe(pages, firstStart))
		}
		for _, mail := range v.mail.Mailbox() {
			if strings.Contains(mail.Raw, "Subject: Over: SQL02") {
				v.t.Errorf("SQL02 is still down, but:\n%s", mail.Raw)
			}
		}
	})
}
