package guard

import "time"

// How many rungs may start per cluster (G16); any more wait.
const (
	startsPer10Minutes = 2
	startsPerHour      = 4
)

const rateProblem = "Hypervigil has just acted several times in the cluster, and waits before the next action."

func rateGuard() Guard {
	return Guard{
		ID: "G16", Name: "rate limit", Check: rate, ByHand: rateByHand,
		Hint:     "wait; Hypervigil continues by itself",
		Means:    map[string]Meaning{"": OwnLimit, "in_flight": AnotherAction},
		Problems: map[string]string{"per_10_minutes": rateProblem, "per_hour": rateProblem},
	}
}

// rate is G16: one rung at a time per cluster, not counting a long recovery, two started within ten minutes and four within
// an hour. Services other than SQL Server have the same rates among themselves.
func rate(in *Input) Verdict {
	if v, busy := in.acting(); busy {
		return v
	}
	var in10m, in1h int
	first10m := in.Now
	first1h := in.Now
	for _, p := range in.Attempts {
		if p.VM.Cluster != in.Subject.Cluster || p.ByHand != "" {
			continue
		}
		if in.ofService() && !p.OfService {
			continue
		}
		begun := in.begun(p)
		if in.Now.Sub(begun) < 10*time.Minute {
			in10m++
			first10m = earlier(first10m, begun)
		}
		if in.Now.Sub(begun) < time.Hour {
			in1h++
			first1h = earlier(first1h, begun)
		}
	}
	if in1h >= startsPerHour {
		next := first1h.Add(time.Hour)
		return hold("per_hour", next,
			"%d actions started in this cluster within the last hour (limit %d), "+
				"so Hypervigil starts the next one at %s at the earliest",
			in1h, startsPerHour, in.clock(next)).WithHint(in.despite())
	}
	if in10m >= startsPer10Minutes {
		next := first10m.Add(10 * time.Minute)
		return hold("per_10_minutes", next,
			"%d actions started in this cluster within the last 10 min (limit %d), "+
				"so Hypervigil starts the next one at %s at the earliest",
			in10m, startsPer10Minutes, in.clock(next)).WithHint(in.despite())
	}
	return pass("no action is running in this cluster; %d started within 10 min, and %d within an hour", in10m, in1h)
}

// rateByHand is G16 for an action by hand: one action at a time, but as many as the operator wants.
func rateByHand(in *Input) Verdict {
	if v, busy := in.acting(); busy {
		return v
	}
	return pass("no other action is running in this cluster")
}

// acting holds while an action is running in the cluster; the second result is false if there is none.
func (in *Input) acting() (Verdict, bool) {
	for _, p := range in.Attempts {
		if p.VM.Cluster == in.Subject.Cluster && p.Ended.IsZero() && !p.Recovering {
			return hold("in_flight", in.retrySoon(), "another action is running in this cluster: %s on %s%s", p.Rung, p.VM, p.whose()), true
		}
	}
	return Verdict{}, false
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
