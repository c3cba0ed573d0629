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
	// These limits are for all other answers. A command to a guest gets more time: it reaches the guest on any host, even after a move.
	maxOtherAgeInGuest = 15 * time.Second
	maxOtherAge        = 5 * time.Second
)

// ActsOn returns the reading about the target of a command, and how old all other answers may be. subjectService is the name of the
// Windows service that the incident is about. A command for any other service acts on a dependent service.
func ActsOn(cmd remedy.Command, subjectService string) (target evidence.Field, othersMaxAge time.Duration) {
	switch spec, _ := cmd.Method.Spec(); {
	case spec.Target == remedy.Cluster:
		return evidence.FieldViews, maxOtherAge
	case spec.Target == remedy.Host:
		return evidence.FieldHost, maxOtherAge
	case cmd.Method == remedy.TerminateProcess:
		return evidence.FieldProcess, maxOtherAgeInGuest
	case !strings.EqualFold(cmd.Service, subjectService):
		return evidence.FieldDependents, maxOtherAgeInGuest
	}
	return evidence.FieldService, maxOtherAgeInGuest
}

// Deadline returns the last moment at which a command may leave after this final check, and the answer that sets it. If what the
// command acts on did not answer, MaxReadAge counts for all the others.
func Deadline(snap *evidence.Snapshot, cmd remedy.Command) (deadline time.Time, setBy evidence.Answer) {
	field, othersMaxAge := ActsOn(cmd, snap.Service.Value.Name)
	target, others, targetAnswered := snap.Split(field, cmd.Node)
	if targetAnswered {
		deadline = target.End().Add(MaxReadAge)
		setBy = target
	} else {
		othersMaxAge = MaxReadAge
	}
	for _, other := range others {
		expires := other.End().Add(othersMaxAge)
		if deadline.IsZero() || expires.Before(deadline) {
			deadline = expires
			setBy = other
		}
	}
	return deadline, setBy
}

// Timely is the rule of the final check about ages alone. It holds, and names the answer, if one is too old for the command to leave now.
func Timely(snap *evidence.Snapshot, cmd remedy.Command, now time.Time) Verdict {
	deadline, answer := Deadline(snap, cmd)
	switch {
	case deadline.IsZero():
		return hold("stale", now, "nothing has answered the final check")
	case now.After(deadline):
		age := now.Sub(answer.End())
		maxAge := deadline.Sub(answer.End())
		return hold("stale", now, "the readings are too old to act on: the answer about %s arrived %d ms ago (limit %d ms)",
			About(answer), age.Milliseconds(), maxAge.Milliseconds())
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
	case evidence.FieldGuestHost:
		return "the guest's host (StdRegProv)"
	case evidence.FieldSiblings:
		return "the login to instance " + a.Node
	case evidence.FieldHost:
		return "the VM (Msvm_ComputerSystem, Msvm_SummaryInformation)"
	case evidence.FieldCopies:
		return "the VMs of " + a.Node + " (Msvm_ComputerSystem)"
	case evidence.FieldViews:
		return "the clustered role (MSCluster_ResourceGroup on " + a.Node + ")"
	}
	return string(a.Field)
}

// describeAge is how long ago the oldest reading of the final check began, in words.
func (in *Input) describeAge(snap *evidence.Snapshot) string {
	return fmt.Sprintf("%d ms", in.Now.Sub(Oldest(snap)).Milliseconds())
}

// Oldest is when the oldest reading began on which the final check rests.
func Oldest(snap *evidence.Snapshot) (oldest time.Time) {
	for _, a := range snap.Answers() {
		if !a.Known() {
			continue
		}
		if oldest.IsZero() || a.At.Before(oldest) {
			oldest = a.At
		}
	}
	return oldest
}
