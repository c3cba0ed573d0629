package lockout

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-kit/log"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var errWrong = errors.New("HTTP 401")

// directory is an account with a lockout policy as in MS-SAMR 3.1.5.14.6.
type directory struct {
	password string
	bad      int
	at       time.Time
	tries    int
	locked   bool
}

// login tries a password.
func (d *directory) login(password string) bool {
	d.tries++
	if password == d.password && !d.locked {
		d.bad = 0
		return true
	}
	if time.Since(d.at) > 15*time.Minute {
		d.bad = 0
	}
	d.bad++
	d.at = time.Now()
	d.locked = d.locked || d.bad >= 5
	return false
}

// probe asks one peer as a probe does.
func probe(t *testing.T, g *Guard, d *directory, peer, secret string) error {
	t.Helper()
	try, err := g.Try(t.Context(), peer, secret)
	if err != nil {
		return err
	}
	if d.login(secret) {
		try.Accepted()
		return nil
	}
	try.Refused(errWrong)
	return errWrong
}

// TestAWrongPasswordNeverLocksTheAccount, whenever the two programs start and one of them restarts.
func TestAWrongPasswordNeverLocksTheAccount(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	const step = time.Minute // between two probes
	for began := range 20 {  // minutes after a slot
		for offset := 0; offset < 40; offset += 3 {
			for again := offset; again < offset+40; again += 3 {
				synctest.Test(t, func(t *testing.T) {
					time.Sleep(time.Duration(began) * time.Minute)
					d := &directory{password: "right"}
					exporter, receiver := New(Machine, log.NewNopLogger()), New(Machine, log.NewNopLogger())
					for minute := range 6 * 60 {
						if err := probe(t, exporter, d, "SQL01", "wrong"); !errors.Is(err, errWrong) {
							t.Fatalf("a rejected password is answered with %v, not with the server's answer", err)
						}
						if minute == again {
							receiver = New(Machine, log.NewNopLogger())
						}
						if minute >= offset {
							_ = probe(t, receiver, d, "SQL01", "wrong")
						}
						time.Sleep(step)
					}
					if d.locked || d.tries < 15 || d.tries > 18 {
						t.Errorf("start at minute %d, the other one %d min later and again after %d min: locked %v after %d tries in six hours", began,
							offset, again, d.locked, d.tries)
					}
				})
			}
		}
	}
}

// TestThreeProgramsNeverLockTheAccount: exporter and receiver run all the time, and an administrator runs preflight again and again. None
// of them knows of the others, and each asks all nodes. Whenever they start, the domain counts four wrong passwords at most.
func TestThreeProgramsNeverLockTheAccount(t *testing.T) {
	t.Parallel()
	for receiverAt := 0; receiverAt < 50; receiverAt += 5 {
		for preflightAt := 0; preflightAt < 50; preflightAt += 5 {
			synctest.Test(t, func(t *testing.T) {
				d := &directory{password: "right"}
				exporter, receiver := New(Domain, log.NewNopLogger()), NewSparing(Domain, log.NewNopLogger())
				preflight := NewSparing(Domain, log.NewNopLogger()) // each run recalls the one before
				maximum := 0
				for minute := range 4 * 60 {
					for node := range 3 {
						peer := fmt.Sprint("HV", node)
						_ = probe(t, exporter, d, peer, "wrong")
						if minute >= receiverAt {
							_ = probe(t, receiver, d, peer, "wrong")
						}
					}
					if minute >= preflightAt && (minute-preflightAt)%10 == 0 {
						for node := range 3 {
							_ = probe(t, preflight, d, fmt.Sprint("HV", node), "wrong")
						}
					}
					maximum = max(maximum, d.bad)
					time.Sleep(time.Minute)
				}
				if maximum > 4 {
					t.Errorf("receiver from minute %d, preflight from minute %d: the domain counted %d wrong passwords", receiverAt, preflightAt, maximum)
				}
			})
		}
	}
}

// TestAnAcceptedPasswordIsRemembered: a receiver that starts while one node has lost its domain still asks the others.
func TestAnAcceptedPasswordIsRemembered(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		good, faulty := &directory{password: "right"}, &directory{}
		before, saved := NewSparing(Domain, log.NewNopLogger()), time.Now()
		before.Saved(saved)
		if err := probe(t, before, good, "HV1", "right"); err != nil {
			t.Fatal(err)
		}
		known, ok := before.Known()
		if !ok {
			t.Fatal("the accepted password is not remembered")
		}
		for password, want := range map[string]bool{"right": true, "another": false} {
			after := NewSparing(Domain, log.NewNopLogger())
			after.Recall(known)
			if password == "right" {
				after.Saved(saved)
			} else {
				after.Saved(saved.Add(-time.Hour)) // an older file, moved to its place
			}
			good.password = password
			if probe(t, after, faulty, "HV2", password) == nil {
				t.Fatal("a node without its domain accepts the password")
			}
			time.Sleep(secondTryDelay)
			if accepted := probe(t, after, good, "HV1", password) == nil; accepted != want {
				t.Errorf("%s password: HV1 was asked: %v, want %v", password, accepted, want)
			}
		}
	})
}

func TestCorrectedPasswordIsUsed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d := &directory{password: "new"}
		k := New(Machine, log.NewNopLogger())
		for range 2 {
			if probe(t, k, d, "SQL01", "old") == nil || d.tries != 1 {
				t.Fatalf("the old password was tried %d times", d.tries)
			}
		}
		if err := probe(t, k, d, "SQL01", "new"); err != nil { // the file changed
			t.Errorf("a new password is blocked: %v", err)
		}
		d.password = "other"
		if err := probe(t, k, d, "SQL01", "new"); err == nil {
			t.Fatal("a wrong password was accepted")
		}
		d.password = "new" // the server accepts it again
		began := time.Now()
		for probe(t, k, d, "SQL01", "new") != nil {
			time.Sleep(time.Second)
		}
		if took := time.Since(began); took > holdTime {
			t.Errorf("the server's recovery was noticed only after %s", took)
		}
	})
}

func TestWhoWasRefusedByOneMachineGoesOnWithTheOthers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		good, faulty := &directory{password: "right"}, &directory{}
		for _, scope := range []Scope{Machine, Domain} {
			k := New(scope, log.NewNopLogger())
			if err := probe(t, k, good, "HV1", "right"); err != nil {
				t.Fatal(err)
			}
			for range 120 { // two peers have lost their domain
				if probe(t, k, faulty, "HV2", "right") == nil || probe(t, k, faulty, "HV3", "right") == nil {
					t.Fatal("a peer without its domain accepts the password")
				}
				if err := probe(t, k, good, "HV1", "right"); err != nil {
					t.Errorf("%v: the healthy peer is not asked any more: %v", scope, err)
				}
				time.Sleep(30 * time.Second)
			}
			if err := probe(t, k, good, "HV4", "right"); err != nil {
				t.Errorf("%v: the other peers are not asked any more: %v", scope, err)
			}
		}
	})
}

func TestADomainsAccountIsHeldBackEverywhere(t *testing.T) {
	t.Parallel()
	for name, authenticated := range map[string]bool{"never accepted": false, "changed in the domain": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				d := &directory{password: "new"}
				k := New(Domain, log.NewNopLogger())
				if authenticated {
					d.password = "old"
					if err := probe(t, k, d, "HV0", "old"); err != nil {
						t.Fatal(err)
					}
					d.password, d.tries = "new", 0
				}
				for range 2 * 60 {
					for n := range 64 {
						if err := probe(t, k, d, fmt.Sprintf("HV%d", n), "old"); !errors.Is(err, errWrong) {
							t.Fatalf("got %v", err)
						}
					}
					time.Sleep(time.Minute)
				}
				if d.locked {
					t.Errorf("64 peers locked the account, after %d tries", d.tries)
				}
				if err := probe(t, k, d, "HV7", "new"); err != nil {
					t.Errorf("the new password is blocked: %v", err)
				}
			})
		})
	}
	synctest.Test(t, func(t *testing.T) {
		// Local accounts with the same name are separate accounts.
		k := New(Machine, log.NewNopLogger())
		for n := range 64 {
			d := &directory{}
			_ = probe(t, k, d, fmt.Sprintf("HV%d", n), "wrong")
			if d.tries != 1 {
				t.Fatalf("peer %d was tried %d times", n, d.tries)
			}
		}
	})
}

func TestManyWhoBeginTogetherTryOnce(t *testing.T) {
	t.Parallel()
	for _, scope := range []Scope{Machine, Domain} {
		synctest.Test(t, func(t *testing.T) {
			k := New(scope, log.NewNopLogger())
			var mu sync.Mutex
			var work sync.WaitGroup
			tries := 0
			for range 8 {
				work.Go(func() {
					try, err := k.Try(t.Context(), "SQL01", "wrong")
					if err != nil {
						return
					}
					mu.Lock()
					tries++
					mu.Unlock()
					time.Sleep(20 * time.Millisecond)
					try.Refused(errWrong)
				})
			}
			work.Wait()
			if tries != 1 {
				t.Errorf("%v: %d tries before the first answer", scope, tries)
			}
		})
	}
}

func TestASilentServerHoldsNobodyBack(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		k := New(Machine, log.NewNopLogger())
		hung, err := k.Try(t.Context(), "SQL01", "right")
		if err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		other, err := k.Try(t.Context(), "SQL01", "right")
		if took := time.Since(began); err != nil || took != timeout {
			t.Errorf("another login waited %s: %v", took, err)
		}
		hung.Done()
		other.Accepted()
		other.Refused(errWrong) // too late: only the first result counts
		began = time.Now()
		if _, err := k.Try(t.Context(), "SQL01", "right"); err != nil || time.Since(began) != 0 {
			t.Errorf("an accepted password waits %s: %v", time.Since(began), err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), timeout/2)
		defer cancel()
		if _, err := k.Try(ctx, "SQL02", "right"); err != nil {
			t.Fatal(err)
		}
		var held *Blocked
		if _, err := k.Try(ctx, "SQL02", "right"); !errors.As(err, &held) || !errors.Is(err, errPending) {
			t.Errorf("the caller whose time ended got %v", err)
		} else if held.Waited != "SQL02" {
			t.Errorf("the caller whose time ended waited for %q, want SQL02", held.Waited)
		}
	})
}

func TestAnOutcomeOfAnEarlierSecretDoesNotCount(t *testing.T) {
	t.Parallel()
	k := New(Domain, log.NewNopLogger())
	old, err := k.Try(t.Context(), "HV1", "old")
	if err != nil {
		t.Fatal(err)
	}
	next, err := k.Try(t.Context(), "HV1", "new")
	if err != nil {
		t.Fatal(err)
	}
	old.Refused(errWrong)
	next.Done()
	if _, err := k.Try(t.Context(), "HV1", "new"); err != nil {
		t.Errorf("the new password is blocked because of the old one: %v", err)
	}
}

func TestNoKeeperHoldsNothing(t *testing.T) {
	t.Parallel()
	var k *Guard
	for range 3 {
		try, err := k.Try(t.Context(), "HV1", "wrong")
		if err != nil {
			t.Fatal(err)
		}
		try.Refused(errWrong)
	}
}

func TestTextHasReasonAndTime(t *testing.T) {
	t.Parallel()
	at := time.Date(2026, 3, 1, 12, 39, 30, 0, time.UTC)
	h := &Blocked{Err: errWrong, Until: at}
	for _, want := range []string{"HTTP 401", "2026-03-01T12:39:30Z", "unless the password changes"} {
		if !strings.Contains(h.Error(), want) {
			t.Errorf("%q lacks %q", h.Error(), want)
		}
	}
}

// TestASecretThatWorkedAMomentAgoIsTriedAgainAtOnce, because a single rejection can be a temporary fault.
func TestASecretThatWorkedAMomentAgoIsTriedAgainAtOnce(t *testing.T) {
	t.Parallel()
	for _, scope := range []Scope{Machine, Domain} {
		synctest.Test(t, func(t *testing.T) {
			d := &directory{password: "right"}
			k := New(scope, log.NewNopLogger())
			if err := probe(t, k, d, "SQL01", "right"); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute)
			d.password = "for a moment another"
			if probe(t, k, d, "SQL01", "right") == nil {
				t.Fatal("a wrong password was accepted")
			}
			d.password = "right"
			began := time.Now()
			for probe(t, k, d, "SQL01", "right") != nil {
				time.Sleep(time.Second)
			}
			if took := time.Since(began); took > secondTryDelay {
				t.Errorf("%v: accepted again after %s, want %s", scope, took, secondTryDelay)
			}
		})
	}
}

// TestAPasswordThatWasChangedNeverLocksTheAccount: both programs used it a moment before the change, which happens at any
// minute of the hour.
func TestAPasswordThatWasChangedNeverLocksTheAccount(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	for _, scope := range []Scope{Machine, Domain} {
		servers := map[Scope]int{Machine: 1, Domain: 12}[scope]
		for minute := range 60 {
			synctest.Test(t, func(t *testing.T) {
				d := &directory{password: "old"}
				exporter, receiver := New(scope, log.NewNopLogger()), New(scope, log.NewNopLogger())
				for second := range 4 * 3600 {
					if second == minute*60+70 {
						d.password = "new"
					}
					for server := range servers {
						if second%15 == server {
							_ = probe(t, exporter, d, fmt.Sprint("SQL", server), "old")
						}
						if second%60 == 40+server {
							_ = probe(t, receiver, d, fmt.Sprint("SQL", server), "old")
						}
					}
					time.Sleep(time.Second)
				}
				if d.locked {
					t.Errorf("%v: changed at minute %d, the account is locked", scope, minute)
				}
			})
		}
	}
}

// TestALateSecondTryNeverLocksTheAccount: one of the two programs sends nothing for some minutes after its first rejection.
func TestALateSecondTryNeverLocksTheAccount(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	for _, scope := range []Scope{Machine, Domain} {
		for pause := range 30 { // minutes
			for minute := range 20 {
				synctest.Test(t, func(t *testing.T) {
					d := &directory{password: "old"}
					exporter, receiver := New(scope, log.NewNopLogger()), New(scope, log.NewNopLogger())
					changed := minute*60 + 70
					for second := 0; second < 2*3600; second += 10 {
						if second >= changed {
							d.password = "new"
						}
						_ = probe(t, exporter, d, "SQL01", "old")
						if second < changed+10 || second > changed+pause*60 {
							_ = probe(t, receiver, d, "SQL01", "old")
						}
						time.Sleep(10 * time.Second)
					}
					if d.locked {
						t.Errorf("%v: changed at minute %d, silent for %d min: the account is locked", scope, minute, pause)
					}
				})
			}
		}
	}
}

// TestTwoFaultyMachinesOfThree: the healthy third peer is asked nearly always.
func TestTwoFaultyMachinesOfThree(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		good, faulty := &directory{password: "right"}, &directory{}
		k := New(Domain, log.NewNopLogger())
		unseen, all := 0, 0
		for second := range 4 * 3600 {
			switch second % 15 {
			case 0:
				if all++; probe(t, k, good, "SQL03", "right") != nil {
					unseen++
				}
			case 4:
				_ = probe(t, k, faulty, "SQL01", "right")
			case 5:
				_ = probe(t, k, faulty, "SQL02", "right")
			}
			time.Sleep(time.Second)
		}
		if unseen*20 > all {
			t.Errorf("%d of %d probes of the healthy peer were blocked", unseen, all)
		}
	})
}

// TestARefusalAtAStart: a peer that has just started rejects the right password until it reaches its domain. One more try is
// allowed after a minute. A password that changes during a restart, at any minute of the hour, does not lock its account.
func TestARefusalAtAStart(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	probeAtStart := func(t *testing.T, g *Guard, d *directory, secret string) error {
		try, err := g.Try(t.Context(), "SQL01", secret)
		if err != nil {
			return err
		}
		if d.login(secret) {
			try.Accepted()
			return nil
		}
		try.RefusedAtStart(errWrong)
		return errWrong
	}
	synctest.Test(t, func(t *testing.T) {
		d, k := &directory{password: "right"}, New(Domain, log.NewNopLogger())
		if err := probe(t, k, d, "SQL01", "right"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Minute) // it restarts
		d.password = "not checked yet"
		if probeAtStart(t, k, d, "right") == nil {
			t.Fatal("a peer without its domain accepted a password")
		}
		d.password = "right"
		began := time.Now()
		for probeAtStart(t, k, d, "right") != nil {
			time.Sleep(time.Second)
		}
		if took := time.Since(began); took > startupDelay {
			t.Errorf("accepted again after %s, want %s", took, startupDelay)
		}
	})
	for minute := range 60 {
		synctest.Test(t, func(t *testing.T) {
			d := &directory{password: "old"}
			exporter, receiver := New(Domain, log.NewNopLogger()), New(Domain, log.NewNopLogger())
			back := 60 + minute*60 + 300 // seconds; the peer is down for five minutes before
			for second := range 3 * 3600 {
				login := probe
				switch {
				case second >= back-300 && second < back:
					d.password = "new"
					time.Sleep(time.Second)
					continue
				case second >= back && second < back+120:
					login = func(t *testing.T, g *Guard, d *directory, _, secret string) error {
						return probeAtStart(t, g, d, secret)
					}
				}
				if second%15 == 0 {
					_ = login(t, exporter, d, "SQL01", "old")
				}
				if second%60 == 40 {
					_ = login(t, receiver, d, "SQL01", "old")
				}
				time.Sleep(time.Second)
			}
			if d.locked {
				t.Errorf("changed in a restart at minute %d: the account is locked", minute)
			}
		})
	}
}

// TestForgedRejectionBlocksOneServer: over HTTP, an attacker can pretend that a server rejects the password. If it was accepted before, it
// is still used for other servers, and after a minute for this one. Otherwise it may really be wrong, and the rejection counts.
func TestForgedRejectionBlocksOneServer(t *testing.T) {
	t.Parallel()
	for _, accepted := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			k := New(Domain, log.NewNopLogger())
			try := func(peer string) *Try {
				one, err := k.Try(t.Context(), peer, "secret")
				if err != nil && !errors.Is(err, errWrong) {
					t.Fatal(err)
				}
				return one
			}
			if accepted {
				try("HV1").Accepted()
			}
			shown := 0
			for range 60 { // two peers are asked each minute for an hour
				for _, peer := range []string{"HV2", "HV3"} {
					if one := try(peer); one != nil {
						shown++
						one.Doubted(errWrong)
					}
				}
				if accepted && try("HV1") == nil {
					t.Fatal("a forged rejection blocks the account at another peer")
				}
				time.Sleep(time.Minute)
			}
			if accepted && shown != 120 || !accepted && shown > 4 {
				t.Errorf("accepted before: %v; the password was sent %d times in an hour", accepted, shown)
			}
		})
	}
}

// slowly logs in at a peer whose domain answers after delay, as the clients do: the domain counts at once, and a first try gets its answer
// even if the caller has left.
func slowly(ctx context.Context, g *Guard, d *directory, mu *sync.Mutex, peer, secret string, delay time.Duration) error {
	try, err := g.Try(ctx, peer, secret)
	if err != nil {
		return err
	}
	mu.Lock()
	right := d.login(secret)
	mu.Unlock()
	answered := make(chan struct{})
	go func() {
		defer close(answered)
		limit := AnswerTimeout
		if deadline, ok := ctx.Deadline(); ok && !try.First() {
			limit = time.Until(deadline)
		}
		time.Sleep(min(delay, limit))
		switch {
		case delay > limit:
			try.Unanswered(context.DeadlineExceeded)
		case right:
			try.Accepted()
		default:
			try.Refused(errWrong)
		}
	}()
	select {
	case <-answered:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// TestASlowDomainLocksNoAccount: the domain counts a wrong password at once, but its answer takes longer than the logins, or never arrives.
func TestASlowDomainLocksNoAccount(t *testing.T) {
	t.Parallel()
	for _, delay := range []time.Duration{time.Second, 3 * time.Second, 20 * time.Second, time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			d := &directory{password: "right"}
			var mu sync.Mutex
			var probes sync.WaitGroup
			maximum := 0
			programs := []*Guard{New(Domain, log.NewNopLogger()), NewSparing(Domain, log.NewNopLogger()), NewSparing(Domain, log.NewNopLogger())}
			for range 2 * 60 * 4 { // two hours
				for _, k := range programs {
					for node := range 3 {
						probes.Go(func() {
							ctx, cancel := context.WithTimeout(t.Context(), 2500*time.Millisecond)
							defer cancel()
							_ = slowly(ctx, k, d, &mu, fmt.Sprint("HV", node), "wrong", delay)
						})
					}
				}
				time.Sleep(15 * time.Second)
				mu.Lock()
				maximum = max(maximum, d.bad)
				mu.Unlock()
			}
			probes.Wait()
			time.Sleep(AnswerTimeout)
			if maximum > 4 {
				t.Errorf("answers after %s: the domain counted %d wrong passwords", delay, maximum)
			}
		})
	}
}

// TestASlowDomainAcceptsTheRightPassword, although its first answer arrives after the caller has left.
func TestASlowDomainAcceptsTheRightPassword(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d, k := &directory{password: "right"}, NewSparing(Domain, log.NewNopLogger())
		var mu sync.Mutex
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := slowly(ctx, k, d, &mu, "HV1", "right", 5*time.Second); err == nil {
			t.Fatal("the first login did not take longer than its caller")
		}
		if err := slowly(t.Context(), k, d, &mu, "HV2", "right", 0); err != nil {
			t.Errorf("the account is held back: %v", err)
		}
	})
}

// TestAHungServerIsNotAskedFirstAgain: it got the right password and does not answer. The exporter then tries another server, and
// everything works again.
func TestAHungServerIsNotAskedFirstAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		k := New(Domain, log.NewNopLogger())
		try, err := k.Try(t.Context(), "HV1", "right")
		if err != nil {
			t.Fatal(err)
		}
		try.Unanswered(errors.New("timeout"))
		var held *Blocked
		_, err = k.Try(t.Context(), "HV1", "right")
		const says = "HV1 did not answer the login; the password may be wrong"
		if !errors.As(err, &held) || !errors.Is(err, ErrUnanswered) || !strings.Contains(err.Error(), says) {
			t.Errorf("the server that does not answer is asked again: %v", err)
		}
		if try, err = k.Try(t.Context(), "HV2", "right"); err != nil {
			t.Fatalf("no other server is asked: %v", err)
		}
		try.Accepted()
		time.Sleep(startupDelay)
		for _, peer := range []string{"HV1", "HV3"} {
			if err := k.Check(peer, "right"); err != nil {
				t.Errorf("the right password is held back: %v", err)
			}
		}
	})
}

// TestOnlyAFirstLoginNeedsItsAnswer: a server that hangs does not hold back a password that was accepted before, nor that of a single
// machine.
func TestOnlyAFirstLoginNeedsItsAnswer(t *testing.T) {
	t.Parallel()
	accepted := NewSparing(Domain, log.NewNopLogger())
	if err := probe(t, accepted, &directory{password: "right"}, "HV1", "right"); err != nil {
		t.Fatal(err)
	}
	memory, ok := accepted.Known()
	if !ok {
		t.Fatal("the accepted password is not remembered")
	}
	recalling := NewSparing(Domain, log.NewNopLogger())
	recalling.Recall(memory)
	for name, k := range map[string]*Guard{
		"accepted": accepted, "accepted in an earlier run": recalling, "of one machine": NewSparing(Machine, log.NewNopLogger()),
	} {
		for range 10 {
			try, err := k.Try(t.Context(), "HV2", "right")
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			if try.First() {
				t.Errorf("%s: others wait for the answer", name)
			}
			try.Unanswered(errors.New("timeout"))
		}
	}
}

func TestNobodyTriesAfterTheEndOfItsContext(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for range 20 {
		if try, err := New(Domain, log.NewNopLogger()).Try(ctx, "HV1", "right"); !errors.Is(err, context.Canceled) || try != nil {
			t.Fatalf("Try = %v, %v, want %v", try, err, context.Canceled)
		}
	}
}

// TestAnInterruptedProgramRemembersItsLogin: if a program ends during its first login, the next run does not send the password again,
// unless the answer still arrived, or the password never left.
func TestAnInterruptedProgramRemembersItsLogin(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		sent   bool
		answer time.Duration
		want   bool
	}{{true, time.Second, false}, {true, time.Minute, true}, {false, time.Minute, false}} {
		synctest.Test(t, func(t *testing.T) {
			k := NewSparing(Domain, log.NewNopLogger())
			try, err := k.Try(t.Context(), "HV1", "right")
			if err != nil {
				t.Fatal(err)
			}
			if tt.sent {
				try.Sending()
			}
			time.AfterFunc(tt.answer, try.Accepted)
			k.Settle()
			if m, ok := k.Rejections(); ok != tt.want {
				t.Errorf("%+v: remembered %v, %+v", tt, ok, m)
			}
			time.Sleep(tt.answer)
		})
	}
}

// TestOneFaultyMachineDoesNotStopTheNextCommand: one machine rejected the password, and another one accepted it. The next command still uses it.
func TestOneFaultyMachineDoesNotStopTheNextCommand(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		good, faulty := &directory{password: "right"}, &directory{}
		first := NewSparing(Domain, log.NewNopLogger())
		if err := probe(t, first, good, "HV1", "right"); err != nil {
			t.Fatal(err)
		}
		if probe(t, first, faulty, "HV2", "right") == nil {
			t.Fatal("a machine without its domain accepts the password")
		}
		known, ok := first.Rejections()
		if !ok {
			t.Fatal("the rejection is not remembered")
		}
		unused := NewSparing(Domain, log.NewNopLogger())
		unused.Recall(known)
		if known, ok = unused.Rejections(); !ok {
			t.Error("a command that does not use the account forgets its rejection")
		}
		next := NewSparing(Domain, log.NewNopLogger())
		next.Recall(known)
		if err := probe(t, next, good, "HV1", "right"); err != nil {
			t.Errorf("HV1: %v", err)
		}
		if err := probe(t, next, faulty, "HV2", "right"); err == nil || faulty.tries != 1 || !next.Held().IsZero() {
			t.Errorf("HV2 got the password %d times: %v; the account is held back until %v", faulty.tries, err, next.Held())
		}
	})
}
