package incident

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/ledger"
	"github.com/hypervigil/hypervigil/internal/ledger/audit"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
)

// Head identifies the newest entry of an audit record. A receiver keeps it outside the ledger as well, because an old copy of the ledger, or a
// new one, has forgotten pauses, limits and failed actions, and nothing in it shows that.
type Head struct {
	Sequence uint64    `json:"sequence"`
	Hash     string    `json:"hash"`
	Epoch    uint64    `json:"epoch"` // of the receiver that noted it
	At       time.Time `json:"at"`    // when it was noted
}

// HeadFile is what a receiver finds beside its ledger when it starts.
type HeadFile struct {
	File    string // the file with the head
	Head    Head   // zero if there is no such file
	Problem string // why the file cannot be read; empty otherwise
	// Shared: the ledger is in etcd. Each receiver has a file of its own, and none before it has led.
	Shared bool
}

// headKey is the record about the file with the head. Its value is the time at which the ledger was new, until it is known whether there was an
// earlier one. It is the zero time once the file exists. Ledgers of older receivers have no such record.
const headKey = "head"

// NewLedger is the record of a new ledger until Answered replaces it.
func NewLedger(since time.Time) Put { return Put{Key: headKey, Value: since.UTC()} }

// Answered is the record of a ledger that has lost nothing, or whose loss is known, once the file with the head exists.
func (h HeadFile) Answered() Effect {
	if h.Shared {
		return Delete{Key: headKey}
	}
	return Put{Key: headKey, Value: time.Time{}}
}

// Lost compares the records of a ledger, in the order of their keys, with what is beside it. lacks says what the ledger has lost, or why that
// is unknown; it is empty if the ledger has lost nothing. newSince is when the ledger was new, if only others can know whether there was an
// earlier one, and zero otherwise.
func (h HeadFile) Lost(records []Record, now time.Time) (newSince time.Time, lacks string) {
	newest, same, empty, expected := Record{}, Record{}, true, false
	for _, r := range records {
		switch {
		case strings.HasPrefix(r.Key, ledger.Prefix("meta")):
			continue // the store's own
		case r.Key == headKey:
			expected = json.Unmarshal(r.Value, &newSince) != nil || newSince.IsZero()
		case strings.HasPrefix(r.Key, ledger.Prefix("audit")):
			newest = r
			if r.Key == audit.Key(h.Head.Sequence) {
				same = r
			}
		}
		empty = false
	}
	if empty {
		newSince = now
	}
	switch {
	case h.Problem != "":
		lacks = fmt.Sprintf("the ledger may be an old copy or a new one: the file %s, which would show it, cannot be read (%s)", h.File, h.Problem)
	case h.Head.Sequence == 0 && expected && !h.Shared:
		lacks = fmt.Sprintf("the ledger may be an old copy: the file %s, which would show it, is missing", h.File)
	case h.Head.Sequence == 0:
	case empty:
		lacks = fmt.Sprintf("the ledger is new, but this receiver had one with %d audit entries", h.Head.Sequence)
	case newest.Key < audit.Key(h.Head.Sequence):
		lacks = "the ledger is an old copy, whose last audit entries are missing"
	case same.Key != "":
		if _, hash, err := audit.Parse(same.Value); err == nil && hash != h.Head.Hash {
			lacks = fmt.Sprintf("the ledger is not the one that this receiver had: audit entry %d differs", h.Head.Sequence)
		}
	}
	if lacks != "" && h.Head.Sequence > 0 && slices.ContainsFunc(records, h.noticed) || mutantIgnores("loss") {
		lacks = "" // by another receiver, which had a newer head
	}
	return newSince, lacks
}

// noticed reports whether a record is another receiver's audit entry about the pause after a loss, and newer than the head.
func (h HeadFile) noticed(r Record) bool {
	if !strings.HasPrefix(r.Key, ledger.Prefix("audit")) {
		return false
	}
	e, _, err := audit.Parse(r.Value)
	return err == nil && e.Event == "paused" && e.By == lossOwner && e.Epoch != h.Head.Epoch && e.At.After(h.Head.At)
}

// The pause after a loss. It outlasts a clock that was wrong when it began.
const (
	lossPause    = guard.LostLedger
	lossOwner    = "Hypervigil"
	lossDuration = 100 * 365 * 24 * time.Hour
)

// LostLedger pauses everything after a loss, until an operator ends the pause.
func LostLedger(lacks string, now time.Time) PauseSet {
	return PauseSet{At: At(now), Pause: guard.Pause{
		ID: lossPause, Owner: lossOwner, Since: now.UTC(), Expires: now.Add(lossDuration).UTC(),
		Reason: lacks + ". Pauses, limits and failed actions may be forgotten. Set your pauses again, and then allow recovery",
	}}
}

// outlived reports whether the ledger was lost after the incident's action was decided. Other pauses let an action that has begun finish. After
// this one, the plan may be an old copy's: it was carried out long ago, and what is stopped now was stopped by an operator.
func (st *stepper) outlived(i *Incident) bool {
	return st.s.LedgerLost() && i.ByHand == nil
}

// LedgerLost reports whether recovery is off after a loss.
func (s *State) LedgerLost() bool {
	_, lost := s.Pauses[lossPause]
	return lost
}
