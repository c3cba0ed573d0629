package incident_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// TestADumpIsWaitedForAndNotForEver: SqlDumper.exe makes progress, or has its time and hangs itself (G35).
func TestADumpIsWaitedForAndNotForEver(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	for _, works := range []time.Duration{0, 40 * time.Minute} {
		w := readyHarness(t)
		w.vms["SQL01"].At.Dump, w.vms["SQL01"].At.DumpWorks = w.now, works
		w.hang("SQL01")
		w.advance(max(works, 15*time.Minute) - 2*time.Minute)
		if i := w.only("SQL01", evidence.Hang); len(w.commands) > 0 || i.Phase != incident.Waiting {
			t.Fatalf("%d commands, phase %s while a dump is written; want none, waiting: %s", len(w.commands), i.Phase, i.Summary)
		}
		w.advance(4 * time.Minute)
		if i := w.only("SQL01", evidence.Hang); len(w.commands) == 0 {
			t.Fatalf("no command after the dump had its time: %s %s", i.Phase, i.Summary)
		}
	}
}

// TestABackupThatDoesNotEndIsAPersons: SQL Server last reported a backup, and hangs for an hour.
func TestABackupThatDoesNotEndIsAPersons(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	w := readyHarness(t)
	w.vms["SQL01"].sql.Backup = true
	w.advance(15 * time.Second)
	w.hang("SQL01")
	w.advance(59 * time.Minute)
	if i := w.only("SQL01", evidence.Hang); len(w.commands) > 0 || i.Phase != incident.Waiting {
		t.Fatalf("%d commands, phase %s in a backup; want none, waiting: %s", len(w.commands), i.Phase, i.Summary)
	}
	w.advance(5 * time.Minute)
	if i := w.only("SQL01", evidence.Hang); len(w.commands) > 0 || i.Phase != incident.Escalated {
		t.Errorf("%d commands, phase %s after an hour; want none, escalated: %s", len(w.commands), i.Phase, i.Summary)
	}
}

// The readings during the stop of Agent do not look at the dump.
func TestAStuckDumpStaysStuckWhileAgentStops(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	guest := w.vms["SQL01"]
	guest.At.Dump = w.now
	guest.agent.Clings = true
	w.hang("SQL01")
	w.advance(18 * time.Minute)
	i := w.only("SQL01", evidence.Hang)
	interrupted := slices.ContainsFunc(i.Timeline, func(e incident.Entry) bool { return strings.Contains(e.Detail, "may still make progress") })
	if len(w.commands) < 2 || interrupted {
		t.Errorf("commands %q, interrupted: %t; want the whole action at once: %s", w.methods(), interrupted, i.Summary)
	}
}
