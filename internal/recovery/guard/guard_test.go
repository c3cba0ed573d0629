package guard_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

var now = time.Date(2026, 11, 23, 8, 0, 0, 0, time.UTC)

const grp = "Group of SQL01"

func known[T any](v T) evidence.Reading[T] { return evidence.Reading[T]{Value: v, At: now} }

func lost[T any](why dial.Reason) evidence.Reading[T] {
	return evidence.Reading[T]{At: now, Failure: why}
}

// silent is the reading of a SQL Server that last reported its health 80 s ago, on a connection that is still open.
func silent() evidence.Reading[evidence.Diagnostics] {
	r := lost[evidence.Diagnostics](dial.QueryTimeout)
	r.Value = evidence.Diagnostics{Received: now.Add(-80 * time.Second), Silent: true}
	return r
}

func view(by string) wmi.View {
	return wmi.View{
		By:     by,
		Info:   wmi.Info{SameSubnetDelay: time.Second, SameSubnetThreshold: 10, ResiliencyDefaultPeriod: 240 * time.Second},
		Nodes:  []wmi.Node{{Name: "HV1", DynamicWeight: 1}, {Name: "HV2", DynamicWeight: 1}, {Name: "HV3", DynamicWeight: 1}},
		Groups: []wmi.Group{{Name: grp, Owner: "HV1", State: wmi.GroupOnline, PersistentState: true, FailoverThreshold: 0xFFFFFFFF, FailoverPeriod: 6 * time.Hour}},
	}
}

// deadService is a reading with a crashed SQL Server, and everything else healthy.
func deadService(at time.Time) *evidence.Snapshot {
	return &evidence.Snapshot{
		Started: at, Finished: at,
		Alert:      known(evidence.Alert{Active: true, Asked: 1, Reachable: 1}),
		Login:      known(evidence.Login{Reason: dial.Refused}),
		Service:    known(wmi.Service{Name: "MSSQLSERVER", State: wmi.ServiceStopped, StartMode: "Auto", ExitCode: 1067}),
		Dependents: known([]wmi.Service{{Name: "SQLSERVERAGENT", State: wmi.ServiceRunning}}),
		Process:    known(wmi.Process{}),
		Events:     known([]wmi.Event{{ID: 7034, At: at}}),
		Guest:      known(wmi.GuestIdentity{ComputerName: "SQL01", ProductUUID: "44454c4c-4c00-1031-8054-b4c04f4b4d31"}),
		Host:       known(wmi.VirtualMachine{ID: "vm-1", State: wmi.VMRunning, OperationalStatus: []uint16{2}, Heartbeat: wmi.HeartbeatOK, Uptime: 12 * time.Hour}),
		Views:      map[string]evidence.Reading[wmi.View]{"HV1": known(view("HV1")), "HV2": known(view("HV2")), "HV3": known(view("HV3"))},
		Self:       known(evidence.Self{}),
		Setup:      known([]wmi.Process(nil)),
		Dumps:      known([]wmi.Process(nil)),
		StormCheck: known(evidence.StormCheck{
			Watched:  []evidence.Sibling{{VM: "SQL02", Owner: "HV2"}, {VM: "SQL03", Owner: "HV3"}, {VM: "SQL04", Owner: "HV1"}},
			Controls: []evidence.Control{{Address: "dns", OK: true}, {Address: "gw", OK: true}},
		}),
	}
}

// passing is an input that every guard passes: a crashed SQL Server in the lab.
func passing() guard.Input {
	return guard.Input{
		Now: now, Incident: "i1",
		Subject: evidence.Subject{VM: evidence.VM{Cluster: "c", Name: "SQL01"}, Instance: "MSSQLSERVER", Fault: evidence.Service},
		Rung:    remedy.RestartService, Group: grp, Service: "MSSQLSERVER",
		Policy: &config.Policy{Mode: config.Act, HealthCheckTimeout: 30 * time.Second, Limits: config.DefaultLimits()}, MaxMode: config.Act,
		Opened: now.Add(-2 * time.Second), StartsAt: now.Add(-3 * time.Second), StopEvent: guard.StopEvent{Read: true},
		Snapshots: []*evidence.Snapshot{deadService(now.Add(-1100 * time.Millisecond)), deadService(now.Add(-50 * time.Millisecond))},
		HoldOff:   time.Minute, Started: now.Add(-time.Hour), LastWatchdog: now.Add(-time.Minute), Samples: 5, Lab: true,
		Identity: evidence.Identity{At: now.Add(-time.Hour), Binding: evidence.Binding{
			VMID: "vm-1", ComputerName: "SQL01", ProductUUID: "44454c4c-4c00-1031-8054-b4c04f4b4d31",
		}, Baseline: map[string]evidence.Baseline{"MSSQLSERVER": {At: now.Add(-time.Hour)}}},
		Owners:  []guard.Ownership{{Node: "HV1", Since: now.Add(-time.Hour)}},
		VMStats: evidence.VMStats{Work: map[string]evidence.Reading[evidence.Work]{"MSSQLSERVER": {At: now.Add(-10 * time.Second)}}}, Instances: []string{"MSSQLSERVER"},
		Info: view("HV1").Info,
	}
}

func TestEveryGuardPassesAPlainDeadService(t *testing.T) {
	t.Parallel()
	for _, v := range guard.Evaluate(passing()) {
		if v.Outcome != guard.Pass {
			t.Errorf("%s %s: %s %q: %s", v.Guard, v.Name, v.Outcome, v.Reason, v.Detail)
		}
	}
	if v, stop := guard.Decide(guard.Evaluate(passing())); stop {
		t.Errorf("Decide = %+v, want nothing that stops", v)
	}
}

// TestOnTheLabEveryAddressIsALoopback, so an address does not show where Hypervigil runs (G18).
func TestOnTheLabEveryAddressIsALoopback(t *testing.T) {
	t.Parallel()
	in := passing()
	beforeReset(func(r *evidence.Snapshot) { r.Self.Value.Loopback = true })(&in)
	if v := says(t, "G18", in); v.Outcome != guard.Pass {
		t.Errorf("%s %q: %s", v.Outcome, v.Reason, v.Detail)
	}
}

// each applies a change to every reading of an input.
func each(change func(*evidence.Snapshot)) func(*guard.Input) {
	return func(in *guard.Input) {
		for n := range in.Snapshots {
			change(in.Snapshots[n])
		}
	}
}

// latest applies a change to the newest reading.
func latest(change func(*evidence.Snapshot)) func(*guard.Input) {
	return func(in *guard.Input) { change(in.Snapshots[len(in.Snapshots)-1]) }
}

// beforeReset is latest for a rung that ends the guest.
func beforeReset(change func(*evidence.Snapshot)) func(*guard.Input) {
	return func(in *guard.Input) {
		in.Rung = remedy.ResetVM
		latest(change)(in)
	}
}

func groups(change func(*wmi.Group)) func(*guard.Input) {
	return each(func(r *evidence.Snapshot) {
		views := map[string]evidence.Reading[wmi.View]{}
		for by, v := range r.Views {
			v.Value.Groups = []wmi.Group{v.Value.Groups[0]}
			change(&v.Value.Groups[0])
			views[by] = v
		}
		r.Views = views
	})
}

func past(p guard.Attempt) func(*guard.Input) {
	return func(in *guard.Input) {
		p.VM, p.Instance, p.Incident = in.Subject.VM, in.Subject.Instance, "i0"
		in.Attempts = append(in.Attempts, p)
	}
}

func TestVerdicts(t *testing.T) {
	t.Parallel()
	// Each row changes one thing about an input that passes, and names the guard that must notice it.
	tests := []struct {
		name    string
		change  func(*guard.Input)
		guard   string
		outcome guard.Outcome
		reason  string
	}{
		{"an action on the subject is in flight", past(guard.Attempt{Rung: remedy.RestartService, Started: now.Add(-time.Minute)}), "G5", guard.Hold, "in_flight"},
		{"the alert is older than the last action's end", past(guard.Attempt{Started: now.Add(-time.Minute), Ended: now.Add(-time.Second)}), "G5", guard.Refuse, "old_alert"},
		{"a new alert right after the last action", func(in *guard.Input) {
			past(guard.Attempt{Started: now.Add(-time.Minute), Ended: in.StartsAt.Add(-time.Second)})(in)
		}, "G5", guard.Hold, "settling"},
		{"the alert has no start", func(in *guard.Input) { in.StartsAt = time.Time{} }, "G6", guard.Refuse, "no_start"},
		{"the alert is 16 minutes old", func(in *guard.Input) { in.StartsAt = now.Add(-16 * time.Minute) }, "G6", guard.Propose, "too_old"},
		{"the alert is five minutes in the future", func(in *guard.Input) { in.StartsAt = now.Add(5 * time.Minute) }, "G6", guard.Propose, "future"},
		{"everything is paused", func(in *guard.Input) {
			in.Pauses = []guard.Pause{{ID: "p", Owner: "ada", Expires: now.Add(time.Hour)}}
		}, "G21", guard.Hold, "paused"},
		{"it is a change window", func(in *guard.Input) { in.ChangeWindow = "patch night" }, "G21", guard.Hold, "change_window"},
		{"the group is locked", groups(func(g *wmi.Group) { g.Status |= wmi.GroupLocked }), "G21", guard.Hold, "locked"},
		{"the owner is drained", latest(func(r *evidence.Snapshot) {
			v := view("HV1")
			v.Nodes[0].Status = wmi.NodeDrainInProgress
			r.Views = map[string]evidence.Reading[wmi.View]{"HV1": known(v)}
		}), "G21", guard.Hold, "maintenance"},
		{"the policy observes", func(in *guard.Input) { in.Policy.Mode = config.Observe }, "G22", guard.Refuse, "mode_observe"},
		{"the policy proposes", func(in *guard.Input) { in.Policy.Mode = config.Propose }, "G22", guard.Propose, "mode_propose"},
		{"the rung is overridden", func(in *guard.Input) {
			in.Policy.Rungs = map[string]config.Mode{config.RungRestartService: config.Observe}
		}, "G22", guard.Refuse, "mode_observe"},
		{"Watchdog stays away", func(in *guard.Input) { in.LastWatchdog = now.Add(-guard.MaxWatchdogAge - time.Second) }, "G29", guard.Refuse, "silent"},
		{"nobody knows when Watchdog came", func(in *guard.Input) { in.LastWatchdog = time.Time{} }, "G29", guard.Refuse, "never_heard"},
		{"the cluster observes", func(in *guard.Input) { in.MaxMode = config.Observe }, "G22", guard.Refuse, "mode_observe"},
		{"the cluster proposes", func(in *guard.Input) { in.MaxMode = config.Propose }, "G22", guard.Propose, "mode_propose"},
		{"the cluster's mode is unknown", func(in *guard.Input) { in.MaxMode = "" }, "G22", guard.Refuse, "mode_unknown"},
		{"weaker limits outside the lab", func(in *guard.Input) { in.Lab, in.RelaxedLimits = false, []string{"hold"} }, "G22", guard.Refuse, "weaker_limits"},
		{"a rung that nobody knows", func(in *guard.Input) { in.Rung = "format_disk" }, "G22", guard.Propose, "rung_proposed"},
		{"the instance is a failover cluster's", func(in *guard.Input) {
			in.Identity.Baseline = map[string]evidence.Baseline{"MSSQLSERVER": {Clustered: true}}
		}, "G11", guard.Refuse, "failover_cluster_instance"},
		{"the instance has availability groups", func(in *guard.Input) {
			in.Identity.Baseline = map[string]evidence.Baseline{"MSSQLSERVER": {Hadr: true}}
		}, "G11", guard.Refuse, "availability_groups"},
		{"whether it is clustered was never read", func(in *guard.Input) { in.Identity.Baseline = nil }, "G11", guard.Refuse, "unread"},
		{"who owns the guest's faults is not read", func(in *guard.Input) { in.Rung = remedy.ResetVM }, "G11", guard.Hold, "unread"},
		{"a move of what was never read", func(in *guard.Input) { in.Rung, in.Identity.Baseline = remedy.LiveMigrate, nil }, "G11", guard.Refuse, "unread"},
		{"a move of another instance that is clustered", func(in *guard.Input) {
			in.Rung, in.Identity.Baseline = remedy.LiveMigrate, map[string]evidence.Baseline{"MSSQLSERVER": {}, "REPORTING": {Clustered: true}}
		}, "G11", guard.Refuse, "failover_cluster_instance"},
		{"a move of another instance in an availability group", func(in *guard.Input) {
			in.Rung, in.Identity.Baseline = remedy.LiveMigrate, map[string]evidence.Baseline{"MSSQLSERVER": {}, "REPORTING": {Hadr: true}}
		}, "G11", guard.Refuse, "availability_groups"},
		{"who owns the network's faults was not read", func(in *guard.Input) { in.Rung, in.Subject.Fault = remedy.LiveMigrate, evidence.Network }, "G11", guard.Hold, "unread"},
		{"the receiver has just started", func(in *guard.Input) { in.Started = now.Add(-59 * time.Second) }, "G13", guard.Hold, "hold_off"},
		{"two samples only", func(in *guard.Input) { in.Samples = 2 }, "G13", guard.Hold, "samples"},
		{"a failure latches", func(in *guard.Input) { in.Latched = "i0" }, "G14", guard.Refuse, "latched"},
		{"cool-down", past(guard.Attempt{Started: now.Add(-30 * time.Minute), Ended: now.Add(-29 * time.Minute), Verified: true}), "G14", guard.Hold, "cool_down"},
		{"nobody knows what became of a command", func(in *guard.Input) {
			in.Policy.Limits.CoolDown = time.Minute
			past(guard.Attempt{Started: now.Add(-16 * time.Minute), Ended: now.Add(-14 * time.Minute), Lost: true})(in)
		}, "G14", guard.Hold, "answer_lost"},
		{"two service restarts within the hour", func(in *guard.Input) {
			for range 2 {
				past(guard.Attempt{Rung: remedy.RestartService, Started: now.Add(-50 * time.Minute), Ended: now.Add(-49 * time.Minute)})(in)
			}
		}, "G15", guard.Propose, "service_restarts_per_hour"},
		{"three actions within the day", func(in *guard.Input) {
			for range 3 {
				past(guard.Attempt{Rung: remedy.ResetVM, Started: now.Add(-20 * time.Hour), Ended: now.Add(-19 * time.Hour)})(in)
			}
		}, "G15", guard.Propose, "actions_per_24h"},
		{"a rung in flight elsewhere in the cluster", func(in *guard.Input) {
			in.Attempts = []guard.Attempt{{VM: evidence.VM{Cluster: "c", Name: "SQL02"}, Started: now.Add(-time.Second)}}
		}, "G16", guard.Hold, "in_flight"},
		{"two begun within ten minutes elsewhere", func(in *guard.Input) {
			p := guard.Attempt{VM: evidence.VM{Cluster: "c", Name: "SQL02"}, Started: now.Add(-9 * time.Minute), Ended: now.Add(-8 * time.Minute)}
			in.Attempts = []guard.Attempt{p, p}
		}, "G16", guard.Hold, "per_10_minutes"},
		{"four begun within the hour elsewhere", func(in *guard.Input) {
			p := guard.Attempt{VM: evidence.VM{Cluster: "c", Name: "SQL02"}, Started: now.Add(-50 * time.Minute), Ended: now.Add(-49 * time.Minute)}
			in.Attempts = []guard.Attempt{p, p, p, p}
		}, "G16", guard.Hold, "per_hour"},
		{"never touch", func(in *guard.Input) { in.NeverTouch = true }, "G18", guard.Refuse, "never_touch"},
		{"whether this program runs there is not known", beforeReset(func(r *evidence.Snapshot) { r.Self = lost[evidence.Self](dial.DNS) }), "G18", guard.Hold, "unreadable"},
		{"whether this program runs there was not asked", beforeReset(func(r *evidence.Snapshot) { r.Self = evidence.Reading[evidence.Self]{} }), "G18", guard.Hold, "unreadable"},
		{"the receiver has an address of it", beforeReset(func(r *evidence.Snapshot) { r.Self.Value.Shares = []string{"this receiver"} }), "G18", guard.Refuse, "own_machine"},
		{"the receiver's firmware has its id, in the other order", beforeReset(func(r *evidence.Snapshot) {
			r.Self.Value.IDs = []string{"4C4C4544-004C-3110-8054-B4C04F4B4D31"}
		}), "G18", guard.Refuse, "own_machine"},
		{"a loopback address, and not on the lab", func(in *guard.Input) {
			in.Lab = false
			beforeReset(func(r *evidence.Snapshot) { r.Self.Value.Loopback = true })(in)
		}, "G18", guard.Refuse, "own_machine"},
		{"no proof", func(in *guard.Input) { in.Identity = evidence.Identity{} }, "G33", guard.Refuse, "unproven"},
		{"a proof with something missing", func(in *guard.Input) { in.Identity.Missing = []string{"x"} }, "G33", guard.Refuse, "unproven"},
		{"a proof of yesterday", func(in *guard.Input) { in.Identity.At = now.Add(-25 * time.Hour) }, "G33", guard.Refuse, "proof_too_old"},
		{"another computer answers", latest(func(r *evidence.Snapshot) { r.Guest.Value.ComputerName = "CLONE" }), "G33", guard.Refuse, "other_machine"},
		{"another product UUID", latest(func(r *evidence.Snapshot) { r.Guest.Value.ProductUUID = "00000000-0000-1031-8054-b4c04f4b4d31" }), "G33", guard.Refuse, "other_machine"},
		{"another VM id", latest(func(r *evidence.Snapshot) { r.Host.Value.ID = "vm-2" }), "G33", guard.Refuse, "other_machine"},
		{"Alertmanager is unreachable", latest(func(r *evidence.Snapshot) { r.Alert = lost[evidence.Alert](dial.Refused) }), "G7", guard.Hold, "unreachable"},
		{"the alert is silenced", latest(func(r *evidence.Snapshot) { r.Alert.Value = evidence.Alert{Suppressed: true} }), "G7", guard.Hold, "suppressed"},
		{"the alert is gone", latest(func(r *evidence.Snapshot) { r.Alert.Value.Active = false }), "G7", guard.Hold, "not_active"},
		{"one round", func(in *guard.Input) { in.Snapshots = in.Snapshots[1:] }, "G8", guard.Hold, "more_rounds"},
		{"two rounds within a second", func(in *guard.Input) { in.Snapshots[0].Started = now.Add(-900 * time.Millisecond) }, "G8", guard.Hold, "more_rounds"},
		{"any login vetoes", latest(func(r *evidence.Snapshot) { r.Login.Value = evidence.Login{Up: true} }), "G8", guard.Hold, "login"},
		{"the port takes the connection", each(func(r *evidence.Snapshot) { r.Login.Value.Reason = dial.LoginTimeout }), "G8", guard.Hold, "not_refused"},
		{"the login is our own trouble", each(func(r *evidence.Snapshot) { r.Login = lost[evidence.Login](dial.Auth) }), "G8", guard.Hold, "unreadable"},
		{"the service cannot be read", each(func(r *evidence.Snapshot) { r.Service = lost[wmi.Service](dial.TCPTimeout) }), "G8", guard.Hold, "unreadable"},
		{"the service starts", each(func(r *evidence.Snapshot) { r.Service.Value.State = wmi.ServiceStartPending }), "G8", guard.Hold, "service_state"},
		{"the service runs and its process too", each(func(r *evidence.Snapshot) {
			r.Service.Value.State, r.Process = wmi.ServiceRunning, known(wmi.Process{ID: 7})
		}), "G8", guard.Hold, "service_state"},
		{"clean stop", each(func(r *evidence.Snapshot) {
			r.Service.Value.ExitCode, r.Events = 0, known([]wmi.Event{{ID: 7036, At: now}})
		}), "G31", guard.Refuse, "clean_stop"},
		{"clean stop after an older crash", each(func(r *evidence.Snapshot) {
			r.Service.Value.ExitCode = 0
			r.Events = known([]wmi.Event{{ID: 7034, At: now.Add(-time.Minute)}, {ID: 7036, At: now.Add(-time.Second)}})
		}), "G31", guard.Refuse, "clean_stop"},
		{"exit code 0 and no event log", each(func(r *evidence.Snapshot) {
			r.Service.Value.ExitCode, r.Events = 0, lost[[]wmi.Event](dial.QueryTimeout)
		}), "G31", guard.Refuse, "unknown"},
		{"never started", each(func(r *evidence.Snapshot) { r.Service.Value.ExitCode = 1077 }), "G31", guard.Refuse, "never_started"},
		{"start mode Manual", each(func(r *evidence.Snapshot) { r.Service.Value.StartMode = "Manual" }), "G31", guard.Refuse, "start_mode"},
		{"paused", each(func(r *evidence.Snapshot) { r.Service.Value.State = wmi.ServicePaused }), "G31", guard.Refuse, "paused"},
		{"stop pending", each(func(r *evidence.Snapshot) { r.Service.Value.State = wmi.ServiceStopPending }), "G31", guard.Hold, "pending"},
		{
			"a state that is not documented", each(func(r *evidence.Snapshot) { r.Service.Value.State = "Degraded" }),
			"G31", guard.Hold, "pending",
		},
		{"no owner history", func(in *guard.Input) { in.Owners = nil }, "G10", guard.Hold, "no_history"},
		{"the owner changed 30 s before the alert", func(in *guard.Input) {
			in.Owners = append(in.Owners, guard.Ownership{Node: "HV2", Since: in.StartsAt.Add(-30 * time.Second)})
			groups(func(g *wmi.Group) { g.Owner = "HV2" })(in)
		}, "G10", guard.Hold, "moved"},
		{"the alert fires again after a move", func(in *guard.Input) {
			in.FirstSign = now.Add(-100 * time.Second)
			in.Owners = []guard.Ownership{{Node: "HV2", Since: now.Add(-time.Hour)}, {Node: "HV1", Since: now.Add(-80 * time.Second)}}
		}, "G10", guard.Hold, "moved"},
		{"a view shows another owner than the last sample", groups(func(g *wmi.Group) { g.Owner = "HV2" }), "G10", guard.Hold, "moving"},
		{"three of four are sick", latest(func(r *evidence.Snapshot) {
			r.StormCheck.Value.Watched[0].Sick, r.StormCheck.Value.Watched[1].Sick = true, true
		}), "G17", guard.Hold, "storm"},
		{"a control fails", latest(func(r *evidence.Snapshot) {
			r.StormCheck.Value.Controls = []evidence.Control{{Address: "dns"}, {Address: "gw", OK: true}}
		}), "G17", guard.Hold, "storm"},
		{"one control only", latest(func(r *evidence.Snapshot) { r.StormCheck.Value.Controls = r.StormCheck.Value.Controls[:1] }), "G17", guard.Hold, "controls"},
		{"the sweep could not be made", latest(func(r *evidence.Snapshot) { r.StormCheck = lost[evidence.StormCheck](dial.Other) }), "G17", guard.Hold, "unreadable"},
		{"a storm four minutes ago", func(in *guard.Input) { in.LastStorm = now.Add(-4 * time.Minute) }, "G17", guard.Hold, "storm"},
		{"no node answers", latest(func(r *evidence.Snapshot) {
			r.Views = map[string]evidence.Reading[wmi.View]{"HV1": lost[wmi.View](dial.TCPTimeout)}
		}), "G19", guard.Hold, "no_view"},
		{"the views differ about a node", latest(func(r *evidence.Snapshot) {
			v := view("HV2")
			v.Nodes[2].State = wmi.NodeDown
			r.Views = map[string]evidence.Reading[wmi.View]{"HV1": known(view("HV1")), "HV2": known(v)}
		}), "G19", guard.Hold, "views_differ"},
		{"no quorum", latest(func(r *evidence.Snapshot) {
			v := view("HV1")
			v.Nodes[1].State, v.Nodes[2].State = wmi.NodeDown, wmi.NodeDown
			r.Views = map[string]evidence.Reading[wmi.View]{"HV1": known(v)}
		}), "G19", guard.Hold, "no_quorum"},
		{"the owner is silent", latest(func(r *evidence.Snapshot) {
			r.Views = map[string]evidence.Reading[wmi.View]{"HV1": lost[wmi.View](dial.TCPTimeout), "HV2": known(view("HV2"))}
		}), "G19", guard.Hold, "owner_silent"},
		{"the guest is silent", latest(func(r *evidence.Snapshot) { r.Guest = lost[wmi.GuestIdentity](dial.TCPTimeout) }), "G19", guard.Hold, "guest_silent"},
		{"the group is not online", groups(func(g *wmi.Group) { g.State = wmi.GroupPending }), "G19", guard.Hold, "group_state"},
		{"the group waits to be moved", groups(func(g *wmi.Group) { g.Status = wmi.GroupWaitingInQueueForMove }), "G19", guard.Hold, "group_status"},
		{"the group is unknown", func(in *guard.Input) { in.Group = "other" }, "G19", guard.Refuse, "no_group"},
	}
	for _, tt := range tests {
		t.Run(tt.guard+" "+tt.name, func(t *testing.T) {
			t.Parallel()
			in := passing()
			tt.change(&in)
			for _, v := range guard.Evaluate(in) {
				if v.Guard != tt.guard {
					continue
				}
				if v.Outcome != tt.outcome || v.Reason != tt.reason {
					t.Errorf("%s = %s %q (%s), want %s %q", v.Guard, v.Outcome, v.Reason, v.Detail, tt.outcome, tt.reason)
				}
				if v.Detail == "" {
					t.Errorf("%s says nothing an operator could read", v.Guard)
				}
			}
			if _, stop := guard.Decide(guard.Evaluate(in)); !stop {
				t.Error("Decide lets the command through")
			}
		})
	}
}

// TestWhatCannotBeReadStops removes each part of the newest reading in turn: nothing may pass then.
func TestWhatCannotBeReadStops(t *testing.T) {
	t.Parallel()
	tests := map[string]func(*evidence.Snapshot){
		"alert":   func(r *evidence.Snapshot) { r.Alert = lost[evidence.Alert](dial.Other) },
		"login":   func(r *evidence.Snapshot) { r.Login = lost[evidence.Login](dial.Other) },
		"service": func(r *evidence.Snapshot) { r.Service = lost[wmi.Service](dial.Other) },
		"guest":   func(r *evidence.Snapshot) { r.Guest = lost[wmi.GuestIdentity](dial.Other) },
		"views":   func(r *evidence.Snapshot) { r.Views = nil },
		"sweep":   func(r *evidence.Snapshot) { r.StormCheck = lost[evidence.StormCheck](dial.Other) },
	}
	for name, take := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			in := passing()
			latest(take)(&in)
			if _, stop := guard.Decide(guard.Evaluate(in)); !stop {
				t.Error("Decide lets a command through on evidence that could not be read")
			}
		})
	}
	in := passing()
	in.Snapshots = nil
	if _, stop := guard.Decide(guard.Evaluate(in)); !stop {
		t.Error("Decide lets a command through without any evidence")
	}
	if _, stop := guard.Decide(guard.Evaluate(guard.Input{Policy: &config.Policy{}})); !stop {
		t.Error("Decide lets an empty input through")
	}
}

// TestSecondOpinionTruthTable tests the row service of G8 completely: each part yes, no and unknown.
func TestSecondOpinionTruthTable(t *testing.T) {
	t.Parallel()
	logins := map[string]evidence.Reading[evidence.Login]{
		"refused": known(evidence.Login{Reason: dial.Refused}), "silent": known(evidence.Login{Reason: dial.TCPTimeout}),
		"up": known(evidence.Login{Up: true}), "hangs": known(evidence.Login{Reason: dial.LoginTimeout}), "unknown": lost[evidence.Login](dial.DNS),
	}
	services := map[string]evidence.Reading[wmi.Service]{
		"stopped": known(wmi.Service{Name: "MSSQLSERVER", State: wmi.ServiceStopped, StartMode: "Auto"}),
		"running": known(wmi.Service{Name: "MSSQLSERVER", State: wmi.ServiceRunning, StartMode: "Auto"}),
		"unknown": lost[wmi.Service](dial.TCPTimeout),
	}
	processes := map[string]evidence.Reading[wmi.Process]{
		"gone": known(wmi.Process{}), "there": known(wmi.Process{ID: 9}), "unknown": lost[wmi.Process](dial.TCPTimeout),
	}
	for l, login := range logins {
		for s, service := range services {
			for p, process := range processes {
				in := passing()
				each(func(r *evidence.Snapshot) { r.Login, r.Service, r.Process = login, service, process })(&in)
				want := (l == "refused" || l == "silent") && (s == "stopped" || s == "running" && p == "gone")
				for _, v := range guard.Evaluate(in) {
					if v.Guard == "G8" && (v.Outcome == guard.Pass) != want {
						t.Errorf("login %s, service %s, process %s: G8 = %s (%s), want pass %v", l, s, p, v.Outcome, v.Detail, want)
					}
				}
			}
		}
	}
}

func TestSilentClassesWait(t *testing.T) {
	t.Parallel()
	in := passing()
	in.Subject.Fault, in.Rung = evidence.Host, remedy.StartGroup
	for _, tt := range []struct {
		after time.Duration
		state wmi.GroupState
		want  guard.Outcome
	}{
		{309 * time.Second, wmi.GroupFailed, guard.Hold},
		{311 * time.Second, wmi.GroupFailed, guard.Pass},
		{311 * time.Second, wmi.GroupOffline, guard.Pass},
		{311 * time.Second, wmi.GroupOnline, guard.Hold},
		{311 * time.Second, wmi.GroupPending, guard.Hold},
	} {
		in := in
		in.Snapshots = []*evidence.Snapshot{deadService(now)}
		in.StartsAt = now.Add(-tt.after)
		groups(func(g *wmi.Group) { g.State = tt.state })(&in)
		for _, v := range guard.Evaluate(in) {
			if v.Guard == "G12" && v.Outcome != tt.want {
				t.Errorf("%s after the fault, group %d: G12 = %s (%s), want %s", tt.after, tt.state, v.Outcome, v.Detail, tt.want)
			}
		}
	}
}

// hanging is an input for a SQL Server that hung when the plan was made, with the current state of its service.
func hanging(kill remedy.Command, state wmi.ServiceState) func(*guard.Input) {
	return func(in *guard.Input) {
		in.Subject.Fault = evidence.Hang
		latest(func(r *evidence.Snapshot) {
			r.Login, r.Diagnostics = known(evidence.Login{Reason: dial.LoginTimeout}), silent()
			r.Process, r.Service.Value.State = known(wmi.Process{ID: kill.PID, Created: kill.Created}), state
		})(in)
	}
}

func TestRevalidate(t *testing.T) {
	t.Parallel()
	start := remedy.Command{Method: remedy.StartService, Service: "MSSQLSERVER"}
	kill := remedy.Command{Method: remedy.TerminateProcess, PID: 7, Created: now.Add(-time.Hour)}
	stop := remedy.Command{Method: remedy.StopService, Service: "SQLSERVERAGENT"}
	tests := []struct {
		name   string
		cmd    remedy.Command
		owner  string
		change func(*guard.Input)
		want   guard.Outcome
		reason string
	}{
		{"as planned", start, "HV1", func(*guard.Input) {}, guard.Pass, ""},
		{"the owner moved", start, "HV2", func(*guard.Input) {}, guard.Refuse, "moved"},
		{"somebody started it", start, "HV1", latest(func(r *evidence.Snapshot) { r.Service.Value.State = wmi.ServiceRunning }), guard.Refuse, "not_stopped"},
		{
			"Windows does not know the service's state", start, "HV1",
			latest(func(r *evidence.Snapshot) { r.Service.Value.State = wmi.ServiceUnknown }), guard.Hold, "unreadable",
		},
		{
			"the service has a state that is not documented", start, "HV1",
			latest(func(r *evidence.Snapshot) { r.Service.Value.State = "Degraded" }), guard.Hold, "unreadable",
		},
		{"the service cannot be read", start, "HV1", latest(func(r *evidence.Snapshot) { r.Service = lost[wmi.Service](dial.TCPTimeout) }), guard.Hold, "unreadable"},
		{"the host cannot be read", start, "HV1", latest(func(r *evidence.Snapshot) { r.Host = lost[wmi.VirtualMachine](dial.TCPTimeout) }), guard.Hold, "unreadable"},
		{"no view", start, "HV1", latest(func(r *evidence.Snapshot) { r.Views = nil }), guard.Hold, "unreadable"},
		{"the read is 501 ms old", start, "HV1", func(in *guard.Input) { in.Now = now.Add(501 * time.Millisecond) }, guard.Hold, "stale"},
		{"the group is queued for a move", start, "HV1", groups(func(g *wmi.Group) { g.Status = wmi.GroupWaitingInQueueForMove }), guard.Hold, "group_status"},
		{"the group is pending", start, "HV1", groups(func(g *wmi.Group) { g.State = wmi.GroupPending }), guard.Hold, "group_state"},
		{"another cluster than the lab, with limits as they are", start, "HV1", func(in *guard.Input) { in.Lab = false }, guard.Pass, ""},
		{"the lab is no lab any more", start, "HV1", func(in *guard.Input) { in.Lab, in.RelaxedLimits = false, []string{"hold"} }, guard.Refuse, "weaker_limits"},
		{"the process of the plan", kill, "HV1", hanging(kill, wmi.ServiceRunning), guard.Pass, ""},
		{"the process of the plan, which somebody has begun to stop", kill, "HV1", hanging(kill, wmi.ServiceStopPending), guard.Hold, "service_state"},
		{"the process of the plan, whose service cannot be read", kill, "HV1", func(in *guard.Input) {
			hanging(kill, wmi.ServiceRunning)(in)
			latest(func(r *evidence.Snapshot) { r.Service = lost[wmi.Service](dial.TCPTimeout) })(in)
		}, guard.Hold, "unreadable"},
		{"a dependent of what hangs", stop, "HV1", hanging(kill, wmi.ServiceRunning), guard.Pass, ""},
		{"the process of the plan, whose health check has come", kill, "HV1", func(in *guard.Input) {
			hanging(kill, wmi.ServiceRunning)(in)
			latest(func(r *evidence.Snapshot) { r.Diagnostics = known(evidence.Diagnostics{Received: now}) })(in)
		}, guard.Refuse, "speaks"},
		{"the process of the plan, which nobody hears any more", kill, "HV1", func(in *guard.Input) {
			hanging(kill, wmi.ServiceRunning)(in)
			latest(func(r *evidence.Snapshot) { r.Diagnostics = lost[evidence.Diagnostics](dial.Refused) })(in)
		}, guard.Refuse, "unheard"},
		{"and a person has approved that", kill, "HV1", func(in *guard.Input) {
			hanging(kill, wmi.ServiceRunning)(in)
			latest(func(r *evidence.Snapshot) { r.Diagnostics = lost[evidence.Diagnostics](dial.Refused) })(in)
			in.Proposed = []guard.Verdict{{Guard: "G8", Reason: "unheard"}}
		}, guard.Pass, ""},
		{"and its health check has come since", kill, "HV1", func(in *guard.Input) {
			hanging(kill, wmi.ServiceRunning)(in)
			latest(func(r *evidence.Snapshot) { r.Diagnostics = known(evidence.Diagnostics{Received: now}) })(in)
			in.Proposed = []guard.Verdict{{Guard: "G8", Reason: "unheard"}}
		}, guard.Refuse, "speaks"},
		{"what was approved though it works", kill, "HV1", func(in *guard.Input) {
			hanging(kill, wmi.ServiceRunning)(in)
			latest(func(r *evidence.Snapshot) { r.Diagnostics = lost[evidence.Diagnostics](dial.Refused) })(in)
			in.Proposed = []guard.Verdict{{Guard: "G8", Reason: "speaks"}}
		}, guard.Pass, ""},
		{"its health check comes, and logins are refused for want of threads", kill, "HV1", func(in *guard.Input) {
			hanging(kill, wmi.ServiceRunning)(in)
			latest(func(r *evidence.Snapshot) {
				r.Login, r.Diagnostics = known(evidence.Login{Reason: dial.Other, ErrorNumber: 17189}), known(evidence.Diagnostics{Received: now})
			})(in)
		}, guard.Refuse, "speaks"},
		{"a dependent of what serves again", stop, "HV1", func(in *guard.Input) {
			hanging(kill, wmi.ServiceRunning)(in)
			latest(func(r *evidence.Snapshot) { r.Login = known(evidence.Login{Up: true}) })(in)
		}, guard.Refuse, "login"},
		{"what hung, and whose process we ended", start, "HV1", hanging(kill, wmi.ServiceStopped), guard.Pass, ""},
		{"what hung, and was stopped by a person since", start, "HV1", func(in *guard.Input) {
			hanging(kill, wmi.ServiceStopped)(in)
			latest(func(r *evidence.Snapshot) { r.Service.Value.ExitCode = 0 })(in)
		}, guard.Refuse, "stopped"},
		{"a failed start, whose log cannot be read again", start, "HV1", failedStart(lost[wmi.Stop](dial.ProviderHung)), guard.Hold, "unreadable"},
		{"a failed start, whose log is the same", start, "HV1", failedStart(known(wmi.Stop{Cause: wmi.StopFailed})), guard.Pass, ""},
		{"a process with the same PID and another birth", kill, "HV1", latest(func(r *evidence.Snapshot) { r.Process = known(wmi.Process{ID: 7, Created: now}) }), guard.Refuse, "gone"},
		{"the owner moved after the first command", start, "HV2", func(in *guard.Input) { in.Begun = true }, guard.Pass, ""},
		{"the same before a stop", stop, "HV2", func(in *guard.Input) { in.Begun = true }, guard.Refuse, "moved"},
		{"another computer answers", start, "HV1", func(in *guard.Input) {
			in.Begun = true
			latest(func(r *evidence.Snapshot) { r.Service.Value.Computer = "SQL02" })(in)
		}, guard.Hold, "other_machine"},
		{"the right one answers", start, "HV1", latest(func(r *evidence.Snapshot) { r.Service.Value.Computer = "sql01" }), guard.Pass, ""},
		{"a method nobody knows", remedy.Command{Method: "Msvm_ComputerSystem.Format"}, "HV1", func(*guard.Input) {}, guard.Refuse, "unknown_method"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			in := passing()
			tt.change(&in)
			v := guard.Revalidate(in, tt.cmd, tt.owner)
			if v.Outcome != tt.want || v.Reason != tt.reason {
				t.Errorf("Revalidate = %s %q (%s), want %s %q", v.Outcome, v.Reason, v.Detail, tt.want, tt.reason)
			}
		})
	}
}

// failedStart is a service with exit code 0, whose log showed a failed start at the decision. The final check reads this in the log.
func failedStart(final evidence.Reading[wmi.Stop]) func(*guard.Input) {
	return func(in *guard.Input) {
		each(func(r *evidence.Snapshot) {
			r.Service.Value.ExitCode = wmi.ExitOK
			r.Stop = known(wmi.Stop{Cause: wmi.StopFailed})
		})(in)
		latest(func(r *evidence.Snapshot) { r.Stop = final })(in)
	}
}

// TestDecideNamesTheCaseBeforeTheMode, so that mode observe shows the same reason as mode act.
func TestDecideNamesTheCaseBeforeTheMode(t *testing.T) {
	t.Parallel()
	in := passing()
	in.Policy.Mode = config.Observe
	each(func(r *evidence.Snapshot) { r.Service.Value.ExitCode = 0; r.Events = known([]wmi.Event(nil)) })(&in)
	if v, _ := guard.Decide(guard.Evaluate(in)); v.Guard != "G31" {
		t.Errorf("decided by %s, want G31, as it would be in mode act", v.Guard)
	}
}

func ExampleDecide() {
	in := passing()
	in.Policy.Mode = config.Observe
	v, _ := guard.Decide(guard.Evaluate(in))
	fmt.Println(v.Guard, v.Outcome, v.Detail)
	// Output: G22 refuse the policy does not allow restart_service (mode observe)
}

func TestRevalidationKnowsEveryMethodAndNoOther(t *testing.T) {
	t.Parallel()
	for _, m := range remedy.Methods() {
		if v := guard.Revalidate(guard.Input{Lab: true, Snapshots: []*evidence.Snapshot{{}}}, remedy.Command{Method: m.Method}, "HV1"); v.Outcome == guard.Pass || v.Reason == "unknown_method" {
			t.Errorf("%s with nothing read: %s %s; want a hold", m.Method, v.Outcome, v.Reason)
		}
	}
	if v := guard.Revalidate(guard.Input{Lab: true, Snapshots: []*evidence.Snapshot{{}}}, remedy.Command{Method: "Msvm_ComputerSystem.Format"}, "HV1"); v.Outcome != guard.Refuse || v.Reason != "unknown_method" {
		t.Errorf("an unknown method: %s %s, want it refused", v.Outcome, v.Reason)
	}
}

// TestALongRecoveryIsNotInFlight for the other VMs of the cluster (G16).
func TestALongRecoveryIsNotInFlight(t *testing.T) {
	t.Parallel()
	in := passing()
	in.Attempts = []guard.Attempt{{VM: evidence.VM{Cluster: "c", Name: "SQL02"}, Started: now.Add(-time.Hour), Recovering: true}}
	if v := says(t, "G16", in); v.Outcome != guard.Pass {
		t.Errorf("%s %q: %s", v.Outcome, v.Reason, v.Detail)
	}
}

func TestSetup(t *testing.T) {
	t.Parallel()
	runs := evidence.Reading[[]wmi.Process]{At: now, Value: []wmi.Process{{ID: 4, Name: "ScenarioEngine.exe", Created: now.Add(-time.Minute)}}}
	for name, tt := range map[string]struct {
		rung   remedy.Rung
		read   evidence.Reading[[]wmi.Process]
		want   guard.Outcome
		reason string
	}{
		"it does not run":                    {remedy.RestartService, evidence.Reading[[]wmi.Process]{At: now}, guard.Pass, ""},
		"it runs":                            {remedy.RestartService, runs, guard.Hold, "setup"},
		"it runs, and the guest is to go":    {remedy.ResetVM, runs, guard.Hold, "setup"},
		"a service, and the guest is silent": {remedy.RestartService, evidence.Reading[[]wmi.Process]{At: now, Failure: dial.TCPTimeout}, guard.Hold, "unreadable"},
		"a guest that is silent":             {remedy.ResetVM, evidence.Reading[[]wmi.Process]{At: now, Failure: dial.TCPTimeout}, guard.Pass, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			in := passing()
			in.Rung = tt.rung
			each(func(r *evidence.Snapshot) { r.Setup = tt.read })(&in)
			if v := verdict(t, guard.Evaluate(in), "G37"); v.Outcome != tt.want || v.Reason != tt.reason {
				t.Errorf("%s %s (%s), want %s %s", v.Outcome, v.Reason, v.Detail, tt.want, tt.reason)
			}
		})
	}
}

// WinRM reports a slow WMI before our own deadline, so a late answer has several forms.
func TestASlowGuestIsAskedAgainAboutSetup(t *testing.T) {
	t.Parallel()
	for _, late := range []dial.Reason{dial.QueryTimeout, dial.ProviderHung, dial.LoginTimeout} {
		in := passing()
		in.Subject.Fault = evidence.Hang
		in.Rung = remedy.ResetVM
		unanswered := func(r *evidence.Snapshot) {
			r.Setup = lost[[]wmi.Process](late)
			r.Dumps.Failure = late
		}
		latest(unanswered)(&in)
		if v := says(t, "G37", in); v.Outcome != guard.Hold {
			t.Errorf("%s once: %s (%s), want a wait", late, v.Outcome, v.Detail)
		}
		each(unanswered)(&in)
		if v := says(t, "G37", in); v.Outcome != guard.Pass {
			t.Errorf("%s twice: %s (%s), want a pass", late, v.Outcome, v.Detail)
		}
	}
}

// TestTwoSQLServersOfOneVM stop together: the second does not wait for the cool-down after the restart of the first. Everything else does.
func TestTwoSQLServersOfOneVM(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name   string
		change func(*guard.Input)
		want   guard.Outcome
	}{
		{"a crash of the other one", nil, guard.Pass},
		{"a hang, which may have the same cause", func(in *guard.Input) { in.Subject.Fault = evidence.Hang }, guard.Hold},
		{"a restart of the whole VM", func(in *guard.Input) { in.Rung = remedy.ResetVM }, guard.Hold},
		{"after a restart of the whole VM", func(in *guard.Input) { in.Attempts[0].Rung = remedy.ResetVM }, guard.Hold},
		{"while the first is being restarted", func(in *guard.Input) { in.Attempts[0].Ended = time.Time{} }, guard.Hold},
		{"the same one", func(in *guard.Input) { in.Attempts[0].Instance = in.Subject.Instance }, guard.Hold},
	} {
		in := passing()
		past(guard.Attempt{Rung: remedy.RestartService, Started: now.Add(-2 * time.Minute), Ended: now.Add(-time.Minute), Verified: true})(&in)
		in.Attempts[0].Instance = "REPORTING"
		if tt.change != nil {
			tt.change(&in)
		}
		if v := says(t, "G14", in); v.Outcome != tt.want {
			t.Errorf("%s: %s (%s), want %s", tt.name, v.Outcome, v.Detail, tt.want)
		}
	}
}
