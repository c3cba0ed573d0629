package wmi_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// vmOf returns the VM of a group on a node.
func vmOf(t *testing.T, h *wmi.Host, group string) string {
	t.Helper()
	resources, err := h.Resources(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	r, err := wmi.GroupVM(resources, group)
	if err != nil {
		t.Fatal(err)
	}
	return r.VMID
}

// job waits for the end of a job.
func (f *fixture) job(t *testing.T, h *wmi.Host, id string) wmi.Job {
	t.Helper()
	f.await(t, func(m *model.Model) bool {
		return slices.ContainsFunc(m.Jobs, func(j *model.Job) bool { return j.ID == id && !j.Ended.IsZero() })
	})
	j, err := h.Job(t.Context(), id)
	if err != nil || j.State < wmi.JobCompleted {
		t.Fatalf("Job(%q) = %+v, %v, want it at its end", id, j, err)
	}
	return j
}

// run returns when the VM was last started or reset.
func run(t *testing.T, h *wmi.Host, id string) time.Time {
	t.Helper()
	vm, err := h.VirtualMachine(t.Context(), id)
	if err != nil {
		t.Fatal(err)
	}
	return time.Now().Add(-vm.Uptime)
}

// await waits for a state of the lab.
func (f *fixture) await(t *testing.T, ok func(*model.Model) bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := f.lab.Await(ctx, ok); err != nil {
		t.Fatal(err)
	}
}

func TestLabRestartsOfAVirtualMachine(t *testing.T) {
	tests := []struct {
		name, fault string
		do          func(ctx context.Context, h *wmi.Host, id string) (wmi.Outcome, error)
		code        uint32
	}{
		{"reset", model.GuestHang, func(ctx context.Context, h *wmi.Host, id string) (wmi.Outcome, error) {
			return h.ResetVM(ctx, id, time.Time{})
		}, wmi.JobStarted},
		{"interrupt", model.GuestHang, func(ctx context.Context, h *wmi.Host, id string) (wmi.Outcome, error) {
			return h.InjectNMI(ctx, id, time.Time{})
		}, wmi.JobStarted},
		{"reboot", "", func(ctx context.Context, h *wmi.Host, id string) (wmi.Outcome, error) {
			return h.RebootGuest(ctx, id, "test", time.Time{})
		}, 0},
	}
	for _, tt := range tests {
		virtual.Run(t, tt.name, func(t *testing.T) {
			s := startLab(t)
			h := s.operator(t, "HV1")
			id := vmOf(t, h, "SQL01")
			began := run(t, h, id)
			var before time.Time
			s.lab.With(func(m *model.Model) { before = m.VM("SQL01").Started })
			if tt.fault != "" {
				s.inject(t, model.Request{Fault: tt.fault, VM: "SQL01"})
			}
			o, err := tt.do(t.Context(), h, id)
			if err != nil || !o.Sent || !o.Answered || o.Unknown || o.Code != tt.code || (o.Job == "") == (tt.code == wmi.JobStarted) {
				t.Fatalf("%+v, %v; want return value %d, with a job where it is 4096", o, err, tt.code)
			}
			if o.Job != "" {
				if j := s.job(t, h, o.Job); j.State != wmi.JobCompleted || j.ErrorCode != 0 {
					t.Errorf("job %+v, want it completed", j)
				}
			}
			s.await(t, func(m *model.Model) bool {
				v := m.VM("SQL01")
				return v.Heartbeat == wmi.HeartbeatOK && v.Started.After(before)
			})
			if vm, err := h.VirtualMachine(t.Context(), id); err != nil || vm.Heartbeat != wmi.HeartbeatOK || !run(t, h, id).After(began.Add(time.Second)) {
				t.Errorf("%+v, %v; want a new run with a heartbeat", vm, err)
			}
			v, err := h.GroupView(t.Context(), "SQL01")
			if err != nil {
				t.Fatal(err)
			}
			if g, _ := v.Group("SQL01"); g.State != wmi.GroupOnline || g.Owner != "HV1" || !g.PersistentState {
				t.Errorf("group %+v, want it online on its owner all the time", g)
			}
		})
	}
}

func TestLabJobsThatFail(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		s := startLab(t)
		h := s.operator(t, "HV1")
		id := vmOf(t, h, "SQL01")
		if _, err := s.lab.Inject(model.Request{Fault: model.JobsFail, VM: "SQL01"}); err != nil {
			t.Fatal(err)
		}
		o, err := h.ResetVM(t.Context(), id, time.Time{})
		if err != nil || o.Code != wmi.JobStarted {
			t.Fatalf("ResetVM = %+v, %v", o, err)
		}
		if j := s.job(t, h, o.Job); j.State != wmi.JobException || j.ErrorCode != 32768 || j.Description == "" {
			t.Errorf("job %+v, want an exception with its error", j)
		}
		if _, err := h.Job(t.Context(), "00000000-0000-4000-A000-000000000000"); !errors.Is(err, wmi.ErrNotFound) {
			t.Errorf("a job that never was: %v, want ErrNotFound", err)
		}
		if o, err := h.RebootGuest(t.Context(), id, "test", time.Time{}); err != nil || o.Code != 32768 {
			t.Errorf("RebootGuest = %+v, %v; want 32768", o, err)
		}
	})
}

func TestLabRestartsAreBoundToTheirSource(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		s := startLab(t)
		h, other := s.operator(t, "HV1"), s.operator(t, "HV2")
		id := vmOf(t, h, "SQL01")
		// A node that does not own the VM has no such object, so the command certainly had no effect.
		for name, do := range map[string]func() (wmi.Outcome, error){
			"reset":     func() (wmi.Outcome, error) { return other.ResetVM(t.Context(), id, time.Time{}) },
			"interrupt": func() (wmi.Outcome, error) { return other.InjectNMI(t.Context(), id, time.Time{}) },
			"reboot":    func() (wmi.Outcome, error) { return other.RebootGuest(t.Context(), id, "test", time.Time{}) },
		} {
			if o, err := do(); err == nil || o != (wmi.Outcome{}) {
				t.Errorf("%s on another node: %+v, %v; want an error, and that it counts as not sent", name, o, err)
			}
		}
		for name, do := range map[string]func() (wmi.Outcome, error){
			"the host's own name": func() (wmi.Outcome, error) { return h.ResetVM(t.Context(), "HV1", time.Time{}) },
			"no id":               func() (wmi.Outcome, error) { return h.InjectNMI(t.Context(), "", time.Time{}) },
			"a name":              func() (wmi.Outcome, error) { return h.RebootGuest(t.Context(), "SQL01", "test", time.Time{}) },
			"too late": func() (wmi.Outcome, error) {
				return h.ResetVM(t.Context(), id, time.Now().Add(-time.Second))
			},
		} {
			if o, err := do(); err == nil || o.Sent {
				t.Errorf("%s: %+v, %v; want that nothing left", name, o, err)
			}
		}
		// The reader's account has no permission for commands.
		if o, err := s.host(t, "HV1").ResetVM(t.Context(), id, time.Time{}); wmi.Reason(err) != dial.Permission || o.Unknown {
			t.Errorf("the reader resets: %+v, %v; want it refused", o, err)
		}
		if n := len(s.lab.Counters().VMs["SQL01"].VMResets); n != 0 {
			t.Errorf("%d restarts, want none", n)
		}
	})
}
