package wmi_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/wsmanserver"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

func TestLabMoveWithAGenericError(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		s := startLabWith(t, lab.Options{Spec: model.Default(model.Quick()).With(model.GenericMoveError, model.QueryFailsAfterMove)})
		h, fresh := s.operator(t, "HV3"), s.host(t, "HV2")
		if _, err := h.GroupView(t.Context(), "SQL01"); err != nil {
			t.Fatal(err)
		}
		o, err := h.MoveGroup(t.Context(), "SQL01", "HV3", wmi.VMLiveMigration, time.Time{})
		if err == nil || !o.Sent || !o.Unknown || !o.Generic {
			t.Errorf("MoveGroup = %+v, %v, want a generic error", o, err)
		}
		s.lab.With(func(m *model.Model) { m.Advance(m.Now().Add(time.Minute)) })
		if _, err := fresh.GroupView(t.Context(), "SQL01"); wmi.Reason(err) != dial.Namespace {
			t.Errorf("a query that has never worked: %v, want it rejected", err)
		}
		v, err := h.GroupView(t.Context(), "SQL01")
		if g, _ := v.Group("SQL01"); err != nil || g.Owner != "HV3" {
			t.Errorf("a query that has worked before: owner %q, %v, want HV3", g.Owner, err)
		}
	})
}

// TestLabQueryThatHasWorked is no mistake of ours if the cluster rejects it, and is sent only once more.
func TestLabQueryThatHasWorked(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		s := startLab(t)
		h := s.host(t, "HV1")
		if _, err := h.Networks(t.Context()); err != nil {
			t.Fatal(err)
		}
		var queries atomic.Int32
		s.lab.Alter(lab.Alteration{WMI: func(lab.Asked, []wsmanserver.Instance) ([]wsmanserver.Instance, error) {
			queries.Add(1)
			return nil, wsmanserver.ErrInvalidProperty
		}})
		if _, err := h.Networks(t.Context()); wmi.Reason(err) != dial.Other || queries.Load() != 2 {
			t.Errorf("Networks: %v (%s) after %d queries, want the reason other after two", err, wmi.Reason(err), queries.Load())
		}
	})
}

func TestLabRunTimes(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		s := startLabWith(t, lab.Options{Spec: model.Default(model.Quick()).With(model.LoadOfHost)})
		h := s.host(t, "HV2")
		if _, err := s.lab.Inject(model.Request{Fault: model.GuestStarved, VM: "SQL04"}); err != nil {
			t.Fatal(err)
		}
		// SQL02 gets a twin, and SQL04 a name with characters that a counter cannot have.
		s.lab.Alter(lab.Alteration{WMI: func(_ lab.Asked, rows []wsmanserver.Instance) ([]wsmanserver.Instance, error) {
			for _, r := range rows {
				name, _ := r.Properties[0].Value.(string)
				if r.Properties[0].Value = strings.Replace(name, "SQL04", "Sales [new]", 1); name == "SQL02:Hv VP 3" {
					r.Properties[0].Value = "SQL02:Hv VP 0#1"
				}
			}
			return rows, nil
		}})
		before, err := h.RunTimes(t.Context())
		s.lab.With(func(m *model.Model) { m.Advance(m.Now().Add(time.Minute)) })
		after, err2 := h.RunTimes(t.Context())
		shares := after.Since(before)
		if share, _ := shares.Of("SALES (new)"); err != nil || err2 != nil || share < 0.98 || share > 1 || len(shares) != 1 {
			t.Errorf("shares = %v, %v, %v; want 0.99 for the one VM with a name of its own", shares, err, err2)
		}
	})
}

func TestLabVMWithoutAReplicationMode(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		s := startLab(t)
		h := s.host(t, "HV1")
		var queries atomic.Int32
		s.lab.Alter(lab.Alteration{WMI: func(_ lab.Asked, rows []wsmanserver.Instance) ([]wsmanserver.Instance, error) {
			// Each query sees another VM.
			id := fmt.Sprintf("%08d-0000-0000-0000-000000000000", queries.Add(1))
			for _, r := range rows {
				for n, p := range r.Properties {
					if p.Name == "Name" && p.Value != "HV1" {
						r.Properties[n].Value = id
					}
				}
			}
			return rows, nil
		}})
		if vms, err := h.StandaloneVMs(t.Context()); err == nil || !strings.Contains(err.Error(), "is replicated") {
			t.Errorf("StandaloneVMs = %+v, %v, want an error about the missing mode", vms, err)
		}
	})
}
