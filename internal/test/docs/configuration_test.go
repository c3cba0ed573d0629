package docs

import (
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v3"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/test/support/ostest"
)

// least is a file with nothing in it that could be left out, besides what makes a list or a map have an entry.
const least = `
credentials:
  NAME: {username: account, password_file: /secret}
clusters:
  - name: hv-cl1
    reader: NAME
    nodes:
      - {name: HV1, addresses: [hv1.corp.example]}
    virtual_machines:
      - name: SQL01
        guest: {address: sql01.corp.example}
        sql_servers:
          - {instance: MSSQLSERVER, address: "sql01.corp.example:1433", credential: NAME}
        services: [{name: SQLSERVERAGENT}]
exporter:
  modules:
    NAME: {prober: mssql}
receiver:
  ledger: {etcd: {endpoints: ["https://etcd1.corp.example:2379"]}}
  webhook: {token_file: /secret}
  alertmanagers: ["http://127.0.0.1:9093"]
  approvers: [{name: ada, token_file: /other}]
  change_windows: [{name: patch night, time_intervals: [{weekdays: [tuesday]}]}]
  maintenance_windows: [{name: updates, cluster: hv-cl1, day: Sunday, start: "22:00", end: "04:00", location: UTC}]
  policies:
    NAME: {}
`

// field is one field of hypervigil.yml as the code knows it.
type field struct {
	path  string // as reference/configuration.md writes it
	value reflect.Value
	given bool // in least
}

// walk lists the fields below v, whose type decides what there is, and whose value is what least leads to. given is
// the part of least that is about v.
func walk(path string, v reflect.Value, given any) []field {
	if v.Kind() == reflect.Pointer {
		if v.IsNil() {
			v = reflect.New(v.Type().Elem())
		}
		v = v.Elem()
	}
	join := func(name string) string {
		if path == "" {
			return name
		}
		return path + "." + name
	}
	switch {
	case v.Kind() == reflect.Struct:
		var all []field
		m, _ := given.(map[string]any)
		for i := range v.NumField() {
			if tag := v.Type().Field(i).Tag.Get("yaml"); tag != "" && tag != "-" {
				all = append(all, walk(join(tag), v.Field(i), m[tag])...)
			}
		}
		if len(all) > 0 { // otherwise the type decodes itself
			return all
		}
	case v.Kind() == reflect.Map && v.Type().Elem().Kind() == reflect.Pointer:
		m, _ := given.(map[string]any)
		return walk(join("NAME"), v.MapIndex(reflect.ValueOf("NAME")), m["NAME"])
	case v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Pointer:
		l, _ := given.([]any)
		return walk(path+"[]", v.Index(0), l[0])
	}
	return []field{{path, v, given != nil}}
}

func fields(t *testing.T) []field {
	t.Helper()
	c, err := config.Parse("hypervigil.yml", []byte(least))
	if err != nil {
		t.Fatal(err)
	}
	all := walk("", reflect.ValueOf(c), tree(t))
	for n := range all {
		if all[n].path == "clusters[].virtual_machines[].guest.address" { // only the service needs it
			all[n].value, all[n].given = reflect.ValueOf(""), false
		}
	}
	return all
}

func tree(t *testing.T) any {
	t.Helper()
	var given any
	if err := yaml.Unmarshal([]byte(least), &given); err != nil {
		t.Fatal(err)
	}
	return given
}

// TestEveryFieldIsDescribed compares the reference with the types that hypervigil.yml is decoded into.
func TestEveryFieldIsDescribed(t *testing.T) {
	t.Parallel()
	ostest.NeedLinux(t, "the default paths that the reference lists")
	described := map[string][]string{}
	page := read(t, "reference/configuration.md")
	for _, r := range rows(page) {
		if name := strings.Trim(r[0], "`"); strings.ContainsAny(name, ".[") || name == "cluster_files" || name == "standalone" || name == "found_path" {
			if described[name] != nil {
				t.Errorf("reference/configuration.md describes %s twice", name)
			}
			described[name] = r[1:]
		}
	}
	for _, f := range fields(t) {
		d := described[f.path]
		if d == nil {
			t.Errorf("reference/configuration.md does not describe %s", f.path)
			continue
		}
		delete(described, f.path)
		if f.path == "receiver.policies.NAME.ladders" {
			continue // a table of its own
		}
		if got, want := d[0], f.standard(); !want(got) {
			t.Errorf("reference/configuration.md says that the default of %s is %s; the code has %v (in the least file: %t)", f.path, got, f.value, f.given)
		}
		if d[0] == "none" && namesDefault.MatchString(d[1]) {
			t.Errorf("reference/configuration.md says that %s has no default, and names one in its description", f.path)
		}
		words := allowed(f.value.Type())
		if f.path == "receiver.policies.NAME.at_most" { // it has the type of rungs, with other keys
			words = config.FaultClasses()
		}
		for _, word := range words {
			if !strings.Contains(d[1], "`"+word+"`") {
				t.Errorf("reference/configuration.md does not say that %s may be %s", f.path, word)
			}
		}
	}
	for path := range described {
		t.Errorf("reference/configuration.md describes %s, which does not exist", path)
	}
}

// namesDefault finds a default in the description of a field.
var namesDefault = regexp.MustCompile("(?i)default:|by default|default `|if it differs|does not start without")

// standard returns the test of the default that the page names.
func (f field) standard() func(string) bool {
	switch v := f.value.Interface().(type) {
	case time.Duration:
		return func(s string) bool {
			d, err := time.ParseDuration(strings.Trim(s, "`"))
			return err == nil && d == v
		}
	default:
		want := "none"
		switch {
		case f.given:
			want = "required"
		case !f.value.IsZero() && f.value.Kind() != reflect.Map:
			want = fmt.Sprintf("`%v`", v)
		}
		if want == "none" { // a switch, or what follows from other fields, which the page says in words
			return func(s string) bool {
				if f.value.Kind() == reflect.Bool {
					return s == "`false`" || s == "`true`" && strings.HasSuffix(f.path, ".verify") || f.path == "receiver.action_alerts"
				}
				return s != "required" && !strings.Contains(s, "`")
			}
		}
		return func(s string) bool { return s == want }
	}
}

// allowed lists the values of a field's type, where it has a list.
func allowed(t reflect.Type) []string {
	strs := func(list any) []string {
		var all []string
		for i := range reflect.ValueOf(list).Len() {
			all = append(all, reflect.ValueOf(list).Index(i).String())
		}
		return all
	}
	switch t {
	case reflect.TypeFor[config.Scheme]():
		return strs(config.Schemes())
	case reflect.TypeFor[config.Encryption]():
		return strs(config.Encryptions())
	case reflect.TypeFor[config.Prober]():
		return strs(config.Probers())
	case reflect.TypeFor[config.Mode]():
		return strs(config.Modes())
	case reflect.TypeFor[map[string]config.Mode]():
		return config.Rungs()
	}
	return nil
}

// TestWhatIsRequiredIsRequired takes each field out of the least file.
func TestWhatIsRequiredIsRequired(t *testing.T) {
	t.Parallel()
	for _, f := range fields(t) {
		if !f.given {
			continue
		}
		given := tree(t)
		parts := strings.Split(strings.ReplaceAll(f.path, "[]", ".[]"), ".")
		at := given
		for _, p := range parts[:len(parts)-1] {
			if p == "[]" {
				at = at.([]any)[0]
			} else {
				at = at.(map[string]any)[p]
			}
		}
		delete(at.(map[string]any), parts[len(parts)-1])
		text, err := yaml.Marshal(given)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := config.Parse("hypervigil.yml", text); err == nil {
			t.Errorf("%s is said to be required; a file without it is taken", f.path)
		}
	}
}

var backticked = regexp.MustCompile("`([a-z_]+)`")

func inBackticks(s string) []string {
	var all []string
	for _, m := range backticked.FindAllStringSubmatch(s, -1) {
		all = append(all, m[1])
	}
	return all
}

// TestTheListsOfTheConfigurationAreThoseOfTheCode is not parallel, because the other tests read the page that it writes.
func TestTheListsOfTheConfigurationAreThoseOfTheCode(t *testing.T) { // see above
	named := func(names []string) string {
		if len(names) == 0 {
			return ""
		}
		return "`" + strings.Join(names, "`, `") + "`"
	}
	var b strings.Builder
	b.WriteString("| prober | modules |\n|---|---|\n")
	modules := config.DefaultModules()
	for _, p := range config.Probers() {
		names := slices.DeleteFunc(slices.Sorted(maps.Keys(modules)), func(name string) bool { return modules[name].Prober != p })
		fmt.Fprintf(&b, "| `%s` | %s |\n", p, named(names))
	}
	compareGenerated(t, "reference/configuration.md", "modules", b.String())

	b.Reset()
	b.WriteString("| fault class | default | allowed rungs |\n|---|---|---|\n")
	policy := config.DefaultPolicy()
	for _, class := range config.FaultClasses() {
		var first, later []string
		for _, r := range config.KnownRungs() {
			switch {
			case slices.Contains(r.After, class):
				later = append(later, r.Name)
			case slices.Contains(r.Faults, class):
				first = append(first, r.Name)
			}
		}
		allowed := named(first)
		if len(later) > 0 {
			allowed += "; not first: " + named(later)
		}
		if len(policy.Ladder(class)) < len(policy.Ladders[class]) {
			allowed += "; only used with `internal_level`"
		}
		b.WriteString(strings.ReplaceAll(fmt.Sprintf("| `%s` | %s | %s |\n", class, named(policy.Ladders[class]), allowed), "  ", " "))
	}
	compareGenerated(t, "reference/configuration.md", "ladders", b.String())
}

// TestTheLaddersAreThoseOfTheCode asks the decoder about each rung for each fault class.
func TestTheLaddersAreThoseOfTheCode(t *testing.T) {
	t.Parallel()
	var classes []string
	defaults := map[string][]string{}
	for _, r := range rows(section(t, read(t, "reference/configuration.md"), "### Ladders")) {
		class := strings.Trim(r[0], "`")
		classes = append(classes, class)
		if d := inBackticks(r[1]); d != nil {
			defaults[class] = d
		}
		for _, rung := range config.Rungs() {
			file := strings.Replace(least, "NAME: {}", fmt.Sprintf("NAME: {ladders: {%s: [%s]}}", class, rung), 1)
			_, err := config.Parse("hypervigil.yml", []byte(file))
			if known, _ := config.RungNamed(rung); slices.Contains(known.After, class) {
				file = strings.Replace(least, "NAME: {}", fmt.Sprintf("NAME: {ladders: {%s: [reset_vm, %s]}}", class, rung), 1)
				if err == nil {
					t.Errorf("the decoder takes %s as the first rung for %s", rung, class)
				}
				_, err = config.Parse("hypervigil.yml", []byte(file))
			}
			if reported := slices.Contains(inBackticks(r[2]), rung); reported != (err == nil) {
				t.Errorf("reference/configuration.md allows %s for %s: %t; the decoder says: %v", rung, class, reported, err)
			}
		}
	}
	if diff := cmp.Diff(config.FaultClasses(), classes); diff != "" {
		t.Errorf("fault classes of reference/configuration.md (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff(config.DefaultPolicy().Ladders, defaults); diff != "" {
		t.Errorf("default ladders of reference/configuration.md (-want +got):\n%s", diff)
	}
}
