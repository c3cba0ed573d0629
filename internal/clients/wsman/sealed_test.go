package wsman

import (
	"context"
	"encoding/base64"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	kitlog "github.com/go-kit/log"

	"github.com/hypervigil/hypervigil/internal/clients/auth/kerberos"
	"github.com/hypervigil/hypervigil/internal/clients/auth/lockout"
	"github.com/hypervigil/hypervigil/internal/clients/auth/seal"
	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/lab/sspi"
	"github.com/hypervigil/hypervigil/internal/test/support/kdctest"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// answer is a response before an attacker changes it.
type answer struct {
	status      int
	contentType string
	body        []byte
}

// tampered is an HTTP server whose responses an attacker changes.
type tampered struct {
	*httptest.Server

	mu     sync.Mutex
	texts  []string // of the decrypted requests
	logins int
	// skip makes the server encrypt a message that is lost before the next response.
	skip bool
	// tamper changes an encrypted response; asked is the body of the request. nil changes nothing.
	tamper func(asked []byte, a answer) answer
	// login changes the response to a login.
	login func(a answer) answer
	// terse makes the server reject a login without a reason, as servers with MIT's library do.
	terse bool
}

// line is the state of a connection.
type line struct {
	handshake *sspi.Handshake
	last      []byte // encrypted response
}

func newTampered(t *testing.T, a *sspi.Acceptor) *tampered {
	t.Helper()
	m := &tampered{}
	m.Server = virtual.Unstarted(t, http.HandlerFunc(m.serve))
	m.Config.ErrorLog = log.New(io.Discard, "", 0)
	m.Config.ConnContext = func(ctx context.Context, _ net.Conn) context.Context {
		return context.WithValue(ctx, handshakeKey{}, &line{handshake: a.Handshake(nil)})
	}
	m.Start()
	return m
}

func (t *tampered) serve(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return
	}
	l, _ := r.Context().Value(handshakeKey{}).(*line)
	_, token, isLogin := strings.Cut(r.Header.Get("Authorization"), " ")
	var reply []byte
	if isLogin { // without the lock, because a slow domain controller would stop virtual time
		raw, _ := base64.StdEncoding.DecodeString(token)
		reply, _ = l.handshake.Accept(raw)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	a := answer{status: http.StatusOK}
	if isLogin {
		t.logins++
		w.Header().Set("WWW-Authenticate", strings.TrimSpace("Negotiate "+base64.StdEncoding.EncodeToString(reply)))
		if l.handshake.User() == "" {
			a.status = http.StatusUnauthorized
			if t.terse {
				w.Header().Set("WWW-Authenticate", "Negotiate")
			}
		}
		if t.login != nil {
			a = t.login(a)
		}
	} else {
		text, err := seal.Read(l.handshake.Sealer(), r.Header.Get("Content-Type"), body)
		if err != nil {
			w.WriteHeader(http.StatusBadRequest)
			return
		}
		t.texts = append(t.texts, string(text))
		if t.skip {
			t.skip = false
			_, _, _ = l.handshake.Sealer().Seal([]byte("lost"))
		}
		a.contentType, a.body, _ = seal.Write(l.handshake.Sealer(), seal.Negotiate, []byte(identified))
		sealed := a.body
		if t.tamper != nil {
			a = t.tamper(body, answer{a.status, a.contentType, slices.Clone(a.body)})
		}
		if a.body == nil {
			a.body = l.last // the previous response
		}
		l.last = sealed
	}
	w.Header().Set("Content-Type", a.contentType)
	w.WriteHeader(a.status)
	_, _ = w.Write(a.body)
}

// set changes the attack.
func (t *tampered) set(do func(*tampered)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	do(t)
}

// asked returns the number of decrypted requests and of login tokens.
func (t *tampered) asked() (messages, logins int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.texts), t.logins
}

// clientsOf returns, for each scheme that works over HTTP, a function that creates a server and its client.
func clientsOf(t *testing.T) map[Scheme]func(t *testing.T) (*tampered, *Client) {
	t.Helper()
	r := kdctest.Start(t)
	r.Add("hv-reader", accountPass)
	services := keytab(t, r.Keytab(machineSPN))
	password := func() (string, error) { return accountPass, nil }
	shared := tickets(t, kerberos.Options{Username: "hv-reader@" + r.Name, ConfigFile: r.Config, Password: password})
	return map[Scheme]func(t *testing.T) (*tampered, *Client){
		NTLM: func(t *testing.T) (*tampered, *Client) {
			m := newTampered(t, acceptor(t, sspi.Options{}))
			return m, clientOf(t, Options{Addresses: []string{m.URL}, Scheme: NTLM, Username: account, Password: password})
		},
		Kerberos: func(t *testing.T) (*tampered, *Client) {
			m := newTampered(t, acceptor(t, sspi.Options{Keytab: services}))
			return m, clientOf(t, Options{Addresses: []string{m.URL}, Scheme: Kerberos, SPN: machineSPN, Tickets: shared})
		},
	}
}

var command = Call{Namespace: "root/cimv2", Class: "Win32_Service", Method: "StartService"}

// TestInvalidResponsesAreRejected: the outcome of a command is unknown, and a read is repeated over a new connection.
func TestInvalidResponsesAreRejected(t *testing.T) {
	t.Parallel()
	const forged = "FORGED"
	clear := func(status int, text string) func([]byte, answer) answer {
		return func([]byte, answer) answer { return answer{status, contentType, []byte(text)} }
	}
	notFound := strings.ReplaceAll(wsmanFault("DestinationUnreachable", "2150858752"), "said", forged)
	cases := map[string]func(asked []byte, a answer) answer{
		"a bit altered":       func(_ []byte, a answer) answer { a.body[len(a.body)-30] ^= 1; return a },
		"the last one again":  func(_ []byte, a answer) answer { a.body = nil; return a },
		"cut":                 func(_ []byte, a answer) answer { a.body = a.body[:len(a.body)-40]; return a },
		"our own message":     func(asked []byte, a answer) answer { a.body = asked; return a },
		"a result in clear":   clear(http.StatusOK, strings.ReplaceAll(identified, "test", forged)),
		"a fault in clear":    clear(http.StatusInternalServerError, notFound),
		"a 400":               clear(http.StatusBadRequest, forged),
		"a 401":               clear(http.StatusUnauthorized, forged),
		"a 403":               clear(http.StatusForbidden, forged),
		"a page of HTTP.sys":  clear(http.StatusServiceUnavailable, "<h2>"+forged+"</h2>"),
		"a redirect":          clear(http.StatusFound, forged),
		"one message is lost": nil,
	}
	garbled := map[string]bool{"a 400": true, "a bit altered": true, "a result in clear": false, "a page of HTTP.sys": false}
	for scheme, start := range clientsOf(t) {
		for name, tamper := range cases {
			t.Run(string(scheme)+", "+name, func(t *testing.T) {
				t.Parallel()
				m, c := start(t)
				identify := func() error { _, err := c.Identify(t.Context()); return err }
				if err := identify(); err != nil {
					t.Fatal(err)
				}
				_, login := m.asked()
				m.set(func(m *tampered) { m.tamper, m.skip = tamper, tamper == nil })
				_, err := c.Invoke(t.Context(), command)
				var e *Error
				if !errors.As(err, &e) || !e.Unknown() || e.Cause != dial.Protocol || e.Fault != nil || strings.Contains(err.Error(), forged) {
					t.Errorf("Invoke = %v; want an unknown outcome, and no word of the answer", err)
				}
				if want, ok := garbled[name]; ok && errors.Is(err, ErrGarbled) != want {
					t.Errorf("Invoke = %v; want ErrGarbled: %t", err, want)
				}
				if messages, logins := m.asked(); messages != 2 || logins != login {
					t.Errorf("%d messages and %d tokens after one read and one command, want 2 and %d", messages, logins, login)
				}
				m.set(func(m *tampered) { m.tamper = nil })
				if err := identify(); err != nil {
					t.Errorf("the next read: %v", err)
				}
				if _, logins := m.asked(); logins != 2*login {
					t.Errorf("the connection is used again after an answer that was refused")
				}
				// A read over an idle connection is repeated over a new one.
				m.set(func(m *tampered) {
					m.skip = tamper == nil
					if tamper != nil {
						m.tamper = func(asked []byte, a answer) answer { m.tamper = nil; return tamper(asked, a) }
					}
				})
				if err := identify(); err != nil {
					t.Errorf("a read on a connection that had gone bad: %v", err)
				}
			})
		}
	}
}

// TestHTTPStatusIsIgnored: the status line is not encrypted.
func TestHTTPStatusIsIgnored(t *testing.T) {
	t.Parallel()
	m := newTampered(t, acceptor(t, sspi.Options{}))
	m.set(func(m *tampered) {
		m.tamper = func(_ []byte, a answer) answer { a.status = http.StatusUnauthorized; return a }
	})
	if id, err := ntlmClient(t, m.URL, identity{}, account, accountPass).Identify(t.Context()); err != nil || id.ProductVendor != "test" {
		t.Errorf("Identify = %v, %v", id, err)
	}
}

// TestNothingIsSentUnencrypted: without a session key, neither a message nor a password is sent, whatever the server responds.
func TestNothingIsSentUnencrypted(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		answer http.HandlerFunc
		reason dial.Reason
		says   string
	}{
		"only Basic":        {unauthorized(`Basic realm="WSMAN"`), dial.Auth, "it offers Basic"},
		"anyone is welcome": {func(http.ResponseWriter, *http.Request) {}, dial.Auth, ""},
		"a fault instead of a login": {func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusInternalServerError)
			_, _ = io.WriteString(w, wsmanFault("DestinationUnreachable", "2150858752"))
		}, dial.Protocol, "HTTP 500"},
		"WinRM is stopped": {func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusServiceUnavailable)
			_, _ = io.WriteString(w, "<h2>Service Unavailable</h2>")
		}, dial.Protocol, "Service Unavailable"},
	} {
		for _, scheme := range []Scheme{NTLM, Kerberos} {
			t.Run(string(scheme)+", "+name, func(t *testing.T) {
				t.Parallel()
				s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					if body, err := io.ReadAll(r.Body); err != nil || len(body) > 0 || !strings.HasPrefix(r.Header.Get("Authorization"), "Negotiate ") {
						t.Errorf("%d bytes left with %q", len(body), r.Header.Get("Authorization"))
					}
					c.answer(w, r)
				}))
				t.Cleanup(s.Close)
				cl := clientOf(t, Options{
					Addresses: []string{s.URL}, Scheme: scheme, Username: account, SPN: machineSPN, Tickets: fixed{[]byte("token")},
					Password: func() (string, error) { return accountPass, nil },
				})
				_, err := cl.Invoke(t.Context(), command)
				var e *Error
				if !errors.As(err, &e) || e.Cause != c.reason || e.Fault != nil || e.Sent {
					t.Errorf("Invoke = %v, want reason %s, no fault, and nothing sent", err, c.reason)
				}
				checkText(t, err, c.says)
			})
		}
	}
}

// TestForged401BlocksOneServer: an attacker can pretend that one server rejects the password. Others are not affected.
func TestForged401BlocksOneServer(t *testing.T) {
	t.Parallel()
	keeper := lockout.New(lockout.Domain, kitlog.NewNopLogger())
	machine := func(name string) (*tampered, *Client) {
		m := newTampered(t, acceptor(t, sspi.Options{}))
		return m, clientOf(t, Options{
			Addresses: []string{m.URL}, Scheme: NTLM, Username: account, Lockout: keeper, Peer: name,
			Password: func() (string, error) { return accountPass, nil },
		})
	}
	_, good := machine("HV1")
	if _, err := good.Identify(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"HV2", "HV3", "HV4", "HV5"} {
		m, c := machine(name)
		m.login = func(a answer) answer { a.status = http.StatusUnauthorized; return a }
		for range 3 {
			if _, err := c.Identify(t.Context()); Reason(err) != dial.Auth {
				t.Errorf("Identify = %v, want %s", err, dial.Auth)
			}
		}
		if _, logins := m.asked(); logins != 2 {
			t.Errorf("%d tokens went to a machine that refused the password, want those of one login", logins)
		}
	}
	_, another := machine("HV6")
	if _, err := another.Identify(t.Context()); err != nil {
		t.Errorf("the account is held back where nobody refused it: %v", err)
	}
}

// TestForged200ProvesNoPassword: only an encrypted response proves that the password is right, not the status of the login.
func TestForged200ProvesNoPassword(t *testing.T) {
	t.Parallel()
	keeper := lockout.New(lockout.Domain, kitlog.NewNopLogger())
	for _, name := range []string{"HV1", "HV2", "HV3", "HV4"} {
		m := newTampered(t, acceptor(t, sspi.Options{}))
		c := clientOf(t, Options{
			Addresses: []string{m.URL}, Scheme: NTLM, Username: account, Lockout: keeper, Peer: name,
			Password: func() (string, error) { return "wrong", nil },
		})
		tokens := 0
		m.login = func(a answer) answer {
			if tokens++; tokens == 2 {
				a.status = http.StatusOK
			}
			return a
		}
		_, err := c.Identify(t.Context())
		if err == nil {
			t.Fatal("a wrong password gets an answer")
		}
		m.set(func(m *tampered) { m.login = nil })
		_, _ = c.Identify(t.Context()) // a real rejection
	}
	shown := 0
	for range 4 {
		if try, err := keeper.Try(t.Context(), "HV5", "wrong"); err == nil {
			try.Done()
			shown++
		}
	}
	if shown > 0 {
		t.Error("a wrong password goes on to other machines: a forged 200 made it right")
	}
}

// TestCanceledRequestEndsItsConnection: the response may still arrive, and the server counts messages.
func TestCanceledRequestEndsItsConnection(t *testing.T) {
	t.Parallel()
	for scheme, start := range clientsOf(t) {
		t.Run(string(scheme), func(t *testing.T) {
			t.Parallel()
			m, c := start(t)
			if _, err := c.Identify(t.Context()); err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithCancel(t.Context())
			m.set(func(m *tampered) {
				m.tamper = func(_ []byte, a answer) answer { cancel(); return a }
			})
			_, _ = c.Identify(ctx)
			m.set(func(m *tampered) { m.tamper = nil })
			if _, err := c.Identify(t.Context()); err != nil {
				t.Errorf("the next question: %v", err)
			}
		})
	}
}

// TestConnectionEndsWithItsTicket, and several requests need only one login.
func TestConnectionEndsWithItsTicket(t *testing.T) {
	t.Parallel()
	for scheme, start := range clientsOf(t) {
		t.Run(string(scheme), func(t *testing.T) {
			t.Parallel()
			m, c := start(t)
			for range 3 {
				if _, err := c.Identify(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
			_, once := m.asked()
			if want := map[Scheme]int{NTLM: 2, Kerberos: 1}[scheme]; once != want {
				t.Errorf("%d tokens for three questions, want %d", once, want)
			}
			s, ok := c.endpoints[0].pool.idle[0].session.(*sealed)
			if !ok || (scheme == Kerberos) != (time.Until(s.keys.until) > time.Hour) {
				t.Fatalf("the connection may be used until %v", s.keys.until)
			}
			s.keys.until = time.Now().Add(-time.Second)
			if _, err := c.Identify(t.Context()); err != nil {
				t.Fatal(err)
			}
			if _, logins := m.asked(); logins != 2*once {
				t.Error("a connection is used after its ticket's end")
			}
		})
	}
}

// TestASilentLoginLeavesTimeForTheNextAddress, as a silent TLS handshake does.
func TestASilentLoginLeavesTimeForTheNextAddress(t *testing.T) {
	t.Parallel()
	mute := newRawServer(t, func(_ identity, c net.Conn) { silent(c) })
	for scheme, start := range clientsOf(t) {
		t.Run(string(scheme), func(t *testing.T) {
			t.Parallel()
			_, c := start(t)
			first, err := newEndpoint("http://"+mute.port.Addr().String(), nil, scheme)
			if err != nil {
				t.Fatal(err)
			}
			c.endpoints = append([]*endpoint{first}, c.endpoints...)
			err = endsInTime(t, 20*time.Second, func(ctx context.Context) error {
				_, err := c.Invoke(ctx, command)
				return err
			})
			if err != nil {
				t.Errorf("Invoke = %v, want the answer of the second address", err)
			}
		})
	}
}
