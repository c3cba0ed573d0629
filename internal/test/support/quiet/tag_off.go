//go:build !quiet

package quiet

// wanted reports whether the build tag quiet is set.
const wanted = false
