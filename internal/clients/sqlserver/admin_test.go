package sqlserver

import (
	"context"
	"encoding/hex"
	"errors"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-kit/log"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/tdsserver"
	"github.com/hypervigil/hypervigil/internal/lab/wire"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// admin returns an Admin for the fixture's address or another one.
func (f fixture) admin(t *testing.T, address, instance string) *Admin {
	t.Helper()
	if address == "" {
		address = f.addr
	}
	a, err := NewAdmin(Options{Logger: log.NewNopLogger(), Target: Target{
		Address: address, Scheme: config.Basic, Username: "hypervigil", Encrypt: config.Strict, RootCAs: f.roots,
		Password: func() (config.Secret, error) { return config.NewSecret(password), nil },
	}}, instance)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// holding returns a stage hook that stops a server at this stage.
func holding(at tdsserver.Stage) func(context.Context, tdsserver.Stage) error {
	return func(ctx context.Context, s tdsserver.Stage) error {
		if s == at {
			<-ctx.Done()
		}
		return nil
	}
}

func TestWhatBecomesOfADedicatedAdministratorConnection(t *testing.T) {
	closed := virtual.Port(t, wire.Refusing)
	number := func(n int32) server {
		return server{handler: handler{login: func(context.Context, tdsserver.Login) *tdsserver.Error {
			return &tdsserver.Error{Number: n, Class: 14, Message: "no"}
		}}}
	}
	for name, tt := range map[string]struct {
		server  server
		address string
		state   AdminState
		reason  dial.Reason
	}{
		"it answers":              {server{dedicated: true}, "", AdminAnswers, dial.Answered},
		"someone else uses it":    {number(adminTaken), "", AdminTaken, dial.Answered},
		"it hangs up":             {server{stage: func(context.Context, tdsserver.Stage) error { return errors.New("taken") }}, "", AdminClosed, dial.Protocol},
		"nobody listens":          {server{}, closed.Addr().String(), AdminRefused, dial.Refused},
		"it says nothing":         {server{stage: holding(tdsserver.Accepted)}, "", AdminSilent, dial.TLSTimeout},
		"it does not log in":      {server{stage: holding(tdsserver.LoginRead)}, "", AdminSilent, dial.LoginTimeout},
		"our password is refused": {number(18456), "", AdminUnknown, dial.Auth},
		"SQL Server is starting":  {number(17187), "", AdminUnknown, dial.Other},
		"its name is unknown":     {server{}, "no-such-host.invalid:1434", AdminUnknown, dial.DNS},
		"no way leads there":      {server{}, "127.255.255.255:1434", AdminUnknown, dial.Unreachable},
	} {
		run := virtual.Run
		if tt.address != "" { // only the system has these errors
			run = func(t *testing.T, name string, f func(*testing.T)) { t.Run(name, f) }
		}
		run(t, name, func(t *testing.T) {
			got := start(t, tt.server).admin(t, tt.address, "SALES").QueryAdmin(within(t, 30*time.Second))
			if got.State != tt.state || got.Reason != tt.reason || (got.Err != nil) != (tt.reason != dial.Answered) {
				t.Errorf("QueryAdmin = %+v, want state %d and reason %q", got, tt.state, tt.reason)
			}
			if got.Err != nil && strings.Contains(got.Err.Error(), password) {
				t.Errorf("the error holds the password: %v", got.Err)
			}
		})
	}
}

// TestTheOneConnectionIsGivenBack: an administrator or our next attempt may need it at once.
func TestTheOneConnectionIsGivenBack(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		f := start(t, server{dedicated: true})
		ours, another := f.admin(t, "", "SALES"), f.admin(t, "", "SALES")
		for i := range 5 {
			for _, a := range []*Admin{ours, another} {
				synctest.Wait() // SQL Server notices that we closed the connection
				if got := a.QueryAdmin(within(t, 10*time.Second)); got.State != AdminAnswers {
					t.Fatalf("attempt %d: %+v, want an answer", i, got)
				}
			}
		}
	})
}

// TestOurAttemptsWaitForEachOther: otherwise they would block each other.
func TestOurAttemptsWaitForEachOther(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		release := make(chan struct{})
		asked := make(chan struct{}, 2)
		f := start(t, server{dedicated: true, handler: handler{login: func(ctx context.Context, _ tdsserver.Login) *tdsserver.Error {
			asked <- struct{}{}
			select {
			case <-release:
			case <-ctx.Done():
			}
			return nil
		}}})
		a := f.admin(t, "", "SALES")
		first := make(chan AdminAnswer, 1)
		go func() { first <- a.QueryAdmin(within(t, time.Minute)) }()
		<-asked
		if got := a.QueryAdmin(within(t, 50*time.Millisecond)); got.State != AdminUnknown || !errors.Is(got.Err, context.DeadlineExceeded) {
			t.Errorf("a second attempt during the first: %+v, want that it waits for its turn", got)
		}
		close(release)
		if got := <-first; got.State != AdminAnswers {
			t.Errorf("the first attempt: %+v", got)
		}
		if len(asked) != 0 {
			t.Error("both attempts logged in")
		}
	})
}

// port returns the port of the fixture.
func (f fixture) port(t *testing.T) int {
	t.Helper()
	a, err := net.ResolveTCPAddr("tcp", f.addr)
	if err != nil {
		t.Fatal(err)
	}
	return a.Port
}

// answering is a SQL Server Browser that sends the answers in turn and then repeats the last one. asked returns the questions.
func answering(t *testing.T, answers ...[]byte) (port string, asked <-chan string) {
	t.Helper()
	c, err := listenUDP()
	if err != nil {
		t.Fatal(err)
	}
	questions, done := make(chan string, 100), make(chan struct{})
	go func() {
		defer close(done)
		b := make([]byte, 100)
		for i := 0; ; i++ {
			n, from, err := c.ReadFrom(b)
			if err != nil {
				return
			}
			questions <- hex.EncodeToString(b[:n])
			if answer := answers[min(i, len(answers)-1)]; answer != nil {
				_, _ = c.WriteTo(answer, from)
			}
		}
	}()
	t.Cleanup(func() {
		_ = c.Close()
		<-done
	})
	_, port, _ = net.SplitHostPort(c.LocalAddr().String())
	return port, questions
}

func TestSQLServerBrowserKnowsThePort(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		f := start(t, server{dedicated: true})
		number := f.port(t)
		a := f.admin(t, "127.0.0.1", "SALES")
		var asked <-chan string
		// Before its restart, SQL Server had another port, which is closed now.
		a.browser.port, asked = answering(t, []byte{5, 6, 0, 1, 1, 0}, []byte{5, 6, 0, 1, byte(number), byte(number >> 8)})
		if got := a.QueryAdmin(within(t, 5*time.Second)); got.State != AdminRefused {
			t.Errorf("at the old port: %+v, want refused", got)
		}
		if got := a.QueryAdmin(within(t, 5*time.Second)); got.State != AdminAnswers {
			t.Errorf("at the new port: %+v, want an answer", got)
		}
		if got, want := <-asked, hex.EncodeToString([]byte("\x0f\x01SALES\x00")); got != want {
			t.Errorf("the Browser was asked %s, want %s", got, want)
		}
		silent := f.admin(t, "127.0.0.1", "SALES")
		silent.browser.port, _ = answering(t, nil)
		if got := silent.QueryAdmin(within(t, 50*time.Millisecond)); got.State != AdminUnknown || got.Reason != dial.Other || !errors.Is(got.Err, context.DeadlineExceeded) {
			t.Errorf("without an answer of the Browser's: %+v, want that nothing is known", got)
		}
	})
}

// TestADefaultInstanceHasAPortAsARule, unless another program used it when SQL Server started.
func TestADefaultInstanceHasAPortAsARule(t *testing.T) {
	if a := (fixture{}).admin(t, "sql01.corp.example", "MSSQLSERVER"); a.fixedPort == nil || a.fixedPort.address != "sql01.corp.example:1434" {
		t.Errorf("a default instance is asked at %+v, want the port 1434", a.fixedPort)
	}
	for name, want := range map[string]AdminState{"the Browser knows another": AdminAnswers, "the Browser knows none": AdminRefused} {
		virtual.Run(t, name, func(t *testing.T) {
			f := start(t, server{dedicated: true})
			a := f.admin(t, "127.0.0.1", "MSSQLSERVER")
			known, err := a.newProber(virtual.Port(t, wire.Refusing).Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			a.fixedPort = known
			var answer []byte
			if number := f.port(t); want == AdminAnswers {
				answer = []byte{5, 6, 0, 1, byte(number), byte(number >> 8)}
			}
			a.browser.port, _ = answering(t, answer)
			if got := a.QueryAdmin(within(t, 5*time.Second)); got.State != want {
				t.Errorf("QueryAdmin = %+v, want state %d", got, want)
			}
		})
	}
}

func TestWhatIsNoAnswerOfTheBrowsers(t *testing.T) {
	t.Parallel()
	for name, b := range map[string][]byte{
		"nothing": {}, "too short": {5, 6, 0, 1, 1}, "too long": {5, 6, 0, 1, 1, 1, 1}, "another message": {4, 6, 0, 1, 1, 1},
		"another size": {5, 7, 0, 1, 1, 1}, "another version": {5, 6, 0, 2, 1, 1}, "no port": {5, 6, 0, 1, 0, 0},
	} {
		if port, err := readAdmin(b); err == nil {
			t.Errorf("%s: port %d, want none", name, port)
		}
	}
}
