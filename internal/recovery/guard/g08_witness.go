package guard

import (
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// Silence on a port does not show who is silent: the process, or a relay before it. So the guest has to agree over WinRM before a running
// process is ended as hung. G8 asks for the subject, and G34 for the other instances of the VM.

// The reasons of G8 and G34 if the guest does not agree.
const (
	reasonServesOthers = "serves_others" // SQL Server's counters show work
	reasonNotReached   = "not_reached"   // the guest does not see the receiver's connections
	reasonNoWitness    = "no_witness"    // the guest cannot be asked
)

// witnessSpan is the least time between the two readings of the guest.
const witnessSpan = 5 * time.Second

// probeEvery is the shortest interval at which the exporter uses the dedicated administrator connection.
const probeEvery = 5 * time.Second

const pathHelp = "check any firewall, load balancer or tunnel before the port; approve only if it also fails inside the guest"

// witnessHelp says how to make the guest answer.
func witnessHelp(failure dial.Reason) string {
	if failure == dial.Permission {
		return "run permissions.ps1 -Role Guest again in the guest: the reader needs root/StandardCimv2 and the performance counters"
	}
	return "fix the cause that is named: lodctr /R in the guest repairs missing counters, and a check must use the service's own port"
}

// witnessReading is one answer of the guest.
type witnessReading = evidence.Reading[evidence.Witness]

// testimony has the guest's answers about one process since it stopped answering, oldest first. The last one is from the newest snapshot.
type testimony struct {
	about    string
	readings []witnessReading
	// counted says that the process has counters that show its work. Only SQL Server has.
	counted bool
}

// testimonyOf collects the guest's answers from the newest snapshots that show the fault.
func (in *Input) testimonyOf(about string, shows func(*evidence.Snapshot) bool, of func(*evidence.Snapshot) witnessReading) testimony {
	first := len(in.Snapshots) - 1
	for first > 0 && shows(in.Snapshots[first-1]) {
		first--
	}
	t := testimony{about: about, counted: !in.ofService()}
	for _, snap := range in.Snapshots[first:] {
		t.readings = append(t.readings, of(snap))
	}
	return t
}

// witnessed asks the guest whether the subject hangs. hung confirms the hang in one snapshot.
func (in *Input) witnessed(hung func(*evidence.Snapshot) Verdict) Verdict {
	shows := func(r *evidence.Snapshot) bool { return hung(r).Outcome == Pass }
	return in.agrees(in.testimonyOf(in.Subject.What(), shows, func(r *evidence.Snapshot) witnessReading { return r.Witness }))
}

// seconded is the verdict about a hang that the port has confirmed, once the guest was asked as well.
func seconded(confirmed, guest Verdict) Verdict {
	if guest.Outcome != Pass {
		return guest
	}
	confirmed.Detail += "; " + guest.Detail
	return confirmed
}

// agrees passes if the guest has seen the receiver's connections arrive twice, and no work in between.
func (in *Input) agrees(t testimony) Verdict {
	newest := t.readings[len(t.readings)-1]
	earlier := t.readings[:len(t.readings)-1]
	if !newest.Known() {
		return in.unwitnessed(t)
	}
	earlier = slices.DeleteFunc(slices.Clone(earlier), func(r witnessReading) bool { return !r.Known() || r.Value.Stopped })
	if newest.Value.Stopped || len(earlier) == 0 {
		return in.askAgain(t, newest.At.Add(witnessSpan))
	}
	oldest := earlier[0]
	previous := earlier[len(earlier)-1]
	span := newest.At.Sub(oldest.At)
	switch {
	case span < witnessSpan:
		return in.askAgain(t, oldest.At.Add(witnessSpan))
	case newest.Value.Batches < oldest.Value.Batches: // another process
		return in.askAgain(t, in.Now)
	case newest.Value.Batches > oldest.Value.Batches+ownBatches(newest.Value, span):
		return propose(reasonServesOthers,
			"%s does not answer Hypervigil, but serves others: its counters in the guest show %d more batches in %s",
			t.about, newest.Value.Batches-oldest.Value.Batches, display.Duration(span)).
			withHint(pathHelp)
	}
	arrives := t.arrived(newest)
	arrived := t.arrived(previous)
	switch {
	case newest.Value.Arrival == evidence.BacklogFull && t.counted: // clients need some time to give up, so only the newest shows it
		return pass("the guest agrees: connections wait for %s, and its counters show no work", t.about)
	case arrives && arrived && t.counted:
		return pass("the guest agrees: Hypervigil's connections arrive, and the counters of %s show no work", t.about)
	case arrives && arrived:
		return pass("the guest agrees: Hypervigil's connections arrive")
	case arrives:
		return in.askAgain(t, in.Now)
	case newest.Value.Arrival == evidence.ArrivedAndClosed:
		return propose(reasonNotReached,
			"%s may be healthy: it closes Hypervigil's connections, so their data may get lost on the way", t.about).
			withHint(pathHelp)
	}
	return propose(reasonNotReached, "%s may be healthy: the guest does not see Hypervigil's connections arrive there", t.about).
		withHint(pathHelp)
}

// ownBatches is how many batches the exporter may have sent within a time. Health reports are none: their one batch began long before.
func ownBatches(w evidence.Witness, within time.Duration) uint64 {
	if !w.Probed {
		return 0
	}
	return 1 + uint64(within/probeEvery)
}

// arrived reports whether a reading shows that the receiver reaches a process that may hang. Behind a relay, the connection may be that of
// another client, and only counters can rule out that such clients are served. A web server that hangs may still close connections.
func (t testimony) arrived(r witnessReading) bool {
	switch r.Value.Arrival {
	case evidence.ArrivedDirectly:
		return true
	case evidence.ArrivedRelayed, evidence.BacklogFull:
		return t.counted
	case evidence.ArrivedAndClosed:
		return !t.counted
	case evidence.NotArrived:
	}
	return false
}

// unwitnessed is the verdict if the newest snapshot has no answer of the guest. One failure may be chance. After two, an operator decides.
func (in *Input) unwitnessed(t testimony) Verdict {
	failed := func(r witnessReading) bool { return !r.At.IsZero() && !r.Known() }
	n := len(t.readings)
	if n < 2 || !failed(t.readings[n-1]) || !failed(t.readings[n-2]) {
		return in.askAgain(t, in.Now)
	}
	return propose(reasonNoWitness, "%s may be healthy behind a relay that has stalled: cannot ask the guest whether it hangs (%s)",
		t.about, t.readings[n-1].Why()).
		withHint("approve only if it also fails inside the guest; then %s", witnessHelp(t.readings[n-1].Failure))
}

// askAgain waits for another answer of the guest.
func (in *Input) askAgain(t testimony, at time.Time) Verdict {
	if at.Before(in.retrySoon()) {
		at = in.retrySoon()
	}
	return hold(reasonMoreReadings, at, "not confirmed yet: the guest has not agreed twice that %s hangs", t.about)
}

// Unwitnessed reports whether a verdict only needs an approval because the guest cannot be asked about a hang.
func (v Verdict) Unwitnessed() bool { return v.Outcome == Propose && v.Reason == reasonNoWitness }

// witnessReadable says in a readiness check whether the guest could be asked about a hang.
func (in *Input) witnessReadable(snap *evidence.Snapshot) Verdict {
	if !in.class().Reads(evidence.FieldWitness) || snap.Witness.Known() {
		return pass("everything that a recovery needs can be read")
	}
	return propose(reasonNoWitness, "a hang of %s would need approval, because the guest cannot be asked about it: %s",
		in.Subject.What(), snap.Witness.Why()).
		withHint("%s", witnessHelp(snap.Witness.Failure))
}
