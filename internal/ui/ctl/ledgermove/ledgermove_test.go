package ledgermove_test

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	bolt "go.etcd.io/bbolt"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/ledger"
	"github.com/hypervigil/hypervigil/internal/ledger/etcd"
	"github.com/hypervigil/hypervigil/internal/ledger/leader"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/history"
	"github.com/hypervigil/hypervigil/internal/test/support/etcdtest"
	"github.com/hypervigil/hypervigil/internal/test/support/ostest"
	"github.com/hypervigil/hypervigil/internal/ui/ctl/ledgermove"
)

// fixture is a file and an etcd, which stand for one ledger.
type fixture struct {
	*testing.T
	c config.Ledger
}

func newFixture(t *testing.T) fixture {
	return fixture{t, config.Ledger{Path: filepath.Join(t.TempDir(), "ledger.db"), Etcd: &config.Etcd{
		Endpoints: etcdtest.URLs(etcdtest.Start(t, 1, "--unsafe-no-fsync")), Prefix: "/hypervigil/", Lease: leader.MinLease,
	}}}
}

// file uses the file as a receiver does.
func (f fixture) file(use func(ledger.Store, uint64)) error {
	f.Helper()
	b, err := ledger.OpenBolt(f.c.Path, ledger.Options{})
	if err != nil {
		return err
	}
	use(b, 1)
	return b.Close()
}

// etcd uses etcd as a receiver does that leads.
func (f fixture) etcd(use func(ledger.Store, uint64)) error {
	f.Helper()
	e, err := etcd.Open(f.Context(), etcd.Options{Endpoints: f.c.Etcd.Endpoints, Prefix: f.c.Etcd.Prefix})
	if err != nil {
		return err
	}
	c, err := leader.New(leader.Options{Client: e.Client(), Election: e.Election(), Name: "hv-a", URL: "http://hv-a"})
	if err != nil {
		f.Fatal(err)
	}
	term, err := c.Campaign(f.Context())
	if err != nil {
		f.Fatal(err)
	}
	use(e, term.Epoch())
	if err := term.Resign(f.Context()); err != nil {
		f.Error(err)
	}
	return e.Close()
}

func (f fixture) commit(batch ...ledger.Op) func(ledger.Store, uint64) {
	return func(store ledger.Store, epoch uint64) {
		if err := store.Commit(f.Context(), epoch, batch); err != nil {
			f.Error(err)
		}
	}
}

func (f fixture) want(want []ledger.Op) func(ledger.Store, uint64) {
	return func(store ledger.Store, _ uint64) {
		got, err := ledger.All(f.Context(), store)
		if diff := cmp.Diff(want, got); err != nil || diff != "" {
			f.Errorf("records, %v (-want +got):\n%s", err, diff)
		}
	}
}

func (f fixture) move(to ledgermove.Destination) {
	f.Helper()
	if _, err := ledgermove.Move(f.Context(), f.c, to); err != nil {
		f.Errorf("Move(%s) = %v, want no error", to, err)
	}
}

// refused expects an error of an opened store or of a move.
func (f fixture) refused(err error, want string) {
	f.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		f.Errorf("error %v, want one with %q", err, want)
	}
}

func (f fixture) moveRefused(to ledgermove.Destination, want string) {
	f.Helper()
	_, err := ledgermove.Move(f.Context(), f.c, to)
	f.refused(err, want)
}

func (f fixture) record(phase incident.Phase) ledger.Op {
	value, err := json.Marshal(incident.Incident{ID: "i1", Phase: phase, OpenedAt: time.Unix(1, 0)})
	if err != nil {
		f.Fatal(err)
	}
	return ledger.Op{Key: ledger.Key("incident", "i1"), Value: value}
}

// takeAll takes the notifications that wait.
func (f fixture) takeAll(e *etcd.Store) {
	ctx, cancel := context.WithCancel(f.Context())
	var reading sync.WaitGroup
	reading.Go(func() {
		if err := e.Deliveries(ctx, func([]byte) error { return nil }); !errors.Is(err, context.Canceled) {
			f.Error(err)
		}
	})
	for n := int64(1); n > 0; {
		var err error
		if n, err = e.Waiting(ctx); err != nil {
			f.Error(err)
			break
		}
	}
	cancel()
	reading.Wait()
}

// TestMoveCarriesTheHistory of 300 SQL Servers and 14 months, which needs several transactions of etcd.
func TestMoveCarriesTheHistory(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	var records []ledger.Op
	for m := range history.Month(14) {
		for vm := 100; vm < 400; vm++ {
			key := (2026*12 + m).Key(history.Subject{Cluster: "hv", VM: "SQL" + strconv.Itoa(vm), Name: "MSSQLSERVER"})
			records = append(records, ledger.Op{Key: key, Value: []byte(`{"spans":[{"state":"up"}]}`)})
		}
	}
	records = append(records, ledger.Op{Key: history.HeadKey, Value: []byte("{}")})
	if err := s.file(s.commit(records...)); err != nil {
		t.Fatal(err)
	}
	s.move(ledgermove.ToEtcd)
	s.move(ledgermove.ToFile)
	if err := s.file(s.want(records)); err != nil {
		t.Error(err)
	}
}

// TestMove moves a ledger to etcd and back, and tries what must not happen.
func TestMove(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	s.moveRefused(ledgermove.ToEtcd, ostest.NoFile())
	records := []ledger.Op{s.record(incident.Acting), {Key: "watchdog", Value: []byte("1")}}
	if err := s.file(s.commit(records...)); err != nil {
		t.Fatal(err)
	}
	s.moveRefused(ledgermove.ToEtcd, "an action on")
	records[0] = s.record(incident.Waiting)
	err := s.file(func(file ledger.Store, epoch uint64) {
		s.commit(records...)(file, epoch)
		s.moveRefused(ledgermove.ToEtcd, "still locked")
	})
	if err != nil {
		t.Fatal(err)
	}

	s.move(ledgermove.ToEtcd)
	s.refused(s.file(s.want(nil)), "moved to etcd")
	err = s.etcd(func(remote ledger.Store, epoch uint64) {
		s.want(records)(remote, epoch)
		s.moveRefused(ledgermove.ToFile, "hv-a leads")
		records = append(records, ledger.Op{Key: "z", Value: []byte("later")})
		s.commit(records[2])(remote, epoch)
		if err := remote.(*etcd.Store).Deliver(t.Context(), []byte("alert")); err != nil {
			t.Error(err)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	s.moveRefused(ledgermove.ToFile, "1 notifications")
	err = s.etcd(func(remote ledger.Store, _ uint64) { s.takeAll(remote.(*etcd.Store)) })
	if err != nil {
		t.Fatal(err)
	}

	s.move(ledgermove.ToFile)
	s.refused(s.etcd(s.want(nil)), "moved to "+s.c.Path)
	if err := s.file(s.want(records)); err != nil {
		t.Error(err)
	}
	s.move(ledgermove.ToEtcd)
	if err := s.etcd(s.want(records)); err != nil {
		t.Error(err)
	}
}

// TestAMoveContinues repeats moves that ended after each of their steps, as in a power failure.
func TestAMoveContinues(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	records := []ledger.Op{s.record(incident.Waiting), {Key: "watchdog", Value: []byte("1")}}
	if err := s.file(s.commit(records...)); err != nil {
		t.Fatal(err)
	}
	moved := ledger.MovedPath(s.c.Path)
	rename := func(from, to string) {
		t.Helper()
		if err := os.Rename(from, to); err != nil {
			t.Fatal(err)
		}
	}

	s.move(ledgermove.ToEtcd)
	rename(moved, s.c.Path) // etcd has everything, and the file is still there
	s.move(ledgermove.ToEtcd)
	if err := s.etcd(s.want(records)); err != nil {
		t.Error(err)
	}

	// The file is complete, and etcd still has everything.
	file, err := ledger.OpenBolt(s.c.Path, ledger.Options{Moved: true})
	if err != nil {
		t.Fatal(err)
	}
	s.commit(records...)(file, 1)
	if err := file.Close(); err != nil {
		t.Fatal(err)
	}
	s.move(ledgermove.ToFile)
	if err := s.file(s.want(records)); err != nil {
		t.Error(err)
	}

	// Etcd is empty, and the file of the move to etcd is still there.
	if err := os.WriteFile(moved, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	s.move(ledgermove.ToFile)
	if err := s.file(s.want(records)); err != nil {
		t.Error(err)
	}
	s.move(ledgermove.ToEtcd)

	// A receiver has used etcd since the move, so that the old file must not replace its records.
	rename(moved, s.c.Path)
	if err := s.etcd(s.commit(ledger.Op{Key: "z", Value: []byte("later")})); err != nil {
		t.Fatal(err)
	}
	s.moveRefused(ledgermove.ToEtcd, "keep them")
}

// TestMoveAfterAnUpdate moves ledgers that earlier releases wrote. The destination has today's schema, and a copy of the source stays.
func TestMoveAfterAnUpdate(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	records := []ledger.Op{s.record(incident.Waiting)}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	has := func(schema int) func(ledger.Store, uint64) {
		return func(store ledger.Store, epoch uint64) {
			s.want(records)(store, epoch)
			if got, err := store.(ledger.Upgradable).StoredSchema(t.Context()); got != schema || err != nil {
				t.Errorf("StoredSchema() = %d, %v, want %d", got, err, schema)
			}
		}
	}
	fileOf := func(schema string) {
		db, err := bolt.Open(s.c.Path, 0o600, nil)
		must(err)
		err = db.Update(func(tx *bolt.Tx) error {
			return tx.Bucket([]byte("hypervigil")).Put([]byte("meta/schema"), []byte(schema))
		})
		must(errors.Join(err, db.Close()))
	}
	etcdOf3 := func(store ledger.Store, _ uint64) {
		_, err := store.(*etcd.Store).Client().Put(t.Context(), "/hypervigil/meta/schema", "3")
		must(err)
	}
	must(s.file(s.commit(records...)))
	fileOf("2")
	s.moveRefused(ledgermove.ToEtcd, "start the new receiver once without receiver.ledger.etcd")

	fileOf("3")
	must(s.etcd(etcdOf3))
	s.move(ledgermove.ToEtcd)
	must(s.etcd(has(ledger.Schema)))
	kept := fixture{t, config.Ledger{Path: ledger.MovedPath(s.c.Path), Etcd: &config.Etcd{Endpoints: s.c.Etcd.Endpoints, Prefix: "/hypervigil/schema3/"}}}
	must(kept.file(has(3)))

	must(s.etcd(etcdOf3))
	s.move(ledgermove.ToFile)
	must(s.file(has(ledger.Schema)))
	must(kept.etcd(has(3)))
}
