package leader_test

import (
	"context"
	"errors"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/hypervigil/hypervigil/internal/ledger"
	"github.com/hypervigil/hypervigil/internal/ledger/etcd"
	"github.com/hypervigil/hypervigil/internal/ledger/leader"
	"github.com/hypervigil/hypervigil/internal/test/support/etcdtest"
	"github.com/hypervigil/hypervigil/internal/test/support/quiet"
)

func open(t *testing.T, cluster []*etcdtest.Member, prefix string) *etcd.Store {
	t.Helper()
	e, err := etcd.Open(t.Context(), etcd.Options{Endpoints: etcdtest.URLs(cluster), Prefix: prefix})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := e.Close(); err != nil {
			t.Error(err)
		}
	})
	return e
}

func candidate(t *testing.T, e *etcd.Store, name string) *leader.Candidate {
	t.Helper()
	c, err := leader.New(leader.Options{Client: e.Client(), Election: e.Election(), Name: name, URL: "http://" + name})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// TestOneLeads elects two receivers one after the other. Only the one that leads can write.
func TestOneLeads(t *testing.T) {
	t.Parallel()
	e := open(t, etcdtest.Start(t, 1, "--unsafe-no-fsync"), "")
	a, b := candidate(t, e, "a"), candidate(t, e, "b")
	if l, err := a.Leader(t.Context()); l != (leader.Leader{}) || err != nil {
		t.Errorf("Leader() = %v, %v, want none", l, err)
	}
	first, err := a.Campaign(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	waiting, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if _, err := b.Campaign(waiting); err == nil {
		t.Fatal("two receivers lead")
	}
	if l, err := b.Leader(t.Context()); l.Name != "a" || l.URL != "http://a" || time.Since(l.Since) > time.Minute || err != nil {
		t.Errorf("Leader() = %v, %v, want a", l, err)
	}
	write := func(term *leader.Term, want bool) {
		t.Helper()
		if err := e.Commit(t.Context(), term.Epoch(), []ledger.Op{{Key: "k", Value: []byte("1")}}); (err == nil) != want {
			t.Errorf("Commit(epoch %d) = %v, want success: %t", term.Epoch(), err, want)
		}
	}
	write(first, true)
	if err := first.Resign(t.Context()); err != nil || first.Valid() {
		t.Errorf("Resign() = %v, and Valid() = %t, want no error and false", err, first.Valid())
	}
	second, err := b.Campaign(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	write(first, false)
	write(second, true)
	if second.Epoch() <= first.Epoch() || !second.Valid() {
		t.Errorf("the epochs are %d and %d, want the second greater", first.Epoch(), second.Epoch())
	}
	if err := second.Resign(t.Context()); err != nil {
		t.Error(err)
	}
}

// TestAnotherCanLead counts only the others.
func TestAnotherCanLead(t *testing.T) {
	t.Parallel()
	e := open(t, etcdtest.Start(t, 1, "--unsafe-no-fsync"), "")
	a := candidate(t, e, "a")
	term, err := a.Campaign(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if others, err := a.Others(t.Context()); others || err != nil {
		t.Errorf("Others() of the only receiver = %t, %v, want false", others, err)
	}
	led := make(chan error, 1)
	go func() {
		second, err := candidate(t, e, "b").Campaign(t.Context())
		if err == nil {
			err = second.Resign(t.Context())
		}
		led <- err
	}()
	for others := false; !others; {
		if others, err = a.Others(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(term.Resign(t.Context()), <-led); err != nil {
		t.Error(err)
	}
}

// TestTheLeaderStopsFirst ends etcd. The leader has to stop before the lease is over, and must not begin again.
func TestTheLeaderStopsFirst(t *testing.T) {
	quiet.Need(t)
	t.Parallel()
	cluster := etcdtest.Start(t, 1, "--unsafe-no-fsync")
	e := open(t, cluster, "")
	term, err := candidate(t, e, "a").Campaign(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	cluster[0].Kill()
	killed := time.Now()
	<-term.Lost()
	if took := time.Since(killed); took >= leader.DefaultLease {
		t.Errorf("the leader stopped after %s, and its lease is %s", took, leader.DefaultLease)
	}
	cluster[0].Run(t)
	if term.Valid() {
		t.Error("the term is valid again")
	}
	if err := term.Resign(t.Context()); err != nil {
		t.Logf("Resign() = %v", err) // etcd may not be back yet
	}
}

// TestADeletedKeyEndsTheTerm deletes the leader's key in the election, as an operator can. The lease lives on.
func TestADeletedKeyEndsTheTerm(t *testing.T) {
	t.Parallel()
	e := open(t, etcdtest.Start(t, 1, "--unsafe-no-fsync"), "")
	term, err := candidate(t, e, "a").Campaign(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := e.Client().Delete(t.Context(), e.Election(), clientv3.WithPrefix()); err != nil {
		t.Fatal(err)
	}
	select {
	case <-term.Lost():
	case <-time.After(3 * leader.DefaultLease):
		t.Error("the receiver still leads without its key")
	}
	if err := term.Resign(t.Context()); err != nil {
		t.Error(err)
	}
}
