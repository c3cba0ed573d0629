// Package webhook receives Alertmanager's notifications: it authenticates and decodes them, passes them on, and answers. It
// decides and stores nothing: 202 means that everything that follows from the notification is on disk, or that it is stored for
// the receiver that leads.
//
//	h, err := webhook.New(webhook.Options{Token: token, Accept: driver.notify, ...})
//	s, err := webhook.NewServer(webhook.ServerOptions{Handler: h, Logger: logger})
//
// The status codes: 202 accepted, or accepted before; 400 malformed or another version than "4"; 401 missing or wrong
// credential; 404 any other path; 405 any other method; 413 more than 1 MiB; 415 any Content-Encoding; 503 not written within
// a second, so that Alertmanager tries again. There is never a redirect: Alertmanager would follow it with a GET and take the
// answer for success, so that the alert would be lost. There is never a 429, after which Alertmanager does not try again.
//
// A Handler is safe for concurrent use.
package webhook

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/go-kit/log"
	"github.com/go-kit/log/level"
	"github.com/prometheus/client_golang/prometheus"
)

// DefaultPath is where Alertmanager posts to.
const DefaultPath = "/webhook"

// The limits of one request and of all.
const (
	maxBody   = 1 << 20
	maxGroups = 10_000 // groups whose newest delivery is remembered
	deadline  = time.Second
	logEvery  = 10 * time.Second // one log line for each kind of rejection
)

// Options are what a Handler needs. Path may be empty; at least one of Token and RequireClientCert is required.
type Options struct {
	// Path is the only valid path. Empty means DefaultPath.
	Path string
	// Token is the required bearer token; nil: none is required. It is read again for each request. An empty one is an error
	// in New, and matches no request later.
	Token interface{ Reveal() string }
	// RequireClientCert requires a client certificate that the listener has verified.
	RequireClientCert bool
	// ClientNames are the names of which the client certificate must have one; empty: any certificate will do.
	ClientNames []string

	// Accept processes a notification, and returns once everything that follows from it is on disk, or an error by the
	// context's deadline. It may get the same one again: from the other Alertmanager of a pair, as a reminder, or because its
	// answer came too late.
	Accept func(context.Context, Notification) error

	Logger     log.Logger
	Registerer prometheus.Registerer
	Now        func() time.Time // nil means time.Now
}

func (o *Options) validate() error {
	if o.Path == "" {
		o.Path = DefaultPath
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	switch u := (url.URL{Path: o.Path}); {
	case !strings.HasPrefix(o.Path, "/") || path.Clean(o.Path) != o.Path || u.EscapedPath() != o.Path:
		return fmt.Errorf("path %q must begin with /, must not end with /, and must need no escaping", o.Path)
	case o.Token == nil && !o.RequireClientCert:
		return errors.New("neither a token nor a client certificate is required, so that anyone could post")
	case len(o.ClientNames) > 0 && !o.RequireClientCert:
		return errors.New("names of client certificates are given, but no certificate is required")
	case o.Token != nil && o.Token.Reveal() == "":
		return errors.New("the token is empty")
	case o.Accept == nil:
		return errors.New("option Accept is missing")
	case o.Logger == nil:
		return errors.New("option Logger is missing")
	case o.Registerer == nil:
		return errors.New("option Registerer is missing")
	}
	return nil
}

// Handler is the webhook.
type Handler struct {
	o       Options
	metrics *metrics

	mu     sync.Mutex
	newest map[string]string // group key to the key of its newest delivery
	logged map[result]quiet
}

var _ http.Handler = (*Handler)(nil)

// quiet counts the log lines that were suppressed for one kind of rejection.
type quiet struct {
	since      time.Time
	suppressed int
}

// New returns the handler.
func New(o Options) (*Handler, error) {
	if err := o.validate(); err != nil {
		return nil, fmt.Errorf("webhook: %w", err)
	}
	m, err := newMetrics(o.Registerer)
	if err != nil {
		return nil, fmt.Errorf("webhook: register metrics: %w", err)
	}
	return &Handler{o: o, metrics: m, newest: map[string]string{}, logged: map[result]quiet{}}, nil
}

// ServeHTTP answers one request.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	begun := time.Now()
	result, err := h.guarded(w, r)
	h.metrics.notifications.WithLabelValues(string(result)).Inc()
	if err != nil {
		h.complain(result, r, err)
	}
	header := w.Header()
	header.Set("Content-Type", "text/plain; charset=utf-8")
	header.Set("X-Content-Type-Options", "nosniff")
	header.Set("Cache-Control", "no-store")
	switch result {
	case notAllowed:
		header.Set("Allow", http.MethodPost)
	case unauthorized:
		header.Set("WWW-Authenticate", "Bearer")
	case accepted, duplicate, malformed, notFound, tooLarge, encoded, unavailable, panicked:
	}
	w.WriteHeader(result.code())
	text := string(result)
	if err != nil && result == malformed { // only for authenticated senders
		text += ": " + err.Error()
	}
	_, _ = io.WriteString(w, text+"\n") // a sender that does not read it has the status
	h.metrics.duration.Observe(time.Since(begun).Seconds())
}

// guarded turns a panic into an answer after which Alertmanager tries again. At that time nothing was answered yet.
func (h *Handler) guarded(w http.ResponseWriter, r *http.Request) (res result, err error) {
	res = panicked // unless serve comes back
	defer recovered(&err)
	return h.serve(w, r)
}

// recovered turns a panic into an error; call it with defer.
func recovered(err *error) {
	if p := recover(); p != nil {
		*err = fmt.Errorf("panic: %v\n%s", p, debug.Stack())
	}
}

// serve checks in this order: path, method, credential, encoding, size, content. Nothing of the body is read before the
// credential was checked.
func (h *Handler) serve(w http.ResponseWriter, r *http.Request) (result, error) {
	switch {
	case r.RequestURI != h.o.Path || r.URL.Path != h.o.Path || r.URL.RawQuery != "":
		return notFound, fmt.Errorf("unknown path; use %s", h.o.Path)
	case r.Method != http.MethodPost:
		return notAllowed, errors.New("use POST")
	case !h.authorized(r):
		return unauthorized, h.unproven(r)
	case len(r.Header.Values("Content-Encoding")) > 0:
		return encoded, errors.New("Content-Encoding is not supported")
	case r.ContentLength > maxBody:
		return tooLarge, fmt.Errorf("the body is larger than %d bytes", maxBody)
	}
	body, err := readBody(w, r)
	if _, over := errors.AsType[*http.MaxBytesError](err); over {
		return tooLarge, fmt.Errorf("the body is larger than %d bytes", maxBody)
	}
	if err != nil {
		return malformed, errors.New("the body is incomplete")
	}
	h.metrics.bytes.Add(float64(len(body)))
	n, dropped, err := decode(body, h.o.Now())
	if err != nil {
		return malformed, err
	}
	res, err := h.accept(&n)
	if err != nil {
		return res, err
	}
	h.metrics.accepted(&n, dropped)
	h.report(res, &n, dropped)
	return res, nil
}

func readBody(w http.ResponseWriter, r *http.Request) ([]byte, error) {
	var b bytes.Buffer
	if r.ContentLength > 0 {
		b.Grow(int(r.ContentLength) + bytes.MinRead) // at most maxBody
	}
	_, err := b.ReadFrom(http.MaxBytesReader(w, r.Body, maxBody))
	return b.Bytes(), err
}

// authorized compares in constant time, even if something is missing.
func (h *Handler) authorized(r *http.Request) bool {
	ok := true
	if h.o.RequireClientCert && !h.known(clientNames(r)) {
		ok = false
	}
	if h.o.Token == nil {
		return ok
	}
	want := h.o.Token.Reveal()
	given := ""
	if values := r.Header.Values("Authorization"); len(values) == 1 {
		if scheme, token, found := strings.Cut(values[0], " "); found && strings.EqualFold(scheme, "Bearer") {
			given = strings.TrimPrefix(token, "\ufeff") // Alertmanager sends the file's byte-order mark as part of the token
		}
	}
	a, b := sha256.Sum256([]byte(given)), sha256.Sum256([]byte(want))
	return subtle.ConstantTimeCompare(a[:], b[:]) == 1 && want != "" && ok
}

// clientNames returns the names in the verified client certificate. The last one is its common name, even if that is empty; without a
// certificate there is none.
func clientNames(r *http.Request) []string {
	if r.TLS == nil || len(r.TLS.VerifiedChains) == 0 || len(r.TLS.VerifiedChains[0]) == 0 {
		return nil
	}
	cert := r.TLS.VerifiedChains[0][0]
	return append(slices.Clone(cert.DNSNames), cert.Subject.CommonName)
}

// known reports whether a client certificate with these names is Alertmanager's.
func (h *Handler) known(names []string) bool {
	return len(names) > 0 && (len(h.o.ClientNames) == 0 || slices.ContainsFunc(names, func(name string) bool {
		return slices.ContainsFunc(h.o.ClientNames, func(want string) bool { return strings.EqualFold(want, name) })
	}))
}

// unproven is why a request is not authorized, for the log. The sender does not see it.
func (h *Handler) unproven(r *http.Request) error {
	if names := clientNames(r); h.o.RequireClientCert && len(names) > 0 && !h.known(names) {
		return fmt.Errorf("the client certificate is for %s; if that is Alertmanager, add the name to receiver.webhook.tls.client_names",
			shorten(fmt.Sprintf("%q", names), maxName))
	}
	return errors.New("missing or wrong credential")
}

// accept passes a notification on. It does not use the request's context, because net/http also ends that when the sender
// closes its half of the connection while still waiting for the answer.
func (h *Handler) accept(n *Notification) (result, error) {
	ctx, cancel := context.WithTimeout(context.Background(), deadline)
	defer cancel()
	if err := h.o.Accept(ctx, *n); err != nil {
		return unavailable, err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.newest[n.GroupKey] == n.DeliveryKey {
		return duplicate, nil
	}
	if len(h.newest) >= maxGroups {
		clear(h.newest)
	}
	h.newest[n.GroupKey] = n.DeliveryKey
	return accepted, nil
}

func (h *Handler) report(res result, n *Notification, dropped []dropReason) {
	l := level.Debug(h.o.Logger)
	if res == accepted {
		l = level.Info(h.o.Logger)
	}
	firing := 0
	for _, a := range n.Alerts {
		if a.Status == Firing {
			firing++
		}
	}
	l.Log("msg", "notification accepted", "group_key", n.GroupKey, "firing", firing, "resolved", len(n.Alerts)-firing,
		"truncated", n.TruncatedAlerts)
	if len(dropped) > 0 && res == accepted {
		level.Warn(h.o.Logger).Log("msg", "alerts dropped", "group_key", n.GroupKey, "count", len(dropped), "reason", string(dropped[0]))
	}
}

// complain logs a rejection, only one line for each kind in a while, so that a stranger cannot fill the log.
func (h *Handler) complain(res result, r *http.Request, err error) {
	now := h.o.Now()
	h.mu.Lock()
	q := h.logged[res]
	if age := now.Sub(q.since); !q.since.IsZero() && age >= 0 && age < logEvery {
		q.suppressed++
		h.logged[res] = q
		h.mu.Unlock()
		return
	}
	h.logged[res] = quiet{since: now}
	h.mu.Unlock()
	l := level.Warn(h.o.Logger)
	if res == panicked {
		l = level.Error(h.o.Logger)
	}
	uri := r.URL.Path
	if r.URL.RawQuery != "" { // other webhooks take their token there
		uri += "?..."
	}
	l.Log("msg", "notification refused", "result", string(res), "code", res.code(), "remote", r.RemoteAddr,
		"method", shorten(r.Method, maxName), "uri", shorten(uri, maxName), "like_it_before", q.suppressed, "err", err)
}
