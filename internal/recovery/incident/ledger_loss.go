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

// Head identifies the newest entry of an audit record. A receiver also keeps it outside the ledger. An old copy of the ledger, or a
// new ledger, has forgotten pauses, limits and failed actions, and nothing inside it shows that.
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

// headKey is the record about the file with the head. Until it is known whether there was an earlier ledger, its value is the time at
// which this one was new. Once the file exists, the value is the zero time. Ledgers of older receivers have no such record.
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

// Lost compares the records of a ledger, in the order of their keys, with the file beside it.
//
// lacks says what the ledger has lost, or why that is unknown. It is empty if the ledger has lost nothing.
// newSince is when the ledger was new, if only others can know whether there was an earlier one. Otherwise it is zero.
func (h HeadFile) Lost(records []Record, now time.Time) (newSince time.Time, lacks string) {
	var newest Record // the last audit entry
	var atHead Record // the audit entry with the number of the head
	empty := true
	fileExpected := false
	for _, r := range records {
		switch {
		case strings.HasPrefix(r.Key, ledger.Prefix("meta")):
			continue // the store's own
		case r.Key == headKey:
			err := json.Unmarshal(r.Value, &newSince)
			fileExpected = err != nil || newSince.IsZero()
		case strings.HasPrefix(r.Key, ledger.Prefix("audit")):
			newest = r
			if r.Key == audit.Key(h.Head.Sequence) {
				atHead = r
			}
		}
		empty = false
	}
	if empty {
		newSince = now
	}
	hasHead := h.Head.Sequence > 0
	switch {
	case h.Problem != "":
		lacks = fmt.Sprintf("the ledger may be an old copy or a new one: the file %s, which would show it, cannot be read (%s)",
			h.File, h.Problem)
	case !hasHead && fileExpected && !h.Shared:
		lacks = fmt.Sprintf("the ledger may be an old copy: the file %s, which would show it, is missing", h.File)
	case !hasHead: // there is nothing to compare with
	case empty:
		lacks = fmt.Sprintf("the ledger is new, but this receiver had one with %d audit entries", h.Head.Sequence)
	case newest.Key < audit.Key(h.Head.Sequence):
		lacks = "the ledger is an old copy, whose last audit entries are missing"
	case atHead.Key != "":
		if _, hash, err := audit.Parse(atHead.Value); err == nil && hash != h.Head.Hash {
			lacks = fmt.Sprintf("the ledger is not the one that this receiver had: audit entry %d differs", h.Head.Sequence)
		}
	}
	// Another receiver, which had a newer head, may have paused everything for this loss already.
	alreadyNoticed := lacks != "" && hasHead && slices.ContainsFunc(records, h.noticed)
	if alreadyNoticed || mutantIgnores("loss") {
		return newSince, ""
	}
	return newSince, lacks
}

// noticed reports whether a record is another receiver's audit entry about the pause after a loss, and newer than the head.
func (h HeadFile) noticed(r Record) bool {
	if !strings.HasPrefix(r.Key, ledger.Prefix("audit")) {
		return false
	}
	entry, _, err := audit.Parse(r.Value)
	if err != nil {
		return false
	}
	pausedForLoss := entry.Event == "paused" && entry.By == lossOwner
	byAnotherReceiver := entry.Epoch != h.Head.Epoch
	return pausedForLoss && byAnotherReceiver && entry.At.After(h.Head.At)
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

// outlived reports whether the ledger was lost after the incident's action was decided. Other pauses let an action that has begun
// finish. This one does not, because the plan may come from an old copy of the ledger. Such a plan was carried out long ago, and
// what is stopped now was stopped by an operator.
func (st *stepper) outlived(i *Incident) bool {
	return st.s.LedgerLost() && i.ByHand == nil
}

// LedgerLost reports whether recovery is off after a loss.
func (s *State) LedgerLost() bool {
	_, lost := s.Pauses[lossPause]
	return lost
}
