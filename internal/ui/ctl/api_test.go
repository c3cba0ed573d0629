package ctl_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/hypervigil/hypervigil/internal/ui/ctl"
)

// TestAnAnswerThatIsTooLarge is named as such, and not as broken JSON.
func TestAnAnswerThatIsTooLarge(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		blank := []byte(strings.Repeat(" ", 1<<20))
		for range 65 {
			if _, err := w.Write(blank); err != nil {
				return
			}
		}
	}))
	defer server.Close()
	var reported strings.Builder
	if code := ctl.Run(t.Context(), []string{"incidents", "--receiver.url", server.URL}, io.Discard, &reported); code == 0 || !strings.Contains(reported.String(), "larger than 64 MiB") {
		t.Errorf("exit code %d, %q; want an error that names the size", code, reported.String())
	}
}

// TestRedirects: a proxy often redirects HTTP to HTTPS, or anyone without a session to a sign-in page.
func TestRedirects(t *testing.T) {
	t.Parallel()
	var got atomic.Value
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		got.Store(r.Header.Get("X-Hypervigil-Approval"))
		io.WriteString(w, `{"pauses": [], "actions": [], "summary": "done"}`) // the client notices
	}))
	defer receiver.Close()
	other := strings.Replace(receiver.URL, "127.0.0.1", "localhost", 1)
	for _, tt := range []struct {
		code     int
		to       string
		args     []string
		followed bool
	}{
		{http.StatusMovedPermanently, receiver.URL, []string{"pauses"}, true},
		{http.StatusMovedPermanently, receiver.URL, []string{"pause", "--reason", "x", "--owner", "ada"}, false}, // it would become a GET
		{http.StatusFound, other, []string{"pauses"}, false},
	} {
		proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			http.Redirect(w, r, tt.to+r.URL.Path, tt.code)
		}))
		var out, reported strings.Builder
		got.Store("nothing")
		code := ctl.Run(t.Context(), append(tt.args, "--receiver.url", proxy.URL), &out, &reported)
		proxy.Close()
		if followed := got.Load() != "nothing"; followed != tt.followed || (code == 0) != tt.followed {
			t.Errorf("%v, redirected to %s: exit code %d, followed %t, want %t\n%s%s", tt.args, tt.to, code, followed, tt.followed, out.String(), reported.String())
		}
		if !tt.followed && !strings.Contains(reported.String(), "redirected to "+tt.to+"; ") {
			t.Errorf("%v: %s, want an error that names %s", tt.args, reported.String(), tt.to)
		}
	}
}

// TestAnOlderReceiver does not know all requests. The error says what to do.
func TestAnOlderReceiver(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	for command, want := range map[string]string{
		"pauses": "Hypervigil answered 404 Not Found: it does not know this request; check its URL, or update Hypervigil",
		"status": strings.TrimPrefix(server.URL, "http://") + " has no overview. If this is not the port of Hypervigil's console",
	} {
		var reported strings.Builder
		if code := ctl.Run(t.Context(), []string{command, "--receiver.url", server.URL}, io.Discard, &reported); code != 1 || !strings.Contains(reported.String(), want) {
			t.Errorf("%s: exit code %d, %q; want 1 and %q", command, code, reported.String(), want)
		}
	}
}

// TestAReceiverThatHangsUp: the error names it, but not the password in its URL.
func TestAReceiverThatHangsUp(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer server.Close()
	host := strings.TrimPrefix(server.URL, "http://")
	var reported strings.Builder
	ctl.Run(t.Context(), []string{"pauses", "--receiver.url", "http://me:secret@" + host}, io.Discard, &reported)
	if !strings.Contains(reported.String(), "ask Hypervigil at "+host+": ") || strings.Contains(reported.String(), "secret") {
		t.Errorf("%q, want an error that names %s", reported.String(), host)
	}
}
