package docs

import (
	"flag"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hypervigil/hypervigil/internal/setup/discover"
	"github.com/hypervigil/hypervigil/internal/test/support/rulestest"
	"github.com/hypervigil/hypervigil/rules"
)

var update = flag.Bool("update", false, "rewrite what is generated")

// root is the repository's.
const root = "../../.."

// manual is the folder of the pages.
const manual = root + "/docs"

// located returns the path of a page. A path that begins with root is complete already.
func located(page string) string {
	if strings.HasPrefix(filepath.ToSlash(page), root) {
		return page
	}
	return filepath.Join(manual, page)
}

func read(t *testing.T, path string) string {
	t.Helper()
	b, err := os.ReadFile(located(path))
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// pages lists the manual's pages and the files of the root that are written for a reader, by path from here.
func pages(t *testing.T) []string {
	t.Helper()
	var all []string
	for _, name := range []string{"README.md", "CHANGELOG.md", "BENCHMARKS.md"} {
		all = append(all, filepath.Join(root, name))
	}
	err := filepath.WalkDir(manual, func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() && filepath.Ext(path) == ".md" {
			all = append(all, path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// block is a fenced block of a page.
type block struct{ language, text string }

var (
	fence = regexp.MustCompile("(?ms)^ *```([a-z]*)\n(.*?)^ *```$")
	// code is inline code.
	code = regexp.MustCompile("`([^`\n]+)`")
)

func blocks(page string) []block {
	var all []block
	for _, m := range fence.FindAllStringSubmatch(page, -1) {
		all = append(all, block{m[1], m[2]})
	}
	return all
}

// prose is a page without its blocks.
func prose(page string) string { return fence.ReplaceAllString(page, "") }

// section returns the text below a heading, to the next heading of its level or above.
func section(t *testing.T, page, heading string) string {
	t.Helper()
	level := heading[:strings.Index(heading, " ")]
	_, rest, ok := strings.Cut(page, "\n"+heading+"\n")
	if !ok {
		t.Fatalf("there is no heading %q", heading)
	}
	lines := strings.Split(rest, "\n")
	end := slices.IndexFunc(lines, func(l string) bool {
		hashes, _, ok := strings.Cut(l, " ")
		return ok && hashes != "" && strings.Trim(hashes, "#") == "" && len(hashes) <= len(level)
	})
	if end >= 0 {
		lines = lines[:end]
	}
	return strings.Join(lines, "\n")
}

// rows returns the cells of the tables in a text, without their heads.
func rows(text string) [][]string {
	var all [][]string
	for _, l := range strings.Split(text, "\n") {
		l = strings.TrimSpace(l)
		if !strings.HasPrefix(l, "|") {
			continue
		}
		if strings.Trim(l, "|- ") == "" {
			all = all[:max(0, len(all)-1)] // what stood above was the head
			continue
		}
		cells := strings.Split(strings.Trim(l, "|"), "|")
		for i := range cells {
			cells[i] = strings.TrimSpace(cells[i])
		}
		all = append(all, cells)
	}
	return all
}

// words joins a text that is broken into lines.
func words(text string) string { return strings.Join(strings.Fields(text), " ") }

var (
	link    = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading = regexp.MustCompile(`(?m)^#+ (.+)$`)
	dropped = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
)

// anchor is what GitHub makes of a heading.
func anchor(heading string) string {
	return strings.ReplaceAll(dropped.ReplaceAllString(strings.ToLower(heading), ""), " ", "-")
}

func TestEveryLinkLeadsSomewhere(t *testing.T) {
	t.Parallel()
	for _, p := range pages(t) {
		for _, m := range link.FindAllStringSubmatch(prose(read(t, p)), -1) {
			target := m[1]
			if strings.Contains(target, "://") {
				continue
			}
			file, at, _ := strings.Cut(target, "#")
			path := p
			if file != "" {
				path = filepath.Join(filepath.Dir(p), file)
			}
			if _, err := os.Stat(path); err != nil {
				t.Errorf("%s: %s leads nowhere: %v", p, target, err)
				continue
			}
			if at == "" {
				continue
			}
			found := false
			for _, h := range heading.FindAllStringSubmatch(prose(read(t, path)), -1) {
				found = found || anchor(h[1]) == at
			}
			if !found {
				t.Errorf("%s: %s: there is no such heading", p, target)
			}
		}
	}
}

func standardRules(t *testing.T) []byte {
	t.Helper()
	b, err := rules.Generate(rules.Standard)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// TestEveryQueryNamesWhatIsExported checks the blocks that are marked as PromQL.
func TestEveryQueryNamesWhatIsExported(t *testing.T) {
	t.Parallel()
	known := rulestest.Load(t, root)
	recorded := rulestest.Recordings(t, standardRules(t))
	n := 0
	for _, p := range pages(t) {
		for _, b := range blocks(read(t, p)) {
			if b.language != "promql" {
				continue
			}
			n++
			for _, wrong := range known.Check(b.text, recorded) {
				t.Errorf("%s: %s: %s", p, words(b.text), wrong)
			}
		}
	}
	if n == 0 {
		t.Error("no page has a query")
	}
}

var flagged = regexp.MustCompile(`--[a-z][a-z.-]*`)

// TestFirstCredentials reads the examples of credentials.yml as "hypervigil discover" does.
func TestFirstCredentials(t *testing.T) {
	t.Parallel()
	for page, want := range map[string]int{"start/linux.md": 1, "start/windows.md": 1, "guides/accounts.md": 2} {
		all := blocks(read(t, page))
		n := slices.IndexFunc(all, func(b block) bool { return b.language == "yaml" })
		if n < 0 {
			t.Fatalf("%s has no example", page)
		}
		file := filepath.Join(t.TempDir(), "credentials.yml")
		if err := os.WriteFile(file, []byte(all[n].text), 0o600); err != nil {
			t.Fatal(err)
		}
		if c, err := discover.ReadCredentials(file); err != nil || len(c.Accounts()) != want {
			t.Errorf("%s: %v, want %d accounts in\n%s", page, err, want, all[n].text)
		}
	}
}
