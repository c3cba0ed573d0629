package gateway

import (
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// The simulated world keeps its own record of what it was asked, and when it answered. The judge reads this record, and never the
// receiver's snapshot.

// Turn is one round of questions, which are asked at the same time.
type Turn struct {
	Query   evidence.Query
	Asked   time.Time
	Takes   time.Duration // until the last answer has arrived, or was given up
	Replies []Reply       // to the questions that a final check can ask
}

// Question is one of these. Of is the node of a view, or the other instance of a login.
type Question struct {
	Field evidence.Field
	Of    string
}

// Reply is what the world did with a question.
type Reply struct {
	Question
	// Needs is the time that the machine needs for its answer, also if the receiver gives up sooner.
	Needs time.Duration
	// Arrives says that the receiver gets the answer.
	Arrives bool
	// Rejected says that a node answers the question for its view with an error.
	Rejected bool
}

// replies lists the replies of a turn, before the receiver sees them. A login takes as long as the turn does without slow machines.
func (f *Fake) replies(q evidence.Query, r *evidence.Snapshot, quick, took time.Duration) []Reply {
	list := make([]Reply, 0, 8)
	add := func(field evidence.Field, of string, arrives bool, needs time.Duration) {
		reply := Reply{Question: Question{field, of}, Needs: needs, Arrives: arrives}
		for _, slow := range f.needed {
			if slow.Question == reply.Question {
				reply.Needs = slow.Needs
			}
		}
		list = append(list, reply)
	}
	login := min(took, q.LoginLimit())
	for _, field := range q.Fields {
		switch field {
		case evidence.FieldLogin:
			add(field, "", r.Login.Known(), login)
		case evidence.FieldSiblings:
			for instance, l := range r.Siblings {
				add(field, instance, l.Known(), login)
			}
		case evidence.FieldViews:
			for _, node := range f.queriesOf(q.Nodes) {
				add(field, node, r.Views[node].Known(), quick)
				list[len(list)-1].Rejected = r.Views[node].Failure == dial.Other
			}
		case evidence.FieldCopies:
			for _, host := range f.queriesOf(q.Nodes) {
				add(field, host, r.Copies[host].Known(), quick)
			}
		case evidence.FieldDiagnostics:
			add(field, "", r.Diagnostics.Known(), quick)
		case evidence.FieldService:
			add(field, "", r.Service.Known(), quick)
		case evidence.FieldProcess:
			add(field, "", r.Process.Known(), quick)
		case evidence.FieldDependents:
			add(field, "", r.Dependents.Known(), quick)
		case evidence.FieldRequired:
			add(field, "", r.Required.Known(), quick)
		case evidence.FieldGuest:
			add(field, "", r.Guest.Known(), quick)
		case evidence.FieldGuestHost:
			add(field, "", r.GuestHost.Known(), quick)
		case evidence.FieldDumps:
			add(field, "", r.Dumps.Known(), quick)
		case evidence.FieldSetup:
			add(field, "", r.Setup.Known(), quick)
		case evidence.FieldHost:
			add(field, "", r.Host.Known(), quick)
		}
	}
	return list
}
