package ledger

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	bolt "go.etcd.io/bbolt"
)

var errDisk = errors.New("input/output error")

func testBolt(t *testing.T) *Bolt {
	t.Helper()
	b, err := OpenBolt(filepath.Join(t.TempDir(), "ledger.db"), Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = b.Close() })
	if err := b.Commit(t.Context(), 1, []Op{{Key: "before", Value: []byte("1")}}); err != nil {
		t.Fatal(err)
	}
	return b
}

// The disk fails before the meta page is written: nothing was stored, and the store continues.
func TestBoltGoesOnAfterACommitThatIsSurelyAbsent(t *testing.T) {
	t.Parallel()
	b := testBolt(t)
	b.commit = func(tx *bolt.Tx) error { return errors.Join(errDisk, tx.Rollback()) }
	err := b.Commit(t.Context(), 2, []Op{{Key: "lost", Value: []byte("1")}})
	if _, unknown := errors.AsType[*UnknownError](err); unknown || !errors.Is(err, errDisk) || !strings.Contains(err.Error(), b.path) ||
		!strings.Contains(err.Error(), ShowDisk(b.path)) {
		t.Errorf("Commit() = %v, want %v, known to be absent, with the file's name and the command that shows its disk", err, errDisk)
	}
	b.commit = (*bolt.Tx).Commit
	if err := b.List(t.Context(), "lost", func(key string, _ []byte) error { return errors.New(key + " was written") }); err != nil {
		t.Error(err)
	}
	if err := b.Commit(t.Context(), 1, []Op{{Key: "lost", Value: []byte("2")}}); err != nil {
		t.Errorf("the same asked again = %v, want no error: the epoch was not written either", err)
	}
}

// The receiver tests its ledger with a commit that changes nothing: it must reach the disk anyway.
func TestBoltCommitsTheDeletionOfNothing(t *testing.T) {
	t.Parallel()
	b := testBolt(t)
	b.commit = func(tx *bolt.Tx) error { return errors.Join(errDisk, tx.Rollback()) }
	if err := b.Commit(t.Context(), 1, []Op{{Key: "never written"}}); !errors.Is(err, errDisk) {
		t.Errorf("Commit() = %v, want %v", err, errDisk)
	}
}

// bbolt itself reports a full disk: nothing was stored here either.
func TestBoltGoesOnWhenSpaceComesBack(t *testing.T) {
	t.Parallel()
	b := testBolt(t)
	b.db.MaxSize = 1 << 16
	big := []Op{{Key: "big", Value: make([]byte, 1<<20)}}
	err := b.Commit(t.Context(), 1, big)
	if _, unknown := errors.AsType[*UnknownError](err); err == nil || unknown {
		t.Errorf("Commit() without space = %v, want an error, known to be absent", err)
	}
	b.db.MaxSize = 0
	if err := b.Commit(t.Context(), 1, big); err != nil {
		t.Errorf("Commit() with space = %v, want no error", err)
	}
}

// The sync of the meta page fails: the batch is in the file, but maybe not on disk. The store must not be used any more.
func TestBoltStopsAfterACommitOfUnknownOutcome(t *testing.T) {
	t.Parallel()
	b := testBolt(t)
	b.commit = func(tx *bolt.Tx) error { return errors.Join(tx.Commit(), errDisk) }
	err := b.Commit(t.Context(), 1, []Op{{Key: "perhaps", Value: []byte("1")}})
	if _, unknown := errors.AsType[*UnknownError](err); !unknown || !errors.Is(err, ErrReopen) || !errors.Is(err, errDisk) {
		t.Errorf("Commit() = %v, want an UnknownError of %v", err, errDisk)
	}
	b.commit = (*bolt.Tx).Commit
	for name, err := range map[string]error{
		"Commit": b.Commit(t.Context(), 1, []Op{{Key: "after", Value: []byte("1")}}),
		"List":   b.List(t.Context(), "", func(string, []byte) error { return nil }),
	} {
		_, unknown := errors.AsType[*UnknownError](err)
		if unknown || !errors.Is(err, ErrReopen) || !errors.Is(err, errDisk) || !strings.Contains(err.Error(), "restart Hypervigil") {
			t.Errorf("next %s() = %v, want an error that names %v and says what to do", name, err, errDisk)
		}
	}
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	again, err := OpenBolt(b.path, Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = again.Close() }()
	var keys []string
	if err := again.List(t.Context(), "", func(key string, _ []byte) error {
		keys = append(keys, key)
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	if got := strings.Join(keys, " "); got != "before meta/epoch meta/schema perhaps" {
		t.Errorf("keys = %s, want nothing written after the failure", got)
	}
}
