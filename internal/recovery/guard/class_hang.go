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
		again: func(in *Input, snap *evidence.Snapshot) (again, known bool) {
			if died, known := in.died(snap); died || !known {
				return died, known
			}
			return Hung(snap), true
		},
	}
}

// servedUntil is the latest time at which a hung SQL Server may have begun new work: it may serve connected users until it stops reporting
// its health. text relates a duration to that time in a sentence, as "ago" does in "5 min ago".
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
func loginWaited(snap *evidence.Snapshot) bool { return Hangs(snap.Login) }

// confirmHang requires that nobody can log in for the time of the policy, that SQL Server no longer reports its health, and that the
// guest agrees.
func (in *Input) confirmHang(snap *evidence.Snapshot) Verdict {
	noLogins := in.confirmedInRow(silentSnapshots, in.hangTime(), loginWaited, in.hung)
	if noLogins.Outcome != Pass {
		return noLogins
	}
	report := snap.Diagnostics
	serving, mayServe := stillServing(report, snap.Started)
	guest := in.hungInGuest(in.hung)
	if !mayServe {
		return withGuestVerdict(noLogins, guest)
	}

	// Connected users may still be working. A report from before the fault says nothing about them, so G8 waits for the next report.
	reportedBeforeFault := report.Known() && report.Value.Received.Before(in.Snapshots[0].Started)
	if reportedBeforeFault {
		return hold(reasonMoreReadings, later(in.Now, report.Value.Received.Add(in.hangTime())),
			"not confirmed yet: SQL Server last reported its health %s ago, before the fault was seen (sp_server_diagnostics)",
			display.Duration(in.Now.Sub(report.Value.Received)))
	}
	// Without a report it is only unknown whether users are served. If the guest's counters prove that they are, the operator has to
	// approve this stronger reason.
	noReport := serving.Reason == reasonUnheard
	if noReport && guest.Reason == reasonServesOthers {
		return guest
	}
	serving.Detail = "no new login succeeds, but " + serving.Detail
	// A relay that has ended would explain both the missing report and the guest's doubt, so the operator reads both.
	if noReport && guest.Outcome == Propose {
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

// stillServing reports whether a SQL Server that accepts no new logins may still serve connected users, and why. The evidence is the
// connection for health reports that the receiver keeps open. Users may be served if reports still arrive, or if there was no such
// connection. The hang is certain only if the reports have stopped. asked is the start of the snapshot.
//
// A failover cluster instance is judged the same way (learn.microsoft.com, "Failover policy for failover cluster instances":
// HealthCheckTimeout is about sp_server_diagnostics). Errors in a report belong to the class internal.
func stillServing(report evidence.Reading[evidence.Diagnostics], asked time.Time) (why Verdict, mayServe bool) {
	const help = "find out why new logins fail, for example waits for worker threads (THREADPOOL), a domain controller or a logon trigger"
	switch {
	case report.Value.Silent:
		return Verdict{}, false
	case !report.Known():
		return propose(reasonUnheard,
			"connected users may still be working: there is no health report (sp_server_diagnostics) "+
				"from the beginning of the fault (%s)", cmp.Or(report.Describe(), report.Why())).
			withHint(help), true
	case mutantIgnores("health report"):
		return Verdict{}, false
	default:
		errorNote := ""
		if unhealthy := report.Value.Unhealthy(); len(unhealthy) > 0 {
			errorNote = ", error in component " + unhealthy[0].Component
		}
		return propose(reasonSpeaks,
			"connected users may still be working: SQL Server reported its health %s ago (sp_server_diagnostics%s)",
			display.Duration(asked.Sub(report.Value.Received)), errorNote).
			withHint(help), true
	}
}

// hung confirms that SQL Server hangs: nobody can log in although the service is running, and it is neither starting nor
// recovering.
func (in *Input) hung(snap *evidence.Snapshot) Verdict {
	switch {
	case !snap.Login.Known():
		return in.unreadable("cannot try a login to SQL Server: " + snap.Login.Why())
	case snap.Login.Value.Up:
		return hold("login", in.retrySoon(), "SQL Server accepted a login")
	}
	if v := in.runsLongEnough(snap, "SQL Server does not hang"); v.Outcome != Pass {
		return v
	}
	switch {
	case Hangs(snap.Login):
		return pass("%s is running and its port accepts connections, but no login succeeds (%s)",
			snap.Service.Value.Name, snap.Login.Value.Reason.Describe())
	case Hung(snap):
		return pass("%s is running, but its port refuses connections, as Windows does if too many are waiting",
			snap.Service.Value.Name)
	}
	return hold("not_hanging", in.retrySoon(), "the login fails for another reason than a hang (%s, error %d)",
		snap.Login.Value.Reason, snap.Login.Value.ErrorNumber)
}

// Hangs reports whether SQL Server's port accepts a connection and then lets the login time out.
func Hangs(login evidence.Reading[evidence.Login]) bool {
	if !login.Known() || login.Value.Up {
		return false
	}
	switch login.Value.Reason {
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
func Hung(snap *evidence.Snapshot) bool {
	if Hangs(snap.Login) {
		return true
	}
	refuses := snap.Login.Known() && snap.Login.Value.Reason == dial.Refused
	running := snap.Service.Known() && snap.Service.Value.State == wmi.ServiceRunning
	hasProcess := snap.Service.Value.ProcessID != 0 || snap.Process.Value.ID != 0
	return refuses && running && hasProcess
}

// runsLongEnough checks that the service is running and that its process is old enough to have finished starting. conclusion begins the
// verdict about a service that is not running, such as "SQL Server does not hang".
func (in *Input) runsLongEnough(snap *evidence.Snapshot, conclusion string) Verdict {
	switch {
	case !snap.Service.Known():
		return in.unreadable("cannot read the state of " + in.Service + ": " + snap.Service.Why())
	case snap.Service.Value.State != wmi.ServiceRunning:
		return hold("service_state", in.retrySoon(), "%s: %s is in state %q, not running",
			conclusion, snap.Service.Value.Name, snap.Service.Value.State)
	case !snap.Process.Known():
		return in.unreadable("cannot read the process of " + in.Service)
	case snap.Process.Value.ID == 0:
		return hold("process_gone", in.retrySoon(), "%s: the process has ended", conclusion)
	}
	if snap.Process.Value.Created.IsZero() { // the zero time would look like a process that started long ago
		return in.unreadable("cannot read the start time of the process of " + in.Service + " (CreationDate is missing)")
	}
	ageOnOwnClock := snap.Started.Sub(in.onOwnClock(snap.Process.Value.Created))
	age := min(processAge(snap), ageOnOwnClock) // the lower estimate counts, so that a starting process is not taken for hung
	if age < in.hangTime() {
		return hold("starting", in.retrySoon(), "%s may still be starting or recovering: its process began %s ago",
			in.Subject.What(), display.Duration(age))
	}
	if !in.RunsOn.Has(evidence.FieldHost.Layer()) && !mutantIgnores("process seen") {
		return in.processSeenLongEnough()
	}
	return pass("%s is running", snap.Service.Value.Name)
}

// processSeenLongEnough replaces the uptime from a host, without which the guest's clock proves no age (processAge). The receiver itself
// must have seen the process for twice health_check_timeout: since the healthy baseline, or during the incident.
func (in *Input) processSeenLongEnough() Verdict {
	snap, _ := in.last()
	seen := snap.ProcessSeen
	base := in.Identity.Baseline[in.Subject.Instance]
	inBaseline := base.PID == snap.Process.Value.ID && base.Created.Equal(snap.Process.Value.Created)
	if inBaseline && !in.Identity.At.IsZero() {
		seen = max(seen, snap.Started.Sub(in.Identity.At))
	}
	required := 2 * max(in.Policy.HealthCheckTimeout, minHang)
	if seen < required {
		return hold("starting", in.retrySoon(), "%s may still be starting or recovering: Hypervigil has seen its process for %s (required: %s)",
			in.Subject.What(), display.AtLeast(seen), display.Duration(required))
	}
	return pass("%s is running", snap.Service.Value.Name)
}

// processAge is how old SQL Server's process is.
//
// The creation date follows the guest's clock, which may be minutes slow after a boot until it is set. A process that is still starting
// would then look old. So a process that began soon after the boot is at most as old as the VM's uptime according to its host, minus the
// time from the boot to its creation. The guest dates both of these with the same clock.
//
// The host counts the uptime from 0 when a VM is restored, so the process may look too young then. "Soon" therefore means within
// movedSettle, the time for which G10 leaves such a VM alone anyway.
func processAge(snap *evidence.Snapshot) time.Duration {
	created := snap.Process.Value.Created
	boot := snap.Guest.Value.LastBoot
	age := snap.Started.Sub(created)
	bootKnown := snap.Guest.Known() && !boot.IsZero()
	uptimeKnown := snap.Host.Known() && snap.Host.Value.Uptime > 0
	if !bootKnown || !uptimeKnown {
		return age
	}
	afterBoot := created.Sub(boot)
	if afterBoot < 0 { // the clock was set since, so the true time is unknown: assume the latest that counts as soon
		afterBoot = movedSettle
	}
	if afterBoot > movedSettle {
		return age // it was restarted long after the boot, when the clock had been set
	}
	return min(age, snap.Host.Value.Uptime-afterBoot)
}
