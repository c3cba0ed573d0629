// Package buildinfo gives a program its version, however it was built. The file VERSION is the only source of that number. Call Complete
// first in main, for --version, the log and the metric build_info.
package buildinfo

import (
	"cmp"
	_ "embed"
	"regexp"
	"runtime/debug"
	"strings"
	"time"

	"github.com/prometheus/common/version"
)

//go:embed VERSION
var versionFile string

// Version returns the number of this release, such as 1.2.3.
func Version() string { return strings.TrimSpace(versionFile) }

// Complete sets the variables of prometheus/common/version that the linker's flags left empty.
func Complete() {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		info = &debug.BuildInfo{}
	}
	complete(info)
}

func complete(info *debug.BuildInfo) {
	version.Version = cmp.Or(version.Version, Version())
	version.Revision = cmp.Or(version.Revision, downloadedRevision(info.Main))
	version.Branch = cmp.Or(version.Branch, "unknown")
	version.BuildDate = cmp.Or(version.BuildDate, commitDate(info.Settings), "unknown")
}

// commitSuffix is the end of the version that Go gives to a commit without a tag.
var commitSuffix = regexp.MustCompile(`[0-9a-f]{12}$`)

// downloadedRevision returns the commit or tag that "go install PATH@VERSION" has fetched. It is empty for a build in a clone, where
// prometheus/common/version finds the commit itself.
func downloadedRevision(module debug.Module) string {
	if module.Sum == "" {
		return ""
	}
	return cmp.Or(commitSuffix.FindString(module.Version), module.Version)
}

// commitDate returns the time of the commit in the format of the Makefile.
func commitDate(settings []debug.BuildSetting) string {
	for _, s := range settings {
		if s.Key != "vcs.time" {
			continue
		}
		if t, err := time.Parse(time.RFC3339, s.Value); err == nil {
			return t.Format("20060102-15:04:05")
		}
	}
	return ""
}
