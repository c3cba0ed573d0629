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

func TestTheHeadlineAgreesWithTheMailAboutADeadNode(t *testing.T) {
	proof.Need(t)
	inVirtualTime(t, twoVMs(), config.Act, nil, func(v *virtual) {
		must(v.lab.Inject(model.Request{Fault: model.HostPowerOff, Node: "HV1"}))
		v.within(4*time.Minute, "a mail", func() bool { return len(v.mail.Mailbox()) > 0 })
		const advice = "Act soon, unless somebody works on it."
		contains(v.t, v.mail.Mailbox()[0].Text, advice)
		if len(v.overview().Causes) == 0 {
			v.t.Fatal("want an incident that is still open")
		}
		for range 2 { // the second time, the incident is closed
			_, status := v.command("hypervigil status")
			for _, shown := range []string{status, v.get("/")} {
				contains(v.t, shown, advice)
				if strings.Contains(shown, "No action needed") {
					v.t.Errorf("no action needed in: %s", shown)
				}
			}
			time.Sleep(time.Minute)
		}
	})
}
