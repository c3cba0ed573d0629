package servicecheck

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/lab/wire"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// serve starts an HTTPS server and returns a configuration that trusts it.
func serve(t *testing.T, h http.HandlerFunc) (*httptest.Server, *tls.Config) {
	t.Helper()
	s := virtual.Unstarted(t, h)
	s.Config.ErrorLog = log.New(io.Discard, "", 0)
	s.StartTLS()
	pool := x509.NewCertPool()
	pool.AddCert(s.Certificate())
	return s, &tls.Config{RootCAs: pool}
}

func TestGet(t *testing.T) {
	t.Parallel()
	elsewhere := 0
	s, trust := serve(t, func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/unhealthy":
			w.WriteHeader(http.StatusServiceUnavailable)
		case "/moved":
			http.Redirect(w, r, "/elsewhere", http.StatusFound)
		case "/elsewhere":
			elsewhere++
		case "/large":
			for n := 0; n < 1000; n++ {
				if _, err := w.Write(make([]byte, maxBody)); err != nil {
					return // the client has read enough
				}
			}
		}
	})
	for path, want := range map[string]int{"/": 200, "/unhealthy": 503, "/moved": 302, "/large": 200} {
		a, err := Get(t.Context(), nil, trust, s.URL+path)
		if err != nil || a.Status != want || a.Took <= 0 || !a.Expiry.Equal(s.Certificate().NotAfter) {
			t.Errorf("%s = %+v, %v; want status %d", path, a, err, want)
		}
	}
	if elsewhere != 0 {
		t.Error("the redirection was followed")
	}
}

// TestGetClassifies: each failure has its reason, respects the timeout, and its error omits the URL.
func TestGetClassifies(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		hang := make(chan struct{})
		s, trust := serve(t, func(w http.ResponseWriter, r *http.Request) {
			switch r.URL.Path {
			case "/silent":
				select {
				case <-hang:
				case <-r.Context().Done():
				}
			case "/trickle":
				w.Header().Set("Content-Length", "1000")
				for range 1000 {
					fmt.Fprint(w, "x")
					w.(http.Flusher).Flush()
					select {
					case <-time.After(50 * time.Millisecond):
					case <-r.Context().Done():
						return
					}
				}
			case "/header":
				w.Header().Set("X-Large", strings.Repeat("x", 2*maxHeader))
			}
		})
		t.Cleanup(func() { close(hang) })
		plain := virtual.Port(t, wire.Hung)
		const secret = "?token=hunter2"
		for name, tc := range map[string]struct {
			url   string
			trust *tls.Config
			want  dial.Reason
		}{
			"nobody listens":          {"https://" + virtual.Port(t, wire.Refusing).Addr().String() + "/", trust, dial.Refused},
			"a certificate of nobody": {s.URL + "/", &tls.Config{RootCAs: x509.NewCertPool()}, dial.TLS},
			"silence before TLS":      {"https://" + plain.Addr().String() + "/", trust, dial.TLSTimeout},
			"silence after TLS":       {s.URL + "/silent", trust, dial.QueryTimeout},
			"a body that trickles":    {s.URL + "/trickle", trust, dial.QueryTimeout},
			"a header without end":    {s.URL + "/header", trust, dial.Protocol},
			"HTTP where TLS is":       {"http://" + s.Listener.Addr().String() + "/silent", trust, dial.Answered},
		} {
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
			a, err := Get(ctx, nil, tc.trust, tc.url+secret)
			cancel()
			if tc.want == dial.Answered {
				if err != nil || a.Status != http.StatusBadRequest {
					t.Errorf("%s = %+v, %v; want the server's own response", name, a, err)
				}
				continue
			}
			if got, ok := errors.AsType[*Error](err); !ok || got.Reason() != tc.want {
				t.Errorf("%s = %+v, %v; want the reason %q", name, a, err, tc.want)
			}
			if strings.Contains(fmt.Sprint(err), "hunter2") {
				t.Errorf("%s: the error repeats the URL: %v", name, err)
			}
		}
	})
}
