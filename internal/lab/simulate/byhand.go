package simulate

import (
	"fmt"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// Operators start actions by hand (opHand), reject plans (opReject) and take over incidents (opTakeover).

// colleague is the second person in the simulated receiver.approvers, who often does the same at about the same time.
const colleague = "bob"

// confirms is the Component of an opHand whose operator has confirmed everything that can be confirmed.
const confirms = "confirmed"

// startFor is how long an action by hand may take to begin; the judge's own copy, with the time of a reading.
const startFor = 35 * time.Second

// hands is what the judge knows of what operators asked for.
type hands struct {
	asked    map[string]incident.Requested // by the request's ID
	taken    map[string]time.Time          // incidents that an operator has taken over
	rejected map[string]offerCase          // by incident, until SQL Server was healthy or a plan was approved
}

// offerCase is the case of a rejected plan.
type offerCase struct {
	fault  evidence.Fault
	rung   remedy.Rung
	wanted []string
}

func (c offerCase) equal(o offerCase) bool {
	return c.fault == o.fault && c.rung == o.rung && slices.Equal(c.wanted, o.wanted)
}

func newHands() hands {
	return hands{asked: map[string]incident.Requested{}, taken: map[string]time.Time{}, rejected: map[string]offerCase{}}
}

// byHand starts an action by hand; in a third of the cases a colleague does the same or something else.
func (r *run) byHand(o Op) {
	e := incident.Requested{
		VM: evidence.VM{Cluster: r.spec.Cluster, Name: o.VM}, Instance: o.Instance, Rung: remedy.Rung(o.What), By: approver,
		Reason: "planned work",
	}
	if e.Rung == remedy.LiveMigrate {
		e.To = o.Node
	}
	if o.Component == confirms {
		e.Confirmed = r.everything(o.VM)
	}
	r.request(e)
	if r.rnd.IntN(3) == 0 {
		e.By = colleague
		e.To = ""
		if r.rnd.IntN(2) == 0 && !r.listed(o.VM, o.Instance) {
			e.Rung = remedy.ResetVM
		}
		r.after(r.between(0, 3*time.Second), func() { r.request(e) })
	}
}

func (r *run) request(e incident.Requested) {
	if r.alive { // otherwise the console does not answer
		e.At = incident.At(r.now)
		e.ID = fmt.Sprintf("%s %s %s", e.By, e.Rung, r.now)
		r.handle(e)
	}
}

// everything lists all keys that an operator can confirm for a VM.
func (r *run) everything(vm string) []string {
	keys := []string{"update/" + vm, "update_unknown/" + vm, "backup/volumes", "pause/p" + vm, "pause/cluster", "takeover/" + approver}
	keys = append(keys, "maintenance/"+maintenanceID, "replica/"+vm)
	for _, node := range r.spec.Nodes {
		keys = append(keys, "destination/"+node)
	}
	for _, q := range r.Model.VM(vm).Servers {
		for _, what := range []string{
			"backup", "restore", "recovery", "work_unknown", "transactions", "transactions_unknown", "instance", "stopped", "availability_groups",
		} {
			keys = append(keys, what+"/"+q.Instance)
		}
	}
	for _, s := range r.Config.Clusters[0].VirtualMachine(vm).Services {
		keys = append(keys, "stopped/"+s.Name)
	}
	return keys
}

// rejects has an operator reject an offered plan; in a third of the cases a colleague approves it at about the same time.
func (r *run) rejects(o Op) {
	for i := range r.state.Incidents.Open() {
		if i.Offer == nil || i.VM.Name != o.VM {
			continue
		}
		plan := i.Offer.Plan
		r.after(r.between(300*time.Millisecond, 5*time.Second), func() {
			if r.alive {
				r.handle(incident.Rejected{
					At: incident.At(r.now), ID: "no " + r.now.String(), Incident: i.ID, Plan: plan, By: approver, Reason: "not now",
				})
			}
		})
		if r.rnd.IntN(3) == 0 {
			r.after(r.between(300*time.Millisecond, 8*time.Second), func() { r.approve(i.ID, plan, colleague) })
		}
		return
	}
}

// takesOver has an operator take over an open incident of a VM.
func (r *run) takesOver(o Op) {
	for i := range r.state.Incidents.Open() {
		meant := i.VM.Name == o.VM && (i.Instance == o.Instance || !r.listed(o.VM, o.Instance))
		if meant && r.alive {
			r.handle(incident.TakenOver{
				At: incident.At(r.now), ID: "mine " + r.now.String(), Incident: i.ID, By: approver, Reason: "I look at it",
			})
			return
		}
	}
}

// handed records what operators asked for. The judge decides on its own whether that counts.
func (j *judge) handed(old *incident.State, e incident.Event) {
	switch e := e.(type) {
	case incident.Requested:
		j.asked[e.ID] = e
	case incident.Rejected:
		i, _ := old.Incidents.Get(e.Incident)
		if o := i.Offer; o != nil && o.Plan == e.Plan && i.Phase == incident.Proposed {
			j.rejected[i.ID] = offerCase{i.Fault, o.Rung, o.Wanted}
			j.run.result.reached["rejected"] = true
		}
	case incident.TakenOver:
		if i, _ := old.Incidents.Get(e.Incident); !i.Closed() && i.TakenOver == nil && !actsElsewhere(old, i) {
			j.taken[i.ID] = time.Time(e.At)
			j.run.result.reached["taken over"] = true
		}
	}
}

// actsElsewhere reports whether Hypervigil acts in another incident of the VM, which is then the one to take over.
func actsElsewhere(s *incident.State, i incident.Incident) bool {
	for o := range s.Incidents.Open() {
		acts := o.HealthyAt.IsZero() && len(o.Attempts) > 0
		if acts && o.VM == i.VM && o.ID != i.ID {
			return true
		}
	}
	return false
}

// offeredAgain judges an offer by what was rejected before.
func (j *judge) offeredAgain(i incident.Incident) {
	if !i.HealthyAt.IsZero() {
		delete(j.rejected, i.ID)
	}
	if c, ok := j.rejected[i.ID]; ok && i.Offer != nil && c.equal(offerCase{i.Fault, i.Offer.Rung, i.Offer.Wanted}) {
		j.run.breaks(staysRejected, "%s: %s is offered again because of %v", i.ID, c.rung, c.wanted)
	}
}

// handsOff judges a plan of Hypervigil by what operators decided.
func (j *judge) handsOff(i *incident.Incident, by *approval) {
	if _, no := j.rejected[i.ID]; no && by == nil {
		j.run.breaks(staysRejected, "%s: a plan begins without an approval", i.ID)
	}
	for id := range j.taken {
		o, _ := j.run.state.Incidents.Get(id)
		open := o.ID != "" && !o.Closed()
		sameInstance := o.VM == i.VM && o.Instance == i.Instance
		if open && sameInstance && !j.began(i.ID) {
			j.run.breaks(leftAlone, "%s: an operator has taken over %s", i.ID, id)
		}
	}
}

// plannedByHand judges an action by hand that begins: by everything that no operator can override, and by what it interrupts
// although nobody confirmed that.
func (j *judge) plannedByHand(i *incident.Incident, s *snapshot, at time.Time) {
	r := j.run
	r.result.reached["by hand, decided"] = true
	e, ok := j.asked[i.ByHand.ID]
	if late := at.Sub(time.Time(e.At)); !ok || late > startFor {
		r.breaks(asRequested, "%s: begins %s after the request", i.ID, late)
	}
	j.always(i, s, e.Rung)
	j.begins(i, s, e.Rung)
	if r.variant.controlled[i.VM.Name].Clustered {
		r.breaks(oneController, "%s: it belongs to a failover cluster inside the guests", i.ID)
	}
	if e.Rung == remedy.LiveMigrate {
		j.destined(i, s, true)
	}
	endsSQL := e.Rung != remedy.LiveMigrate && !i.Fault.OfService()
	hitsDumpOrSickVM := endsSQL && (dumpRuns(s.work, at) || s.work.Health != 0)
	hitsHyperV := e.Rung != remedy.RestartService && hyperVWorks(s.work)
	if hitsDumpOrSickVM || hitsHyperV || s.setupShows() {
		r.breaks(notCutShort, "%s: %s by hand during %+v", i.ID, e.Rung, s.work)
	}
	if len(e.Confirmed) == 0 {
		j.interrupts(i, s, e.Rung)
	}
}

// interrupts judges an action by hand whose operator has confirmed nothing.
func (j *judge) interrupts(i *incident.Incident, s *snapshot, rung remedy.Rung) {
	r := j.run
	if p := j.pausedBy(i, r.now); p != "" {
		r.breaks(confirmedFirst, "%s: %s", i.ID, p)
	}
	if r.hidesPartner(i.VM.Name, s, rung) {
		r.breaks(partnerHeard, "%s: %s by hand", i.ID, rung)
	}
	servers := r.Model.VM(i.VM.Name).Servers
	for _, q := range servers {
		own := rung != remedy.RestartService || q.Instance == i.Instance
		down := q.Instance == i.Instance && s.state == wmi.ServiceStopped
		if word := j.work[i.VM.Name+"/"+q.Instance]; own && !down && atWork(word) {
			r.breaks(confirmedFirst, "%s: %s last reported %+v", i.ID, q.Instance, word)
		}
	}
	if spec, _ := remedy.SpecOf(rung); spec.Destructive && len(servers) > 1 && len(s.serving) > 0 {
		r.breaks(confirmedFirst, "%s: ends %v", i.ID, s.serving)
	}
	if rung == remedy.RestartService && s.stoppedOnPurpose() {
		r.breaks(confirmedFirst, "%s: somebody stopped it at %s", i.ID, s.stoppedAt)
	}
}

// leftLately is why the receiver moves nothing to a node by itself. An operator may.
const leftLately = "the group left it less than an hour ago"
