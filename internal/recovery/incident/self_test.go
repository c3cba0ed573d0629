package incident_test

import (
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// TestTheOwnMachineIsNeverRestarted, even if the never-touch list does not name it. Its crashed SQL Server is started.
func TestTheOwnMachineIsNeverRestarted(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	for name, self := range map[string]evidence.Self{
		"by its address":           {Shares: []string{"this receiver"}},
		"an Alertmanager's":        {Shares: []string{"Alertmanager am1"}},
		"by the firmware's id":     {IDs: []string{"40302011-b2a1-d4c3-8000-000000000001"}},
		"another machine's, by id": {IDs: []string{"11111111-0000-4000-8000-000000000001"}},
		"another's, on the lab":    {Loopback: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			started := readyHarness(t)
			started.Self["SQL01"] = self
			started.kill("SQL01")
			started.fire("SQL01", evidence.Service)
			started.advance(time.Minute)
			if len(started.methods()) == 0 {
				t.Errorf("SQL Server was not started: %s", started.only("SQL01", evidence.Service).Summary)
			}
			w := newHarness(t, actPolicy)
			w.counted = true
			w.warm()
			w.Self["SQL01"] = self
			w.hangGuest("SQL01")
			w.advance(time.Second)
			w.fire("SQL01", evidence.Guest)
			w.advance(3 * time.Minute)
			i := w.only("SQL01", evidence.Guest)
			if strings.HasPrefix(name, "another") {
				if len(w.methods()) == 0 {
					t.Errorf("nothing was sent: %s", i.Summary)
				}
				return
			}
			if len(w.methods()) > 0 || i.Phase != incident.Refused || !strings.Contains(i.Summary, "G18") {
				t.Errorf("%s, %q, commands %v; want it refused by G18", i.Phase, i.Summary, w.methods())
			}
		})
	}
}
