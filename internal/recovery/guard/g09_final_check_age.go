package guard

import (
	"fmt"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// How old the answers of the final check may be when a command is sent (G9). The driver sends nothing after that.
const (
	// MaxReadAge is for what the command acts on: the service, the process, the VM's state, or the role's owner and state.
	MaxReadAge = 500 * time.Millisecond
	// The other answers. A command inside a guest reaches it on any host, so that a move in between does it no harm.
	maxOtherAgeInGuest = 15 * time.Second
	maxOtherAge        = 5 * time.Second
)

// ActsOn returns the reading about what a command acts on, and how old the other answers may be. own is the service of the incident's
// SQL Server or other service.
func ActsOn(cmd remedy.Command, own string) (last evidence.Field, others time.Duration) {
	switch spec, _ := cmd.Method.Spec(); {
	case spec.Target == remedy.Cluster:
		return evidence.FieldViews, maxOtherAge
	case spec.Target == remedy.Host:
		return evidence.FieldHost, maxOtherAge
	case cmd.Method == remedy.TerminateProcess:
		return evidence.FieldProcess, maxOtherAgeInGuest
	case !strings.EqualFold(cmd.Service, own):
		return evidence.FieldDependents, maxOtherAgeInGuest
	}
	return evidence.FieldService, maxOtherAgeInGuest
}

// Deadline returns the last moment at which a command may leave after this final check, and the answer that sets it. If what the
// command acts on did not answer, MaxReadAge counts for all the others.
func Deadline(snap *evidence.Snapshot, cmd remedy.Command) (at time.Time, by evidence.Answer) {
	field, limit := ActsOn(cmd, snap.Service.Value.Name)
	last, others, ok := snap.Split(field, cmd.Node)
	if ok {
		at = last.End().Add(MaxReadAge)
		by = last
	} else {
		limit = MaxReadAge
	}
	for _, a := range others {
		if end := a.End().Add(limit); at.IsZero() || end.Before(at) {
			at = end
			by = a
		}
	}
	return at, by
}

// Timely is the rule of the final check about ages alone. It holds, and names the answer, if one is too old for the command to leave now.
func Timely(snap *evidence.Snapshot, cmd remedy.Command, now time.Time) Verdict {
	at, by := Deadline(snap, cmd)
	switch {
	case at.IsZero():
		return hold("stale", now, "nothing has answered the final check")
	case now.After(at):
		return hold("stale", now, "the readings are too old to act on: the answer about %s arrived %d ms ago (limit %d ms)",
			About(by), now.Sub(by.End()).Milliseconds(), at.Sub(by.End()).Milliseconds())
	}
	return pass("the readings are recent")
}

// About says what a reading of the final check is about, and which query makes it.
func About(a evidence.Answer) string {
	switch a.Field {
	case evidence.FieldLogin:
		return "the login"
	case evidence.FieldDiagnostics:
		return "SQL Server's health (sp_server_diagnostics)"
	case evidence.FieldService, evidence.FieldDependents, evidence.FieldRequired:
		return "the service (Win32_Service)"
	case evidence.FieldProcess:
		return "the process (Win32_Process)"
	case evidence.FieldDumps:
		return "a dump (Win32_Process)"
	case evidence.FieldSetup:
		return "SQL Server's setup (Win32_Process)"
	case evidence.FieldSiblings:
		return "the login to instance " + a.Node
	case evidence.FieldHost:
		return "the VM (Msvm_ComputerSystem, Msvm_SummaryInformation)"
	case evidence.FieldViews:
		return "the clustered role (MSCluster_ResourceGroup on " + a.Node + ")"
	}
	return string(a.Field)
}

// ago is how long ago the oldest reading of the final check began, in words.
func (in *Input) ago(snap *evidence.Snapshot) string {
	return fmt.Sprintf("%d ms", in.Now.Sub(Oldest(snap)).Milliseconds())
}

// Oldest is when the oldest reading began on which the final check rests.
func Oldest(r *evidence.Snapshot) (oldest time.Time) {
	for _, a := range r.Answers() {
		if !a.Known() {
			continue
		}
		if oldest.IsZero() || a.At.Before(oldest) {
			oldest = a.At
		}
	}
	return oldest
}
