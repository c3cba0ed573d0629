package guard

import (
	"slices"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// stoppable checks that the service can be read and that the fault remains: otherwise no dependent service is stopped. The
// subject's own service must still be running when it is stopped.
func (in *Input) stoppable(snap *evidence.Snapshot, cmd remedy.Command) Verdict {
	if v, over := in.faultOver(snap); over {
		return v
	}
	if !snap.Service.Known() {
		return hold(reasonUnreadable, in.retrySoon(), "cannot read service %s again", in.Service)
	}
	if cmd.Service != in.Service && !snap.Dependents.Known() {
		return hold(reasonUnreadable, in.retrySoon(), "cannot read service %s again", cmd.Service)
	}
	if cmd.Service == in.Service && snap.Service.Value.State != wmi.ServiceRunning {
		return refuse(reasonStopped, "somebody stopped service %s since the plan was made", cmd.Service)
	}
	return pass("the VM is still running on the same node (read %s before)", in.ago(snap))
}

// terminable checks that the process is the one of the plan, that the fault remains, and that nobody has begun to stop it.
func (in *Input) terminable(snap *evidence.Snapshot, cmd remedy.Command) Verdict {
	if v, over := in.faultOver(snap); over {
		return v
	}
	switch p := snap.Process; {
	case !p.Known():
		return hold(reasonUnreadable, in.retrySoon(), "cannot read process %d again", cmd.PID)
	case p.Value.ID == cmd.PID && p.Value.Created.IsZero():
		return hold(reasonUnreadable, in.retrySoon(),
			"cannot read the start time of process %d again (CreationDate is missing), so it may be another process", cmd.PID)
	case p.Value.ID != cmd.PID || !p.Value.Created.Equal(cmd.Created):
		return refuse("gone", "process %d, which began at %s, has ended", cmd.PID, in.clock(cmd.Created))
	}
	if v, taken := in.beingStopped(snap); taken {
		return v
	}
	return pass("process %d is still the one of the plan (read %s before)", cmd.PID, in.ago(snap))
}

// beingStopped says right before a SQL Server is terminated whether somebody has begun to stop it: its service is no longer running.
// The second result is false if it is.
func (in *Input) beingStopped(snap *evidence.Snapshot) (Verdict, bool) {
	switch s := snap.Service; {
	case !s.Known():
		return hold(reasonUnreadable, in.retrySoon(), "cannot read service %s again: %s", in.Service, s.Describe()), true
	case s.Value.State != wmi.ServiceRunning:
		return hold("service_state", in.retrySoon(), "somebody is stopping or starting service %s (state %q)",
			in.Service, s.Value.State), true
	}
	return Verdict{}, false
}

// serverRuns reports whether the service is running in this class of fault.
func (in *Input) serverRuns() bool { return in.class().Server == ServerRuns }

// decidedOn is the snapshot from which Hypervigil itself has planned a first command; nil for any other command.
func (in *Input) decidedOn() *evidence.Snapshot {
	n := len(in.Snapshots) // the last one is the final check's
	if in.Begun || in.ByHand != nil || n < 2 {
		return nil
	}
	return in.Snapshots[n-2]
}

// lacksLog reports whether the final check has to wait for the guest's log. It is still being read, or it has answered for the decision and
// fails now.
func (in *Input) lacksLog(snap *evidence.Snapshot) bool {
	if snap.Stop.Detail == evidence.StillReading {
		return true
	}
	planned := in.decidedOn()
	failsNow := snap.Stop.Failure != dial.Answered
	return failsNow && planned != nil && planned.Stop.Known()
}

// stoppedSincePlan reports whether somebody has started and stopped the service since the plan was made. It has exit code 0 now. Either it
// had another code then, or the log has a newer stop.
func (in *Input) stoppedSincePlan(snap *evidence.Snapshot) bool {
	planned := in.decidedOn()
	if planned == nil {
		return false
	}
	if planned.Service.Known() && planned.Service.Value.ExitCode != wmi.ExitOK {
		return true
	}
	stop := snap.Stop.Value
	return stop.Cause == wmi.StopDeliberate && stop.Event.At.After(planned.Stop.Value.Event.At)
}

// reasonStopped is G9's reason for a service that somebody has stopped since the plan was made.
const reasonStopped = "stopped"

// reasonStopping is G9's reason for a service that cannot be started yet because it is still stopping.
const reasonStopping = "stop_pending"

// startable checks that nobody has started the service meanwhile, and that nobody has stopped it on purpose since the plan
// was made (G31). A process that we terminated leaves another exit code.
func (in *Input) startable(snap *evidence.Snapshot, cmd remedy.Command) Verdict {
	service := snap.Service
	if cmd.Service != in.Service {
		if !service.Known() || service.Value.State != wmi.ServiceRunning {
			return hold("not_running", in.retrySoon(), "service %s is not running, and %s depends on it", in.Service, cmd.Service)
		}
		for _, d := range snap.Dependents.Value {
			if snap.Dependents.Known() && d.Name == cmd.Service {
				service = evidence.Reading[wmi.Service]{Value: d, At: snap.Dependents.At}
			}
		}
		if service.Value.Name != cmd.Service {
			return hold(reasonUnreadable, in.retrySoon(), "cannot read service %s again", cmd.Service)
		}
	}
	if !service.Known() {
		return hold(reasonUnreadable, in.retrySoon(), "cannot read service %s again: %s", cmd.Service, service.Describe())
	}
	switch service.Value.State {
	case wmi.ServiceStopped:
		stoppedCleanly := cmd.Service == in.Service && service.Value.ExitCode == wmi.ExitOK && !in.StoppedByUs
		stoppedBySomebody := stoppedCleanly && (in.serverRuns() || in.stoppedSincePlan(snap))
		if stoppedBySomebody {
			return refuse(reasonStopped, "somebody stopped service %s since the plan was made", cmd.Service)
		}
		if stoppedCleanly && in.lacksLog(snap) {
			return hold(reasonUnreadable, in.retrySoon(), "somebody may have started and stopped service %s: the guest's event log has not "+
				"answered yet", cmd.Service)
		}
		if in.ofService() {
			if v := in.required(snap); v.Outcome != Pass {
				return v
			}
		}
	case wmi.ServiceStopPending:
		return hold(reasonStopping, in.retrySoon(), "service %s is still stopping", cmd.Service)
	case wmi.ServiceRunning, wmi.ServiceStartPending, wmi.ServiceContinuePending, wmi.ServicePausePending,
		wmi.ServicePaused, wmi.ServiceUnknown:
		return refuse("not_stopped", "somebody else started service %s (state %q)", cmd.Service, service.Value.State)
	}
	return pass("service %s is still stopped (read %s before)", cmd.Service, in.ago(snap))
}

// faultOver says right before a command whether the fault is over: somebody can log in, or, if a login proves nothing, SQL Server
// reports no error. The second result is false if the fault remains.
func (in *Input) faultOver(snap *evidence.Snapshot) (Verdict, bool) {
	if in.Subject.Fault.ByHand() { // there is no fault
		return Verdict{}, false
	}
	if gone := in.class().gone; gone != nil {
		return gone(in, snap)
	}
	login := snap.Login
	if !login.Known() {
		return hold(reasonUnreadable, in.retrySoon(), "cannot try %s again: %s", in.Subject.Test(), login.Describe()), true
	}
	if login.Value.Up {
		return refuse("login", "%s again", in.Subject.Works()), true
	}
	serverHangs := in.class().Hangs && in.usesHealthReport()
	serving, mayServe := stillServing(snap.Diagnostics, snap.Started)
	if serverHangs && mayServe && !in.approvedThough(serving, snap) {
		return refuse(serving.Reason, "%s", serving.Detail), true
	}
	return Verdict{}, false
}

// approvedThough reports whether a command may be sent although SQL Server still serves connected users, or may do so. If
// that is certain, the operator who approved the plan must have known it. If it is unknown, a login that fails in another way
// than a hang is enough.
func (in *Input) approvedThough(works Verdict, snap *evidence.Snapshot) bool {
	knew := func(reason string) bool {
		return slices.ContainsFunc(in.Proposed, func(v Verdict) bool { return v.Guard == "G8" && v.Reason == reason })
	}
	if knew(reasonSpeaks) {
		return true
	}
	if works.Reason != reasonUnheard {
		return false
	}
	doubtApproved := knew(reasonUnheard) || knew(reasonServesOthers)
	return doubtApproved || !Hung(snap)
}
