package history

import (
	"fmt"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// Outage is a time in which a subject was down or stopped on purpose, or an incident during which it stayed up.
type Outage struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to,omitzero"` // zero while it lasts
	// State is Down or Stopped. It is Up for an incident without an outage, and Maintenance if the subject was only down during maintenance.
	State State `json:"state"`
	// EndUnknown says that the subject was not seen up at To: Hypervigil stopped, or could not see it any more.
	EndUnknown bool `json:"end_unknown,omitempty"`

	// The rest is from the incident, if there was one. Its page exists only within receiver.retention.closed.
	// Fault can also be Host without such an incident; see blameLostHost.
	Incident string         `json:"incident,omitempty"`
	Fault    evidence.Fault `json:"fault,omitempty"`
	Plan     Plan           `json:"plan,omitzero"`
	// Obstacle is the result of the safety check that prevented or delayed an action, in words. If the plan was sent, it says that the
	// action failed.
	Obstacle string `json:"obstacle,omitempty"`
	// RepairedBy is known once the incident is Closed. Operator is who started the action by hand or took over.
	Closed     bool            `json:"closed,omitempty"`
	RepairedBy incident.Healer `json:"repaired_by,omitempty"`
	Operator   string          `json:"operator,omitempty"`
}

// Plan is the first action that Hypervigil ran, or would have run.
type Plan struct {
	Rung  remedy.Rung `json:"rung"`
	At    time.Time   `json:"at"`
	Stage Stage       `json:"stage"`
	// ApprovedBy is the operator who approved a plan that was sent. Waited is how much earlier the mode act would have sent it.
	ApprovedBy string        `json:"approved_by,omitempty"`
	Waited     time.Duration `json:"waited_ns,omitempty"`
}

// Stage is how far a plan got.
type Stage string

// The stages.
const (
	WouldAsk Stage = "would_ask" // it needs an approval even in mode act
	WouldAct Stage = "would_act" // only the mode prevented it
	Rejected Stage = "rejected"  // by an operator
	Sent     Stage = "sent"
)

// Lasted is the duration of the outage; until a time, if it has not ended.
func (o Outage) Lasted(until time.Time) time.Duration {
	if o.To.IsZero() {
		return max(0, until.Sub(o.From))
	}
	return o.To.Sub(o.From)
}

// Title says what was wrong, such as "SQL02 crashed".
func (o Outage) Title(s Subject) string {
	c, _ := guard.ClassOf(o.Fault)
	switch {
	case o.Fault.ByHand():
		return "Action by hand on " + s.String()
	case o.State == Stopped:
		return s.String() + " was stopped on purpose"
	case o.State == Maintenance:
		return s.String() + " was down during maintenance"
	case o.Fault == "":
		return s.String() + " was down"
	case s.Service && !o.Fault.OfService() && o.State == Down:
		return s.String() + " was down. " + o.Title(s.server())
	case s.Service && !o.Fault.OfService():
		return o.Title(s.server())
	case c.Server == guard.ServerEnded && o.Plan.Stage != "": // a plan confirms it
		return s.String() + " crashed"
	}
	return fmt.Sprintf(c.Past, s.String())
}

// Ending says who ended the outage, and when. until is Book.Until.
func (o Outage) Ending(until time.Time) string {
	after := " after " + Duration(o.Lasted(until)) + "."
	switch {
	case o.To.IsZero():
		return "Not over" + after
	case o.EndUnknown:
		return "Hypervigil could not watch it to its end."
	case o.Operator != "" && o.Fault.ByHand():
		return "Started by " + o.Operator + ". Over" + after
	case o.Operator != "":
		return o.Operator + " took over. Repaired" + after
	}
	switch o.RepairedBy {
	case incident.ByHypervigil:
		return "Recovered by Hypervigil" + after
	case incident.ByCluster:
		return "Recovered by the cluster" + after
	case incident.ByItself:
		return "Recovered by itself" + after
	case incident.ByPerson, incident.BySomebodyElse:
		return "Started by somebody else" + after
	case incident.ByUnknown:
	}
	return "Over" + after
}

// Response says what Hypervigil did, or would have done.
func (o Outage) Response() string {
	after := " after " + Duration(o.Plan.At.Sub(o.From)) + "."
	if o.Plan.At.Before(o.From) {
		after = " earlier in the incident."
	}
	if o.EndUnknown && o.Plan.At.After(o.To) {
		after = " later in the incident."
	}
	action := o.Plan.Rung.Brief(o.Fault)
	switch o.Plan.Stage {
	case Sent:
		if o.Plan.ApprovedBy != "" && !o.Fault.ByHand() {
			after = strings.TrimSuffix(after, ".") + ", once the operator " + o.Plan.ApprovedBy + " had approved."
		}
		if o.Obstacle != "" {
			return "Hypervigil tried to " + action.Do + strings.TrimSuffix(after, ".") + ", but " + o.Obstacle + "."
		}
		if !o.actionWorked() {
			return "Hypervigil tried to " + action.Do + after
		}
		return "Hypervigil " + action.Did + after
	case WouldAct:
		return "Hypervigil would have " + action.Did + after
	case WouldAsk:
		return "Hypervigil was ready to " + action.Do + after + " That needed an approval."
	case Rejected:
		return "An operator rejected the plan to " + action.Do + "."
	}
	switch {
	case o.State == Stopped:
		return "Hypervigil left it alone."
	case o.Incident == "":
		return "No alert started a recovery."
	case o.Obstacle != "":
		return "Hypervigil did not act: " + strings.TrimSuffix(o.Obstacle, ".") + "."
	}
	return "Hypervigil did not act."
}

// actionWorked reports whether the end of the outage speaks for its action. The records of earlier releases do not say that one failed.
func (o Outage) actionWorked() bool {
	if o.Closed {
		return o.Helped() || o.Fault.ByHand()
	}
	return !o.To.IsZero() && !o.EndUnknown
}

// Duration is a duration in words, without more digits than the readings justify.
func Duration(d time.Duration) string {
	if d >= 10*time.Minute {
		return display.Duration(d.Round(time.Minute))
	}
	return display.Duration(d.Round(time.Second))
}

// endsSoon is the time after a planned action in which a fault must end without a restart for the action to count as needless.
const endsSoon = 10 * time.Minute

// Helped reports whether Hypervigil's action ended the fault.
func (o Outage) Helped() bool { return o.Plan.Stage == Sent && o.RepairedBy == incident.ByHypervigil }

// Needless reports whether an action that was not sent would have been needless: the fault ended soon, and nobody else had to act.
func (o Outage) Needless() bool {
	withoutOperator := o.RepairedBy == incident.ByItself || o.RepairedBy == incident.ByCluster || o.RepairedBy == incident.ByUnknown
	return o.unsentPlanWithKnownEnd() && withoutOperator && o.To.Sub(o.Plan.At) < endsSoon
}

// Confirmed reports whether an action that was not sent was needed: somebody else had to act, or the fault lasted.
// A takeover alone does not show that: the operator may only have watched.
func (o Outage) Confirmed() bool {
	if !o.unsentPlanWithKnownEnd() || o.Needless() {
		return false
	}
	return o.Operator == "" || o.To.Sub(o.Plan.At) >= endsSoon
}

// Continues reports whether this is the rest of an earlier outage, whose end Hypervigil did not see.
func (o Outage) Continues(earlier Outage) bool {
	sameIncident := o.Incident != "" && o.Incident == earlier.Incident
	return earlier.EndUnknown && sameIncident && o.State == earlier.State
}

// unsentPlanWithKnownEnd reports whether an action was planned but not sent, and the end of the fault was seen.
func (o Outage) unsentPlanWithKnownEnd() bool {
	unsent := o.Plan.Stage == WouldAct || o.Plan.Stage == WouldAsk
	endSeen := o.Closed && !o.To.IsZero() && !o.EndUnknown
	return unsent && endSeen
}
