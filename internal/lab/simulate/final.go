package simulate

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/lab/simulate/gateway"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// What G9 promises about the age of its answers; the judge's own copies.
const (
	freshRead     = 500 * time.Millisecond // what the command acts on
	freshInGuest  = 15 * time.Second       // the others, for a command inside a guest
	freshOutside  = 5 * time.Second        // the others, for a reset or a move
	longestAnswer = 15 * time.Second       // from a question to its answer
)

// reply is an answer that has reached the receiver, with the real state that it could show.
type reply struct {
	needs   time.Duration
	shows   time.Time // the moment of that state
	arrives time.Time
	harms   harms
}

// arrived lists the replies of a turn that reach the receiver.
func (r *run) arrived(turn gateway.Turn, h harms) map[gateway.Question]reply {
	replies := map[gateway.Question]reply{}
	for _, answer := range turn.Replies {
		if answer.Arrives {
			replies[answer.Question] = reply{needs: answer.Needs, shows: r.now, arrives: turn.Asked.Add(answer.Needs), harms: h}
		}
	}
	return replies
}

// update takes the parts of the real state that the world has answered again, in a later turn of a final check.
func (s *snapshot) update(turn gateway.Turn, now *snapshot) {
	for _, r := range turn.Replies {
		switch {
		case r.Arrives:
			s.replies[r.Question] = now.replies[r.Question]
		case r.Field == evidence.FieldViews, r.Field == evidence.FieldCopies: // the earlier answer counts, within its age
			continue
		default:
			delete(s.replies, r.Question)
		}
		switch r.Field {
		case evidence.FieldLogin:
			s.login = now.login
			s.loginKnown = now.loginKnown
		case evidence.FieldSiblings:
			if slices.Contains(now.serving, r.Of) {
				s.serving = append(s.serving, r.Of)
			}
		case evidence.FieldDiagnostics:
			s.sick = now.sick
			s.failing = now.failing
			s.answered = now.answered
		case evidence.FieldService:
			s.state = now.state
			s.exit = now.exit
			s.stoppedAt = now.stoppedAt
			s.bound = now.bound
		case evidence.FieldProcess:
			s.pid = now.pid
		case evidence.FieldRequired:
			s.required = now.required
		case evidence.FieldHost:
			s.vm = now.vm
			s.heartbeat = now.heartbeat
			s.running = now.running
			s.work = now.work
			s.hostAsked = now.asked
		case evidence.FieldCopies:
			if c, has := now.copies[r.Of]; has {
				s.copies[r.Of] = c
			} else {
				delete(s.copies, r.Of)
			}
		case evidence.FieldViews:
			s.owner = now.owner
			s.group = now.group
			s.status = now.status
			s.node = now.node
			s.nodeStatus = now.nodeStatus
			s.unfit = now.unfit
		}
	}
}

// fresh judges the age of each answer of a final check, at the last moment at which its command may leave.
func (j *judge) fresh(e incident.Order, s *snapshot, key string) {
	last := evidence.FieldService
	others := freshInGuest
	switch c := e.Command; {
	case endsRun(c.Method):
		last = evidence.FieldHost
		others = freshOutside
	case c.Method == remedy.TerminateProcess:
		last = evidence.FieldProcess
	case c.Method != remedy.StartService && c.Method != remedy.StopService:
		last = evidence.FieldViews
		others = freshOutside
	case s.service != nil && c.Service != s.service.Name:
		last = evidence.FieldDependents
	}
	actsOn := gateway.Question{Field: last}
	if last == evidence.FieldViews {
		actsOn.Of = e.Command.Node
	}
	if _, answered := s.replies[actsOn]; !answered && e.Command.Method != remedy.CancelOperation {
		j.run.breaks(asPlanned, "%s: no answer about %s %s", key, actsOn.Field, actsOn.Of)
	}
	for _, q := range slices.SortedFunc(maps.Keys(s.replies), byName) {
		r := s.replies[q]
		limit := others
		if q == actsOn {
			limit = freshRead
		}
		if s.loggedIn(q) {
			continue // it can only prevent a command
		}
		if age := e.NotAfter.Sub(r.arrives); age > limit || r.needs > longestAnswer {
			j.run.breaks(asPlanned, "%s: the answer about %s %s took %s, and may be %s old", key, q.Field, q.Of, r.needs, age)
		}
	}
}

// loggedIn reports whether a question was a login that worked.
func (s *snapshot) loggedIn(q gateway.Question) bool {
	if q.Field == evidence.FieldSiblings {
		return slices.Contains(s.serving, q.Of)
	}
	return q.Field == evidence.FieldLogin && s.login == dial.Answered
}

func byName(a, b gateway.Question) int {
	return cmp.Or(cmp.Compare(a.Field, b.Field), cmp.Compare(a.Of, b.Of))
}
