package ctl_test

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/hypervigil/hypervigil/internal/test/support/ostest"
	"github.com/hypervigil/hypervigil/internal/ui/ctl"
)

// TestResumeFindsEveryPause: the receiver compares IDs exactly, and names the pause after the loss of a ledger in small letters.
func TestResumeFindsEveryPause(t *testing.T) {
	ostest.ConfigDir(t)
	mux := http.NewServeMux()
	mux.HandleFunc("GET /api/v1/pauses", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, `{"pauses": [{"id": "lost-ledger"}, {"id": "AB2C"}]}`)
	})
	for _, id := range []string{"lost-ledger", "AB2C"} {
		mux.HandleFunc("DELETE /api/v1/pauses/"+id, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) })
	}
	server := httptest.NewServer(mux)
	defer server.Close()
	for typed, id := range map[string]string{"lost-ledger": "lost-ledger", "LOST-LEDGER": "lost-ledger", "ab2c": "AB2C"} {
		var out bytes.Buffer
		ctl.Run(t.Context(), []string{"resume", typed, "--receiver.url", server.URL}, &out, &out)
		if want := "Pause " + id + " has ended.\n"; out.String() != want {
			t.Errorf("resume %s: %q, want %q", typed, &out, want)
		}
	}
}
