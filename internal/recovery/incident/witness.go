package incident

import (
	"slices"

	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
)

// G8 needs two answers of the guest about a hang. The early readings bring the first one, so that a late alert does not have to
// wait for it.

// wantsWitness reports whether the next early reading asks the guest about a hang. After a crash it does not, because that would take time.
func wantsWitness(early []*evidence.Snapshot) bool {
	hung := hungSince(early)
	if len(hung) == 0 || hung[len(hung)-1].Process.Value.ID == 0 {
		return false
	}
	return !slices.ContainsFunc(hung, func(r *evidence.Snapshot) bool { return !r.Witness.At.IsZero() })
}

// hungSince returns the newest snapshots that all show a hang.
func hungSince(snapshots []*evidence.Snapshot) []*evidence.Snapshot {
	began := len(snapshots)
	for began > 0 && guard.Hung(snapshots[began-1]) {
		began--
	}
	return snapshots[began:]
}

// lastWithWitness is the last of the snapshots, with the guest's answer from whichever of them has it.
func lastWithWitness(snapshots []*evidence.Snapshot) *evidence.Snapshot {
	last := *snapshots[len(snapshots)-1]
	for _, snap := range snapshots {
		if !snap.Witness.At.IsZero() {
			last.Witness = snap.Witness
		}
	}
	return &last
}
