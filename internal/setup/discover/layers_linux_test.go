package discover_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/go-kit/log"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/wsmanserver"
	"github.com/hypervigil/hypervigil/internal/setup/discover"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func startLab(t *testing.T, spec model.Spec, beside *lab.Lab) *lab.Lab {
	t.Helper()
	l := must(lab.Start(lab.Options{Spec: spec, Beside: beside, Dir: t.TempDir(), Logger: log.NewNopLogger(), Memory: virtual.Network()}.AsInstalled()))
	t.Cleanup(func() { l.Close() })
	return l
}

func addressOf(l *lab.Lab, machine string) string {
	return strings.TrimSuffix(l.Address(machine), ":5985")
}

// site is a hypervigil.yml that discover has written.
type site struct {
	*testing.T
	path string
}

func discovered(t *testing.T, l *lab.Lab, machine string) (site, error) {
	s := site{T: t, path: filepath.Join(t.TempDir(), "hypervigil.yml")}
	_, credentials, _ := l.Discovery()
	start := discover.Start{Node: addressOf(l, machine), Memory: s.path + ".rejected", Standalone: true, Ledger: "ledger.db"}
	text, _, err := discover.New(t.Context(), start, must(discover.ReadCredentials(credentials)))
	return s, errors.Join(err, os.WriteFile(s.path, text, 0o600))
}

func (s site) update(machine, to string) (discover.Changes, error) {
	changes, err := discover.Add(s.Context(), s.path, discover.Addition{Machine: machine, To: to}, s.path+".rejected", nil)
	for name, text := range changes.Files {
		err = errors.Join(err, os.WriteFile(name, text, 0o600))
	}
	s.Log(changes.Lines, changes.ByHand, changes.Warnings, err)
	return changes, err
}

// refresh runs discovery, and returns what it has found.
func (s site) refresh() (changes []string) {
	r := discover.Refresher{Path: s.path, Memory: s.path + ".rejected", Damaged: func(err error) { s.Error(err) }}
	for _, cl := range must(config.Load(s.path)).Clusters {
		if err := r.Refresh(s.Context(), cl.Name, discover.Scope{Known: true, Unknown: true}); err != nil {
			s.Fatal(err)
		}
		for _, c := range must(config.Load(s.path)).Cluster(cl.Name).Discovery.Changes {
			changes = append(changes, strings.TrimSpace(fmt.Sprint(c.Kind, " ", c.Name, " ", c.Instance)))
		}
	}
	return changes
}

// has expects an inventory, which neither discovery nor an update changes.
func (s site) has(want string) {
	s.Helper()
	if changes := append(s.refresh(), must(s.update("", "")).Lines...); len(changes) > 0 {
		s.Errorf("changes: %q", changes)
	}
	var got []string
	for _, cl := range must(config.Load(s.path)).Clusters {
		got = append(got, fmt.Sprintf("%s(%d):", cl.Name, len(cl.Nodes)))
		for _, vm := range cl.VirtualMachines {
			got = append(got, fmt.Sprintf("%s/%s/%s", vm.Name, vm.RunsOn, vm.Policy))
		}
	}
	if strings.Join(got, " ") != want {
		s.Errorf("inventory %s, want %s\n%s", got, want, must(os.ReadFile(s.path)))
	}
}

// namesNoCluster checks some lines, and the file without the names of its fields.
func (s site) namesNoCluster(lines ...string) {
	s.Helper()
	text := strings.NewReplacer("clusters:", "", "nodes:", "").Replace(string(must(os.ReadFile(s.path)))) + strings.Join(lines, "\n")
	s.Log(text)
	if found := regexp.MustCompile(`(?i).*\b(cluster|role|node|quorum).*`).FindAllString(text, -1); found != nil {
		s.Errorf("%q", found)
	}
}

func twoServers() model.Spec {
	spec := model.Default(model.Quick())
	spec.VMs = spec.VMs[:2]
	return spec
}

func TestOneFileMixesAllLayers(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		plant := startLab(t, model.Single(model.Quick()), nil)
		branch := startLab(t, model.Branch(model.Quick()), plant)
		cluster := startLab(t, twoServers(), branch)
		s := must(discovered(t, plant, "MES01"))
		must(s.update(addressOf(branch, "HV12"), "")) // the replica's host first
		s.namesNoCluster(must(s.update(addressOf(branch, "HV11"), "")).Lines...)
		for want, args := range map[string][2]string{
			"needs an entry of its own":     {addressOf(cluster, "HV1"), "hv12"},
			"use one of mes01, hv12":        {addressOf(cluster, "HV1"), "none"},
			"hv12 has this machine already": {addressOf(branch, "SQL11")},
		} {
			if _, err := s.update(args[0], args[1]); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("add %q: %v, want %q", args, err, want)
			}
		}
		must(s.update(addressOf(cluster, "HV1"), ""))
		s.has("mes01(0): MES01/other/standard hv12(2): SQL12/host/standard SQL11/host/observed " +
			"hv-lab(3): SQL01/cluster/standard SQL02/cluster/standard")
	})
}

func TestLowerLayersStayInTheirEntry(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		spec := twoServers()
		spec.VMs[1].RunsOn = config.LayerHost
		cluster := startLab(t, spec, nil)
		s := must(discovered(t, cluster, "HV1"))
		local := fmt.Sprintf("virtual_machines:\n      - name: SQL02\n        runs_on: host\n        guest: {address: %s}\n        sql_servers:\n",
			addressOf(cluster, "SQL02"))
		text := strings.Replace(string(must(os.ReadFile(s.path))), "virtual_machines:\n", local, 1)
		must(0, os.WriteFile(s.path, []byte(text), 0o600))
		must(s.update(addressOf(startLab(t, model.Single(model.Quick()), cluster), "MES01"), "hv-lab"))
		s.has("hv-lab(3): SQL02/host/standard SQL01/cluster/standard MES01/other/observed")
	})
}

func TestAGuestThatWasNamedIsNotAddedTwice(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		l := startLab(t, model.Branch(model.Quick()), nil)
		s := must(discovered(t, l, "SQL11"))
		must(s.update(addressOf(l, "SQL12"), "sql11"))
		s.has("sql11(0): SQL11/other/standard SQL12/other/observed")
		must(s.update(addressOf(l, "HV11"), ""))
		if got := s.refresh(); !slices.Equal(got, []string{"skipped SQL11"}) {
			t.Errorf("changes %q, want SQL11 left out", got)
		}
	})
}

func TestAnUnreadHostStopsOnlyWhatNeedsIt(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		branch := startLab(t, model.Branch(model.Quick()), nil)
		plant := addressOf(startLab(t, model.Single(model.Quick()), branch), "MES01")
		s := must(discovered(t, branch, "HV11"))
		branch.Alter(lab.Alteration{WMI: func(a lab.Asked, list []wsmanserver.Instance) ([]wsmanserver.Instance, error) {
			if a.Machine == "HV11" {
				return nil, errors.New("broken")
			}
			return list, nil
		}})
		for name, args := range map[string][2]string{"alone": {}, "--to": {plant, "hv11"}, "its partner": {addressOf(branch, "HV12")}} {
			if _, err := s.update(args[0], args[1]); err == nil || !strings.HasPrefix(err.Error(), "hv11: ") {
				t.Errorf("%s: %v, want an error about hv11", name, err)
			}
		}
		for _, machine := range []string{plant, ""} {
			if changes, err := s.update(machine, ""); err != nil || !strings.Contains(fmt.Sprint(changes.Warnings), "hv11 was not read") {
				t.Errorf("add %q: %v, warnings %q", machine, err, changes.Warnings)
			}
		}
		branch.Alter(lab.Alteration{})
		s.has("hv11(1): SQL11/host/standard mes01(0): MES01/other/standard")
	})
}

func TestMachinesWithoutHyperV(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		spec := model.Mixed(model.Quick())
		spec.VMs = append(spec.VMs, model.VMSpec{Name: "EMPTY", Group: "EMPTY", Node: "HV1"})
		l := startLab(t, spec, nil)
		must(discovered(t, l, "SQL01")).has("sql01(0): SQL01/other/standard") // in a cluster of guests
		l.With(func(m *model.Model) { m.VM("SQL02").Servers[0].Port = 0 })
		for machine, want := range map[string]string{"EMPTY": "has neither SQL Server nor Hyper-V", "SQL02": "SQL Server Configuration Manager"} {
			if _, err := discovered(t, l, machine); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %v, want %q", machine, err, want)
			}
		}
	})
}

func TestAReplicaIsNoNewVM(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	for _, ownIDs := range []bool{false, true} {
		virtual.Run(t, fmt.Sprint(ownIDs), func(t *testing.T) {
			spec := model.Branch(model.Quick())
			spec.ClusterFeature = ownIDs
			if ownIDs {
				spec.Quirks = []model.Quirk{model.ReplicaWithOwnIDs}
			}
			spec.VMs = append(spec.VMs, model.VMSpec{Name: "DC", Node: "HV12"})
			l := startLab(t, spec, nil)
			s := must(discovered(t, l, "HV11"))
			must(s.update(addressOf(l, "HV12"), ""))
			const want = "hv11(2): SQL11/host/standard SQL12/host/observed"
			withEachHostUnread := func() {
				for _, host := range []string{"HV11", "HV12", "none"} {
					l.Alter(lab.Alteration{WMI: func(a lab.Asked, list []wsmanserver.Instance) ([]wsmanserver.Instance, error) {
						if a.Machine == host && strings.HasPrefix(a.Class, "msvm_") {
							return nil, nil // as for an account without rights
						}
						return list, nil
					}})
					s.has(want)
				}
			}
			withEachHostUnread()
			must(l.Inject(model.Request{Fault: model.ReplicaFailover, VM: "SQL11"}))
			withEachHostUnread()
			must(l.Inject(model.Request{Fault: model.HostPowerOff, Node: "HV12"}))
			if changes := must(s.update("", "")); len(changes.Lines) > 0 || !strings.Contains(fmt.Sprint(changes.Warnings), "HV12 was not read") {
				t.Errorf("a host without power: %q, warnings %q", changes.Lines, changes.Warnings)
			}
		})
	}
}

func TestDiscoveryFollowsHostsAndMachines(t *testing.T) {
	if testing.Short() {
		t.Skip("a removal is confirmed after 5 s")
	}
	virtual.Test(t, func(t *testing.T) {
		hosts := startLab(t, twoServers().On(config.LayerHost), nil)
		plant := startLab(t, model.Single(model.Quick()), hosts)
		s := must(discovered(t, hosts, "HV1"))
		must(s.update(addressOf(hosts, "HV2"), "hv1"))
		must(s.update(addressOf(plant, "MES01"), ""))
		must(0, errors.Join(
			hosts.Change(model.Change{Kind: model.RenameVM, VM: "SQL01", To: "ERP (new)"}),
			hosts.Change(model.Change{Kind: model.AddVM, VM: "SQL09", Node: "HV2"}),
			hosts.Change(model.Change{Kind: model.RemoveVM, VM: "SQL02"}),
			plant.Change(model.Change{Kind: model.AddInstance, VM: "MES01", Instance: "NEW"}),
		))
		queries := func() string { return fmt.Sprint(hosts.Usage().ClusterQueries(), plant.Usage().ClusterQueries()) }
		before := queries()
		want := []string{"renamed SQL01", "removed SQL02", "added SQL09", "added MES01 NEW"}
		if got := s.refresh(); !slices.Equal(got, want) || queries() != before {
			t.Errorf("changes %q, want %q; queries of a cluster %s, before %s", got, want, queries(), before)
		}
		s.namesNoCluster(must(s.update("", "")).Lines...)
		s.has("hv1(2): SQL01/host/standard SQL09/host/observed mes01(0): MES01/other/standard")
	})
}
