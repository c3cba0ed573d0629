package guard

import (
	"strings"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// readingsID stands for the number of a guard in the result of DryRun about the readings.
const readingsID = "readings"

// DryRun checks while everything is healthy what would prevent a rung if the VM failed now: it asks every guard that is not
// about the fault itself, and whether the readings of the others work. It never leads to a command.
func DryRun(in Input) []Verdict {
	verdicts := []Verdict{in.readings()}
	for _, g := range All() {
		if g.OfFault || !g.applies(&in) {
			continue
		}
		if g.DryRun != nil {
			g.Check = g.DryRun
		}
		verdicts = append(verdicts, g.evaluate(&in))
	}
	return verdicts
}

// readings says whether everything that the guards would need to read during a fault can be read now, with the same accounts.
func (in *Input) readings() Verdict {
	v := in.readable()
	v.Guard = readingsID
	v.Name = "readings"
	return v
}

func (in *Input) readable() Verdict {
	snap, ok := in.last()
	if !ok {
		return in.noEvidence()
	}
	var missing []string
	hint := "wait; Hypervigil checks again in a minute"
	need := func(what string, known bool, failure dial.Reason, why string) {
		if known {
			return
		}
		missing = append(missing, what+" ("+why+")")
		if failure != dial.Other { // such as a counter that was read for the first time
			hint = "fix the cause in brackets: a name, port, certificate, account or permission"
		}
	}
	// A query that is too slow is named.
	query := func(what, class string, known bool, failure dial.Reason, why string) {
		if (evidence.Answer{Failure: failure}).Late() {
			why = class + ", " + why
		}
		need(what, known, failure, why)
	}
	need("Alertmanager", snap.Alert.Known(), snap.Alert.Failure, snap.Alert.Why())
	query("the VM on its host", "Msvm_ComputerSystem", snap.Host.Known(), snap.Host.Failure, snap.Host.Why())
	switch {
	case in.Rung.Kind() != config.OnService:
	case !snap.Guest.Known(): // the rest would only repeat that
		query("the guest", "Win32_OperatingSystem", false, snap.Guest.Failure, snap.Guest.Why())
	default:
		query("service "+in.Service, "Win32_Service", snap.Service.Known(), snap.Service.Failure, snap.Service.Why())
		query("its process", "Win32_Process", snap.Process.Known(), snap.Process.Failure, snap.Process.Why())
		query("its dependent services", "Win32_Service", snap.Dependents.Known(), snap.Dependents.Failure, snap.Dependents.Why())
	}
	if in.class().Hangs && in.ofService() {
		need("its check", snap.Login.Known(), snap.Login.Failure, snap.Login.Why())
	}
	if o := in.VMStats.PlannedShutdown; in.endsGuest() {
		// As old as it may be when the alert begins (G32): if it can no longer be read, the last answer stays.
		age := in.Now.Sub(o.At)
		last := "last read " + display.Duration(age) + " ago"
		if o.At.IsZero() {
			last = "never read yet"
		}
		need("whether the guest is shutting down, restarting or installing updates", o.Known() && age <= plannedShutdownAge, dial.Other, last)
	}
	if d := in.VMStats.Disks; in.class().Idle > 0 {
		need("the disk counters of the VM", d.Known(), d.Failure, d.Why())
	}
	stopped := false
	if report := snap.Diagnostics; in.usesHealthReport() {
		stopped = report.Failure == dial.Refused || ProcessDead(snap)
		if !stopped {
			need("the health report of SQL Server", report.Known(), report.Failure, report.Why())
		}
	}
	if load := snap.Loads[snap.Host.Value.Host]; in.class().Starved {
		need("the load of the host", load.Known(), load.Failure, load.Why())
	}
	if stopped {
		return hold(reasonUnreadable, in.retrySoon(), "SQL Server is stopped, so there is no health report").withHint("start SQL Server")
	}
	if len(missing) > 0 {
		return hold(reasonUnreadable, in.retrySoon(), "cannot read %s", strings.Join(missing, ", ")).withHint("%s", hint)
	}
	return in.witnessReadable(snap)
}
