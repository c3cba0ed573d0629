package incident_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/ledger/audit"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// TestALossIsNoticedOnceByEachReceiver: with etcd, the next leader has a head from before the loss as well. The loss that another one has
// noticed is no new one. A pause of its own time proves nothing, because its clock may have been ahead then.
func TestALossIsNoticedOnceByEachReceiver(t *testing.T) {
	t.Parallel()
	at := time.Date(2026, 11, 23, 8, 0, 0, 0, time.UTC)
	var c audit.Chain
	var records []incident.Record
	add := func(event, by string, epoch uint64, after time.Duration) {
		var line []byte
		c, line = c.Append(audit.Entry{At: at.Add(after), Event: event, By: by, Epoch: epoch}, 1<<20)
		records = append(records, incident.Record{Key: audit.Key(c.Last()), Value: line})
	}
	add("receiver started", "", 1, 0)
	old := slices.Clone(records)
	add("paused", "Hypervigil", 7, time.Hour)
	head := incident.Head{Sequence: 90, Hash: "of an entry that is lost", Epoch: 5, At: at.Add(time.Minute)}
	for name, tt := range map[string]struct {
		records []incident.Record
		change  func(*incident.Head)
		want    string
	}{
		"an old copy":                       {old, func(*incident.Head) {}, "the ledger is an old copy"},
		"noticed by another receiver":       {records, func(*incident.Head) {}, ""},
		"the pause is older than this head": {records, func(h *incident.Head) { h.At = at.Add(2 * time.Hour) }, "the ledger is an old copy"},
		"the pause is of this head's time":  {records, func(h *incident.Head) { h.Epoch = 7 }, "the ledger is an old copy"},
	} {
		b := incident.HeadFile{File: "ledger.db.head", Head: head, Shared: true}
		tt.change(&b.Head)
		if _, lacks := b.Lost(tt.records, at); !strings.HasPrefix(lacks, tt.want) || tt.want == "" && lacks != "" {
			t.Errorf("%s: Lost = %q, want %q", name, lacks, tt.want)
		}
	}
}

// TestNothingIsFinishedAfterTheLedgerWasLost: any other pause lets an action that has begun finish. But after a loss the plan may be from an old
// copy, so that what is stopped now was stopped by an operator.
func TestNothingIsFinishedAfterTheLedgerWasLost(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	w := newHarness(t, actPolicy)
	w.warm()
	w.stall("SQL01")
	w.fire("SQL01", evidence.Hang)
	w.issue(2)
	sent := len(w.commands)
	w.step(incident.LostLedger("the ledger is an old copy", w.now))
	w.advance(30 * time.Minute)
	i := w.only("SQL01", evidence.Hang)
	if len(w.commands) != sent || i.Phase != incident.Escalated || !strings.Contains(i.Summary, "the ledger may be incomplete (pause lost-ledger)") {
		t.Errorf("%s after %v: %s; want an operator told why, and nothing sent", i.Phase, w.methods(), i.Summary)
	}
}
