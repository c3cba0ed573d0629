package ctl

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	promconfig "github.com/prometheus/common/config"
)

// TestWatchWritesChanges: without a terminal each change of a state is one line, and a receiver that restarts ends nothing.
func TestWatchWritesChanges(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	const one = `{"id": "hv-cl1.SQL01.-.guest.20260123T080000.000", "cluster": "hv-cl1", "vm": "SQL01", "sql_instance": "-", "fault": "guest", `
	answers := []string{
		`{"incidents": []}`,
		`{"incidents": [` + one + `"state": "confirming"}]}`,
		`{"incidents": [` + one + `"state": "confirming", "summary": "another"}]}`,
		"",
		`{"incidents": [` + one + `"state": "healed", "closed_at": "2026-01-23T08:01:00Z", "summary": "Recovered by the cluster."}]}`,
	}
	var asked atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/api/v1/overview" {
			fmt.Fprint(w, `{}`)
			return
		}
		n := int(asked.Add(1)) - 1
		switch {
		case n >= len(answers):
			cancel()
		case answers[n] == "":
			w.WriteHeader(http.StatusServiceUnavailable)
		default:
			fmt.Fprint(w, answers[n])
		}
	}))
	defer server.Close()
	a, err := newAPI("", server.URL, promconfig.DefaultHTTPClientConfig)
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	if err := a.watch(ctx, &out, time.Millisecond); err != nil {
		t.Fatal(err)
	}
	var got []string
	for line := range strings.Lines(out.String()) {
		_, line, _ = strings.Cut(strings.TrimSpace(line), " UTC  ")
		got = append(got, line)
	}
	want := []string{
		"080000.000  hv-cl1/SQL01: checking.",
		"no answer: Hypervigil answered 503 Service Unavailable: no reason given",
		"080000.000  hv-cl1/SQL01: healed. Recovered by the cluster.",
	}
	if strings.Join(got, "\n") != strings.Join(want, "\n") {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// TestRedraw: the new list replaces the old one, and no line is longer than the terminal is wide.
func TestRedraw(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	drawn, err := redraw(&out, 10, 3, 0, "öne\n0123456789ab\nleft out\n")
	if err != nil || drawn != 2 || out.String() != "\x1b[Jöne\n0123456789\n" {
		t.Errorf("%d lines, %q, %v", drawn, out.String(), err)
	}
	out.Reset()
	if _, err := redraw(&out, 10, 3, drawn, "two\n"); err != nil || out.String() != "\x1b[2A\r\x1b[Jtwo\n" {
		t.Errorf("%q, %v", out.String(), err)
	}
}
