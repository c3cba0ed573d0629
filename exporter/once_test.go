package exporter_test

import (
	"slices"
	"testing"

	"github.com/hypervigil/hypervigil/exporter"
	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// TestOnce reads a lab as another program would: with a file, and without a listener.
func TestOnce(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		s := serveSpec(t, withServices(), lab.ConfigOptions{})
		var done, of int
		samples, err := s.Once(t.Context(), func(n, all int) { done, of = n, all })
		if err != nil || done == 0 || done != of {
			t.Fatalf("Once() = %v after %d of %d targets, want all of them", err, done, of)
		}
		for metric, job := range map[string]string{"mssql_up": "mssql_availability", "mssql_memory_dumps": "mssql_databases", "probe_success": "hyperv"} {
			if !slices.ContainsFunc(samples, func(s exporter.Sample) bool { return s.Name == metric && s.Labels["job"] == job }) {
				t.Errorf("there is no %s of the job %s", metric, job)
			}
		}
	})
}
