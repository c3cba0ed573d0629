package guard

import (
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

func serviceClass() FaultClass {
	return FaultClass{
		Fault:          evidence.Service,
		Symptom:        "down",
		Title:          "%s is down",
		Past:           "%s was down",
		Fails:          "%s crashes",
		Brief:          "SQL Server does not run",
		Alert:          "SQLServerDown",
		Usual:          2 * time.Minute,
		LoginDisproves: true,
		Server:         ServerEnded,
		Early:          true,
		Unsure:         true,
		confirm: func(in *Input, _ *evidence.Snapshot) Verdict {
			return in.agreed(proofOfLifeSnapshots, proofOfLifeSpan, nil, in.serviceDead)
		},
		least: func(*config.Policy, wmi.Info) (time.Duration, string) {
			return proofOfLifeSpan, "G8: two readings a second apart"
		},
		again: (*Input).died,
	}
}

// serviceDead confirms that SQL Server has stopped: its port refuses connections, and according to the guest the service is
// stopped or its process has ended. With Windows Firewall as installed a closed port does not answer at all: stealth mode
// drops the reset (learn.microsoft.com, "Stealth Mode in Windows Firewall with Advanced Security").
func (in *Input) serviceDead(r *evidence.Snapshot) Verdict {
	port := "refuses connections"
	if r.Login.Value.Reason == dial.TCPTimeout {
		port = "does not answer"
	}
	switch {
	case !r.Login.Known():
		return in.unreadable("cannot try the port of SQL Server: " + r.Login.Why())
	case r.Login.Value.Up:
		return hold("login", in.retrySoon(), "SQL Server accepted a login")
	case r.Login.Value.Reason != dial.Refused && r.Login.Value.Reason != dial.TCPTimeout:
		return hold("not_refused", in.retrySoon(), "the port does not refuse connections (%s), so the service may be running",
			r.Login.Value.Reason.Describe())
	case !r.Service.Known():
		return in.unreadable("cannot read the state of " + in.Service + ": " + r.Service.Why())
	}
	s := r.Service.Value
	switch {
	case s.State == wmi.ServiceStopped:
		return pass("the port %s, and %s is stopped (exit code %d)", port, s.Name, s.ExitCode)
	case s.State == wmi.ServiceRunning && r.Process.Known() && r.Process.Value.ID == 0:
		return pass("the port %s, and the process of %s has ended", port, s.Name)
	}
	return hold("service_state", in.retrySoon(), "%s is in state %q, so it has not stopped", s.Name, s.State)
}

// Class is the fault class that the newest snapshot shows for an alert that is unsure. A port also refuses if SQL Server hangs and has
// no room for more connections: then its process is alive. If that is not certain, the class stays as it was.
func Class(in *Input) evidence.Fault {
	r, ok := in.last()
	switch {
	case !ok:
	case in.ofService():
		return in.classOfService(r)
	case in.serviceDead(r).Outcome == Pass:
		return evidence.Service
	case r.Login.Value.Reason == dial.Refused && in.hung(r).Outcome == Pass:
		return evidence.Hang
	}
	return in.Subject.Fault
}

// died reports whether SQL Server is down and nobody stopped it.
func (in *Input) died(r *evidence.Snapshot) (died, known bool) {
	policy := *in.Policy
	policy.CleanStop.HealAfter = 0 // a stop that the policy heals after a time is still an administrator's
	strict := *in
	strict.Policy = &policy
	return shown(in.serviceDead(r), deliberate(&strict))
}
