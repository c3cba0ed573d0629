package receiver_test

import (
	"testing"

	"github.com/hypervigil/hypervigil/internal/test/support/servetest"
)

// operate sends an operator's request, which must take effect.
func operate(t *testing.T, want int, method, url, body string, header ...string) {
	t.Helper()
	if code, text := servetest.Request(t, method, url, body, header...); code != want {
		t.Fatalf("%s %s: %d: %s", method, url, code, text)
	}
}
