package main

import (
	"bytes"
	"context"
	"errors"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/hypervigil/hypervigil/internal/setup/budget"
	"github.com/hypervigil/hypervigil/internal/setup/drill"
)

// TestVerdicts has figures at, above and below their goals, and rows that could not be measured.
func TestVerdicts(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name string
		f    figure
		want bool
	}{
		{"at most, equal", atMost("a", 1.2, "×", 1.2), true},
		{"at most, above", atMost("a", 1.2000001, "×", 1.2), false},
		{"at most, not a number", atMost("a", math.NaN(), "×", 1.2), false},
		{"at least, equal", atLeast("a", 5, "×", 5), true},
		{"at least, below", atLeast("a", 4.99, "×", 5), false},
		{"at least, not a number", atLeast("a", math.NaN(), "×", 5), false},
		{"a fact", fact("a", 1e9, "ms"), true},
	} {
		r := result{Name: "r", outcome: outcome{Figures: []figure{fact("b", 1, ""), c.f}}}
		if got := r.met(); got != c.want {
			t.Errorf("%s: met %v, want %v", c.name, got, c.want)
		}
		var b bytes.Buffer
		r.print(&b)
		if got := strings.Contains(b.String(), "MISSED"); got == c.want {
			t.Errorf("%s: printed as %s", c.name, &b)
		}
		r.Error = "no peer"
		if r.met() {
			t.Errorf("%s: a row that was not measured counts as met", c.name)
		}
	}
}

// TestReport writes what was missed, and finds it again.
func TestReport(t *testing.T) {
	t.Parallel()
	b := &bench{dir: t.TempDir(), out: &bytes.Buffer{}}
	good := b.run(t.Context(), row{"good", "a good one", func(context.Context, *bench) (outcome, error) {
		return outcome{Samples: 3, Figures: []figure{atMost("f", 1, "ms", 2)}}, nil
	}})
	broken := b.run(t.Context(), row{"broken", "a broken one", func(context.Context, *bench) (outcome, error) {
		return outcome{}, errors.New("no peer")
	}})
	r, err := openReport(b.dir)
	if err != nil {
		t.Fatal(err)
	}
	r.Rows = []result{good}
	var out bytes.Buffer
	if !r.finish(&out, b.dir) || !strings.Contains(out.String(), "all goals reached") {
		t.Errorf("a run without a fault ends with %s", &out)
	}
	r.Rows = append(r.Rows, broken)
	out.Reset()
	if r.finish(&out, b.dir) || !strings.Contains(out.String(), "goal missed: broken") || strings.Contains(out.String(), "good") {
		t.Errorf("a run with a row that was not measured ends with %s", &out)
	}
	if err := r.write(b.dir); err != nil {
		t.Fatal(err)
	}
	again, err := openReport(b.dir) // the next run of the same commit goes on with it
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(r, again, cmp.AllowUnexported(result{})); diff != "" {
		t.Errorf("read otherwise than written (-written +read):\n%s", diff)
	}
}

// TestCommit is that of the Makefile's build.
func TestCommit(t *testing.T) {
	t.Parallel()
	for _, c := range [][2]string{{"abc", "abc"}, {"abc-modified", "abc+"}, {"unknown", "unknown"}} {
		if got := commit(c[0]); got != c[1] {
			t.Errorf("commit(%q) = %q, want %q", c[0], got, c[1])
		}
	}
}

// TestParseBenchmarks has what go test printed, and what stands between it.
func TestParseBenchmarks(t *testing.T) {
	t.Parallel()
	got := parseBenchmarks(`goos: linux
BenchmarkDecision/open=100-2         	    2000	    333012 ns/op	     12345 kept-B	   90000 B/op	     812 allocs/op
BenchmarkDecision/open=100-2         	    2000	    334000.5 ns/op	     12345 kept-B	   90000 B/op	     812 allocs/op
BenchmarkOne 	 1	 2 ns/op
Benchmark is a word
BenchmarkBroken-2 --- FAIL: it is
PASS
`)
	want := map[string]figures{
		"BenchmarkDecision/open=100": {"ns/op": 333012, "kept-B": 12345, "B/op": 90000, "allocs/op": 812},
		"BenchmarkOne":               {"ns/op": 2},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("read otherwise (-want +got):\n%s", diff)
	}
}

// TestEtcdIsComparedWithTheFile has medians around the goal, and no etcd.
func TestEtcdIsComparedWithTheFile(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name  string
		etcd  figures
		added float64
		met   bool
	}{
		{"at the goal", figures{"median-ms": 23}, 20, true},
		{"slower", figures{"median-ms": 23.1}, 20.1, false},
	} {
		o := commandOutcome(200, figures{"median-ms": 3, "p99-ms": 4}, c.etcd)
		added := o.Figures[len(o.Figures)-1]
		if math.Abs(added.Value-c.added) > 1e-9 || added.Met != c.met {
			t.Errorf("%s: etcd adds %v ms, met %v; want %v, %v", c.name, added.Value, added.Met, c.added, c.met)
		}
	}
	o := commandOutcome(200, figures{"median-ms": 3, "p99-ms": 4}, nil)
	if !strings.Contains(o.Note, withoutEtcd) || strings.Contains(o.Figures[len(o.Figures)-1].Name, "etcd") {
		t.Errorf("without etcd: %+v", o)
	}
}

// TestWebhookFigures has refusals, which are quick and no success, and floors beside the one from which a limit holds.
func TestWebhookFigures(t *testing.T) {
	t.Parallel()
	same := func(ms float64) []float64 {
		list := make([]float64, 200)
		for i := range list {
			list[i] = ms
		}
		return list
	}
	for _, c := range []struct {
		name        string
		floor, took float64
		refused     int
		want        []bool // the refusals, the limit
	}{
		{"well", 5, 10, 0, []bool{true, true}},
		{"a bit too slow", 5, 10.1, 0, []bool{true, false}},
		{"a busy disk", 5.1, 10.2, 0, []bool{true, true}},
		{"two of 200 refused", 5, 9, 2, []bool{false, true}},
		{"more than one in a hundred refused", 5, 9, 3, []bool{false, false}},
		{"the same on a busy disk", 900, 1000, 100, []bool{false, true}},
	} {
		f := webhookFigures(same(c.floor), same(c.took), c.refused)
		got := []bool{f[2].Met, f[5].Met}
		if diff := cmp.Diff(c.want, got); diff != "" {
			t.Errorf("%s: met (-want +got):\n%s", c.name, diff)
		}
	}
}

// TestALatencyIsMissedByAnyOfItsPromises: median, 95th percentile, the number of trials, and each within the estimate.
func TestALatencyIsMissedByAnyOfItsPromises(t *testing.T) {
	t.Parallel()
	l := latency{trials: 3, median: 3 * time.Second, p95: 5 * time.Second}
	class := budget.Class{Total: budget.Span{Best: time.Second, Worst: 6 * time.Second}}
	for name, c := range map[string]struct {
		took []float64 // 0: no command came
		want []bool    // median, 95th percentile, the interval, the number
	}{
		"well":                {[]float64{2, 5, 3}, []bool{true, true, true, true}},
		"a slow median":       {[]float64{2, 3.1, 4}, []bool{false, true, true, true}},
		"a slow one":          {[]float64{2, 3, 5.5}, []bool{true, false, true, true}},
		"slower than ever":    {[]float64{2, 3, 6.1}, []bool{true, false, false, true}},
		"faster than can be":  {[]float64{0.9, 3, 3}, []bool{true, true, false, true}},
		"one without command": {[]float64{2, 3, 0}, []bool{true, false, false, true}},
		"too few":             {[]float64{2, 3}, []bool{true, true, true, false}},
	} {
		var trials []drill.Trial
		for _, s := range c.took {
			trials = append(trials, drill.Trial{FirstCommandSeconds: map[bool]*float64{true: &s}[s > 0]})
		}
		f := l.evaluate(trials, class).Figures
		if diff := cmp.Diff(c.want, []bool{f[1].Met, f[2].Met, f[6].Met, f[7].Met}); diff != "" {
			t.Errorf("%s: met (-want +got):\n%s", name, diff)
		}
	}
	virtual := latency{trials: 1, era: drill.EraToday}
	detected, command := 10.0, 12.0
	class = budget.Class{Stages: []budget.Stage{
		{Name: "webhook", Span: budget.Span{Worst: time.Hour}},
		{Name: "guards", Span: budget.Span{Worst: 3 * time.Second}},
	}}
	o := virtual.evaluate([]drill.Trial{{DetectionSeconds: &detected, FirstCommandSeconds: &command}}, class)
	if r := (result{outcome: o}); !r.met() || o.Figures[1].Value != 2 {
		t.Errorf("in virtual time seconds count from the notification: %+v", o.Figures)
	}
}
