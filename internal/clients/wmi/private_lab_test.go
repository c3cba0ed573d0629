package wmi_test

import (
	"cmp"
	"context"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/meter"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// TestLabPrivatePropertiesWithEachAnswer: all that need them work, whatever WinRM makes of PrivateProperties.
func TestLabPrivatePropertiesWithEachAnswer(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		for answer, source := range map[model.PrivateAnswer]wmi.PrivateSource{
			model.PrivateSent: wmi.PrivateInWMI, model.PrivateNull: wmi.PrivateRegistry, model.PrivateRejected: wmi.PrivateRegistry,
		} {
			spec := model.Default(model.Quick())
			spec.Private, spec.CheckHeartbeat = answer, true
			s := startLabWith(t, lab.Options{Spec: spec})
			h := s.host(t, "HV1")
			vm, err := h.VirtualMachine(t.Context(), "SQL01")
			if err != nil {
				t.Fatal(err)
			}
			resources, err := h.Resources(t.Context())
			r, _ := wmi.GroupVM(resources, "SQL01")
			if err != nil || !strings.EqualFold(r.VMID, vm.ID) || r.CheckHeartbeat == nil || r.OfflineAction == nil || h.PrivateSource() != source {
				t.Errorf("answer %d: %+v from %q, %v; want VM %s from %q", answer, r, h.PrivateSource(), err, vm.ID, source)
			}
			if vms, err := s.host(t, "HV2").ClusteredVMs(t.Context()); err != nil || len(vms) != len(spec.VMs) || vms[0].ID == "" {
				t.Errorf("answer %d: ClusteredVMs = %+v, %v", answer, vms, err)
			}
			if c := s.asked(func() { _, err = h.Resources(t.Context()) }); err != nil || c.Times != 1 {
				t.Errorf("answer %d: the second Resources needs %d queries, %v; want 1", answer, c.Times, err)
			}
			if id, err := h.GroupVMID(t.Context(), "SQL01", "renamed"); err != nil || id != r.VMID {
				t.Errorf("answer %d: GroupVMID = %q, %v; want %s", answer, id, err, r.VMID)
			}
			for _, v := range spec.VMs {
				if m, err := h.HeartbeatMonitoring(t.Context(), cmp.Or(v.Group, v.Name), ""); err != nil || !m.On {
					t.Errorf("answer %d: HeartbeatMonitoring(%s) = %+v, %v; want it on", answer, v.Name, m, err)
				}
			}
			if c := s.asked(func() { _, err = h.HeartbeatMonitoring(t.Context(), "SQL01", r.Name) }); err != nil || c.Times > 2 || c.Searched > 2 {
				t.Errorf("answer %d: HeartbeatMonitoring: %v with %+v, want no search", answer, err, c)
			}
		}
	})
}

func TestLabClusterAddressesWithEachAnswer(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		for _, answer := range []model.PrivateAnswer{model.PrivateSent, model.PrivateNull, model.PrivateRejected} {
			spec := model.Default(model.Quick()).GuestClustered()
			spec.Private = answer
			s := startLabWith(t, lab.Options{Spec: spec})
			cluster := spec.GuestClusters[0]
			var want string
			s.lab.With(func(m *model.Model) { want = m.VM(cluster.Guests[0]).Address })
			got, err := s.guest(t, cluster.Guests[1], "READER").ClusterAddresses(t.Context(), cluster.Name)
			if err != nil || len(got) != 1 || got[0] != want {
				t.Errorf("answer %d: ClusterAddresses = %q, %v; want %s", answer, got, err, want)
			}
		}
	})
}

// TestLabPrivatePropertiesWithoutTheRight: the states are still read, and the error names the key.
func TestLabPrivatePropertiesWithoutTheRight(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		spec := model.Default(model.Quick())
		spec.Private = model.PrivateNull
		s := startLabWith(t, lab.Options{Spec: spec})
		s.lab.Alter(lab.Alteration{Revoked: []lab.Revoked{{Machine: "HV1", User: s.secrets["READER_USER"], Right: lab.ReadKey}}})
		h := s.host(t, "HV1")
		if _, err := h.Resources(t.Context()); wmi.Reason(err) != dial.Permission || !strings.Contains(err.Error(), `HKLM\Cluster\Resources`) {
			t.Errorf("Resources: %v, want a missing permission for the key", err)
		}
		if v, err := h.CurrentView(t.Context()); err != nil || len(v.Resources) == 0 {
			t.Errorf("CurrentView = %+v, %v", v, err)
		}
	})
}

// TestLabALargeClusterDoesNotLookDead: states do not wait for private properties that take longer than a scrape, and these are asked for once.
func TestLabALargeClusterDoesNotLookDead(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		s := startLab(t)
		h := s.host(t, "HV1")
		if _, err := h.Members(t.Context()); err != nil {
			t.Fatal(err)
		}
		s.lab.SetDelays(meter.Delays{Costs: []meter.Cost{{Class: "MSCluster_Resource", Property: "PrivateProperties", Query: time.Hour}}})
		for range 2 {
			await(t, "the view", func(ctx context.Context) (wmi.View, error) {
				ctx, cancel := context.WithTimeout(ctx, time.Second)
				defer cancel()
				return h.CurrentView(ctx)
			}, func(v wmi.View) bool { return len(v.Resources) > 0 })
		}
		var asked int64
		for _, c := range s.lab.Usage() {
			if strings.Contains(c.Text, "PrivateProperties") {
				asked += c.Times
			}
		}
		if asked > 1 {
			t.Errorf("%d queries for private properties, want one", asked)
		}
	})
}
