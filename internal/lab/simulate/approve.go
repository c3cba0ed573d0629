package simulate

import (
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// approver is the first person in the simulated receiver.approvers.
const approver = "ada"

// How an administrator approves (opApprove).
const (
	approveOnce     = "once"
	approveTwice    = "twice"    // the same request again, sooner or later
	approveLate     = "late"     // from a page whose proposal has expired
	approveStale    = "stale"    // an earlier proposal, or that of another incident
	approveStranger = "stranger" // by somebody who is not in receiver.approvers
	approveChanged  = "changed"  // the situation changes right before the approval
)

// approveFor is how long a proposal and an approval are valid. The judge has its own copy on purpose.
const approveFor = 10 * time.Minute

// offer is a proposed plan as stored in the ledger.
type offer struct {
	incident string
	plan     string
	owner    string
	rung     remedy.Rung
	commands []remedy.Command
	wanted   []string // the reasons that the operator was shown
	until    time.Time
}

// approval is the approval of one offer. began is when an action was last planned because of it. It is used once a command has left.
type approval struct {
	offer
	until time.Time
	began time.Time
	used  bool
}

// approves lets an administrator approve what is proposed, in one of the ways above.
func (r *run) approves(o Op) {
	id := ""
	for i := range r.state.Incidents.All() {
		if i.Offer != nil && (id == "" || i.VM.Name == o.VM) {
			id = i.ID
		}
	}
	if id == "" {
		return
	}
	i, _ := r.state.Incidents.Get(id)
	plan := i.Offer.Plan
	by := approver
	reads := r.between(300*time.Millisecond, 5*time.Second) // the time to read the page before the click
	r.result.count(eventsTable, "approve "+o.What)
	switch o.What {
	case approveLate:
		reads += approveFor
	case approveStranger:
		by = "mallory"
	case approveStale:
		plan = strings.Repeat("0", len(plan))
		for _, old := range r.judge.offers {
			if old.plan != i.Offer.Plan {
				plan = old.plan
			}
		}
	case approveChanged:
		v := r.Model.VM(i.VM.Name)
		for _, d := range v.Dependents(instanceService(r.Config, i)) {
			r.Model.StopService(v, d)
		}
	case approveTwice:
		r.after(reads+r.between(time.Millisecond, 40*time.Second), func() { r.approve(id, plan, by) })
	}
	r.after(reads, func() { r.approve(id, plan, by) })
}

// approve is one request to the console.
func (r *run) approve(id, plan, by string) {
	if !r.alive {
		return // the receiver is down
	}
	r.handle(incident.Approved{At: incident.At(r.now), ID: by + r.now.String(), Incident: id, Plan: plan, By: by})
}

// instanceService is the service name of the incident's instance; empty if the incident is not about an instance.
func instanceService(c *config.Config, i incident.Incident) string {
	if q := c.SQLServer(i.Cluster, i.VM.Name, i.Instance); q != nil {
		return q.ServiceName()
	}
	return ""
}

// offered records what an incident proposes.
func (j *judge) offered(i incident.Incident) {
	o := i.Offer
	if o == nil {
		return
	}
	if n := len(j.offers); n > 0 && j.offers[n-1].plan == o.Plan && j.offers[n-1].until.Equal(o.Expires) {
		return
	}
	j.offers = append(j.offers, offer{i.ID, o.Plan, o.Owner, o.Rung, o.Commands, o.Wanted, o.Made.Add(approveFor)})
	r := j.run
	if r.partnerUnlisted(i.VM.Name) && restartsVM(o.Rung) {
		r.result.reached[restartHeld] = true
	}
	if q := r.Model.VM(i.VM.Name).Server(i.Instance); q != nil && r.Exhausted(q) {
		r.result.reached[onlyReportsSave] = true
	}
}

// approved records a valid approval: of the plan that the ledger proposes at that moment, in time, and by an approver.
func (j *judge) approved(old *incident.State, e incident.Approved, at time.Time) {
	i, _ := old.Incidents.Get(e.Incident)
	byApprover := e.By == approver || e.By == colleague
	proposed := i.Offer != nil && i.Phase == incident.Proposed
	if !byApprover || !proposed {
		return
	}
	for _, o := range slices.Backward(j.offers) {
		if o.incident != e.Incident {
			continue
		}
		if o.plan == e.Plan && at.Before(o.until) {
			j.approvals = append(j.approvals, approval{offer: o, until: at.Add(approveFor)})
			delete(j.rejected, e.Incident)
		}
		return
	}
}

// covers finds the unused, unexpired approval of exactly these commands to this owner, which lets the action begin.
func (j *judge) covers(i *incident.Incident, at time.Time) *approval {
	for n := range j.approvals {
		a := &j.approvals[n]
		if a.incident != i.ID || !at.Before(a.until) || a.used {
			continue
		}
		var commands []remedy.Command
		owner := ""
		rung := remedy.Rung("")
		for _, record := range i.Commands {
			if !record.Planned.Equal(at) {
				continue
			}
			if len(commands) == 0 {
				owner = record.Owner
				rung = record.Rung // commands after a move go to the new owner
			}
			commands = append(commands, record.Command)
		}
		if owner == a.owner && rung == a.rung && slices.EqualFunc(commands, a.commands, sameCommand) {
			return a
		}
	}
	return nil
}

// approvalOf is the approval under which a plan began; nil if there was none.
func (j *judge) approvalOf(id string, plan time.Time) *approval {
	for n := range j.approvals {
		if a := &j.approvals[n]; a.incident == id && a.began.Equal(plan) {
			return a
		}
	}
	return nil
}

// spendApproval notes that a command of a plan has left.
func (j *judge) spendApproval(id string, plan time.Time) {
	if a := j.approvalOf(id, plan); a != nil {
		a.used = true
	}
}

// sameCommand reports whether two commands do the same. Times are compared by Equal, because a record that was read back has
// another time zone.
func sameCommand(a, b remedy.Command) bool {
	if !a.Created.Equal(b.Created) {
		return false
	}
	a.Created = time.Time{}
	b.Created = time.Time{}
	return a == b
}
