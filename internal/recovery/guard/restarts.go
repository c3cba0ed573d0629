package guard

import (
	"slices"
	"strconv"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
)

// byWindows counts how often Windows restarted the service after earlier crashes, as far back as the guest's log was read. So a SQL
// Server that crashes again and again reaches an operator as soon as without the restarts by Windows. What Windows does about the
// newest crash does not count, nor what it did about a process that Hypervigil ended.
func (in *Input) byWindows() (n int) {
	snap, ok := in.last()
	if !ok || in.class().Server != ServerEnded || !snap.Events.Known() {
		return 0
	}
	terminated := func(e wmi.Event) bool { return e.ID == eventTerminated || e.ID == eventTerminatedRecovering }
	newest, _ := newestEvent(slices.DeleteFunc(slices.Clone(snap.Events.Value), func(e wmi.Event) bool { return !terminated(e) }))
	const actionAt = 3
	restart := strconv.Itoa(int(wmi.RecoverRestart))
	for _, e := range snap.Events.Value {
		announcesRestart := e.ID == eventTerminatedRecovering && len(e.Strings) > actionAt && e.Strings[actionAt] == restart
		if announcesRestart && e.At.Before(newest.At) && !in.ours(e) {
			n++
		}
	}
	return n
}

// ours reports whether an event is from the time of one of Hypervigil's own restarts of the service, by the guest's clock.
func (in *Input) ours(e wmi.Event) bool {
	return slices.ContainsFunc(slices.Concat(in.Attempts, in.OwnAttempts), func(a Attempt) bool {
		sameSubject := a.VM == in.Subject.VM && a.Instance == in.Subject.Instance
		beforeStart := e.At.Before(a.Started.Add(-recoveryMargin))
		afterEnd := !a.Ended.IsZero() && e.At.After(a.Ended.Add(recoveryMargin))
		return sameSubject && !beforeStart && !afterEnd
	})
}

// windowsUncounted reports whether byWindows would count, but lacks the guest's log.
func (in *Input) windowsUncounted() bool {
	snap, ok := in.last()
	startsService := in.Rung.Kind() == config.OnService && in.class().Server == ServerEnded
	return ok && startsService && !snap.Events.Known()
}
