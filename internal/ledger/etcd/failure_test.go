package etcd_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/hypervigil/hypervigil/internal/ledger"
	"github.com/hypervigil/hypervigil/internal/ledger/etcd"
	"github.com/hypervigil/hypervigil/internal/ledger/ledgertest"
	"github.com/hypervigil/hypervigil/internal/test/support/etcdtest"
	"github.com/hypervigil/hypervigil/internal/test/support/quiet"
	"github.com/hypervigil/hypervigil/internal/test/support/servetest"
)

// network is a KV that loses requests or answers, as a broken connection does.
type network struct {
	clientv3.KV
	mu sync.Mutex
	// lose decides about each transaction; late ones are sent by deliver.
	lose func() loss
	late []clientv3.Op
}

type loss int

const (
	nothing loss = iota
	answer
	request // it arrives late
)

func (n *network) Do(ctx context.Context, op clientv3.Op) (clientv3.OpResponse, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	what := n.lose()
	if what == request {
		n.late = append(n.late, op)
		return clientv3.OpResponse{}, status.Error(codes.Unavailable, "connection lost")
	}
	resp, err := n.KV.Do(ctx, op)
	if what == answer {
		return clientv3.OpResponse{}, status.Error(codes.Unavailable, "connection lost")
	}
	return resp, err
}

// deliver sends what was late.
func (n *network) deliver(t *testing.T) {
	t.Helper()
	for _, op := range n.late {
		if _, err := n.KV.Do(t.Context(), op); err != nil {
			t.Error(err)
		}
	}
}

// TestEtcdKnowsWhatWasWritten loses answers and delays requests.
func TestEtcdKnowsWhatWasWritten(t *testing.T) {
	t.Parallel()
	o := etcd.Options{Endpoints: etcdtest.URLs(etcdtest.Start(t, 1, "--unsafe-no-fsync")), Deadline: 3 * time.Second}
	e := openEtcd(t, o)
	term := lead(t, e)
	n := &network{KV: e.Client().KV}
	e.Client().KV = n
	write := func(value string) error {
		return e.Commit(t.Context(), term.Epoch(), []ledger.Op{ledgertest.Put("k", value)})
	}

	lost := 2
	n.lose = func() loss {
		if lost--; lost >= 0 {
			return answer
		}
		return nothing
	}
	if err := write("1"); err != nil {
		t.Errorf("Commit() whose first answers are lost = %v, want no error", err)
	}
	ledgertest.Check(t, e, map[string]string{"k": "1"})

	n.lose = func() loss { return request }
	err := write("2")
	if _, unknown := errors.AsType[*ledger.UnknownError](err); !unknown {
		t.Errorf("Commit() without any answer = %v, want an UnknownError", err)
	}
	n.lose = func() loss { return nothing }
	if err := write("3"); err != nil {
		t.Fatal(err)
	}
	n.deliver(t)
	ledgertest.Check(t, e, map[string]string{"k": "3"}) // and not 2 again
	if err := term.Resign(t.Context()); err != nil {
		t.Error(err)
	}
}

// TestEtcdWithoutQuorum stops two of three members and continues them.
func TestEtcdWithoutQuorum(t *testing.T) {
	quiet.Need(t) // a commit must keep its deadline
	t.Parallel()
	cluster := etcdtest.Start(t, 3, "--unsafe-no-fsync")
	const deadline = 3 * time.Second
	e := openEtcd(t, etcd.Options{Endpoints: etcdtest.URLs(cluster), Deadline: deadline})
	term := lead(t, e)
	write := func(value string) error {
		return e.Commit(t.Context(), term.Epoch(), []ledger.Op{ledgertest.Put("k", value)})
	}
	if err := write("1"); err != nil {
		t.Fatal(err)
	}
	cluster[0].Kill()
	if err := write("2"); err != nil {
		t.Errorf("Commit() with two of three members = %v, want no error", err)
	}
	cluster[1].Kill()
	stop := servetest.Stopwatch()
	err := write("3")
	if took := stop(); err == nil || !strings.Contains(err.Error(), "quorum") || took > deadline+time.Second {
		t.Errorf("Commit() without quorum = %v after %s, want an error that says so within %s", err, took, deadline)
	}
	if err := e.Deliver(t.Context(), []byte("alert")); err == nil {
		t.Error("Deliver() without quorum succeeded")
	}
	select {
	case <-term.Lost():
	case <-time.After(10 * time.Second):
		t.Error("the term is not lost without quorum")
	}
	if term.Valid() {
		t.Error("the term is valid without quorum")
	}
	cluster[0].Run(t)
	if err := term.Resign(t.Context()); err != nil {
		t.Errorf("Resign() with two members again = %v, want no error", err)
	}
	again := lead(t, e)
	if err := write("4"); !errors.Is(err, ledger.ErrFenced) {
		t.Errorf("Commit() of the earlier term = %v, want ErrFenced", err)
	}
	if err := e.Commit(t.Context(), again.Epoch(), []ledger.Op{ledgertest.Put("k", "5")}); err != nil {
		t.Errorf("Commit() with two members again = %v, want no error", err)
	}
	ledgertest.Check(t, e, map[string]string{"k": "5"})
	if err := again.Resign(t.Context()); err != nil {
		t.Error(err)
	}
}

// TestEtcdIsFull writes until etcd's quota is reached.
func TestEtcdIsFull(t *testing.T) {
	t.Parallel()
	e := openEtcd(t, etcd.Options{Endpoints: etcdtest.URLs(etcdtest.Start(t, 1, "--unsafe-no-fsync", "--quota-backend-bytes=4000000"))})
	term := lead(t, e)
	random := rand.NewChaCha8([32]byte{})
	for range 20 {
		value := make([]byte, 1<<20)
		_, _ = random.Read(value) // it never fails
		err := e.Commit(t.Context(), term.Epoch(), []ledger.Op{{Key: "k", Value: value}})
		if err == nil {
			continue
		}
		if _, unknown := errors.AsType[*ledger.UnknownError](err); unknown || !strings.Contains(err.Error(), "etcdctl alarm disarm") {
			t.Errorf("Commit() to a full etcd = %v, want an error that says what to do", err)
		}
		return
	}
	t.Error("20 MB fit into a quota of 4 MB")
}

// TestEtcdStagesAllOrNothing ends the connection of the leader after each request of a large batch. The next leader has to find the
// whole batch, or the records of before.
func TestEtcdStagesAllOrNothing(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("writes 60 MB")
	}
	cluster := etcdtest.Start(t, 1, "--unsafe-no-fsync")
	before, after := map[string]string{}, map[string]string{}
	var first, second []ledger.Op
	random := rand.NewChaCha8([32]byte{})
	for i := range 150 { // 3 MB, for which three transactions are needed
		key := ledger.Key("k", fmt.Sprint(i))
		before[key] = "1"
		first = append(first, ledgertest.Put(key, "1"))
		op := ledger.Op{Key: key}
		if i%3 > 0 {
			op.Value = make([]byte, 30<<10)
			_, _ = random.Read(op.Value) // it never fails
			after[key] = string(op.Value[:8])
		}
		second = append(second, op)
	}
	results := map[bool]int{}
	for requests := range 10 {
		o := etcd.Options{Endpoints: etcdtest.URLs(cluster), Prefix: fmt.Sprint("/", requests)}
		e := openEtcd(t, o)
		term := lead(t, e)
		if err := e.Commit(t.Context(), term.Epoch(), first); err != nil {
			t.Fatal(err)
		}
		left := requests
		ctx, cancel := context.WithCancel(t.Context())
		e.Client().KV = &network{KV: e.Client().KV, lose: func() loss {
			if left--; left >= 0 {
				return nothing
			}
			cancel()
			return request
		}}
		err := e.Commit(ctx, term.Epoch(), second)
		cancel()
		_, unknown := errors.AsType[*ledger.UnknownError](err)
		written := !unknown && err == nil
		results[written]++
		want := before
		if written {
			want = after
		}
		next := openEtcd(t, o)
		got := map[string]string{}
		err = next.List(t.Context(), "", func(key string, value []byte) error { got[key] = string(value[:min(8, len(value))]); return nil })
		if diff := cmp.Diff(want, got); err != nil || diff != "" {
			t.Errorf("records after %d requests, %v (-want +got):\n%s", requests, err, diff)
		}
		if err := term.Resign(t.Context()); err != nil {
			t.Error(err)
		}
		second := lead(t, next)
		if err := next.Commit(t.Context(), second.Epoch(), []ledger.Op{ledgertest.Put("next", "1")}); err != nil {
			t.Errorf("Commit() of the next leader = %v, want no error", err)
		}
		if err := second.Resign(t.Context()); err != nil {
			t.Error(err)
		}
	}
	if results[true] == 0 || results[false] == 0 {
		t.Errorf("%d batches were written and %d were not, want some of both", results[true], results[false])
	}
}
