package dependencies

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const licencesFile = "../../../THIRD-PARTY-LICENSES.txt"

const introduction = `Third-party software in Hypervigil

The programs contain Go's runtime and standard library, and code of the modules
named below. This file has their licences and notices. Each text follows the
names of the files that contain it. "go version -m PROGRAM" lists the modules of
one program with their versions. "make generate" writes this file.

These modules are under the Mozilla Public License 2.0, and Hypervigil uses them
unchanged. You get their source code from the address, or with the command:
`

var (
	legalName = regexp.MustCompile(`(?i)^(licen[sc]e|copying|copyright|notice|patents)([._-].*)?$`)
	mozilla   = regexp.MustCompile(`(?i)Mozilla Public License,? version 2\.0`)
	// permissive has a phrase of each of the licences Apache, MIT, BSD and ISC.
	permissive = regexp.MustCompile(`Apache License|Permission is hereby granted, free of charge|` +
		`Redistribution and use in source and binary forms|Permission to use, copy, modify, and(/or)? distribute`)
	majorVersion = regexp.MustCompile(`/v\d+$`)
)

func readText(t *testing.T, file string) string {
	t.Helper()
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return strings.Trim(strings.ReplaceAll(string(b), "\r\n", "\n"), "\n") + "\n"
}

func words(text string) string { return strings.Join(strings.Fields(text), " ") }

// legalTexts returns the licences and notices by MODULE/FILE. A module may contain code of others with a licence of its own, so each
// folder counts, from a linked package up to the module's root.
func legalTexts(t *testing.T, packages []listedPackage) map[string]string {
	t.Helper()
	folders := map[string]string{}
	for _, p := range packages {
		for name := p.ImportPath; strings.HasPrefix(name, p.Module.Path); name = path.Dir(name) {
			folders[name] = filepath.Join(p.Module.Dir, strings.TrimPrefix(name, p.Module.Path))
		}
	}
	texts := map[string]string{}
	for name, folder := range folders {
		files, err := os.ReadDir(folder)
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range files {
			if !f.IsDir() && legalName.MatchString(f.Name()) && path.Ext(f.Name()) != ".go" {
				texts[name+"/"+f.Name()] = readText(t, filepath.Join(folder, f.Name()))
			}
		}
	}
	// Some distributions remove these files from GOROOT. Go's own modules have the same.
	texts["go/LICENSE"] = texts["golang.org/x/sys/LICENSE"]
	texts["go/PATENTS"] = texts["golang.org/x/sys/PATENTS"]
	return texts
}

// sourceOffers says where the source code is, for each module whose licence demands that. An unknown licence fails the test.
func sourceOffers(t *testing.T, packages []listedPackage, texts map[string]string) string {
	t.Helper()
	versions := map[string]string{}
	for _, p := range packages {
		versions[p.Module.Path] = p.Module.Version
	}
	inFolder := map[string]string{}
	for name, text := range texts {
		inFolder[path.Dir(name)] += words(text)
	}
	var b strings.Builder
	for _, module := range slices.Sorted(maps.Keys(versions)) {
		switch {
		case mozilla.MatchString(inFolder[module]):
			fmt.Fprintf(&b, "\n  https://%s\n  go mod download -json %s@%s\n", majorVersion.ReplaceAllString(module, ""), module, versions[module])
		case !permissive.MatchString(inFolder[module]):
			t.Errorf("%s has none of the licences Apache, MIT, BSD, ISC and MPL-2.0; read its terms before you link it", module)
		}
	}
	return b.String()
}

// sections prints each text once, below the names of its files.
func sections(texts map[string]string) string {
	same := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(texts)) {
		key := words(texts[name])
		same[key] = append(same[key], name)
	}
	rule := strings.Repeat("=", 80)
	var b strings.Builder
	for _, names := range slices.SortedFunc(maps.Values(same), slices.Compare) {
		fmt.Fprintf(&b, "\n%s\n%s\n%s\n\n%s", rule, strings.Join(names, "\n"), rule, texts[names[0]])
	}
	return b.String()
}

func TestTheLicencesAreUpToDate(t *testing.T) { // not parallel: the next tests read what -update writes
	packages := slices.DeleteFunc(slices.Clone(linkedPackages(t)), func(p listedPackage) bool { return !p.thirdParty() })
	texts := legalTexts(t, packages)
	want := introduction + sourceOffers(t, packages, texts) + sections(texts)
	if *update {
		if err := os.WriteFile(licencesFile, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if readText(t, licencesFile) != want {
		t.Error("THIRD-PARTY-LICENSES.txt is out of date; run make generate, and read the difference")
	}
}

func TestEachListedModuleHasItsLicence(t *testing.T) {
	t.Parallel()
	licences := readText(t, licencesFile)
	for program := range linked(t) {
		for module := range strings.FieldsSeq(readText(t, "testdata/"+program+".txt")) {
			if !strings.Contains(licences, "\n"+module+"/LICENSE") && !strings.Contains(licences, "\n"+module+"/COPYING") {
				t.Errorf("%s links %s, whose licence is missing", program, module)
			}
		}
	}
	for what, want := range map[string]string{
		"a notice":                  "\ngithub.com/prometheus/prometheus/NOTICE\n",
		"a licence inside a module": "\ngithub.com/wneessen/go-mail/smtp/LICENSE\n",
		"a source under MPL-2.0":    " https://github.com/hashicorp/memberlist\n",
	} {
		if !strings.Contains(licences, want) {
			t.Errorf("%s is missing: %q", what, want)
		}
	}
}

func TestTheLicenceOfGoIsIncluded(t *testing.T) {
	t.Parallel()
	root, err := exec.CommandContext(t.Context(), "go", "env", "GOROOT").Output()
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"LICENSE", "PATENTS"} {
		text, err := os.ReadFile(filepath.Join(strings.TrimSpace(string(root)), name))
		if err != nil {
			t.Skip("this Go was installed without its licence: ", err)
		}
		_, below, _ := strings.Cut(readText(t, licencesFile), "\ngo/"+name+"\n")
		if !strings.Contains(words(below), words(string(text))) {
			t.Errorf("Go's %s is missing", name)
		}
	}
}
