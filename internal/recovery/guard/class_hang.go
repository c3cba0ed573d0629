package guard

import (
	"cmp"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

func hangClass() FaultClass {
	return FaultClass{
		Fault:          evidence.Hang,
		Symptom:        "accepts no logins",
		Title:          "%s does not accept logins",
		Past:           "%s did not accept logins",
		Fails:          "%s hangs",
		Brief:          "no login succeeds",
		Alert:          "SQLServerHung",
		Usual:          2 * time.Minute,
		LoginDisproves: true,
		Server:         ServerRuns,
		Hangs:          true,
		Early:          true,
		Timeout:        3 * time.Second,
		needs:          []evidence.Field{evidence.FieldDiagnostics, evidence.FieldWitness},
		confirm:        (*Input).confirmHang,
		waited:         loginWaited,
		Observe:        func(p *config.Policy) time.Duration { return max(p.HealthCheckTimeout, minHang) },
		least: func(p *config.Policy, _ wmi.Info) (time.Duration, string) {
			return max(p.HealthCheckTimeout, minHang), "G8: no login for the policy's health_check_timeout"
		},
		works: (*Input).servedUntil,
		again: func(in *Input, r *evidence.Snapshot) (again, known bool) {
			if died, known := in.died(r); died || !known {
				return died, known
			}
			return Hung(r), true
		},
	}
}

// servedUntil is until when a SQL Server that hangs may have begun new work. It may serve connected users until it stops reporting
// its health.
func (in *Input) servedUntil() (at time.Time, text string) {
	snap, ok := in.last()
	report := snap.Diagnostics.Value
	if !ok || !report.Silent {
		return in.Now, "ago"
	}
	reportedAfterAlert := !in.StartsAt.IsZero() && report.Received.After(in.began())
	if reportedAfterAlert {
		return report.Received, "before it stopped reporting"
	}
	return in.began(), beforeAlert
}

// loginWaited reports whether a login waited in vain for an answer.
func loginWaited(r *evidence.Snapshot) bool { return Hangs(r.Login) }

// confirmHang requires that nobody can log in for the time of the policy, that SQL Server no longer reports its health, and that the
// guest agrees.
func (in *Input) confirmHang(snap *evidence.Snapshot) Verdict {
	v := in.agreed(silentSnapshots, in.hangTime(), loginWaited, in.hung)
	if v.Outcome != Pass {
		return v
	}
	report := snap.Diagnostics
	serving, mayServe := stillServing(report, snap.Started)
	guest := in.witnessed(in.hung)
	if !mayServe {
		return seconded(v, guest)
	}
	reportedBeforeFault := report.Known() && report.Value.Received.Before(in.Snapshots[0].Started)
	if reportedBeforeFault {
		return hold(reasonMoreReadings, later(in.Now, report.Value.Received.Add(in.hangTime())),
			"not confirmed yet: SQL Server last reported its health %s ago, before the fault was seen (sp_server_diagnostics)",
			display.Duration(in.Now.Sub(report.Value.Received)))
	}
	noReport := serving.Reason == reasonUnheard
	if noReport && guest.Reason == reasonServesOthers { // an approval of the doubt does not cover this proof
		return guest
	}
	serving.Detail = "no new login succeeds, but " + serving.Detail
	if noReport && guest.Outcome == Propose { // a relay that ends also closes the connection for the reports
		serving.Detail += "; " + guest.Detail
		serving.Unblock = guest.Unblock
	}
	return serving
}

// hangTime is how long SQL Server must accept no login, or the check of a service must fail, to count as hung.
func (in *Input) hangTime() time.Duration {
	return max(cmp.Or(in.HangTimeout, in.Policy.HealthCheckTimeout), minHang)
}

// minHang is the shortest time without a login that counts as a hang, whatever the policy says.
const minHang = 15 * time.Second

// stillServing says why a SQL Server that accepts no new logins may still serve connected users: it still reports its health on
// the connection that the receiver keeps open, or there was no such connection. It certainly hangs only if it has stopped
// reporting there. A failover cluster instance is judged the same way (learn.microsoft.com, "Failover policy for failover
// cluster instances": HealthCheckTimeout is about sp_server_diagnostics). Errors in such a report belong to the class
// internal.
func stillServing(d evidence.Reading[evidence.Diagnostics], asked time.Time) (Verdict, bool) {
	const help = "find out why new logins fail, for example waits for worker threads (THREADPOOL), a domain controller or a logon trigger"
	switch {
	case d.Value.Silent:
		return Verdict{}, false
	case !d.Known():
		return propose(reasonUnheard,
			"connected users may still be working: there is no health report (sp_server_diagnostics) "+
				"from the beginning of the fault (%s)", cmp.Or(d.Describe(), d.Why())).
			withHint(help), true
	default:
		says := ""
		if sick := d.Value.Unhealthy(); len(sick) > 0 {
			says = ", error in component " + sick[0].Component
		}
		return propose(reasonSpeaks,
			"connected users may still be working: SQL Server reported its health %s ago (sp_server_diagnostics%s)",
			display.Duration(asked.Sub(d.Value.Received)), says).
			withHint(help), true
	}
}

// hung confirms that SQL Server hangs: nobody can log in although the service is running, and it is neither starting nor
// recovering.
func (in *Input) hung(r *evidence.Snapshot) Verdict {
	switch {
	case !r.Login.Known():
		return in.unreadable("cannot try a login to SQL Server: " + r.Login.Why())
	case r.Login.Value.Up:
		return hold("login", in.retrySoon(), "SQL Server accepted a login")
	}
	if v := in.runs(r, "SQL Server does not hang"); v.Outcome != Pass {
		return v
	}
	switch {
	case Hangs(r.Login):
		return pass("%s is running and its port accepts connections, but no login succeeds (%s)",
			r.Service.Value.Name, r.Login.Value.Reason.Describe())
	case Hung(r):
		return pass("%s is running, but its port refuses connections, as Windows does if too many are waiting",
			r.Service.Value.Name)
	}
	return hold("not_hanging", in.retrySoon(), "the login fails for another reason than a hang (%s, error %d)",
		r.Login.Value.Reason, r.Login.Value.ErrorNumber)
}

// Hangs reports whether SQL Server's port accepts a connection and then lets the login time out.
func Hangs(l evidence.Reading[evidence.Login]) bool {
	if !l.Known() || l.Value.Up {
		return false
	}
	switch l.Value.Reason {
	case dial.LoginTimeout, dial.TLSTimeout, dial.QueryTimeout:
		return true
	case dial.Answered, dial.DNS, dial.Refused, dial.Unreachable, dial.TCPTimeout, dial.TLS, dial.Auth, dial.Permission,
		dial.Namespace, dial.ProviderHung, dial.NotRunning, dial.Protocol, dial.WrongMachine, dial.Other:
	}
	return false
}

// Hung reports whether a snapshot shows a SQL Server that is running but accepts no login: by Hangs, or because its port refuses
// although the service is running. Once about 200 connections are waiting to be accepted, Windows resets further ones
// (github.com/microsoft/CSS_SQL_Networking_Tools, wiki, "Server has a Connection Backlog").
func Hung(r *evidence.Snapshot) bool {
	if Hangs(r.Login) {
		return true
	}
	refuses := r.Login.Known() && r.Login.Value.Reason == dial.Refused
	running := r.Service.Known() && r.Service.Value.State == wmi.ServiceRunning
	hasProcess := r.Service.Value.ProcessID != 0 || r.Process.Value.ID != 0
	return refuses && running && hasProcess
}

// runs checks that the service is running and that its process is old enough to have finished starting.
func (in *Input) runs(r *evidence.Snapshot, otherwise string) Verdict {
	switch {
	case !r.Service.Known():
		return in.unreadable("cannot read the state of " + in.Service + ": " + r.Service.Why())
	case r.Service.Value.State != wmi.ServiceRunning:
		return hold("service_state", in.retrySoon(), "%s: %s is in state %q, not running", otherwise, r.Service.Value.Name, r.Service.Value.State)
	case !r.Process.Known():
		return in.unreadable("cannot read the process of " + in.Service)
	case r.Process.Value.ID == 0:
		return hold("process_gone", in.retrySoon(), "%s: the process has ended", otherwise)
	}
	if r.Process.Value.Created.IsZero() { // the zero time would look like a process that started long ago
		return in.unreadable("cannot read the start time of the process of " + in.Service + " (CreationDate is missing)")
	}
	age := min(processAge(r), r.Started.Sub(in.dated(r.Process.Value.Created)))
	if age < in.hangTime() {
		return hold("starting", in.retrySoon(), "%s may still be starting or recovering: its process began %s ago",
			in.Subject.What(), display.Duration(age))
	}
	return pass("%s is running", r.Service.Value.Name)
}

// processAge is how old SQL Server's process is. Its creation date follows the guest's clock, which may be minutes slow after
// a boot until it is set: a process that is starting would look old. So if it began with the guest, it is compared with the
// boot, which follows the same clock, and with the VM's uptime according to its host. A process from before the boot shows
// that the clock was set since. The host counts from 0 when a VM is restored; G10 then leaves the VM alone for movedSettle,
// which limits what that adds.
func processAge(r *evidence.Snapshot) time.Duration {
	created := r.Process.Value.Created
	boot := r.Guest.Value.LastBoot
	age := r.Started.Sub(created)
	bootKnown := r.Guest.Known() && !boot.IsZero()
	uptimeKnown := r.Host.Known() && r.Host.Value.Uptime > 0
	if !bootKnown || !uptimeKnown {
		return age
	}
	afterBoot := created.Sub(boot)
	if afterBoot < 0 {
		afterBoot = movedSettle
	}
	if afterBoot > movedSettle {
		return age // it was restarted long after the boot, when the clock had been set
	}
	return min(age, r.Host.Value.Uptime-afterBoot)
}
