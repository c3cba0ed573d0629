package preflight_test

import (
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

const (
	restart = wmi.RecoverRestart
	nothing = wmi.RecoverNothing
)

// advised makes a lab with the given recovery actions, and returns what preflight says about them.
func advised(t *testing.T, spec model.Spec, recovery map[string]wmi.Recovery) []string {
	t.Helper()
	for n, vm := range spec.VMs {
		r, ok := recovery[vm.Name]
		if !ok {
			r = model.Recovering(time.Second, restart, restart, nothing)
		}
		spec.VMs[n].Recovery = r
	}
	r := start(t, spec).run(t, nil)
	var all []string
	for _, f := range append(texts(r.Findings), texts(r.Notes)...) {
		if strings.Contains(f, " recovery: ") {
			all = append(all, f)
		}
	}
	return all
}

func expect(t *testing.T, got []string, want ...string) {
	t.Helper()
	for n, w := range want {
		if len(got) != len(want) || !has(got[n], w) {
			t.Fatalf("%d findings, want %d; finding %d, want %q:\n%s", len(got), len(want), n, w, strings.Join(got, "\n"))
		}
	}
	if len(got) != len(want) {
		t.Errorf("findings:\n%s", strings.Join(got, "\n"))
	}
}

// TestWindowsDoesNotRestartSQLServer: nothing is wrong, but the command makes it faster.
func TestWindowsDoesNotRestartSQLServer(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	virtual.Test(t, func(t *testing.T) {
		const command = "sc.exe failure 'MSSQLSERVER' reset= 3600 actions= restart/1000/restart/1000//0"
		got := advised(t, model.Default(model.Quick()), map[string]wmi.Recovery{"SQL01": {}, "SQL03": {}, "SQL04": model.Recovering(0, nothing, restart)})
		expect(
			t, got,
			"info recovery: Windows does not restart a crashed SQL Server. | hv-lab/SQL01/MSSQLSERVER, hv-lab/SQL03/MSSQLSERVER, hv-lab/SQL04/MSSQLSERVER | *"+command,
			"info recovery: Windows does not restart a crashed SQL Server. | hv-lab/SQL03/REPORTING | *sc.exe failure 'MSSQL$REPORTING' reset= 3600",
		)
	})
}

func TestRecoveryActionsThatDoHarm(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	virtual.Test(t, func(t *testing.T) {
		once := model.Recovering(time.Second, restart, nothing)
		once.Reset = 0 // each failure is the first one
		got := advised(t, model.Default(model.Quick()), map[string]wmi.Recovery{
			"SQL01": model.Recovering(time.Second, restart, wmi.RecoverReboot), "SQL02": once, "SQL03": model.Recovering(time.Second, restart),
			"SQL04": model.Recovering(time.Minute, restart, nothing),
		})
		expect(
			t, got,
			"warning recovery: Windows restarts a crashed SQL Server without a limit. | hv-lab/SQL02/MSSQLSERVER, hv-lab/SQL03/MSSQLSERVER | *//0",
			"warning recovery: Windows restarts a crashed SQL Server without a limit. | hv-lab/SQL03/REPORTING | *//0",
			"warning recovery: Windows restarts the whole machine if SQL Server crashes. | hv-lab/SQL01/MSSQLSERVER | *//0",
			"warning recovery: Windows waits more than 5 s before it restarts a crashed SQL Server. | hv-lab/SQL04/MSSQLSERVER | *//0",
		)
		got = advised(t, model.Default(model.Quick()), map[string]wmi.Recovery{
			"SQL01": model.Recovering(time.Second, wmi.RecoverCommand), "SQL02": model.Recovering(0, restart, nothing),
		})
		expect(
			t, got,
			"warning recovery: Windows restarts a crashed SQL Server without a pause. | hv-lab/SQL02/MSSQLSERVER |",
			"warning recovery: Windows runs a program if SQL Server crashes. | hv-lab/SQL01/MSSQLSERVER |",
		)
	})
}

// TestRecoveryOfWhatAClusterManages: neither a failover cluster instance nor a replica of an availability group is to be restarted by
// Windows.
func TestRecoveryOfWhatAClusterManages(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	virtual.Test(t, func(t *testing.T) {
		spec := model.Default(model.Quick())
		spec.AvailabilityGroups = []model.AvailabilityGroup{{Name: "AG1", Replicas: []string{"SQL01/MSSQLSERVER", "SQL02/MSSQLSERVER"}, Automatic: true}}
		expect(t, advised(t, spec, map[string]wmi.Recovery{"SQL01": {}, "SQL02": model.Recovering(time.Minute, restart)}))

		// The second guest of each instance is not in hypervigil.yml.
		got := advised(t, model.Default(model.Quick()).GuestClustered(), map[string]wmi.Recovery{"SQL02": {}, "SQL03": {}, "SQL04": {}})
		expect(t, got, "warning recovery: Windows restarts a SQL Server that belongs to a failover cluster instance. | hv-lab/SQL01/MSSQLSERVER | *"+
			`cmd /c 'sc.exe failure "MSSQLSERVER" reset= 0 actions= ""'`)
	})
}
