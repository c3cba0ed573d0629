package incident

import (
	"time"

	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// Windows needs from milliseconds to many seconds for the same query. So the time-out of each step only says how long a quick machine gets.
// Its patience is added to that. It follows what the machine has needed lately, and grows if the machine becomes slow during an incident.
// A longer time-out costs time only while a machine does not answer.
const (
	// timeoutFactor allows for a reading of several queries in a row, and for a provider that also serves others.
	timeoutFactor = 4
	// maxExtraTimeout is the limit. Stalls of 14 s are known (github.com/prometheus-community/windows_exporter, issue 643).
	maxExtraTimeout = 20 * time.Second
	// maxFinalReading limits each reading of the final check, and so the time in which a change goes unnoticed.
	maxFinalReading = 15 * time.Second
)

// usual is the time that the slower answers of a machine have needed lately. A restart of the receiver learns it again.
type usual time.Duration

// after is the time after a snapshot. It rises at once and falls slowly. Only answers count, so that a dead machine teaches nothing.
func (u usual) after(answers []evidence.Answer, from evidence.Source) usual {
	var took time.Duration
	answered := false
	for _, a := range answers {
		if a.Known() && a.Field.Source() == from {
			took = max(took, a.Took)
			answered = true
		}
	}
	if !answered {
		return u
	}
	return u.with(took)
}

func (u usual) with(took time.Duration) usual {
	return usual(max(took, time.Duration(u)*7/8).Truncate(10 * time.Millisecond))
}

func (u usual) extraTimeout() time.Duration {
	return min(timeoutFactor*time.Duration(u), maxExtraTimeout)
}

// learn notes how long a VM's guest and the hosts of its cluster needed for a snapshot.
func (st *stepper) learn(id evidence.VM, snap *evidence.Snapshot) {
	answers := snap.Answers()
	if c, ok := st.s.Clusters[id.Cluster]; ok {
		if u := c.usual.after(answers, evidence.FromHosts); u != c.usual {
			c.usual = u
			st.setCluster(id.Cluster, c, false)
		}
	}
	if vm, ok := st.s.VMs.Get(id); ok {
		guest := vm.usual.after(answers, evidence.FromGuest)
		login := vm.usualLogin
		if snap.Login.Value.Up {
			login = login.with(snap.Login.Value.Took)
		}
		if guest != vm.usual || login != vm.usualLogin {
			vm.usual = guest
			vm.usualLogin = login
			st.setVM(id, vm, false)
		}
	}
}

// lengthen gives a query more time if a machine was late in one of the incident's snapshots: it may have become slow only with the fault.
// If silence is the fault itself, the machine gets only as long as the exporter waits for it, or each snapshot would take maxExtraTimeout.
func (st *stepper) lengthen(i *Incident, q *evidence.Query) {
	var guest, hosts time.Duration
	for _, snap := range i.Snapshots {
		answers := snap.Answers()
		guest = max(guest, lateBy(answers, evidence.FromGuest, len(snap.Views)))
		hosts = max(hosts, lateBy(answers, evidence.FromHosts, len(snap.Views)))
	}
	guest = min(timeoutFactor*guest, maxExtraTimeout)
	hosts = min(timeoutFactor*hosts, maxExtraTimeout)
	forSilence := st.s.exporterTimeouts.machine - q.Timeout
	if i.class().Silent {
		guest = min(guest, forSilence)
	}
	if i.class().NodeLost {
		hosts = min(hosts, forSilence)
	}
	q.ExtraGuestTimeout = max(q.ExtraGuestTimeout, guest)
	q.ExtraTimeout = max(q.ExtraTimeout, hosts)
}

// lateBy is how long a snapshot waited in vain for a source that had accepted the connection; 0 if none was late. Late views count only if
// they are the majority: one node that hangs must not slow down the incidents on all others.
func lateBy(answers []evidence.Answer, from evidence.Source, nodes int) (waited time.Duration) {
	var views []time.Duration
	for _, a := range answers {
		if !a.Late() || a.Field.Source() != from {
			continue
		}
		took := max(a.Took, confirmTimeout)
		if a.Field == evidence.FieldViews {
			views = append(views, took)
		} else {
			waited = max(waited, took)
		}
	}
	if 2*len(views) > nodes {
		waited = max(waited, views[0])
	}
	return waited
}
