package wsman

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"html"
	"io"
	"net/http"
	"regexp"
	"strings"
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

// requestInTurn tries the addresses.
func (c *Client) requestInTurn(ctx context.Context, q *question) (*message, *endpoint, error) {
	order := c.order(q.at)
	if order == nil {
		return nil, nil, &Error{Op: q.op, Address: c.endpoints[0].address, Cause: dial.Other, Err: errClosed}
	}
	var worst *Error
	for i, e := range order {
		m, err := c.requestAt(ctx, e, q, len(order)-i)
		if err == nil {
			c.answered(e)
			return m, e, nil
		}
		if err.Fault != nil {
			c.answered(e)
		}
		if worst == nil || weight(err.Cause) > weight(worst.Cause) {
			worst = err
		}
		if err.Fault != nil || err.Cause == dial.Auth || ctx.Err() != nil || (err.Sent && !q.idempotent) {
			// Either the server responded, or the request must not be repeated. A rejected password is not sent to another address
			// either, because that would count towards the lockout.
			return nil, nil, err.including(worst)
		}
	}
	return nil, nil, worst
}

// including returns e, or worst if that says less about the state of the server. An error after something was sent always wins.
func (e *Error) including(worst *Error) *Error {
	if e.Fault != nil || e.Sent || e == worst || weight(e.Cause) > weight(worst.Cause) {
		return e
	}
	return worst
}

// weight ranks errors of several addresses of one server: the less an error says about the server, the higher its weight. A refused
// connection weighs little, because an outdated address refuses connections as well.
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

// order returns the endpoints in the order to try them. After Close there are none, except for running enumerations.
func (c *Client) order(at *endpoint) []*endpoint {
	c.mu.Lock()
	defer c.mu.Unlock()
	if at != nil {
		return []*endpoint{at}
	}
	if c.closed {
		return nil
	}
	order := make([]*endpoint, 0, len(c.endpoints))
	order = append(order, c.endpoints[c.good])
	for i, e := range c.endpoints {
		if i != c.good {
			order = append(order, e)
		}
	}
	return order
}

// answered remembers the endpoint that responded.
func (c *Client) answered(e *endpoint) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range c.endpoints {
		if c.endpoints[i] == e {
			c.good = i
		}
	}
}

// requestAt sends a request to an endpoint, over an idle connection if possible. left is the number of endpoints that share the
// remaining time, including this one.
func (c *Client) requestAt(ctx context.Context, e *endpoint, q *question, left int) (*message, *Error) {
	if conn := e.pool.take(q.idempotent); conn != nil {
		a := &attempt{client: c, endpoint: e, question: q, tracker: c.names.NewTracker()}
		m, err := a.over(ctx, conn)
		switch {
		case err == nil, ctx.Err() != nil:
			return m, err
		case a.unproven:
			// Its login has expired. The status 401 shows that nothing was done.
		case !q.idempotent, !a.stale:
			return m, err
		}
	}
	a := &attempt{client: c, endpoint: e, question: q, tracker: c.names.NewTracker()}
	return a.fresh(ctx, left)
}

// attempt is one request to one endpoint over one connection.
type attempt struct {
	client   *Client
	endpoint *endpoint
	question *question
	tracker  *dial.Tracker

	begun int64 // bytes written before the request; valid if carrying
	// carrying is true once the request itself is sent, and not only the login.
	carrying bool
	// stale means that an idle connection could not be used any more: it was closed without a response, or the server had lost the
	// session key. Whether the request was carried out is unknown.
	stale    bool
	unproven bool // the login of an idle connection had expired (401)
	endTurn  func()
}

// fail creates the Error.
func (a *attempt) fail(cause dial.Reason, fault *Fault, err error) *Error {
	return &Error{
		Op: a.question.op, Address: a.endpoint.address, Cause: cause, Fault: fault, Err: err,
		Sent: a.carrying && a.tracker.WrittenBytes() > a.begun,
	}
}

// broken creates the Error for a request without a valid response.
func (a *attempt) broken(ctx context.Context, err error) *Error {
	var ours *credentialError
	var unproven *authError
	var waited *waitedError
	if errors.As(err, &waited) {
		if waited.here {
			return a.fail(dial.LoginTimeout, nil, err)
		}
		return a.fail(dial.Other, nil, err)
	}
	if errors.As(err, &ours) || errors.As(err, &unproven) {
		// A failed login, for example because the KDC hangs, says nothing about the state of the server.
		return a.fail(dial.Auth, nil, err)
	}
	if errors.Is(err, ErrStale) {
		return a.fail(dial.Other, nil, ErrStale)
	}
	var page *loginError
	if errors.As(err, &page) {
		return a.withoutFault(page.status, page.page)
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

// fresh sends the request over a new connection.
func (a *attempt) fresh(ctx context.Context, left int) (*message, *Error) {
	stop := a.tracker.Watch(ctx)
	conn, err := a.connect(ctx, left)
	if !stop() && err == nil {
		err = ctx.Err()
	}
	if err != nil {
		a.tracker.CloseAll()
		return nil, a.broken(ctx, err)
	}
	return a.over(ctx, conn)
}

// connect opens a connection and prepares the login. If there are other endpoints to try, it uses only its share of the time.
func (a *attempt) connect(ctx context.Context, left int) (*connection, error) {
	if deadline, ok := ctx.Deadline(); ok && left > 1 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/time.Duration(left))
		defer cancel()
	}
	nc, err := a.tracker.DialContext(ctx, "tcp", a.endpoint.address)
	if err != nil {
		if w, ok := a.client.auth.(windowsAccount); ok {
			w.away.Store(time.Now().UnixNano())
		}
		return nil, err
	}
	raw, ok := nc.(*dial.Conn)
	if !ok {
		return nil, fmt.Errorf("dialer returned a %T", nc)
	}
	if s, ok := a.client.auth.(sealing); ok && a.endpoint.tls == nil {
		a.tracker.Enter(dial.PhaseLogin)
		if deadline, ok := ctx.Deadline(); ok && left > 1 {
			_ = raw.SetDeadline(deadline) // for the login, which takes the place of TLS's handshake; send lifts it
		}
		return newConnection(raw, raw, s.Sealed()), nil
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

// exchange sends the request over conn, and keeps the connection if it can be used again. The connection is closed when open ends.
func (a *attempt) exchange(ctx, open context.Context, conn *connection) (*message, *Error) {
	if err := a.tracker.Adopt(conn.raw); err != nil {
		return nil, a.fail(dial.Other, nil, err)
	}
	stop := a.tracker.Watch(open)
	a.endTurn = func() {}
	defer func() { a.endTurn() }()
	resp, answer, err := a.roundTrip(ctx, conn)
	if !stop() || err != nil {
		a.tracker.CloseAll()
		if err != nil {
			e := a.broken(ctx, err)
			var unsealed *unsealedError
			a.stale = conn.reused && (conn.limit.left == a.client.maxBody || errors.As(err, &unsealed))
			return nil, e
		}
		conn = nil // the response is complete, but the connection was closed
	}
	m, fail := a.classify(resp, answer)
	a.unproven = conn != nil && conn.reused && resp.StatusCode == http.StatusUnauthorized && authenticated(conn.session)
	if conn != nil {
		keep := !resp.Close && resp.StatusCode != http.StatusUnauthorized && (fail == nil || fail.Fault != nil)
		if a.tracker.Release(conn.raw) && keep {
			a.endpoint.pool.put(conn)
		} else {
			conn.close()
		}
	}
	return m, fail
}

// response is an HTTP response with the ID of its request.
type response struct {
	*http.Response
	id string
}

// roundTrip sends the request and reads the whole response.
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
		if r.Context() != ctx {
			return a.outlive(conn, r)
		}
		return a.send(conn, r)
	})
	if err != nil {
		return nil, "", err
	}
	answer, err := a.client.readAll(resp)
	if err != nil {
		return nil, "", err
	}
	return &response{resp, id}, answer, nil
}

// send writes an HTTP request and reads the head of the response. A large response first waits for its turn, which ends when it is
// decoded.
func (a *attempt) send(conn *connection, r *http.Request) (*http.Response, error) {
	var b bytes.Buffer
	if err := r.Write(&b); err != nil {
		return nil, err
	}
	conn.limit.left = a.client.maxBody
	if r.ContentLength != 0 {
		now := time.Now()
		// The wall clock counts as well, because the monotonic clock may stand still while a virtual machine is paused.
		if limit := a.question.notAfter; !limit.IsZero() && (now.After(limit) || now.Round(0).After(limit.Round(0))) {
			return nil, ErrStale
		}
		_ = conn.raw.SetDeadline(time.Time{}) // that of the login
		a.question.leftAt = now
		a.begun, a.carrying = a.tracker.WrittenBytes(), true
		a.tracker.Enter(dial.PhaseQuery)
	}
	if _, err := conn.stream.Write(b.Bytes()); err != nil {
		return nil, err
	}
	resp, err := readHead(conn, r)
	if err != nil || r.ContentLength == 0 {
		return resp, err
	}
	end, err := a.client.turns.take(r.Context(), resp.ContentLength)
	if err != nil {
		return nil, err
	}
	a.endTurn = end
	return resp, nil
}

// outlive sends a login message whose response counts even if the caller leaves earlier: the connection stays open until the context of the
// message ends.
func (a *attempt) outlive(conn *connection, r *http.Request) (*http.Response, error) {
	if !a.tracker.Release(conn.raw) {
		return nil, errNotSent
	}
	_ = conn.raw.SetDeadline(time.Time{}) // that of one of several addresses
	stop := context.AfterFunc(r.Context(), conn.close)
	resp, err := a.send(conn, r)
	if err == nil {
		// The body has to be read before Adopt, which closes the connection if the caller has left.
		var body []byte
		body, err = io.ReadAll(io.LimitReader(resp.Body, maxBlank+1))
		resp.Body = io.NopCloser(bytes.NewReader(body))
	}
	if !stop() && err != nil {
		err = r.Context().Err()
	}
	_ = a.tracker.Adopt(conn.raw) // fails if the caller has left
	return resp, err
}

// readHead reads the head of the response.
func readHead(conn *connection, r *http.Request) (*http.Response, error) {
	for range 5 {
		resp, err := http.ReadResponse(conn.reader, r)
		if err != nil || resp.StatusCode >= http.StatusOK || resp.StatusCode == http.StatusSwitchingProtocols {
			return resp, err
		}
	}
	return nil, errors.New("too many interim responses")
}

// readAll reads the body into a string without copying it twice.
func (c *Client) readAll(resp *http.Response) (string, error) {
	defer resp.Body.Close()
	var b strings.Builder
	if n := resp.ContentLength; n > 0 && n <= 1<<20 {
		b.Grow(int(n))
	}
	part, ok := c.parts.Get().(*[partSize]byte)
	if !ok {
		part = new([partSize]byte)
	}
	defer c.parts.Put(part)
	_, err := io.CopyBuffer(&b, resp.Body, part[:])
	return b.String(), err
}

// partSize is the size of a read: a TLS record has at most 16 KiB.
const partSize = 16 << 10

// classify decodes a response, and returns an Error for a fault or an invalid response.
func (a *attempt) classify(resp *response, answer string) (*message, *Error) {
	switch code := resp.StatusCode; {
	case code == http.StatusUnauthorized:
		return nil, a.fail(dial.Auth, nil, unauthorizedError(resp.Response))
	case code >= 300 && code < 400:
		return nil, a.fail(dial.Protocol, nil, fmt.Errorf("HTTP %d: redirects are not followed", code))
	}
	m, err := decode(answer)
	switch {
	case err != nil && resp.StatusCode != http.StatusOK:
		return nil, a.withoutFault(resp.StatusCode, answer)
	case err != nil:
		return nil, a.fail(dial.Protocol, nil, fmt.Errorf("HTTP %d: %w", resp.StatusCode, err))
	case m.relatesTo != "" && !strings.EqualFold(m.relatesTo, resp.id):
		return nil, a.fail(dial.Protocol, nil, fmt.Errorf("%w: it belongs to another request", errAnswer))
	case m.fault != nil:
		return nil, a.fail(m.fault.Reason(), m.fault, m.fault)
	case resp.StatusCode != http.StatusOK:
		return nil, a.fail(dial.Protocol, nil, fmt.Errorf("HTTP %d without a fault", resp.StatusCode))
	}
	return m, nil
}

// withoutFault creates the Error for a response that is not a SOAP envelope. HTTP.sys sends an HTML page if it does not pass the
// request to WinRM: with 4xx if the request is invalid, and with 503 if WinRM does not run.
func (a *attempt) withoutFault(status int, answer string) *Error {
	text := fmt.Sprintf("HTTP %d", status)
	heading := pageHeading(answer)
	if heading != "" {
		text += ": " + heading
	}
	switch {
	case status == http.StatusForbidden:
		return a.fail(dial.Permission, nil, errors.New(text+": the account is not allowed to use WinRM; add it to the group Remote Management Users"))
	case strings.Contains(heading, "Request Too Long"):
		// learn.microsoft.com, "HTTP 400 Bad Request (Request Header too long) responses to HTTP requests".
		text += ": the request headers are too large for the server, probably because the account is in many groups and its Kerberos ticket lists them; " +
			`use an account in fewer groups, or raise MaxFieldLength and MaxRequestBytes under HKLM\System\CurrentControlSet\Services\HTTP\Parameters there`
	case heading == "":
		text += " without a fault"
	}
	e := a.fail(dial.Protocol, nil, errors.New(text))
	e.refused = status/100 == 4 || status == http.StatusServiceUnavailable
	return e
}

// headings matches the headings of an HTML page. The last one from HTTP.sys is the most specific.
var headings = regexp.MustCompile(`(?i)<(?:title|h1|h2)>([^<]+)</`)

// pageHeading returns the last heading of an HTML page; empty if there is none.
func pageHeading(page string) string {
	found := headings.FindAllStringSubmatch(page, 3)
	if len(found) == 0 {
		return ""
	}
	return fmt.Sprintf("%.100s", strings.Join(strings.Fields(html.UnescapeString(found[len(found)-1][1])), " "))
}
