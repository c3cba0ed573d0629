package overview_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// TestNoHintAsksForAnImpossibleApproval takes the hints from the source of the safety checks, so that it knows a new one.
func TestNoHintAsksForAnImpossibleApproval(t *testing.T) {
	t.Parallel()
	paths, err := filepath.Glob("../../recovery/guard/*.go")
	if err != nil {
		t.Fatal(err)
	}
	asks := regexp.MustCompile(`"([^"\n]*\bapprove [^"\n]*)"`)
	observed := &incident.Incident{}
	observed.Verdicts = []guard.Verdict{{Guard: "G22", Outcome: guard.Refuse, Reason: "mode_observe"}}
	hints := 0
	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") || strings.HasSuffix(path, "g23_approval.go") { // G23 knows the mode itself
			continue
		}
		source, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range asks.FindAllStringSubmatch(string(source), -1) {
			hints++
			v := guard.Verdict{Guard: "G35", Outcome: guard.Propose, Unblock: match[1]}
			if got := overview.Hint(observed, v).Text; got == "" || strings.Contains(strings.ToLower(got), "approve") {
				t.Errorf("%s: in the mode observe, %q becomes %q", path, v.Unblock, got)
			}
			if got := overview.Hint(&incident.Incident{}, v).Text; !strings.EqualFold(got, v.Unblock) {
				t.Errorf("%s: although an approval is possible, %q becomes %q", path, v.Unblock, got)
			}
		}
	}
	if hints == 0 {
		t.Error("found no hint that asks for an approval")
	}
}
