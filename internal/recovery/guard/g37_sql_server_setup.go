package guard

import (
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

func setupGuard() Guard {
	return Guard{
		ID: "G37", Name: "SQL Server setup", Check: read(setup), Needs: always(evidence.FieldSetup),
		Hint:     "wait; Hypervigil continues when the setup has ended",
		Problems: map[string]string{"setup": "SQL Server's setup is running."},
	}
}

// setup is G37. While SQL Server's setup installs an update, it stops and starts the instance and runs scripts in it.
// Starting or stopping the instance meanwhile would leave it half updated.
func setup(in *Input, snap *evidence.Snapshot) Verdict {
	guestAnswers := snap.Dumps.Known() // to the same kind of query
	needsAnswer := in.Rung.Kind() == config.OnService || guestAnswers || in.mayOnlyBeSlow(snap)
	switch s := snap.Setup; {
	case len(s.Value) > 0:
		return hold("setup", in.retrySoon(), "SQL Server's setup has been running in the guest since %s", in.clock(s.Value[0].Created))
	case !s.Known() && needsAnswer:
		return hold(reasonUnreadable, in.retrySoon(), "cannot read whether SQL Server's setup is running: %s", s.Why())
	case !s.Known(): // the rung is for a guest that does not answer, or it moves the VM without interrupting it
		return pass("the guest does not report whether SQL Server's setup is running")
	}
	return pass("SQL Server's setup is not running")
}

// mayOnlyBeSlow reports whether the guest has accepted the connection, and was late for the first time. The next reading gets more time.
func (in *Input) mayOnlyBeSlow(snap *evidence.Snapshot) bool {
	if in.class().Silent || !snap.Setup.Late() {
		return false
	}
	n := len(in.Snapshots)
	return n < 2 || !in.Snapshots[n-2].Setup.Late()
}
