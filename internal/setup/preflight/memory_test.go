package preflight_test

import (
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/go-kit/log"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/setup/preflight"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// TestARejectedPasswordIsSentOnce: however often preflight runs, until the password changes.
func TestARejectedPasswordIsSentOnce(t *testing.T) {
	if testing.Short() {
		t.Skip("it runs preflight many times")
	}
	virtual.Test(t, func(t *testing.T) {
		var sent atomic.Int64
		s := start(t, model.Spec{})
		s.Alter(lab.Alteration{Rejected: func(string, string) { sent.Add(1) }})
		memory := filepath.Join(t.TempDir(), "cache", "memory")
		wrong := secret(t, "sql-monitor")
		run := func(change func(*config.Config)) preflight.Report {
			cfg, err := config.Load(s.path)
			if err != nil {
				t.Fatal(err)
			}
			change(cfg)
			r, err := preflight.Run(t.Context(), preflight.Options{Config: cfg, Logger: log.NewNopLogger(), Memory: memory})
			if err != nil {
				t.Fatal(err)
			}
			return r
		}
		for n := range 3 {
			got := texts(run(wrong).Findings)
			if len(got) != 1 || !has(got[0], "SQL Server rejects the login hypervigil or its password. | hv-lab/SQL01/MSSQLSERVER") {
				t.Errorf("run %d: %s", n, strings.Join(got, "\n"))
			}
		}
		if instances := int64(5); sent.Load() != instances {
			t.Errorf("the password was sent %d times, want once to each of the %d instances", sent.Load(), instances)
		}
		if b, err := os.ReadFile(memory); err != nil || strings.Contains(string(b), "wrong") {
			t.Errorf("memory = %s, %v, want no password", b, err)
		}
		if r := run(func(*config.Config) {}); len(r.Findings) > 0 {
			t.Errorf("with the right password: %s", strings.Join(texts(r.Findings), "\n"))
		}
	})
}
