package incident

import (
	"time"

	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// ReadTime is how much the snapshots add to the time that the guards require for a class (guard.Least): at least, and
// at most as long as everything but the failed part answers at once. Like guard.Least it is for estimates.
func ReadTime(f evidence.Fault) (least, maximum time.Duration) {
	class, _ := guard.ClassOf(f)
	took := readTimeout(f)
	switch {
	case class.NodeLost:
		// A lost host does not answer, but the new owner of its group does. No verdict can say when the cluster will leave
		// the group alone, so that the last reading may be late.
		return 0, took + holdSeldom
	case class.Starved:
		return 0, silentReads * took // an overloaded host may answer late in each of the three
	case class.Observe != nil:
		// The last snapshot ends with the time of the class, or a snapshot later if it ended a moment too early. That the disks of a
		// guest are idle may be known only in time for the next one.
		return 0, took + class.Idle/silentReads
	}
	return 0, 0 // the failed part answers
}

// Keeping is how long the first command waits for diagnostics: not at all if the rung destroys none. What does not answer is not asked.
func Keeping(f evidence.Fault, rung remedy.Rung) (least, maximum time.Duration) {
	if !rung.Kills(f) {
		return 0, 0
	}
	return 0, captureTimeout
}
