package gateway

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// The failures of a command that was not sent, in addition to the reasons of package dial.
const (
	failNeverTouch = "never_touch"
	failInventory  = "not_in_inventory"
	failMethod     = "unknown_method"
)

// Do sends one command once, unless notAfter has passed before it could be sent, and returns the result. It is the last
// check: a VM on the never-touch list, or one that runs a part of Hypervigil, is refused here whatever was decided.
func (g *Gateway) Do(ctx context.Context, c remedy.Command, notAfter time.Time) remedy.Result {
	r := remedy.Result{StartedAt: time.Now()}
	refuse := func(failure, format string, args ...any) remedy.Result {
		r.Failure, r.Detail, r.EndedAt = failure, fmt.Sprintf(format, args...), time.Now()
		return r
	}
	p, m, ok := g.find(c.VM)
	if !ok {
		return refuse(failInventory, "%s is not in the inventory", c.VM)
	}
	if g.config.NeverTouch(c.VM.Cluster, m.config, c.VMID, c.Group) {
		return refuse(failNeverTouch, "%s is on the never-touch list (receiver.never_touch)", c.VM)
	}
	self := p.owns.newest(m.config.Name).Value
	self.IDs = g.ids
	if what, is := self.Runs(evidence.Binding{VMID: c.VMID}); is {
		return refuse(failNeverTouch, "%s runs in %s", what, c.VM)
	}
	var outcome wmi.Outcome
	var err error
	method, known := c.Method.Spec()
	switch {
	case !known:
		return refuse(failMethod, "unknown method %q", c.Method)
	case method.Target == remedy.Guest && m.operator == nil:
		return refuse(failInventory, "%s has no guest address in the inventory", c.VM)
	case method.Target == remedy.Guest:
		outcome, err = toGuest(ctx, m.operator, c, notAfter)
	default:
		h, ok := p.operators[c.Node]
		if !ok {
			return refuse(failInventory, "node %q is not in the inventory of cluster %s", c.Node, p.name)
		}
		outcome, err = toNode(ctx, h, c, notAfter)
	}
	r.Sent, r.Answered, r.Code, r.Unknown, r.EndedAt = outcome.Sent, outcome.Answered, outcome.Code, outcome.Unknown, time.Now()
	r.LeftAt, r.Job, r.Generic = outcome.LeftAt, outcome.Job, outcome.Generic
	if err != nil {
		r.Failure, r.Detail = string(reason(err)), err.Error()
	}
	if errors.Is(err, wmi.ErrStale) {
		r.Failure = remedy.Stale
	}
	return r
}

// toGuest calls a method in a guest.
func toGuest(ctx context.Context, g *wmi.Guest, c remedy.Command, notAfter time.Time) (wmi.Outcome, error) {
	switch c.Method {
	case remedy.StartService:
		return g.StartService(ctx, c.Service, notAfter)
	case remedy.StopService:
		return g.StopService(ctx, c.Service, notAfter)
	case remedy.TerminateProcess:
		return g.TerminateProcess(ctx, c.PID, notAfter)
	}
	return wmi.Outcome{}, fmt.Errorf("method %q cannot be sent to a guest", c.Method)
}

// toNode calls a method of a node's Hyper-V, or of the cluster through that node.
func toNode(ctx context.Context, h *wmi.Host, c remedy.Command, notAfter time.Time) (wmi.Outcome, error) {
	switch c.Method {
	case remedy.ResetSystem:
		return h.ResetVM(ctx, c.VMID, notAfter)
	case remedy.InjectNMI:
		return h.InjectNMI(ctx, c.VMID, notAfter)
	case remedy.RebootGuest:
		return h.RebootGuest(ctx, c.VMID, rebootReason, notAfter)
	case remedy.MoveGroup:
		how, ok := c.How.Context()
		if !ok {
			return wmi.Outcome{}, fmt.Errorf("unknown kind of move %q; nothing was sent to %s", c.How, h.Name())
		}
		return h.MoveGroup(ctx, c.Group, c.To, how, notAfter)
	case remedy.BringOnline:
		return h.BringGroupOnline(ctx, c.Group, notAfter)
	case remedy.CancelOperation:
		return h.CancelGroupOperation(ctx, c.Group, notAfter)
	}
	return wmi.Outcome{}, fmt.Errorf("method %q cannot be sent to a node; nothing was sent to %s", c.Method, h.Name())
}

// rebootReason is what the guest's event log shows for our reboot.
const rebootReason = "hypervigil: SQL Server is not available"
