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

func (v *virtual) causeWith(fault, component string) episode {
	return episode{v, v.lab, must(v.lab.Inject(model.Request{Fault: fault, VM: "SQL01", Component: component})), "SQL01"}
}

// statusSays expects the exit status of "hypervigil status --all", and some parts of its text.
func (v *virtual) statusSays(want int, parts ...string) {
	v.t.Helper()
	code, out := v.command("hypervigil status --all")
	for _, part := range parts {
		if code != want || !strings.Contains(out, part) {
			v.t.Errorf("status: exit status %d, want %d and %q: %s", code, want, part, out)
		}
	}
}

const needsYou = 3 // the exit status of "status"

func TestRejectedLoginsPageOnce(t *testing.T) {
	inVirtualTime(t, cluster(model.Fault{}), config.Act, nil, func(v *virtual) {
		full := v.causeWith(model.LoginRejected, "17809")
		full.staysUntouched(4 * time.Minute)
		const summary = "SQL Server MSSQLSERVER on SQL01 (hv-lab) rejects logins: it is exhausted"
		full.pagedOnce(summary, "Act now. It has no connection")
		v.statusSays(needsYou, summary)
		if mails := v.mail.Mailbox(); len(mails) != 1 || !strings.Contains(mails[0].Subject, summary) {
			v.t.Errorf("mails: %+v, want one with %q", mails, summary)
		}
		full.ends()
	})
}

func TestAStartGetsTenMinutes(t *testing.T) {
	proof.Need(t)
	inVirtualTime(t, oneHost(1).On(config.LayerWindows), config.Act, nil, func(v *virtual) {
		upgrade := v.causeWith(model.LoginRejected, "18401")
		upgrade.staysUntouched(9*time.Minute + 30*time.Second)
		upgrade.pagedNobody()
		if h := v.overview().Headline; h.NeedsOperator || !strings.Contains(h.Text, "it is starting") {
			v.t.Errorf("headline = %+v, want a start that needs nobody", h)
		}
		upgrade.staysUntouched(4 * time.Minute)
		upgrade.pagedOnce("SQLServerFaultUnknown", "rejects logins: it is starting")
		v.statusSays(needsYou, "rejects logins: it is starting")
	})
}

// TestSlowLoginsAreNoOutage: the probe's timeout follows logins that become slow. A hang after that is still recovered.
func TestSlowLoginsAreNoOutage(t *testing.T) {
	inVirtualTime(t, cluster(model.Fault{}), config.Act, nil, func(v *virtual) {
		slow := v.causeWith(model.LoginSlow, "1.5s")
		slow.staysUntouched(3 * time.Minute)
		slow.pagedNobody()
		if o := v.overview(); !o.AllHealthy() || len(o.Causes)+len(o.Healed)+len(o.Alerts.Firing) > 0 {
			v.t.Errorf("want no alert and no incident: %+v", o)
		}
		v.cause(model.SQLHang, "SQL01").isHealed(90 * time.Second)
		slow.pagedNobody()
	})
}

// TestSlowLoginsAtTheFastSpeed: the probe's timeout cannot grow there, so the receiver's own logins decide.
func TestSlowLoginsAtTheFastSpeed(t *testing.T) {
	proof.Need(t)
	fast := func(_ *virtual, o *Options) { o.Speed = rules.Fast }
	site{spec: cluster(model.Fault{}), mode: config.Observe, flags: fast}.play(t, func(v *virtual) {
		slow := v.causeWith(model.LoginSlow, "1.5s")
		slow.staysUntouched(7 * time.Minute)
		slow.pagedOnce("SQLServerLoginsSlow", "Not urgent")
		if h := v.overview().Headline; h.NeedsOperator {
			v.t.Errorf("headline = %+v, want nobody needed", h)
		}
		hang := v.cause(model.SQLHang, "SQL01")
		v.within(2*time.Minute, "a page", func() bool { return len(urgent(hang.pages())) > 0 })
	})
}
