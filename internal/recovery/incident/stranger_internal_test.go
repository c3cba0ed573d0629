package incident

import (
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

func TestAStrangerIsNamedAndLeavesNoTrace(t *testing.T) {
	t.Parallel()
	cfg, err := config.Parse("hypervigil.yml", []byte(`
standalone: true
clusters: [{name: main, runs_on: other, virtual_machines: [{name: erp, guest: {address: erp.example}}]}]
`))
	if err != nil {
		t.Fatal(err)
	}
	now := time.Date(2026, 11, 23, 8, 0, 0, 0, time.UTC)
	id := evidence.VM{Cluster: "main", Name: "erp"}
	s := New(cfg, now)
	for n, step := range []struct {
		computer, server string // that answer; the server is empty if its login fails
		problem          string
		expects          string // the SQL Server whose logins count
	}{
		{"TYPO", "", "no login", ""},
		{"SQL7", "SQL7", "", "SQL7"}, // the first computer was never verified
		{"OTHER", "OTHER", "OTHER answers in place of SQL7", "SQL7"},
		{"SQL7", "", "", "SQL7"}, // the old proof counts again
		{"SQL7", "OTHER", "two machines", "SQL7"},
		{"OTHER", "OTHER", "OTHER answers in place of SQL7", "SQL7"},
		{"OTHER", "OTHER", "OTHER answers in place of SQL7", "SQL7"},
		{"SQL7", "SQL7", "", "SQL7"},
	} {
		proof := evidence.Identity{VM: id, At: now, Binding: evidence.Binding{
			ComputerName: step.computer, ServerNames: map[string]string{"MSSQLSERVER": step.server}, Names: s.names[s.inventoried[id]],
		}}
		proof.Baseline = map[string]evidence.Baseline{"MSSQLSERVER": {At: now, Dependents: []string{step.computer}}}
		if step.server == "" {
			proof.Missing = []string{"no login"}
		} else if step.server != step.computer {
			proof.Differs = []string{"two machines"}
		}
		s, _ = Step(s, IdentityVerified{At: At(now), Identity: proof})
		shown := strings.Join(s.Unverified(), "")
		if !strings.Contains(shown, step.problem) || (shown == "") != (step.problem == "") {
			t.Errorf("step %d: shown is %q, want %q", n, shown, step.problem)
		}
		kept := s.VMs.of(id).Identity
		if kept.Binding.ServerNames["MSSQLSERVER"] != step.expects || kept.Baseline["MSSQLSERVER"].Dependents[0] == "OTHER" {
			t.Errorf("step %d: kept %+v, want what %q has reported", n, kept, step.expects)
		}
	}
}
