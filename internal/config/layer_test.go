package config_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
)

const threeLayers = `
standalone: true
clusters:
  - name: main
    nodes: [{name: N1, addresses: [n1.example]}]
    virtual_machines: [{name: A}, {name: B, runs_on: host}]
  - name: branch
    runs_on: host
    discovery: {}
    nodes: [{name: H1, addresses: [h1.example]}]
    virtual_machines: [{name: C}, {name: H1, runs_on: other, guest: {address: h1.example}}]
  - name: plant
    runs_on: other
    virtual_machines: [{name: D, guest: {address: d.example}}]
receiver:
  policies: {standard: {ladders: {hang: [restart_service, reset_vm, move_turn_off]}}}
`

func TestLaddersHaveOnlyTheRungsOfTheLayer(t *testing.T) {
	t.Parallel()
	c, err := config.Parse("hypervigil.yml", []byte(threeLayers))
	if err != nil {
		t.Fatal(err)
	}
	if err := c.CheckReceiver(); err != nil {
		t.Error(err)
	}
	added := config.Identity{Group: "E", VMName: "E"}
	found := config.Found{Clusters: map[string]config.FoundCluster{
		"branch": {VMs: []config.FoundVM{{Name: "E", Was: added, Now: added, Added: time.Unix(1, 0)}}},
	}}
	if err := c.CheckFound(found); err != nil {
		t.Error(err)
	}
	c = c.WithFound(found)
	for id, want := range map[string]string{
		"main/A":   "restart_service reset_vm move_turn_off reset_vm start_group",
		"main/B":   "restart_service reset_vm reset_vm",
		"branch/C": "restart_service reset_vm reset_vm",
		"branch/E": "restart_service reset_vm",
		"plant/D":  "restart_service",
	} {
		cluster, vm, _ := strings.Cut(id, "/")
		p := c.Policy(c.VirtualMachine(cluster, vm))
		if got := strings.Join(slices.Concat(p.Ladder("hang"), p.Ladder("guest"), p.Ladder("host")), " "); got != want {
			t.Errorf("the ladders hang, guest and host of %s = %s, want %s", id, got, want)
		}
	}
	if text, _ := json.Marshal(c.VirtualMachine("main", "A")); strings.Contains(string(text), "RunsOn") {
		t.Errorf("a VM without runs_on is recorded as %s", text)
	}
}

func TestWarningsNameNoMissingCluster(t *testing.T) {
	t.Parallel()
	c, err := config.Parse("hypervigil.yml", []byte(strings.Replace(threeLayers, "name: plant", "name: plant\n    tls: {verify: false}", 1)))
	if err != nil {
		t.Fatal(err)
	}
	if got := strings.Join(c.Warnings(), "\n"); !strings.Contains(got, "entry plant: tls.verify") {
		t.Errorf("Warnings() = %s, want one about the entry plant", got)
	}
}

func TestFieldsOfAMissingLayerAreRefused(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ from, to, want string }{
		{"runs_on: other\n", "runs_on: vmware\n", `clusters[2].runs_on: "vmware" is not allowed; use other, host or cluster`},
		{"runs_on: other\n", "runs_on: host\n", "clusters[2].nodes: missing; list the Hyper-V hosts"},
		{"name: plant", "name: plant\n    operator: integrated", "use guest_operator"},
		{"runs_on: host\n", "runs_on: other\n", `clusters[1].nodes: not allowed with "runs_on: other"`},
		{"{name: C}", "{name: C, group: C}", `group: not allowed with "runs_on: host"`},
		{"{name: C}", "{name: C, runs_on: cluster}", `"cluster" is not allowed in an entry with "runs_on: host"`},
		{"{name: C}", "{name: C, runs_on: other}", "guest.address: missing"},
		{"H1, runs_on: other,", "H1,", `"h1.example" is already used`},
		{"name: D,", "name: D, vm_name: D,", `vm_name: not allowed with "runs_on: other"`},
	} {
		_, err := config.Parse("hypervigil.yml", []byte(strings.Replace(threeLayers, c.from, c.to, 1)))
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("with %q: error = %v, want %s", c.to, err, c.want)
		}
	}
}

func TestEachWaiverIsAWarning(t *testing.T) {
	t.Parallel()
	const rollback, update = "a long rollback (G36)", "a Windows update (G32) and a long rollback (G36)"
	for _, c := range []struct{ vm, policy, want string }{
		{"A", "mode: act, rungs: {restart_service: act}", rollback},
		{"D", "mode: act, rungs: {restart_service: act}", rollback},
		{"A", "mode: act, rungs: {reset_vm: act}", update},
		{"A", "mode: act, rungs: {white_paper: act}, ladders: {hang: [white_paper]}", update},
		{"A", "mode: propose, rungs: {restart_service: act, reset_vm: act}", ""},
		{"A", "mode: act, rungs: {live_migrate: act, start_group: act, reset_vm: propose}", ""},
		{"A", "mode: act, rungs: {white_paper: act}", ""}, // no ladder has it
		{"D", "mode: act, rungs: {reset_vm: act}", ""},    // the machine has no host
	} {
		edit := strings.NewReplacer("policies: {", "policies: {own: {"+c.policy+"}, ", "{name: "+c.vm, "{policy: own, name: "+c.vm)
		cfg, err := config.Parse("hypervigil.yml", []byte(edit.Replace(threeLayers)))
		if err != nil {
			t.Fatal(err)
		}
		_, waived, _ := strings.Cut(strings.Join(cfg.Warnings(), "\n"), "waives the approval for ")
		if got, _, _ := strings.Cut(waived, ";"); got != c.want {
			t.Errorf("%s with {%s} waives %q, want %q", c.vm, c.policy, got, c.want)
		}
	}
}

func TestAWrongLayerIsTheOnlyProblem(t *testing.T) {
	t.Parallel()
	for _, wrong := range []string{"vmware", `""`, "[other]"} {
		_, err := config.Parse("hypervigil.yml", []byte(strings.Replace(threeLayers, "runs_on: other\n", "runs_on: "+wrong+"\n", 1)))
		if err == nil || !strings.Contains(err.Error(), "clusters[2].runs_on") || strings.Contains(err.Error(), "\n") {
			t.Errorf("with runs_on: %s: error = %v, want only one about runs_on", wrong, err)
		}
	}
}
