package docs

import (
	"regexp"
	"strings"
	"testing"
)

// TestNoPageAdvisesAWaiverInPassing: in a policy of mode act, these entries of rungs also accept a long rollback.
func TestNoPageAdvisesAWaiverInPassing(t *testing.T) {
	t.Parallel()
	entry := regexp.MustCompile(`(restart_service|_restart|reset_vm|move_shutdown|move_turn_off|white_paper): act`)
	lowerMode := regexp.MustCompile(`mode: (propose|observe)`)
	for _, page := range pages(t) {
		if strings.HasSuffix(page, "CHANGELOG.md") {
			continue
		}
		for paragraph := range strings.SplitSeq(read(t, page), "\n\n") {
			if entry.MatchString(paragraph) && !lowerMode.MatchString(paragraph) {
				t.Errorf("%s names %s without mode: propose", page, entry.FindString(paragraph))
			}
		}
	}
}
