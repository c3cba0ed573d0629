package incident

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/ledger/audit"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// An action by hand is an incident without a fault (evidence.Planned). It goes through the same steps as a recovery, with two
// differences: the guards judge it by Guard.ByHand, and it never waits. If it cannot start at once, it ends, and the operator
// decides again.

// startLimit is how long an action by hand tries to begin if a reading fails.
const startLimit = 30 * time.Second

// Requested is an operator's request for an action by hand. The sender of the event has verified the identity.
type Requested struct {
	At
	ID       string // of the request
	VM       evidence.VM
	Instance string // for restart_service, or the name of another service; may be empty if the VM has only one
	Rung     remedy.Rung
	To       string // for live_migrate; empty: the best node
	By       string
	Reason   string
	// Confirmed are the keys of what the operator agrees to interrupt.
	Confirmed []string
}

// ManualRungs lists the actions that an operator can start by hand, the mildest first.
func ManualRungs() []remedy.Rung {
	return []remedy.Rung{remedy.LiveMigrate, remedy.RestartService, remedy.ShutdownRestart, remedy.ResetVM}
}

// Declined is an operator's request that was not accepted. Its sender finds it by the request's ID.
type Declined struct {
	ID string
	// Incident is the incident that prevents the request; empty if there is none.
	Incident string
	Why      string
}

// keepDeclined is how many of them the state keeps.
const keepDeclined = 32

// decline records a request that is not accepted.
func (st *stepper) decline(d Declined, e audit.Entry) {
	st.s.Declined = append(slices.Clone(st.s.Declined[max(0, len(st.s.Declined)+1-keepDeclined):]), d)
	e.Detail = d.Why
	i, _ := st.incident(d.Incident)
	st.audit(i, e)
	st.emit(LogLine{Message: "request declined", Keys: []any{"request", e.Event, "by", e.By, "reason", d.Why}})
}

// requested begins an action by hand, unless something that is known already prevents it. Everything else is read first.
func (st *stepper) requested(e Requested) {
	subject, why := st.subjectOf(e)
	other := ""
	if why == "" {
		why, other = st.prevented(subject, e)
	}
	if why != "" {
		st.decline(Declined{ID: e.ID, Incident: other, Why: why}, audit.Entry{
			Event: "action by hand declined", Cluster: e.VM.Cluster, VM: e.VM.Name, By: e.By,
		})
		return
	}
	st.enter(*st.handIncident(subject, e), fmt.Sprintf("%s starts %s by hand: %s", e.By, e.Rung, e.Reason))
}

// subjectOf is what a request is about, or a sentence that says what is wrong with it.
func (st *stepper) subjectOf(e Requested) (subject evidence.Subject, why string) {
	subject = evidence.Subject{VM: e.VM, Instance: evidence.NoInstance, Fault: evidence.Planned}
	vm, ok := st.s.inventory(e.VM)
	switch {
	case !ok:
		return subject, fmt.Sprintf("%s is not in the inventory", e.VM)
	case !slices.Contains(ManualRungs(), e.Rung):
		return subject, fmt.Sprintf("%q is not an action that you can start by hand; use one of %s", e.Rung, rungNames(ManualRungs()))
	case !slices.Contains(st.approvers(), e.By):
		return subject, fmt.Sprintf("%q is not in receiver.approvers", e.By)
	case strings.TrimSpace(e.Reason) == "":
		return subject, "a reason is required, so that others know why"
	case e.To != "" && e.Rung.Kind() != config.OnNode:
		return subject, fmt.Sprintf("%s does not move the VM, so it has no destination", e.Rung)
	case e.Rung.Kind() != config.OnService:
		return subject, ""
	}
	names := slices.DeleteFunc(instancesOf(vm), func(name string) bool { return name == evidence.NoInstance })
	onlyOne := len(vm.SQLServers) == 1 || len(names) == 1
	implied := e.Instance == "" && onlyOne
	for _, name := range names {
		if implied || strings.EqualFold(name, e.Instance) {
			return plannedOf(e.VM, vm, name), ""
		}
	}
	kind := "SQL Server instance"
	if len(vm.Services) > 0 {
		kind += " or service"
	}
	return subject, fmt.Sprintf("%s has no %s %q; use one of %s", e.VM, kind, e.Instance, strings.Join(names, ", "))
}

// plannedOf is the subject of an action by hand on an instance, on another service, or on the whole VM.
func plannedOf(id evidence.VM, vm *config.VirtualMachine, instance string) evidence.Subject {
	if vm.Service(instance) != nil {
		return evidence.Subject{VM: id, Instance: instance, Fault: evidence.PlannedService}
	}
	return evidence.Subject{VM: id, Instance: instance, Fault: evidence.Planned}
}

func rungNames(rungs []remedy.Rung) string {
	names := make([]string, len(rungs))
	for n, r := range rungs {
		names[n] = string(r)
	}
	return strings.Join(names, ", ")
}

// handIncident is an incident for an action by hand, which is not part of the state yet.
func (st *stepper) handIncident(subject evidence.Subject, e Requested) *Incident {
	// No alert has these labels.
	labels := map[string]string{"alertname": "HypervigilByHand", "cluster": subject.Cluster, "vm": subject.VM.Name}
	return &Incident{
		Subject: subject, Ladder: []remedy.Rung{e.Rung}, OpenedAt: st.now,
		ByHand: &guard.ByHand{ID: e.ID, By: e.By, Reason: e.Reason, To: e.To, Confirmed: e.Confirmed},
		Alert:  Alert{StartsAt: st.now, Labels: labels},
	}
}

// prevented says what prevents an action by hand according to the state alone, such as an action that is running, and which
// incident that is. why is empty if nothing does.
func (st *stepper) prevented(subject evidence.Subject, e Requested) (why, other string) {
	running := st.openOf(subject.VM, func(j *Incident) bool { return j.handled() && !j.hiddenFrom(subject.Fault) })
	if len(running) > 0 {
		j := running[0]
		started := display.Clock(j.OpenedAt, st.now)
		return fmt.Sprintf("%s started %s at %s, and it is still running: %s", j.ByHand.By, j.Ladder[0], started, j.ByHand.Reason), j.ID
	}
	v, stopped := guard.Decide(st.withoutReadings(st.handIncident(subject, e)))
	if !stopped {
		return "", ""
	}
	if !v.Means(guard.AnotherAction) {
		return v.Because(), ""
	}
	for _, attempt := range st.s.Incidents.past(subject.Cluster) {
		counts := !attempt.OfService || subject.Fault.OfService() // SQL Server waits for no other service
		if counts && attempt.Ended.IsZero() {
			other = attempt.Incident
		}
	}
	return v.Because(), other
}

// withoutReadings lists the verdicts that need no reading.
func (st *stepper) withoutReadings(i *Incident) []guard.Verdict {
	in := st.input(i)
	in.Snapshots = nil
	return slices.DeleteFunc(guard.Evaluate(*in), guard.Verdict.Unread)
}

// handled reports whether an action by hand is in progress: until SQL Server is healthy after it.
func (i *Incident) handled() bool { return i.ByHand != nil && i.pending() && i.HealthyAt.IsZero() }

// confirmByHand asks every guard about an action by hand, which then begins or ends.
func (st *stepper) confirmByHand(i *Incident, snap *evidence.Snapshot) {
	in := st.input(i)
	before := i.Verdicts
	i.Verdicts = guard.Evaluate(*in)
	v, stopped := guard.Decide(i.Verdicts)
	late := st.now.Sub(i.OpenedAt) > startLimit
	switch {
	case !stopped && !late:
		plan := st.draft(i, in, snap)
		st.plan(i, in, snap, plan)
		plan.explain(i)
		return
	case !stopped:
		st.notStarted(i, "it could not begin within "+display.Duration(startLimit))
		return
	}
	st.count(i, before, i.Verdicts)
	if v.Unread() && !late {
		st.setPhase(i, Confirming, "Checking whether the action can start: "+v.Because())
		i.Next = st.now.Add(readEvery)
		return
	}
	st.notStarted(i, v.Because())
}

// notStarted ends an action by hand of which nothing was sent.
func (st *stepper) notStarted(i *Incident, why string) {
	i.dropAttempt()
	i.ClosedAt = st.now
	i.Asked = ""
	i.Next = time.Time{}
	st.setPhase(i, Refused, "Not started: "+why)
}

// movedStopped reports whether an action by hand moved a VM whose SQL Server had been stopped on purpose before, and still is.
func (i *Incident) movedStopped() bool {
	return i.lastMove() != nil && !i.StoppedSince.IsZero() && !i.StoppedSince.After(i.Attempts[0].Started)
}

// done says what an action by hand has done, in the past tense.
func (i *Incident) done() string {
	hand := i.ByHand
	if !i.begun() {
		return fmt.Sprintf("%s started %s by hand, but nothing was left to do. Reason: %s", hand.By, i.Ladder[0], hand.Reason)
	}
	what := map[remedy.Rung]string{
		remedy.RestartService:  "restarted " + named(i.Subject),
		remedy.ShutdownRestart: "restarted the guest OS",
		remedy.ResetVM:         "reset the VM",
		remedy.LiveMigrate:     "live-migrated the VM",
	}[i.Ladder[0]]
	if move := i.lastMove(); move != nil {
		what += " to " + move.To
	}
	return fmt.Sprintf("%s %s by hand (%s). Reason: %s", hand.By, what, sent(i), hand.Reason)
}

// ManualAction is an action that an operator can start on a VM, and what would happen.
type ManualAction struct {
	Rung     remedy.Rung `json:"action"`
	Instance string      `json:"sql_instance"` // "-" if the action is for the whole VM
	To       string      `json:"to,omitempty"` // the best destination of a move
	// Nodes says for each node whether a move can go there.
	Nodes    []guard.Candidate `json:"nodes,omitempty"`
	Commands []string          `json:"commands"` // exactly what would be sent, as cmdlets
	Effect   string            `json:"effect"`
	Takes    time.Duration     `json:"takes_ns"`          // an estimate; for a move the longest time
	Blocked  *guard.Verdict    `json:"blocked,omitempty"` // nil: it can start
	// Confirm lists what the request has to confirm.
	Confirm []guard.Confirmation `json:"confirm,omitempty"`
	// ReadAt is when the VM was read for this.
	ReadAt time.Time `json:"read_at,omitzero"`
	// read is the part of that reading that the plan of a move depends on.
	read *evidence.Snapshot
}

// Toward plans a move again, to the node that an operator chose instead of the best one. Other actions stay as they are.
func (s State) Toward(vm evidence.VM, a ManualAction, node string, now time.Time) ManualAction {
	canMove := a.Rung == remedy.LiveMigrate && a.read != nil && a.Blocked == nil
	otherNode := node != "" && !strings.EqualFold(node, a.To)
	if !canMove || !otherNode {
		return a
	}
	st := &stepper{s: s, now: now}
	i := st.handIncident(evidence.Subject{VM: vm, Instance: a.Instance, Fault: evidence.Planned}, Requested{Rung: a.Rung, To: node})
	i.Snapshots = []*evidence.Snapshot{a.read}
	st.planManual(&a, i, st.input(i), a.read)
	if a.To == "" {
		a.Blocked = &guard.Verdict{
			Name: "destination", Outcome: guard.Refuse, Reason: "no_target", Detail: fmt.Sprintf("%q is not a node of the cluster", node),
		}
		if n := slices.IndexFunc(a.Nodes, func(c guard.Candidate) bool { return strings.EqualFold(c.Node, node) }); n >= 0 {
			a.Blocked.Detail = a.Nodes[n].String()
		}
	}
	return a
}

// ManualActions lists what an operator can start on a VM now. It rests on the newest readiness check and on everything that has
// changed in the state since. It is nil if the VM is not in the inventory.
func (s State) ManualActions(vm evidence.VM, now time.Time) []ManualAction {
	inventoried, ok := s.inventory(vm)
	if !ok {
		return nil
	}
	st := &stepper{s: s, now: now}
	list := slices.Clone(s.VMs.of(vm).Readiness.manual)
	if len(list) == 0 {
		eachManual(inventoried, 1, func(_ int, instance string, rung remedy.Rung) {
			list = append(list, ManualAction{Rung: rung, Instance: instance, Blocked: &guard.Verdict{
				Name: "readings", Outcome: guard.Hold, Reason: "no_evidence", Detail: "the VM was not checked yet",
				Unblock: "try again in a minute",
			}})
		})
	}
	for n := range list {
		st.renew(vm, &list[n])
	}
	return list
}

// renew adds to an action what the state shows since it was read.
func (st *stepper) renew(vm evidence.VM, a *ManualAction) {
	inventoried, _ := st.s.inventory(vm)
	subject := plannedOf(vm, inventoried, a.Instance)
	request := Requested{VM: vm, Instance: a.Instance, Rung: a.Rung}
	hand := st.handIncident(subject, request)
	for _, v := range st.withoutReadings(hand) {
		blockedBefore := a.Blocked != nil && a.Blocked.Guard == v.Guard
		passesNow := blockedBefore && v.Outcome == guard.Pass
		if passesNow && len(guard.Needs(st.input(hand), v.Guard)) == 0 {
			a.Blocked = nil // the reason is over, such as another action
		}
		for _, c := range v.Confirm {
			if !slices.Contains(a.Confirm, c) {
				a.Confirm = append(slices.Clip(a.Confirm), c)
			}
			request.Confirmed = append(request.Confirmed, c.Key)
		}
	}
	if owner := st.owner(hand); a.To != "" && a.To == owner {
		a.Blocked = &guard.Verdict{
			Name: "destination", Outcome: guard.Hold, Reason: "moving", Detail: "the VM has moved to " + owner + " since it was checked",
			Unblock: "try again in a minute",
		}
	}
	if why, _ := st.prevented(subject, request); why != "" {
		a.Blocked = &guard.Verdict{Outcome: guard.Hold, Reason: "prevented", Detail: why}
	}
}

// eachManual calls do for each action by hand, with the index of the snapshot that it is checked with. Each instance has its own
// snapshot. The actions for the whole VM use the first.
func eachManual(vm *config.VirtualMachine, snapshots int, do func(snapshot int, instance string, rung remedy.Rung)) {
	for _, rung := range ManualRungs() {
		if rung.Kind() != config.OnService {
			do(0, evidence.NoInstance, rung)
			continue
		}
		for n, instance := range instancesOf(vm) {
			if instance != evidence.NoInstance {
				do(min(n, snapshots-1), instance, rung)
			}
		}
	}
}

// manualActions evaluates the snapshots of a readiness check for the actions by hand.
func (st *stepper) manualActions(id evidence.VM, vm *config.VirtualMachine, snaps []evidence.Snapshot) []ManualAction {
	if len(snaps) == 0 {
		return nil
	}
	var list []ManualAction
	eachManual(vm, len(snaps), func(n int, instance string, rung remedy.Rung) {
		list = append(list, st.manualAction(plannedOf(id, vm, instance), rung, trimmed(&snaps[n], vm.GroupName())))
	})
	return list
}

func (st *stepper) manualAction(subject evidence.Subject, rung remedy.Rung, snap *evidence.Snapshot) ManualAction {
	i := st.handIncident(subject, Requested{Rung: rung})
	i.Snapshots = []*evidence.Snapshot{snap}
	in := st.input(i)
	a := ManualAction{Rung: rung, Instance: subject.Instance, ReadAt: st.now}
	var rest []guard.Verdict
	for _, v := range guard.Evaluate(*in) {
		if len(v.Confirm) > 0 {
			if !v.Means(guard.Paused) { // a pause or a takeover may end before the next check: renew adds them
				a.Confirm = append(a.Confirm, v.Confirm...)
			}
			continue
		}
		rest = append(rest, v)
	}
	if v, stopped := guard.Decide(rest); stopped {
		a.Blocked = &v
	}
	if rung == remedy.LiveMigrate {
		a.read = placed(snap)
	}
	st.planManual(&a, i, in, snap)
	return a
}

// placed is the part of a snapshot that shows where a VM is and where it may run. A large cluster's other views would fill the memory.
func placed(snap *evidence.Snapshot) *evidence.Snapshot {
	p := &evidence.Snapshot{Started: snap.Started, Placement: snap.Placement, Host: snap.Host}
	for v := range snap.KnownViews() {
		v.Value.Nodes = nil
		v.Value.Resources = nil
		p.Views = map[string]evidence.Reading[wmi.View]{v.Value.By: v}
		break
	}
	return p
}

// planManual adds to an action by hand what would be sent, and its effect.
func (st *stepper) planManual(a *ManualAction, i *Incident, in *guard.Input, snap *evidence.Snapshot) {
	plan := st.draft(i, in, snap)
	commands, err := plan.commands()
	a.To = plan.to
	a.Nodes = plan.nodes
	a.Commands = []string{}
	if slices.ContainsFunc(commands, remedy.Command.Boots) { // see bringBack
		for _, instance := range in.Instances {
			manual := in.Identity.Baseline[instance].Manual
			commands = append(commands, remedy.StartDependents(i.Subject, in.Identity.Binding.ComputerName, manual)...)
		}
	}
	for _, cmd := range commands {
		a.Commands = append(a.Commands, cmd.Cmdlet)
	}
	if err != nil && a.Blocked == nil {
		a.Blocked = &guard.Verdict{Name: "plan", Outcome: guard.Hold, Reason: "no_plan", Detail: "cannot plan the action: " + err.Error()}
	}
	a.Takes = st.takes(i.Subject, a.Rung, snap)
	a.Effect = effectOf(i.Subject, a.Rung, cmp.Or(a.To, "another node"), snap, a.Takes, len(in.Instances))
	a.Effect += st.s.Undoing(i.Subject, a.Rung, st.now)
}

// takes estimates how long an action takes: as long as the slowest verified one of the last 24 h on this VM. Without any, these
// are usual times, and for a move the time for the VM's memory over a slow network.
func (st *stepper) takes(subject evidence.Subject, rung remedy.Rung, snap *evidence.Snapshot) time.Duration {
	if d := st.longest(subject, rung); d > 0 {
		return d
	}
	switch rung {
	case remedy.LiveMigrate:
		return max(10*time.Second, remedy.MoveLimit(remedy.Live, snap.Placement.Value.Memory.Value)-remedy.MoveTimeout)
	case remedy.RestartService:
		return 30 * time.Second
	default:
		return 3 * time.Minute
	}
}

// longest is how long the slowest verified run of a rung took on this VM in the last 24 h; zero if there was none.
func (st *stepper) longest(subject evidence.Subject, rung remedy.Rung) time.Duration {
	var longest time.Duration
	for _, attempt := range st.s.Incidents.past(subject.Cluster) {
		sameAction := attempt.VM == subject.VM && attempt.Instance == subject.Instance && attempt.Rung == rung
		if sameAction && attempt.Verified {
			longest = max(longest, attempt.Ended.Sub(attempt.Started))
		}
	}
	return longest
}

// named is the subject with its name.
func named(s evidence.Subject) string {
	if s.Fault.OfService() {
		return s.What()
	}
	return s.What() + " " + s.Instance
}

// effectOf says in a sentence or two what an action does to users.
func effectOf(subject evidence.Subject, rung remedy.Rung, to string, snap *evidence.Snapshot, takes time.Duration, instances int) string {
	vm := subject.VM.Name
	duration := display.Duration(takes)
	servers := "its SQL Server"
	outage := "Open transactions roll back, and users cannot connect for about " + duration + "."
	switch {
	case instances == 0:
		servers = "its services"
		outage = "Users cannot connect for about " + duration + "."
	case instances > 1:
		servers = "its " + itoa(instances) + " SQL Servers"
	}
	switch rung {
	case remedy.LiveMigrate:
		return fmt.Sprintf("%s keeps running and moves to %s. Users stay connected. The move takes up to %s.", vm, to, duration)
	case remedy.RestartService:
		if snap.Service.Known() && snap.Service.Value.State == wmi.ServiceStopped {
			return fmt.Sprintf("%s on %s starts. Users can connect in about %s.", named(subject), vm, duration)
		}
		if subject.Fault.OfService() {
			return fmt.Sprintf("%s on %s stops and starts again, with the services that depend on it. That takes about %s.",
				named(subject), vm, duration)
		}
		return fmt.Sprintf("%s on %s stops and starts again. %s", named(subject), vm, outage)
	case remedy.ShutdownRestart:
		return fmt.Sprintf("Windows on %s shuts down with %s and starts again. %s", vm, servers, outage)
	default:
		return fmt.Sprintf("%s is powered off and on again without a shutdown, with %s. %s", vm, servers, outage)
	}
}
