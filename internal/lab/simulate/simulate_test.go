package simulate

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// TestSchedules plays the same schedules for every commit. They follow those of "make test-long". "make simulate" draws new ones.
func TestSchedules(t *testing.T) {
	t.Parallel()
	const seed = 10_001
	schedules := few(1000)
	r, err := Run(Options{Schedules: schedules, Seed: seed})
	if err != nil {
		t.Fatal(err)
	}
	if len(r.Failures) == 0 {
		return
	}
	f, ok, err := Explain(r.Failures[0].RunsOn, r.Failures[0].Seed)
	if err != nil || !ok {
		t.Fatalf("schedule %d failed and cannot be explained: %v", r.Failures[0].Seed, err)
	}
	var b strings.Builder
	f.Write(&b)
	t.Errorf("%d of %d schedules failed; seed %d:\n%s", len(r.Failures), schedules, r.Failures[0].Seed, b.String())
}

// TestSameSeedSameTrace: a schedule depends on its seed only, otherwise no failure could be investigated.
func TestSameSeedSameTrace(t *testing.T) {
	t.Parallel()
	first, second := bare(t), bare(t)
	for seed := range uint64(few(40)) {
		var a, b trace
		ra := first.play(generateOn(layerOf(seed), seed), &a)
		rb := second.play(generateOn(layerOf(seed), seed), &b)
		if diff := cmp.Diff(a.String(), b.String()); diff != "" {
			t.Fatalf("seed %d has two histories (-first +second):\n%s", seed, diff)
		}
		if len(strings.Split(a.String(), "\n")) < 3 {
			t.Errorf("seed %d: nothing happened", seed)
		}
		if diff := cmp.Diff(ra.counts, rb.counts); diff != "" {
			t.Errorf("seed %d: commands (-first +second):\n%s", seed, diff)
		}
	}
}

// TestWorkersChangeNothing: the report is the same for one worker and for three.
func TestWorkersChangeNothing(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	var reports []string
	for _, workers := range []int{1, 3} {
		r, err := Run(Options{Schedules: few(70), Seed: 7, Workers: workers})
		if err != nil {
			t.Fatal(err)
		}
		var b strings.Builder
		r.Write(&b)
		reports = append(reports, b.String())
	}
	if diff := cmp.Diff(reports[0], reports[1]); diff != "" {
		t.Errorf("one worker and three (-one +three):\n%s", diff)
	}
}

// TestJudgeKnowsWhatACrashKept: what was on disk at the time of a crash counts afterwards, including a proposal and an
// approval.
func TestJudgeKnowsWhatACrashKept(t *testing.T) {
	t.Parallel()
	b := bare(t)
	variant := slices.IndexFunc(b.list, func(b base) bool { return b.variant.name == "proposed" })
	if variant < 0 {
		t.Fatal(`there is no variant "proposed"`)
	}
	for name, test := range map[string]struct {
		kept  Point
		after time.Duration // of the approval, if it waits for no point
	}{
		"an offer":    {onOffered, 30 * time.Second},
		"an approval": {onApproved, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			approve := Op{Kind: opApprove, What: approveOnce, VM: "SQL02", At: test.after}
			if test.after == 0 {
				approve.On = onOffered
			}
			var history trace
			r := b.play(Schedule{Seed: 256 /* patient */, Variant: variant, Ops: []Op{
				approve,
				{Kind: opCrash, What: "kept", For: 2 * time.Second, On: test.kept},
				{Kind: opFault, What: model.ServiceCrash, VM: "SQL02", Instance: "MSSQLSERVER"},
			}}, &history)
			if len(r.violations) > 0 || r.crashes != 1 || r.counts[curesTable][string(incident.ByHypervigil)] != 1 {
				t.Errorf("%d crashes, cures %v, broken: %v; want 1 crash, 1 cure by the receiver, nothing broken\n%s", r.crashes,
					r.counts[curesTable], r.violations, &history)
			}
		})
	}
}

// few is n, or less with the race detector.
func few(n int) int {
	if testing.Short() || raceDetector {
		return n / 8
	}
	return n
}

func bare(t *testing.T) *bases {
	t.Helper()
	b, err := newBases()
	if err != nil {
		t.Fatal(err)
	}
	return b
}
