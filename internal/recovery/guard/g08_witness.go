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

// guestAnswers has what the guest has reported about one process since that process stopped answering on its port.
type guestAnswers struct {
	process string // its name in a sentence
	// readings has one entry for each snapshot, oldest first. The last one is from the newest snapshot.
	readings []witnessReading
	// hasCounters says that the process has performance counters that show its work. Only SQL Server has them.
	hasCounters bool
}

// newGuestAnswers begins a list without readings.
func (in *Input) newGuestAnswers(process string) guestAnswers {
	return guestAnswers{process: process, hasCounters: !in.ofService()}
}

// newestSnapshotsWhile returns the newest snapshot, and those right before it that show a fault without a break. The oldest comes first.
// There must be a snapshot.
func (in *Input) newestSnapshotsWhile(showsFault func(*evidence.Snapshot) bool) []*evidence.Snapshot {
	first := len(in.Snapshots) - 1
	for first > 0 && showsFault(in.Snapshots[first-1]) {
		first--
	}
	return in.Snapshots[first:]
}

// hungInGuest passes if the guest agrees that the subject hangs. test passes for a snapshot that shows the hang.
func (in *Input) hungInGuest(test snapshotTest) Verdict {
	showsHang := func(snap *evidence.Snapshot) bool { return test(snap).Outcome == Pass }
	answers := in.newGuestAnswers(in.Subject.What())
	for _, snap := range in.newestSnapshotsWhile(showsHang) {
		answers.readings = append(answers.readings, snap.Witness)
	}
	return in.guestAgrees(answers)
}

// withGuestVerdict combines the verdict that has confirmed a hang on the port with that of the guest. It passes only if the guest's does.
func withGuestVerdict(confirmed, guest Verdict) Verdict {
	if guest.Outcome != Pass {
		return guest
	}
	confirmed.Detail += "; " + guest.Detail
	return confirmed
}

// guestAgrees passes if the guest has answered twice, at least witnessSpan apart, and its answers show a hang: the process has done no
// work in between, although the receiver's connections reach it.
func (in *Input) guestAgrees(answers guestAnswers) Verdict {
	last := len(answers.readings) - 1
	newest := answers.readings[last]
	if !newest.Known() {
		return in.guestDidNotAnswer(answers)
	}
	notComparable := func(r witnessReading) bool { return !r.Known() || r.Value.Stopped }
	before := slices.DeleteFunc(slices.Clone(answers.readings[:last]), notComparable)
	if newest.Value.Stopped || len(before) == 0 {
		return in.askAgain(answers, newest.At.Add(witnessSpan))
	}
	oldest := before[0]
	span := newest.At.Sub(oldest.At)
	if span < witnessSpan {
		return in.askAgain(answers, oldest.At.Add(witnessSpan))
	}

	restarted := newest.Value.Batches < oldest.Value.Batches // a new process counts from 0
	if restarted {
		return in.askAgain(answers, in.Now)
	}
	servesOthers := newest.Value.Batches > oldest.Value.Batches+exporterBatches(newest.Value, span)
	if servesOthers {
		return propose(reasonServesOthers,
			"%s does not answer Hypervigil, but serves others: its counters in the guest show %d more batches in %s",
			answers.process, newest.Value.Batches-oldest.Value.Batches, display.Duration(span)).
			withHint("fewer batches than usual may mean a partial hang. Otherwise %s", pathHelp)
	}
	previous := before[len(before)-1]
	return in.connectionsArrive(answers, previous, newest)
}

// connectionsArrive passes if the receiver's connection has reached the process in both of the last two answers, or if the newest one
// shows a full backlog. The caller has found no work in the counters.
func (in *Input) connectionsArrive(answers guestAnswers, previous, newest witnessReading) Verdict {
	// A full backlog shows only when clients have given up, which takes some time. So the newest answer is enough.
	backlogFull := newest.Value.Arrival == evidence.BacklogFull && answers.hasCounters
	arrivesNow := answers.arrived(newest)
	arrivedTwice := arrivesNow && answers.arrived(previous)
	switch {
	case backlogFull:
		return pass("the guest agrees: connections wait for %s, and its counters show no work", answers.process)
	case arrivedTwice && answers.hasCounters:
		return pass("the guest agrees: Hypervigil's connections arrive, and the counters of %s show no work", answers.process)
	case arrivedTwice:
		return pass("the guest agrees: Hypervigil's connections arrive")
	case arrivesNow:
		return in.askAgain(answers, in.Now)
	case newest.Value.Arrival == evidence.ArrivedAndClosed:
		return propose(reasonNotReached,
			"%s may be healthy: it closes Hypervigil's connections, so their data may get lost on the way", answers.process).
			withHint(pathHelp)
	}
	return propose(reasonNotReached, "%s may be healthy: the guest does not see Hypervigil's connections arrive there", answers.process).
		withHint(pathHelp)
}

// exporterBatches is how many batches the exporter may have sent over the dedicated administrator connection within a time. Health reports
// need no allowance: they all come from one call of sp_server_diagnostics, which SQL Server counted when it began.
func exporterBatches(w evidence.Witness, within time.Duration) uint64 {
	if !w.Probed {
		return 0
	}
	return 1 + uint64(within/probeEvery)
}

// arrived reports whether a reading shows that the receiver reaches a process that may hang. Behind a relay, the connection may be that of
// another client, and only counters can rule out that such clients are served. A web server that hangs may still close connections.
func (a guestAnswers) arrived(r witnessReading) bool {
	switch r.Value.Arrival {
	case evidence.ArrivedDirectly:
		return true
	case evidence.ArrivedRelayed, evidence.BacklogFull:
		return a.hasCounters
	case evidence.ArrivedAndClosed:
		return !a.hasCounters
	case evidence.NotArrived:
	}
	return false
}

// guestDidNotAnswer is the verdict if the newest snapshot has no answer of the guest. One failed question may be chance, so the guest is
// asked again. After two in a row, an operator decides.
func (in *Input) guestDidNotAnswer(answers guestAnswers) Verdict {
	n := len(answers.readings)
	if n < 2 {
		return in.askAgain(answers, in.Now)
	}
	askedAndFailed := func(r witnessReading) bool { return !r.At.IsZero() && !r.Known() }
	newest := answers.readings[n-1]
	previous := answers.readings[n-2]
	if !askedAndFailed(newest) || !askedAndFailed(previous) {
		return in.askAgain(answers, in.Now)
	}
	return propose(reasonNoWitness, "%s may be healthy behind a relay that has stalled: cannot ask the guest whether it hangs (%s)",
		answers.process, newest.Why()).
		withHint("approve only if it also fails inside the guest; then %s", witnessHelp(newest.Failure))
}

// askAgain waits for another answer of the guest.
func (in *Input) askAgain(answers guestAnswers, at time.Time) Verdict {
	if at.Before(in.retrySoon()) {
		at = in.retrySoon()
	}
	return hold(reasonMoreReadings, at, "not confirmed yet: the guest has not agreed twice that %s hangs", answers.process)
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
