// Package proof marks the tests that only "make proof" runs. They need the build tag proof.
package proof

import "testing"

// Need skips the test without the build tag proof.
func Need(t testing.TB) {
	t.Helper()
	if !Wanted {
		t.Skip("it runs in make proof, or with -tags proof")
	}
}
