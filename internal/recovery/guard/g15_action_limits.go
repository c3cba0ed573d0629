package guard

import (
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

func budgetGuard() Guard {
	return Guard{
		ID: "G15", Name: "action limits", Check: budget, ByHand: replaced,
		Needs: (*Input).budgetNeeds,
		Hint:  "find out why recovery keeps failing, then run the proposed commands yourself",
		Means: map[string]Meaning{"failovers_unseen": OfReceiver},
		Problems: map[string]string{
			"failovers":        "The cluster allows no further failover of the VM.",
			"failovers_unread": "It is unknown how many failovers of the VM the cluster allows.",
		},
	}
}

func (in *Input) budgetNeeds() []evidence.Field {
	list := add(nil, in.Rung.Acts(config.OnNode), evidence.FieldViews, evidence.FieldHost)
	return add(list, in.Rung.Kind() == config.OnService && in.class().Server == ServerEnded, evidence.FieldEvents)
}

// budget is G15. It counts the rungs that were started on the VM, including those of this incident, whether they succeeded or
// not. A move does not reset the count.
func budget(in *Input) Verdict {
	l := in.Policy.Limits
	type limit struct {
		name    string
		maximum int
		within  time.Duration
		counts  func(Attempt) bool
		other   int // restarts by Windows
	}
	kind := func(k config.RungKind) func(Attempt) bool { return func(a Attempt) bool { return a.Rung.Acts(k) } }
	limits := []limit{{"actions_per_24h", l.ActionsPer24h, 24 * time.Hour, func(Attempt) bool { return true }, 0}}
	if in.Rung.Acts(config.OnService) {
		limits = append(limits, limit{"service_restarts_per_hour", l.ServiceRestartsPerHour, time.Hour, kind(config.OnService), in.byWindows()})
	}
	if in.Rung.Acts(config.OnVM) {
		limits = append(limits, limit{"vm_restarts_per_6h", l.VMRestartsPer6h, 6 * time.Hour, kind(config.OnVM), 0})
	}
	if in.Rung.Acts(config.OnNode) {
		limits = append(limits, limit{"moves_per_6h", l.MovesPer6h, 6 * time.Hour, kind(config.OnNode), 0})
	}
	verdicts := []Verdict{}
	for _, lim := range limits {
		counted := func(past []Attempt) (n int) {
			for _, p := range past {
				automatic := p.ByHand == ""
				recent := in.Now.Sub(in.begun(p)) < lim.within
				if !automatic || !recent {
					continue
				}
				if in.sharesLimits(p) && lim.counts(p) {
					n++
				}
			}
			return n
		}
		switch n := counted(in.Attempts) + counted(in.OwnAttempts); {
		case n >= lim.maximum:
			verdicts = append(verdicts, propose(lim.name, "%s started on %s within %s (%s is %d)",
				display.Plural(n, "action"), in.limited(), display.Duration(lim.within), lim.name, lim.maximum))
		case n+lim.other >= lim.maximum:
			verdicts = append(verdicts, propose(lim.name, "%s crashed again after %s, %d of them by Windows (%s is %d)",
				in.Subject.What(), display.Plural(n+lim.other, "restart"), lim.other, lim.name, lim.maximum))
		}
	}
	if in.Rung.Acts(config.OnNode) {
		return mostRestrictive(append(verdicts, in.failovers())...)
	}
	below := pass("%s is below its action limits", in.limited())
	if in.windowsUncounted() {
		below.Detail += "; restarts by Windows are not counted, because the guest's event log was not read"
	}
	return mostRestrictive(append(verdicts, below)...)
}

// begun is when a rung was started. If that is unknown, it counts as started now.
func (in *Input) begun(a Attempt) time.Time {
	if a.Started.IsZero() {
		return in.Now
	}
	return a.Started
}
