package simulate

import (
	"maps"
	"time"

	"github.com/hypervigil/hypervigil/internal/ledger/audit"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// In some schedules the ledger is replaced at the end, by an old copy or a new one. The receiver has forgotten pauses, limits and failed
// actions then, and nothing in the ledger shows that. It must notice this, and send nothing until an operator ends its pause. The other
// invariants are not judged after a loss, because they are about what was forgotten. Without a loss, the receiver must not claim one.

const (
	notForgotten Invariant = "no command after the ledger was lost, until an operator ends the pause"
	falseLoss    Invariant = "the receiver notices only a real loss of its ledger"
)

// How the ledger is lost (opReplace).
const (
	lossOld     = "old"     // an old copy is restored
	lossNew     = "new"     // a new ledger begins
	lossAway    = "away"    // an old copy is restored on another machine, without the file beside it
	lossDamaged = "damaged" // only the file beside it is damaged, so that nothing shows whether the ledger is complete
)

// loss is what happened to the ledger.
type loss struct {
	copied   disk              // an earlier copy
	headFile incident.HeadFile // the file beside the ledger, as the last life of the receiver left it
	lost     bool
}

// lossSpan is how long a schedule continues after a loss: for the hold-off, and for a fault that would be repaired without the pause.
const lossSpan = 4 * time.Minute

// replaced ends every 61st schedule with a loss. A VM is paused after the ledger was copied, and one fails after the loss.
func (g *generator) replaced(seed uint64) {
	if seed%61 != 7 {
		return
	}
	g.ops = append(g.ops, Op{Kind: opCopy, At: g.span(0, g.at+time.Second)})
	g.at += time.Second
	g.add(Op{Kind: opPause, VM: g.vm(), For: time.Hour})
	g.at += g.span(time.Second, 20*time.Second)
	g.add(Op{Kind: opReplace, What: one(g, lossOld, lossOld, lossNew, lossAway, lossDamaged), For: g.span(time.Second, 20*time.Second)})
	g.at += g.span(80*time.Second, 100*time.Second)
	g.sick(g.vm())
}

// noteHead writes the file beside the ledger.
func (r *run) noteHead() {
	s := &r.state
	r.headFile = incident.HeadFile{File: "ledger.db.head", Shared: r.several(), Head: incident.Head{
		Sequence: s.Audit.Last(), Hash: s.Audit.Head(), Epoch: s.Epoch, At: r.now,
	}}
	r.disk.commit([]incident.Effect{r.headFile.Answered()})
}

// replace replaces the ledger while the receiver is down. An old copy that lacks nothing is no loss.
func (r *run) replace(o Op) {
	if !r.alive || r.copied == nil {
		return
	}
	r.crash(o.For)
	_, whole := r.copied[audit.Key(r.headFile.Head.Sequence)]
	switch what := o.What; {
	case what == lossNew:
		r.disk = disk{}
	case what == lossDamaged:
		r.headFile.Head = incident.Head{}
		r.headFile.Problem = "unexpected end of JSON input"
	case whole:
		return
	default:
		r.disk = r.copied
		if what == lossAway && !r.headFile.Shared {
			r.headFile.Head = incident.Head{}
		}
	}
	r.lost = true
	r.result.reached["ledger lost, "+o.What] = true
}

// keepCopy copies the ledger, with the record that there is a file beside it.
func (r *run) keepCopy() {
	r.copied = maps.Clone(r.disk)
	r.copied.commit([]incident.Effect{r.headFile.Answered()})
}

// compared pauses recovery if the ledger has lost something, as receiver/ledger_loss.go does.
func (r *run) compared(records []incident.Record) {
	_, lacks := r.headFile.Lost(records, r.now)
	if lacks == "" {
		return
	}
	if !r.lost {
		r.breaks(falseLoss, "%s", lacks)
	}
	r.handle(incident.LostLedger(lacks, r.now))
}

// sentAfterLoss judges a command after a loss. What operators start by hand is theirs.
func (r *run) sentAfterLoss(e incident.Order) {
	if i, _ := r.state.Incidents.Get(e.Incident); r.lost && i.ByHand == nil {
		r.breaks(notForgotten, "%s/%d: %s", e.Incident, e.Number, e.Command.Method)
	}
}

// overlooks reports whether a broken invariant does not count, because the receiver cannot know any more what it is about.
func (r *run) overlooks(i Invariant) bool {
	return r.lost && i != notForgotten && !i.holdsAlways()
}

// holdsAlways reports whether an invariant needs no memory of the schedule.
func (i Invariant) holdsAlways() bool { return i == noPanic || i == restores }
