package wmi_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/wsmanserver"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// operator returns a client with the account for commands.
func (f *fixture) operator(t *testing.T, name string) *wmi.Host {
	t.Helper()
	h, err := wmi.NewHost(f.options(name, "OPERATOR"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = h.Close() })
	return h
}

func TestLabPlacement(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		s := startLab(t)
		h := s.host(t, "HV2")
		got, err := h.Placement(t.Context(), "SQL01", nil)
		want := wmi.Placement{
			By: "HV2", Group: "SQL01", FunctionalLevel: 10, PossibleOwners: []string{"HV1", "HV2", "HV3"}, PreferredOwners: []string{"HV1", "HV2"},
			Nodes: []wmi.PlacementNode{{Name: "HV1", Version: 10}, {Name: "HV2", Version: 10}, {Name: "HV3", Version: 10}},
		}
		if diff := cmp.Diff(want, got); diff != "" || err != nil {
			t.Errorf("Placement: %v (-want +got):\n%s", err, diff)
		}
		if again, err := h.Placement(t.Context(), "SQL01", []string{"Virtual Machine SQL01 of old"}); err != nil || len(again.PossibleOwners) != 3 {
			t.Errorf("Placement with a resource that has another name by now: %v, %v, want it asked for", again.PossibleOwners, err)
		}
		if _, err := h.Placement(t.Context(), "no such group", nil); err == nil {
			t.Error("Placement of a group that is not there succeeded")
		}
		id := vmOf(t, h, "SCVMM SQL02 Resources")
		if memory, err := h.StartupMemory(t.Context(), id); memory != 8<<30 || err != nil {
			t.Errorf("StartupMemory = %d, %v, want 8 GiB", memory, err)
		}
		if _, err := s.host(t, "HV1").StartupMemory(t.Context(), id); err == nil {
			t.Error("StartupMemory on a host that does not have the virtual machine succeeded")
		}
	})
}

// TestLabMovesTakeTurns: a node takes part in one live migration at a time, and a second one waits instead of failing.
func TestLabMovesTakeTurns(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		s := startLab(t)
		h := s.operator(t, "HV3")
		first, second := "SQL01", "SQL04"
		for _, group := range []string{first, second} {
			if o, err := h.MoveGroup(t.Context(), group, "HV3", wmi.VMLiveMigration, time.Time{}); o.Code != uint32(wmi.GroupIOPending) || err != nil {
				t.Fatalf("MoveGroup of %s = %+v, %v, want it accepted", group, o, err)
			}
		}
		group := func(ctx context.Context) (wmi.Group, error) {
			v, err := h.GroupView(ctx, second)
			g, _ := v.Group(second)
			return g, err
		}
		if g, err := group(t.Context()); g.Status&wmi.GroupWaitingInQueueForMove == 0 || g.State != wmi.GroupOnline || err != nil {
			t.Errorf("the second group is %+v, %v, want it online and in the queue", g, err)
		}
		source := s.host(t, "HV1")
		if percent, err := source.Migrated(t.Context(), vmOf(t, source, first)); percent >= 100 || err != nil {
			t.Errorf("Migrated = %d, %v, want a part", percent, err)
		}
		if _, err := source.Migrated(t.Context(), vmOf(t, source, second)); !errors.Is(err, wmi.ErrNotFound) {
			t.Errorf("Migrated of one that waits = %v, want none", err)
		}
		await(t, "group", group, func(g wmi.Group) bool { return g.Owner == "HV3" && g.State == wmi.GroupOnline })
	})
}

// TestLabMoves checks the responses of the cluster, in all formats of its errors, and their results.
func TestLabMoves(t *testing.T) {
	for _, shape := range wsmanserver.FaultShapes() {
		virtual.Run(t, shape.String(), func(t *testing.T) {
			testMoves(t, startLabWith(t, lab.Options{Faults: shape}))
		})
	}
}

func testMoves(t *testing.T, f *fixture) {
	h := f.operator(t, "HV2")
	if _, err := f.host(t, "HV2").MoveGroup(t.Context(), "SQL01", "HV2", wmi.VMLiveMigration, time.Time{}); wmi.Reason(err) != dial.Permission {
		t.Errorf("MoveGroup by the reader = %v, want permission", err)
	}
	if o, err := h.MoveGroup(t.Context(), "SQL01", "", wmi.VMLiveMigration, time.Time{}); err == nil || o.Sent {
		t.Errorf("MoveGroup to nowhere = %+v, %v, want nothing sent", o, err)
	}
	if o, err := h.MoveGroup(t.Context(), "SQL01", "HV2", wmi.VMLiveMigration, time.Now().Add(-time.Second)); o.Sent || err == nil {
		t.Errorf("MoveGroup too late = %+v, %v, want nothing sent", o, err)
	}
	move := func(to string, how wmi.VMContext, want wmi.GroupCode) {
		t.Helper()
		o, err := h.MoveGroup(t.Context(), "SQL01", to, how, time.Time{})
		o.LeftAt, o.Fault = time.Time{}, nil
		if o != (wmi.Outcome{Sent: true, Answered: true, Code: uint32(want)}) || err != nil {
			t.Fatalf("MoveGroup to %s = %+v, %v, want code %d", to, o, err, want)
		}
	}
	move("HV1", wmi.VMLiveMigration, wmi.GroupDone) // the owner: it succeeds and does nothing
	move("HV2", wmi.VMLiveMigration, wmi.GroupIOPending)
	move("HV3", wmi.VMLiveMigration, wmi.GroupMoving)
	if o, err := h.CancelGroupOperation(t.Context(), "SQL01", time.Time{}); !o.Answered || o.Code != 0 || err != nil {
		t.Errorf("CancelGroupOperation = %+v, %v", o, err)
	}
	group := func(ctx context.Context) (wmi.Group, error) {
		v, err := h.GroupView(ctx, "SQL01")
		g, _ := v.Group("SQL01")
		return g, err
	}
	if g, err := group(t.Context()); g.Owner != "HV1" || g.State != wmi.GroupOnline || err != nil {
		t.Errorf("after the cancel the group is %+v, %v, want online on HV1", g, err)
	}
	move("HV2", wmi.VMSave, wmi.GroupIOPending)
	await(t, "group", group, func(g wmi.Group) bool {
		return g.Owner == "HV2" && g.State == wmi.GroupOnline && g.PersistentState
	})
	c := f.lab.Counters().VMs["SQL01"]
	if len(c.Moved) != 1 || len(c.FailoversByCluster) != 0 || len(c.ServiceStarts) != 0 {
		t.Errorf("counters = %+v, want one move, no failover and no start of a service: it was saved and resumed", c)
	}
	if o, err := h.BringGroupOnline(t.Context(), "SQL01", time.Time{}); !o.Answered || o.Code != 0 || err != nil {
		t.Errorf("BringGroupOnline of an online group = %+v, %v", o, err)
	}
}
