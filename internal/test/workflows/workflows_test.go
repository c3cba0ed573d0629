package workflows

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v3"
)

const root = "../../../"

func read(t *testing.T, name string) string {
	t.Helper()
	b, err := os.ReadFile(root + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// matches returns the first group of each match.
func matches(pattern, text string) (found []string) {
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		found = append(found, m[1])
	}
	return found
}

// stages returns what .ci/run runs for these arguments.
func stages(t *testing.T, arguments string) (all []string) {
	t.Helper()
	if arguments == "demo" {
		return []string{arguments}
	}
	part, names, _ := strings.Cut(arguments, " ")
	if names == "" {
		names = strings.Join(matches(`(?m)^`+part+`\) stages='(.+)'`, read(t, "internal/tools/verify")), "")
	}
	for name := range strings.FieldsSeq(names) {
		all = append(all, part+" "+name)
	}
	if all == nil {
		t.Fatalf("verify has no stages for %q", arguments)
	}
	return all
}

func TestTheParallelJobsRunEachStageOnce(t *testing.T) {
	t.Parallel()
	type step struct{ Run string }
	var workflow struct {
		Jobs map[string]struct {
			Strategy struct{ Matrix struct{ Stages []string } }
			Steps    []step
		}
	}
	if err := yaml.Unmarshal([]byte(read(t, ".github/workflows/ci.yml")), &workflow); err != nil {
		t.Fatal(err)
	}
	job := workflow.Jobs["stages"]
	if !slices.Contains(job.Steps, step{".ci/run ${{ matrix.stages }}"}) {
		t.Error("no step passes the stages to .ci/run")
	}
	var got, want []string
	for _, arguments := range job.Strategy.Matrix.Stages {
		got = append(got, stages(t, arguments)...)
	}
	for _, part := range append(matches(`(?m)^[^#"\n]*\bmake (?:test-)?([a-z]+)`, read(t, ".ci/run")), "proof") {
		want = append(want, stages(t, part)...)
	}
	slices.Sort(got)
	slices.Sort(want)
	if diff := cmp.Diff(want, got); diff != "" || want == nil {
		t.Errorf("stages (-.ci/run and the proof +ci.yml):\n%s", diff)
	}
}

func TestGitHubsFilesNameWhatExists(t *testing.T) {
	t.Parallel()
	goVersion := matches(`(?m)^go (\d+\.\d+)`, read(t, "go.mod"))[0]
	for _, name := range []string{
		"CONTRIBUTING.md", "SECURITY.md", "dependabot.yml", "ISSUE_TEMPLATE/windows-trial.yml",
		"workflows/ci.yml", "workflows/release.yml", "workflows/windows.yml",
	} {
		text := read(t, ".github/"+name)
		if err := yaml.Unmarshal([]byte(text), new(any)); err != nil && filepath.Ext(name) == ".yml" {
			t.Errorf("%s: %v", name, err)
		}
		for _, path := range matches(`((?:docs|internal|\.ci)/[\w./-]*\w)`, text) {
			if _, err := os.Stat(root + path); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
		for _, target := range matches(`run: make (\S+)`, text) {
			if !strings.Contains(read(t, "Makefile"), "\n"+target+":") {
				t.Errorf("%s: the Makefile has no target %s", name, target)
			}
		}
		for _, version := range matches(`(?:golang:|go-version: ")([\d.]+)`, text) {
			if version != goVersion {
				t.Errorf("%s has Go %s, and go.mod %s", name, version, goVersion)
			}
		}
	}
}
