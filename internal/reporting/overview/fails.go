package overview

import (
	"slices"
	"strings"

	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
)

// OftenFirst sorts the more frequent fault first.
func OftenFirst(a, b evidence.Fault) int {
	location := func(f evidence.Fault) int {
		return slices.IndexFunc(guard.Classes(), func(c guard.FaultClass) bool { return c.Fault == f })
	}
	return location(a) - location(b)
}

// Fails says what happens in a fault.
func Fails(f evidence.Fault, instance string) string {
	server := "SQL Server"
	if instance != evidence.NoInstance {
		server = instance
	}
	c, _ := guard.ClassOf(f)
	if c.Fails == "" {
		return "fault " + string(f)
	}
	return strings.Replace(c.Fails, "%s", server, 1)
}
