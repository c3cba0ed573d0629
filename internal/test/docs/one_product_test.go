package docs

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// administratorsPages lists README, the contents, the start pages, the guides and the reference.
func administratorsPages(t *testing.T) []string {
	t.Helper()
	return slices.DeleteFunc(pages(t), func(page string) bool {
		folder := filepath.Base(filepath.Dir(page))
		return filepath.Base(page) != "README.md" && !slices.Contains([]string{"start", "guides", "reference"}, folder)
	})
}

// withoutSections removes each section whose heading matches, with its subsections.
func withoutSections(t *testing.T, page string, title *regexp.Regexp) string {
	t.Helper()
	for _, found := range heading.FindAllStringSubmatch(page, -1) {
		line := "\n" + found[0] + "\n"
		if title.MatchString(found[1]) && strings.Contains(page, line) {
			page = strings.Replace(page, line+section(t, page, found[0]), "\n", 1)
		}
	}
	return page
}

// reportMatches reports each match in a page with the words around it. The targets of links do not count.
func reportMatches(t *testing.T, page, text, pattern, advice string) {
	t.Helper()
	text = words(link.ReplaceAllString(text, "]"))
	for _, at := range regexp.MustCompile(pattern).FindAllStringIndex(text, -1) {
		t.Errorf("%s: %q: %s", page, text[max(0, at[0]-30):min(len(text), at[1]+30)], advice)
	}
}

func TestTheManualDescribesOneProduct(t *testing.T) {
	t.Parallel()
	const (
		programs = `hypervigilctl|hypervigil-(exporter|receiver)|(prometheus|alertmanager)\.yml|:(9090|9093|9877|9879)\b|` +
			`generate (prometheus|alertmanager|rules|all)|receiver\.(prometheus|alertmanagers|webhook)|[Tt]he one program`
		parts   = ` (exporter|receivers?)([ ,']|\. )|\bscrape|(?i:promql)`
		reloads = `systemctl reload|paramchange|9878/-/reload`
		// The service of hypervigil runs as this user.
		user = "the user `hypervigil-receiver`"
	)
	ownGuides := []string{"prometheus.md", "prometheus-windows.md", "several-servers.md", "high-availability.md"}
	ownHeading := regexp.MustCompile(`^With the separate programs$`)
	for _, page := range administratorsPages(t) {
		text := read(t, page)
		reportMatches(t, page, text, `(?i)commands of other pages`, "correct those pages instead of translating them")
		if slices.Contains(ownGuides, filepath.Base(page)) {
			continue
		}
		if strings.HasPrefix(page, located("start")) {
			reportMatches(t, page, text, `Prometheus|Alertmanager|separate programs`, "a new user does not need this")
		}
		text = strings.ReplaceAll(withoutSections(t, text, ownHeading), user, "")
		reportMatches(t, page, text, programs+"|"+parts, `speak of Hypervigil, or move this below "With the separate programs"`)
		reportMatches(t, page, text, reloads, `advise "hypervigil reload"`)
	}
}

func TestOnlyTheStepsOfAnUpgradeNameEarlierStates(t *testing.T) {
	t.Parallel()
	const diary = `(?i)\b(earlier|older|previous) (release|version)|\bschema ?\d| 0\.\d+\.0\b[^.]|\bformerly\b|\bknown (failure|bug|issue)`
	upgrade := regexp.MustCompile(`^(Upgrade|Go back)`)
	for _, page := range administratorsPages(t) {
		reportMatches(t, page, withoutSections(t, read(t, page), upgrade), diary, "describe today's product")
	}
}
