package virtual

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

// Unstarted is httptest.NewUnstartedServer on Network. The server closes when the test ends.
func Unstarted(t testing.TB, h http.Handler) *httptest.Server {
	s := httptest.NewUnstartedServer(h)
	if Network() != nil {
		s.Listener.Close()
		s.Listener = Network().Listen()
	}
	t.Cleanup(s.Close)
	return s
}

// Serve answers HTTP on Network until the test ends.
func Serve(t testing.TB, h http.Handler) (url string) {
	s := Unstarted(t, h)
	s.Start()
	return s.URL
}
