package incident_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/lab/simulate/gateway"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

func TestAStalledRelayCallsAnOperator(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	for name, tt := range map[string]struct {
		relay, also gateway.Outage
		alert       evidence.Fault
		reason      string
	}{
		"a busy server":         {gateway.RelayStalls, "", evidence.Hang, "serves_others"},
		"an idle server":        {gateway.RelayStalls, gateway.NoUsers, evidence.Hang, "not_reached"},
		"the old permissions":   {gateway.RelayStalls, gateway.NoWitness, evidence.Hang, "no_witness"},
		"it looks like a crash": {gateway.RelayRefuses, "", evidence.Service, "serves_others"},
		"the same, but idle":    {gateway.RelayRefuses, gateway.NoUsers, evidence.Service, "not_reached"},
	} {
		w := readyHarness(t)
		w.Stall(tt.relay, "SQL01", 3*time.Minute)
		w.outage(tt.also, "SQL01", true)
		w.fire("SQL01", tt.alert)
		w.advance(2 * time.Minute)
		i := w.only("SQL01", evidence.Hang)
		if v := verdict(i, "G8"); i.Phase != incident.Proposed || v.Reason != tt.reason || !strings.Contains(i.Summary, v.Because()) {
			t.Errorf("%s: %s, G8 %q (%s), want a proposal because of %q", name, i.Phase, v.Reason, i.Summary, tt.reason)
		}
		w.advance(time.Minute)
		w.alert("SQL01", false)
		w.advance(2 * time.Minute)
		if i = w.only("SQL01", evidence.Hang); len(w.methods()) > 0 || i.Phase == incident.Proposed {
			t.Errorf("%s: after the relay works again: %s, commands %v", name, i.Phase, w.methods())
		}
	}
}

func TestEarlyReadingsAskTheGuestOnlyAboutAHang(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		fault func(*harness, string)
		want  int
	}{"a crash": {(*harness).kill, 0}, "a hang": {(*harness).stall, 1}} {
		w := readyHarness(t)
		asked := 0
		w.edit = func(q evidence.Query, _ *evidence.Snapshot) {
			if slices.Contains(q.Fields, evidence.FieldWitness) && !q.ForReadiness {
				asked++
			}
		}
		tt.fault(w, "SQL01")
		w.loseConnection("SQL01")
		if w.advance(12 * time.Second); asked != tt.want {
			t.Errorf("%s: the guest was asked %d times, want %d", name, asked, tt.want)
		}
	}
}
