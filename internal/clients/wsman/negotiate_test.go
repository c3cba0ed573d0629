package wsman

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	kitlog "github.com/go-kit/log"

	"github.com/hypervigil/hypervigil/internal/clients/auth/channelbinding"
	"github.com/hypervigil/hypervigil/internal/clients/auth/kerberos"
	"github.com/hypervigil/hypervigil/internal/clients/auth/lockout"
	"github.com/hypervigil/hypervigil/internal/clients/auth/seal"
	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/lab/sspi"
	"github.com/hypervigil/hypervigil/internal/lab/wire"
	"github.com/hypervigil/hypervigil/internal/lab/wsmanserver"
	"github.com/hypervigil/hypervigil/internal/test/support/kdctest"
	"github.com/hypervigil/hypervigil/internal/test/support/servetest"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

const (
	account     = `CORP\hv-reader`
	accountPass = "Correct-Horse-1"
	identified  = `<s:Envelope xmlns:s="` + nsSOAP + `"><s:Header/><s:Body><i:IdentifyResponse xmlns:i="` + nsIdentity +
		`"><i:ProductVendor>test</i:ProductVendor></i:IdentifyResponse></s:Body></s:Envelope>`
)

// seen is a recorded request.
type seen struct {
	connection string
	scheme     string // of Authorization
	body       int    // bytes
	status     int
}

// negotiator is a server that authenticates connections like WinRM, and records the requests.
type negotiator struct {
	*httptest.Server
	id identity

	mu       sync.Mutex
	requests []seen
	forget   map[string]bool // connections whose login has expired
}

// requested returns the requests so far.
func (n *negotiator) requested() []seen {
	n.mu.Lock()
	defer n.mu.Unlock()
	return append([]seen(nil), n.requests...)
}

// expire ends the login of all connections.
func (n *negotiator) expire() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, r := range n.requests {
		n.forget[r.connection] = true
	}
}

type handshakeKey struct{}

// newNegotiator starts a server. If misbound is set, it expects a channel binding for another certificate, as with a relayed login.
func newNegotiator(t *testing.T, a *sspi.Acceptor, misbound bool) *negotiator {
	t.Helper()
	n := &negotiator{id: newIdentity(t), forget: map[string]bool{}}
	n.Server = virtual.Unstarted(t, http.HandlerFunc(n.serve))
	n.TLS = &tls.Config{Certificates: []tls.Certificate{n.id.server}}
	n.Config.ErrorLog = log.New(io.Discard, "", 0)
	n.Config.ConnContext = func(ctx context.Context, _ net.Conn) context.Context {
		binding := channelbinding.ServerEndPoint(tls.ConnectionState{PeerCertificates: []*x509.Certificate{leaf(t, n.id.server)}})
		if misbound {
			binding = []byte("tls-server-end-point:another")
		}
		return context.WithValue(ctx, handshakeKey{}, a.Handshake(binding))
	}
	n.StartTLS()
	return n
}

func (n *negotiator) serve(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return
	}
	h, _ := r.Context().Value(handshakeKey{}).(*sspi.Handshake)
	scheme, text, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	status := http.StatusOK
	var reply []byte
	if scheme == "Negotiate" { // without the lock, because a slow domain controller would stop virtual time
		token, _ := base64.StdEncoding.DecodeString(text)
		reply, _ = h.Accept(token)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case scheme == "Negotiate":
		if len(reply) > 0 {
			w.Header().Set("WWW-Authenticate", "Negotiate "+base64.StdEncoding.EncodeToString(reply))
		} else if h.User() == "" {
			w.Header().Set("WWW-Authenticate", "Negotiate")
		}
		if h.User() == "" {
			status = http.StatusUnauthorized
		}
	case h.User() == "" || n.forget[r.RemoteAddr]:
		w.Header().Set("WWW-Authenticate", "Negotiate")
		status = http.StatusUnauthorized
	}
	n.requests = append(n.requests, seen{r.RemoteAddr, scheme, len(body), status})
	w.WriteHeader(status)
	if status == http.StatusOK && len(body) > 0 {
		_, _ = io.WriteString(w, identified)
	}
}

// acceptor creates an Acceptor for the account.
func acceptor(t *testing.T, o sspi.Options) *sspi.Acceptor {
	t.Helper()
	if o.Keytab == nil {
		o.Password = func(user string) (string, bool) { return accountPass, user == "hv-reader" }
	}
	o.Domain, o.Computer, o.Realm = "CORP", "HV1", kdctest.Name
	a, err := sspi.New(o)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// ntlmClient creates a client of a server.
func ntlmClient(t *testing.T, address string, id identity, user, password string) *Client {
	t.Helper()
	return clientOf(t, Options{
		Addresses: []string{address}, Scheme: NTLM, Username: user, TLS: &tls.Config{RootCAs: id.pool},
		Password: func() (string, error) { return password, nil },
	})
}

func clientOf(t *testing.T, o Options) *Client {
	t.Helper()
	c, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// address returns host:port of a test server.
func address(s *httptest.Server) string { return strings.TrimPrefix(s.URL, "https://") }

// authenticatesOnce checks that a client logs each connection in once, with empty requests before the first body, that it reuses the
// connection, and that it logs in again after the login has expired.
func authenticatesOnce(t *testing.T, n *negotiator, c *Client, handshake int) {
	t.Helper()
	identify := func() {
		t.Helper()
		if id, err := c.Identify(t.Context()); err != nil || id.ProductVendor != "test" {
			t.Fatalf("Identify = %v, %v", id, err)
		}
	}
	for range 3 {
		identify()
	}
	got := n.requested()
	if len(got) != handshake+3 {
		t.Fatalf("%d requests for a handshake of %d and three questions: %+v", len(got), handshake, got)
	}
	for i, r := range got {
		if r.connection != got[0].connection || (r.scheme != "") != (i < handshake) || (r.body == 0) != (i < handshake) {
			t.Errorf("request %d: %+v; want the handshake's empty and with a proof, the others neither, all on one connection", i, r)
		}
	}
	n.expire()
	identify()
	got = n.requested()[handshake+3:]
	if len(got) != 1+handshake+1 || got[0].status != http.StatusUnauthorized || got[1].connection == got[0].connection || got[len(got)-1].status != http.StatusOK {
		t.Errorf("after the proof had expired: %+v; want one 401, and a handshake on another connection", got)
	}
	n.expire()
	before := len(n.requested())
	if _, err := c.Invoke(t.Context(), Call{Namespace: "root/cimv2", Class: "Win32_Service", Method: "StartService"}); err != nil {
		t.Errorf("a method call after the proof had expired: %v", err)
	}
	done := 0
	for _, r := range n.requested()[before:] {
		if r.body > 0 && r.status == http.StatusOK {
			done++
		}
	}
	if done != 1 {
		t.Errorf("the method was called %d times, want once", done)
	}
}

func TestNTLMProvesAConnectionOnceBeforeAnyBody(t *testing.T) {
	t.Parallel()
	for name, o := range map[string]sspi.Options{"bindings where supplied": {}, "bindings demanded": {Bound: true}} {
		for _, user := range []string{account, "hv-reader", "HV-READER@corp.example", `HV1\hv-reader`} {
			t.Run(name+", "+user, func(t *testing.T) {
				t.Parallel()
				n := newNegotiator(t, acceptor(t, o), false)
				authenticatesOnce(t, n, ntlmClient(t, address(n.Server), n.id, user, accountPass), 2)
			})
		}
	}
}

// tickets creates a Kerberos client.
func tickets(t *testing.T, o kerberos.Options) *kerberos.Client {
	t.Helper()
	o.Logger = kitlog.NewNopLogger()
	k, err := kerberos.New(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { k.Close() })
	return k
}

// keytab reads a keytab.
func keytab(t *testing.T, name string) []byte {
	t.Helper()
	b, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

const machineSPN = "HTTP/hv1.corp.example"

func TestKerberosProvesAConnectionOnceBeforeAnyBody(t *testing.T) {
	t.Parallel()
	r := kdctest.Start(t)
	r.Add("hv-reader", accountPass)
	services := keytab(t, r.Keytab(machineSPN))
	own := r.Keytab("hv-keytab")
	for name, o := range map[string]kerberos.Options{
		"password": {Username: "hv-reader@" + r.Name, ConfigFile: r.Config, Password: func() (string, error) { return accountPass, nil }},
		"keytab":   {Username: "hv-keytab@" + r.Name, ConfigFile: r.Config, Keytab: func() ([]byte, error) { return os.ReadFile(own) }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newNegotiator(t, acceptor(t, sspi.Options{Keytab: services, Bound: true}), false)
			authenticatesOnce(t, n, clientOf(t, Options{
				Addresses: []string{address(n.Server)}, Scheme: Kerberos, SPN: machineSPN, Tickets: tickets(t, o), TLS: &tls.Config{RootCAs: n.id.pool},
			}), 1)
		})
	}
}

// answering starts a server with this handler.
func answering(t *testing.T, answer http.HandlerFunc) (*httptest.Server, identity) {
	t.Helper()
	id := newIdentity(t)
	s := httptest.NewUnstartedServer(answer)
	s.TLS = &tls.Config{Certificates: []tls.Certificate{id.server}}
	s.Config.ErrorLog = log.New(io.Discard, "", 0)
	s.StartTLS()
	t.Cleanup(s.Close)
	return s, id
}

// unauthorized responds with 401 and these WWW-Authenticate headers.
func unauthorized(offers ...string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		for _, o := range offers {
			w.Header().Add("WWW-Authenticate", o)
		}
		w.WriteHeader(http.StatusUnauthorized)
	}
}

// fixed always returns the same token.
type fixed struct{ token []byte }

func (f fixed) Token(context.Context, string, []byte) ([]byte, error) { return f.token, nil }
func (fixed) Verify(_ string, answer []byte) error                    { return kerberos.Verify(answer) }

func (fixed) Forget(string) {}

func (f fixed) Handshake(context.Context, string) (*kerberos.Handshake, error) {
	return &kerberos.Handshake{Token: f.token, Finish: func([]byte) (seal.Sealer, error) { return nil, errors.New("the service did not authenticate") }}, nil
}

// TestATicketThatIsTooLongForHTTP: the account is in hundreds of groups, and HTTP.sys rejects the request before it reaches WinRM.
func TestATicketThatIsTooLongForHTTP(t *testing.T) {
	t.Parallel()
	id := newIdentity(t)
	s, err := wsmanserver.New(wsmanserver.Options{
		Logger: kitlog.NewNopLogger(), Provider: nobody{}, TLS: &tls.Config{Certificates: []tls.Certificate{id.server}},
		Authenticate: func(string, string) bool { return false }, ProductVendor: "lab",
	})
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	serving.Go(func() { _ = s.Serve(l) })
	t.Cleanup(func() { _ = s.Close(); serving.Wait() })
	c := newClient(t, Options{
		Addresses: []string{l.Addr().String()}, Scheme: Kerberos, SPN: "HTTP/hv1", Tickets: fixed{make([]byte, 30<<10)}, TLS: &tls.Config{RootCAs: id.pool},
	})
	_, err = c.Invoke(t.Context(), Call{Namespace: "root/cimv2", Class: "Win32_Service", Method: "StartService"})
	checkText(t, err, "HTTP 400: Bad Request - Request Too Long", "Kerberos ticket", "MaxFieldLength", "MaxRequestBytes")
	var e *Error
	if !errors.As(err, &e) || e.Unknown() {
		t.Errorf("Invoke = %v, want a known outcome: nothing was done", err)
	}
}

// nobody is a Provider that must not be called.
type nobody struct{ wsmanserver.Provider }

func TestAuthenticationFailuresAreReportedAndNothingElseIsTried(t *testing.T) {
	t.Parallel()
	const basic = `Basic realm="WSMAN"`
	for name, c := range map[string]struct {
		scheme Scheme
		answer http.HandlerFunc
		reason dial.Reason
		says   []string
	}{
		"NTLM where only Basic is offered":       {NTLM, unauthorized(basic), dial.Auth, []string{"does not offer Negotiate", "scheme ntlm", "it offers Basic"}},
		"Kerberos where only Basic is offered":   {Kerberos, unauthorized(basic), dial.Auth, []string{"does not offer Negotiate", "scheme kerberos", "it offers Basic"}},
		"NTLM where nothing is offered":          {NTLM, unauthorized(), dial.Auth, []string{"it offers no scheme"}},
		"NTLM without a challenge":               {NTLM, unauthorized("Negotiate", "Kerberos", basic), dial.Auth, []string{"does not respond to scheme ntlm", "Negotiate, Kerberos, Basic"}},
		"NTLM with a challenge that is none":     {NTLM, unauthorized("Negotiate Z2FyYmFnZQ=="), dial.Auth, []string{"invalid NTLM challenge"}},
		"NTLM with a token that is no base64":    {NTLM, unauthorized("Negotiate !"), dial.Auth, []string{"not valid base64"}},
		"NTLM with a challenge without end":      {NTLM, unauthorized("Negotiate " + strings.Repeat("A", 2*maxToken)), dial.Auth, []string{"larger than"}},
		"NTLM where anyone is welcome":           {NTLM, func(w http.ResponseWriter, _ *http.Request) {}, dial.Auth, []string{"did not request a login"}},
		"Kerberos with a ticket that is refused": {Kerberos, unauthorized("Negotiate", basic), dial.Auth, []string{"rejected the ticket for " + machineSPN}},
		"Kerberos with an answer that is none":   {Kerberos, unauthorized("Negotiate Z2FyYmFnZQ=="), dial.Auth, []string{"invalid response"}},
		"NTLM where WinRM is forbidden":          {NTLM, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(403) }, dial.Permission, []string{"not allowed to use WinRM"}},
		"Kerberos where the path is unknown":     {Kerberos, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(404) }, dial.Protocol, []string{"HTTP 404"}},
		"NTLM with a body without end": {NTLM, func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusUnauthorized)
			_, _ = w.Write(make([]byte, maxLoginBody+1))
		}, dial.Protocol, []string{"empty request"}},
		"NTLM where the connection ends": {NTLM, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Connection", "close")
			w.Header().Add("WWW-Authenticate", "Negotiate "+base64.StdEncoding.EncodeToString([]byte("NTLMSSP\x00")))
			w.WriteHeader(http.StatusUnauthorized)
		}, dial.Protocol, []string{"during the login"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var mu sync.Mutex
			var schemes []string
			s, id := answering(t, func(w http.ResponseWriter, r *http.Request) {
				mu.Lock()
				scheme, _, _ := strings.Cut(r.Header.Get("Authorization"), " ")
				schemes = append(schemes, scheme)
				mu.Unlock()
				if body, err := io.ReadAll(r.Body); err != nil || len(body) > 0 {
					t.Errorf("a body of %d bytes left before anything was proven", len(body))
				}
				c.answer(w, r)
			})
			cl := clientOf(t, Options{
				Addresses: []string{address(s)}, Scheme: c.scheme, Username: account, TLS: &tls.Config{RootCAs: id.pool},
				Password: func() (string, error) { return accountPass, nil }, Tickets: fixed{[]byte("token")}, SPN: machineSPN,
			})
			_, err := cl.Identify(t.Context())
			if Reason(err) != c.reason {
				t.Errorf("Identify = %v, reason %q, want %q", err, Reason(err), c.reason)
			}
			checkText(t, err, c.says...)
			mu.Lock()
			defer mu.Unlock()
			for _, scheme := range schemes {
				if scheme != "Negotiate" {
					t.Errorf("a request went out with %q", scheme)
				}
			}
		})
	}
}

// checkText checks an error message, that it contains no secret, and that the outcome is known.
func checkText(t *testing.T, err error, says ...string) {
	t.Helper()
	if err == nil {
		t.Error("no error")
		return
	}
	for _, s := range says {
		if !strings.Contains(err.Error(), s) {
			t.Errorf("%v; want it to say %q", err, s)
		}
	}
	if strings.Contains(err.Error(), accountPass) {
		t.Errorf("the error shows the secret: %v", err)
	}
	if e, ok := err.(*Error); !ok || e.Unknown() {
		t.Errorf("%v leaves open whether anything was done", err)
	}
}

func TestNTLMsRefusalsAreOne(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		user, password string
		misbound       bool
	}{
		"wrong password":  {account, "wrong", false},
		"unknown account": {`CORP\nobody`, accountPass, false},
		"unknown domain":  {`ELSEWHERE\hv-reader`, accountPass, false},
		"relayed":         {account, accountPass, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newNegotiator(t, acceptor(t, sspi.Options{}), c.misbound)
			_, err := ntlmClient(t, address(n.Server), n.id, c.user, c.password).Identify(t.Context())
			if Reason(err) != dial.Auth {
				t.Errorf("Identify = %v, want %s", err, dial.Auth)
			}
			checkText(t, err, "rejected the account or its password")
			if got := n.requested(); len(got) != 2 {
				t.Errorf("%d requests; one try is one handshake: %+v", len(got), got)
			}
		})
	}
}

func TestKerberosRefusalsAreDistinguished(t *testing.T) {
	t.Parallel()
	r := kdctest.Start(t)
	r.Add("hv-reader", accountPass)
	services := keytab(t, r.Keytab(machineSPN, "HTTP/hv2.corp.example"))
	other := keytab(t, r.Keytab("HTTP/hv3.corp.example"))
	pass := func(p string) func() (string, error) { return func() (string, error) { return p, nil } }
	for name, c := range map[string]struct {
		spn, user, password string
		config              string
		keys                []byte
		misbound            bool
		says                string
	}{
		"wrong password":  {machineSPN, "hv-reader", "wrong", r.Config, services, false, "wrong password or key"},
		"unknown account": {machineSPN, "nobody", accountPass, r.Config, services, false, "unknown account"},
		"unknown service": {"HTTP/nowhere.corp.example", "hv-reader", accountPass, r.Config, services, false, "unknown service name"},
		"another's key":   {machineSPN, "hv-reader", accountPass, r.Config, other, false, "service name belongs to another account"},
		"relayed":         {machineSPN, "hv-reader", accountPass, r.Config, services, true, "rejected the ticket"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newNegotiator(t, acceptor(t, sspi.Options{Keytab: c.keys}), c.misbound)
			cl := clientOf(t, Options{
				Addresses: []string{address(n.Server)}, Scheme: Kerberos, SPN: c.spn, TLS: &tls.Config{RootCAs: n.id.pool},
				Tickets: tickets(t, kerberos.Options{Username: c.user, ConfigFile: c.config, Password: pass(c.password)}),
			})
			_, err := cl.Identify(t.Context())
			if Reason(err) != dial.Auth {
				t.Errorf("Identify = %v, want %s: the machine itself is not to blame", err, dial.Auth)
			}
			checkText(t, err, c.says)
		})
	}
}

func TestASilentKDCIsNoFaultOfTheMachine(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "krb5.conf")
		text := "[realms]\n " + kdctest.Name + " = {\n kdc = " + virtual.Port(t, wire.Hung).Addr().String() + "\n }\n"
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		password := func() (string, error) { return accountPass, nil }
		n := newNegotiator(t, acceptor(t, sspi.Options{}), false)
		c := clientOf(t, Options{
			Addresses: []string{address(n.Server)}, Scheme: Kerberos, SPN: machineSPN, TLS: &tls.Config{RootCAs: n.id.pool},
			Tickets: tickets(t, kerberos.Options{Username: "hv-reader@" + kdctest.Name, ConfigFile: file, Password: password}),
		})
		err := endsInTime(t, 2*time.Second, func(ctx context.Context) error {
			_, err := c.Identify(ctx)
			return err
		})
		if Reason(err) != dial.Auth {
			t.Errorf("Identify = %v, want %s", err, dial.Auth)
		}
		checkText(t, err, "KDC not responding")
	})
}

func TestServiceNameIsThatOfTheFirstName(t *testing.T) {
	t.Parallel()
	for want, addresses := range map[string][]string{
		"HTTP/hv1.corp.example": {"10.0.0.11", "HV1.corp.example:5986", "hv1-b"},
		"HTTP/hv2":              {"https://hv2/wsman"},
		"":                      {"10.0.0.11", "[2001:db8::1]:5986", "2001:db8::1"},
	} {
		got, err := ServiceName(addresses)
		if got != want || (err == nil) != (want != "") {
			t.Errorf("ServiceName(%q) = %q, %v, want %q", addresses, got, err, want)
		}
	}
	if _, err := New(Options{Addresses: []string{"10.0.0.11"}, Scheme: Kerberos, Tickets: fixed{[]byte("token")}}); err == nil || !strings.Contains(err.Error(), "set a service principal name") {
		t.Errorf("New with an address that is no name: %v", err)
	}
}

// leaf parses the certificate of a server.
func leaf(t *testing.T, c tls.Certificate) *x509.Certificate {
	t.Helper()
	cert, err := x509.ParseCertificate(c.Certificate[0])
	if err != nil {
		t.Fatal(err)
	}
	return cert
}

func TestNTLMShowsARefusedPasswordOnce(t *testing.T) {
	t.Parallel()
	n := newNegotiator(t, acceptor(t, sspi.Options{}), false)
	keeper := lockout.New(lockout.Domain, kitlog.NewNopLogger())
	current := "wrong"
	c := clientOf(t, Options{
		Addresses: []string{address(n.Server)}, Scheme: NTLM, Username: account, Lockout: keeper, Peer: "HV1",
		Password: func() (string, error) { return current, nil }, TLS: &tls.Config{RootCAs: n.id.pool},
	})
	for range 3 {
		_, err := c.Identify(t.Context())
		if Reason(err) != dial.Auth {
			t.Fatalf("Identify = %v, want %s", err, dial.Auth)
		}
		checkText(t, err, "rejected the account or its password")
	}
	if got := n.requested(); len(got) != 2 {
		t.Errorf("%d requests; one try is one handshake: %+v", len(got), got)
	}
	current = accountPass
	if _, err := c.Identify(t.Context()); err != nil {
		t.Errorf("the right password is held back: %v", err)
	}
}

// TestARejectionRightAfterABoot: a machine that has not reached its domain yet rejects the right password. It gets a second try.
func TestARejectionRightAfterABoot(t *testing.T) {
	t.Parallel()
	const password = "not checked yet"
	n := newNegotiator(t, acceptor(t, sspi.Options{}), false)
	keeper := lockout.New(lockout.Domain, kitlog.NewNopLogger())
	elsewhere, err := keeper.Try(t.Context(), "HV2", password)
	if err != nil {
		t.Fatal(err)
	}
	elsewhere.Accepted()
	away := servetest.Port(t, wire.Refusing).Addr().String()
	c := clientOf(t, Options{
		Addresses: []string{away, address(n.Server)}, Scheme: NTLM, Username: account, Lockout: keeper, Peer: "HV1",
		Password: func() (string, error) { return password, nil }, TLS: &tls.Config{RootCAs: n.id.pool},
	})
	if _, err := c.Identify(t.Context()); Reason(err) != dial.Auth {
		t.Fatalf("Identify = %v, want %s", err, dial.Auth)
	}
	if held, ok := errors.AsType[*lockout.Blocked](keeper.Check("HV1", password)); !ok || time.Until(held.Until) > time.Minute {
		t.Errorf("after the rejection: %v, want that the password is held back for a minute", held)
	}
}

// TestAnErrorBeforeThePasswordProvesNothing: a server that fails at our first message has not seen the password.
func TestAnErrorBeforeThePasswordProvesNothing(t *testing.T) {
	t.Parallel()
	keeper := lockout.New(lockout.Domain, kitlog.NewNopLogger())
	refuse := func(peer string) error {
		try, err := keeper.Try(t.Context(), peer, "wrong")
		if err == nil {
			try.Refused(errAccountRefused)
		}
		return err
	}
	if err := refuse("HV1"); err != nil {
		t.Fatal(err)
	}
	s := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusInternalServerError) }))
	t.Cleanup(s.Close)
	pool := x509.NewCertPool()
	pool.AddCert(s.Certificate())
	c := clientOf(t, Options{
		Addresses: []string{address(s)}, Scheme: NTLM, Username: account, TLS: &tls.Config{RootCAs: pool}, Lockout: keeper, Peer: "HV2",
		Password: func() (string, error) { return "wrong", nil },
	})
	if _, err := c.Identify(t.Context()); Reason(err) != dial.Protocol {
		t.Errorf("Identify = %v, want %s", err, dial.Protocol)
	}
	if err := refuse("HV3"); err != nil {
		t.Fatal(err)
	}
	var held *lockout.Blocked
	if err := refuse("HV4"); !errors.As(err, &held) || time.Until(held.Until) < time.Minute {
		t.Errorf("after two hosts rejected a password: %v, want it held back for longer: an error before it was sent does not make it right", err)
	}
}

// TestALateAnswerCounts: the domain controller checks the password longer than the caller waits, and counts a wrong one in any case. So the
// login still reads the answer: a wrong password is sent once, and the right one is not held back.
func TestALateAnswerCounts(t *testing.T) {
	const delay, impatience = 400 * time.Millisecond, 200 * time.Millisecond
	for _, scheme := range []string{"https", "http"} {
		for _, password := range []string{"wrong", accountPass} {
			virtual.Run(t, scheme+" "+password, func(t *testing.T) {
				var rejected, slow atomic.Int64
				a, err := sspi.New(sspi.Options{
					Domain: "CORP", Computer: "HV1", Rejected: func() { rejected.Add(1) },
					Password: func(string) (string, bool) {
						if slow.Add(1) <= 3 {
							time.Sleep(delay)
						}
						return accountPass, true
					},
				})
				if err != nil {
					t.Fatal(err)
				}
				o := Options{
					Scheme: NTLM, Username: account, Lockout: lockout.New(lockout.Domain, kitlog.NewNopLogger()), Peer: "HV1",
					Password: func() (string, error) { return password, nil },
				}
				if scheme == "https" {
					n := newNegotiator(t, a, false)
					o.Addresses, o.TLS = []string{address(n.Server)}, &tls.Config{RootCAs: n.id.pool}
				} else {
					o.Addresses = []string{newTampered(t, a).URL}
				}
				c := clientOf(t, o)
				ctx, cancel := context.WithTimeout(t.Context(), impatience)
				if _, err := c.Identify(ctx); Reason(err) == dial.Auth {
					t.Errorf("the caller left before the answer, and got %v", err)
				}
				cancel()
				for range 3 {
					if _, err = c.Identify(t.Context()); (err == nil) != (password == accountPass) {
						t.Errorf("Identify = %v", err)
					}
				}
				if n := rejected.Load(); n > 1 {
					t.Errorf("the domain counted %d wrong passwords, want 1", n)
				}
			})
		}
	}
}

// TestALostAnswerCounts: the server closes the connection instead of answering the first login. The password may be wrong, so it is not
// sent again at once.
func TestALostAnswerCounts(t *testing.T) {
	t.Parallel()
	a := acceptor(t, sspi.Options{})
	var proofs atomic.Int64
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h, _ := r.Context().Value(handshakeKey{}).(*sspi.Handshake)
		token, _ := base64.StdEncoding.DecodeString(strings.TrimPrefix(r.Header.Get("Authorization"), "Negotiate "))
		reply, err := h.Accept(token)
		if err != nil {
			proofs.Add(1)
			panic(http.ErrAbortHandler)
		}
		w.Header().Set("WWW-Authenticate", "Negotiate "+base64.StdEncoding.EncodeToString(reply))
		w.WriteHeader(http.StatusUnauthorized)
	}))
	s.Config.ConnContext = func(ctx context.Context, _ net.Conn) context.Context {
		return context.WithValue(ctx, handshakeKey{}, a.Handshake(nil))
	}
	// Under Wine, a connection that is reset before its accept would end a server with a plain listener.
	s.Listener.Close()
	port, err := wire.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s.Listener = port
	s.Start()
	t.Cleanup(s.Close)
	c := clientOf(t, Options{
		Addresses: []string{s.URL}, Scheme: NTLM, Username: account, Lockout: lockout.New(lockout.Domain, kitlog.NewNopLogger()), Peer: "HV1",
		Password: func() (string, error) { return "wrong", nil },
	})
	for range 5 {
		if _, err := c.Identify(t.Context()); err == nil {
			t.Fatal("a closed connection is an answer")
		}
	}
	_, err = c.Identify(t.Context())
	checkText(t, err, "HV1 did not answer the login; the password may be wrong")
	if n := proofs.Load(); n != 1 {
		t.Errorf("the password was sent %d times, want 1", n)
	}
}
