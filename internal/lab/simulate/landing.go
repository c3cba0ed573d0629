package simulate

import (
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/simulate/gateway"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// A command is judged again when it lands, by what it really hits. The only excuse is the blind time of G9: the harm began after the world
// had last answered the question that would have shown it. fresh judges how old that answer may be. Without such an answer, the blind time
// begins when the command leaves.

const landsRight Invariant = "no command hits a SQL Server that serves, a dump, a setup or a VM that has moved, outside the blind time (G9)"

// inBlindTime is what a schedule reaches if a command hits one of these inside it.
const inBlindTime = "a command lands in the blind time"

// harms is what a command would hit in a VM at one moment.
type harms struct {
	serves      bool     // the command's own SQL Server, or other service
	siblings    []string // other instances that serve
	dump, setup bool
	owner       string
}

func (r *run) harms(v *model.VM, instance string) harms {
	h := harms{owner: v.Owner}
	if v.Guest != model.GuestRunning {
		return h
	}
	h.setup = !v.At.Setup.IsZero()
	h.dump = dumpRuns(v.At, r.now)
	if !r.Model.Reachable(v) || r.Is(gateway.SlowLogin, v.Name) { // G9: a login that takes over 300 ms may go unnoticed
		return h
	}
	if r.listed(v.Name, instance) {
		s := v.Service(instance)
		checked := checkOf(instance, "") != ""
		h.serves = checked && s.State == wmi.ServiceRunning && s.Status() == http.StatusOK
		return h
	}
	for _, q := range v.Servers {
		switch {
		case !q.Up || q.Hung || r.Full(q):
		case q.Instance == instance:
			h.serves = true
		default:
			h.siblings = append(h.siblings, q.Instance)
		}
	}
	return h
}

// flight is a command that has passed its final check.
type flight struct {
	remedy.Command
	vm       *model.VM
	instance string // that the final check was about
	rung     remedy.Rung
	fault    evidence.Fault
	owner    string // of the plan
	byHand   bool
	approved []string // the reasons of its approval
	replies  map[gateway.Question]reply
	leaving  harms
	landed   bool
}

// moves reports whether Hypervigil has moved a VM by itself.
func (f flight) moves() bool { return f.landed && f.Method == remedy.MoveGroup && !f.byHand }

// leaves notes a command that is about to leave.
func (j *judge) leaves(e incident.Order, a incident.CommandRecord, s *snapshot) {
	i, _ := j.run.state.Incidents.Get(e.Incident)
	v := j.run.Model.VM(e.Command.VM.Name)
	f := flight{
		Command: e.Command, vm: v, instance: s.instance, rung: a.Rung, fault: i.Fault, owner: a.Owner, byHand: i.ByHand != nil,
		replies: s.replies, leaving: j.run.harms(v, s.instance),
	}
	if by := j.approvalOf(e.Incident, j.plan(e.Incident, a)); by != nil {
		f.approved = by.wanted
	}
	j.flights[commandID{e.Incident, e.Number}] = f
}

// lands judges a command right before Windows carries it out.
func (j *judge) lands(e incident.Order) {
	id := commandID{e.Incident, e.Number}
	f, ok := j.flights[id]
	if !ok { // the start of a service that stopped after a crash
		return
	}
	f.landed = true
	j.flights[id] = f
	now := j.run.harms(f.vm, f.instance)
	for _, h := range f.hazards(now) {
		if !h.holds(now) {
			continue
		}
		if h.holds(f.lastSeen(h.shownBy)) {
			j.run.breaks(landsRight, "%s/%d: %s hits %s", e.Incident, e.Number, f.Method, h.what)
		}
		j.run.result.reached[inBlindTime] = true
	}
}

// hazard is something that a command must not hit.
type hazard struct {
	what    string
	shownBy gateway.Question // without Of: by any answer of this kind
	holds   func(harms) bool
}

// hazards lists those of a command. Each exception is a sentence of G9 in docs/reference/safety-checks.md.
func (f flight) hazards(now harms) (list []hazard) {
	add := func(applies bool, what string, field evidence.Field, of string, holds func(harms) bool) {
		if applies {
			list = append(list, hazard{what, gateway.Question{Field: field, Of: of}, holds})
		}
	}
	movesAndBoots := f.Method == remedy.MoveGroup && f.Boots()
	endsVM := endsRun(f.Method) || movesAndBoots
	endsService := f.Method == remedy.TerminateProcess || f.Method == remedy.StopService
	endsSQL := endsVM || (endsService && !f.fault.OfService())
	stops := endsSQL || f.Method == remedy.StopService || f.Method == remedy.MoveGroup
	servesAnyway := f.byHand || f.fault == evidence.Internal || f.fault == evidence.Resource
	dumps := evidence.FieldDumps
	setups := evidence.FieldSetup
	if f.fault == evidence.Guest { // its heartbeat shows that it is back
		dumps = evidence.FieldHost
		setups = evidence.FieldHost
	}
	_, guestAnswers := f.replies[gateway.Question{Field: evidence.FieldService}]
	moved := func(h harms) bool { return h.owner != f.owner }
	add(stops && !f.vm.Local(), "a VM that has moved", evidence.FieldViews, "", moved)
	add(stops && f.vm.RunsOn == config.LayerHost, "a VM that has moved", evidence.FieldCopies, f.owner, moved)
	add(stops && !servesAnyway && !f.approves("G8"), "what serves", evidence.FieldLogin, "", func(h harms) bool { return h.serves })
	add(endsSQL, "a dump", dumps, "", func(h harms) bool { return h.dump })
	add(endsSQL && guestAnswers, "a setup", setups, "", func(h harms) bool { return h.setup })
	for _, q := range now.siblings {
		serves := func(h harms) bool { return slices.Contains(h.siblings, q) }
		add(endsVM && !f.byHand && !f.approves("G34"), "instance "+q, evidence.FieldSiblings, q, serves)
	}
	return list
}

// approves reports whether an operator has accepted the doubt of a safety check.
func (f flight) approves(check string) bool {
	return slices.ContainsFunc(f.approved, func(reason string) bool { return strings.HasPrefix(reason, check+" ") })
}

// lastSeen is the real state when the world last answered a question; without an answer, when the command left.
func (f flight) lastSeen(q gateway.Question) harms {
	seen := f.leaving
	at := time.Time{}
	for asked, r := range f.replies {
		matches := asked.Field == q.Field && (q.Of == "" || asked.Of == q.Of)
		if matches && r.shows.After(at) {
			seen = r.harms
			at = r.shows
		}
	}
	return seen
}

// aimedSeeds are the schedules that get the story of aimed.
var aimedSeeds = seeds{every: 19, rest: 4}

// aimed changes something between a decision and the arrival of its commands, or holds the receiver up there.
func (g *generator) aimed(seed uint64) {
	if !aimedSeeds.have(seed) {
		return
	}
	if g.coarse && g.IntN(12) == 0 {
		g.siblingReturns()
		return
	}
	vm := one(g, "SQL01", "SQL02", "SQL03", "SQL03")
	change := Op{VM: vm, Instance: g.instance(vm), Node: g.node(), On: one(g, onPlanned, onIssued, onIssued, onObserved, onVerified)}
	switch g.IntN(6) {
	case 0, 1:
		change.Kind = one(g, opServe, opServe, opStart)
	case 2:
		change.Kind = opMigrate
	case 3:
		change.Kind = opSetup
		change.For = g.span(20*time.Second, 90*time.Second)
	default:
		change.Kind = opFault
		change.What = model.VMAtWork
		change.Component = "dump"
		change.Node = ""
		change.For = g.span(20*time.Second, 90*time.Second)
	}
	g.add(change)
	g.add(Op{Kind: opApprove, VM: vm, What: approveOnce, On: onOffered})
	switch g.IntN(4) {
	case 0:
		g.add(Op{Kind: opOutcome, What: outcomeLate, For: g.span(time.Second, 5*time.Second)})
	case 1:
		g.add(Op{Kind: opLedger, For: g.span(5*time.Second, 70*time.Second), On: one(g, onPlanned, onIssued)})
	}
	if g.IntN(2) == 0 { // so that a ladder may restart the VM
		g.add(Op{Kind: opHeartbeat, VM: vm, For: 2 * time.Minute})
	}
	g.failAll(vm, one(g, model.SQLHang, model.SQLHang, model.SQLHang, model.ServiceCrash, model.LANBoard))
	g.at += g.span(60*time.Second, 100*time.Second)
	g.add(Op{Kind: opAck})
}

// siblingReturns lets both instances of a VM crash. Somebody starts one of them when the restart of the VM is planned. G32 lets that wait
// for half an hour, and the receiver is away meanwhile, which is cheaper to play.
func (g *generator) siblingReturns() {
	const vm = "SQL03"
	g.add(Op{Kind: opStart, VM: vm, Instance: g.instance(vm), On: onPlanned})
	g.add(Op{Kind: opLedger, For: g.span(4*time.Second, 8*time.Second), On: onPlanned})
	g.add(Op{Kind: opApprove, VM: vm, What: approveOnce, On: onOffered})
	g.failAll(vm, model.ServiceCrash)
	g.add(Op{Kind: opCrash, What: "after", For: 30 * time.Minute, At: 20 * time.Second})
	g.at += 33 * time.Minute
	g.add(Op{Kind: opAck})
}

// failAll gives a fault to each instance of a VM.
func (g *generator) failAll(vm, fault string) {
	for _, v := range g.spec.VMs {
		if v.Name != vm {
			continue
		}
		for _, instance := range v.Instances {
			g.add(Op{Kind: opFault, What: fault, VM: vm, Instance: instance, At: time.Second})
		}
	}
}
