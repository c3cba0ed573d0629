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

func TestAConsentThatLayersShareIsAWarning(t *testing.T) {
	t.Parallel()
	const consent = "mode: act, rungs: {restart_service: act}"
	shared := strings.Replace(threeLayers, "standard: {", "standard: {"+consent+", ", 1)
	apart := strings.NewReplacer("policies: {", "policies: {own: {"+consent+"}, ", "name: D,", "name: D, policy: own,").Replace(threeLayers)
	for text, want := range map[string]bool{shared: true, apart: false} {
		c, err := config.Parse("hypervigil.yml", []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(c.Warnings(), "\n"); strings.Contains(got, "G36") != want {
			t.Errorf("Warnings() = %s; want one about G36: %t", got, want)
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
