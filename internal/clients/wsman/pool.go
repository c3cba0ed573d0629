package wsman

import (
	"bufio"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
)

// maxIdle is the number of idle connections for each endpoint: about as many as the background queries for a cluster send to one
// node at the same time.
const maxIdle = 16

// suspiciousSilence is how long a request must have been without a response before its timeout closes the idle connections to the same
// server as well. An earlier timeout says nothing about them, and the next query would have to log in first.
const suspiciousSilence = time.Second

// idleTimeout is shorter than that of HTTP.sys (120 s, learn.microsoft.com, "HTTP Server API default timers") and of most
// firewalls.
const idleTimeout = 90 * time.Second

// invokeIdleTimeout is the longest idle time of a connection for a method call, on systems where we cannot check whether the server
// has closed it. A call over a closed connection has an unknown outcome.
const invokeIdleTimeout = 5 * time.Second

// connection is an authenticated HTTP/1.1 connection. It is used by one call at a time.
type connection struct {
	raw       *dial.Conn
	stream    net.Conn // raw, or TLS over it
	limit     *limitReader
	reader    *bufio.Reader
	session   Session
	reused    bool
	idleSince time.Time
	// neededUntil is when it may be closed if another connection is idle as well.
	neededUntil time.Time
}

// errTooLarge means that a response is larger than MaxBody.
var errTooLarge = errors.New("response is too large")

// limitReader reads at most left bytes, including headers.
type limitReader struct {
	r    io.Reader
	left int64
}

// Read implements io.Reader.
func (l *limitReader) Read(b []byte) (int, error) {
	if l.left <= 0 {
		return 0, errTooLarge
	}
	if int64(len(b)) > l.left {
		b = b[:l.left]
	}
	n, err := l.r.Read(b)
	l.left -= int64(n)
	return n, err
}

// headSize is the size of a connection's read buffer, which is enough for the headers of most responses. It is small because a large site
// has thousands of idle connections. Large reads of a body bypass the buffer.
const headSize = 512

// newConnection wraps a TCP connection, after the TLS handshake if there is one.
func newConnection(raw *dial.Conn, stream net.Conn, session Session) *connection {
	limit := &limitReader{r: stream}
	return &connection{raw: raw, stream: stream, limit: limit, reader: bufio.NewReaderSize(limit, headSize), session: session}
}

// close closes the connection without a TLS close message, because writing it could block.
func (c *connection) close() { _ = c.raw.Close() }

// usable reports whether an idle connection can be used. If peek cannot check it, a request that is not idempotent gets it only
// within invokeIdleTimeout.
func (c *connection) usable(now time.Time, idempotent bool) bool {
	age := now.Sub(c.idleSince)
	if age > idleTimeout || c.reader.Buffered() > 0 {
		return false
	}
	if s, ok := c.session.(*sealed); ok && s.keys.expired(now) {
		return false
	}
	known, quiet := peek(c.raw)
	if known {
		return quiet
	}
	return idempotent || age <= invokeIdleTimeout
}

// pool contains the idle connections of an endpoint. Its zero value is ready to use.
type pool struct {
	mu           sync.Mutex
	idle         []*connection // the last used connection is last
	lastResponse time.Time     // when put last got a connection
	expiry       *time.Timer   // calls closeExpired; nil before the first connection
	closed       bool
}

// take returns an idle connection, or nil. It closes those that cannot be used any more.
func (p *pool) take(idempotent bool) *connection {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	for len(p.idle) > 0 {
		c := p.idle[len(p.idle)-1]
		p.idle = p.idle[:len(p.idle)-1]
		if c.usable(now, idempotent) {
			return c
		}
		c.close()
	}
	return nil
}

// put adds an idle connection, unless there are too many. It is not closed as a spare one within needed.
func (p *pool) put(c *connection, needed time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	c.idleSince = time.Now()
	c.reused = true
	if time.Until(c.neededUntil) < needed {
		c.neededUntil = c.idleSince.Add(needed)
	}
	p.lastResponse = c.idleSince
	if p.closed || len(p.idle) >= maxIdle {
		c.close()
		return
	}
	p.idle = append(p.idle, c)
	p.closeExpired()
}

// closeExpired closes the idle connections that are no longer needed, and runs again when the next one expires. The one that was used last
// stays until idleTimeout. The caller holds the lock.
func (p *pool) closeExpired() {
	if len(p.idle) == 0 {
		return
	}
	newest := p.idle[len(p.idle)-1]
	next := idleTimeout
	p.idle = slices.DeleteFunc(p.idle, func(c *connection) bool {
		left := time.Until(c.neededUntil)
		if c == newest {
			left = idleTimeout - time.Since(c.idleSince)
		}
		if left <= 0 {
			c.close()
			return true
		}
		next = min(next, left)
		return false
	})
	if p.expiry != nil {
		p.expiry.Reset(next)
		return
	}
	p.expiry = time.AfterFunc(next, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.closeExpired()
	})
}

// dropUnlessAnswered closes all idle connections if the server has not responded on any connection since a time. It may have restarted, and
// a firewall would then leave each of them silent. A server that answers other requests is only slow.
func (p *pool) dropUnlessAnswered(since time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.lastResponse.Before(since) {
		p.drop()
	}
}

// dropIdleSince closes the connections that have been idle since a time or longer, because the server has ended one of that age. It may
// have restarted, and a request that must not be repeated would fail on the next of them.
func (p *pool) dropIdleSince(t time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.idle = slices.DeleteFunc(p.idle, func(c *connection) bool {
		if c.idleSince.After(t) {
			return false
		}
		c.close()
		return true
	})
}

// drop closes all idle connections. The caller holds the lock.
func (p *pool) drop() {
	for _, c := range p.idle {
		c.close()
	}
	p.idle = nil
	if p.expiry != nil {
		p.expiry.Stop()
	}
}

// close closes all idle connections, and every connection that put gets later.
func (p *pool) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	p.drop()
}
