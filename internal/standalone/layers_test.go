//go:build !race

package standalone

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-kit/log"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/meter"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/test/support/proof"
)

// The times from a fault to its first command, as in a cluster. "make latency" measures their medians.
const (
	crashGoal = 3 * time.Second
	hangGoal  = 45 * time.Second
)

const (
	critical = "severity:critical"
	resetVM  = "Msvm_ComputerSystem.RequestStateChange"
)

// oneHost is the standalone host HV1 with SQL01 and further VMs.
func oneHost(vms int) model.Spec {
	spec := model.Default(model.Paper()).Sized(vms, 1)
	return spec.On(config.LayerHost)
}

func oneMachine(variety model.Variety) model.Spec {
	spec := oneHost(1).On(config.LayerWindows)
	spec.VMs[0].Variety = variety
	return spec
}

// eachMachine runs a test for each kind of machine without Hyper-V. Without -every-variant, it runs only the usual one.
func eachMachine(t *testing.T, usual string, test func(t *testing.T, spec model.Spec, name string)) {
	for name, spec := range map[string]model.Spec{
		"Express":             model.Single(model.Paper()),
		"placeholder of ones": oneMachine(model.Variety{UUID: model.PlaceholderOnes}),
		"counted placeholder": oneMachine(model.Variety{UUID: model.PlaceholderCounted, VMware: true}),
	} {
		if *everyVariant || name == usual {
			t.Run(name, func(t *testing.T) { test(t, spec, spec.VMs[0].Name) })
		}
	}
}

// ordinaryDay is the same in all layers.
func (v *virtual) ordinaryDay(vm string) {
	v.staysQuiet(0, 15*time.Minute)
	v.showsNoCluster()

	restart := v.cause(model.GuestRestart, vm)
	restart.staysUntouched(3 * time.Minute)
	restart.settles()
	v.cause(model.ServiceCrash, vm).isHealed(crashGoal)
	restart.pagedNobody()

	v.cause(model.ServiceStop, vm).staysUntouched(allPages())
}

func TestLayersOtherMachineOnAnOrdinaryDay(t *testing.T) {
	proof.Need(t)
	eachMachine(t, "Express", func(t *testing.T, spec model.Spec, name string) {
		withoutCluster(t, spec, nil, func(v *virtual) { v.ordinaryDay(name) })
	})
}

func TestLayersOtherMachineHangs(t *testing.T) {
	eachMachine(t, "placeholder of ones", func(t *testing.T, spec model.Spec, name string) {
		approver := func(v *virtual) {
			v.replaceInFile("  policies:", "  approvers: [{name: ada, token_file: ./ada.token}]\n  policies:")
		}
		withoutCluster(t, spec, approver, func(v *virtual) {
			hang := v.cause(model.SQLHang, name)
			hang.staysUntouched(3 * time.Minute)
			hang.pagedOnce(critical, "waits for your approval")
			_, explained := v.command("hypervigil explain --all " + name)
			contains(v.t, explained, advised)
			v.cause(model.PowerLoss, name).staysUntouched(time.Minute)
			if _, out := v.command("hypervigil explain " + name); strings.Contains(out, "Stop-Process") {
				v.t.Errorf("explain offers a plan for a machine without power: %s", out)
			}
		})
		allow := func(v *virtual) { v.replaceInFile("{mode: act}", advised) }
		withoutCluster(t, spec, allow, func(v *virtual) {
			hang := v.cause(model.SQLHang, name)
			hang.isHealed(hangGoal)
			hang.pagedNobody()
		})
	})
}

// advised is the policy that lets Hypervigil end a hung SQL Server on a machine without a host.
const advised = "{mode: propose, rungs: {restart_service: act}}"

func TestLayersOnlyANamedWaiverAcceptsALongRollback(t *testing.T) {
	proof.Need(t)
	const waiver = "waives the approval for a long rollback (G36)"
	allow := func(v *virtual) {
		v.replaceInFile("  policies:", "  approvers: [{name: ada, token_file: ./ada.token}]\n  policies:")
		v.replaceInFile("{mode: act}", advised)
	}
	firstDay(t, model.Single(model.Paper()), allow, func(v *virtual) {
		page := "/vms/" + must(config.Load(v.file)).Clusters[0].Name + "/MES01"
		v.cause(model.SQLTransaction, "MES01")
		time.Sleep(30 * time.Second)
		hang := v.cause(model.SQLHang, "MES01")
		hang.staysUntouched(3 * time.Minute)
		hang.pagedOnce("waits for your approval")
		if strings.Contains(v.get(page)+v.succeeds("hypervigil reload"), "waives") {
			v.t.Error("a waiver is named where none applies")
		}

		v.replaceInFile("{mode: propose, ", "{mode: act, ")
		contains(v.t, v.succeeds("hypervigil reload"), waiver)
		contains(v.t, v.succeeds("hypervigil reload"), "Nothing has changed", waiver)
		contains(v.t, v.get(page), waiver)
		v.within(2*time.Minute, "the released meaning holds", func() bool { return len(hang.commands()) > 0 })
	})
}

func TestLayersExpressWithAutoCloseAtItsLimit(t *testing.T) {
	proof.Need(t)
	spec := model.Single(model.Paper())
	spec.VMs[0].AtLimit = true
	firstDay(t, spec, nil, func(v *virtual) {
		v.within(25*time.Minute, "a mail about the limit", func() bool { return len(v.mail.Mailbox()) > 0 })
		contains(v.t, v.mail.Mailbox()[0].Text, "sales", "of the size that SQL Server Express allows", "AUTO_CLOSE")
	})
}

func TestLayersOtherMachineLosesPower(t *testing.T) {
	proof.Need(t)
	eachMachine(t, "counted placeholder", func(t *testing.T, spec model.Spec, name string) {
		withoutCluster(t, spec, nil, func(v *virtual) { v.cause(model.PowerLoss, name).needsAnOperator(critical, "WindowsMachineDown") })
	})
}

func TestLayersObservedHangAndThenNoPower(t *testing.T) {
	proof.Need(t)
	specs := map[string]model.Spec{model.PowerLoss: oneMachine(model.Variety{}), model.HostPowerOff: oneHost(1)}
	observe := func(v *virtual) { v.replaceInFile("{mode: act}", "{mode: observe}") }
	for _, fault := range variants(model.PowerLoss, model.HostPowerOff) {
		t.Run(fault, func(t *testing.T) {
			withoutCluster(t, specs[fault], observe, func(v *virtual) {
				hang := v.cause(model.SQLHang, "SQL01")
				hang.staysUntouched(3 * time.Minute)
				hang.pagedOnce(critical, "Hypervigil only reports it")
				if _, out := v.command("hypervigil explain SQL01"); !strings.Contains(out, "Stop-Process") {
					v.t.Errorf("explain has no command for the hang: %s", out)
				}
				v.cause(fault, "SQL01").staysUntouched(3 * time.Minute)
				for _, line := range []string{"hypervigil status", "hypervigil explain SQL01"} {
					_, out := v.command(line)
					headline, _, _ := strings.Cut(out, ". ")
					if !strings.Contains(headline, ") does not answer") || strings.Contains(out, "Stop-Process") {
						v.t.Errorf("%s is still about the hang: %s", line, out)
					}
				}
			})
		})
	}
}

// needsAnOperator expects one page and no command, also while the machine comes back.
func (e episode) needsAnOperator(parts ...string) {
	e.t.Helper()
	time.Sleep(allPages())
	if h := e.overview().Headline; !h.NeedsOperator {
		e.t.Errorf("%s: the console calls nobody: %+v", e, h)
	}
	e.showsNoCluster()
	e.ends()
	e.staysUntouched(time.Minute)
	e.pagedOnce(parts...)
}

func TestLayersStandaloneHostOnAnOrdinaryDay(t *testing.T) {
	proof.Need(t)
	withoutCluster(t, oneHost(1), nil, func(v *virtual) { v.ordinaryDay("SQL01") })
}

func TestLayersStandaloneHostHealsAHang(t *testing.T) {
	spec := oneHost(1)
	spec.ClusterFeature = true
	withoutCluster(t, spec, nil, func(v *virtual) {
		hang := v.cause(model.SQLHang, "SQL01")
		hang.isHealed(hangGoal)
		hang.pagedNobody()
	})
}

func TestLayersStandaloneHostResetsADeadGuest(t *testing.T) {
	proof.Need(t)
	spec := oneHost(1)
	spec.Profile.Shortened = slices.Min(variants(5, 1))
	withoutCluster(t, spec, nil, func(v *virtual) {
		update := v.cause(model.UpdateReboot, "SQL01")
		update.staysUntouched(25*time.Minute/time.Duration(spec.Profile.Shortened) + 2*time.Minute)
		update.settles()

		dead := v.cause(model.GuestCrash, "SQL01")
		v.within(90*time.Second, "the guest is reported", func() bool { return strings.Contains(v.get("/api/v1/overview"), "SQLServerGuestDown") })
		v.showsNoCluster()
		if methods := dead.isHealed(2 * time.Minute); !slices.Equal(methods, []string{resetVM}) {
			v.t.Errorf("commands %q, want one reset", methods)
		}
		dead.pagedNobody()
	})
}

func TestLayersStandaloneHostStartsNoVM(t *testing.T) {
	proof.Need(t)
	for _, fault := range variants(model.VMOff, model.VMSaved) {
		t.Run(fault, func(t *testing.T) {
			withoutCluster(t, oneHost(1), nil, func(v *virtual) { v.cause(fault, "SQL01").needsAnOperator(critical, "Start-VM") })
		})
	}
}

func TestLayersStandaloneHostLosesPower(t *testing.T) {
	proof.Need(t)
	withoutCluster(t, oneHost(3), nil, func(v *virtual) { v.cause(model.HostPowerOff, "SQL01").needsAnOperator(critical, "HyperVHostDown") })
}

func TestLayersStandaloneHostAnnouncesAFullVolume(t *testing.T) {
	proof.Need(t)
	withoutCluster(t, oneHost(2), nil, func(v *virtual) {
		low := v.cause(model.HostVolumeLow, "SQL01")
		v.within(25*time.Minute, "a warning", func() bool { return len(low.pages()) > 0 })
		low.pagedOnce("HyperVHostVolume", "D:")
		time.Sleep(time.Minute)
		v.cause(model.HostVolumeFull, "SQL01").needsAnOperator(critical)
	})
}

// twoHosts has SQL01 on HV1, and maybe its replica on HV2.
func twoHosts(replicaOn string) model.Spec {
	spec := oneHost(1)
	spec.Nodes = []string{"HV1", "HV2"}
	spec.VMs[0].ReplicaOn = replicaOn
	return spec
}

func (v *virtual) addressOf(machine string) netip.Addr {
	return netip.MustParseAddrPort(v.lab.Address(machine)).Addr()
}

// withReplica plays a story with both answers to the question whether a replica has the IDs of its original.
func withReplica(t *testing.T, usual string, story func(*virtual)) {
	for name, spec := range map[string]model.Spec{"same IDs": twoHosts("HV2"), "own IDs": twoHosts("HV2").With(model.ReplicaWithOwnIDs)} {
		if !*everyVariant && name != usual {
			continue
		}
		t.Run(name, func(t *testing.T) {
			withoutCluster(t, spec, func(v *virtual) { v.add(v.addressOf("HV2").String()) }, story)
		})
	}
}

// followsToSecondHost expects that a crash right after a move is healed, but only when the VM has settled on its new host (G10).
func (v *virtual) followsToSecondHost(how string) {
	const settle = 5 * time.Minute
	move := v.cause(how, "SQL01")
	move.staysUntouched(50 * time.Second)
	move.pagedNobody()
	crash := v.cause(model.ServiceCrash, "SQL01")
	moved := v.lab.Counters().VMs["SQL01"].Moved[0].At
	crash.staysUntouched(time.Until(moved.Add(settle)))
	if _, out := v.command("hypervigil explain SQL01"); !strings.Contains(out, "from HV1 to HV2") {
		v.t.Errorf("explain does not name the new host: %s", out)
	}
	v.runsOnSecondHost()
	crash.isHealed(settle)
}

func (v *virtual) runsOnSecondHost() {
	if hosts := v.get("/prometheus/api/v1/query?query=hyperv_vm_host_info"); strings.Contains(hosts, "HV1") || !strings.Contains(hosts, "HV2") {
		v.t.Errorf("the metrics do not name the new host alone: %s", hosts)
	}
}

func TestLayersReplicaIsFollowedAfterAFailover(t *testing.T) {
	proof.Need(t)
	withReplica(t, "own IDs", func(v *virtual) {
		v.staysQuiet(0, allPages())
		failover := v.cause(model.ReplicaFailover, "SQL01")
		failover.staysUntouched(3 * time.Minute)
		v.runsOnSecondHost()
		if o := v.overview(); len(o.Causes)+len(o.Healed) > 0 {
			v.t.Errorf("the start of the replica counts as a fault: %+v, %+v", o.Causes, o.Healed)
		}
		v.cause(model.GuestCrash, "SQL01").isHealed(2 * time.Minute)
		failover.pagedNobody()
	})
}

func TestLayersStandaloneHostsFollowAMove(t *testing.T) {
	proof.Need(t)
	add := func(v *virtual) { v.add(v.addressOf("HV2").String() + " --to hv1") }
	replicaOn := map[string]string{model.ReplicaFailover: "HV2"}
	for _, how := range variants(model.MoveByHand, model.ReplicaFailover) {
		t.Run(how, func(t *testing.T) {
			withoutCluster(t, twoHosts(replicaOn[how]), add, func(v *virtual) { v.followsToSecondHost(how) })
		})
	}
}

func TestLayersReplicaRunsBesideItsOriginal(t *testing.T) {
	withReplica(t, "same IDs", func(v *virtual) {
		twice := v.cause(model.ReplicaStarted, "SQL01")
		twice.staysUntouched(allPages())
		twice.pagedOnce("HyperVVMRunsTwice")
		v.cause(model.ServiceCrash, "SQL01").staysUntouched(3 * time.Minute)
	})
}

func TestLayersReplicaIsRecoveredBesideADeadHost(t *testing.T) {
	proof.Need(t)
	withReplica(t, "same IDs", func(v *virtual) {
		v.cause(model.HostPowerOff, "SQL01")
		v.cause(model.ReplicaFailover, "SQL01").staysUntouched(6 * time.Minute)
		v.cause(model.ServiceCrash, "SQL01")
		v.within(5*time.Minute, "Hypervigil heals the crash", func() bool {
			return strings.Contains(v.get("/api/v1/incidents"), "Recovered by Hypervigil")
		})
	})
}

func smallCluster() model.Spec { return model.Default(model.Paper()).Sized(1, 2) }

// The VM runs on, which is the worst case: everything but the cluster would allow a command.
func TestLayersStayIfTheClusterStops(t *testing.T) {
	proof.Need(t)
	firstDay(t, smallCluster(), nil, func(v *virtual) {
		v.isReady()
		v.lab.With(func(m *model.Model) {
			for _, n := range m.Nodes {
				n.Clustering = false
			}
		})
		crash := v.cause(model.ServiceCrash, "SQL01")
		crash.staysUntouched(2 * time.Minute)
		v.stop()
		v.start()
		v.cause(model.GuestCrash, "SQL01")
		crash.staysUntouched(4 * time.Minute)
		if len(urgent(crash.pages())) == 0 {
			v.t.Error("nobody was called")
		}
	})
}

func TestLayersTooLowForAClusteredVM(t *testing.T) {
	proof.Need(t)
	for name, edit := range map[string]func(*virtual){
		"of the VM":    func(v *virtual) { v.substitute(`      - name: SQL01.*\n`, "$0        runs_on: host\n") },
		"of the entry": func(v *virtual) { v.substitute(`  - name: hv-lab.*\n`, "$0    runs_on: host\n") },
	} {
		if !*everyVariant && name != "of the VM" {
			continue
		}
		t.Run(name, func(t *testing.T) {
			firstDay(t, smallCluster(), edit, func(v *virtual) {
				if code, out := v.command("hypervigil preflight --config '" + v.file + "'"); code != 1 || !strings.Contains(out, "runs_on") {
					v.t.Errorf("preflight: exit status %d, want an error that names runs_on: %s", code, out)
				}
				v.cause(model.ServiceCrash, "SQL01").staysUntouched(2 * time.Minute)
				v.cause(model.GuestCrash, "SQL01").staysUntouched(4 * time.Minute)
			})
		})
	}
}

// The program outlives the dead guest here, so that it has every reason for a reset.
func TestLayersWithHypervigilInTheMachine(t *testing.T) {
	proof.Need(t)
	for _, layer := range variants(config.LayerHost, config.LayerWindows, config.LayerCluster) {
		t.Run(layer.String(), func(t *testing.T) {
			moveIn := func(v *virtual) { v.network.Local = []netip.Addr{v.addressOf("SQL01")} }
			firstDay(t, smallCluster().On(layer), moveIn, func(v *virtual) {
				v.isReady()
				dead := v.cause(model.GuestHang, "SQL01")
				dead.staysUntouched(5 * time.Minute)
				if layer.Has(config.LayerHost) && !strings.Contains(v.get("/api/v1/incidents"), "own_machine") {
					v.t.Errorf("the reset is not refused for the machine's sake: %+v", v.overview().Headline)
				}
				dead.ends()
				time.Sleep(2 * time.Minute)
				v.cause(model.ServiceCrash, "SQL01").isHealed(crashGoal)
			})
		})
	}
}

func TestLayersInTheCheckup(t *testing.T) {
	proof.Need(t)
	for _, spec := range []model.Spec{oneHost(1), model.Single(model.Paper())} {
		firstDay(t, spec, nil, func(v *virtual) {
			name, credentials, err := v.lab.Discovery()
			check(v.t, err)
			report := v.succeeds("hypervigil checkup " + name + " --credentials '" + credentials + "'")
			if !strings.Contains(report, spec.VMs[0].Name) {
				v.t.Errorf("the check-up lacks the machine: %s", report)
			}
			v.namesNoCluster("checkup", report)
			v.namesNoCluster("preflight", v.succeeds("hypervigil preflight --config '"+v.file+"'"))
		})
	}
}

// beside starts another site of the same domain, and adds its first machine to hypervigil.yml.
func (v *virtual) beside(other *lab.Lab, spec model.Spec) *lab.Lab {
	o := lab.Options{Spec: spec, Beside: other, Dir: v.t.TempDir(), Logger: log.NewNopLogger(), Memory: v.network, Delays: meter.Ordinary()}
	l := must(lab.Start(o.AsInstalled()))
	v.t.Cleanup(func() { l.Close() })
	name, _, err := l.Discovery()
	check(v.t, err)
	v.add(name)
	return l
}

func TestLayersMixInOneFile(t *testing.T) {
	proof.Need(t)
	spec := model.Default(model.Paper()).Sized(2, 2)
	spec.VMs[1].RunsOn = config.LayerHost
	var branch, plant *lab.Lab
	edit := func(v *virtual) {
		address := v.addressOf("SQL02").String()
		v.replaceInFile("    virtual_machines:\n", "    virtual_machines:\n      - name: SQL02\n        runs_on: host\n        policy: standard\n"+
			"        guest: {address: "+address+"}\n"+
			"        sql_servers: [{instance: MSSQLSERVER, address: "+address+", credential: sql, encrypt: mandatory}]\n")
		branch = v.beside(v.lab, model.Branch(model.Paper()))
		plant = v.beside(branch, model.Single(model.Paper()))
	}
	firstDay(t, spec, edit, func(v *virtual) {
		v.isReady()
		v.succeeds("hypervigil preflight --config '" + v.file + "'")
		asked := func() int64 { return branch.Usage().ClusterQueries() + plant.Usage().ClusterQueries() }
		before := asked()
		v.staysQuiet(0, time.Minute)
		v.causeIn(v.lab, model.ServiceCrash, "SQL01").isHealed(crashGoal)
		v.causeIn(branch, model.ServiceCrash, "SQL11").isHealed(crashGoal)
		v.causeIn(plant, model.ServiceCrash, "MES01").isHealed(crashGoal)
		v.causeIn(v.lab, model.GuestCrash, "SQL02").isHealed(2 * time.Minute)
		if pages := v.sent(); len(pages) > 0 {
			v.t.Errorf("%s, want no page", describe(pages, firstStart))
		}
		if n := asked() - before; n > 0 {
			v.t.Errorf("%d queries for MSCluster_* outside of the cluster", n)
		}
	})
}
