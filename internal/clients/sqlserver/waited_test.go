package sqlserver

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-kit/log"

	"github.com/hypervigil/hypervigil/internal/clients/auth/lockout"
	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/sspi"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// TestWhoWaitsForAnotherLoginWasNotRefused: until a password has been accepted once, logins wait for each other for a moment. If that uses
// up a caller's time, the password does not count as wrong: this SQL Server or another one is silent.
func TestWhoWaitsForAnotherLoginWasNotRefused(t *testing.T) {
	for _, tc := range []struct {
		name, silent string // empty for the one that is probed
		want         dial.Reason
	}{{"the same server", "", dial.LoginTimeout}, {"another server of the domain", "SQL02:1433", dial.ProviderHung}} {
		virtual.Run(t, tc.name, func(t *testing.T) {
			f := start(t, server{})
			silent := tc.silent
			if silent == "" {
				silent = f.addr
			}
			k := lockout.New(lockout.Domain, log.NewNopLogger())
			p := f.prober(t, config.Strict, func(o *Options) { o.Target.Lockout = k })
			if _, err := k.Try(t.Context(), silent, password); err != nil {
				t.Fatal(err)
			}
			if got := p.Availability(within(t, 100*time.Millisecond)); got.Reason != tc.want || got.Up {
				t.Errorf("got %+v, want %s", got, tc.want)
			}
		})
	}
}

// TestASilentServerDelaysNoOtherLogin: a SQL Server that accepts the connection and then says nothing has not received the password. The
// others do not wait for it.
func TestASilentServerDelaysNoOtherLogin(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		k := lockout.New(lockout.Domain, log.NewNopLogger())
		shared := func(o *Options) { o.Target.Lockout = k }
		login := asNTLM(`CORP\hv-sql`, windowsSecret)
		l := listen(t)
		silent := fixture{addr: l.Addr().String()}.prober(t, config.Mandatory, login, shared)
		ctx, cancel := context.WithCancel(t.Context())
		var probes sync.WaitGroup
		probes.Go(func() { _ = silent.Availability(ctx) })
		defer probes.Wait()
		defer cancel()
		c, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if _, err := c.Read(make([]byte, 1)); err != nil { // its PRELOGIN
			t.Fatal(err)
		}
		// A healthy server that waited for the silent one would need two seconds.
		healthy := start(t, server{integrated: accounts(t, sspi.Options{})}).prober(t, config.Mandatory, login, shared)
		began := time.Now()
		a := healthy.Availability(within(t, time.Minute))
		if took := time.Since(began); !a.Up || took > 1500*time.Millisecond {
			t.Errorf("a healthy SQL Server beside a silent one: %s, %v after %s", a.Reason, a.Err, took)
		}
	})
}

// TestALateAnswerCounts: the domain controller checks a Windows account longer than the caller waits, and counts a wrong password in any
// case. So the login still reads the answer: a wrong password is sent once, and the right one is not held back.
func TestALateAnswerCounts(t *testing.T) {
	for _, secret := range []string{"wrong", windowsSecret} {
		virtual.Run(t, secret, func(t *testing.T) {
			var checked atomic.Int64
			a, err := sspi.New(sspi.Options{
				Domain: "CORP", Computer: "SQL01",
				Password: func(string) (string, bool) {
					if checked.Add(1) == 1 {
						time.Sleep(time.Second)
					}
					return windowsSecret, true
				},
			})
			if err != nil {
				t.Fatal(err)
			}
			shared := func(o *Options) { o.Target.Lockout = lockout.New(lockout.Domain, log.NewNopLogger()) }
			p := start(t, server{integrated: a}).prober(t, config.Mandatory, asNTLM(`CORP\hv-sql`, secret), shared)
			if a := p.Availability(within(t, 500*time.Millisecond)); a.Up || a.Reason == dial.Auth {
				t.Errorf("the caller left before the answer, and got %s, %v", a.Reason, a.Err)
			}
			if n := p.Abandoned(); n != 0 {
				t.Errorf("%d attempts count as stuck in the driver", n)
			}
			for range 3 {
				if a := p.Availability(within(t, 10*time.Second)); a.Up != (secret == windowsSecret) {
					t.Errorf("after the late answer: %s, %v", a.Reason, a.Err)
				}
			}
			if n := checked.Load(); secret != windowsSecret && n != 1 {
				t.Errorf("the domain checked the wrong password %d times, want 1", n)
			}
		})
	}
}
