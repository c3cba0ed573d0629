//go:build !race

package standalone

import (
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/test/support/proof"
)

// These stories are about what holds a command back, and what must not.

// prints runs a command, and expects all parts in its output, which it returns.
func (v *virtual) prints(line string, parts ...string) string {
	v.t.Helper()
	_, out := v.command(line)
	v.t.Logf("%s: %s", line, out)
	for _, part := range parts {
		if !strings.Contains(out, part) {
			v.t.Errorf("%s lacks %q", line, part)
		}
	}
	return out
}

func TestAnOriginalIsNotResetBesideAnUnlistedReplica(t *testing.T) {
	proof.Need(t)
	firstDay(t, twoHosts("HV2"), nil, func(v *virtual) {
		out := v.prints("hypervigil preflight --config '"+v.file+"'", "cannot see the replica", "--add HOST --write")
		add := regexp.MustCompile(`hypervigil\w* discover --update .* --write`).FindString(out)

		dead := v.cause(model.GuestCrash, "SQL01")
		time.Sleep(15 * time.Second)
		started := v.cause(model.ReplicaStarted, "SQL01")
		dead.staysUntouched(4 * time.Minute)
		dead.pagedOnce(critical, "SQL01")
		v.prints("hypervigil explain SQL01", "its other copy may run")

		v.lab.Heal(started.fault.ID)
		v.succeeds(strings.Replace(add, "HOST", v.addressOf("HV2").String(), 1))
		v.reloadOverHTTP(http.StatusOK)
		dead.isHealed(10 * time.Minute)
	})
}

func TestAFailedClusterInstanceWasNotStoppedOnPurpose(t *testing.T) {
	proof.Need(t)
	spec := model.Default(model.Paper()).Sized(1, 2).GuestClustered().On(config.LayerWindows)
	inVirtualTime(t, spec, config.Act, nil, func(v *virtual) {
		v.prints("hypervigil preflight --config '"+v.file+"'", "No problems found")
		failover := v.cause(model.SQLHang, "SQL01")
		failover.staysUntouched(5 * time.Minute)
		failover.pagedNobody()
		crash := v.cause(model.ServiceCrash, "SQL01")
		crash.staysUntouched(30 * time.Second)
		v.prints("hypervigil status", "restarts or fails it over", "No action needed yet")
		crash.staysUntouched(4 * time.Minute)
		crash.pagedOnce("Act now")
		for _, line := range []string{"hypervigil status", "hypervigil report", "hypervigil preflight --config '" + v.file + "'"} {
			if out := v.prints(line); strings.Contains(out, "stopped on purpose") {
				v.t.Errorf("%s takes the failure for a stop on purpose", line)
			}
		}
		if code, _ := v.command("hypervigil status"); code == 0 {
			v.t.Error("status ends with 0")
		}
	})
}

func TestAManualSQLServerCanBeStoppedOnPurposeOrCrash(t *testing.T) {
	proof.Need(t)
	inVirtualTime(t, oneMachine(model.Variety{}), config.Act, nil, func(v *virtual) {
		v.lab.With(func(m *model.Model) { m.VM("SQL01").Servers[0].Service().StartMode = "Manual" })
		stop := v.cause(model.ServiceStop, "SQL01")
		stop.staysUntouched(12 * time.Minute)
		stop.pagedOnce("SQLServerStopped")
		v.prints("hypervigil status", "stopped on purpose")
		stop.ends()

		crash := v.cause(model.ServiceCrash, "SQL01")
		crash.staysUntouched(time.Minute)
		crash.pagedOnce(critical, "blocked (start mode)")
		v.prints("hypervigil status", "start mode Manual")
	})
}

func TestAStoppedNeighbourDoesNotHoldBackARecovery(t *testing.T) {
	proof.Need(t)
	spec := oneMachine(model.Variety{})
	spec.VMs[0].Instances = []string{"BACKUP", "MSSQLSERVER"}
	inject := func(v *virtual, fault, instance string) episode {
		return episode{v, v.lab, must(v.lab.Inject(model.Request{Fault: fault, VM: "SQL01", Instance: instance})), "SQL01"}
	}
	for _, fault := range []string{model.ServiceStop, model.MonitorPassword} {
		var neighbour episode
		before := func(v *virtual, _ *Options) {
			v.flags = nil
			neighbour = inject(v, fault, "BACKUP")
			time.Sleep(time.Minute)
		}
		site{spec: spec, mode: config.Act, flags: before}.play(t, func(v *virtual) {
			v.prints("hypervigil status", "Ready, but not for 1 SQL Server", "BACKUP")
			crash := inject(v, model.ServiceCrash, "MSSQLSERVER")
			v.within(30*time.Second, "the crash gets a command beside "+fault, func() bool { return len(crash.commands()) > 0 })
			if fault == model.ServiceStop {
				neighbour.ends()
				v.within(2*time.Minute, "the neighbour is verified", func() bool { return len(v.overview().Hypervigil.Missing) == 0 })
			}
		})
	}
}

func TestOneMachineInTwoEntriesGetsNoCommand(t *testing.T) {
	proof.Need(t)
	twice := func(v *virtual, _ *Options) {
		v.flags = nil
		byName := func(of string) string { return strings.Replace(v.lab.Address(of), "127.0.0.1", "localhost", 1) }
		v.replaceInFile("  policies:", "  never_touch: [hv-lab/SQL01]\n  policies:")
		v.replaceInFile("clusters:\n", `clusters:
  - {name: plant, runs_on: other, reader: winrm-reader, guest_operator: guest-operator, winrm: https,
     tls: {ca_file: ./ca.pem, server_name: 127.0.0.1},
     virtual_machines: [{name: erp, policy: standard, guest: {address: '`+byName("SQL01")+`'},
       sql_servers: [{instance: MSSQLSERVER, address: '`+byName("SQL01/MSSQLSERVER")+`', credential: sql-monitor, encrypt: strict,
         tls: {ca_file: ./ca.pem, server_name: 127.0.0.1}}]}]}
`)
	}
	site{spec: smallCluster(), mode: config.Act, flags: twice}.play(t, func(v *virtual) {
		v.prints("hypervigil status", "hv-lab/SQL01 in hypervigil.yml is the same machine")
		v.prints("hypervigil preflight --config '"+v.file+"'", "lists computer SQL01 twice")
		v.cause(model.ServiceCrash, "SQL01").staysUntouched(3 * time.Minute)
	})
}
