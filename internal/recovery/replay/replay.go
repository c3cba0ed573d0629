// Package replay runs recorded events through today's code, optionally with another configuration, and lists what would have
// been decided differently. It is pure; a recording is lines of JSON from any source.
//
//	report, err := replay.Run(lines, replay.Options{Config: changed, Since: since})
//
// A recording contains the events for incident.Step and its decisions, and regularly the whole state (a checkpoint). The
// clusters reacted to the recorded commands, not to those of the replay. So each incident is compared up to its first
// difference. After that the report only shows what really happened. At each checkpoint the replay continues from the real
// state. Timers fire only at recorded moments. If a clock was set meanwhile, a limit that was met exactly may come out differently.
package replay

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// line is one line of a recording: a checkpoint, or an event with its decisions.
type line struct {
	Checkpoint json.RawMessage `json:"checkpoint,omitempty"`
	At         time.Time       `json:"at,omitzero"`
	Event      json.RawMessage `json:"event,omitempty"`
	Decisions  []Decision      `json:"decisions,omitempty"`
}

// Decision is the effect of one step on one incident.
type Decision struct {
	Incident string `json:"incident"`
	evidence.Subject
	Phase    incident.Phase  `json:"state"`
	HealedBy incident.Healer `json:"healed_by,omitempty"`
	// Guard, Outcome and Reason are those of the first verdict that does not pass; empty if all pass or none was asked.
	Guard   string        `json:"guard,omitempty"`
	Outcome guard.Outcome `json:"outcome,omitempty"`
	Reason  string        `json:"reason,omitempty"`
	// Does is what the step started, in order: readings and commands.
	Does    []string `json:"does,omitempty"`
	Summary string   `json:"summary,omitempty"`
	// Queries are the numbers of the readings, which are not compared.
	Queries []uint64 `json:"asks,omitempty"`
}

// same reports whether two decisions mean the same.
func (d Decision) same(o Decision) bool {
	sameState := d.Phase == o.Phase && d.HealedBy == o.HealedBy
	sameVerdict := d.Guard == o.Guard && d.Outcome == o.Outcome && d.Reason == o.Reason
	return sameState && sameVerdict && slices.Equal(d.Does, o.Does)
}

// String says it in a line.
func (d Decision) String() string {
	s := string(d.Phase)
	if d.HealedBy != "" {
		s += " by " + string(d.HealedBy)
	}
	if d.Guard != "" {
		s += "; " + d.Guard + " " + string(d.Outcome) + " " + d.Reason
	}
	if len(d.Does) > 0 {
		s += "; " + strings.Join(d.Does, ", ")
	}
	return s
}

// decisions are those of a step, ordered by incident.
func decisions(after incident.State, effects []incident.Effect) []Decision {
	found := map[string]*Decision{}
	of := func(id string) *Decision {
		if found[id] == nil {
			found[id] = &Decision{Incident: id}
		}
		return found[id]
	}
	for _, e := range effects {
		switch e := e.(type) {
		case incident.Put:
			if i, ok := e.Value.(incident.Incident); ok {
				of(i.ID)
			}
		case incident.Read:
			d := of(e.Incident)
			d.Does = append(d.Does, "read to "+string(e.Purpose))
			d.Queries = append(d.Queries, e.QueryID)
		case incident.Order:
			d := of(e.Incident)
			d.Does = append(d.Does, strings.TrimSpace("send "+string(e.Command.Method)+" "+e.Command.What()))
		}
	}
	var list []Decision
	for _, id := range slices.Sorted(maps.Keys(found)) {
		d := *found[id]
		i, ok := after.Incidents.Get(id)
		if !ok {
			continue
		}
		d.Subject = i.Subject
		d.Phase = i.Phase
		d.HealedBy = i.HealedBy
		d.Summary = i.Summary
		if v, stopped := guard.Decide(i.Verdicts); stopped {
			d.Guard = v.Guard
			d.Outcome = v.Outcome
			d.Reason = v.Reason
		}
		list = append(list, d)
	}
	return list
}

// Checkpoint is a checkpoint as a line, without its line end.
func Checkpoint(s incident.State, at time.Time) ([]byte, error) {
	b, err := incident.Snapshot(s)
	if err != nil {
		return nil, err
	}
	return json.Marshal(line{Checkpoint: b, At: at})
}

// Step is one step as a line, without its line end: the state before it, the event, and the result.
func Step(before incident.State, e incident.Event, after incident.State, effects []incident.Effect) ([]byte, error) {
	b, err := incident.MarshalEvent(incident.Slim(before, e))
	if err != nil {
		return nil, err
	}
	return json.Marshal(line{Event: b, Decisions: decisions(after, effects)})
}

// Options are those of Run.
type Options struct {
	Config *config.Config // the configuration to decide by; nil: the recorded one
	Since  time.Time      // decisions before this are replayed but not reported
}

// Report is the result of a replay.
type Report struct {
	From      time.Time `json:"from,omitzero"` // the first and the last event
	To        time.Time `json:"to,omitzero"`
	Events    int       `json:"events"`
	Decisions int       `json:"decisions"`         // recorded, since Since
	Incidents int       `json:"incidents"`         // the incidents that they were about
	Damaged   int       `json:"damaged,omitempty"` // unreadable lines; after one nothing is compared up to the next checkpoint
	// Differences are the first one of each incident, ordered by time.
	Differences []Difference `json:"differences"`
}

// Difference is the first decision about an incident that would have been different. Later ones cannot be compared.
type Difference struct {
	Incident string `json:"incident"`
	evidence.Subject
	At       time.Time `json:"at"`
	Recorded *Decision `json:"recorded,omitempty"` // nil: nothing was decided at that moment
	Replayed *Decision `json:"replayed,omitempty"`
	// After are incidents of the same cluster that differed earlier. They may be the cause, because guards count the actions
	// on other VMs.
	After []string `json:"after,omitempty"`
	// Outcome is the last recorded decision about the incident: what really happened.
	Outcome *Decision `json:"outcome,omitempty"`
}

// ErrNoCheckpoint says that a recording has no checkpoint to start from.
var ErrNoCheckpoint = errors.New("the recording has no checkpoint to begin from")

// Run replays a recording.
func Run(lines iter.Seq2[[]byte, error], o Options) (Report, error) {
	p := &player{options: o, last: map[string]Decision{}, differs: map[string]bool{}, seen: map[string]bool{}}
	p.report.Differences = []Difference{}
	for b, err := range lines {
		if err != nil {
			return p.report, fmt.Errorf("read the recording: %w", err)
		}
		if err := p.play(b); err != nil {
			return p.report, err
		}
	}
	if !p.began {
		return p.report, ErrNoCheckpoint
	}
	p.report.Incidents = len(p.seen)
	for n := range p.report.Differences {
		if d, ok := p.last[p.report.Differences[n].Incident]; ok {
			p.report.Differences[n].Outcome = &d
		}
	}
	slices.SortStableFunc(p.report.Differences, func(a, b Difference) int {
		return cmp.Or(a.At.Compare(b.At), strings.Compare(a.Incident, b.Incident))
	})
	return p.report, nil
}

// player is one replay.
type player struct {
	options Options
	state   incident.State
	began   bool // there was a checkpoint
	lost    bool // a line could not be read since the last checkpoint
	queries map[uint64]uint64
	last    map[string]Decision // recorded, by incident
	differs map[string]bool     // incidents that differed already
	seen    map[string]bool
	report  Report
	// finalChecks are the newest, by incident.
	finalChecks map[string]incident.Read
}

func (p *player) play(b []byte) error {
	var l line
	if err := json.Unmarshal(b, &l); err != nil {
		p.report.Damaged++
		p.lost = true
		return nil
	}
	if l.Checkpoint != nil {
		s, err := incident.Resume(l.Checkpoint, p.options.Config)
		if err != nil {
			return err
		}
		p.state = s
		p.began = true
		p.lost = false
		p.queries = map[uint64]uint64{}
		p.finalChecks = map[string]incident.Read{}
		return nil
	}
	if !p.began || p.lost {
		return nil
	}
	e, err := incident.UnmarshalEvent(l.Event)
	if err != nil {
		return err
	}
	at := incident.Moment(e)
	p.report.Events++
	if p.report.From.IsZero() {
		p.report.From = at
	}
	p.report.To = at
	if _, ok := e.(incident.Reloaded); ok && p.options.Config != nil {
		e = incident.Ticked{At: incident.At(at)} // the other configuration replaces all recorded ones
	}
	next, effects := incident.Step(p.state, p.completed(p.numbered(e)))
	p.state = next
	p.noteFinalChecks(effects)
	p.compare(at, l.Decisions, decisions(next, effects))
	return nil
}

// numbered gives an answer the number that the replay used for the same reading.
func (p *player) numbered(e incident.Event) incident.Event {
	l, ok := e.(incident.ReadDone)
	if !ok {
		return e
	}
	if n, ok := p.queries[l.QueryID]; ok {
		l.QueryID = n
	}
	return l
}

// compare finds what differs between the recorded and the replayed result of a step.
func (p *player) compare(at time.Time, recorded, replayed []Decision) {
	reported := !at.Before(p.options.Since)
	all := map[string][2]*Decision{}
	for n, list := range [2][]Decision{recorded, replayed} {
		for i := range list {
			both := all[list[i].Incident]
			both[n] = &list[i]
			all[list[i].Incident] = both
		}
	}
	for _, id := range slices.Sorted(maps.Keys(all)) {
		was := all[id][0]
		is := all[id][1]
		if was != nil {
			p.last[id] = *was
			if reported {
				p.report.Decisions++
				p.seen[id] = true
			}
		}
		decidedBoth := was != nil && is != nil
		if decidedBoth {
			for n := range min(len(was.Queries), len(is.Queries)) {
				p.queries[was.Queries[n]] = is.Queries[n]
			}
		}
		unchanged := decidedBoth && was.same(*is)
		if unchanged || p.differs[id] {
			continue
		}
		subject := cmp.Or(was, is).Subject
		d := Difference{Incident: id, Subject: subject, At: at, Recorded: was, Replayed: is}
		for other := range p.differs {
			if p.last[other].Cluster == subject.Cluster {
				d.After = append(d.After, other)
			}
		}
		slices.Sort(d.After)
		p.differs[id] = true
		if reported {
			p.report.Differences = append(p.report.Differences, d)
		}
	}
}
