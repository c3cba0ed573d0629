package sqlserver

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-kit/log"

	"github.com/hypervigil/hypervigil/internal/clients/auth/kerberos"
	"github.com/hypervigil/hypervigil/internal/clients/auth/lockout"
	"github.com/hypervigil/hypervigil/internal/clients/auth/ntlm"
	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/sqlengine"
	"github.com/hypervigil/hypervigil/internal/lab/sspi"
	"github.com/hypervigil/hypervigil/internal/lab/tdsserver"
	"github.com/hypervigil/hypervigil/internal/lab/wire"
	"github.com/hypervigil/hypervigil/internal/test/support/kdctest"
	"github.com/hypervigil/hypervigil/internal/test/support/servetest"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

const (
	windowsSecret = "Correct-Horse-1"
	serverSPN     = "MSSQLSvc/sql01.corp.example:1433"
)

// accounts knows hv-sql, which has a login, and hv-other, which has none.
func accounts(t testing.TB, o sspi.Options) *sspi.Acceptor {
	t.Helper()
	if o.Keytab == nil {
		o.Password = func(user string) (string, bool) { return windowsSecret, user == "hv-sql" || user == "hv-other" }
	}
	o.Domain, o.Computer, o.Realm = "CORP", "SQL01", kdctest.Name
	a, err := sspi.New(o)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// asNTLM lets a prober use a Windows account with NTLM.
func asNTLM(user, pw string) func(*Options) {
	return func(o *Options) {
		o.Target.Scheme, o.Target.Username = config.NTLM, user
		o.Target.Password = func() (config.Secret, error) { return config.NewSecret(pw), nil }
	}
}

// asKerberos lets a prober use Kerberos.
func asKerberos(k Tickets, spn string) func(*Options) {
	return func(o *Options) {
		o.Target.Scheme, o.Target.Username, o.Target.Password, o.Target.Tickets, o.Target.SPN = config.Kerberos, "", nil, k, spn
	}
}

// realm returns a KDC that knows the instance and both accounts.
func realm(t *testing.T) (r *kdctest.Realm, keys []byte) {
	t.Helper()
	r = kdctest.Start(t)
	r.Add("hv-sql", windowsSecret)
	r.Add("hv-other", windowsSecret)
	keys, err := os.ReadFile(r.Keytab(serverSPN))
	if err != nil {
		t.Fatal(err)
	}
	return r, keys
}

// account returns a client that keeps tickets.
func account(t testing.TB, user, configFile, pw string) *kerberos.Client {
	t.Helper()
	k, err := kerberos.New(kerberos.Options{
		Username: user, ConfigFile: configFile, Password: func() (string, error) { return pw, nil }, Logger: log.NewNopLogger(),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { k.Close() })
	return k
}

func TestAWindowsAccountLogsIn(t *testing.T) {
	t.Parallel()
	r, keys := realm(t)
	k := account(t, "hv-sql@"+r.Name, r.Config, windowsSecret)
	for name, c := range map[string]struct {
		encrypt config.Encryption
		server  server
		as      func(*Options)
	}{
		"NTLM, TLS inside":             {config.Mandatory, server{integrated: accounts(t, sspi.Options{})}, asNTLM(`CORP\hv-sql`, windowsSecret)},
		"NTLM, TLS inside, bound":      {config.Mandatory, server{integrated: accounts(t, sspi.Options{Bound: true})}, asNTLM(`CORP\hv-sql`, windowsSecret)},
		"NTLM, strict, TLS 1.3":        {config.Strict, server{integrated: accounts(t, sspi.Options{})}, asNTLM("hv-sql@corp.example", windowsSecret)},
		"NTLM, strict, TLS 1.2, bound": {config.Strict, server{tls12: true, integrated: accounts(t, sspi.Options{Bound: true})}, asNTLM(`CORP\hv-sql`, windowsSecret)},
		"Kerberos, TLS inside, bound":  {config.Mandatory, server{integrated: accounts(t, sspi.Options{Keytab: keys, Bound: true})}, asKerberos(k, serverSPN)},
		"Kerberos, strict, TLS 1.3":    {config.Strict, server{integrated: accounts(t, sspi.Options{Keytab: keys})}, asKerberos(k, serverSPN)},
		"Kerberos, both once more":     {config.Strict, server{integrated: accounts(t, sspi.Options{Keytab: keys})}, asKerberos(k, serverSPN)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := start(t, c.server).prober(t, c.encrypt, c.as)
			for range 2 { // each login uses a new connection
				a := p.Availability(within(t, 5*time.Second))
				if !a.Up || a.Reason != dial.Answered || a.Phase != dial.PhaseQuery {
					t.Fatalf("Availability = %+v", a)
				}
				if a.Durations[dial.PhaseLogin] <= 0 {
					t.Errorf("no time was spent on the login: %v", a.Durations)
				}
			}
		})
	}
}

func TestLoginFailuresAreReported(t *testing.T) {
	t.Parallel()
	r, keys := realm(t)
	ntlmServer, kerberosServer := accounts(t, sspi.Options{}), accounts(t, sspi.Options{Keytab: keys})
	good := account(t, "hv-sql@"+r.Name, r.Config, windowsSecret)
	for name, c := range map[string]struct {
		integrated *sspi.Acceptor
		as         func(*Options)
		number     int32
		says       string
	}{
		"NTLM, wrong password":        {ntlmServer, asNTLM(`CORP\hv-sql`, "wrong"), 18452, "untrusted domain"},
		"NTLM, unknown account":       {ntlmServer, asNTLM(`CORP\nobody`, windowsSecret), 18452, "untrusted domain"},
		"NTLM, no login":              {ntlmServer, asNTLM(`CORP\hv-other`, windowsSecret), 18456, "Login failed for user"},
		"NTLM where it is off":        {kerberosServer, asNTLM(`CORP\hv-sql`, windowsSecret), 18452, "untrusted domain"},
		"SQL Server's logins alone":   {nil, asNTLM(`CORP\hv-sql`, windowsSecret), 18452, "untrusted domain"},
		"Kerberos, wrong password":    {kerberosServer, asKerberos(account(t, "hv-sql", r.Config, "wrong"), serverSPN), 0, "wrong password or key"},
		"Kerberos, unknown account":   {kerberosServer, asKerberos(account(t, "nobody", r.Config, windowsSecret), serverSPN), 0, "unknown account"},
		"Kerberos, unknown service":   {kerberosServer, asKerberos(good, "MSSQLSvc/nowhere:1433"), 0, "unknown service name"},
		"Kerberos, no login":          {kerberosServer, asKerberos(account(t, "hv-other", r.Config, windowsSecret), serverSPN), 18456, "Login failed for user"},
		"Kerberos where it is off":    {ntlmServer, asKerberos(good, serverSPN), 18452, "untrusted domain"},
		"Kerberos, nobody at the KDC": {kerberosServer, asKerberos(account(t, "hv-sql@"+r.Name, kdcConfig(t, servetest.Refusing(t)), windowsSecret), serverSPN), 0, "KDC unreachable"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := start(t, server{integrated: c.integrated}).prober(t, config.Mandatory, c.as)
			wantRefusedProof(t, p.Availability(within(t, time.Minute)), c.number, c.says)
		})
	}
}

// TestALateTicketIsALoginFailure, and does not delay the probe beyond its deadline.
func TestALateTicketIsALoginFailure(t *testing.T) {
	for name, c := range map[string]struct {
		tickets func(*testing.T) Tickets
		says    string
	}{
		"a KDC that is hung": {func(t *testing.T) Tickets {
			return account(t, "hv-sql@"+kdctest.Name, kdcConfig(t, listen(t).Addr().String()), windowsSecret)
		}, "KDC not responding"},
		"a source that ignores the deadline": {func(*testing.T) Tickets { return waiting{} }, ""},
	} {
		virtual.Run(t, name, func(t *testing.T) {
			p := start(t, server{integrated: accounts(t, sspi.Options{})}).prober(t, config.Mandatory, asKerberos(c.tickets(t), serverSPN))
			began := time.Now()
			wantRefusedProof(t, p.Availability(within(t, deadline)), 0, c.says)
			if late := time.Since(began) - deadline; late > lateness {
				t.Errorf("it took %s longer than it may", late)
			}
		})
	}
}

func wantRefusedProof(t *testing.T, a Availability, number int32, says string) {
	t.Helper()
	if a.Up || a.Reason != dial.Auth || a.Phase != dial.PhaseLogin || a.ErrorNumber != number {
		t.Fatalf("Availability = %+v, want no more than that the proof was refused", a)
	}
	if text := a.Err.Error(); !strings.Contains(text, says) || strings.Contains(text, windowsSecret) {
		t.Errorf("the error is %q; want it to say %q, and no secret", text, says)
	}
}

// kdcConfig writes a krb5.conf with one KDC.
func kdcConfig(t *testing.T, address string) (path string) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "krb5.conf")
	if err := os.WriteFile(path, []byte("[realms]\n "+kdctest.Name+" = {\n kdc = "+address+"\n }\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// waiting waits longer for tickets than it may.
type waiting struct{}

func (waiting) Token(ctx context.Context, _ string, _ []byte) ([]byte, error) {
	<-ctx.Done()
	time.Sleep(2 * grace) // without synchronization, which is the subject of this test
	return nil, ctx.Err()
}
func (waiting) Verify(string, []byte) error { return errors.New("never asked") }
func (waiting) Forget(string)               {}

// TestAnInstanceWithANewKeyGetsANewTicket: somebody changed the account of the service or its password.
func TestAnInstanceWithANewKeyGetsANewTicket(t *testing.T) {
	t.Parallel()
	r, keys := realm(t)
	k := account(t, "hv-sql@"+r.Name, r.Config, windowsSecret)
	login := func(keys []byte) *Prober {
		return start(t, server{integrated: accounts(t, sspi.Options{Keytab: keys})}).prober(t, config.Mandatory, asKerberos(k, serverSPN))
	}
	if a := login(keys).Availability(within(t, 5*time.Second)); !a.Up {
		t.Fatal(a.Err)
	}
	r.Do("delprinc -force " + serverSPN)
	keys, err := os.ReadFile(r.Keytab(serverSPN))
	if err != nil {
		t.Fatal(err)
	}
	p := login(keys)
	if a := p.Availability(within(t, 5*time.Second)); a.ErrorNumber != 18452 {
		t.Fatalf("with the old ticket: %+v", a)
	}
	if a := p.Availability(within(t, 5*time.Second)); !a.Up {
		t.Errorf("the next login: %v", a.Err)
	}
}

func TestARefusedPortIsSeenWhereNoKDCAnswers(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		f := fixture{addr: virtual.Port(t, wire.Refusing).Addr().String()}
		p := f.prober(t, config.Mandatory, asKerberos(waiting{}, serverSPN))
		if a := p.Availability(within(t, 900*time.Millisecond)); a.Reason != dial.Refused {
			t.Errorf("Availability = %+v, want that the port is refused", a)
		}
	})
}

func TestAServerThatHangsInTheHandshakeIsAHang(t *testing.T) {
	for name, s := range map[string]server{
		"before the challenge": {stage: func(ctx context.Context, s tdsserver.Stage) error {
			if s == tdsserver.LoginRead {
				<-ctx.Done()
			}
			return nil
		}},
		"after the last message": {handler: handler{login: func(ctx context.Context, _ tdsserver.Login) *tdsserver.Error {
			<-ctx.Done()
			return nil
		}}},
	} {
		virtual.Run(t, name, func(t *testing.T) {
			s.integrated = accounts(t, sspi.Options{})
			wantHang(t, start(t, s).prober(t, config.Mandatory, asNTLM(`CORP\hv-sql`, windowsSecret)), dial.LoginTimeout, dial.PhaseLogin)
		})
	}
}

func TestASchemeIsCheckedBeforehand(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change func(*Options)
		says   string
	}{
		"no scheme":                              {func(o *Options) { o.Target.Scheme = "" }, `scheme ""`},
		"a certificate":                          {func(o *Options) { o.Target.Scheme = config.Certificate }, "client certificate"},
		"NTLM without encryption":                {func(o *Options) { asNTLM("a", "b")(o); o.Target.Encrypt = config.Optional }, "only the login's first message"},
		"Kerberos without tickets":               {func(o *Options) { o.Target.Scheme = config.Kerberos }, "missing Kerberos tickets"},
		"a Windows account by name and password": {func(o *Options) { o.Target.Username = `CORP\hv-sql` }, "is a Windows account"},
	} {
		o := Options{Logger: log.NewNopLogger(), Target: Target{
			Scheme: config.Basic, Address: "sql01:1433", Username: "hypervigil", Encrypt: config.Strict,
			Password: func() (config.Secret, error) { return config.NewSecret(password), nil },
		}}
		c.change(&o)
		if _, err := New(o); err == nil || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: New = %v, want it to say %q", name, err, c.says)
		}
	}
}

// TestAWindowsAccountRightAfterABoot: until SQL Server reaches a domain controller, it rejects every Windows account. That counts as
// starting and not as a wrong password, but the secret is still held back.
func TestAWindowsAccountRightAfterABoot(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		port := virtual.Port(t, wire.Answering)
		var alone atomic.Bool
		m := &model{more: func(s *sqlengine.Snapshot) { s.NoDomain = alone.Load() }}
		p := start(t, server{model: m, listener: port, integrated: accounts(t, sspi.Options{})}).prober(t, config.Mandatory, asNTLM(`CORP\hv-sql`, windowsSecret),
			func(o *Options) { o.Target.Lockout = lockout.New(lockout.Domain, log.NewNopLogger()) })
		if a := p.Availability(within(t, 5*time.Second)); !a.Up {
			t.Fatalf("before the restart: %v", a.Err)
		}
		alone.Store(true)
		if err := port.Set(wire.Refusing); err != nil {
			t.Skip(err)
		}
		if a := p.Availability(within(t, 5*time.Second)); a.Reason != dial.Refused {
			t.Fatalf("while it restarts: %s", a.Reason)
		}
		if err := port.Set(wire.Answering); err != nil {
			t.Fatal(err)
		}
		for n := range 2 { // the second login is held back
			if a := p.Availability(within(t, 5*time.Second)); a.Up || a.Reason != dial.Other || a.State != StateStarting || a.ErrorNumber != 18452 {
				t.Errorf("login %d after the boot: %s, %s, %d; want a SQL Server that is starting", n, a.Reason, a.State, a.ErrorNumber)
			}
		}
	})
}

// TestANamedInstanceRightAfterABoot: it has a new port, and is still the instance that accepted the password. So it gets its second try.
func TestANamedInstanceRightAfterABoot(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		var alone atomic.Bool
		g := newGuestWith(t, server{integrated: accounts(t, sspi.Options{}), model: &model{more: func(s *sqlengine.Snapshot) {
			s.InstanceName, s.NoDomain = "SALES", alone.Load()
		}}})
		k := lockout.New(lockout.Domain, log.NewNopLogger())
		p := g.prober(t, asNTLM(`CORP\hv-sql`, windowsSecret), func(o *Options) { o.Target.Lockout = k })
		wantReason(t, p, dial.Answered, "before the restart")
		alone.Store(true)
		g.set(t, wire.Refusing)
		wantReason(t, p, dial.Refused, "while it restarts")
		g.move(t)
		g.set(t, wire.Answering)
		for range 2 {
			p.Availability(within(t, 5*time.Second))
		}
		held, ok := errors.AsType[*lockout.Blocked](k.Check(g.port.Addr().String(), windowsSecret))
		if !ok || time.Until(held.Until) > time.Minute {
			t.Errorf("after the rejection: %v, want that the password is held back for a minute", held)
		}
	})
}

// unregistered has no ticket, because nobody has registered the service principal name.
type unregistered struct{ Tickets }

func (unregistered) Token(_ context.Context, spn string, _ []byte) ([]byte, error) {
	return nil, &kerberos.Error{Cause: kerberos.UnknownService, Service: spn}
}

// TestWithoutAServicePrincipalName uses NTLM inside of TLS instead of Kerberos, as Microsoft's clients do, but only where that is allowed.
func TestWithoutAServicePrincipalName(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		login func(string) (ntlm.Login, error)
		user  string
		up    bool
		says  string
	}{
		"allowed":         {func(string) (ntlm.Login, error) { return ntlm.New(`CORP\hv-sql`, windowsSecret) }, "hv-sql", true, ""},
		"no login":        {func(string) (ntlm.Login, error) { return ntlm.New(`CORP\hv-other`, windowsSecret) }, "hv-other", false, "Login failed"},
		"not on Linux":    {func(string) (ntlm.Login, error) { return nil, errors.ErrUnsupported }, "", false, string(kerberos.UnknownService)},
		"not with keytab": {nil, "", false, string(kerberos.UnknownService)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := start(t, server{integrated: accounts(t, sspi.Options{Bound: true})}).prober(t, config.Mandatory, func(o *Options) {
				asKerberos(unregistered{}, serverSPN)(o)
				o.Target.WithoutName = c.login
				o.Target.Lockout = lockout.New(lockout.Domain, log.NewNopLogger())
			})
			a := p.Availability(within(t, 5*time.Second))
			if a.Up != c.up || !c.up && (a.Reason != dial.Auth || !strings.Contains(a.Err.Error(), c.says)) {
				t.Errorf("Availability = %+v", a)
			}
			if p.Unnamed() != (c.user != "") || p.ServicePrincipal() != serverSPN {
				t.Errorf("Unnamed() = %t, ServicePrincipal() = %q", p.Unnamed(), p.ServicePrincipal())
			}
			if c.user == "hv-other" { // nobody can tell this from a wrong password, which must not lock the account
				if a := p.Availability(within(t, 5*time.Second)); a.Reason != dial.Auth || !strings.Contains(a.Err.Error(), "not tried again") {
					t.Errorf("a second login: %+v, want that it is held back", a)
				}
			}
		})
	}
}
