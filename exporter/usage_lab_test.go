package exporter_test

import (
	"strings"
	"sync"
	"testing"

	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/meter"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// TestWhatAHostIsAskedInAMinute scrapes 48 VMs on 3 hosts as often as Prometheus does at the speed standard.
func TestWhatAHostIsAskedInAMinute(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	virtual.Test(t, func(t *testing.T) {
		spec := model.Default(model.Quick()).Sized(48, 3)
		s := serveSpec(t, spec, lab.ConfigOptions{})
		minute := func() meter.Usage {
			before := s.lab.Usage()
			for module, times := range map[string]int{"wsfc": 4, "wsfc_owners": 1, "hyperv": 4, "hyperv_performance": 1, "hyperv_events": 1} {
				targets := []string{spec.Cluster}
				if strings.HasPrefix(module, "hyperv") {
					targets = nil
					for _, node := range spec.Nodes {
						targets = append(targets, spec.Cluster+"/"+node)
					}
				}
				for range times {
					var scrapes sync.WaitGroup
					for _, target := range targets {
						scrapes.Go(func() {
							if got, _ := s.scrape(t, module, target, 60); !strings.HasSuffix(strings.Join(got["probe_success"], ""), "1") {
								t.Errorf("%s of %s: probe_success is %q", module, target, got["probe_success"])
							}
						})
					}
					scrapes.Wait()
				}
			}
			return s.lab.Usage().Since(before)
		}
		minute()
		usage := minute()
		// Every five minutes, a host is also asked for two classes of settings, three for its disks, and the private properties.
		const goal, rare = 80, 6.0 / 5
		for _, node := range spec.Nodes {
			var queries int64
			for _, c := range usage {
				if c.Machine == node && c.Kind == meter.WMI {
					queries += c.Times
					t.Logf("%s: %d × %s", node, c.Times, c.Text)
				}
			}
			t.Logf("%s: %d queries", node, queries)
			if float64(queries)+rare > goal {
				t.Errorf("%s gets %d queries in a minute, and %.1f rare ones; want at most %d", node, queries, rare, goal)
			}
		}
	})
}
