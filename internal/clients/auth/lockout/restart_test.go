package lockout

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-kit/log"
)

// bootedGuest has a default and a named instance, which accepted the password before the guest restarted. The named one has a new port.
func bootedGuest(t *testing.T, g *Guard, d *directory) (login func(peer string) error) {
	t.Helper()
	before := map[string]string{"sql01:1433": "sql01:1433", "sql01:50002": "sql01:50001"}
	for _, peer := range before {
		if err := probe(t, g, d, peer, "right"); err != nil {
			t.Fatal(err)
		}
	}
	time.Sleep(10 * time.Minute)
	away := time.Now()
	return func(peer string) error {
		g.Restarted(peer, before[peer], away)
		before[peer] = peer
		try, err := g.Try(t.Context(), peer, "right")
		if err != nil {
			return err
		}
		if d.login("right") {
			try.Accepted()
			return nil
		}
		try.RefusedAtStart(errWrong)
		return errWrong
	}
}

// TestAGuestWithTwoInstancesBoots: both reject the right password until the guest reaches its domain. That held it back for 49 min.
func TestAGuestWithTwoInstancesBoots(t *testing.T) {
	t.Parallel()
	for _, order := range [][]string{{"sql01:1433", "sql01:50002"}, {"sql01:50002", "sql01:1433"}} {
		for _, others := range []bool{false, true} {
			for _, guard := range []func(Scope, log.Logger) *Guard{New, NewSparing} {
				synctest.Test(t, func(t *testing.T) {
					d, k := &directory{password: "right"}, guard(Domain, log.NewNopLogger())
					elsewhere := func() error { return probe(t, k, &directory{password: "right"}, "sql02:1433", "right") }
					if err := elsewhere(); err != nil {
						t.Fatal(err)
					}
					login := bootedGuest(t, k, d)
					d.password = "not checked yet"
					for _, peer := range order {
						if err := login(peer); !errors.Is(err, errWrong) {
							t.Fatalf("%s without its domain: %v, want the rejection", peer, err)
						}
						if others {
							if err := elsewhere(); err != nil {
								t.Errorf("another VM after the rejection by %s: %v", peer, err)
							}
						}
					}
					d.password = "right"
					time.Sleep(startupDelay)
					for _, peer := range order {
						if err := login(peer); err != nil {
							t.Errorf("%v, logins elsewhere %t: %s after a minute: %v", order, others, peer, err)
						}
					}
				})
			}
		}
	}
}

func TestAPasswordThatChangesDuringABootIsSentTwice(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d, k := &directory{password: "right"}, New(Domain, log.NewNopLogger())
		login := bootedGuest(t, k, d)
		d.password = "new"
		for began := time.Now(); time.Since(began) < holdTime; time.Sleep(5 * time.Second) {
			_, _ = login("sql01:1433"), login("sql01:50002")
		}
		if d.bad != maxRejections {
			t.Errorf("the domain counted %d wrong passwords, want %d", d.bad, maxRejections)
		}
	})
}

// TestALoginOfSQLServerAtANewPort: its database may not be recovered yet. Logins at the same time would use up the second try.
func TestALoginOfSQLServerAtANewPort(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		k := New(Machine, log.NewNopLogger())
		if err := probe(t, k, &directory{password: "right"}, "sql01:50001", "right"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		k.Restarted("sql01:50002", "sql01:50001", time.Now())
		first, err := k.Try(t.Context(), "sql01:50002", "right")
		if err != nil {
			t.Fatal(err)
		}
		time.AfterFunc(time.Millisecond, func() { first.Refused(errWrong) })
		_, err = k.Try(t.Context(), "sql01:50002", "right")
		if held, ok := errors.AsType[*Blocked](err); !ok || time.Until(held.Until) != secondTryDelay {
			t.Errorf("a login beside the first: %v, want that it waits for %s", err, secondTryDelay)
		}
	})
}

func TestPeersThatStartAreAskedOneAtATime(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d, k := &directory{password: "right"}, New(Domain, log.NewNopLogger())
		for _, peer := range []string{"SQL01", "SQL02", "SQL03"} {
			if err := probe(t, k, d, peer, "right"); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Minute)
		k.Restarted("SQL01", "SQL01", time.Now())
		k.Restarted("SQL02", "SQL02", time.Now())
		first, err := k.Try(t.Context(), "SQL01", "right")
		if err != nil {
			t.Fatal(err)
		}
		defer first.Done()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := k.Try(ctx, "SQL03", "right"); err != nil {
			t.Errorf("a peer that did not restart: %v, want no wait", err)
		}
		_, err = k.Try(ctx, "SQL02", "right")
		if held, ok := errors.AsType[*Blocked](err); !ok || held.Waited != "SQL01" {
			t.Errorf("a second peer that starts: %v, want that it waits for SQL01", err)
		}
	})
}

// TestABootAfterAPowerFailure: Hypervigil has restarted too, and only recalls that the domain accepted the password.
func TestABootAfterAPowerFailure(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		k := NewSparing(Domain, log.NewNopLogger())
		k.Recall(Memory{Accepted: true, AcceptedAt: time.Now().Add(-time.Hour)})
		try, err := k.Try(t.Context(), "SQL01", "right")
		if err != nil {
			t.Fatal(err)
		}
		try.RefusedAtStart(errWrong)
		time.Sleep(startupDelay)
		if err := k.Check("SQL01", "right"); err != nil {
			t.Errorf("after a minute: %v, want a second try", err)
		}
	})
}

// TestACrashAfterABootKeepsTheSecondTry: SQL Server rejects the right password at its start, and is then down for some minutes.
func TestACrashAfterABootKeepsTheSecondTry(t *testing.T) {
	t.Parallel()
	const down = 5 * time.Minute
	for scope, want := range map[Scope]time.Duration{Domain: down, Machine: rejectionExpiry} {
		synctest.Test(t, func(t *testing.T) {
			d := &directory{password: "right"}
			login := bootedGuest(t, NewSparing(scope, log.NewNopLogger()), d)
			d.password = "not checked yet"
			if err := login("sql01:1433"); !errors.Is(err, errWrong) {
				t.Fatalf("%v: the first login: %v, want the rejection", scope, err)
			}
			rejected := time.Now()
			d.password = "right"
			time.Sleep(down)
			for login("sql01:1433") != nil {
				time.Sleep(time.Second)
			}
			if took := time.Since(rejected); took != want {
				t.Errorf("%v: accepted after %s, want %s", scope, took, want)
			}
		})
	}
}

// TestTwoLateSecondTriesLockNoAccount: the password has changed, and each program reaches the peer again at another time.
func TestTwoLateSecondTriesLockNoAccount(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	for _, scope := range []Scope{Machine, Domain} {
		for exporterBack := 1; exporterBack < 55; exporterBack += 2 {
			for receiverBack := 1; receiverBack < 55; receiverBack += 2 {
				synctest.Test(t, func(t *testing.T) {
					d := &directory{password: "right"}
					exporter := bootedGuest(t, New(scope, log.NewNopLogger()), d)
					receiver := bootedGuest(t, NewSparing(scope, log.NewNopLogger()), d)
					d.password = "new"
					for minute := range 3 * 60 {
						if minute == 0 || minute >= exporterBack {
							_ = exporter("sql01:1433")
						}
						if minute == 0 || minute >= receiverBack {
							_ = receiver("sql01:1433")
						}
						time.Sleep(time.Minute)
					}
					if d.locked {
						t.Errorf("%v: back after %d and %d min: the account is locked", scope, exporterBack, receiverBack)
					}
				})
			}
		}
	}
}

func TestOnlyTheFirstRejectionIsBlamedOnTheStart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d := &directory{password: "right"}
		g := New(Domain, log.NewNopLogger())
		login := bootedGuest(t, g, d)
		d.password = "new"
		for _, want := range []bool{true, false} {
			_ = login("sql01:1433")
			if hold := g.Hold(); len(hold.Peers) != 1 || hold.Starting != want {
				t.Errorf("%+v, want one peer and Starting %t", hold, want)
			}
			time.Sleep(startupDelay)
		}
	})
}
