package servicecheck

import (
	"bufio"
	"context"
	"net"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/wire"
	"github.com/hypervigil/hypervigil/internal/test/support/servetest"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// listen returns the address of a listener. Without a function, nobody reads from its connections.
func listen(t *testing.T, answer func(net.Conn)) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	if answer != nil {
		go func() {
			if c, err := l.Accept(); err == nil {
				defer c.Close()
				answer(c)
			}
		}()
	}
	return l.Addr().String()
}

func TestTry(t *testing.T) {
	t.Parallel()
	s, trust := serve(t, func(w http.ResponseWriter, r *http.Request) {
		status, _ := strconv.Atoi(strings.TrimPrefix(r.URL.Path, "/"))
		w.Header().Set("Location", "http://%zz/?"+r.URL.RawQuery) // not a valid URL
		w.WriteHeader(status)
	})
	silent := listen(t, nil)
	echo := listen(t, func(c net.Conn) {
		line, _ := bufio.NewReader(c).ReadString('\n')
		_, _ = c.Write([]byte(line))
	})
	const secret = "?token=hunter2"
	for name, tc := range map[string]struct {
		check  string
		reason dial.Reason
		status int
		detail string
	}{
		"a healthy URL":            {s.URL + "/204" + secret, dial.Answered, 204, ""},
		"an error of the server":   {s.URL + "/503" + secret, dial.Protocol, 503, "HTTP status 503"},
		"a redirect":               {s.URL + "/302" + secret, dial.Protocol, 302, "HTTP status 302"},
		"a closed port of a URL":   {"http://" + servetest.Refusing(t) + "/" + secret, dial.Refused, 0, "nothing listens"},
		"the request is repeated":  {"http://" + echo + "/" + secret, dial.Protocol, 0, "invalid or incomplete response"},
		"a URL that is not valid":  {"http://%zz/" + secret, dial.Other, 0, "unexpected error"},
		"an open port":             {"tcp://" + silent, dial.Answered, 0, ""},
		"a closed port":            {"tcp://" + servetest.Refusing(t), dial.Refused, 0, "nothing listens"},
		"a service without checks": {"", dial.Other, 0, "no check"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			got := Try(ctx, nil, trust, config.Service{Name: "W3SVC", Check: tc.check})
			if got.Up != (tc.reason == dial.Answered) || got.Reason != tc.reason || got.Status != tc.status ||
				!strings.Contains(got.Detail, tc.detail) || strings.Contains(got.Detail, "hunter2") {
				t.Errorf("Try(%q) = %+v, want reason %q, status %d and %q without the query", tc.check, got, tc.reason, tc.status, tc.detail)
			}
		})
	}
}

func TestTryOfASilentServer(t *testing.T) {
	for scheme, detail := range map[string]string{"http": "no answer in time", "https": "handshake timed out"} {
		virtual.Run(t, scheme, func(t *testing.T) {
			check := scheme + "://" + virtual.Port(t, wire.Hung).Addr().String() + "/?token=hunter2"
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
			defer cancel()
			got := Try(ctx, nil, nil, config.Service{Name: "W3SVC", Check: check})
			timedOut := !got.Up && got.Reason == dial.QueryTimeout && got.Status == 0
			if !timedOut || !strings.Contains(got.Detail, detail) || strings.Contains(got.Detail, "hunter2") {
				t.Errorf("Try(%q) = %+v, want a time-out, and %q without the query", check, got, detail)
			}
		})
	}
}
