package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// notes writes the page of the release: what to download for which system, and what is new.
func (r *release) notes() error {
	changes, err := os.ReadFile("CHANGELOG.md")
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(r.out, "release-notes.md"), []byte(notes(r.version, r.files, string(changes))), 0o644)
}

// relative finds the links of a page to other pages.
var relative = regexp.MustCompile(`\]\(([^):]+)\)`)

func notes(version string, files []string, changelog string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "# Hypervigil %s\n\n| system | file |\n|---|---|\n", version)
	for _, kind := range []struct{ system, suffix string }{
		{"Debian, Ubuntu", ".deb"}, {"Red Hat, SUSE", ".rpm"}, {"Windows", ".zip"}, {"other Linux, containers", ".tar.gz"},
	} {
		for _, name := range files {
			if strings.HasSuffix(name, kind.suffix) {
				fmt.Fprintf(&b, "| %s | `%s` |\n", kind.system, name)
			}
		}
	}
	const pages = "https://github.com/hypervigil/hypervigil/blob/"
	tag := "v" + version
	fmt.Fprintf(&b, "\n`SHA256SUMS` has the checksums. Continue with [the manual](%s%s/docs/README.md).\n\n%s\n", pages, tag,
		relative.ReplaceAllString(newest(version, changelog), "]("+pages+tag+"/$1)"))
	return b.String()
}

// newest returns the section of a version in the changelog, or the first one if it has none yet.
func newest(version, changelog string) string {
	sections := strings.Split(changelog, "\n## ")
	if len(sections) < 2 {
		return ""
	}
	section := sections[1]
	for _, s := range sections[1:] {
		if heading, _, _ := strings.Cut(s, "\n"); strings.Contains(" "+heading+" ", " "+version+" ") {
			section = s
		}
	}
	_, text, _ := strings.Cut(section, "\n")
	return "## Changes\n\n" + strings.TrimSpace(text)
}
