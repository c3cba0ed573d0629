package simulate

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// The receiver's clock can be wrong until a time server corrects it. Within a process this changes no duration, because Go measures them
// with a monotonic clock. But the next process finds times in the ledger that are still to come. Here the clock was ahead and is right
// again: the receiver's own times in the ledger are moved. The judge knows the right ones. No pause may end early then, no limit and no
// failed action may be forgotten, and no approval may last longer.

// ownTime matches the JSON members that are the receiver's own times in the records of incidents, pauses, maintenances, clusters and the
// dead-man's switch. The empty name matches a record that is only a time.
var ownTime = regexp.MustCompile(`^(at|since|until|started|ended|made|expires|used|brake|next|last|[a-z]+_(at|since)|)$`)

// ahead moves the receiver's own times in a record. Those of other clocks stay.
func ahead(record []byte, by time.Duration) json.RawMessage {
	parts := strings.Split(string(record), `"`)
	for n, part := range parts {
		if !strings.HasSuffix(part, "Z") {
			continue
		}
		member := ""
		if n > 1 {
			member = parts[n-2]
		}
		at, err := time.Parse(time.RFC3339Nano, part)
		isTime := err == nil && at.Year() >= start.Year()
		ofOtherClock := member == "starts_at" || member == "stopped_at"
		if isTime && !ofOtherClock && ownTime.MatchString(member) {
			parts[n] = at.Add(by).Format(time.RFC3339Nano)
		}
	}
	return json.RawMessage(strings.Join(parts, `"`))
}

// setBack sets the clock back in every 61st schedule.
func (g *generator) setBack(seed uint64) {
	if seed%61 != 23 {
		return
	}
	vm := g.vm()
	back := Op{Kind: opClock, For: g.span(time.Minute, 30*time.Minute)}
	switch g.IntN(6) {
	case 0: // a pause, and a fault before and after its end
		g.add(Op{Kind: opPause, VM: vm, For: g.span(100*time.Second, 200*time.Second)})
	case 1: // a limit, a cool-down or a failed action
		if g.IntN(2) == 0 {
			g.add(Op{Kind: opOutcome, What: one(g, outcomeNever, outcomeFails)})
		}
		g.add(Op{Kind: opFault, What: model.ServiceCrash, VM: vm, Instance: g.instance(vm)})
		g.at += g.span(40*time.Second, time.Minute)
	case 2: // an approval that cannot be used in time, because of a pause
		g.add(Op{Kind: opApprove, VM: vm, What: approveOnce, On: onOffered})
		g.add(Op{Kind: opFault, What: model.ServiceCrash, VM: vm, Instance: g.instance(vm)})
		g.add(Op{Kind: opPause, VM: vm, For: approveFor + time.Minute, On: onApproved})
		g.at += g.span(20*time.Second, 40*time.Second)
		back.For = g.span(2*time.Minute, 14*time.Minute) // more would make the alert too old (G6)
	case 3: // the dead-man's switch
		g.add(Op{Kind: opMute, For: 10 * time.Minute})
		g.at += g.span(190*time.Second, 250*time.Second)
	case 4, 5: // an action that is running
		g.sick(vm)
		back.On = one(g, onPlanned, onIssued, onIssued, onObserved, onObserved, onVerified, onFailed, onUnknown, onHealthy)
	}
	g.add(back)
	g.at += g.span(65*time.Second, 100*time.Second)
	g.sick(vm)
}

// duringAction is what a schedule reaches if the receiver was sending commands, or waited for their effect.
const duringAction = "clock set back during an action"

// clockSetBack restarts the receiver and sets its clock back.
func (r *run) clockSetBack(by time.Duration) {
	if !r.alive {
		return
	}
	if slices.ContainsFunc(r.incidents(), func(i incident.Incident) bool { return i.Phase == incident.Acting }) {
		r.result.reached[duringAction] = true
	}
	r.crash(r.between(time.Second, 2*time.Minute))
	for key, value := range r.disk {
		kind, _, _ := strings.Cut(key, "/")
		if !slices.Contains([]string{"incident", "pause", "maintenance", "cluster", "watchdog", "jumps"}, kind) {
			continue
		}
		b, err := json.Marshal(value)
		if err != nil {
			panic("record " + key + " cannot be marshalled: " + err.Error()) // our own type, so this is a bug
		}
		r.disk[key] = ahead(b, by)
	}
	for n := range r.judge.sent {
		r.judge.sent[n].ahead += by
	}
	r.result.reached["clock set back"] = true
}

// notePlans remembers when the commands of an incident were planned and issued, because the times in the ledger can be wrong later. The
// judge knows an action by the time of its plan. A command that is added to an action has that time too.
func (j *judge) notePlans(i incident.Incident) {
	for _, a := range i.Commands {
		key := commandID{i.ID, a.Number}
		if !a.Issued.IsZero() && j.issued[key].IsZero() {
			j.issued[key] = a.Issued
		}
		if _, known := j.plans[key]; known {
			continue
		}
		j.plans[key] = a.Planned
		for _, b := range i.Commands {
			if at, known := j.plans[commandID{i.ID, b.Number}]; known && b.Number != a.Number && b.Planned.Equal(a.Planned) {
				j.plans[key] = at
			}
		}
	}
}

// plan is when an action was planned.
func (j *judge) plan(id string, a incident.CommandRecord) time.Time {
	return j.plans[commandID{id, a.Number}]
}

// commandID names a command by its incident and its number.
type commandID struct {
	incident string
	number   int
}
