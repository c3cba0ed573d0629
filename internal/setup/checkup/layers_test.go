package checkup_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/setup/checkup"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// reports expects some findings and unread places, and a page that names no cluster.
func reports(t *testing.T, o checkup.Options, want ...string) *checkup.Report {
	t.Helper()
	r := run(t, o)
	if got := short(slices.Concat(r.Findings, r.Unread)); !slices.Equal(got, want) {
		t.Errorf("findings %q, want %q", got, want)
	}
	var page strings.Builder
	err := r.HTML(&page, nil)
	if found := regexp.MustCompile(`(?i).*(cluster|role|node|quorum|&#39;&#39;).*`).FindAllString(page.String(), -1); err != nil || found != nil {
		t.Errorf("the page has %q, %v", found, err)
	}
	return r
}

func inject(t *testing.T, l *lab.Lab, request model.Request) {
	t.Helper()
	if _, err := l.Inject(request); err != nil {
		t.Fatal(err)
	}
}

func TestAStandaloneHost(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		spec := cluster(2, 5) // HV1 has SQL01, SQL03 and SQL05
		spec.VMs[0].Startup = model.StartNever
		spec.VMs[2].AfterCrash = model.RecoverRevert
		spec.VMs[4].ReplicaOn = "HV2"
		l, o := start(t, spec.On(config.LayerHost))
		inject(t, l, model.Request{Fault: model.HostVolumeLow, Node: "HV1"})
		inject(t, l, model.Request{Fault: model.VMOff, VM: "SQL05"})
		r := reports(t, o, `soon HyperVHostVolumeAlmostFull: HV1: D:\ (3 GB free)`, "soon RevertsToCheckpoint: SQL03",
			"soon NoStartWithHost: SQL01", "discovery: SQL05")
		if r.RunsOn != config.LayerHost || !strings.Contains(fmt.Sprint(r.Unread), "only if that replica") {
			t.Errorf("layer %s, not checked %v, want host and a warning of the replica", r.RunsOn, r.Unread)
		}
	})
}

func TestAHostWithAFullVolume(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		l, o := start(t, cluster(1, 1).On(config.LayerHost))
		inject(t, l, model.Request{Fault: model.HostVolumeFull, Node: "HV1"})
		reports(t, o, "now SQLServerVMPaused: SQL01", `now HyperVHostVolumeFull: HV1: D:\ (0.146 GB free)`)
	})
}

func TestACrashWithoutACluster(t *testing.T) {
	for _, layer := range []config.Layer{config.LayerWindows, config.LayerHost} {
		virtual.Run(t, string(layer), func(t *testing.T) {
			l, o := start(t, cluster(1, 1).On(layer))
			inject(t, l, model.Request{Fault: model.ServiceCrash, VM: "SQL01"})
			reports(t, o, "now SQLServerDown: SQL01")
		})
	}
}

func TestASQLServerThatRejectsLogins(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		l, o := start(t, cluster(1, 1).On(config.LayerWindows))
		inject(t, l, model.Request{Fault: model.LoginRejected, VM: "SQL01", Component: "17142"})
		reports(t, o, "now LoginsRejected: SQL01")
		if got := run(t, o).Servers[0].State; got != "paused" {
			t.Errorf("state = %q, want paused", got)
		}
	})
}

func TestAPhysicalMachineIsNoGuest(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		_, o := start(t, cluster(1, 1).On(config.LayerWindows))
		var page strings.Builder
		err := run(t, o).HTML(&page, nil)
		if err != nil || !strings.Contains(page.String(), "sc.exe failure") {
			t.Errorf("the page has no advice to run on the machine: %v", err)
		}
		if found := regexp.MustCompile(`.*\bguests?\b.*`).FindAllString(page.String(), -1); found != nil {
			t.Errorf("the page has %q", found)
		}
	})
}
