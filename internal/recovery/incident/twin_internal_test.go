package incident

import (
	"slices"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

func TestAMachineThatIsListedTwiceGetsNoCommand(t *testing.T) {
	t.Parallel()
	cfg, err := config.Parse("hypervigil.yml", []byte(`
standalone: true
clusters:
  - {name: main, runs_on: other, virtual_machines: [{name: erp, policy: all, guest: {address: erp.example}}]}
  - {name: plant, runs_on: other, virtual_machines: [{name: sql7, guest: {address: sql7.example}}]}
receiver: {policies: {all: {mode: act}}}
`))
	if err != nil {
		t.Fatal(err)
	}
	now := time.Date(2026, 11, 23, 8, 0, 0, 0, time.UTC)
	own := evidence.VM{Cluster: "main", Name: "erp"}
	other := evidence.VM{Cluster: "plant", Name: "sql7"}
	for name, c := range map[string]struct {
		change func(*evidence.Identity) // the proof of the other entry
		twins  bool
	}{
		"the same machine":                     {func(*evidence.Identity) {}, true},
		"its proof lacks a right":              {func(p *evidence.Identity) { p.Missing = []string{"no login"} }, true},
		"a namesake":                           {func(p *evidence.Identity) { p.Binding.ProductUUID = "0A1B2C3D-0000-4000-8000-00000000FFFF" }, false},
		"a copy on the hosts of another entry": {func(p *evidence.Identity) { p.Binding.VMID = "vm-7" }, false},
		"a clone with another name":            {func(p *evidence.Identity) { p.Binding.ComputerName = "SQL8" }, false},
		"its address is wrong":                 {func(p *evidence.Identity) { p.Differs = []string{"two machines"} }, false},
		"it has a new address since":           {func(p *evidence.Identity) { p.Binding.Names.Guest = "old.example" }, false},
	} {
		s := New(cfg, now)
		for _, id := range []evidence.VM{own, other} {
			proof := evidence.Identity{VM: id, At: now, Binding: evidence.Binding{
				ComputerName: "SQL7", ProductUUID: "0A1B2C3D-0000-4000-8000-000000000007", Names: s.names[s.inventoried[id]],
			}}
			if id == own {
				proof.Binding.VMID = "vm-7"
			} else {
				c.change(&proof)
			}
			s, _ = Step(s, IdentityVerified{At: At(now), Identity: proof})
		}
		crash := &Incident{Subject: evidence.Subject{VM: own, Fault: evidence.Service}, Ladder: []remedy.Rung{remedy.RestartService}}
		verdicts := guard.Evaluate(*(&stepper{s: s, now: now}).input(crash))
		refused := slices.ContainsFunc(verdicts, func(v guard.Verdict) bool { return v.Guard == "G33" && v.Reason == "differs" })
		shown := slices.Contains(s.Unverified(), "main/erp: plant/sql7 in hypervigil.yml is the same machine")
		if refused != c.twins || shown != c.twins {
			t.Errorf("%s: refused: %t, shown: %q; want twins: %t", name, refused, s.Unverified(), c.twins)
		}
	}
}
