package kerberos

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/go-kit/log"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/jcmturner/gokrb5/v8/service"
	"github.com/jcmturner/gokrb5/v8/spnego"
	"go.uber.org/goleak"

	"github.com/hypervigil/hypervigil/internal/lab/wire"
	"github.com/hypervigil/hypervigil/internal/test/support/kdctest"
	"github.com/hypervigil/hypervigil/internal/test/support/offline"
	"github.com/hypervigil/hypervigil/internal/test/support/servetest"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

func TestMain(m *testing.M) {
	offline.Resolve(nil)
	// gokrb5's service side keeps a replay cache that runs for ever.
	goleak.VerifyTestMain(m, goleak.IgnoreTopFunction("time.Sleep"))
}

const (
	spn    = "HTTP/hv1.corp.example"
	secret = "Correct-Horse-1"
)

// client makes a client of a realm; it is closed at the end of the test.
func client(t *testing.T, o Options) *Client {
	t.Helper()
	if o.Logger == nil {
		o.Logger = log.NewNopLogger()
	}
	c, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

func password(p string) func() (string, error) { return func() (string, error) { return p, nil } }

func file(name string) func() ([]byte, error) {
	return func() ([]byte, error) { return os.ReadFile(name) }
}

// accepted has the service's side of the library judge a token.
func accepted(t *testing.T, keytabFile string, token []byte) string {
	t.Helper()
	kt, err := keytab.Load(keytabFile)
	if err != nil {
		t.Fatal(err)
	}
	var st spnego.SPNEGOToken
	if err := st.Unmarshal(token); err != nil {
		t.Fatal(err)
	}
	ok, _, status := spnego.SPNEGOService(kt, service.DecodePAC(false)).AcceptSecContext(&st)
	if !ok {
		return status.Error()
	}
	return ""
}

func TestARealKDCGivesTicketsForAPasswordAndAKeytab(t *testing.T) {
	t.Parallel()
	r := kdctest.Start(t)
	r.Add("hv-password", secret)
	services, own := r.Keytab(spn), r.Keytab("hv-keytab")
	for name, o := range map[string]Options{
		"password":          {Username: "hv-password@" + r.Name, ConfigFile: r.Config, Password: password(secret)},
		"the default realm": {Username: "hv-password", ConfigFile: r.Config, Password: password(secret)},
		"keytab":            {Username: "hv-keytab@" + r.Name, ConfigFile: r.Config, Keytab: file(own)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := client(t, o)
			if err := c.Keep(spn); err != nil {
				t.Fatal(err)
			}
			token, err := c.Token(t.Context(), spn, []byte("tls-server-end-point:x"))
			if err != nil {
				t.Fatal(err)
			}
			if why := accepted(t, services, token); why != "" {
				t.Errorf("the service refuses the token: %s", why)
			}
			again, err := c.Token(t.Context(), spn, nil)
			if err != nil || string(again) == string(token) {
				t.Errorf("a second token is the first one again, or %v", err)
			}
			if end, ok := c.Expires()[spn]; !ok || time.Until(end) < time.Hour {
				t.Errorf("the ticket is kept until %v", end)
			}
		})
	}
}

func TestRefusalsOfARealKDC(t *testing.T) {
	t.Parallel()
	r := kdctest.Start(t)
	for _, n := range []string{"hv-reader", "hv-locked", "hv-expired"} {
		r.Add(n, secret)
	}
	r.Do("modprinc -allow_tix hv-locked")
	r.Do("addprinc -e arcfour-hmac:normal -pw " + secret + " hv-old")
	r.Do("modprinc -pwexpire yesterday hv-expired")
	services := r.Keytab(spn)
	refusing := kdcConfig(t, servetest.Refusing(t))
	silent := kdcConfig(t, silentAddress(t))
	for name, c := range map[string]struct {
		options Options
		spn     string
		want    Cause
	}{
		"wrong password":        {Options{Username: "hv-reader", ConfigFile: r.Config, Password: password("wrong-" + secret)}, spn, WrongSecret},
		"unknown account":       {Options{Username: "nobody", ConfigFile: r.Config, Password: password(secret)}, spn, UnknownAccount},
		"locked account":        {Options{Username: "hv-locked", ConfigFile: r.Config, Password: password(secret)}, spn, LockedAccount},
		"expired password":      {Options{Username: "hv-expired", ConfigFile: r.Config, Password: password(secret)}, spn, ExpiredSecret},
		"an account with RC4":   {Options{Username: "hv-old", ConfigFile: r.Config, Password: password(secret)}, spn, NoCipher},
		"unknown service":       {Options{Username: "hv-reader", ConfigFile: r.Config, Password: password(secret)}, "HTTP/elsewhere.corp.example", UnknownService},
		"a service's keytab":    {Options{Username: spn, ConfigFile: r.Config, Keytab: file(services)}, spn, ""},
		"nobody listens":        {Options{Username: "hv-reader@" + r.Name, ConfigFile: refusing, Password: password(secret)}, spn, Unreachable},
		"the KDC says nothing":  {Options{Username: "hv-reader@" + r.Name, ConfigFile: silent, Password: password(secret)}, spn, Silent},
		"a realm without a KDC": {Options{Username: "hv-reader@NOWHERE.INVALID", ConfigFile: r.Config, Password: password(secret)}, spn, Unreachable},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cl := client(t, c.options)
			timeout := 10 * time.Second // for a busy machine
			if c.want == Silent {
				timeout = 2 * time.Second
			}
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			_, err := cl.Token(ctx, c.spn, nil)
			if c.options.Username == spn { // an account with a name of three parts is one like any other
				if err != nil {
					t.Error(err)
				}
				return
			}
			var k *Error
			if !errors.As(err, &k) || (k.Cause != c.want && !(name == "a realm without a KDC" && k.Cause == Silent)) {
				t.Fatalf("Token says %v, want %v", err, c.want)
			}
			if strings.Contains(err.Error(), secret) || !strings.Contains(err.Error(), c.spn) {
				t.Errorf("the error shows the secret, or not the service: %v", err)
			}
		})
	}
}

// TestAKeytabThatCannotProveTheAccount is seen before the first login, and makes a client all the same: the file may be repaired.
func TestAKeytabThatCannotProveTheAccount(t *testing.T) {
	t.Parallel()
	r := kdctest.Start(t)
	for name, tc := range map[string]struct{ file, want string }{
		"another's keytab": {
			r.Keytab("hv-other"), "the keytab has no key of hv-reader@" + r.Name +
				" for a cipher that krb5.conf allows (AES by default); it has keys of hv-other@" + r.Name,
		},
		"no keytab": {r.Config, "not a keytab"},
	} {
		o := Options{Username: "hv-reader", ConfigFile: r.Config, Keytab: file(tc.file), Logger: log.NewNopLogger()}
		if err := CheckKeytab(o); err == nil || err.Error() != tc.want {
			t.Errorf("%s: CheckKeytab() = %v, want %q", name, err, tc.want)
		}
		c, err := New(o)
		if err != nil {
			t.Fatalf("%s: New() = %v", name, err)
		}
		_, err = c.Token(t.Context(), "HTTP/hv1.corp.example", nil)
		var k *Error
		if !errors.As(err, &k) || k.Cause != Misconfigured || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%s: Token() = %v, want %q", name, err, tc.want)
		}
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	}
}

// silentAddress is one that accepts connections and says nothing.
func silentAddress(t *testing.T) string {
	t.Helper()
	return virtual.Port(t, wire.Hung).Addr().String()
}

// kdcConfig is a krb5.conf with one KDC.
func kdcConfig(t *testing.T, address string) string {
	t.Helper()
	name := t.TempDir() + "/krb5.conf"
	text := "[libdefaults]\n default_realm = " + kdctest.Name + "\n[realms]\n " + kdctest.Name + " = {\n  kdc = " + address + "\n }\n"
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

func TestAKDCThatHangsIsBoundedByTheCallersDeadline(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := client(t, Options{Username: "hv-reader", ConfigFile: kdcConfig(t, silentAddress(t)), Password: password(secret)})
		if err := c.Keep(spn); err != nil {
			t.Fatal(err)
		}
		for range 3 {
			ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
			stop := servetest.Late(ctx)
			_, err := c.Token(ctx, spn, nil)
			late := stop()
			cancel()
			var k *Error
			if !errors.As(err, &k) || k.Cause != Silent || !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("Token says %v", err)
			}
			if late > 500*time.Millisecond {
				t.Errorf("Token returned %s after its deadline", late)
			}
		}
	})
}
