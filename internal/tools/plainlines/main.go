// Plainlines reports lines of Go that hold more than one thought, or are too long. It leaves out tests.
//
//	plainlines [-known FILE [-update]] FOLDER...
//
// FILE says how many such lines each older file may keep. Plainlines fails if a file has more, or fewer. -update lowers the numbers, and
// never raises one.
package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

func main() {
	known := flag.String("known", "", "file with the number of findings that each older file may keep")
	update := flag.Bool("update", false, "lower those numbers to what is left")
	flag.Parse()
	if err := run(os.Stdout, flag.Args(), *known, *update); err != nil {
		fmt.Fprintln(os.Stderr, "plainlines:", err)
		os.Exit(1)
	}
}

func run(out io.Writer, folders []string, knownFile string, update bool) error {
	found, err := findAll(folders)
	if err != nil {
		return err
	}
	known, err := readKnown(knownFile)
	if err != nil {
		return err
	}
	if reportNew(out, found, known) {
		return errors.New("some lines are hard to read")
	}
	left := map[string]int{}
	for path, list := range found {
		left[path] = len(list)
	}
	switch {
	case maps.Equal(left, known):
		return nil
	case update:
		return writeKnown(knownFile, left)
	}
	return fmt.Errorf("%s allows more than is left: run make generate", knownFile)
}

// findAll lists the findings by file.
func findAll(folders []string) (map[string][]finding, error) {
	found := map[string][]finding{}
	visit := func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && slices.Contains([]string{"build", "testdata", ".git"}, d.Name()):
			return fs.SkipDir
		case !strings.HasSuffix(path, ".go"), strings.HasSuffix(path, "_test.go"):
			return nil
		}
		source, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		list, err := find(path, source)
		if len(list) > 0 {
			found[filepath.ToSlash(path)] = list
		}
		return err
	}
	for _, folder := range folders {
		if err := filepath.WalkDir(folder, visit); err != nil {
			return nil, err
		}
	}
	return found, nil
}

// reportNew prints the findings of each file that has more than it may keep, and reports whether there is one.
func reportNew(out io.Writer, found map[string][]finding, known map[string]int) bool {
	reported := false
	for _, path := range slices.Sorted(maps.Keys(found)) {
		if len(found[path]) <= known[path] {
			continue
		}
		reported = true
		for _, f := range found[path] {
			fmt.Fprintf(out, "%s:%d: %s\n", path, f.line, advice[f.kind])
		}
	}
	return reported
}

// readKnown reads lines of the form "NUMBER PATH".
func readKnown(name string) (map[string]int, error) {
	known := map[string]int{}
	if name == "" {
		return known, nil
	}
	text, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	for line := range strings.Lines(string(text)) {
		var path string
		var number int
		if _, err := fmt.Sscan(line, &number, &path); err != nil {
			return nil, fmt.Errorf("read %s: line %q is not a number and a path", name, strings.TrimSpace(line))
		}
		known[path] = number
	}
	return known, nil
}

func writeKnown(name string, known map[string]int) error {
	var text strings.Builder
	for _, path := range slices.Sorted(maps.Keys(known)) {
		fmt.Fprintln(&text, known[path], path)
	}
	return os.WriteFile(name, []byte(text.String()), 0o644)
}
