package guard

import "slices"

// Precheck returns the safety check that delays or prevents an action whatever the fault is: a pause, a limit, the storm brake, or what
// Hypervigil still waits for after its start. It reads nothing, so that pages can show it at any time. The second result is false if there
// is none.
func Precheck(in Input) (Verdict, bool) {
	in.Snapshots = nil
	brake := stormGuard()
	brake.Check = (*Input).braked
	brake.Needs = nil
	var all []Verdict
	for _, g := range []Guard{holdOffGuard(), coolDownGuard(), budgetGuard(), rateGuard(), brake, pauseGuard(), deadManGuard()} {
		if v := g.evaluate(&in); !v.Unread() {
			all = append(all, v)
		}
	}
	return Decide(all)
}

// Passing reports whether the result of a readiness check may be outdated, because Precheck knows better.
func (v Verdict) Passing() bool {
	switch v.Guard {
	case "G13", "G14", "G16", "G29":
		return true
	case "G15":
		return v.Outcome == Propose
	case "G21":
		return slices.Contains([]string{"paused", "in_maintenance", "change_window"}, v.Reason)
	}
	return false
}
