package incident

import (
	"slices"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
)

var unclustered = evidence.VM{Cluster: "main", Name: "B"}

func mixedEntry(t *testing.T) *stepper {
	t.Helper()
	cfg, err := config.Parse("hypervigil.yml", []byte(`
standalone: true
clusters:
  - name: main
    nodes: [{name: N1, addresses: [n1.example]}, {name: N2, addresses: [n2.example]}]
    virtual_machines: [{name: A}, {name: B, runs_on: host}]
`))
	if err != nil {
		t.Fatal(err)
	}
	now := time.Date(2026, 11, 23, 8, 0, 0, 0, time.UTC)
	return &stepper{s: New(cfg, now), now: now}
}

// listStates delivers the state of the unclustered VM on each host. VMUnknown: the host is silent.
func listStates(st *stepper, n1, n2 wmi.VMState) (sample Sampled, in guard.Input) {
	sample = listCopies(st, wmi.VirtualMachine{State: n1}, wmi.VirtualMachine{State: n2})
	st.addHosts(&in, unclustered)
	return sample, in
}

func TestAnUnclusteredVMNeedsNoQuorum(t *testing.T) {
	t.Parallel()
	st := mixedEntry(t)
	listStates(st, wmi.VMRunning, wmi.VMOff)
	listStates(st, wmi.VMUnknown, wmi.VMUnknown)
	_, in := listStates(st, wmi.VMOff, wmi.VMRunning)
	if owner := st.s.Owner(unclustered); owner != "N2" || in.Samples != 2 {
		t.Errorf("on %q after %d samples, want N2 and 2", owner, in.Samples)
	}
}

func TestListsDoNotSlowTheCluster(t *testing.T) {
	t.Parallel()
	st := mixedEntry(t)
	b := NewBackground()
	var views, lists Effect = Sample{Cluster: "main", Part: WithoutLists}, Sample{Cluster: "main", Part: OnlyLists}
	if due, _ := b.Due(&st.s, st.now); !slices.Contains(due, views) || !slices.Contains(due, lists) {
		t.Fatalf("due: %+v, want both parts", due)
	}
	b.Answered(Sampled{At: At(st.now), Cluster: "main", Part: WithoutLists})
	if due, _ := b.Due(&st.s, st.now.Add(time.Second)); !slices.Contains(due, views) || slices.Contains(due, lists) {
		t.Errorf("due while the lists hang: %+v, want the views alone", due)
	}
	sample, _ := listStates(st, wmi.VMRunning, wmi.VMOff)
	st.learnSpeed(unclustered, &evidence.Snapshot{Copies: sample.VMs})
	if c := st.s.Clusters["main"]; c.latency != 0 || c.Samples != 0 || c.listLatency == 0 {
		t.Errorf("the lists count for the cluster: %+v", c)
	}
}

func TestASecondCopyIsRememberedUntilItsHostAnswers(t *testing.T) {
	t.Parallel()
	st := mixedEntry(t)
	listStates(st, wmi.VMRunning, wmi.VMRunning)
	for range 2 * keepSnapshots {
		if _, in := listStates(st, wmi.VMUnknown, wmi.VMRunning); len(in.RanTwiceOn) != 2 || st.s.Owner(unclustered) != "N1" {
			t.Fatalf("ran twice on %v, owner %s, want both and N1", in.RanTwiceOn, st.s.Owner(unclustered))
		}
	}
	if _, in := listStates(st, wmi.VMOff, wmi.VMRunning); len(in.RanTwiceOn) != 0 || st.s.Owner(unclustered) != "N2" {
		t.Errorf("ran twice on %v, owner %s, want none and N2", in.RanTwiceOn, st.s.Owner(unclustered))
	}
}

func TestTheFinalCheckAsksAHostThatIsBack(t *testing.T) {
	t.Parallel()
	st := mixedEntry(t)
	failed, _ := listStates(st, wmi.VMRunning, wmi.VMUnknown)
	listStates(st, wmi.VMRunning, wmi.VMRunning)
	i := &Incident{Subject: evidence.Subject{VM: unclustered}, Snapshots: []*evidence.Snapshot{{Copies: failed.VMs}}}
	if hosts := st.answeringHosts(i, "N1"); len(hosts) != 2 {
		t.Errorf("it asks %v, want both hosts", hosts)
	}
}

func TestAnExtendedReplicaIsNoOriginal(t *testing.T) {
	t.Parallel()
	for other, want := range map[wmi.ReplicaPart]string{wmi.ReplicationReplica: "", wmi.ReplicationOriginal: "N1"} {
		vms := []wmi.VirtualMachine{
			{Host: "N1", State: wmi.VMRunning, Replication: wmi.ReplicationFailedOver},
			{Host: "N1", State: wmi.VMOff, Replication: other},
		}
		if got := soleHost(evidence.HostLists{"N1": {At: time.Unix(1, 0), Value: vms}}); got != want {
			t.Errorf("the other copy is the %s: alone on %q, want %q", other, got, want)
		}
	}
}

// listCopies delivers what each host has of the unclustered VM. A host with the zero VM is silent.
func listCopies(st *stepper, n1, n2 wmi.VirtualMachine) Sampled {
	st.now = st.now.Add(time.Second)
	sample := Sampled{At: At(st.now), Cluster: "main", Part: OnlyLists, VMs: evidence.HostLists{}}
	for host, vm := range map[string]wmi.VirtualMachine{"N1": n1, "N2": n2} {
		list := evidence.Reading[[]wmi.VirtualMachine]{At: st.now, Took: time.Second, Failure: dial.TCPTimeout}
		if vm.State != wmi.VMUnknown {
			list.Failure = dial.Answered
			list.Value = []wmi.VirtualMachine{{ID: "b", Name: "B", Host: host, State: vm.State, Replication: vm.Replication}}
		}
		sample.VMs[host] = list
	}
	st.s, _ = Step(st.s, sample)
	return sample
}

func TestOnlyTheEndOfASecondCopyStartsTheWaitAgain(t *testing.T) {
	t.Parallel()
	silent := wmi.VirtualMachine{State: wmi.VMUnknown}
	original := wmi.VirtualMachine{State: wmi.VMRunning, Replication: wmi.ReplicationOriginal}
	stopped := wmi.VirtualMachine{State: wmi.VMOff, Replication: wmi.ReplicationOriginal}
	replica := wmi.VirtualMachine{State: wmi.VMRunning, Replication: wmi.ReplicationFailedOver}
	quorum := wmi.View{Nodes: []wmi.Node{{Name: "N2", State: wmi.NodeUp, DynamicWeight: 1}}}
	st := mixedEntry(t)
	listCopies(st, original, wmi.VirtualMachine{State: wmi.VMOff, Replication: wmi.ReplicationReplica})
	for _, step := range []struct {
		name   string
		n1, n2 wmi.VirtualMachine
		waits  bool
	}{
		{"the failover", silent, replica, true},
		{"the old host stays dead", silent, replica, false},
		{"the new host misses a list", silent, silent, false},
		{"the original is seen to be off", stopped, replica, true},
		{"the old host misses a list", silent, replica, false},
		{"it answers again", stopped, replica, false},
		{"the original is started", original, replica, false},
		{"it is stopped", stopped, replica, true},
	} {
		listCopies(st, step.n1, step.n2)
		views := map[string]evidence.Reading[wmi.View]{"N2": {At: st.now, Value: quorum}}
		st.s, _ = Step(st.s, Sampled{At: At(st.now), Cluster: "main", Part: WithoutLists, Views: views})
		owners := st.s.Owners(unclustered)
		if waits := owners[len(owners)-1].Since.Equal(st.now); waits != step.waits {
			t.Errorf("%s: the wait starts: %t, want %t", step.name, waits, step.waits)
		}
	}
}

func TestTheFirstStartOfAVMIsNoMove(t *testing.T) {
	t.Parallel()
	st := mixedEntry(t)
	listStates(st, wmi.VMOff, wmi.VMUnknown)
	before := st.s.Owners(unclustered)
	listStates(st, wmi.VMRunning, wmi.VMUnknown)
	if after := st.s.Owners(unclustered); len(after) != 1 || !slices.Equal(after, before) {
		t.Errorf("owners %v, want %v", after, before)
	}
}

func TestACopyThatOnlyTheGuestRevealsStartsTheWaitAgain(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ hidden, visible wmi.ReplicaPart }{
		"beside a replica":       {wmi.ReplicationOriginal, wmi.ReplicationFailedOver},
		"beside an original":     {wmi.ReplicationReplica, wmi.ReplicationOriginal},
		"beside a restored copy": {},
	} {
		stopped := wmi.VirtualMachine{State: wmi.VMOff, Replication: c.hidden}
		running := wmi.VirtualMachine{State: wmi.VMRunning, Replication: c.visible}
		st := mixedEntry(t)
		listCopies(st, running, stopped)
		listCopies(st, stopped, running) // the move
		i := Incident{ID: "a", Subject: evidence.Subject{VM: unclustered, Instance: "MSSQLSERVER", Fault: evidence.Service}, Phase: Waiting}
		i.Next = st.now.Add(time.Hour)
		i.Verdicts = []guard.Verdict{{Guard: "G19", Outcome: guard.Hold, Reason: "runs_twice"}}
		i.Snapshots = []*evidence.Snapshot{{GuestHost: evidence.Reading[string]{At: st.now, Value: "n1"}}}
		st.s.Incidents = st.s.Incidents.With(i)
		listCopies(st, wmi.VirtualMachine{State: wmi.VMUnknown}, running)
		listCopies(st, stopped, running)
		alone := st.now
		listCopies(st, stopped, running)
		if owners := st.s.Owners(unclustered); len(owners) != 2 || !owners[1].Since.Equal(alone) {
			t.Errorf("%s: owners %v, want one move that ends at %s", name, owners, alone)
		}
	}
}
