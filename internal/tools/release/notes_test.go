package main

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestNotes(t *testing.T) {
	t.Parallel()
	const changelog = "# Changelog\n\n## Unreleased\n\n* next\n\n## 0.2.0 / 2027-01-05\n\n* see [copies](docs/copies.md#a)\n\n## 0.1.0\n\n* old\n"
	const want = "# Hypervigil 0.2.0\n\n| system | file |\n|---|---|\n" +
		"| Debian, Ubuntu | `a.deb` |\n| Windows | `a.zip` |\n\n`SHA256SUMS` has the checksums. Continue with [the manual]" +
		"(https://github.com/hypervigil/hypervigil/blob/v0.2.0/docs/README.md).\n\n## Changes\n\n" +
		"* see [copies](https://github.com/hypervigil/hypervigil/blob/v0.2.0/docs/copies.md#a)\n"
	if diff := cmp.Diff(want, notes("0.2.0", []string{"a.zip", "a.deb", "a.cdx.json"}, changelog)); diff != "" {
		t.Errorf("notes (-want +got):\n%s", diff)
	}
	if got := newest("0.3.0-1-gabc", changelog); got != "## Changes\n\n* next" {
		t.Errorf("before the next release: %q", got)
	}
}
