package ledger_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	bolt "go.etcd.io/bbolt"

	"github.com/hypervigil/hypervigil/internal/ledger"
)

func openBolt(t *testing.T, path string) *ledger.Bolt {
	t.Helper()
	b, err := ledger.OpenBolt(path, ledger.Options{})
	if err != nil {
		t.Fatalf("OpenBolt(%q) = %v, want no error", path, err)
	}
	t.Cleanup(func() { _ = b.Close() })
	return b
}

func TestBoltFileIsItsOwnersAlone(t *testing.T) {
	t.Parallel()
	if runtime.GOOS == "windows" {
		t.Skip("permissions are not mode bits there")
	}
	path := filepath.Join(t.TempDir(), "ledger.db")
	openBolt(t, path)
	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	if got := info.Mode().Perm(); got != 0o600 {
		t.Errorf("mode of a new ledger = %o, want 600", got)
	}
}

func TestBoltRefusesASecondReceiver(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "ledger.db")
	first := openBolt(t, path)
	_, err := ledger.OpenBolt(path, ledger.Options{LockTimeout: 10 * time.Millisecond})
	wantError(t, err, path, "probably by another Hypervigil")
	if err := first.Close(); err != nil {
		t.Fatal(err)
	}
	openBolt(t, path)
}

func TestBoltRefusesPlacesWhereNoLedgerCanBe(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	missing := filepath.Join(dir, "missing", "ledger.db")
	_, err := ledger.OpenBolt(missing, ledger.Options{})
	wantError(t, err, missing, filepath.Join(dir, "missing")+" does not exist", "create it")

	_, err = ledger.OpenBolt(dir, ledger.Options{})
	wantError(t, err, dir, "not a regular file")

	_, err = ledger.OpenBolt("", ledger.Options{})
	wantError(t, err, "the path is empty")

	file := filepath.Join(dir, "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	_, err = ledger.OpenBolt(filepath.Join(file, "ledger.db"), ledger.Options{})
	wantError(t, err, "ledger.db", "not a directory")
}

func TestBoltRefusesFilesThatAreNoLedger(t *testing.T) {
	t.Parallel()
	write := func(content string) func(*testing.T, string) {
		return func(t *testing.T, path string) {
			if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	schema := func(value string) func(*testing.T, string) {
		return func(t *testing.T, path string) { edit(t, path, "hypervigil", "meta/schema", value) }
	}
	for _, test := range []struct {
		name string
		make func(*testing.T, string)
		want []string
	}{
		{"text", write("this is no ledger"), []string{"not a ledger, or damaged"}},
		{"zeros", write(strings.Repeat("\x00", 1<<16)), []string{"not a ledger, or damaged"}},
		{"another program's", func(t *testing.T, path string) { edit(t, path, "theirs", "k", "v") }, []string{"another program", "theirs"}},
		{"newer schema", schema("5"), []string{"newer receiver (schema 5, this one supports 4)", "run that version"}},
		{"schema of no release", schema("1"), []string{"schema 1 was never released", "move the file away"}},
		{"no schema", schema(""), []string{`is damaged (record "meta/schema" is "", not a number)`}},
		{"nonsense as schema", schema("one"), []string{`is "one", not a number`}},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			path := filepath.Join(t.TempDir(), "ledger.db")
			test.make(t, path)
			before, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			_, err = ledger.OpenBolt(path, ledger.Options{})
			wantError(t, err, append(test.want, path)...)
			// A rejected file is not changed, except for bbolt's own bookkeeping, and not locked.
			after, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			if len(after) != len(before) {
				t.Errorf("the file had %d bytes and has %d", len(before), len(after))
			}
			_, err = ledger.OpenBolt(path, ledger.Options{LockTimeout: 10 * time.Millisecond})
			wantError(t, err, test.want...)
		})
	}
}

// A page in the middle is overwritten: the damage is found at the start, not later when it is read.
func TestBoltRefusesADamagedFile(t *testing.T) {
	t.Parallel()
	// Not t.TempDir: the file stays open after bbolt's panic, and Windows refuses to delete it.
	dir, err := os.MkdirTemp("", "ledger")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "ledger.db")
	b := openBolt(t, path)
	for i := range 50 {
		key := ledger.Key("incident", strings.Repeat("x", 1+i))
		if err := b.Commit(t.Context(), 1, []ledger.Op{{Key: key, Value: make([]byte, 2000)}}); err != nil {
			t.Fatal(err)
		}
	}
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	page := os.Getpagesize()
	for at := 2 * page; at < len(content); at += page { // the two meta pages stay
		clear(content[at : at+32])
	}
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	_, err = ledger.OpenBolt(path, ledger.Options{})
	wantError(t, err, path, "damaged", "move the file away")
}

// If the newest meta page is damaged, bbolt goes back to the commit before: a command would be sent twice.
func TestBoltRefusesAFileWithADamagedMetaPage(t *testing.T) {
	t.Parallel()
	content, _ := wholeLedger(t)
	page := os.Getpagesize()
	for name, at := range map[string]int{"the first": 0, "the second": page} {
		for offset := 16; offset < 80; offset += 21 { // behind the page's header
			damaged := bytes.Clone(content)
			damaged[at+offset] ^= 0x10
			path := filepath.Join(t.TempDir(), "ledger.db")
			if err := os.WriteFile(path, damaged, 0o600); err != nil {
				t.Fatal(err)
			}
			_, err := ledger.OpenBolt(path, ledger.Options{})
			if err == nil {
				t.Fatalf("%s, byte %d: it was opened", name, offset)
			}
			wantError(t, err, path, "damaged", "move the file away")
		}
	}
}

func TestBoltSurvivesACreationCutShort(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	// Between bbolt's first pages and the schema.
	path := filepath.Join(dir, "pages.db")
	db, err := bolt.Open(path, 0o600, nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	openBolt(t, path)
	// Before bbolt's first pages.
	path = filepath.Join(dir, "empty.db")
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	openBolt(t, path)
}

func edit(t *testing.T, path, bucket, key, value string) {
	t.Helper()
	db, err := bolt.Open(path, 0o600, nil)
	if err != nil {
		t.Fatal(err)
	}
	err = db.Update(func(tx *bolt.Tx) error {
		b, err := tx.CreateBucketIfNotExists([]byte(bucket))
		if err != nil {
			return err
		}
		return b.Put([]byte(key), []byte(value))
	})
	if err := errors.Join(err, db.Close()); err != nil {
		t.Fatal(err)
	}
}

func wantError(t *testing.T, err error, parts ...string) {
	t.Helper()
	if err == nil {
		t.Fatalf("no error, want one with %q", parts)
	}
	for _, part := range parts {
		if !strings.Contains(err.Error(), part) {
			t.Errorf("error %q, want it to contain %q", err, part)
		}
	}
}
