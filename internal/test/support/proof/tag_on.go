//go:build proof

package proof

// Wanted reports whether the build tag proof is set.
const Wanted = true
