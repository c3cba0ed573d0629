package incident

import (
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// leastUndo is the shortest rollback that is worth a sentence.
const leastUndo = 10 * time.Second

// Undoing says how much longer databases are unavailable after an action, because the transactions that it interrupts have to be rolled
// back. It is empty if that takes only seconds. The time from the last reading to until, when SQL Server last worked, counts as well.
func (s *State) Undoing(about evidence.Subject, rung remedy.Rung, until time.Time) string {
	longest, _ := s.undone(about, rung, until)
	if longest == 0 {
		return ""
	}
	return " Databases with open transactions may need " + display.Duration(longest.Truncate(time.Second)) + " more, to roll them back."
}

// Interrupted is who began the oldest transaction that Undoing is about; zero if that is not known.
func (s *State) Interrupted(about evidence.Subject, rung remedy.Rung, until time.Time) evidence.Client {
	_, by := s.undone(about, rung, until)
	return by
}

// undone is the longest rollback after an action, and who began its transaction; 0 if it takes only seconds.
func (s *State) undone(about evidence.Subject, rung remedy.Rung, until time.Time) (longest time.Duration, by evidence.Client) {
	if spec, ok := remedy.SpecOf(rung); ok && !spec.Destructive && rung.Kind() != config.OnService {
		return 0, by // it interrupts nothing
	}
	vm, _ := s.VMs.Get(about.VM)
	for instance, work := range vm.VMStats.Work {
		untouched := rung == remedy.RestartService && instance != about.Instance
		if untouched || !work.Known() || work.Value.Undo() == 0 {
			continue
		}
		if takes := work.Value.Undo() + max(0, until.Sub(work.At)); takes > longest {
			longest = takes
			by = work.Value.By
			if work.Value.RollingBack > work.Value.Oldest { // the rollback is that of another transaction
				by = evidence.Client{}
			}
		}
	}
	if longest < leastUndo {
		return 0, evidence.Client{}
	}
	return longest, by
}
