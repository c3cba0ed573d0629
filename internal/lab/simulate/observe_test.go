package simulate

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// TestObserveDecidesAsActDoes plays the same schedules in mode act and in mode observe. Until the first plan, both receivers
// see the same world at the same times, so every guard must say the same, except those about who may act. When one acts, the
// other reports the same plan.
func TestObserveDecidesAsActDoes(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	type pair struct{ act, observe base }
	var pairs []pair
	for _, v := range variants() {
		if !strings.HasPrefix(v.policy, "mode: act") || v.onlyObserves() || v.by != nil {
			continue
		}
		o := v
		o.policy = strings.ReplaceAll(v.policy, ": act", ": observe")
		var p pair
		var err error
		if p.act, err = v.warm(); err != nil {
			t.Fatal(err)
		}
		if p.observe, err = o.warm(); err != nil {
			t.Fatal(err)
		}
		pairs = append(pairs, p)
	}
	planned := 0
	for seed := range uint64(few(150)) {
		s := generate(seed)
		// Mode observe proposes nothing and allows nothing by hand, and events that wait for a plan or a proposal happen in one world only.
		s.Ops = slices.DeleteFunc(s.Ops, func(o Op) bool {
			return slices.Contains([]Kind{opApprove, opReject, opTakeover, opHand}, o.Kind) || slices.Contains([]Point{onPlanned, onOffered}, o.On)
		})
		s.Calm, s.Starved = "", ""
		p := pairs[seed%uint64(len(pairs))]
		act, plan := story(t, p.act, s)
		observe, _ := story(t, p.observe, s)
		if plan < 0 {
			if diff := cmp.Diff(act, observe); diff != "" {
				t.Fatalf("seed %d, variant %q: without a plan (-act +observe):\n%s", seed, p.act.variant.name, diff)
			}
			continue
		}
		planned++
		if diff := cmp.Diff(act[:plan+1], observe[:min(plan+1, len(observe))]); diff != "" {
			t.Fatalf("seed %d, variant %q: up to the first plan (-act +observe):\n%s", seed, p.act.variant.name, diff)
		}
	}
	if least := few(150) / 4; planned < least {
		t.Errorf("%d schedules had a plan, want at least %d: the others compare too little", planned, least)
	}
}

// story lists every decision of a schedule: its time, its subject, the verdicts except those about who may act, and the plan
// if nothing else prevented it. The second result is the position of the first plan that was carried out or offered; -1 without one.
func story(t *testing.T, b base, s Schedule) (lines []string, plan int) {
	t.Helper()
	w, err := newRun(b, s, nil)
	if err != nil {
		t.Fatal(err)
	}
	plan = -1
	w.watch = func(_ incident.State, s *step) {
		e, ok := s.event.(incident.ReadDone)
		if !ok || plan >= 0 {
			return
		}
		i, ok := s.next.Incidents.Get(e.Incident)
		if !ok {
			return
		}
		var l strings.Builder
		fmt.Fprintf(&l, "%s %s %s:", w.now.Format("15:04:05.000"), i.ID, i.Ladder[min(i.Rung, max(0, len(i.Ladder)-1)):])
		stopped := false
		for _, v := range i.Verdicts {
			if v.Guard == "G22" || v.Guard == "G23" {
				continue
			}
			stopped = stopped || v.Outcome != guard.Pass
			fmt.Fprintf(&l, " %s %s %s %q %s;", v.Guard, v.Outcome, v.Reason, v.Detail, v.Until)
		}
		if !stopped && len(i.Verdicts) > 0 {
			fmt.Fprintf(&l, " plan %q", i.Plan)
		}
		lines = append(lines, l.String())
		if len(i.Commands) > 0 || i.Offer != nil { // more is read while a plan waits
			plan = len(lines) - 1
		}
	}
	w.guarded()
	return lines, plan
}
