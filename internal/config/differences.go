package config

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
)

// Differences lists what a configuration changes of an old one, a field in each line. It shows numbers, switches and modes, but no text,
// because any text can contain a secret. Both must come from Load.
func (c *Config) Differences(old *Config) []string {
	lines := differences("", reflect.ValueOf(old), reflect.ValueOf(c))
	lines = append(lines, consoleDifferences(old, c)...)
	for _, file := range slices.Sorted(maps.Keys(c.files)) {
		before, known := old.files[file]
		if known && before != c.files[file] {
			lines = append(lines, file+": changed")
		}
	}
	if len(lines) == 0 && !c.Same(old) {
		return []string{"the order of entries, or what discovery has found: changed"}
	}
	return lines
}

func consoleDifferences(old, next *Config) (lines []string) {
	var before, after Console
	if old.console != nil {
		before = *old.console
	}
	if next.console != nil {
		after = *next.console
	}
	switch address := next.ConsoleURL(""); address {
	case old.ConsoleURL(""):
		return differences("console", reflect.ValueOf(before), reflect.ValueOf(after))
	case "":
		lines = []string{"console: closed to other machines"}
	default:
		lines = []string{"console: shared at " + address}
	}
	return append(lines, differences("console.people", reflect.ValueOf(before.People), reflect.ValueOf(after.People))...)
}

// differences compares two values of a field. A value that is not valid stands for a missing field.
func differences(path string, old, next reflect.Value) (lines []string) {
	old = reflect.Indirect(old)
	next = reflect.Indirect(next)
	switch {
	case !old.IsValid() && !next.IsValid():
		return nil
	case !old.IsValid():
		return []string{path + ": added"}
	case !next.IsValid():
		return []string{path + ": removed"}
	case reflect.DeepEqual(old.Interface(), next.Interface()):
		return nil
	case isShowable(old):
		return []string{fmt.Sprintf("%s: %v (was %v)", path, next, old)}
	}
	before := membersOf(old)
	after := membersOf(next)
	all := maps.Clone(before)
	maps.Copy(all, after)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		lines = append(lines, differences(strings.TrimPrefix(path+name, "."), before[name], after[name])...)
	}
	if len(lines) == 0 && path != "" {
		return []string{path + ": changed"}
	}
	return lines
}

func isShowable(v reflect.Value) bool {
	isNumber := v.CanInt() || v.CanUint() || v.CanFloat()
	return isNumber || v.Kind() == reflect.Bool || v.Type() == reflect.TypeFor[Mode]()
}

// membersOf returns the parts of a value, by what they add to its path. The entries of a list count only if they have names.
func membersOf(v reflect.Value) map[string]reflect.Value {
	members := map[string]reflect.Value{}
	switch v.Kind() {
	case reflect.Struct:
		for field, value := range v.Fields() {
			name := yamlName(field)
			if name != "" && name != "-" {
				members["."+name] = value
			}
		}
	case reflect.Map:
		for key, value := range v.Seq2() {
			members[fmt.Sprintf(".%v", key)] = value
		}
	case reflect.Slice:
		for _, entry := range v.Seq2() {
			fields := membersOf(reflect.Indirect(entry))
			for _, key := range []string{".name", ".instance"} {
				if name, ok := fields[key]; ok {
					members[fmt.Sprintf("[%v]", name)] = entry
				}
			}
		}
	}
	return members
}
