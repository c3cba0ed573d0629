package overview_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

var now = time.Date(2026, 12, 22, 3, 12, 40, 0, time.UTC)

// fixture is a state with two nodes and four healthy VMs, of which SQL02 has two SQL Servers.
type fixture struct{ *incident.State }

func healthy() fixture {
	cl := &config.Cluster{Name: "hv-cl1", Mode: config.Act, Nodes: []*config.Node{{Name: "HV1"}, {Name: "HV2"}}}
	for n := range 4 {
		vm := &config.VirtualMachine{Name: fmt.Sprintf("SQL%02d", n+1), Policy: "p", SQLServers: []*config.SQLServer{{Instance: "MSSQLSERVER"}}}
		cl.VirtualMachines = append(cl.VirtualMachines, vm)
	}
	two := cl.VirtualMachines[1]
	two.SQLServers = append(two.SQLServers, &config.SQLServer{Instance: "SALES"})
	s := incident.New(&config.Config{
		Clusters: []*config.Cluster{cl},
		Receiver: config.Receiver{
			SampleInterval: 10 * time.Second,
			Policies: map[string]*config.Policy{"p": {
				Mode: config.Act, Ladders: map[string][]string{"service": {config.RungRestartService}},
				Limits: config.Limits{ActionsPer24h: 4, ServiceRestartsPerHour: 2},
			}},
		},
	}, now.Add(-time.Hour))
	s.LastWatchdog = now.Add(-10 * time.Second)
	w := fixture{&s}
	names := evidence.Names{}
	for n, vm := range cl.VirtualMachines {
		id := evidence.VM{Cluster: cl.Name, Name: vm.Name}
		names = evidence.NamesOf(vm)
		known, _ := s.VMs.Get(id)
		known.Identity = evidence.Identity{At: now.Add(-time.Minute), Binding: evidence.Binding{Names: names}}
		known.Answers = map[string]incident.Answer{}
		for _, q := range vm.SQLServers {
			known.Answers[q.Instance] = incident.Answer{Login: loginAt(now.Add(-10*time.Second), evidence.Login{Up: true}), Up: now.Add(-10 * time.Second), DatabasesAt: now}
		}
		s.VMs = s.VMs.With(id, known)
		w.owns(vm, []string{"HV1", "HV2"}[n/2], now.Add(-time.Hour))
	}
	w.cluster(func(c *incident.Cluster) {
		c.Samples = 5
		c.Seen = incident.Seen{
			Tried: now, Answers: 2, At: now, Votes: 3, Needed: 2,
			Nodes: []wmi.Node{{Name: "HV1"}, {Name: "HV2"}},
		}
	})
	return w
}

func loginAt(at time.Time, l evidence.Login) evidence.Reading[evidence.Login] {
	return evidence.Reading[evidence.Login]{At: at, Value: l}
}

// answers changes what the SQL Server of a VM last answered.
func (f fixture) answers(name string, change func(*incident.Answer)) {
	id := evidence.VM{Cluster: "hv-cl1", Name: name}
	known, _ := f.VMs.Get(id)
	known.Answers = maps.Clone(known.Answers)
	a := known.Answers["MSSQLSERVER"]
	change(&a)
	known.Answers["MSSQLSERVER"] = a
	f.VMs = f.VMs.With(id, known)
}

func (f fixture) cluster(change func(*incident.Cluster)) {
	c := f.Clusters["hv-cl1"]
	change(&c)
	f.Clusters["hv-cl1"] = c
}

func (f fixture) owns(vm *config.VirtualMachine, node string, since time.Time) {
	f.cluster(func(c *incident.Cluster) {
		if c.Owners == nil {
			c.Owners = map[string][]guard.Ownership{}
		}
		c.Owners[vm.GroupName()] = append(c.Owners[vm.GroupName()], guard.Ownership{Node: node, Since: since})
	})
}

// breaks opens an incident.
func (f fixture) breaks(vm, instance string, fault evidence.Fault, p incident.Phase, change ...func(*incident.Incident)) {
	i := incident.Incident{
		ID: strings.Join([]string{vm, instance, string(fault)}, "."), Subject: evidence.Subject{VM: evidence.VM{Cluster: "hv-cl1", Name: vm}, Instance: instance, Fault: fault},
		Phase: p, OpenedAt: now.Add(-3 * time.Minute), Alert: incident.Alert{Labels: map[string]string{"severity": "critical"}, Firing: true},
	}
	for _, c := range change {
		c(&i)
	}
	f.Incidents = f.Incidents.With(i)
}

func verdict(v guard.Verdict) func(*incident.Incident) {
	return func(i *incident.Incident) {
		i.Verdicts = []guard.Verdict{v}
		i.Summary = "No action: " + v.Detail + "."
	}
}

func offered(r remedy.Rung, to string) func(*incident.Incident) {
	return func(i *incident.Incident) {
		i.Offer = &incident.Offer{Rung: r, Commands: []remedy.Command{{To: to}}}
	}
}

func acting(r remedy.Rung) func(*incident.Incident) {
	return func(i *incident.Incident) { i.Commands = []incident.CommandRecord{{Rung: r}} }
}

// up is a newest reading in which SQL Server accepts logins.
func up(i *incident.Incident) {
	i.Snapshots = []*evidence.Snapshot{{Login: evidence.Reading[evidence.Login]{At: now, Value: evidence.Login{Up: true}}}}
}

func TestTheHeadlineAnswersWhetherAnOperatorIsNeeded(t *testing.T) {
	t.Parallel()
	const sql, vm = "MSSQLSERVER", evidence.NoInstance
	for _, tt := range []struct {
		name  string
		do    func(fixture)
		state overview.State
		needs bool
		title string
		text  string // part of it
	}{
		{"all is well", func(fixture) {}, overview.Healthy, false, "All 5 SQL Servers are healthy", "4 VMs in 1 cluster"},
		{
			"a plan waits for approval", func(f fixture) {
				f.breaks("SQL03", vm, evidence.Network, incident.Proposed, offered(remedy.LiveMigrate, "HV1"))
			},
			overview.NeedsApproval, true, "SQL03 needs your approval", "The other 4 SQL Servers are healthy.",
		},
		{
			"a plan that nobody can approve", func(f fixture) { f.breaks("SQL03", vm, evidence.Network, incident.Proposed) },
			overview.Escalated, true, "SQL03 needs you", "",
		},
		{
			"Hypervigil acts by itself", func(f fixture) {
				f.breaks("SQL01", sql, evidence.Service, incident.Acting, acting(remedy.RestartService))
			},
			overview.Acting, false, "Hypervigil is recovering SQL01", "No action needed. The other 4",
		},
		{
			"one of two SQL Servers", func(f fixture) { f.breaks("SQL02", "SALES", evidence.Hang, incident.Confirming) },
			overview.Confirming, false, "Hypervigil is checking SQL02", "",
		},
		{
			"blocked while SQL Server is down", func(f fixture) {
				f.breaks("SQL01", sql, evidence.Service, incident.Refused, verdict(guard.Verdict{Guard: "G18", Outcome: guard.Refuse, Detail: "never touch"}))
			}, overview.Blocked, true, "SQL01 needs you", "",
		},
		{"stopped on purpose", func(f fixture) {
			f.breaks("SQL01", sql, evidence.Service, incident.Refused, func(i *incident.Incident) { i.Deliberate = true })
		}, overview.Stopped, false, "SQL Server on SQL01 was stopped on purpose", "No action needed."},
		{"SQL Server came back by itself", func(f fixture) {
			f.breaks("SQL01", sql, evidence.Hang, incident.Verifying, up)
		}, overview.Confirming, false, "Hypervigil is checking SQL01", "No action needed yet."},
		{"stopped on purpose, and another VM has a fault", func(f fixture) {
			f.breaks("SQL01", sql, evidence.Service, incident.Refused, func(i *incident.Incident) { i.Deliberate = true })
			f.breaks("SQL03", vm, evidence.Guest, incident.Waiting)
		}, overview.Waiting, false, "Hypervigil waits before it acts on SQL03", "No action needed yet."},
		{"a wait in mode observe, after which Hypervigil does nothing", func(f fixture) {
			f.breaks("SQL03", vm, evidence.Guest, incident.Waiting, verdict(guard.Verdict{Guard: "G22", Outcome: guard.Refuse, Reason: "mode_observe"}))
		}, overview.Waiting, false, "The guest OS of SQL03 does not respond", "No action needed yet, but Hypervigil will only report this fault."},
		{
			"reported only while SQL Server is down", func(f fixture) { f.breaks("SQL01", sql, evidence.Service, incident.Reported) },
			overview.Reported, true, "SQL01 needs you", "",
		},
		{
			"reported only while SQL Server works", func(f fixture) {
				f.breaks("SQL01", sql, evidence.Resource, incident.Reported, func(i *incident.Incident) {
					i.Alert.Labels = map[string]string{"severity": "warning"}
					up(i)
				})
			}, overview.Reported, false, "SQL Server on SQL01 has too little CPU time or memory", "",
		},
		{
			"escalated, and somebody works on it", func(f fixture) {
				f.breaks("SQL01", sql, evidence.Service, incident.Escalated, func(i *incident.Incident) {
					i.Acked = true
					i.Timeline = []incident.Entry{{Event: "acknowledged", Detail: "by ada"}}
				})
			}, overview.Escalated, false, "ada is working on SQL01", "",
		},
		{"taken over", func(f fixture) {
			f.breaks("SQL01", sql, evidence.Service, incident.Reported, func(i *incident.Incident) { i.TakenOver = &incident.Takeover{By: "ada"} })
		}, overview.Reported, false, "ada is working on SQL01", "No action needed."},
		{"a short wait", func(f fixture) {
			f.breaks("SQL01", sql, evidence.Service, incident.Waiting, verdict(guard.Verdict{Guard: "G14", Outcome: guard.Hold, Until: now.Add(time.Minute)}))
		}, overview.Waiting, false, "Hypervigil waits before it acts on SQL01", ""},
		{"a long wait", func(f fixture) {
			f.breaks("SQL01", sql, evidence.Service, incident.Waiting, verdict(guard.Verdict{Guard: "G14", Outcome: guard.Hold, Until: now.Add(time.Hour)}))
		}, overview.Waiting, true, "SQL01 needs you", ""},
		{"a long wait before the fault is confirmed", func(f fixture) {
			f.breaks("SQL01", sql, evidence.Service, incident.Waiting, func(i *incident.Incident) {
				i.Verdicts = []guard.Verdict{
					{Guard: "G14", Outcome: guard.Hold, Until: now.Add(time.Hour)}, {Guard: "G8", Outcome: guard.Hold, Reason: "more_rounds"},
				}
			})
		}, overview.Confirming, false, "Hypervigil is checking SQL01", "No action needed yet."},
		{"a long wait behind a short one", func(f fixture) {
			f.breaks("SQL01", sql, evidence.Service, incident.Waiting, func(i *incident.Incident) {
				i.Verdicts = []guard.Verdict{{Guard: "G5", Outcome: guard.Hold, Until: now.Add(time.Minute)}, {Guard: "G14", Outcome: guard.Hold, Until: now.Add(time.Hour)}}
			})
		}, overview.Waiting, true, "SQL01 needs you", ""},
		{"healthy again, and still watched", func(f fixture) {
			f.breaks("SQL01", sql, evidence.Service, incident.Verifying, acting(remedy.RestartService), func(i *incident.Incident) {
				i.HealthyAt, i.Healthy = now.Add(-time.Minute), 3
			})
		}, overview.Healed, false, "SQL01 is healthy again", "No action needed. All 5 SQL Servers are healthy."},
		{"two faults", func(f fixture) {
			f.breaks("SQL01", sql, evidence.Service, incident.Escalated)
			f.breaks("SQL03", sql, evidence.Service, incident.Proposed, offered(remedy.RestartService, ""))
		}, overview.Escalated, true, "2 faults need you", "SQL Server on SQL01 is down."},
		{
			"no alerts arrive", func(f fixture) { f.WatchdogMissing = true },
			overview.NotReady, true, "Hypervigil is not ready", "No alerts arrive from Alertmanager",
		},
		{"paused", func(f fixture) {
			f.Pauses["p"] = guard.Pause{ID: "p", Owner: "oncall1", Reason: "storage maintenance", Expires: now.Add(time.Hour)}
		}, overview.Paused, false, "Automatic recovery is paused", "By oncall1: storage maintenance."},
		{"a pause that is over", func(f fixture) {
			f.Pauses["p"] = guard.Pause{ID: "p", Expires: now.Add(-time.Second)}
		}, overview.Healthy, false, "All 5 SQL Servers are healthy", ""},
		{
			"a failed action is not acknowledged", func(f fixture) {
				f.breaks("SQL01", sql, evidence.Service, incident.Escalated, func(i *incident.Incident) { i.ClosedAt, i.Latches = now.Add(-48*time.Hour), true })
			}, overview.RecoveryOff, true, "Automatic recovery of SQL01 is off", "until you allow it again",
		},
		{"a drained node", func(f fixture) {
			f.cluster(func(c *incident.Cluster) {
				c.Seen.Nodes = []wmi.Node{{Name: "HV1"}, {Name: "HV2", Status: wmi.NodeDrainCompleted}}
			})
		}, overview.Degraded, false, "All 5 SQL Servers are healthy, but hv-cl1 is degraded", "HV2: drained."},
		{"no quorum", func(f fixture) {
			f.cluster(func(c *incident.Cluster) { c.Seen.At = now.Add(-time.Hour) })
		}, overview.Down, true, "hv-cl1 has no quorum", "The cluster runs no VM without it. Act now."},
		{"a SQL Server that has just stopped answering", func(f fixture) {
			f.answers("SQL04", func(a *incident.Answer) { a.Up = now.Add(-90 * time.Second) })
		}, overview.Unknown, false, "Unknown whether SQL Server on SQL04 works", "Not read since 03:11:10 UTC. No action needed yet"},
		{"a SQL Server that rejects the password", func(f fixture) {
			f.answers("SQL04", func(a *incident.Answer) {
				a.Login, a.Up = evidence.Reading[evidence.Login]{At: now, Failure: dial.Auth}, now.Add(-time.Hour)
			})
		}, overview.Unknown, true, "Unknown whether SQL Server on SQL04 works", "password rejected"},
		{"a SQL Server without an alert", func(f fixture) {
			f.answers("SQL04", func(a *incident.Answer) {
				a.Login, a.Up = loginAt(now, evidence.Login{Reason: dial.LoginTimeout}), now.Add(-3*time.Minute)
			})
		}, overview.Down, true, "SQL Server on SQL04 is down", "Act now: no alert has started a recovery, so Hypervigil does nothing about it. The other 4"},
		{"one with an incident, and one without", func(f fixture) {
			f.breaks("SQL01", sql, evidence.Hang, incident.Escalated)
			f.answers("SQL04", func(a *incident.Answer) { a.Up = now.Add(-3 * time.Minute) })
		}, overview.Escalated, true, "Unknown whether SQL Server on SQL04 works, and SQL01 needs you", "logins. Unknown whether SQL Server on SQL04 works. "},
		{"a port that refuses", func(f fixture) {
			f.answers("SQL04", func(a *incident.Answer) { a.Login = loginAt(now, evidence.Login{Reason: dial.Refused}) })
		}, overview.Down, false, "SQL Server on SQL04 is down", "waits for the alert"},
		{"a suspect database", func(f fixture) {
			f.answers("SQL04", func(a *incident.Answer) {
				a.Worse = map[string]incident.WorseDatabase{"sales": {State: "SUSPECT", Since: now.Add(-time.Hour)}}
			})
		}, overview.Degraded, true, "SQL Server on SQL04 has a database that cannot be used", "Database sales is suspect. Act now"},
		{
			"nothing is configured", func(f fixture) { f.Config = &config.Config{} },
			overview.Unknown, false, "No VMs are configured", "hypervigil.yml",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			w := healthy()
			tt.do(w)
			got := overview.Of(w.State, now).Headline
			if got.State != tt.state || got.NeedsOperator != tt.needs || got.Title != tt.title || !strings.Contains(got.Text, tt.text) {
				t.Errorf("headline = %+v\nwant %s, needs operator %t, %q, %q", got, tt.state, tt.needs, tt.title, tt.text)
			}
		})
	}
}

// uplinkLost is a newest reading that shows why a VM has no network.
func uplinkLost(i *incident.Incident) {
	bound := true
	i.Snapshots = []*evidence.Snapshot{{Uplinks: evidence.Reading[[]wmi.Uplink]{At: now, Value: []wmi.Uplink{
		{Name: "Ethernet 1", Media: wmi.MediaDisconnected}, {Name: "Ethernet 2", Media: wmi.MediaDisconnected, Bound: &bound},
	}}}}
}

// seenUp is a newest reading in which another node sees the VM's node running, and the VM's group like this.
func seenUp(g wmi.Group) func(*incident.Incident) {
	return func(i *incident.Incident) {
		i.OwnerBefore = "HV1"
		i.Snapshots = append(i.Snapshots, &evidence.Snapshot{Views: map[string]evidence.Reading[wmi.View]{
			"HV2": {At: now, Value: wmi.View{By: "HV2", Nodes: []wmi.Node{{Name: "HV1", State: wmi.NodeUp}}, Groups: []wmi.Group{g}}},
		}})
	}
}

// TestAVMThatTheClusterStartsIsNotGivenUp: whoever reads that may start it by hand in the middle of the failover.
func TestAVMThatTheClusterStartsIsNotGivenUp(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		group wmi.Group
		want  string
		after string // the title when SQL Server accepts logins again
	}{
		{wmi.Group{State: wmi.GroupOnline, Owner: "HV2"}, "SQL01 is not back yet", "SQL01 was down"},
		{wmi.Group{State: wmi.GroupPending, Owner: "HV2"}, "SQL01 is not back yet", "SQL01 was down"},
		{wmi.Group{State: wmi.GroupUnknown, Owner: "HV2"}, "SQL01 is not back yet", "SQL01 was down"},
		{wmi.Group{State: wmi.GroupOffline, Status: wmi.GroupWaitingToStart, Owner: "HV2"}, "SQL01 is not back yet", "SQL01 was down"},
		{wmi.Group{State: wmi.GroupOffline, Owner: "HV2"}, "hv-cl1 does not run SQL01", "hv-cl1 did not run SQL01"},
		{wmi.Group{State: wmi.GroupFailed, Owner: "HV2"}, "hv-cl1 does not run SQL01", "hv-cl1 did not run SQL01"},
	} {
		w := healthy()
		w.breaks("SQL01", evidence.NoInstance, evidence.Host, incident.Waiting, seenUp(tt.group))
		i, _ := w.Incidents.Get("SQL01.-.host")
		if got := overview.Title(w.State, &i); got != tt.want {
			t.Errorf("%s: %q, want %q", tt.group.State, got, tt.want)
		}
		seenUp(wmi.Group{State: wmi.GroupOnline, Owner: "HV2"})(&i)
		i.Snapshots[1].Login = loginAt(now, evidence.Login{Up: true})
		if got := overview.Title(w.State, &i); got != tt.after {
			t.Errorf("%s, and then online: %q, want %q", tt.group.State, got, tt.after)
		}
	}
}

// TestOneCauseIsOneRow: the VMs that one fault affects are not separate faults.
func TestOneCauseIsOneRow(t *testing.T) {
	t.Parallel()
	const vm = evidence.NoInstance
	storm := verdict(guard.Verdict{Guard: "G17", Outcome: guard.Hold, Reason: "storm"})
	for _, tt := range []struct {
		name string
		do   func(fixture)
		want []string
	}{
		{"the uplink of a node", func(f fixture) {
			f.breaks("SQL03", vm, evidence.Network, incident.Proposed, offered(remedy.LiveMigrate, "HV1"))
			f.breaks("SQL04", vm, evidence.Network, incident.Confirming)
		}, []string{"2 VMs on node HV2 have no network connection"}},
		{"the uplink of a node, which was read", func(f fixture) {
			f.breaks("SQL03", vm, evidence.Network, incident.Waiting, uplinkLost)
		}, []string{"SQL03 has no network connection (uplink Ethernet 2 of the node is disconnected)"}},
		{"a SQL Server that accepts logins again", func(f fixture) {
			f.breaks("SQL03", "MSSQLSERVER", evidence.Hang, incident.Verifying, up)
		}, []string{"SQL Server on SQL03 did not accept logins"}},
		{"two nodes", func(f fixture) {
			f.breaks("SQL01", vm, evidence.Network, incident.Confirming)
			f.breaks("SQL04", vm, evidence.Network, incident.Confirming)
		}, []string{"SQL01 has no network connection", "SQL04 has no network connection"}},
		{"a lost node", func(f fixture) {
			for _, name := range []string{"SQL01", "SQL02"} {
				f.breaks(name, vm, evidence.Host, incident.Waiting, func(i *incident.Incident) { i.OwnerBefore = "HV1" })
			}
		}, []string{"Node HV1 of hv-cl1 is down: 2 VMs affected"}},
		{"VMs that the cluster has given up", func(f fixture) {
			for _, name := range []string{"SQL01", "SQL02"} {
				f.breaks(name, vm, evidence.Host, incident.Waiting, seenUp(wmi.Group{State: wmi.GroupFailed}))
			}
		}, []string{"hv-cl1 does not run 2 VMs"}},
		{"VMs that the cluster is starting", func(f fixture) {
			for _, name := range []string{"SQL01", "SQL02"} {
				f.breaks(name, vm, evidence.Host, incident.Waiting, seenUp(wmi.Group{State: wmi.GroupPending}))
			}
		}, []string{"2 VMs in hv-cl1 are not back yet"}},
		{"one VM that the cluster has given up", func(f fixture) {
			f.breaks("SQL01", vm, evidence.Host, incident.Waiting, seenUp(wmi.Group{State: wmi.GroupFailed}))
		}, []string{"hv-cl1 does not run SQL01"}},
		{"a storm", func(f fixture) {
			f.breaks("SQL01", "MSSQLSERVER", evidence.Service, incident.Waiting, storm)
			f.breaks("SQL03", "MSSQLSERVER", evidence.Hang, incident.Waiting, storm)
			f.breaks("SQL04", vm, evidence.Guest, incident.Waiting, storm)
		}, []string{"Many VMs in hv-cl1 fail at once"}},
		{"what another incident explains", func(f fixture) {
			f.breaks("SQL02", vm, evidence.Guest, incident.Confirming)
			f.breaks("SQL02", "SALES", evidence.Service, incident.Waiting, func(i *incident.Incident) { i.ExplainedBy = "SQL02.-.guest" })
		}, []string{"The guest OS of SQL02 does not respond"}},
		{"two crashes", func(f fixture) {
			f.breaks("SQL01", "MSSQLSERVER", evidence.Service, incident.Acting)
			f.breaks("SQL03", "MSSQLSERVER", evidence.Service, incident.Escalated)
		}, []string{"SQL Server on SQL03 is down", "SQL Server on SQL01 is down"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			w := healthy()
			tt.do(w)
			o := overview.Of(w.State, now)
			var got []string
			affected := 0
			for _, c := range o.Causes {
				got, affected = append(got, c.Title), affected+len(c.Affected)
			}
			if !slices.Equal(got, tt.want) || affected != w.Incidents.Len() {
				t.Errorf("causes = %q with %d incidents, want %q with all %d", got, affected, tt.want, w.Incidents.Len())
			}
		})
	}
}

// TestWhereEverythingIs: VMs stand below the node that owns them, with their last move and their state.
func TestWhereEverythingIs(t *testing.T) {
	t.Parallel()
	w := healthy()
	w.breaks("SQL02", "SALES", evidence.Service, incident.Acting, acting(remedy.RestartService))
	w.owns(w.Config.Clusters[0].VirtualMachines[0], "HV2", now.Add(-time.Minute))
	w.cluster(func(c *incident.Cluster) {
		r := evidence.Reading[evidence.Capacity]{At: now, Value: evidence.Capacity{
			MemoryFree: 1 << 30, MemoryTotal: 4 << 30, Volumes: []wmi.SharedVolume{{Name: "Volume1", Fault: wmi.VolumeFaultNoAccess}},
		}}
		c.Seen.Hosts = map[string]incident.Host{"HV1": {Capacity: r}}
	})
	o := overview.Of(w.State, now)
	cl := o.Clusters[0]
	var got []string
	for _, n := range cl.Nodes {
		for _, vm := range n.VMs {
			got = append(got, fmt.Sprint(n.Name, " ", vm.Name, " ", vm.State, " ", vm.MovedFrom))
		}
	}
	want := []string{"HV1 SQL02 acting ", "HV2 SQL01 healthy HV1", "HV2 SQL03 healthy ", "HV2 SQL04 healthy "}
	if !slices.Equal(got, want) {
		t.Errorf("VMs = %q, want %q", got, want)
	}
	if sales := cl.Nodes[0].VMs[0].SQLServers; sales[0].State != overview.Healthy || sales[1].State != overview.Acting {
		t.Errorf("SQL Servers of SQL02 = %+v, want only SALES acting", sales)
	}
	if cl.State != overview.Down || cl.Text != "Volume1: no access on HV1" || cl.Nodes[0].MemoryFree != 1<<30 {
		t.Errorf("cluster = %+v, want its lost volume and the memory of HV1", cl)
	}
	if o.SQLServers.Total != 5 || o.SQLServers.States[overview.Healthy] != 4 || o.VMs.States[overview.Healthy] != 3 {
		t.Errorf("counts = %+v and %+v, want 4 of 5 SQL Servers and 3 of 4 VMs healthy", o.SQLServers, o.VMs)
	}
}

// TestAnActionByHandIsNoFault: it names its operator, and calls nobody.
func TestAnActionByHandIsNoFault(t *testing.T) {
	t.Parallel()
	for phase, want := range map[incident.Phase]struct {
		title string
		state overview.State
		ended bool
	}{
		incident.Acting:  {"ada is live-migrating SQL01 to HV2", overview.Acting, false},
		incident.Healed:  {"ada live-migrated SQL01 to HV2", overview.Done, true},
		incident.Refused: {"ada could not live-migrate SQL01 to HV2", overview.Blocked, true},
	} {
		w := healthy()
		w.breaks("SQL01", evidence.NoInstance, evidence.Planned, phase, func(i *incident.Incident) {
			i.ByHand, i.Ladder = &guard.ByHand{By: "ada", Reason: "patches", To: "HV2"}, []remedy.Rung{remedy.LiveMigrate}
			if want.ended {
				i.ClosedAt = now.Add(-time.Minute)
			}
		})
		o := overview.Of(w.State, now)
		list := o.Causes
		if want.ended {
			list = o.Healed
		}
		if len(list) != 1 || list[0].Title != want.title || list[0].State != want.state || o.Headline.NeedsOperator {
			t.Errorf("%s: %+v, headline %+v; want %q, %s, and no operator needed", phase, list, o.Headline, want.title, want.state)
		}
	}
}

// TestRecoveryOnHold: a policy that allows actions does not mean that one would start now.
func TestRecoveryOnHold(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		do     func(fixture)
		onHold int
	}{
		"nothing":              {func(fixture) {}, 0},
		"a pause of one VM":    {func(f fixture) { f.Pauses["p"] = guard.Pause{ID: "p", Cluster: "hv-cl1", VM: "SQL01"} }, 1},
		"a pause of an action": {func(f fixture) { f.Pauses["p"] = guard.Pause{ID: "p", Rung: remedy.LiveMigrate} }, 0},
		"a storm":              {func(f fixture) { f.cluster(func(c *incident.Cluster) { c.LastStorm = now.Add(-time.Minute) }) }, 4},
		"no alerts":            {func(f fixture) { f.WatchdogMissing = true }, 4},
	} {
		w := healthy()
		tt.do(w)
		if got := overview.Of(w.State, now).Hypervigil.Recovery; got[overview.OnHold] != tt.onHold || got[string(config.Act)] != 4-tt.onHold {
			t.Errorf("%s: %v, want %d of 4 VMs on hold", name, got, tt.onHold)
		}
	}
}

func TestAdvise(t *testing.T) {
	t.Parallel()
	start := []string{"Invoke-Command -ComputerName 'SQL01' { Start-Service -Name 'MSSQLSERVER' }"}
	stop := guard.Verdict{Guard: "G31", Outcome: guard.Refuse, Reason: "clean_stop", Unblock: "start SQL Server when the work on it is done"}
	approved := []incident.Approval{{Approval: guard.Approval{By: "ada"}}}
	for name, tt := range map[string]struct {
		i    incident.Incident
		want overview.Advice
	}{
		"stopped on purpose": {
			incident.Incident{Phase: incident.Refused, Checks: incident.Checks{Deliberate: true, Plan: start, Verdicts: []guard.Verdict{stop}}},
			overview.Advice{Hint: guard.Hint{Text: "Start SQL Server when the work on it is done"}, Commands: start},
		},
		"a wait that ends by itself": {
			incident.Incident{Phase: incident.Waiting, Checks: incident.Checks{Verdicts: []guard.Verdict{{Guard: "G10", Outcome: guard.Hold, Unblock: "wait; Hypervigil checks again when the VM has settled"}}}},
			overview.Advice{},
		},
		"another machine may answer under its name": {
			incident.Incident{Phase: incident.Refused, Checks: incident.Checks{Plan: start, Verdicts: []guard.Verdict{
				{Guard: "G33", Outcome: guard.Refuse, Unblock: "correct the address"},
			}}},
			overview.Advice{Hint: guard.Hint{Text: "Correct the address"}},
		},
		"Hypervigil is about to do what was approved": {
			incident.Incident{Phase: incident.Confirming, Checks: incident.Checks{Plan: start}, Operators: incident.Operators{Approvals: approved}}, overview.Advice{},
		},
		"what was approved is blocked": {
			incident.Incident{Phase: incident.Refused, Checks: incident.Checks{Plan: start, Verdicts: []guard.Verdict{stop}}, Operators: incident.Operators{Approvals: approved}},
			overview.Advice{Hint: guard.Hint{Text: "Start SQL Server when the work on it is done"}, Commands: start},
		},
		"Hypervigil is acting": {incident.Incident{Phase: incident.Acting, Checks: incident.Checks{Plan: start}}, overview.Advice{}},
		"a plan to approve":    {incident.Incident{Phase: incident.Proposed, Checks: incident.Checks{Plan: start}, Operators: incident.Operators{Offer: &incident.Offer{}}}, overview.Advice{}},
	} {
		if got := overview.Advise(&tt.i); got.Hint != tt.want.Hint || !slices.Equal(got.Commands, tt.want.Commands) {
			t.Errorf("%s: %+v, want %+v", name, got, tt.want)
		}
	}
}

// TestWhetherAnApprovalWillBeNeeded follows from G23 alone: the policy may have accepted what other checks propose, or forbid every command.
func TestWhetherAnApprovalWillBeNeeded(t *testing.T) {
	t.Parallel()
	undo := guard.Verdict{Guard: "G36", Outcome: guard.Propose}
	for name, tt := range map[string]struct {
		approval guard.Verdict
		want     bool
	}{
		"needed":                  {guard.Verdict{Guard: "G23", Outcome: guard.Propose, Reason: "approval_needed"}, true},
		"accepted by the policy":  {guard.Verdict{Guard: "G23", Outcome: guard.Pass}, false},
		"of no use, mode observe": {guard.Verdict{Guard: "G23", Outcome: guard.Propose, Reason: "mode_observe"}, false},
	} {
		s := incident.New(&config.Config{}, time.Now())
		c := overview.One(&s, &incident.Incident{Phase: incident.Waiting, Checks: incident.Checks{Verdicts: []guard.Verdict{undo, tt.approval}}}, time.Now())
		if got := strings.Contains(c.NoAction(), "ask for your approval"); got != tt.want {
			t.Errorf("%s: %q, want an approval: %t", name, c.NoAction(), tt.want)
		}
	}
}

// TestTheClusterMayStillRecoverTheVM: until its time is over, a limit that lasts longer calls nobody.
func TestTheClusterMayStillRecoverTheVM(t *testing.T) {
	t.Parallel()
	limit := guard.Verdict{Guard: "G14", Outcome: guard.Hold, Reason: "cool_down", Until: now.Add(30 * time.Minute)}
	first := guard.Verdict{Guard: "G12", Outcome: guard.Hold, Reason: "cluster_first", Until: now.Add(5 * time.Minute)}
	i := incident.Incident{Subject: evidence.Subject{Fault: evidence.Host}, Phase: incident.Waiting, Checks: incident.Checks{Verdicts: []guard.Verdict{limit, first}}}
	if v, _ := overview.Decisive(&i); v.Guard != "G12" {
		t.Errorf("%s decides, want G12", v.Guard)
	}
	if state, needs := overview.Classify(&i, now); state != overview.Waiting || needs {
		t.Errorf("%s, needs an operator: %t; want a wait that needs nobody", state, needs)
	}
	i.Verdicts = i.Verdicts[:1]
	if _, needs := overview.Classify(&i, now); !needs {
		t.Error("nobody hears of a limit of half an hour after the cluster's time")
	}
}
