//go:build !race

package standalone

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/test/support/proof"
)

// crowdedHost has three VMs on HV1. If they all fail, the storm brake engages.
func crowdedHost() model.Spec {
	spec := model.Spec{Cluster: "hv-lab", Profile: model.Paper()}.Sized(3, 3)
	for n := range spec.VMs {
		spec.VMs[n].Node = "HV1"
	}
	return spec.In(must(model.EraNamed(model.EraToday)))
}

func (v *virtual) pageNames() (names []string) {
	for _, p := range v.sent() {
		names = append(names, p.Labels["alertname"])
	}
	return names
}

func TestADeadHostWithManyVMsIsOnePage(t *testing.T) {
	proof.Need(t)
	inVirtualTime(t, crowdedHost(), config.Act, nil, func(v *virtual) {
		fault := must(v.lab.Inject(model.Request{Fault: model.HostMainboard, Node: "HV1"}))
		var titles []string
		for time.Since(fault.At) < 12*time.Minute { // the brake opens 5 min after the VMs are back
			time.Sleep(10 * time.Second)
			headline := v.overview().Headline
			titles = append(titles, headline.Title)
			if headline.NeedsOperator || strings.Contains(headline.Title, "fail at once") {
				v.t.Errorf("after %s, the console says %+v; the mail names the host, and calls nobody", time.Since(fault.At), headline)
			}
		}
		if !slices.ContainsFunc(titles, func(title string) bool { return strings.Contains(title, "HV1") }) {
			v.t.Errorf("no headline names the host: %q", slices.Compact(titles))
		}
		if len(v.log.with("storm brake engaged")) == 0 {
			v.t.Error("the storm brake has not engaged")
		}
		if mails := len(v.mail.Mailbox()); mails != 1 || !slices.Equal(v.pageNames(), []string{"ClusterNodeDown"}) {
			v.t.Errorf("%d mails and %s, want only ClusterNodeDown", mails, describe(v.sent(), fault.At))
		}
	})
}

func TestTheVMsOfADeadHostPageIfTheyStayDown(t *testing.T) {
	proof.Need(t)
	spec := crowdedHost()
	spec.Profile.Resiliency = time.Hour
	inVirtualTime(t, spec, config.Act, nil, func(v *virtual) {
		fault := must(v.lab.Inject(model.Request{Fault: model.HostMainboard, Node: "HV1"}))
		time.Sleep(8*time.Minute + 30*time.Second) // 7 min after the recovery alerts
		calls := urgent(v.sent())
		if len(calls) != 1 || calls[0].Labels["alertname"] != "ClusterNodeVMsDown" {
			v.t.Errorf("%s, want one call ClusterNodeVMsDown", describe(v.sent(), fault.At))
		}
	})
}

func TestAStormWithoutALostNodePagesAtOnce(t *testing.T) {
	proof.Need(t)
	spec := crowdedHost()
	inVirtualTime(t, spec, config.Act, nil, func(v *virtual) {
		for _, vm := range spec.VMs {
			must(v.lab.Inject(model.Request{Fault: model.ServiceCrash, VM: vm.Name}))
		}
		v.within(time.Minute, "a page", func() bool { return slices.Contains(v.pageNames(), "ClusterSQLServersDown") })
	})
}

// The alerts about guests do not begin together, so the storm brake is engaged before the last one fires.
func TestAStormOnWorkingHostsIsOnePage(t *testing.T) {
	proof.Need(t)
	spec := crowdedHost()
	inVirtualTime(t, spec, config.Act, nil, func(v *virtual) {
		var faults []string
		for _, vm := range spec.VMs {
			faults = append(faults, must(v.lab.Inject(model.Request{Fault: model.GuestCrash, VM: vm.Name})).ID)
		}
		v.within(2*time.Minute, "a page", func() bool { return len(v.sent()) > 0 })
		time.Sleep(5 * time.Minute) // the faults are no longer new
		if headline := v.overview().Headline; !headline.NeedsOperator {
			v.t.Errorf("the console says %q, and calls nobody", headline.Title)
		}
		for _, id := range faults {
			v.lab.Heal(id)
		}
		time.Sleep(10 * time.Minute) // the brake opens after 5 min
		var subjects []string
		for _, m := range v.mail.Mailbox() {
			subjects = append(subjects, m.Subject)
		}
		const page = "Several SQL Servers of hv-lab have failed at once, and automatic recovery is on hold."
		if want := []string{page + " Act now.", "Over: " + page}; !slices.Equal(subjects, want) {
			v.t.Errorf("the mails are %q, want %q", subjects, want)
		}
	})
}
