package preflight

import (
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/setup/finding"
)

// slowRecovery is how long Windows may wait before it restarts a crashed SQL Server. Hypervigil waits for that, and would need about as
// long itself.
const slowRecovery = 5 * time.Second

// checkRecoveryActions checks what Windows does when the process of a SQL Server ends. It runs only for the reader account. The guest is
// asked for its installed instances only if there is something to report, or if this may be a failover cluster instance.
func (c *checks) checkRecoveryActions(
	m machine, server *config.SQLServer, startMode string, recovery wmi.Recovery, readInstalled func() ([]wmi.SQLServer, error),
) {
	if m.credential.Name != m.reader {
		return
	}
	// The instance is first judged as if it were not clustered, which needs no question to the guest.
	why, hasFinding := recoveryCause(server.ServiceName(), recovery, wmi.SQLServer{})
	mayBeClusterInstance := startMode != "Auto" // a failover cluster instance does not start automatically
	if !hasFinding && !mayBeClusterInstance {
		return
	}
	installed, err := readInstalled()
	n := slices.IndexFunc(installed, func(s wmi.SQLServer) bool { return strings.EqualFold(s.Instance, server.Instance) })
	if err != nil || n < 0 {
		return // without knowing who manages the instance, no advice is right
	}
	if instance := installed[n]; instance.NetworkName != "" || instance.AlwaysOn {
		// A clustered instance needs other recovery actions, so the first result does not apply.
		why, hasFinding = recoveryCause(server.ServiceName(), recovery, instance)
	}
	if hasFinding {
		c.found.add(why, Location{Name: m.location + "/" + server.Instance}, server.Instance)
	}
}

// recoveryCause says what is wrong with the recovery actions of a service, or that they are missing. Of several problems it returns the
// first in the order below. It returns false if there is none.
//
// SQL Server's setup leaves a failover cluster instance to the cluster (learn.microsoft.com, "Always On Failover Cluster Instances"), and
// an availability group fails over when its SQL Server is down (learn.microsoft.com, "Configure a flexible automatic failover policy for an
// Always On availability group"). For all others, Microsoft advises a restart after each of the first failures (learn.microsoft.com,
// "Guidelines for Services").
func recoveryCause(service string, recovery wmi.Recovery, instance wmi.SQLServer) (cause, bool) {
	name := display.PowerShell(service)
	// sc.exe takes an empty action for none. The last one also follows all further failures, so that the third crash within an hour is left to
	// Hypervigil.
	fix := finding.Say(asAdmin).
		Run("sc.exe failure " + name + " reset= 3600 actions= restart/1000/restart/1000//0")
	// Windows PowerShell passes no empty arguments to programs.
	remove := finding.Say(asAdmin).
		Run(`cmd /c 'sc.exe failure "` + service + `" reset= 0 actions= ""'`)
	isClusterInstance := instance.NetworkName != ""
	clustered := isClusterInstance || instance.AlwaysOn
	if clustered {
		fix = remove
	}
	const notEnded = " Hypervigil does not end a SQL Server that hangs by itself."
	first := recovery.After(1)
	last := recovery.After(len(recovery.Steps))
	// The last step follows all further failures. If Reset is 0, each failure counts as the first one.
	restartsForever := last.Action == wmi.RecoverRestart || recovery.Reset == 0
	hasAction := func(a wmi.RecoveryAction) bool { return slices.Contains(recovery.Actions(), a) }
	anyRestartDelay := func(matches func(time.Duration) bool) bool {
		return slices.ContainsFunc(recovery.Steps, func(s wmi.RecoveryStep) bool { return s.Action == wmi.RecoverRestart && matches(s.Delay) })
	}
	warning := func(problem, impact string) (cause, bool) {
		return cause{Warning, checkRecovery, problem, impact, fix}, true
	}
	switch {
	case hasAction(wmi.RecoverReboot):
		return warning("Windows restarts the whole machine if SQL Server crashes.", "This also ends everything else there."+notEnded)
	case hasAction(wmi.RecoverCommand):
		return warning("Windows runs a program if SQL Server crashes.", "Hypervigil does not know what it does."+notEnded)
	case isClusterInstance && hasAction(wmi.RecoverRestart):
		return warning("Windows restarts a SQL Server that belongs to a failover cluster instance.",
			"Only the cluster may start it. Windows could start it on a node that no longer has its disks.")
	case clustered: // the remaining advice is for instances that no cluster manages
		return cause{}, false
	case first.Action == wmi.RecoverNothing:
		return cause{
			Info, checkRecovery, "Windows does not restart a crashed SQL Server.",
			"Windows could do that within a second, but it is turned off. After a crash, clients wait until something else starts it.", fix,
		}, true
	case anyRestartDelay(func(d time.Duration) bool { return d == 0 }):
		return warning("Windows restarts a crashed SQL Server without a pause.",
			"A SQL Server that crashes at each start would take the machine's processor time.")
	case restartsForever:
		return warning("Windows restarts a crashed SQL Server without a limit.",
			"If it crashes again and again, Windows goes on without an end, and nobody is called.")
	case anyRestartDelay(func(d time.Duration) bool { return d > slowRecovery }):
		return warning("Windows waits more than 5 s before it restarts a crashed SQL Server.",
			"Clients wait for that long. Hypervigil could restart SQL Server sooner, but leaves it to Windows.")
	}
	return cause{}, false
}
