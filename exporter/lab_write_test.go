package exporter_test

import (
	"testing"

	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// TestSmallWritesOfTheLab: the write probe detects a SQL Server that accepts logins but no writes, with the reason, and succeeds again
// after the fault.
func TestSmallWritesOfTheLab(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		s := serve(t, still(nil), lab.ConfigOptions{})
		const target = "hv-lab/SQL01/MSSQLSERVER"
		well := func() {
			t.Helper()
			all, _ := s.scrape(t, "writes", target, 30)
			wantSeries(t, all, `probe_success{} 1`, `mssql_write_probe_success{database="sales"} 1`, `mssql_write_probe_failure_reason{database="sales",reason="other"} 0`)
		}
		well()
		for _, tt := range []struct {
			fault, reason string
			timeout       float64
		}{
			{model.LogFull, "log_full", 30},
			{model.DatabaseReadOnly, "read_only", 30},
			{model.DatabaseSuspect, "unavailable", 30},
			{model.LogStall, "timeout", 2},
			{model.BackupFreeze, "timeout", 2},
		} {
			in, err := s.lab.Inject(model.Request{Fault: tt.fault, VM: "SQL01"})
			if err != nil {
				t.Fatal(err)
			}
			all, _ := s.scrape(t, "writes", target, tt.timeout)
			wantSeries(t, all, `probe_success{} 1`, `mssql_write_probe_success{database="sales"} 0`, `mssql_write_probe_failure_reason{database="sales",reason="`+tt.reason+`"} 1`)
			if all, _ = s.scrape(t, "mssql_availability", target, 30); !s.lab.Heal(in.ID) {
				t.Fatal("not healed")
			}
			wantSeries(t, all, `mssql_up{} 1`)
			well()
		}
		if _, err := s.lab.Inject(model.Request{Fault: model.ServiceCrash, VM: "SQL01"}); err != nil {
			t.Fatal(err)
		}
		all, _ := s.scrape(t, "writes", target, 30)
		wantSeries(t, all, `probe_success{} 0`, `probe_failure_reason{collector="write_probe",reason="tcp_refused"} 1`)
		if got := all["mssql_write_probe_success"]; len(got) != 0 {
			t.Errorf("of a SQL Server that is dead: %q, want nothing", got)
		}
	})
}
