package gateway

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/meter"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/platform/lookup"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// aboutHosts asks for all that hosts and cluster know about a VM of the lab, except the load, which needs two readings.
func aboutHosts(t *testing.T, g *gateway, vm string) evidence.Query {
	t.Helper()
	p := g.clusters["hv-lab"]
	group := p.vms[vm].config.GroupName()
	if r := g.groupResources(t.Context(), p, group); !r.Known() {
		t.Fatalf("resources: %s", r.Why())
	}
	return evidence.Query{
		VM: evidence.VM{Cluster: "hv-lab", Name: vm}, Instance: evidence.NoInstance, Timeout: time.Minute, Owner: p.owner(p.vms[vm]), VMID: p.idOf(group),
		Fields: []evidence.Field{
			evidence.FieldHost, evidence.FieldViews, evidence.FieldActivity, evidence.FieldMonitoring, evidence.FieldUplinks,
			evidence.FieldPlacement, evidence.FieldStormCheck,
		},
	}
}

func forReadiness(q evidence.Query) evidence.Query {
	q.ForReadiness = true
	return q
}

// sampled is a sample in which all three nodes of the lab answer.
func sampled(t *testing.T, g *gateway) map[string]evidence.Reading[wmi.View] {
	t.Helper()
	views := g.Sample(t.Context(), "hv-lab")
	if p := g.clusters["hv-lab"]; slices.ContainsFunc(p.nodes, p.isSilent) {
		t.Fatalf("a node is silent: %+v", views)
	}
	return views
}

// TestTheWorkForAHostDoesNotGrowWithItsVMs makes all background readings about hosts for 3 and for 24 VMs. Only the first round may read
// some settings by the key of each VM. The second is what is repeated every minute.
func TestTheWorkForAHostDoesNotGrowWithItsVMs(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		type work struct{ queries, searched, connections int64 }
		measure := func(vms int) (first, second work) {
			l, s := labGatewayOf(t, model.Default(model.Quick()).Sized(vms, 3), nil)
			s.config.Receiver.SampleInterval = time.Hour
			p := s.clusters["hv-lab"]
			sampled(t, s)
			round := func() (w work) {
				before := l.Usage()
				for vm, m := range p.vms {
					q := aboutHosts(t, s, vm)
					r := s.Read(t.Context(), forReadiness(q))
					q.Fields = []evidence.Field{evidence.FieldGuest}
					identity := verifier{gateway: s, cluster: p, machine: m, identity: &evidence.Identity{}}
					identity.readVMIDs(t.Context())
					if disks := s.disks(t.Context(), p, m, q); !disks.Known() || len(identity.identity.Missing) > 0 || !r.StormCheck.Known() {
						t.Fatalf("%s: disks %+v, proof %+v, sweep %+v", vm, disks, identity.identity, r.StormCheck)
					}
					for _, a := range r.Answers() {
						if !a.Known() {
							t.Fatalf("%s: %+v", vm, a)
						}
					}
				}
				used := l.Usage().Since(before)
				all, names := used.Sum(meter.Key{Machine: "HV1", Kind: meter.WMI}), used.Sum(meter.Key{Machine: "HV1", Class: "Win32_ComputerSystem"})
				connections := used.Sum(meter.Key{Machine: "SQL01/MSSQLSERVER", Kind: meter.SQLConnection}).Times
				return work{all.Times - names.Times, all.Searched, connections} // the name of a host is read by the clock
			}
			first = round()
			for _, h := range p.survey.hosts {
				for _, s := range []interface{ age(time.Duration) }{&h.membership, &h.vms, &h.activities, &h.capacity, &h.groups} {
					s.age(stateAge)
				}
				h.counters.age(time.Hour)
			}
			p.survey.stormCheck.age(stateAge)
			return first, round()
		}
		const few, many, byKey = 3, 24, 5 // heartbeat monitoring with the name of its resource, and the owners of two resources
		firstFew, secondFew := measure(few)
		firstMany, secondMany := measure(many)
		t.Logf("%d VMs: %+v, then %+v; %d VMs: %+v, then %+v", few, firstFew, secondFew, many, firstMany, secondMany)
		if secondMany.queries != secondFew.queries || secondFew.queries == 0 {
			t.Errorf("a host gets %d queries for %d VMs, and %d for %d", secondFew.queries, few, secondMany.queries, many)
		}
		if more := firstMany.queries - firstFew.queries; more > byKey*(many-few)/3 {
			t.Errorf("at first a host gets %d more queries for %d more VMs", more, (many-few)/3)
		}
		if secondMany.searched > many/few*secondFew.searched {
			t.Errorf("a host searches %d objects for %d VMs, and %d for %d", secondFew.searched, few, secondMany.searched, many)
		}
		if firstMany.connections > 1 || secondMany.connections > 1 {
			t.Errorf("a SQL Server gets %d and %d connections, want one for all VMs", firstMany.connections, secondMany.connections)
		}
	})
}

// TestTheFirstReadinessChecksShareOneSearch of the cluster's resources, although no VM is verified yet.
func TestTheFirstReadinessChecksShareOneSearch(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		const vms = 24
		l, s := labGatewayOf(t, model.Default(model.Quick()).Sized(vms, 3), nil)
		sampled(t, s)
		p := s.clusters["hv-lab"]
		for vm, m := range p.vms {
			r := s.Read(t.Context(), forReadiness(evidence.Query{
				VM: evidence.VM{Cluster: "hv-lab", Name: vm}, Timeout: time.Minute, Owner: p.owner(m),
				Fields: []evidence.Field{evidence.FieldMonitoring, evidence.FieldPlacement},
			}))
			if !r.Monitoring.Known() || !r.Placement.Known() {
				t.Fatalf("%s: monitoring %s, placement %s", vm, r.Monitoring.Why(), r.Placement.Why())
			}
		}
		if n := l.Usage().Sum(meter.Key{Class: "MSCluster_Resource"}).Searched; n > 10*vms {
			t.Errorf("the cluster built %d resources for %d VMs, want at most 10 for each", n, vms)
		}
	})
}

// age lets time pass for a shared reading.
func (s *shared[T]) age(by time.Duration) {
	older := lookup.Query[T]{Limit: time.Minute, Read: func(context.Context, lookup.Answer[T]) lookup.Answer[T] {
		last := s.cache.Kept().Last
		last.At = last.At.Add(-by)
		return last
	}}
	if _, pending := s.cache.Refresh(context.Background(), older, func(k lookup.Kept[T]) bool { return k.Last.Exists() }); pending != nil {
		pending.Wait(context.Background())
	}
}

// TestAReadinessCheckSeesWhatAnIncidentWould, although it picks from lists.
func TestAReadinessCheckSeesWhatAnIncidentWould(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		l, s := labGateway(t, nil)
		if _, err := l.Inject(model.Request{Fault: model.VMAtWork, VM: "SQL02", Component: "replica"}); err != nil {
			t.Fatal(err)
		}
		sampled(t, s)
		changing := cmp.FilterPath(func(p cmp.Path) bool {
			return slices.Contains([]string{".At", ".Took", ".Started", ".Finished", ".Uptime", ".StormCheck", ".ProcessorLoad"}, p.Last().String())
		}, cmp.Ignore())
		for vm := range s.clusters["hv-lab"].vms {
			q := aboutHosts(t, s, vm)
			own, picked := s.Read(t.Context(), q), s.Read(t.Context(), forReadiness(q))
			if diff := cmp.Diff(own, picked, changing); diff != "" {
				t.Errorf("%s (-incident +readiness check):\n%s", vm, diff)
			}
			if got, want := len(picked.StormCheck.Value.Watched)+picked.StormCheck.Value.Unlisted, len(own.StormCheck.Value.Watched); got != want {
				t.Errorf("%s: the sweep has %d other VMs, want %d", vm, got, want)
			}
		}
	})
}

// TestOnlyReadinessChecksShare: a guest hangs after the host was surveyed.
func TestOnlyReadinessChecksShare(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		l, s := labGateway(t, nil)
		sampled(t, s)
		q := aboutHosts(t, s, "SQL01")
		q.Fields = []evidence.Field{evidence.FieldHost}
		before := s.Read(t.Context(), forReadiness(q)).Host
		inject(t, l, model.GuestHang, "SQL01")
		final := forReadiness(q)
		final.Last, final.OthersFor = evidence.FieldHost, time.Minute
		for name, q := range map[string]evidence.Query{"an incident": q, "a final check": final} {
			began := time.Now()
			if r := s.Read(t.Context(), q).Host; !r.Known() || r.At.Before(began) {
				t.Errorf("%s got %+v, want a reading of its own", name, r)
			}
		}
		if r := s.Read(t.Context(), forReadiness(q)).Host; !r.At.Equal(before.At) || r.Took != before.Took {
			t.Errorf("a readiness check got %+v, want the reading of %s", r, before.At)
		}
		beats := func() bool { return s.Read(t.Context(), forReadiness(q)).Host.Value.Heartbeat == wmi.HeartbeatOK }
		for end := time.Now().Add(stateAge / 2); beats(); time.Sleep(20 * time.Millisecond) {
			if sampled(t, s); time.Now().After(end) {
				t.Fatal("a sample that shows the change does not outdate the survey")
			}
		}
	})
}

// TestASuspectGuestSharesNoOldDisks: its counters are read now, and the map of disks once more.
func TestASuspectGuestSharesNoOldDisks(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		l, s := labGateway(t, nil)
		s.config.Receiver.SampleInterval = time.Hour
		sampled(t, s)
		p, q := s.clusters["hv-lab"], aboutHosts(t, s, "SQL01")
		for n, c := range []struct {
			queries        evidence.Field
			counters, maps int64
		}{{evidence.FieldGuest, 1, 1}, {evidence.FieldGuest, 0, 0}, {evidence.FieldHost, 1, 1}, {evidence.FieldHost, 1, 0}} {
			q.Fields = []evidence.Field{c.queries}
			before, began := l.Usage(), time.Now()
			r := s.disks(t.Context(), p, p.vms["SQL01"], q)
			used := l.Usage().Since(before)
			counters := used.Sum(meter.Key{Class: "Win32_PerfRawData_" + wmi.ClassStorage}).Times
			maps := used.Sum(meter.Key{Class: "Msvm_StorageAllocationSettingData"}).Times
			if !r.Known() || counters != c.counters || maps != c.maps || r.At.Before(began) != (c.counters == 0) {
				t.Errorf("reading %d: %+v after %d queries for counters and %d for the map, want %d and %d", n, r, counters, maps, c.counters, c.maps)
			}
		}
	})
}

// listings counts how often the nodes were asked for all groups.
func listings(l *lab.Lab) int64 {
	return l.Usage().Sum(meter.Key{Kind: meter.WMI, Class: "MSCluster_ResourceGroup"}).Times
}

func TestOneNodeListsTheGroupsOfASample(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		l, s := labGateway(t, nil)
		sampled(t, s) // with the logins
		before := listings(l)
		views := s.Sample(t.Context(), "hv-lab")
		var full []string
		for node, v := range views {
			if !v.Known() {
				t.Errorf("%s: %s", node, v.Why())
			}
			if quorate(v) && len(v.Value.Groups) > 0 {
				full = append(full, node)
			}
		}
		if n := listings(l) - before; len(views) != 3 || len(full) != 1 || n != 1 {
			t.Errorf("%d nodes answered, and %v listed the groups with %d queries; want 3 nodes and one list", len(views), full, n)
		}
	})
}

// TestASampleDoesNotWaitForADeadNode, although that one gave the sample before.
func TestASampleDoesNotWaitForADeadNode(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		l, s := labGateway(t, nil)
		sampled(t, s)
		p := s.clusters["hv-lab"]
		dead := p.order()[0]
		if _, err := l.Inject(model.Request{Fault: model.HostPowerOff, Node: dead}); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), SampleTimeout)
		defer cancel()
		views := s.Sample(ctx, "hv-lab")
		if next := p.order()[0]; ctx.Err() != nil || views[dead].Known() || next == dead || !quorate(views[next]) || !p.isSilent(dead) {
			t.Errorf("without %s the sample is %+v (%v), want one from another node", dead, views, ctx.Err())
		}
	})
}

// TestASlowClusterIsNotAskedAgain by samples that it cannot answer in time.
func TestASlowClusterIsNotAskedAgain(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		l, s := labGateway(t, nil)
		sampled(t, s)
		l.SetDelays(meter.Delays{Costs: []meter.Cost{{Class: "MSCluster_ResourceGroup", Query: time.Hour}}})
		before := listings(l)
		for range 5 {
			ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
			for node, v := range s.Sample(ctx, "hv-lab") {
				if quorate(v) || !v.Known() && !strings.Contains(string(v.Failure), "timeout") {
					t.Errorf("%s: %+v", node, v)
				}
			}
			cancel()
		}
		if n := listings(l) - before; n > 1 {
			t.Errorf("five samples asked for the groups %d times, want once", n)
		}
	})
}
