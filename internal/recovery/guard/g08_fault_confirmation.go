package guard

import (
	"fmt"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// How often and for how long G8 observes a fault: two snapshots a second apart if the host answered after the fault, otherwise
// three over the time for the class. An internal error needs only one, because SQL Server itself has reported it several times.
const (
	proofOfLifeSnapshots = 2
	proofOfLifeSpan      = time.Second
	silentSnapshots      = 3
	// unreadableLimit is how long a missing reading is waited for before the guard refuses.
	unreadableLimit = 60 * time.Second
)

// The reasons of G8.
const (
	reasonUnreadable   = "unreadable"  // the evidence cannot be read
	reasonMoreReadings = "more_rounds" // the evidence covers too short a time
	reasonReportsOnly  = "tells_only"  // faults of this class are only reported
	reasonAboveLevel   = "above_level" // the policy does not act on this internal error
	reasonSpeaks       = "speaks"      // SQL Server accepts no new logins, but still reports its health
	reasonUnheard      = "unheard"     // SQL Server accepts no new logins, and it is unknown whether it serves connected users
	reasonDiskIO       = "disk_io"     // the guest's disks were not idle for long enough
)

const confirmFaultID = "G8"

func confirmFaultGuard() Guard {
	return Guard{
		ID: confirmFaultID, Name: "fault confirmation", Check: read(confirmFault), OfFault: true, ByHand: replaced,
		Needs: (*Input).confirmFaultNeeds,
		Hint:  "wait; Hypervigil checks again",
		Means: map[string]Meaning{
			"":                 Doubtful,
			reasonMoreReadings: Doubtful | MoreReadings | MoreTime,
			reasonDiskIO:       Doubtful | MoreTime,
			reasonUnreadable:   Doubtful | FaultUnread,
			reasonReportsOnly:  Doubtful | ReportOnly,
			reasonAboveLevel:   Doubtful | ReportOnly,
			reasonGuestStarved: Doubtful | GuestStarved,
		},
	}
}

func (in *Input) confirmFaultNeeds() []evidence.Field {
	list := []evidence.Field{
		evidence.FieldAlert, evidence.FieldLogin, evidence.FieldService, evidence.FieldProcess, evidence.FieldHost,
		evidence.FieldGuest,
	}
	return append(list, in.class().needs...)
}

// confirmFault is G8. It passes if the receiver's own readings confirm the fault. The exporter's view is the alert (G7).
//
// What confirms a fault depends on its class: see confirm in class_NAME.go. Most classes need several snapshots in a row (agreed).
// A reading that failed does not disprove the fault, but the count starts again.
func confirmFault(in *Input, snap *evidence.Snapshot) Verdict {
	class, known := ClassOf(in.Subject.Fault)
	loginWorks := snap.Login.Known() && snap.Login.Value.Up
	if loginWorks && class.LoginDisproves {
		return hold("login", in.retrySoon(), "%s", in.Subject.Works())
	}
	if !known {
		return refuse("unknown_class", "unknown fault class %q", in.Subject.Fault)
	}
	return class.confirm(in, snap)
}

// agreed passes if the newest snapshots all pass a test: at least n in a row, over at least span. There must be a snapshot.
//
// If the newest one fails the test, its verdict is the result. Otherwise agreed counts backwards from it. The count ends before a
// snapshot that fails the test, that shows the alert as ended, or after which Hypervigil has not looked for too long.
//
// The time begins with the start of the oldest snapshot that counts. It ends when the newest last shows the fault (ShownUntil).
func (in *Input) agreed(n int, span time.Duration, waited func(*evidence.Snapshot) bool, test func(*evidence.Snapshot) Verdict) Verdict {
	judge := func(snap *evidence.Snapshot) Verdict {
		v := test(snap)
		if snap.Started.IsZero() { // the zero time would look like a long span
			return in.unreadable("the start time of a reading is unknown")
		}
		return v
	}
	newest, _ := in.last()
	v := judge(newest)
	if v.Outcome != Pass {
		return v
	}

	count := 1
	begin := newest.Started
	end := shownUntil(waited, newest)
	confirmed := func() bool { return count >= n && end.Sub(begin) >= span }
	for i := len(in.Snapshots) - 2; i >= 0 && !confirmed(); i-- {
		snap := in.Snapshots[i]
		if judge(snap).Outcome != Pass {
			break
		}
		if alertEnded(snap) || in.unwatched(snap, in.Snapshots[i+1], span) {
			break
		}
		count++
		begin = snap.Started
	}

	lasted := end.Sub(begin)
	if confirmed() {
		v.Detail += "; confirmed by " + display.Plural(count, "reading") + " over " + display.Duration(lasted)
		return v
	}
	until := begin.Add(span)
	if until.Before(in.Now) {
		until = in.Now // the next reading completes the time
	}
	progress := fmt.Sprintf("%d of %d readings", count, n)
	if count >= n {
		progress = fmt.Sprintf("seen for %s, but it must last %s", display.AtLeast(lasted), display.Duration(span))
	}
	return hold(reasonMoreReadings, until, "not confirmed yet (%s): %s", progress, v.Detail)
}

// alertEnded reports whether the alert had stopped firing in a snapshot. The exporter then saw everything healthy, perhaps between
// two snapshots: each takes up to twelve seconds if the guest does not answer.
func alertEnded(snap *evidence.Snapshot) bool {
	alert := snap.Alert
	return alert.Known() && !alert.Value.Active && !alert.Value.Suppressed
}

// longestGap is the longest time between two readings that count together. An incident that waits is read every 30 s.
const longestGap = 32 * time.Second

// unwatched reports whether Hypervigil has not looked at the fault for too long between two snapshots, for example because its ledger
// stalled. The fault may have ended and returned meanwhile. Of the readings before the alert, not all are kept.
func (in *Input) unwatched(earlier, next *evidence.Snapshot, span time.Duration) bool {
	if next.Started.Before(in.Opened) || mutantIgnores("gap") {
		return false
	}
	gap := next.Started.Sub(later(earlier.Started, earlier.Finished))
	return gap > max(longestGap, span/2)
}

// ShownUntil is the latest time at which a snapshot shows a fault. Silence lasts until the login or the question to the guest was given
// up, because it waited for an answer until then. Everything else was answered soon after the start.
func ShownUntil(f evidence.Fault, r *evidence.Snapshot) time.Time {
	c, _ := ClassOf(f)
	return shownUntil(c.waited, r)
}

func shownUntil(waited func(*evidence.Snapshot) bool, r *evidence.Snapshot) time.Time {
	if waited == nil || !waited(r) || !r.Finished.After(r.Started) {
		return r.Started
	}
	took := r.Guest.Took
	if loginWaited(r) && !guestWaited(r) {
		took = r.Login.Took
	}
	if end := r.Started.Add(took); took > 0 && end.Before(r.Finished) { // a slow host kept the snapshot open
		return end
	}
	return r.Finished
}

// guestWaited reports whether a reading waited in vain for an answer of the guest. A router reports at once that there is no way to it.
func guestWaited(r *evidence.Snapshot) bool {
	return silence(r.Guest.Failure) && r.Guest.Failure != dial.Unreachable
}

// unreadable holds if a reading fails, and refuses if that has lasted too long.
func (in *Input) unreadable(what string) Verdict {
	if since := in.UnreadableSince; !since.IsZero() && in.Now.Sub(since) > unreadableLimit {
		return refuse(reasonUnreadable, "%s, for more than %s", what, display.Duration(unreadableLimit))
	}
	return hold(reasonUnreadable, in.retrySoon(), "%s", what)
}

// answered reports whether the guest showed any sign of life.
func answered(r evidence.Reading[wmi.GuestIdentity]) bool {
	return r.Known() || responded(r.Failure)
}

// responded reports whether a failure was reported by the machine itself: its WinRM says that a service or WMI is not running,
// or does not answer in time.
func responded(r dial.Reason) bool { return r == dial.NotRunning || r == dial.ProviderHung }

// silence reports whether a failure means that nothing answered, not a refusal or a problem of ours.
func silence(r dial.Reason) bool {
	switch r {
	case dial.TCPTimeout, dial.TLSTimeout, dial.LoginTimeout, dial.QueryTimeout, dial.Unreachable:
		return true
	case dial.Answered, dial.DNS, dial.Refused, dial.TLS, dial.Auth, dial.Permission, dial.Namespace, dial.ProviderHung, dial.NotRunning,
		dial.Protocol, dial.WrongMachine, dial.Other:
		return false
	}
	return false
}
