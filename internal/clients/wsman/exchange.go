package wsman

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/go-kit/log/level"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
)

// contentType is required by WinRM.
const contentType = "application/soap+xml;charset=UTF-8"

// errNotSent means that the connection was closed before the message was sent.
var errNotSent = errors.New("connection closed before the login")

// errClosed is returned after Close.
var errClosed = errors.New("client is closed")

// request sends a request to the addresses of the server in turn, starting with the last one that responded. It returns the endpoint
// that responded. A fault is both a response and an error.
func (c *Client) request(ctx context.Context, q *question) (*message, *endpoint, error) {
	leave := awaitQueue(ctx)
	defer leave()
	ctx, cancel := requestContext(ctx)
	defer cancel()
	begun := time.Now()
	m, e, err := c.requestAdmitted(ctx, q)
	logger := level.Debug(c.logger)
	if err != nil {
		_ = logger.Log("msg", "request failed", "op", q.op, "duration", time.Since(begun), "reason", Reason(err), "err", err)
	} else {
		_ = logger.Log("msg", "request answered", "op", q.op, "address", e.address, "duration", time.Since(begun))
	}
	return m, e, err
}

// requestInTurn tries one address after the other. It stops when the server responds, when ctx ends, or when a request that must not be
// repeated has been sent. If all addresses fail, it returns the error with the highest weight.
func (c *Client) requestInTurn(ctx context.Context, q *question) (*message, *endpoint, error) {
	order := c.order(q.at)
	if order == nil {
		return nil, nil, &Error{Op: q.op, Address: c.endpoints[0].address, Cause: dial.Other, Err: errClosed}
	}
	var reported *Error // the error with the highest weight so far
	for i, e := range order {
		m, err := c.requestAt(ctx, e, q, len(order)-i)
		if err == nil {
			c.prefer(e)
			return m, e, nil
		}
		if err.Fault != nil {
			c.prefer(e)
		}
		if reported == nil || weight(err.Cause) > weight(reported.Cause) {
			reported = err
		}
		// A rejected password is not sent to another address, because that would count towards the lockout.
		responded := err.Fault != nil || err.Cause == dial.Auth
		mustNotRepeat := err.Sent && !q.idempotent
		if responded || mustNotRepeat || ctx.Err() != nil {
			// After a fault, or if something was sent, the caller needs this very error to know what became of the request.
			if err.Fault != nil || err.Sent {
				reported = err
			}
			break
		}
	}
	return nil, nil, reported
}

// weight ranks the errors from several addresses of one server. The error with the highest weight is reported. That is the one which least
// proves that the server is down: after a timeout, it may still be running. A refused connection weighs little, because an outdated address
// refuses connections as well.
func weight(r dial.Reason) int {
	switch r {
	case dial.TCPTimeout, dial.TLSTimeout, dial.LoginTimeout, dial.QueryTimeout, dial.ProviderHung, dial.NotRunning:
		return 5
	case dial.TLS, dial.Auth, dial.Permission, dial.Namespace, dial.WrongMachine:
		return 4
	case dial.Protocol, dial.Other:
		return 3
	case dial.Refused:
		return 2
	case dial.Unreachable:
		return 1
	case dial.DNS, dial.Answered:
		return 0
	}
	return 0
}

// order returns the endpoints in the order to try them; nil after Close. A running enumeration has a required endpoint, which is the only
// one returned, even after Close.
func (c *Client) order(required *endpoint) []*endpoint {
	c.mu.Lock()
	defer c.mu.Unlock()
	if required != nil {
		return []*endpoint{required}
	}
	if c.closed {
		return nil
	}
	order := make([]*endpoint, 0, len(c.endpoints))
	order = append(order, c.endpoints[c.lastResponding])
	for i, e := range c.endpoints {
		if i != c.lastResponding {
			order = append(order, e)
		}
	}
	return order
}

// prefer remembers an endpoint that has responded, so that the next request tries it first.
func (c *Client) prefer(e *endpoint) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range c.endpoints {
		if c.endpoints[i] == e {
			c.lastResponding = i
		}
	}
}

// requestAt sends a request to an endpoint, over an idle connection if possible. endpointsLeft is the number of endpoints that share the
// remaining time, including this one.
func (c *Client) requestAt(ctx context.Context, e *endpoint, q *question, endpointsLeft int) (*message, *Error) {
	if conn := e.pool.take(q.idempotent); conn != nil {
		a := &attempt{client: c, endpoint: e, question: q, tracker: c.names.NewTracker()}
		m, err := a.runOn(ctx, conn)
		// ctx must be checked before mayRepeat. After the caller has left, the exchange may go on and write the fields that mayRepeat reads.
		if err == nil || ctx.Err() != nil {
			return m, err
		}
		if a.stale {
			e.pool.dropIdleSince(conn.idleSince)
		}
		if !a.mayRepeat() {
			return m, err
		}
	}
	a := &attempt{client: c, endpoint: e, question: q, tracker: c.names.NewTracker()}
	return a.runOnNewConnection(ctx, endpointsLeft)
}

// attempt is one request to one endpoint over one connection.
type attempt struct {
	client   *Client
	endpoint *endpoint
	question *question
	tracker  *dial.Tracker

	// requestStarted is true once the request itself is being sent, and not only the login. bytesBeforeRequest is how much had been written
	// until then.
	requestStarted     bool
	bytesBeforeRequest int64
	// stale means that an idle connection could not be used any more: it was closed without a response, or the server had lost the
	// session key. Whether the request was carried out is unknown.
	stale bool
	// loginExpired means that the server answered with 401 on an idle connection that had logged in. The request was not carried out.
	loginExpired bool
	endTurn      func() // ends the turn of a large response; see Turns
}

// mayRepeat reports whether a request that has failed on an idle connection may be sent again over a new one.
func (a *attempt) mayRepeat() bool {
	if a.loginExpired {
		return true // even a command, because the server did nothing
	}
	return a.stale && a.question.idempotent
}

// fail creates the Error.
func (a *attempt) fail(cause dial.Reason, fault *Fault, err error) *Error {
	return &Error{
		Op: a.question.op, Address: a.endpoint.address, Cause: cause, Fault: fault, Err: err,
		Sent: a.requestStarted && a.tracker.WrittenBytes() > a.bytesBeforeRequest,
	}
}

// failWithoutResponse creates the Error for a request without a valid response. The errors that this package defines come first, because
// each of them names its cause. Any other error is classified by how far the connection got.
func (a *attempt) failWithoutResponse(ctx context.Context, err error) *Error {
	if waited, ok := errors.AsType[*waitedError](err); ok {
		if waited.sameServer {
			return a.fail(dial.LoginTimeout, nil, err)
		}
		return a.fail(dial.Other, nil, err)
	}
	_, credentialUnreadable := errors.AsType[*credentialError](err)
	_, loginFailed := errors.AsType[*authError](err)
	if credentialUnreadable || loginFailed {
		// A failed login, for example because the KDC hangs, says nothing about the state of the server.
		return a.fail(dial.Auth, nil, err)
	}
	if errors.Is(err, ErrStale) {
		return a.fail(dial.Other, nil, ErrStale)
	}
	if login, ok := errors.AsType[*loginError](err); ok {
		return a.withoutFault(login.status, login.page)
	}
	if errors.Is(err, errTooLarge) {
		return a.fail(dial.Protocol, nil, fmt.Errorf("%w: more than %d bytes", errTooLarge, a.client.maxBody))
	}
	cause := dial.Classify(ctx, a.tracker, err)
	switch {
	case cause == dial.TCPTimeout, cause == dial.TLSTimeout, cause == dial.LoginTimeout, cause == dial.QueryTimeout:
		// The same error for every timeout. The error of the read that it interrupted would only confuse.
		err = fmt.Errorf("%s: %w", a.stage(), context.DeadlineExceeded)
	case cause == dial.Other && ctx.Err() != nil:
		err = fmt.Errorf("%s: %w", a.stage(), ctx.Err())
	}
	return a.fail(cause, nil, err)
}

// stage describes how far the attempt got before the timeout.
func (a *attempt) stage() string {
	switch a.tracker.Phase() {
	case dial.PhaseNone:
		return "not started"
	case dial.PhaseDNS:
		return "name not resolved"
	case dial.PhaseTCP:
		return "no connection"
	case dial.PhasePrelogin, dial.PhaseTLS:
		return "connected, no TLS handshake"
	case dial.PhaseLogin:
		return "connected, not authenticated"
	case dial.PhaseQuery:
		if a.tracker.Unacknowledged() {
			return "request sent, not acknowledged"
		}
		return "request sent, no complete response"
	}
	return "unknown stage"
}

// runOnNewConnection sends the request over a new connection.
func (a *attempt) runOnNewConnection(ctx context.Context, endpointsLeft int) (*message, *Error) {
	stop := a.tracker.Watch(ctx)
	conn, err := a.connect(ctx, endpointsLeft)
	stillOpen := stop()
	if err == nil && !stillOpen {
		err = ctx.Err()
	}
	if err != nil {
		a.tracker.CloseAll()
		return nil, a.failWithoutResponse(ctx, err)
	}
	return a.runOn(ctx, conn)
}

// connect opens a connection and prepares the login. If there are other endpoints to try, it uses only its share of the time.
func (a *attempt) connect(ctx context.Context, endpointsLeft int) (*connection, error) {
	if deadline, ok := ctx.Deadline(); ok && endpointsLeft > 1 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/time.Duration(endpointsLeft))
		defer cancel()
	}
	nc, err := a.tracker.DialContext(ctx, "tcp", a.endpoint.address)
	if err != nil {
		if n, ok := a.client.auth.(ntlmAuth); ok {
			// The server may be restarting; see ntlmAuth.authenticate.
			n.lastDialFailure.Store(time.Now().UnixNano())
		}
		return nil, err
	}
	raw, ok := nc.(*dial.Conn)
	if !ok {
		return nil, fmt.Errorf("dialer returned a %T", nc)
	}
	sealingAuth, canSeal := a.client.auth.(sealing)
	if canSeal && a.endpoint.tls == nil {
		a.tracker.Enter(dial.PhaseLogin)
		// Over HTTP there is no TLS handshake that shows whether this address works. So the login has to finish within this endpoint's share
		// of the time. send removes the deadline before the request itself.
		if deadline, ok := ctx.Deadline(); ok && endpointsLeft > 1 {
			_ = raw.SetDeadline(deadline)
		}
		return newConnection(raw, raw, sealingAuth.Sealed()), nil
	}
	secure := tls.Client(raw, a.endpoint.tls)
	if err := secure.HandshakeContext(ctx); err != nil {
		a.client.certificates.Failed(err)
		return nil, err
	}
	a.tracker.Enter(dial.PhaseLogin)
	session, err := a.client.auth.Session(secure.ConnectionState())
	if err != nil {
		return nil, err
	}
	return newConnection(raw, secure, session), nil
}

// exchange sends the request over conn, and keeps the connection if it can be used again. If connCtx ends before the response
// has arrived, the connection is closed. connCtx may last longer than ctx; see runOn.
// It sets stale and loginExpired, which mayRepeat reads afterwards.
func (a *attempt) exchange(ctx, connCtx context.Context, conn *connection) (*message, *Error) {
	if err := a.tracker.Adopt(conn.raw); err != nil {
		return nil, a.fail(dial.Other, nil, err)
	}
	stop := a.tracker.Watch(connCtx)
	a.endTurn = func() {}
	defer func() { a.endTurn() }() // a closure, because send replaces endTurn
	began := time.Now()
	resp, answer, err := a.roundTrip(ctx, conn)
	stillOpen := stop()
	if err != nil {
		a.tracker.CloseAll()
		failure := a.failWithoutResponse(ctx, err)
		// Only a reused connection can be stale. On a new one, a login may still use the limit in the background; see sendProof.
		a.stale = conn.reused && a.wasEndedByPeer(conn, err)
		return nil, failure
	}
	if !stillOpen { // the response is complete, but the connection was closed
		a.tracker.CloseAll()
		return a.classify(resp, answer)
	}
	m, failure := a.classify(resp, answer)
	unauthorized := resp.StatusCode == http.StatusUnauthorized
	a.loginExpired = conn.reused && unauthorized && authenticated(conn.session)
	validResponse := failure == nil || failure.Fault != nil
	reusable := validResponse && !unauthorized && !resp.Close
	released := a.tracker.Release(conn.raw)
	if released && reusable {
		a.endpoint.pool.put(conn, neededFor(ctx, time.Since(began)))
	} else {
		conn.close()
	}
	return m, failure
}

// wasEndedByPeer reports whether a request failed because the peer had given up the connection, or the login on it.
func (a *attempt) wasEndedByPeer(conn *connection, err error) bool {
	// send resets the limit to maxBody before each message, and every byte that is read lowers it.
	nothingReceived := conn.limit.left == a.client.maxBody
	_, unsealed := errors.AsType[*unsealedError](err)
	return nothingReceived || unsealed
}

// response is an HTTP response with the ID of its request.
type response struct {
	*http.Response
	id string
}

// roundTrip sends the request, and returns the response and its whole body.
func (a *attempt) roundTrip(ctx context.Context, conn *connection) (*response, string, error) {
	left := maxOperationTimeout
	if deadline, ok := ctx.Deadline(); ok {
		left = time.Until(deadline)
	}
	id := messageID()
	body := a.question.envelope(a.endpoint.url.String(), id, left)
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, a.endpoint.url.String(), bytes.NewReader(body))
	if err != nil {
		return nil, "", err
	}
	req.Header.Set("Content-Type", contentType)
	req.Header.Set("User-Agent", "hypervigil")
	conn.limit.left = a.client.maxBody
	resp, err := conn.session.RoundTrip(ctx, req, func(r *http.Request) (*http.Response, error) {
		// sendProof gives a message a context of its own if the response counts even after the caller has left.
		outlivesCaller := r.Context() != ctx
		if outlivesCaller {
			return a.sendDetached(conn, r)
		}
		return a.send(conn, r)
	})
	if err != nil {
		return nil, "", err
	}
	answer, err := readAll(resp)
	if err != nil {
		return nil, "", err
	}
	return &response{Response: resp, id: id}, answer, nil
}

// send writes an HTTP request and reads the head of the response. It serves both the messages of the login and the request itself.
// For the request itself it also checks notAfter and records that sending has begun, which fail needs to set Error.Sent. If the response
// is large, send then waits for a turn (see Turns). exchange ends that turn when the response is decoded.
func (a *attempt) send(conn *connection, r *http.Request) (*http.Response, error) {
	var b bytes.Buffer
	b.Grow(headSize + int(r.ContentLength) + bytes.MinRead)
	if err := r.Write(&b); err != nil {
		return nil, err
	}
	conn.limit.left = a.client.maxBody
	isLogin := r.ContentLength == 0 // login messages have no body
	if !isLogin {
		now := time.Now()
		if a.question.tooLate(now) {
			return nil, ErrStale
		}
		_ = conn.raw.SetDeadline(time.Time{}) // connect may have set one for the login
		a.question.leftAt = now
		a.bytesBeforeRequest = a.tracker.WrittenBytes()
		a.requestStarted = true
		a.tracker.Enter(dial.PhaseQuery)
	}
	if _, err := conn.stream.Write(b.Bytes()); err != nil {
		return nil, err
	}
	resp, err := readHead(conn, r)
	if err != nil || isLogin {
		return resp, err
	}
	end, err := a.client.turns.take(r.Context(), resp.ContentLength)
	if err != nil {
		return nil, err
	}
	a.endTurn = end
	return resp, nil
}

// tooLate reports whether the latest time to send the request has passed. The wall clock counts as well, because the monotonic clock may
// stand still while a virtual machine is paused.
func (q *question) tooLate(now time.Time) bool {
	if q.notAfter.IsZero() {
		return false
	}
	return now.After(q.notAfter) || now.Round(0).After(q.notAfter.Round(0))
}

// sendDetached sends a login message whose response counts even if the caller leaves earlier. It takes the connection from the tracker
// for that time, so that it stays open until the context of the message ends.
func (a *attempt) sendDetached(conn *connection, r *http.Request) (*http.Response, error) {
	if !a.tracker.Release(conn.raw) {
		return nil, errNotSent
	}
	_ = conn.raw.SetDeadline(time.Time{}) // connect may have set one, to leave time for other addresses
	stop := context.AfterFunc(r.Context(), conn.close)
	resp, err := a.send(conn, r)
	if err == nil {
		// The body has to be read before Adopt, which closes the connection if the caller has left.
		var body []byte
		body, err = io.ReadAll(io.LimitReader(resp.Body, maxLoginBody+1))
		resp.Body = io.NopCloser(bytes.NewReader(body))
	}
	stillOpen := stop()
	if err != nil && !stillOpen {
		err = r.Context().Err()
	}
	_ = a.tracker.Adopt(conn.raw) // fails if the caller has left
	return resp, err
}
