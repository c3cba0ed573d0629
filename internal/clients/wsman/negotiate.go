package wsman

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/auth/channelbinding"
	"github.com/hypervigil/hypervigil/internal/clients/auth/kerberos"
	"github.com/hypervigil/hypervigil/internal/clients/auth/lockout"
	"github.com/hypervigil/hypervigil/internal/clients/auth/ntlm"
)

// Limits for responses before the login. The largest token of Windows has 64 KiB (MaxTokenSize).
const (
	maxToken = 64 << 10
	maxBlank = 64 << 10 // the body of a response to an empty request
)

// negotiate is the HTTP scheme of both NTLM and Kerberos (RFC 4559). WinRM enables it by default, and disables Basic (MS-WSMV
// 2.2.4.34).
const negotiate = "Negotiate"

// Tickets logs in with Kerberos.
type Tickets interface {
	// Token returns a token for the service, bound to the TLS connection by applicationData if that is not empty.
	Token(ctx context.Context, spn string, applicationData []byte) ([]byte, error)
	// Verify checks the response of the service to a token. It returns nil if the token was accepted, or if the response is empty.
	Verify(spn string, answer []byte) error
	// Forget drops the ticket, because the service rejected it without a reason. The next login uses a new one.
	Forget(spn string)
	// Handshake starts the login for a connection without TLS, which gives both sides a session key.
	Handshake(ctx context.Context, spn string) (*kerberos.Handshake, error)
}

// ServiceName returns the default service principal name: HTTP/ and the first address that is a host name. Windows registers HOST/
// for each computer, which includes HTTP/ (learn.microsoft.com, "SPN-Mappings attribute").
func ServiceName(addresses []string) (string, error) {
	for _, a := range addresses {
		host := a
		if _, after, ok := strings.Cut(a, "://"); ok {
			host = after
		}
		host, _, _ = strings.Cut(host, "/")
		if h, _, err := net.SplitHostPort(host); err == nil {
			host = h
		}
		host = strings.TrimSuffix(strings.ToLower(host), ".")
		if host != "" && net.ParseIP(stripZone(strings.Trim(host, "[]"))) == nil {
			return "HTTP/" + host, nil
		}
	}
	return "", fmt.Errorf("no host name for Kerberos in the addresses %q; set a service principal name", addresses)
}

// authError means that the login failed. It never contains a secret.
type authError struct{ err error }

// Error returns the cause.
func (e *authError) Error() string { return e.err.Error() }

// Unwrap returns the cause.
func (e *authError) Unwrap() error { return e.err }

// refuse creates an authError.
func refuse(format string, args ...any) error { return &authError{fmt.Errorf(format, args...)} }

// boundConn is a connection over TLS that logs in once, before the first request. It is used by one goroutine at a time.
type boundConn struct {
	authenticate func(ctx context.Context, exchange exchangeToken) (*http.Response, error)
	done         bool
}

var _ Session = (*boundConn)(nil)

// errClosesAfterLogin means that the login cannot be used, because it belongs to the connection.
var errClosesAfterLogin = errors.New("the server closed the connection after the login")

// exchangeToken sends a token with an empty request and returns the response. If ctx is not that of the session, the connection stays open
// until it ends, even if the caller leaves earlier.
type exchangeToken func(ctx context.Context, token []byte) (*http.Response, error)

// RoundTrip logs the connection in before its first request.
func (b *boundConn) RoundTrip(ctx context.Context, req *http.Request, send Send) (*http.Response, error) {
	if !b.done {
		resp, err := b.authenticate(ctx, func(ctx context.Context, token []byte) (*http.Response, error) {
			return sendToken(ctx, req, send, token)
		})
		if err != nil || resp.StatusCode < 200 || resp.StatusCode > 299 {
			return resp, err
		}
		if resp.Close {
			return nil, errClosesAfterLogin
		}
		b.done = true
	}
	return send(req)
}

// authenticated reports whether the connection of a session was logged in.
func authenticated(s Session) bool {
	b, ok := s.(*boundConn)
	return ok && b.done
}

// sendToken implements exchangeToken. WinRM responds to an empty request with 200 and no body after the login, as pywinrm relies on
// (winrm/transport.py, setup_encryption).
func sendToken(ctx context.Context, req *http.Request, send Send, token []byte) (*http.Response, error) {
	blank := req.Clone(ctx)
	blank.Body, blank.GetBody, blank.ContentLength = http.NoBody, nil, 0
	blank.Header.Set("Authorization", negotiate+" "+base64.StdEncoding.EncodeToString(token))
	resp, err := send(blank)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	kept, err := io.ReadAll(io.LimitReader(resp.Body, maxBlank+1))
	if err != nil {
		return nil, err
	}
	if len(kept) > maxBlank {
		return nil, fmt.Errorf("the response to an empty request is larger than %d bytes", maxBlank)
	}
	resp.Body = io.NopCloser(bytes.NewReader(kept))
	return resp, nil
}

// offers returns the schemes in a response, and the token of Negotiate if there is one.
func offers(resp *http.Response) (schemes string, negotiated bool, token []byte, err error) {
	values := resp.Header.Values("WWW-Authenticate")
	for _, v := range values {
		scheme, rest, _ := strings.Cut(strings.TrimSpace(v), " ")
		scheme = strings.TrimSuffix(scheme, ",")
		if !strings.EqualFold(scheme, negotiate) {
			continue
		}
		negotiated = true
		if rest, _, _ = strings.Cut(strings.TrimSpace(rest), ","); rest == "" {
			continue
		}
		if base64.StdEncoding.DecodedLen(len(rest)) > maxToken {
			return "", true, nil, refuse("the token of the server is larger than %d bytes", maxToken)
		}
		if token, err = base64.StdEncoding.DecodeString(rest); err != nil {
			return "", true, nil, refuse("the token of the server is not valid base64")
		}
	}
	return offered(values), negotiated, token, nil
}

// offered lists the names of the schemes, without their tokens.
func offered(values []string) string {
	var names []string
	for _, v := range values {
		name, _, _ := strings.Cut(strings.TrimSpace(v), " ")
		names = append(names, name)
	}
	if len(names) == 0 {
		return "no scheme"
	}
	return fmt.Sprintf("%.200s", strings.Join(names, ", "))
}

// windowsAccount logs in with NTLM.
type windowsAccount struct {
	secret
	away *atomic.Int64 // the last time that a connection to the server failed, in Unix nanoseconds
}

var (
	_ Authenticator = windowsAccount{}
	_ sealing       = windowsAccount{}
)

// Session implements Authenticator.
func (w windowsAccount) Session(state tls.ConnectionState) (Session, error) {
	binding := channelbinding.ServerEndPoint(state)
	return &boundConn{authenticate: func(ctx context.Context, exchange exchangeToken) (*http.Response, error) {
		return w.authenticate(ctx, binding, exchange)
	}}, nil
}

// authenticate logs in over TLS.
func (w windowsAccount) authenticate(ctx context.Context, binding []byte, exchange exchangeToken) (*http.Response, error) {
	w.lockout.Restarted(w.peer, w.peer, time.Unix(0, w.away.Load()))
	_, _, resp, err := w.handshake(ctx, binding, exchange, func(try *lockout.Try, resp *http.Response) {
		switch {
		case resp.StatusCode == http.StatusUnauthorized && try.Starting(): // it may not have reached its domain yet
			try.RefusedAtStart(errAccountRefused)
		case resp.StatusCode == http.StatusUnauthorized:
			try.Refused(errAccountRefused)
		case answered(resp):
			try.Accepted()
		default:
			try.Done()
		}
	})
	return resp, err
}

// Sealed implements sealing.
func (w windowsAccount) Sealed() Session { return &sealed{login: w.login} }

// login logs in over HTTP. Only the first encrypted response proves that the password is right.
func (w windowsAccount) login(ctx context.Context, exchange exchangeToken) (_ keys, err error) {
	h, try, resp, err := w.handshake(ctx, nil, exchange, func(try *lockout.Try, resp *http.Response) {
		if resp.StatusCode == http.StatusUnauthorized {
			try.Doubted(errAccountRefused)
		}
		try.Answered()
	})
	if err != nil {
		return keys{}, err
	}
	defer func() {
		if err != nil {
			try.Done()
		}
	}()
	if err := loggedIn(resp); err != nil {
		return keys{}, err
	}
	sealer, err := h.Sealer()
	if err != nil {
		return keys{}, &authError{err}
	}
	return keys{sealer: sealer, try: try}, nil
}

// errAccountRefused is the status 401 after the last message of NTLM. Windows does not report whether the name, the password, the
// clock or the channel binding is wrong.
var errAccountRefused = refuse("HTTP 401: the server rejected the account or its password (scheme %s)", NTLM)

// recordLogin records for the lockout what a response says about the password.
type recordLogin func(*lockout.Try, *http.Response)

// handshake exchanges the messages of NTLM and returns the last response. A rejected password is an error. The Handshake and the Try are
// nil if the server failed before it saw a proof of the password.
func (w windowsAccount) handshake(
	ctx context.Context, binding []byte, exchange exchangeToken, j recordLogin,
) (*ntlm.Handshake, *lockout.Try, *http.Response, error) {
	password, err := w.reveal()
	if err != nil {
		return nil, nil, nil, err
	}
	h, err := ntlm.New(w.username, password)
	if err != nil {
		return nil, nil, nil, &authError{err}
	}
	first, err := h.Negotiate()
	if err != nil {
		return nil, nil, nil, &authError{err}
	}
	resp, err := exchange(ctx, first)
	if err != nil {
		return nil, nil, nil, err
	}
	if resp.StatusCode != http.StatusUnauthorized {
		if resp.StatusCode/100 == 2 {
			return nil, nil, nil, refuse("HTTP %d: the server did not request a login (scheme %s)", resp.StatusCode, NTLM)
		}
		return nil, nil, resp, nil
	}
	challenge, err := challengeOf(resp)
	if err != nil {
		return nil, nil, nil, err
	}
	last, err := h.Authenticate(challenge, binding)
	if err != nil {
		return nil, nil, nil, &authError{err}
	}
	try, err := w.try(ctx, password)
	if err != nil {
		return nil, nil, nil, err
	}
	if resp, err = show(ctx, try, last, exchange, j); err != nil {
		return nil, nil, nil, err // show has ended the Try, or will do so when the server responds
	}
	return h, try, resp, nil
}

// challengeOf returns the challenge in the response to the first message.
func challengeOf(resp *http.Response) ([]byte, error) {
	schemes, negotiated, challenge, err := offers(resp)
	switch {
	case err != nil:
		return nil, err
	case !negotiated:
		return nil, refuse("HTTP 401: %w %s, which scheme %s needs; it offers %s", ErrNotOffered, negotiate, NTLM, schemes)
	case len(challenge) == 0:
		return nil, refuse("HTTP 401: the server offers %s, but does not respond to scheme %s; NTLM may be disabled there", schemes, NTLM)
	case resp.Close:
		return nil, errors.New("the server closed the connection during the login")
	}
	return challenge, nil
}

// show sends the proof of the password and returns the response. If the server may be the first to accept the password, its response
// counts even after the caller has left, so a goroutine waits for it. That ends after lockout.AnswerTimeout at the latest.
func show(ctx context.Context, try *lockout.Try, proof []byte, exchange exchangeToken, j recordLogin) (*http.Response, error) {
	try.Sending()
	send := func(ctx context.Context) (*http.Response, error) {
		resp, err := exchange(ctx, proof)
		switch {
		case errors.Is(err, errNotSent):
			try.Done()
		case err != nil:
			try.Unanswered(err)
		case resp.StatusCode == http.StatusUnauthorized:
			j(try, resp)
			err = errAccountRefused
		default:
			j(try, resp)
		}
		return resp, err
	}
	if !try.First() {
		return send(ctx)
	}
	type result struct {
		resp *http.Response
		err  error
	}
	results := make(chan result, 1)
	go func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lockout.AnswerTimeout)
		defer cancel()
		resp, err := send(ctx)
		results <- result{resp, err}
	}()
	select {
	case r := <-results:
		return r.resp, r.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// ticketed logs in with Kerberos.
type ticketed struct {
	tickets Tickets
	spn     string
}

var (
	_ Authenticator = ticketed{}
	_ sealing       = ticketed{}
)

// Session implements Authenticator.
func (t ticketed) Session(state tls.ConnectionState) (Session, error) {
	binding := channelbinding.ServerEndPoint(state)
	return &boundConn{authenticate: func(ctx context.Context, exchange exchangeToken) (*http.Response, error) {
		return t.authenticate(ctx, binding, exchange)
	}}, nil
}

// authenticate logs in over TLS.
func (t ticketed) authenticate(ctx context.Context, binding []byte, exchange exchangeToken) (*http.Response, error) {
	token, err := t.tickets.Token(ctx, t.spn, binding)
	if err != nil {
		return nil, &authError{err}
	}
	resp, answer, err := t.show(ctx, token, exchange)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode/100 == 2 {
		if err := t.tickets.Verify(t.spn, answer); err != nil {
			return nil, &authError{err}
		}
	}
	return resp, nil
}

// Sealed implements sealing.
func (t ticketed) Sealed() Session { return &sealed{login: t.login} }

// login logs in over HTTP. The service authenticates as well, before any message is sent.
func (t ticketed) login(ctx context.Context, exchange exchangeToken) (keys, error) {
	h, err := t.tickets.Handshake(ctx, t.spn)
	if err != nil {
		return keys{}, &authError{err}
	}
	resp, answer, err := t.show(ctx, h.Token, exchange)
	if err != nil {
		return keys{}, err
	}
	if err := loggedIn(resp); err != nil {
		return keys{}, err
	}
	sealer, err := h.Finish(answer)
	if err != nil {
		return keys{}, &authError{err}
	}
	return keys{sealer: sealer, until: h.Until}, nil
}

// show sends a token, and returns the response with the token of the service, which may be empty. A rejected token is an error.
func (t ticketed) show(ctx context.Context, token []byte, exchange exchangeToken) (*http.Response, []byte, error) {
	resp, err := exchange(ctx, token)
	if err != nil {
		return nil, nil, err
	}
	schemes, negotiated, answer, err := offers(resp)
	switch {
	case err != nil || resp.StatusCode != http.StatusUnauthorized:
		return resp, answer, err
	case !negotiated:
		return nil, nil, refuse("HTTP 401: %w %s, which scheme %s needs; it offers %s", ErrNotOffered, negotiate, Kerberos, schemes)
	}
	if err := t.tickets.Verify(t.spn, answer); err != nil {
		return nil, nil, refuse("HTTP 401: %w", err)
	}
	t.tickets.Forget(t.spn)
	return nil, nil, refuse("HTTP 401: the server rejected the ticket for %s (scheme %s)", t.spn, Kerberos)
}
