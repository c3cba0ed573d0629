package model_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
)

func newSite(t *testing.T, spec model.Spec) *model.Model {
	t.Helper()
	m, err := model.New(spec, start, 1)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// anHourLater describes where the copies of a VM run.
func anHourLater(m *model.Model, v *model.VM) string {
	m.Advance(m.Now().Add(time.Hour))
	var running []string
	for _, c := range []*model.VM{v, v.Partner} {
		if c != nil && c.Heartbeat == wmi.HeartbeatOK {
			running = append(running, fmt.Sprintf("%s mode %d", c.Owner, c.ReplicationMode()))
		}
	}
	return strings.Join(running, ", ")
}

func TestFaultsOnStandaloneHosts(t *testing.T) {
	t.Parallel()
	const nowhere, home = "", "HV11 mode 0"
	replicated := model.Variety{ReplicaOn: "HV12"}
	for _, c := range []struct {
		faults         string // the first one is healed
		variety        model.Variety
		quirk          model.Quirk
		during, healed string
	}{
		{faults: "guest-crash", during: nowhere, healed: home},
		{faults: "guest-crash", quirk: model.HyperVRestartsDeadGuest, during: home, healed: home},
		{faults: "vm-off", during: nowhere, healed: home},
		{faults: "vm-saved", during: nowhere, healed: home},
		{faults: "host-power-off", during: nowhere, healed: home},
		{faults: "host-power-off", variety: model.Variety{Startup: model.StartNever}, during: nowhere, healed: nowhere},
		{faults: "vm-off host-os-crash", during: nowhere, healed: home},
		{faults: "vm-off host-os-crash", variety: model.Variety{Startup: model.StartAlways}, during: home, healed: home},
		{faults: "worker-crash", during: home, healed: home},
		{faults: "worker-crash", variety: model.Variety{AfterCrash: model.RecoverNever}, during: nowhere, healed: home},
		{faults: "host-volume-low", during: home, healed: home},
		{faults: "host-volume-full", during: nowhere, healed: home},
		{faults: "move-by-hand", during: "HV12 mode 0", healed: "HV12 mode 0"},
		{faults: "replica-failover", variety: replicated, during: "HV12 mode 1", healed: "HV12 mode 1"},
		{faults: "replica-started", variety: replicated, during: "HV11 mode 1, HV12 mode 2", healed: "HV11 mode 1"},
		{faults: "host-power-off replica-failover", variety: replicated, during: "HV12 mode 2", healed: "HV12 mode 2, HV11 mode 1"},
	} {
		spec := model.Branch(model.Quick()).With(c.quirk)
		spec.VMs[0].Variety = c.variety
		m := newSite(t, spec)
		for fault := range strings.FieldsSeq(c.faults) {
			inject(t, m, model.Request{Fault: fault, VM: "SQL11"})
		}
		during := anHourLater(m, m.VM("SQL11"))
		m.Heal(m.Injected()[0].ID)
		healed := anHourLater(m, m.VM("SQL11"))
		if during != c.during || healed != c.healed {
			t.Errorf("runs on %q, and healed on %q, want %+v", during, healed, c)
		}
	}
}

func TestAVMOnALocalDiskOutlivesItsCluster(t *testing.T) {
	t.Parallel()
	spec := model.Default(model.Quick())
	spec.VMs[0].RunsOn = config.LayerHost
	for _, fault := range []string{model.QuorumLost, model.Partition, model.VolumeLost, model.Drain, model.ClusterServiceStop} {
		m := newSite(t, spec)
		inject(t, m, model.Request{Fault: fault, VM: "SQL01"})
		if got := anHourLater(m, m.VM("SQL01")); got != "HV1 mode 0" {
			t.Errorf("%s: the VM runs on %q, want HV1", fault, got)
		}
	}
}

func TestEachLayerTakesOnlyItsFaults(t *testing.T) {
	t.Parallel()
	all := slices.Concat(model.Faults(), model.FaultsWithoutCluster())
	if got, want := len(model.FaultsOn(config.LayerCluster)), len(model.Faults())+len(model.FaultsOfLogins()); got != want {
		t.Errorf("%d faults fit a cluster, want %d", got, want)
	}
	for seed := range uint64(100) {
		r := rand.New(rand.NewPCG(seed, 0))
		spec := []model.Spec{model.Branch(model.Quick()), model.Single(model.Quick())}[seed%2]
		m := newSite(t, spec)
		v := m.VMs[0]
		for range 50 {
			f := all[r.IntN(len(all))]
			in, err := m.Inject(model.Request{Fault: f.Name, VM: v.Name})
			refused := err != nil && strings.Contains(err.Error(), "which runs on "+spec.RunsOn.String())
			if refused == f.Fits(spec.RunsOn) {
				t.Fatalf("%s on %s: %v", f.Name, spec.RunsOn, err)
			}
			m.Advance(m.Now().Add(time.Duration(r.IntN(90)) * time.Second))
			if r.IntN(4) > 0 {
				m.Heal(in.ID)
			}
		}
		if len(v.Counts.FailoversByCluster)+len(v.Counts.RestartsByCluster) > 0 {
			t.Errorf("seed %d: a cluster has acted: %+v", seed, v.Counts)
		}
	}
}
