package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// file is a file of an archive: where its bytes are, and whether it can be run.
type file struct {
	source     string
	executable bool
}

// copies are the examples that are also where earlier releases had them.
var copies = map[string]string{"docs/examples/hypervigil.yml": "hypervigil.example.yml", "docs/examples/scenario.yml": "scenarios/example.yml"}

// examplePaths are the examples from the source code that the manual links to, and where users find them. Everything else keeps its place.
var examplePaths = []string{
	"internal/setup/drill/expected.yml", "scenarios/expected.yml",
	"internal/setup/drill/scenarios", "scenarios",
}

// read returns the content of the file. The links of a page lead to the places in the archive.
func (f file) read() ([]byte, error) {
	b, err := os.ReadFile(f.source)
	if err == nil && filepath.Ext(f.source) == ".md" {
		b = []byte(strings.NewReplacer(examplePaths...).Replace(string(b)))
	}
	return b, err
}

// tracked lists the files of the repository that users get: the manual, the dashboards, the rules, the examples, the installer, and the
// folder linux beside this program.
func tracked(ctx context.Context) ([]string, error) {
	list := exec.CommandContext(ctx, "git", "ls-files", "-z", "--",
		":(glob)*.md", "LICENSE", "THIRD-PARTY-LICENSES.txt", "docs", "dashboards", "rules", "internal/tools/release")
	for n := 0; n < len(examplePaths); n += 2 {
		list.Args = append(list.Args, examplePaths[n])
	}
	out, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("list the repository's files: %w", err)
	}
	return strings.FieldsFunc(string(out), func(r rune) bool { return r == 0 }), nil
}

// contents maps each name in the archive of a platform to its file. programs is the folder with the built programs.
func contents(repository []string, programs, goos string) (map[string]file, error) {
	files := map[string]file{}
	for _, path := range repository {
		folder, inFolder := strings.CutPrefix(path, "internal/tools/release/"+goos+"/")
		switch {
		case inFolder:
			files[folder] = file{source: path}
		case path == "docs/windows/install.ps1": // it runs beside the programs
			if goos == "windows" {
				files["install.ps1"] = file{source: path}
			}
		case strings.HasPrefix(path, "internal/tools/release/"), slices.Contains([]string{".go", ".tmpl"}, filepath.Ext(path)):
		default:
			files[strings.NewReplacer(examplePaths...).Replace(path)] = file{source: path}
			if name, ok := copies[path]; ok {
				files[name] = file{source: path}
			}
		}
	}
	built, err := os.ReadDir(programs)
	if err != nil {
		return nil, err
	}
	for _, p := range built {
		files[p.Name()] = file{source: filepath.Join(programs, p.Name()), executable: true}
	}
	return files, nil
}
