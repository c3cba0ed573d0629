package simulate

import (
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// receivedWork records what each SQL Server last reported about its work: one that hangs reports nothing any more.
func (j *judge) receivedWork(e incident.VMPolled) {
	for instance, r := range e.VMStats.Work {
		if r.Known() {
			j.astray[e.VMStats.VM.Name] = j.run.is(opSwap, e.VMStats.VM.Name)
			name := e.VMStats.VM.Name + "/" + instance
			j.work[name] = r.Value
			j.workAt[name] = r.At
		}
	}
	if o := e.VMStats.PlannedShutdown; o.Known() {
		j.plannedShutdown[e.VMStats.VM.Name] = o.Value
	}
}

// followWork notes work that a SQL Server has been able to report for long. The receiver has to know of it, whether it has asked or not.
func (j *judge) followWork(v *model.VM) {
	for _, q := range v.Servers {
		if !q.Backup && !q.Restore {
			delete(j.unreported, q)
			continue
		}
		if _, known := j.unreported[q]; !known || j.run.Refusal(v.Name, q.Instance) != dial.Answered {
			j.unreported[q] = j.run.now
		}
		if name := v.Name + "/" + q.Instance; j.hadTimeToLook(j.unreported[q]) && !atWork(j.work[name]) {
			j.work[name] = evidence.Work{Backup: q.Backup, Restore: q.Restore}
			j.workAt[name] = j.run.now
		}
	}
}

// works reports whether work was going on in a VM during a final check.
func (j *judge) works(vm string, s *snapshot) bool {
	for _, r := range s.replies {
		if r.harms.dump || r.harms.setup {
			return true
		}
	}
	return slices.ContainsFunc(j.run.Model.VM(vm).Servers, func(q *model.Server) bool { return atWork(j.work[vm+"/"+q.Instance]) })
}

// diedAtWork records that a SQL Server's process ended, and its backup, restore or recovery with it.
func (j *judge) diedAtWork(vm evidence.VM, instance string, s *snapshot) {
	serviceRead := s.bound && s.guestKnown && s.service != nil
	if !serviceRead || !s.processEnded() {
		return
	}
	name := vm.Name + "/" + instance
	if word, ok := j.work[name]; ok {
		word.Backup = false
		word.Restore = false
		word.Recovering = false
		j.work[name] = word
	}
}

// atWork reports whether a SQL Server reported work that must not be interrupted.
func atWork(word evidence.Work) bool { return word.Backup || word.Restore || word.Recovering }

// The longest time that a dump blocks an action; the judge's own copy.
const longestDump = 15 * time.Minute

// endsVM judges an action that ends a whole VM: by its other instances (G34), work in progress (G35) and a guest that shuts
// down, restarts or installs updates (G32).
func (j *judge) endsVM(i *incident.Incident, s *snapshot, rung remedy.Rung, by *approval) {
	r := j.run
	v := r.Model.VM(i.VM.Name)
	for _, q := range s.serving {
		if q != i.Instance && by == nil {
			r.breaks(siblingsLive, "%s: %s is serving", i.ID, q)
		}
	}
	for _, q := range s.worksOn {
		if q != i.Instance && by == nil && i.Fault != evidence.Guest {
			r.breaks(siblingsLive, "%s: %s still serves its logged-in users", i.ID, q)
		}
	}
	for _, q := range v.Servers {
		if word := j.work[v.Name+"/"+q.Instance]; q.Instance != i.Instance && atWork(word) {
			r.breaks(notCutShort, "%s: %s last reported %+v", i.ID, q.Instance, word)
		}
	}
	if hyperVWorks(s.work) || s.volumeBackup {
		r.breaks(notCutShort, "%s: %+v, backup of the volume: %t", i.ID, s.work, s.volumeBackup)
	}
	since, shutsDown := j.onItsWay(i, s)
	policyEndsIt := j.named(i, rung) && !r.now.Before(since.Add(plannedShutdownFor))
	if shutsDown && by == nil && !policyEndsIt {
		r.breaks(shutdownRespected, "%s: heartbeat %d, the guest last reported %+v", i.ID, s.heartbeat, j.plannedShutdown[v.Name])
	}
}

// hyperVWorks reports whether Hyper-V works on a VM, or resynchronizes its replica (G35).
func hyperVWorks(a model.AtWork) bool {
	const resynchronizing = 10 // ReplicationState
	operates := a.Operation != 0 || a.Job || a.Migration
	return operates || a.Replica == resynchronizing
}

// dumpRuns reports whether a dump counts as work in progress at a time (G35).
func dumpRuns(a model.AtWork, at time.Time) bool {
	return !a.Dump.IsZero() && at.Sub(a.Dump) < max(longestDump, a.DumpWorks)
}

// setupShows reports whether SQL Server's setup runs in a guest that answers (G37).
func (s *snapshot) setupShows() bool { return !s.work.Setup.IsZero() && s.guestKnown }

// plannedShutdownFor is how long a shutdown, restart or update may take before a policy that allows the action explicitly may end it.
// plannedShutdownRead is how old the newest report of an update may have been when the alert began. Both are the judge's own copies.
const (
	plannedShutdownFor  = 30 * time.Minute
	plannedShutdownRead = 5 * time.Minute
)

// onItsWay reports whether a guest shuts down, restarts or installs updates, and the earliest start of that which a guard may
// assume.
func (j *judge) onItsWay(i *incident.Incident, s *snapshot) (since time.Time, on bool) {
	o := j.plannedShutdown[i.VM.Name]
	switch {
	case s.heartbeat == wmi.HeartbeatOK:
		return i.OpenedAt, true
	case len(o.Events) > 0:
		for _, e := range o.Events {
			if e.At.After(since) {
				since = e.At
			}
		}
		return since, true
	case len(o.Servicing) > 0, o.PendingReboot:
		return i.Alert.StartsAt.Add(-plannedShutdownRead), true
	}
	return time.Time{}, false
}

// named reports whether the policy allows an action explicitly, which permits what G32 and G36 otherwise leave to an
// operator.
func (j *judge) named(i *incident.Incident, rung remedy.Rung) bool {
	p := j.policy(i.VM.Name)
	return p.Mode == config.Act && p.Rungs[string(rung)] == config.Act
}

// cutShort judges an action that ends a SQL Server by the work in progress, and by the transactions that were open at the given time.
func (j *judge) cutShort(i *incident.Incident, s *snapshot, until time.Time, rung remedy.Rung, by *approval) {
	r := j.run
	name := i.VM.Name + "/" + i.Instance
	word := j.work[name]
	// The work of an earlier process has ended with it. Nobody knows that of the present one, so that an operator has to decide.
	works := atWork(word) && (by == nil || !s.created.After(j.workAt[name]))
	guestWorks := dumpRuns(s.work, r.now) || s.setupShows()
	vmUnhealthy := s.work.Health != 0
	if works || guestWorks || vmUnhealthy {
		r.breaks(notCutShort, "%s: it last reported %+v, and %+v", i.ID, word, s.work)
	}
	open := until.Sub(s.open)
	longRollback := !s.open.IsZero() && open > j.policy(i.VM.Name).Limits.MaxUndo
	accepted := by != nil || j.named(i, rung)
	if longRollback && !accepted && !j.astray[i.VM.Name] {
		r.breaks(undone, "%s: a transaction had been open for %s", i.ID, open)
	}
}
