package buildinfo

import (
	"os"
	"regexp"
	"runtime/debug"
	"testing"

	"github.com/prometheus/common/version"
)

// TestComplete is not parallel: the variables are global.
func TestComplete(t *testing.T) {
	const untagged = "v0.0.0-20261124120000-0123456789ab"
	for _, c := range []struct {
		name                          string
		linked                        string // by the Makefile
		module, sum, time             string
		want, wantRevision, wantBuilt string
	}{
		{"go install of a tag", "", "v0.1.0", "h1:x", "", Version(), "v0.1.0", "unknown"},
		{"go install of a commit", "", untagged, "h1:x", "", Version(), "0123456789ab", "unknown"},
		{"go build in a clone", "", untagged, "", "2026-11-24T12:00:00Z", Version(), "", "20261124-12:00:00"},
		{"go build without version control", "", "(devel)", "", "", Version(), "", "unknown"},
		{"no information", "", "", "", "", Version(), "", "unknown"},
		{"the Makefile's flags come first", "0.2.0", "v0.1.0", "", "", "0.2.0", "", "unknown"},
	} {
		t.Run(c.name, func(t *testing.T) {
			version.Version, version.Revision, version.Branch, version.BuildDate = c.linked, "", "", ""
			settings := []debug.BuildSetting{{Key: "vcs.time", Value: c.time}}
			complete(&debug.BuildInfo{Main: debug.Module{Version: c.module, Sum: c.sum}, Settings: settings})
			got := [...]string{version.Version, version.Revision, version.BuildDate, version.Branch}
			if want := [...]string{c.want, c.wantRevision, c.wantBuilt, "unknown"}; got != want {
				t.Errorf("version, revision, date and branch = %q, want %q", got, want)
			}
		})
	}
}

func TestTheVersionIsTheNewestOfTheChangelog(t *testing.T) {
	t.Parallel()
	changelog, err := os.ReadFile("../../../CHANGELOG.md")
	if err != nil {
		t.Fatal(err)
	}
	if newest := regexp.MustCompile(`(?m)^## \d\S*`).Find(changelog); string(newest) != "## "+Version() {
		t.Errorf("the newest release in CHANGELOG.md is %q, and VERSION has %s", newest, Version())
	}
}
