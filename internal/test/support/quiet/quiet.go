// Package quiet marks the tests that measure time, and so need the processors for themselves. They need the build tag quiet.
package quiet

import "testing"

// Need skips the test without the build tag quiet. "make proof" runs such tests one package at a time, and without the race detector.
// It leaves out the long tests of their packages with -short, so a test that calls Need must not ask testing.Short.
func Need(t testing.TB) {
	t.Helper()
	if !wanted {
		t.Skip("it needs a quiet machine: use make proof STAGE=quiet, or -tags quiet")
	}
}
