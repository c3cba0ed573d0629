// Package yamlmerge edits a YAML file as an administrator does who sets some values in it.
package yamlmerge

import (
	"errors"
	"testing"

	"go.yaml.in/yaml/v3"
)

// Set returns the file with the values of lines, and without its comments. The entries of a list are found by their member "name".
func Set(t testing.TB, file, lines string) string {
	t.Helper()
	var old, changes map[string]any
	err := errors.Join(yaml.Unmarshal([]byte(file), &old), yaml.Unmarshal([]byte(lines), &changes))
	if err != nil {
		t.Fatalf("%v in\n%s", err, lines)
	}
	set(old, changes)
	text, err := yaml.Marshal(old)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func set(old, changes map[string]any) {
	for key, change := range changes {
		switch value := old[key].(type) {
		case map[string]any:
			set(value, change.(map[string]any))
		case []any:
			for _, entry := range change.([]any) {
				setNamed(value, entry.(map[string]any))
			}
		default:
			old[key] = change
		}
	}
}

func setNamed(list []any, changes map[string]any) {
	for _, item := range list {
		entry := item.(map[string]any)
		if entry["name"] == changes["name"] {
			set(entry, changes)
		}
	}
}
