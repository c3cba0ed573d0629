package evidence

import (
	"maps"
	"reflect"
	"slices"
	"time"
)

// A final check is read in turns. The first one asks for everything at once. Windows needs very different times for its answers, so
// what the command acts on (Query.Last) may be old when the rest has arrived. The further turns read it again. They only try to meet
// the limits of the final check; the safety check G9 judges whether they did.

const (
	// MaxTurns is the number of turns after which a final check is judged as it is.
	MaxTurns = 4
	// lastFor is how old the answer about Query.Last may be after the last turn. The rest of G9's 500 ms is for the ledger.
	lastFor = 350 * time.Millisecond
	// quickFor is how old an answer may be that takes less than lastFor, such as a login. Reading it again costs the command no time.
	quickFor = time.Second
)

// Again returns the next turn of a final check that has these answers so far. ok is false if it is complete. What did not answer is not
// asked again, because it would delay every turn.
func (q Query) Again(s *Snapshot, now time.Time) (next Query, ok bool) {
	last, others, ok := s.Split(q.Last, q.Via)
	if !ok {
		return Query{}, false
	}
	var quick, slow []Answer
	var quickest time.Duration // for all of quick
	outdated := false          // one of slow is too old already
	for _, a := range others {
		age := now.Sub(a.End())
		if a.Took < lastFor {
			if age > quickFor {
				quick = append(quick, a)
				quickest = max(quickest, a.Took)
			}
			continue
		}
		tooOldAfterTurn := age+last.Took+quickFor > q.OthersFor
		if !tooOldAfterTurn {
			continue
		}
		slow = append(slow, a)
		if age+lastFor > q.OthersFor {
			outdated = true
		}
	}
	lastTooOld := now.Sub(last.End())+quickest > lastFor
	if outdated || lastTooOld {
		return q.only(append(slow, last)), true
	}
	return q.only(quick), len(quick) > 0
}

// Part is a part of a turn, which begins After the turn does.
type Part struct {
	Query Query
	After time.Duration
}

// Parts divides a turn from Again. An answer that would be too old when the slowest one arrives is asked for later.
func (q Query) Parts(turn Query, s *Snapshot) []Part {
	last, others, _ := s.Split(q.Last, q.Via)
	others = slices.DeleteFunc(others, func(a Answer) bool { return !turn.has(a) })
	if !turn.has(last) {
		return []Part{{Query: turn}}
	}
	longest := last.Took
	for _, a := range others {
		longest = max(longest, a.Took)
	}
	var parts []Part
	var atOnce []Answer
	for _, a := range others {
		if lead := longest - a.Took; lead+quickFor > q.OthersFor {
			parts = append(parts, Part{q.only([]Answer{a}), lead - q.OthersFor/2})
		} else {
			atOnce = append(atOnce, a)
		}
	}
	if lead := longest - last.Took; lead > lastFor {
		parts = append(parts, Part{q.only([]Answer{last}), lead})
	} else {
		atOnce = append(atOnce, last)
	}
	return append(parts, Part{Query: q.only(atOnce)})
}

// has reports whether a turn reads an answer again.
func (q Query) has(a Answer) bool {
	if !slices.Contains(q.Fields, a.Field) {
		return false
	}
	return a.Field != FieldViews || slices.Contains(q.Nodes, a.Node)
}

// only is the query for these readings alone.
func (q Query) only(answers []Answer) Query {
	withLog := slices.Contains(q.Fields, FieldEvents)
	q.Fields = nil
	q.Nodes = nil
	q.Prepare = false
	for _, a := range answers {
		if !slices.Contains(q.Fields, a.Field) {
			q.Fields = append(q.Fields, a.Field)
		}
		if a.Field == FieldService && withLog { // the log explains the state, so it must not be older
			q.Fields = append(q.Fields, FieldEvents)
		}
		if a.Field == FieldViews {
			q.Nodes = append(q.Nodes, a.Node)
		}
	}
	return q
}

// Split divides the answers of a final check into that about what the command acts on, and the others on which it rests. node is the one
// whose view counts for FieldViews. ok is false if that reading is unknown.
//
// A successful login is not among the others. It can only prevent a command, so that it is never too old, and nothing may replace it.
func (s *Snapshot) Split(field Field, node string) (last Answer, others []Answer, ok bool) {
	for _, a := range s.Answers() {
		if !a.Known() && a.Field != FieldDiagnostics { // a missing health report is evidence as well
			continue
		}
		viewOfOtherNode := a.Field == FieldViews && a.Node != node
		switch {
		case a.Field == field && !viewOfOtherNode:
			last = a
			ok = true
		case !s.loggedIn(a):
			others = append(others, a)
		}
	}
	return last, others, ok
}

// loggedIn reports whether an answer is a successful login, to the subject or to another instance.
func (s *Snapshot) loggedIn(a Answer) bool {
	if a.Field == FieldSiblings {
		return s.Siblings[a.Node].Value.Up
	}
	return a.Field == FieldLogin && s.Login.Value.Up
}

// Update replaces the readings that a later turn has made again. A view that fails does not replace one that was known: nodes that do not
// answer are ignored, so that what the first one showed would be lost. Nothing replaces a successful login to another instance.
func (s *Snapshot) Update(turn Query, later Snapshot) {
	views := maps.Clone(s.Views)
	for node, v := range later.Views {
		if v.Known() {
			views[node] = v
		}
	}
	siblings := maps.Clone(s.Siblings)
	for instance, login := range later.Siblings {
		if !siblings[instance].Value.Up {
			siblings[instance] = login
		}
	}
	from := reflect.ValueOf(&later).Elem()
	to := reflect.ValueOf(s).Elem()
	for _, f := range turn.Fields {
		for _, n := range fields[string(f)] {
			to.Field(n).Set(from.Field(n))
		}
	}
	s.Views = views
	s.Siblings = siblings
	if later.Finished.After(s.Finished) {
		s.Finished = later.Finished
	}
}
