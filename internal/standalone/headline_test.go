//go:build !race

package standalone

import (
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
	"github.com/hypervigil/hypervigil/internal/test/support/proof"
)

func TestTheHeadlineAgreesWithTheMailAboutADeadNode(t *testing.T) {
	proof.Need(t)
	inVirtualTime(t, twoVMs(), config.Act, nil, func(v *virtual) {
		must(v.lab.Inject(model.Request{Fault: model.HostPowerOff, Node: "HV1"}))
		v.within(time.Minute, "the node is down, and its VM is not back", func() bool {
			o := v.overview()
			return o.Clusters[0].Nodes[0].State == overview.Down && o.Headline.Incident != ""
		})
		const advice = "Act soon, unless somebody works on it."
		for range 20 { // Hypervigil checks the VM, finds it healthy again, and closes the incident
			_, status := v.command("hypervigil status")
			for _, shown := range []string{status, v.get("/")} {
				if !strings.Contains(shown, advice) || strings.Contains(shown, "No action needed") {
					v.t.Fatalf("want only the advice %q in: %s", advice, shown)
				}
			}
			time.Sleep(10 * time.Second)
		}
		v.within(time.Minute, "a mail", func() bool { return len(v.mail.Mailbox()) > 0 })
		contains(v.t, v.mail.Mailbox()[0].Text, advice)
	})
}
