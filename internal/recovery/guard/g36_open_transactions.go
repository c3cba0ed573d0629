package guard

import (
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

func undoGuard() Guard {
	return Guard{
		ID: "G36", Name: "open transactions", For: ForSQLServer, Check: undo, ByHand: undoByHand,
		Needs: (*Input).undoNeeds,
		Hint: "check the open transactions (sys.dm_tran_database_transactions); " +
			"if you can interrupt them, approve the action or run the commands yourself",
		Problems: map[string]string{
			"long":    "SQL Server may have to roll back long transactions.",
			"unknown": "The open transactions of SQL Server cannot be read.",
		},
	}
}

func (in *Input) undoNeeds() []evidence.Field {
	return add([]evidence.Field{evidence.FieldProcess}, in.usesHealthReport(), evidence.FieldDiagnostics)
}

// undo is G36: how long would SQL Server's recovery take to roll back what a rung interrupts? Open transactions are read
// while SQL Server is healthy, because a failed one does not answer. Transactions may have started between that reading and
// the fault, so that this time is added. Above the policy's max_undo, or if nothing was read in time, an operator has to
// approve the rung.
func undo(in *Input) Verdict {
	if !in.kills() {
		return pass("%s interrupts no SQL Server that is working", in.Rung)
	}
	var longest time.Duration
	for _, instance := range in.endangered() {
		v, long := in.undoOf(instance)
		if v.Outcome != Pass {
			return v
		}
		longest = max(longest, long)
	}
	return pass("rolling back open transactions would take at most %s (max_undo is %s)",
		display.Duration(longest), display.Duration(in.Policy.Limits.MaxUndo))
}

// undoByHand is G36 for an action by hand: a long rollback must be confirmed.
func undoByHand(in *Input) Verdict {
	if !in.kills() {
		return pass("%s interrupts no SQL Server that is working", in.Rung)
	}
	snap, ok := in.last() // it shows whether SQL Server is stopped: then there is nothing to roll back
	if !ok {
		return in.noEvidence()
	}
	verdicts := []Verdict{pass("rolling back open transactions would take at most %s", display.Duration(in.Policy.Limits.MaxUndo))}
	for _, instance := range in.endangered() {
		if in.processEnded(instance, snap) {
			continue
		}
		if v, _ := in.undoOf(instance); v.Outcome != Pass {
			key := "transactions/" // who accepts an unknown time has not accepted a long one
			if v.Reason == "unknown" {
				key = "transactions_unknown/"
			}
			verdicts = append(verdicts, in.unlessConfirmed(v.Reason, key+instance, "%s", v.Detail))
		}
	}
	return together(verdicts...)
}

// undoOf is undo for one instance, and how long its rollback could take.
func (in *Input) undoOf(instance string) (v Verdict, long time.Duration) {
	until, before := in.workUntil()
	limit := in.Policy.Limits.MaxUndo
	snap, _ := in.last()
	w := in.VMStats.Work[instance]
	const may = "instance %s may have to roll back long transactions: "
	switch {
	case !w.Known():
		return propose("unknown", may+"they were not read before the fault", instance), 0
	case in.predatesProcess(w.At, instance, snap):
		return propose("unknown", may+"it has restarted since they were read", instance), 0
	case until.IsZero():
		return propose("unknown", may+"the alert has no start time", instance), 0
	}
	seen := w.Value.Undo()
	unseen := max(0, until.Sub(w.At))
	long = seen + unseen
	switch {
	case long <= limit:
		return pass("rolling back its open transactions would take at most %s", display.Duration(long)), long
	case seen == 0:
		return propose("long", may+"a transaction may have begun after the last reading, %s %s (limit %s)",
			instance, display.Duration(unseen), before, display.Duration(limit)), long
	case seen <= limit: // only what may have happened since makes it long
		return propose("long", may+"the oldest had taken %s when they were last read, %s %s (limit %s)",
			instance, display.Duration(seen), display.Duration(unseen), before, display.Duration(limit)), long
	}
	return propose("long", "rolling back the open transactions of instance %s could take %s, and the policy allows %s",
		instance, display.Duration(long), display.Duration(limit)), long
}

// endangered lists the instances that the rung would end: the incident's own, or all of the VM if the rung is not about one
// service.
func (in *Input) endangered() []string {
	if in.Rung.Kind() == config.OnService && in.Subject.Instance != evidence.NoInstance {
		return []string{in.Subject.Instance}
	}
	return in.Instances
}
