package docs

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/hypervigil/hypervigil/internal/lab/model"
)

// seen is an entry of exporter/testdata/faults.yml, whose head says what the fields mean.
type seen struct {
	Fault     string              `yaml:"fault"`
	Component string              `yaml:"component"`
	Era       string              `yaml:"era"`
	Like      string              `yaml:"like"`
	Changes   map[string][]string `yaml:"changes"`
	Bystander map[string][]string `yaml:"bystander"`
	Unlike    string              `yaml:"unlike"`
}

// faultsHead is the beginning of the page.
const faultsHead = `# Faults in the metrics

How each fault changes the exporter's metrics, and how to distinguish it from faults that look the same. This page is generated: every
fault is injected into [the simulated cluster](../developers/lab.md).

* The fault hits the VM SQL04 on the host HV2. HV1 is another host. The labels of the target itself are left out.
* "Fails: X" means SUCCESS 0 and REASON X. The metrics of that collector are then missing,
  which says nothing about its target. If the first module of a target fails, its others do too.

## Start with the login

MODULE shows what clients experience:

`

var faultNames = strings.NewReplacer(
	"SUCCESS", "`probe_collector_success`", "REASON", "`probe_failure_reason`", "MODULE", "`mssql_availability`",
)

// faultSections are the page's, by what is hit.
var faultSections = []struct {
	title string
	of    []model.Victim
}{
	{"SQL Server", []model.Victim{model.OfInstance}},
	{"Other Windows services", []model.Victim{model.OfService}},
	{"Guest and virtual machine", []model.Victim{model.OfGuest, model.OfVM}},
	{"Host", []model.Victim{model.OfNode}},
	{"Cluster", []model.Victim{model.OfCluster}},
}

// shownModules are those on the page, in its order. The port of an application looks like that of SQL Server.
var shownModules = []string{
	"mssql_availability", "mssql_diagnostics", "mssql_databases", "mssql_performance", "guest", "guest_events", "guest_performance",
	"hyperv", "hyperv_events", "hyperv_performance", "wsfc", "service_state", "service_check",
}

// TestThePageOfFaultsIsWhatIsPlayed compares generated/faults.md with the table; -update rewrites it.
func TestThePageOfFaultsIsWhatIsPlayed(t *testing.T) {
	var list []seen
	if err := yaml.Unmarshal([]byte(read(t, filepath.Join(root, "exporter", "testdata", "faults.yml"))), &list); err != nil {
		t.Fatal(err)
	}
	want := faultNames.Replace(faultsHead) + loginTable(list)
	for _, s := range faultSections {
		want += "\n## " + s.title + "\n\n| fault | metrics that change | difference from others |\n|---|---|---|\n"
		for _, f := range model.Faults() {
			if !slices.Contains(s.of, f.Of) {
				continue
			}
			for _, e := range list {
				if e.Fault != f.Name {
					continue
				}
				if e.Unlike == "" {
					t.Errorf("%s does not say how it differs from others", e.name())
				}
				want += fmt.Sprintf("| `%s`%s: %s | %s | %s |\n", f.Name, e.variant(), f.About, e.changes(), strings.TrimSpace(e.Unlike))
			}
		}
	}
	if *update {
		if err := os.WriteFile(located("generated/faults.md"), []byte(want), 0o600); err != nil {
			t.Fatal(err)
		}
		return
	}
	if read(t, "generated/faults.md") != want {
		t.Error("generated/faults.md is not what exporter/testdata/faults.yml says; run make generate")
	}
}

func (s seen) name() string { return s.Fault + s.variant() }

// variant distinguishes an entry from others of its fault.
func (s seen) variant() string {
	var parts []string
	if s.Component != "" {
		parts = append(parts, s.Component)
	}
	if s.Era != "" {
		parts = append(parts, "era "+s.Era)
	}
	if len(parts) == 0 {
		return ""
	}
	return " (" + strings.Join(parts, ", ") + ")"
}

// failing shortens the entries of collectors that cannot read their target.
var failing = strings.NewReplacer("sees nothing: ", "fails: ", "see nothing: ", "fail: ")

// changes is the cell with the series.
func (s seen) changes() string {
	if s.Like != "" {
		return "like `" + s.Like + "`"
	}
	var lines []string
	add := func(of map[string][]string, where string) {
		for _, m := range shownModules {
			if len(of[m]) == 0 {
				continue
			}
			texts := make([]string, len(of[m]))
			for i, text := range of[m] {
				texts[i] = "`" + text + "`"
				if strings.Contains(text, " nothing: ") {
					texts[i] = failing.Replace(text)
				}
			}
			lines = append(lines, m+where+": "+strings.Join(texts, ", "))
		}
	}
	add(s.Changes, "")
	if of := s.Changes["mssql_availability"]; !slices.Equal(of, s.Bystander["mssql_availability"]) || of == nil {
		add(s.Bystander, " of HV1")
	} else {
		lines = append(lines, "the same for all other VMs")
	}
	if len(lines) == 0 {
		return "nothing"
	}
	return strings.Join(lines, "<br>")
}

// loginTable groups the faults by what mssql_availability shows of the victim.
func loginTable(list []seen) string {
	var order []string
	faults := map[string][]string{}
	reason := map[string]string{}
	for _, e := range list {
		why := "succeeds"
		for _, text := range e.Changes["mssql_availability"] {
			if _, r, ok := strings.Cut(text, " nothing: "); ok {
				why = "`" + r + "`"
			}
		}
		if e.Like != "" {
			why = reason[e.Like]
		}
		reason[e.name()] = why
		if faults[why] == nil {
			order = append(order, why)
		}
		if name := "`" + e.Fault + "`"; !slices.Contains(faults[why], name) {
			faults[why] = append(faults[why], name)
		}
	}
	var b strings.Builder
	slices.SortStableFunc(order, func(a, b string) int { return len(faults[a]) - len(faults[b]) }) // the clearest first
	b.WriteString("| the login | possible faults |\n|---|---|\n")
	for _, why := range order {
		fmt.Fprintf(&b, "| %s | %s |\n", why, strings.Join(faults[why], ", "))
	}
	return b.String()
}
