package receiver

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
)

func TestAReloadNamesTheFilesToGenerateAgain(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		edit func(*config.Config)
		want string
	}{
		{func(c *config.Config) { c.Receiver.HoldOff = time.Hour }, ""},
		{func(c *config.Config) { c.Exporter.Modules = map[string]*config.Module{"new": {}} }, "Prometheus"},
		{func(c *config.Config) { c.Notify.People = config.Channels{"email_configs": nil} }, "Alertmanager"},
		{func(c *config.Config) { c.Standalone, c.Exporter.TimeoutOffset = true, time.Second }, ""},
	} {
		var old, next config.Config
		tt.edit(&next)
		notes := generatedFileNotes(&old, &next)
		if program, _, _ := strings.Cut(strings.Join(notes, " "), " "); program != tt.want {
			t.Errorf("notes %q, want one about %q", notes, tt.want)
		}
	}
}

func TestAReloadRepeatsOldWarningsIfAModeChanges(t *testing.T) {
	t.Parallel()
	withoutControls := func() *config.Config {
		cfg, err := config.Load("../docs/examples/first.yml")
		if err != nil {
			t.Fatal(err)
		}
		cfg.Receiver.Controls = nil
		cfg.Receiver.Policies["other"] = &config.Policy{Mode: config.Propose}
		return cfg
	}
	for _, tt := range []struct {
		name string
		edit func(*config.Cluster, *config.Policy)
		want bool
	}{
		{"a limit", func(_ *config.Cluster, p *config.Policy) { p.Limits.CoolDown = time.Hour }, false},
		{"a cluster's mode", func(c *config.Cluster, _ *config.Policy) { c.Mode = config.Propose }, true},
		{"a policy's mode", func(_ *config.Cluster, p *config.Policy) { p.Mode = config.Act }, true},
		{"a rung's mode", func(_ *config.Cluster, p *config.Policy) { p.Rungs = map[string]config.Mode{"reset_vm": config.Act} }, true},
		{"a fault's mode", func(_ *config.Cluster, p *config.Policy) { p.AtMost = map[string]config.Mode{"hang": config.Observe} }, true},
		{"a VM's policy", func(c *config.Cluster, _ *config.Policy) { c.VirtualMachines[0].Policy = "other" }, true},
	} {
		var r Receiver
		r.config.Store(withoutControls())
		next := withoutControls()
		tt.edit(next.Clusters[0], next.Receiver.Policies["other"])
		warnings := r.describeReload(next).Warnings
		got := slices.ContainsFunc(warnings, func(warning string) bool { return strings.HasPrefix(warning, "receiver.controls:") })
		if got != tt.want {
			t.Errorf("after a change of %s, warned about controls = %t, want %t: %q", tt.name, got, tt.want, warnings)
		}
	}
}
