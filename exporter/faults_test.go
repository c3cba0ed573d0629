package exporter_test

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/test/support/ostest"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// expected is an entry of testdata/faults.yml, which describes the fields at its beginning.
type expected struct {
	Fault     string              `yaml:"fault"`
	Component string              `yaml:"component"`
	Era       string              `yaml:"era"`
	Group     bool                `yaml:"group"`
	After     time.Duration       `yaml:"after"`
	Then      []string            `yaml:"then"`
	Counts    bool                `yaml:"counts"`
	Like      string              `yaml:"like"`
	Changes   map[string][]string `yaml:"changes"`
	Also      []string            `yaml:"also"`
	Bystander map[string][]string `yaml:"bystander"`
	Unlike    string              `yaml:"unlike"`
}

func (e expected) name() string {
	return strings.Join(slices.DeleteFunc([]string{e.Fault, e.Component, e.Era}, func(s string) bool { return s == "" }), " ")
}

func expectations(t *testing.T) []expected {
	t.Helper()
	f, err := os.Open("testdata/faults.yml")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	d := yaml.NewDecoder(f)
	d.KnownFields(true)
	var list []expected
	if err := d.Decode(&list); err != nil {
		t.Fatal(err)
	}
	for i, e := range list {
		if e.Like == "" {
			continue
		}
		n := slices.IndexFunc(list, func(other expected) bool { return other.name() == e.Like })
		if n < 0 {
			t.Fatalf("%s is like %s, which has no entry", e.name(), e.Like)
		}
		other := list[n]
		other.Fault, other.Component, other.Like, other.Unlike = e.Fault, e.Component, e.Like, e.Unlike
		list[i] = other
	}
	return list
}

// look is one scrape of the targets around a fault: SQL04, which has the fault, with its host HV2, and the unaffected SQL01 with HV1.
type look struct {
	module, target string
	bystander      bool
}

func looks() []look {
	list := []look{{"application", "hv-lab/SQL04", false}, {"wsfc", "hv-lab", false}, {"wsfc_owners", "hv-lab", false}}
	list = append(list, look{"service_state", "hv-lab/SQL04", false}, look{"service_check", "hv-lab/SQL04", false})
	for _, of := range []struct {
		vm, node  string
		bystander bool
	}{{"SQL04", "HV2", false}, {"SQL01", "HV1", true}} {
		for _, m := range []string{"mssql_availability", "mssql_diagnostics", "mssql_databases", "mssql_performance"} {
			list = append(list, look{m, "hv-lab/" + of.vm + "/MSSQLSERVER", of.bystander})
		}
		for _, m := range []string{"guest", "guest_events", "guest_performance"} {
			list = append(list, look{m, "hv-lab/" + of.vm, of.bystander})
		}
		for _, m := range []string{"hyperv", "hyperv_events", "hyperv_performance"} {
			list = append(list, look{m, "hv-lab/" + of.node, of.bystander})
		}
	}
	return list
}

// looks leaves out the modules for other Windows services, unless the entry names them: in a guest that is lost, they fail as the others do.
func (e expected) looks() []look {
	named := e.Changes["service_state"] != nil || e.Changes["service_check"] != nil
	return slices.DeleteFunc(looks(), func(l look) bool { return strings.HasPrefix(l.module, "service_") && !named })
}

// answered contains the result of a scrape by series, without the labels of the target and the metrics about the scrape itself. A state set
// is one series with its current states.
type answered map[string]string

// setLabels are the labels of state sets.
var setLabels = []string{"state", "flag", "reason", "mode", "role"}

func digest(l look, all map[string][]string) answered {
	own := []string{"cluster", "sql_instance", "service", "vm_id", "adapter_id", "view", "volume"}
	switch parts := strings.Split(l.target, "/"); {
	case strings.HasPrefix(l.module, "hyperv"):
		own = append(own, "node")
		if l.module == "hyperv_performance" { // named after files and ids
			own = append(own, "adapter", "device")
		}
	case len(parts) > 1:
		own = append(own, "vm")
	}
	out := answered{}
	for name, lines := range all {
		twin := strings.TrimSuffix(name, "_code")
		if name == "probe_success" || strings.HasPrefix(name, "probe_collector_") || strings.HasSuffix(name, "_duration_seconds") ||
			twin != name && (all[twin] != nil || all[strings.TrimSuffix(twin, "_status")+"_status_flag"] != nil) {
			continue
		}
		set := !strings.HasSuffix(name, "_total")
		for _, line := range lines {
			set = set && (strings.HasSuffix(line, "} 0") || strings.HasSuffix(line, "} 1"))
		}
		for _, line := range lines {
			labels, value, _ := strings.Cut(strings.TrimPrefix(line, "{"), "} ")
			if name == "mssql_oldest_open_transaction_seconds" && len(value) > 1 {
				value = value[:len(value)-1] + "0" // each further look comes a second later
			}
			member, rest := "", []string(nil)
			for _, l := range strings.Split(labels, `",`) {
				key, v, _ := strings.Cut(strings.TrimSuffix(l, `"`), `="`)
				switch {
				case key == "" || slices.Contains(own, key) && (key != "service" || strings.Contains(labels, "role=")),
					key == "group" && strings.Contains(labels, `vm="`):
				case set && slices.Contains(setLabels, key) && !(key == "role" && strings.Contains(labels, "service=")):
					member = v
				default:
					rest = append(rest, key+"="+v)
				}
			}
			key := name
			if len(rest) > 0 {
				key += "{" + strings.Join(rest, ",") + "}"
			}
			switch {
			case member == "":
				out[key] = value
			case value == "1":
				out[key] = strings.TrimPrefix(out[key]+"+"+member, "+")
			default:
				out[key] += ""
			}
		}
	}
	return out
}

// Marks in a healthy result: restless for values that change by themselves, and of two for values that need two scrapes.
const restless, ofTwo = "restless ", "of two "

// restarted marks a counter or time that started again.
const restarted = "starts again from 0"

// change describes how a series differs from the healthy one; empty if it does not.
func change(before, now string) string {
	was, moves := strings.CutPrefix(strings.TrimPrefix(before, ofTwo), restless)
	if was == now {
		return ""
	}
	a, err := strconv.ParseFloat(was, 64)
	b, err2 := strconv.ParseFloat(now, 64)
	if err != nil || err2 != nil {
		return cmp.Or(now, "none")
	}
	const year2001 = 1e9
	switch {
	case moves && (b < a/2 || a > year2001 && b-a > time.Hour.Seconds()):
		return restarted
	case moves || math.Abs(a-b) < 0.01*math.Abs(a):
		return ""
	}
	return short(now)
}

// short shortens a number; other text is unchanged.
func short(text string) string {
	n, err := strconv.ParseFloat(text, 64)
	switch {
	case err != nil:
		return text
	case math.Abs(n) >= 1e6:
		return strconv.FormatFloat(n, 'g', 3, 64)
	}
	return strconv.FormatFloat(math.Round(n*1000)/1000, 'f', -1, 64)
}

// stateOf is the beginning of a series that every VM of a host has.
const stateOf = "hyperv_vm_state{vm="

// moved lists the VMs that have arrived on a host or left it. Their other changes are ignored.
func moved(before, now answered) (lines, vms []string) {
	for _, side := range []struct {
		one, other answered
		text       string
	}{{now, before, "is there now"}, {before, now, "is not there any more"}} {
		for key := range side.one {
			vm, ok := strings.CutPrefix(key, stateOf)
			if _, too := side.other[key]; ok && !too {
				vm = strings.TrimSuffix(vm, "}")
				lines, vms = append(lines, vm+" "+side.text), append(vms, vm)
			}
		}
	}
	return lines, vms
}

// changes lists how a result differs from the healthy one. For failed collectors it only contains the failure, because their metrics are
// missing.
func changes(before, now answered) []string {
	var list []string
	blind := map[string][]string{}
	all := 0
	for key, reason := range now {
		if collector, ok := strings.CutPrefix(key, "probe_failure_reason{collector="); ok {
			all++
			if reason != "" {
				blind[reason] = append(blind[reason], strings.TrimSuffix(collector, "}"))
			}
		}
	}
	for reason, collectors := range blind {
		if len(collectors) == all {
			list = append(list, "sees"+blindness+reason)
			continue
		}
		slices.Sort(collectors)
		list = append(list, strings.Join(collectors, ", ")+" see"+blindness+reason)
	}
	var elsewhere []string
	if len(blind) == 0 {
		list, elsewhere = moved(before, now)
	}
	keys := maps.Clone(before)
	maps.Copy(keys, now)
	for key := range keys {
		if slices.ContainsFunc(elsewhere, func(vm string) bool { return strings.Contains(key, vm) }) {
			continue
		}
		was, had := before[key]
		is, has := now[key]
		text := "gone"
		switch {
		case strings.HasPrefix(key, "probe_failure_reason"), strings.HasPrefix(key, "mssql_backup_last_"), !has && (len(blind) > 0 || strings.HasPrefix(was, ofTwo)):
			continue
		case has && had:
			text = change(was, is)
		case has:
			text = short(is)
		}
		if name, _, _ := strings.Cut(key, "{"); text == restarted && strings.HasSuffix(name, "_total") {
			key = "counters"
		}
		if text != "" {
			list = append(list, key+" "+text)
		}
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// setting is the era of a lab, and whether SQL04 is the primary of an availability group with SQL02.
type setting struct {
	era   string
	group bool
}

// healthy is the result of every scrape of a lab without faults.
func healthy(t *testing.T, of setting) map[look]answered {
	s := labOf(t, of)
	s.pass(time.Minute)
	first := s.lookAll(t, looks(), unhurriedly)
	s.pass(time.Hour)
	second := s.lookAll(t, looks(), unhurriedly)
	for l, a := range second {
		for key, value := range a {
			if before, ok := first[l][key]; !ok {
				a[key] = ofTwo + value
			} else if before != value {
				a[key] = restless + value
			}
		}
	}
	return second
}

// labOf starts a lab of an era with the durations of the white paper. Its clock is an hour ahead and only advances with pass, so that the
// duration of scrapes does not matter.
func labOf(t *testing.T, of setting) *fixture {
	t.Helper()
	e, err := model.EraNamed(cmp.Or(of.era, model.EraToday))
	if err != nil {
		t.Fatal(err)
	}
	spec := model.Default(model.Paper()).In(e).Serving("SQL04", "SQLSERVERAGENT", "W3SVC")
	if of.group {
		spec.AvailabilityGroups = []model.AvailabilityGroup{{Name: "AG1", Replicas: []string{"SQL04/MSSQLSERVER", "SQL02/MSSQLSERVER"}}}
	}
	s := serveSpec(t, spec, lab.ConfigOptions{Encrypt: string(config.Mandatory)}) // the default
	s.pass(time.Hour)
	return s
}

func unhurriedly(look) float64 { return unhurriedScrape }

// lookAll scrapes all targets in parallel.
func (f *fixture) lookAll(t *testing.T, list []look, timeout func(look) float64) map[look]answered {
	t.Helper()
	var mu sync.Mutex
	out := map[look]answered{}
	var wg sync.WaitGroup
	for _, l := range list {
		wg.Go(func() {
			all, _ := f.scrape(t, l.module, l.target, timeout(l))
			mu.Lock()
			defer mu.Unlock()
			out[l] = digest(l, all)
		})
	}
	wg.Wait()
	return out
}

// TestEveryFaultInEveryModule causes every fault of the lab and compares all changes in all modules with testdata/faults.yml.
func TestEveryFaultInEveryModule(t *testing.T) {
	if testing.Short() {
		t.Skip("it starts a lab for each fault")
	}
	ostest.NeedLinux(t, "a view of unacknowledged data")
	list := expectations(t)
	for _, f := range model.Faults() {
		if !slices.ContainsFunc(list, func(e expected) bool { return e.Fault == f.Name }) {
			t.Errorf("testdata/faults.yml has no entry for %s", f.Name)
		}
	}
	before := map[setting]map[look]answered{}
	for _, of := range []setting{{}, {era: model.Era2008R2}, {group: true}} {
		virtual.Test(t, func(t *testing.T) { before[of] = healthy(t, of) })
	}
	for _, e := range list {
		virtual.Run(t, e.name(), e.play(before[setting{e.Era, e.Group}]))
	}
}

// play causes the fault and compares the changes.
func (e expected) play(before map[look]answered) func(*testing.T) {
	return func(t *testing.T) {
		s := labOf(t, setting{e.Era, e.Group})
		s.lookAll(t, slices.DeleteFunc(looks(), func(l look) bool {
			// After a successful login, parallel logins with the same password no longer wait for each other.
			background := strings.HasSuffix(l.module, "_events") || strings.HasSuffix(l.module, "_performance")
			return l.module != "mssql_availability" && (!background || !e.Counts)
		}), unhurriedly)
		for i, name := range append([]string{e.Fault}, e.Then...) {
			r := model.Request{Fault: name, VM: "SQL04"}
			if i == 0 {
				r.Component = e.Component
			}
			in, err := s.lab.Inject(r)
			if err != nil {
				t.Fatal(err)
			}
			if i > 0 {
				s.lab.Heal(in.ID)
			}
		}
		s.pass(e.After)
		if wrong := e.compare(before, s.lookAll(t, e.looks(), e.timeout)); len(wrong) > 0 {
			t.Errorf("what changes is not what testdata/faults.yml says:\n%s", strings.Join(wrong, "\n"))
		}
	}
}

// lines returns the expected lines for a scrape. A failure in the first module of a prober also applies to the others.
func (e expected) lines(l look) []string {
	of := e.Changes
	if l.bystander {
		of = e.Bystander
	}
	first, _, _ := strings.Cut(l.module, "_")
	if first == "mssql" {
		first = "mssql_availability"
	}
	lines := of[l.module]
	if l.module == first || first == "wsfc" || slices.ContainsFunc(lines, isBlind) {
		return lines
	}
	for _, line := range of[first] {
		if _, reason, ok := strings.Cut(line, blindness); ok {
			lines = append(slices.Clone(lines), "sees"+blindness+reason)
		}
	}
	return lines
}

// blindness is the text for failed collectors, before the reason.
const blindness = " nothing: "

func isBlind(line string) bool { return strings.Contains(line, blindness) }

// timeout returns the scrape timeout in seconds, which is short if no response is expected. A host needs time to report that its provider
// hangs.
func (e expected) timeout(l look) float64 {
	if l.module == "wsfc" && slices.Contains(e.Also, "wsfc_view_failure_reason") {
		return 2
	}
	for _, line := range e.lines(l) {
		switch {
		case isBlind(line) && strings.HasSuffix(line, "_timeout"), strings.HasSuffix(line, " no_answer"):
			return 1
		case isBlind(line) && strings.HasSuffix(line, "_hung"):
			return 4
		}
	}
	return unhurriedScrape
}

// unhurriedScrape is a scrape timeout in seconds that is never reached if the target responds.
const unhurriedScrape = 30.

// compare lists missing and unexpected lines.
func (e expected) compare(before, now map[look]answered) []string {
	var wrong []string
	unused := slices.Clone(e.Also)
	for _, l := range e.looks() {
		well := before[l]
		if !e.Counts { // there is no earlier value to compare with
			well = maps.Clone(well)
			maps.DeleteFunc(well, func(key, value string) bool {
				if strings.HasPrefix(value, ofTwo) {
					delete(now[l], key)
					return true
				}
				return false
			})
		}
		seen := changes(well, now[l])
		for _, line := range e.lines(l) {
			if !slices.Contains(seen, line) {
				wrong = append(wrong, fmt.Sprintf("- %s of %s: %s", l.module, l.target, line))
			}
		}
		for _, line := range seen {
			family, _, _ := strings.Cut(line, " ")
			family, _, _ = strings.Cut(family, "{")
			if slices.Contains(e.lines(l), line) {
				continue
			}
			if slices.Contains(e.Also, family) {
				unused = slices.DeleteFunc(unused, func(s string) bool { return s == family })
				continue
			}
			wrong = append(wrong, fmt.Sprintf("+ %s of %s: %s", l.module, l.target, line))
		}
	}
	for _, family := range unused {
		wrong = append(wrong, "- also: "+family)
	}
	return wrong
}
