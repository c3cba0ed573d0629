package exporter_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// wantStopped waits until the page /stopped lists exactly these VMs.
func (f *fixture) wantStopped(t *testing.T, vms ...string) {
	t.Helper()
	for end := time.Now().Add(30 * time.Second); ; time.Sleep(5 * time.Millisecond) {
		w := f.get(http.MethodGet, "/stopped", nil)
		if w.Code != http.StatusOK {
			t.Fatalf("/stopped: %d %s", w.Code, w.Body)
		}
		listed := series(t, w.Body.Bytes())["mssql_stopped"]
		found := 0
		for _, vm := range vms {
			if strings.Contains(strings.Join(listed, "\n"), `{cluster="hv-lab",sql_instance="MSSQLSERVER",vm="`+vm+`"} 1`) {
				found++
			}
		}
		if found == len(vms) && len(listed) == found {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("/stopped lists %q, want %q", listed, vms)
		}
	}
}

// TestACrashIsListedBeforeTheNextLogin: SQL Server closes the exporter's connection when its process ends. Nothing is listed while it runs,
// and it is no longer listed when it runs again. A reload changes nothing.
func TestACrashIsListedBeforeTheNextLogin(t *testing.T) {
	for name, stealth := range map[string]bool{"the port refuses": false, "the port is silent": true} {
		virtual.Run(t, name, func(t *testing.T) {
			spec := model.Default(still(func(p *model.Profile) { p.ServiceStart = 0 }))
			spec.Stealth = stealth
			s := serveSpec(t, spec, lab.ConfigOptions{})
			for _, vm := range []string{"SQL01", "SQL02"} {
				s.scrape(t, "mssql_availability", "hv-lab/"+vm+"/MSSQLSERVER", 30)
				s.scrape(t, "mssql_diagnostics", "hv-lab/"+vm+"/MSSQLSERVER", 30)
			}
			s.wantStopped(t)
			s.reload(t)
			crash, err := s.lab.Inject(model.Request{Fault: model.ServiceCrash, VM: "SQL01"})
			if err != nil {
				t.Fatal(err)
			}
			s.wantStopped(t, "SQL01")
			s.reload(t)
			s.wantStopped(t, "SQL01")
			if !s.lab.Heal(crash.ID) {
				t.Fatal("SQL Server does not start again")
			}
			s.wantStopped(t)
		})
	}
}
