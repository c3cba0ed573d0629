package conformance

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/clients/wsman"
)

// changes are the assertions that need a command. They are only checked with the VM that may be changed.
func changes() []Assertion {
	return []Assertion{
		{
			Name: "nothing_pending", Change: nothingPending,
			Expects: "The operator account may call the methods of a role, and CancelOperation returns 5023 if nothing is pending.",
			Source:  "UNVERIFIED without administrator's rights; 5023 is ERROR_INVALID_STATE, seen by openstack/os-win",
		},
		{
			Name: "live_migration", Change: liveMigration,
			Expects: "MoveToNewNodeParams accepts the property list as repeated elements and live-migrates the VM. " +
				"Its role is not online meanwhile.",
			Source: "UNVERIFIED over WinRM; learn.microsoft.com, MoveClusterGroupEx function",
		},
		{
			Name: "start_time_after_saving", Change: startTimeAfterSaving,
			Expects: "SQL Server's start time stays the same after its VM was saved.",
			Source:  "UNVERIFIED whether ms_ticks counts meanwhile",
		},
		{
			Name: "end_process", Change: endProcess,
			Expects: "The guest_operator account can end the process of SQL Server over WinRM, and Windows then closes its connections at once.",
			Source:  "UNVERIFIED: Win32_Process.Terminate needs the debug privilege; learn.microsoft.com, Terminating a Process",
		},
		{
			Name: "reset_stays_online", Change: resetStaysOnline,
			Expects: "RequestStateChange(Reset) restarts the guest, and its role stays online on the same node.",
			Source:  "UNVERIFIED that the cluster does not take it for a failure; learn.microsoft.com, RequestStateChange method",
		},
		{
			Name: "moves_and_threshold", Change: movesAndThreshold,
			Expects: "Moves by an administrator do not count as failovers.",
			Source:  "UNVERIFIED: FailoverThreshold is documented as a number of failover attempts",
		},
	}
}

// subject is the VM that may be changed, as it was before.
type subject struct {
	location
	guest *guest
	vm    wmi.VirtualMachine
}

const (
	look    = 500 * time.Millisecond // the time between two looks at the VM
	settled = 6                      // looks with the same result, because right after a command all may look as before
	fresh   = 20 * time.Second       // how old a command may be when it leaves, and how long a node may take for a look
	refusal = 30 * time.Second       // after a generic error, a move that has not begun by then was refused
)

// change checks an assertion, and then restores the VM, also if ctx has ended.
func (c *Clusters) change(ctx context.Context, a Assertion) Finding {
	limited, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	v, err := c.ready(limited)
	if err != nil {
		return Finding{Result: Unseen, Says: "not started, because the VM is not ready", Evidence: explain(err), Err: err}
	}
	f := a.Change(limited, c, v)
	if ctx.Err() != nil {
		f.Result, f.Says, f.Err = Unseen, "interrupted; the VM was restored", nil
	}
	restoring, cancel := context.WithTimeout(context.WithoutCancel(ctx), c.timeout)
	defer cancel()
	if err := c.restore(restoring, v); err != nil {
		f.Result, f.Says = Fails, "the VM is not as it was before"
		f.Err = fmt.Errorf("%s is not online on %s as before; check it in Failover Cluster Manager: %w", v.guest.name, v.owner.node, err)
	}
	return f
}

// ready reads the VM, and refuses one that is not online and at rest.
func (c *Clusters) ready(ctx context.Context) (*subject, error) {
	at, err := c.locate(ctx, c.victim)
	if err != nil {
		return nil, err
	}
	vm, err := at.owner.host.IdentifiedVM(ctx, at.resource.VMID)
	switch {
	case err != nil:
		return nil, err
	case !strings.EqualFold(vm.Name, c.victim.vm.HyperVName()):
		return nil, fmt.Errorf("role %s has the VM %s, not %s; correct group or vm_name in hypervigil.yml", at.group.Name, vm.Name,
			c.victim.vm.HyperVName())
	case c.config.NeverTouch(c.victim.cluster, c.victim.vm, vm.ID, vm.BIOSGUID):
		return nil, errors.New("the VM is listed in receiver.never_touch")
	case at.group.State != wmi.GroupOnline || !at.group.PersistentState:
		return nil, fmt.Errorf("its role is %s, not online", at.group.State)
	case at.group.Status&^(wmi.GroupOSHeartbeat|wmi.GroupApplicationReady) != 0:
		return nil, fmt.Errorf("the cluster is working on its role (status 0x%X)", uint64(at.group.Status))
	case vm.State != wmi.VMRunning:
		return nil, fmt.Errorf("it is %s, not running", vm.State)
	}
	return &subject{at, c.victim, vm}, nil
}

// restore waits until the VM runs again on the node where it was, with the same heartbeat, and sends what is needed for that.
func (c *Clusters) restore(ctx context.Context, v *subject) error {
	const timeout = 15 * time.Second // until a command is sent again
	var next time.Time
	var last error
	before := wmi.GroupPending
	for n := 0; ; {
		g, err := c.role(ctx, v)
		// A role is offline for a moment of each move, so that only two looks show that it is at rest.
		atRest := err == nil && g.State == before && g.State != wmi.GroupPending && g.Status&wmi.GroupWaitingInQueueForMove == 0
		before = g.State
		home := atRest && g.State == wmi.GroupOnline && strings.EqualFold(g.Owner, v.owner.node)
		if !home {
			n = 0
		}
		switch {
		case !atRest:
		case home:
			vm, err := v.owner.host.VirtualMachine(ctx, v.vm.ID)
			if n++; err != nil || vm.State != wmi.VMRunning || vm.Heartbeat != v.vm.Heartbeat {
				n = 0
			}
			if n == settled {
				return nil
			}
		case time.Now().Before(next):
		case g.State == wmi.GroupOnline:
			_, last = v.owner.operator.MoveGroup(ctx, v.group.Name, v.owner.node, wmi.VMLiveMigration, time.Now().Add(fresh))
			next = time.Now().Add(timeout)
		default:
			_, last = v.owner.operator.BringGroupOnline(ctx, v.group.Name, time.Now().Add(fresh))
			next = time.Now().Add(timeout)
		}
		if !pause(ctx) {
			return errors.Join(ctx.Err(), err, last)
		}
	}
}

// role reads the role of the VM from the first node that responds.
func (c *Clusters) role(ctx context.Context, v *subject) (g wmi.Group, err error) {
	for _, n := range c.nodes {
		if n.cluster != v.guest.cluster {
			continue
		}
		limited, cancel := context.WithTimeout(ctx, fresh)
		var view wmi.View
		view, err = n.host.GroupView(limited, v.group.Name)
		cancel()
		if err != nil {
			continue
		}
		if g, ok := view.Group(v.group.Name); ok {
			return g, nil
		}
		return g, errors.New("the cluster no longer has its role")
	}
	return g, err
}

// pause reports whether there is time for another look.
func pause(ctx context.Context) bool {
	select {
	case <-time.After(look):
		return true
	case <-ctx.Done():
		return false
	}
}

// answer is how the cluster answered a command.
func answer(command known, o wmi.Outcome, err error) string {
	line := publish("%s: answered=%t code=%d", command, o.Answered, o.Code)
	if o.Fault != nil {
		return line + ", " + faultText(o.Fault)
	}
	if err != nil {
		return line + ", " + strings.Join(explain(err), ", ")
	}
	return line
}

func nothingPending(ctx context.Context, _ *Clusters, v *subject) Finding {
	evidence := []string{rightsOn(ctx, v.owner.operator, wmi.NamespaceCluster).String()}
	o, err := v.owner.operator.CancelGroupOperation(ctx, v.group.Name, time.Now().Add(fresh))
	evidence = append(evidence, answer("CancelOperation", o, err))
	switch {
	case err != nil:
		return Finding{Result: Fails, Says: "the answer is not understood", Evidence: evidence, Err: err}
	case wmi.GroupCode(o.Code) != wmi.GroupInvalidState:
		return fails(evidence, "it returns %d", o.Code)
	}
	return holds(evidence, "it returns 5023")
}

// journey is what was seen while a VM moved.
type journey struct {
	evidence []string
	pending  bool // its role was not online
	stopped  bool // the VM was saved or off
	unmarked bool // its role was online while its host migrated it
	stuck    bool // its role was still pending at the end
}

// move moves the VM and waits until its role is online on the other node.
func (c *Clusters) move(ctx context.Context, v *subject, from, to *node, how wmi.VMContext) (j journey, err error) {
	move := func(command known) (wmi.Outcome, error) {
		o, err := v.owner.operator.MoveGroup(ctx, v.group.Name, to.node, how, time.Now().Add(fresh))
		j.evidence = append(j.evidence, answer(command, o, err))
		return o, err
	}
	first, failure := move("MoveToNewNodeParams")
	switch {
	case first.Generic: // the role shows whether the cluster has accepted it
	case failure != nil:
		return j, failure
	case !wmi.GroupCode(first.Code).Accepted():
		return j, fmt.Errorf("the cluster refuses the move with error %d", first.Code)
	}
	answered, migrating := time.Now(), false
	// The answer to a second command shows how the cluster reports that the VM is moving. It has the same destination, so if the cluster
	// accepts it, it has no effect.
	_, _ = move("the same again")
	state := func(n *node) string {
		vm, err := n.host.VirtualMachine(ctx, v.vm.ID)
		if err != nil {
			return "none"
		}
		j.stopped = j.stopped || vm.Interrupted() || vm.State == wmi.VMOff
		migrating = migrating || vm.Migrating()
		return publish("%d", uint16(vm.State))
	}
	last := ""
	for {
		if g, err := c.role(ctx, v); err == nil {
			arrived, migrated := strings.EqualFold(g.Owner, to.node), migrating // before this look at the role
			line := publish("role state=%d status=0x%X arrived=%t", int32(g.State), uint64(g.Status), arrived) +
				"; VM state on the source=" + state(from) + ", on the destination=" + state(to)
			if line != last {
				j.evidence, last = append(j.evidence, line), line
			}
			online := g.State == wmi.GroupOnline && g.Status&wmi.GroupWaitingInQueueForMove == 0
			switch {
			case online && arrived:
				return j, nil
			case online && j.pending:
				return j, errors.New("the VM came back to its node")
			case online && first.Generic && !migrating && time.Since(answered) > refusal:
				return j, failure
			}
			j.pending, j.stuck, j.unmarked = j.pending || !online, g.State == wmi.GroupPending, j.unmarked || online && migrated
		}
		if !pause(ctx) {
			return j, ctx.Err()
		}
	}
}

// other returns another node of the cluster that is up, or nil.
func (c *Clusters) other(ctx context.Context, v *subject) *node {
	view, err := v.owner.host.Members(ctx)
	if err != nil {
		return nil
	}
	for _, n := range view.Nodes {
		if to := c.node(v.guest.cluster, n.Name); to != nil && to != v.owner && n.State == wmi.NodeUp && n.Status == 0 {
			return to
		}
	}
	return nil
}

// instanceOf returns a SQL Server in the VM, or nil.
func (c *Clusters) instanceOf(v *subject) *instance {
	for _, i := range c.instances {
		if i.guest == v.guest {
			return i
		}
	}
	return nil
}

var noOther = Finding{Result: Unseen, Says: "there is no other node that is up"}

func liveMigration(ctx context.Context, c *Clusters, v *subject) Finding {
	to := c.other(ctx, v)
	if to == nil {
		return noOther
	}
	j, err := c.move(ctx, v, v.owner, to, wmi.VMLiveMigration)
	switch {
	case j.stuck && errors.Is(err, context.DeadlineExceeded):
		cancelling, cancel := context.WithTimeout(context.WithoutCancel(ctx), fresh)
		defer cancel()
		o, err := v.owner.operator.CancelGroupOperation(cancelling, v.group.Name, time.Now().Add(fresh))
		return fails(append(j.evidence, answer("CancelOperation", o, err)), "the role stayed pending, so the move was cancelled")
	case err != nil:
		return Finding{Result: Fails, Says: "the VM did not arrive", Evidence: j.evidence, Err: err}
	case j.stopped:
		return fails(j.evidence, "the VM was saved or switched off")
	case j.unmarked && !j.pending:
		return fails(j.evidence, "the role stayed online")
	case !j.pending:
		return unseen(j.evidence, "the move ended before the first look at it; use a VM with more memory")
	}
	return holds(j.evidence, "the VM kept running, and the role was not online meanwhile")
}

// resetStaysOnline resets the VM and waits until its guest has restarted.
func resetStaysOnline(ctx context.Context, c *Clusters, v *subject) Finding {
	var evidence []string
	if m, err := v.owner.host.HeartbeatMonitoring(ctx, v.group.Name, v.resource.Name); err == nil {
		evidence = append(evidence, publish("heartbeat monitoring by the cluster=%t", m.On))
	}
	o, err := v.owner.operator.ResetVM(ctx, v.vm.ID, time.Now().Add(fresh))
	evidence = append(evidence, answer("RequestStateChange", o, err))
	switch {
	case err != nil:
		return Finding{Result: Fails, Says: "the VM was not reset", Evidence: evidence, Err: err}
	case o.Code != 0 && o.Code != wmi.JobStarted:
		return fails(evidence, "the host refuses it")
	}
	for restarted := false; ; {
		if g, err := c.role(ctx, v); err == nil && (g.State != wmi.GroupOnline || !strings.EqualFold(g.Owner, v.owner.node)) {
			evidence = append(evidence, publish("role state=%d status=0x%X", int32(g.State), uint64(g.Status)))
			return fails(evidence, "the role did not stay online on its node")
		}
		if vm, err := v.owner.host.VirtualMachine(ctx, v.vm.ID); err == nil {
			restarted = restarted || vm.Heartbeat != v.vm.Heartbeat || vm.Uptime < v.vm.Uptime
			if restarted && vm.Heartbeat == v.vm.Heartbeat {
				return holds(evidence, "the guest restarted, and its role stayed online")
			}
		}
		if !pause(ctx) {
			return fails(evidence, "the guest did not restart in time")
		}
	}
}

// startTimeAfterSaving moves the VM in saved state.
func startTimeAfterSaving(ctx context.Context, c *Clusters, v *subject) Finding {
	sql, to := c.instanceOf(v), c.other(ctx, v)
	switch {
	case sql == nil:
		return unseen(nil, "the VM has no SQL Server")
	case to == nil:
		return noOther
	}
	before := sql.prober.Availability(ctx)
	missed, err := missedTicks(ctx, sql)
	if err != nil || before.StartTime.IsZero() {
		err = cmp.Or(err, before.Err)
		return Finding{Result: Unseen, Says: "the start time cannot be read", Evidence: explain(err), Err: err}
	}
	began := time.Now()
	j, err := c.move(ctx, v, v.owner, to, wmi.VMSave)
	if err != nil {
		return Finding{Result: Fails, Says: "the VM did not arrive", Evidence: j.evidence, Err: err}
	}
	took := time.Since(began).Round(time.Second)
	for {
		after := sql.prober.Availability(ctx)
		if now, err := missedTicks(ctx, sql); err == nil && !after.StartTime.IsZero() {
			evidence := append(j.evidence, publish("the move took %s; ms_ticks did not count %s of them", took, now-missed))
			if off := after.StartTime.Sub(before.StartTime).Round(time.Second); off.Abs() > time.Minute {
				return fails(evidence, "the start time differs by %s", off)
			}
			return holds(evidence, "it is the same")
		}
		if !pause(ctx) {
			return fails(j.evidence, "SQL Server did not respond again in time")
		}
	}
}

// The most that movesAndThreshold does.
const (
	maxMoves    = 4
	maxFailures = 4
)

// movesAndThreshold moves the VM as often as the cluster would fail it over, and then makes its resource fail until the cluster fails it
// over, or stops trying because the moves counted.
func movesAndThreshold(ctx context.Context, c *Clusters, v *subject) Finding {
	view, err := v.owner.host.Members(ctx)
	if err != nil {
		return cannot(err)
	}
	threshold := v.group.FailoverThreshold
	if threshold == 0xFFFFFFFF { // one less than the cluster has nodes
		threshold = uint32(len(view.Nodes) - 1) // at most 64 nodes
	}
	objects, evidence, err := rows(ctx, v.owner.host.Raw(), wmi.NamespaceCluster,
		"SELECT RestartAction, RestartThreshold, RestartPeriod FROM MSCluster_Resource WHERE Name = "+wsman.Quote(v.resource.Name),
		"RestartAction", "RestartThreshold", "RestartPeriod")
	if err != nil {
		return cannot(err)
	}
	if len(objects) != 1 {
		return fails(nil, "the resource has %d rows", len(objects))
	}
	restarts, _, err := objects[0].Uint32("RestartThreshold")
	if err != nil {
		return cannot(err)
	}
	evidence = append(evidence, publish("FailoverThreshold=%d means %d, FailoverPeriod=%s", v.group.FailoverThreshold, threshold,
		v.group.FailoverPeriod))
	other := c.other(ctx, v)
	switch {
	case other == nil:
		return noOther
	case threshold == 0 || threshold > maxMoves || restarts >= maxFailures:
		return unseen(evidence, "not started: it would need %d moves and %d failures, and the limit is %d and %d", threshold, uint64(restarts)+1,
			maxMoves, maxFailures)
	}
	from, to := v.owner, other
	for range threshold {
		if _, err := c.move(ctx, v, from, to, wmi.VMLiveMigration); err != nil {
			return Finding{Result: Fails, Says: "a move failed", Evidence: evidence, Err: err}
		}
		from, to = to, from
	}
	for n := range restarts + 1 {
		after, err := c.failResource(ctx, v)
		if err != nil {
			return Finding{Result: Fails, Says: "the resource could not be made to fail", Evidence: evidence, Err: err}
		}
		moved := !strings.EqualFold(after.Owner, from.node)
		evidence = append(evidence, publish("after failure %d: role state=%d failed over=%t", n+1, int32(after.State), moved))
		switch {
		case after.State == wmi.GroupFailed:
			return fails(evidence, "the cluster stopped trying: moves count")
		case moved:
			return holds(evidence, "the cluster failed the VM over: moves do not count")
		}
	}
	return unseen(evidence, "the cluster restarted the VM on its node each time")
}

// failResource makes the resource of the VM fail once, and waits until its role is online or failed.
func (c *Clusters) failResource(ctx context.Context, v *subject) (wmi.Group, error) {
	if _, err := v.owner.operator.Raw().Invoke(ctx, wsman.Call{
		Namespace: wmi.NamespaceCluster, Class: "MSCluster_Resource", Keys: []wsman.Selector{{Name: "Name", Value: v.resource.Name}},
		Method:   "FailResource",
		NotAfter: time.Now().Add(fresh),
	}); err != nil {
		return wmi.Group{}, err
	}
	for n := 0; ; {
		g, err := c.role(ctx, v)
		if n++; err != nil || g.State != wmi.GroupFailed && g.State != wmi.GroupOnline {
			n = 0
		}
		if n == settled {
			return g, nil
		}
		if !pause(ctx) {
			return g, ctx.Err()
		}
	}
}
