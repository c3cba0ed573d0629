package rules

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
)

// day is a healthy, busy cluster of the lab's model: what is done to it and when, sampled as Prometheus would at the standard
// speed, every probe and every scrape of it. What is random comes from one seed.
//
// Hosts are patched as a cluster is: drained, without their cluster service for a while, and back. Guests install an update, which
// waits for a restart, and install the rest of it for 25 minutes while they restart; the receiver asks each once a minute, and shows
// what it reported about that.
type day struct {
	model  *model.Model
	random *rand.Rand
	from   time.Time
	faults map[string]string // what was injected and is not healed, by a name of the plan
	cut    bool              // the exporter's network
	burst  map[string]bool   // hosts and machines whose last reading was of a burst of work
	vitals map[string]evidence.VMStats
	broken string // what of the plan could not be done
}

// errand is something that happens in a day.
type errand struct {
	at time.Duration
	do func(*day)
}

// The scrapes that a day loses besides those that are lost by chance.
const (
	lostByChance      = 0.003
	burstByChance     = 0.05 // that a reading of a host's or a machine's counters is of a burst of work, which is over with the next
	warnsByChance     = 0.03 // that SQL Server warns of its resources
	errsByChance      = 0.01 // that it has reported an error of a component, once or twice in a row
	prometheusIsOff   = 9*time.Hour + 11*time.Minute
	prometheusBack    = prometheusIsOff + 40*time.Second
	exporterRestarts  = 15*time.Hour + 3*time.Minute
	exporterIsBack    = exporterRestarts + 20*time.Second
	monitoringIsCut   = 20*time.Hour + 30*time.Minute
	monitoringMended  = monitoringIsCut + 2*time.Minute
	drainTakes        = 5 * time.Minute
	patchTakes        = 12 * time.Minute
	backupsBegin      = 22 * time.Hour
	migrateEvery      = 37 * time.Minute
	balanceEvery      = 101 * time.Minute
	betweenTwoPatches = time.Hour
	updatesBegin      = 5 * time.Hour
	updateWaits       = 20 * time.Minute // for its restart
	restartIsReported = 3 * time.Minute  // before it
	servicesStop      = 12 * time.Second // the same
)

func newDay(t *testing.T) *day {
	t.Helper()
	profile := model.Paper()
	profile.Resiliency = 4 * time.Minute
	from := time.Date(2026, 3, 10, 0, 0, 0, 0, time.UTC)
	m, err := model.New(model.Default(profile), from, 1)
	if err != nil {
		t.Fatal(err)
	}
	return &day{model: m, random: rand.New(rand.NewPCG(24, 1)), from: from, faults: map[string]string{}, burst: map[string]bool{}, vitals: map[string]evidence.VMStats{}} // the same day each time
}

// begin injects something under a name, by which end heals it.
func (d *day) begin(name string, r model.Request) {
	in, err := d.model.Inject(r)
	if err != nil {
		d.broken = fmt.Sprintf("%s: %v", name, err)
	}
	d.faults[name] = in.ID
}

func (d *day) end(name string) {
	if !d.model.Heal(d.faults[name]) {
		d.broken = "nothing to heal of " + name
	}
}

// busy is the plan of the day.
func (d *day) busy() []errand {
	var plan []errand
	add := func(at time.Duration, do func(*day)) { plan = append(plan, errand{at, do}) }
	names := []string{"SQL01", "SQL02", "SQL03", "SQL04"}
	for n, at := 0, 11*time.Minute; at < 24*time.Hour; n, at = n+1, at+migrateEvery {
		if at > time.Hour && at < 4*time.Hour { // while hosts are patched nobody moves anything else
			continue
		}
		vm := names[n%len(names)]
		add(at, func(d *day) { d.begin("move of "+vm, model.Request{Fault: model.LiveMigration, VM: vm}) })
	}
	for n, at := 1, 4*time.Hour+29*time.Minute; at < 24*time.Hour; n, at = n+1, at+balanceEvery {
		vm := names[n%len(names)]
		add(at, func(d *day) { d.begin("balance "+vm, model.Request{Fault: model.Balancing, VM: vm}) })
	}
	for n, node := range d.model.Spec.Nodes {
		at := time.Hour + time.Duration(n)*betweenTwoPatches
		add(at, func(d *day) { d.begin("drain "+node, model.Request{Fault: model.Drain, Node: node}) })
		add(at+drainTakes, func(d *day) { d.begin("patch "+node, model.Request{Fault: model.ClusterServiceStop, Node: node}) })
		add(at+patchTakes, func(d *day) { d.end("patch " + node) })
		add(at+patchTakes+time.Minute, func(d *day) { d.end("drain " + node) })
	}
	for n, vm := range names {
		at := updatesBegin + time.Duration(n)*betweenTwoPatches
		add(at, func(d *day) {
			d.begin("update of "+vm, model.Request{Fault: model.VMAtWork, VM: vm, Component: "pending-reboot"})
		})
		add(at+updateWaits-restartIsReported, func(d *day) {
			d.begin("announcement of "+vm, model.Request{Fault: model.VMAtWork, VM: vm, Component: "restart-announced"})
		})
		add(at+updateWaits-servicesStop, func(d *day) { d.begin("stop of "+vm, model.Request{Fault: model.ServiceStop, VM: vm}) })
		add(at+updateWaits, func(d *day) { d.begin("restart of "+vm, model.Request{Fault: model.UpdateReboot, VM: vm}) })
	}
	for n, vm := range names {
		at := backupsBegin + time.Duration(n)*10*time.Minute
		add(at, func(d *day) { d.begin("backup of "+vm, model.Request{Fault: model.BackupFreeze, VM: vm}) })
	}
	add(23*time.Hour, func(d *day) { d.begin("volume", model.Request{Fault: model.VolumeRedirected}) })
	add(23*time.Hour+10*time.Minute, func(d *day) { d.end("volume") })
	add(monitoringIsCut, func(d *day) { d.cut = true })
	add(monitoringMended, func(d *day) { d.cut = false })
	slices.SortStableFunc(plan, func(a, b errand) int { return int(a.at - b.at) })
	return plan
}

// cluster is what the exporter sees of the model at the moment at which it is asked.
func (d *day) cluster(timing Timing) *fakeCluster {
	w := &fakeCluster{
		sql: map[string]at{}, errorSets: map[string]at{}, hosts: map[string]at{}, vms: map[string]at{}, nodes: map[string]at{}, owners: map[string]at{}, groups: map[string]at{},
		uptimes: map[string]func(time.Duration) time.Duration{},
	}
	cutOff := func(means string, says func() string) at {
		return func(time.Duration) string {
			if d.cut {
				return means
			}
			return says()
		}
	}
	unlessCut := func(says func() string) at { return cutOff(string(dial.TCPTimeout), says) }
	reported := func(says func() string) at { return cutOff(lost, says) }
	for _, n := range d.model.Nodes {
		machines := map[string]at{}
		for _, v := range d.model.VMs {
			machines[v.Name] = reported(func() string {
				if d.model.Host(v) != n.Name || v.State != wmi.VMRunning {
					return ""
				}
				if d.bursts(v.Name) {
					return "0.98 1.05"
				}
				return fmt.Sprintf("%.2f 0.7", d.model.Uses(v))
			})
		}
		w.feels(timing, n.Name, reported(func() string { return d.used(n) }), machines)
		w.hosts[n.Name] = unlessCut(func() string {
			if !n.Powered {
				return string(dial.TCPTimeout)
			}
			return ""
		})
		w.nodes[n.Name] = func(time.Duration) string {
			switch {
			case n.Status&wmi.NodeIsolated != 0:
				return "isolated"
			case n.State == wmi.NodeDown:
				return "down"
			case n.State == wmi.NodePaused:
				return "paused"
			}
			return "up"
		}
	}
	w.cluster = unlessCut(func() string { return "" })
	transitions := map[string]at{}
	w.announcedOf(timing, transitions)
	for _, v := range d.model.VMs {
		if len(v.Servers) == 0 {
			continue
		}
		w.uptimes[v.Name] = func(time.Duration) time.Duration { return d.model.Now().Sub(v.Started) }
		transitions[v.Name] = func(time.Duration) string { return d.transition(v) }
		for _, s := range v.Servers {
			w.sql[v.Name+"/"+s.Instance] = unlessCut(func() string {
				switch {
				case !d.model.Reachable(v):
					return string(dial.TCPTimeout)
				case s.Hung:
					return string(dial.LoginTimeout)
				case !s.Up:
					return string(dial.Refused)
				case s.Frozen && d.random.Float64() < 0.5: // what has to wait for a write
					return string(dial.QueryTimeout)
				}
				return ""
			})
			w.errorSets[v.Name+"/"+s.Instance] = reported(func() string { return d.errorSets(s) })
			w.warns(timing, v.Name, s.Instance, reported(func() string {
				if s.Up && (d.model.Suffers(v) || d.random.Float64() < warnsByChance) {
					return "warning"
				}
				return "clean"
			}))
		}
		for n, node := range d.model.Nodes {
			before := d.model.Nodes[(n+len(d.model.Nodes)-1)%len(d.model.Nodes)].Name
			w.vms[node.Name+"/"+v.Name] = func(time.Duration) string {
				running := v.State == wmi.VMRunning
				switch {
				case d.model.Host(v) == node.Name && running && v.Servers[0].Frozen:
					return "running lost_communication"
				case d.model.Host(v) == node.Name && running && v.Heartbeat == wmi.HeartbeatOK:
					return "running ok"
				case d.model.Host(v) == node.Name && running && v.Heartbeat == wmi.HeartbeatNoContact:
					return "running no_contact"
				case d.model.Host(v) == node.Name && running:
					return "running lost_communication"
				case d.model.Host(v) == node.Name:
					return "off absent"
				case running && v.GroupState == wmi.GroupPending && d.model.Host(v) == before:
					return "starting no_contact" // a move is under way, and a second host reports the machine
				}
				return ""
			}
		}
		w.owners[v.Name] = func(time.Duration) string { return v.Owner }
		w.groups[v.Name] = func(time.Duration) string {
			switch v.GroupState {
			case wmi.GroupOnline:
				return "online"
			case wmi.GroupFailed:
				return "failed"
			case wmi.GroupPending:
				return "pending"
			case wmi.GroupOffline:
				return "offline"
			}
			return "partial_online"
		}
	}
	return w
}

// transition is what the receiver shows of a guest, which it asks once a minute (internal/recovery/incident).
func (d *day) transition(v *model.VM) string {
	vitals, now := d.vitals[v.Name], d.model.Now()
	if now.Sub(vitals.PlannedShutdown.At) >= time.Minute && d.model.Reachable(v) && !d.cut {
		vitals.PlannedShutdown = evidence.Reading[wmi.PlannedShutdown]{At: now, Value: v.PlannedShutdown(now.Add(-45 * time.Minute))}
		d.vitals[v.Name] = vitals
	}
	return guard.Transition(vitals, now)
}

// bursts reports whether a reading of a host or a machine is of a burst of work, which is over with the next.
func (d *day) bursts(name string) bool {
	d.burst[name] = !d.burst[name] && d.random.Float64() < burstByChance
	return d.burst[name]
}

// used is what a host's counters report.
func (d *day) used(n *model.Node) string {
	if !n.Powered {
		return lost
	}
	if d.bursts(n.Name) {
		return "0.97 0.8"
	}
	return fmt.Sprintf("%.2f 0.8", d.model.Used(n.Name))
}

// errorSets is what the exporter has counted of an instance that calls a component an error: three in a row where it stays one.
func (d *day) errorSets(s *model.Server) string {
	switch {
	case !s.Up || s.Hung:
		return ""
	case s.Failing != "":
		return s.Failing + " 3"
	case d.random.Float64() < errsByChance:
		return fmt.Sprintf("query_processing %d", 1+d.random.IntN(2))
	}
	return "system 0"
}

// written is a series as promtool reads it, written while time passes.
type written struct {
	b     strings.Builder
	steps int // written so far
	last  string
	same  int
}

// put writes a value at a step; the steps since the last one have none.
func (w *written) put(step int, value string) {
	if step == w.steps && value == w.last {
		w.same++
		w.steps++
		return
	}
	w.flush()
	if gap := step - w.steps; gap > 0 {
		fmt.Fprintf(&w.b, "_x%d ", gap)
	}
	w.last, w.same, w.steps = value, 1, step+1
}

func (w *written) flush() {
	switch {
	case w.same == 0:
	case w.same == 1 || w.last == "stale":
		w.b.WriteString(strings.Repeat(w.last+" ", w.same))
	default:
		fmt.Fprintf(&w.b, "%s+0x%d ", w.last, w.same-1)
	}
	w.same = 0
}

// trace plays the plan and writes what Prometheus gets until the end. The slower targets' series have a value in one step of
// several, so that the others are gaps.
func (d *day) trace(t *testing.T, timing Timing, plan []errand, end time.Duration) []input {
	t.Helper()
	step := timing.SQL
	all := map[string]*written{}
	put := func(name string, n int, value string) {
		s := all[name]
		if s == nil {
			s = &written{}
			all[name] = s
		}
		s.put(n, value)
	}
	read := named(t)
	targets := d.cluster(timing).targets(timing)
	before := make([]scrape, len(targets))
	names := make([]map[string]string, len(targets)) // with job and instance, by series
	for n := range names {
		names[n] = map[string]string{}
	}
	for n := range int(end/step) + 1 {
		at := time.Duration(n) * step
		for len(plan) > 0 && plan[0].at <= at {
			d.model.Advance(d.from.Add(plan[0].at))
			plan[0].do(d)
			plan = plan[1:]
		}
		d.model.Advance(d.from.Add(at))
		if d.broken != "" {
			t.Fatalf("%v: %s", at, d.broken)
		}
		off := at >= prometheusIsOff && at < prometheusBack
		for k, target := range targets {
			if n%int(target.every/step) != 0 || off {
				continue
			}
			now := target.scrape(at)
			maps.DeleteFunc(now, func(series string, _ float64) bool { return !read[series[:strings.IndexByte(series, '{')]] })
			if d.random.Float64() < lostByChance || at >= exporterRestarts && at < exporterIsBack {
				now = nil
			}
			labelled := func(series string) string {
				name := names[k][series]
				if name == "" {
					name = strings.Replace(series, "{", fmt.Sprintf("{instance=%q,job=%q,", target.instance, target.job), 1)
					names[k][series] = name
				}
				return name
			}
			for series := range before[k] {
				if _, ok := now[series]; !ok {
					put(labelled(series), n, "stale")
				}
			}
			for series, v := range now {
				put(labelled(series), n, strconv.FormatFloat(v, 'g', -1, 64))
			}
			before[k] = now
		}
	}
	list := make([]input, 0, len(all))
	for name, s := range all {
		s.flush()
		list = append(list, input{name, strings.TrimSpace(s.b.String())})
	}
	slices.SortFunc(list, func(a, b input) int { return strings.Compare(a.Series, b.Series) })
	return list
}

var metricName = regexp.MustCompile(`[a-z_]+`)

// named has every word of the acting rules, and so every metric that they read: the rest of what a scrape brings would
// only make promtool's work longer.
func named(t *testing.T) map[string]bool {
	t.Helper()
	words := map[string]bool{}
	for _, g := range load(t, Standard).Groups {
		if !strings.HasPrefix(g.Name, "hypervigil-act") {
			continue
		}
		for _, r := range g.Rules {
			for _, word := range metricName.FindAllString(r.Expr, -1) {
				words[word] = true
			}
		}
	}
	return words
}

// fired lists every acting alert that fired at any moment of a day.
const fired = `group by (alertname, vm, sql_instance) (count_over_time(ALERTS{alertstate="firing", hypervigil="act"}[1d]))`

// TestADayOfABusyClusterRaisesNoActingAlert, and the same day in which a service dies, another SQL Server falls ill and a third
// is starved raises those three. Standard speed, every evaluation of it, by the acting rules: 17,281 times nineteen rules.
func TestADayOfABusyClusterRaisesNoActingAlert(t *testing.T) {
	t.Parallel()
	skipIfShort(t)
	timing, err := Standard.Timing()
	if err != nil {
		t.Fatal(err)
	}
	const died = 2*time.Hour + 8*time.Minute + 3*time.Second // SQL02, while a host is being patched
	whole := newDay(t)
	faulty := newDay(t)
	plan := append(faulty.busy(), errand{died, func(d *day) {
		d.begin("death", model.Request{Fault: model.ServiceCrash, VM: "SQL02"})
		d.begin("sickness", model.Request{Fault: model.SQLInternal, VM: "SQL03"})
		d.begin("pressure", model.Request{Fault: model.GuestStarved, VM: "SQL04"})
	}})
	slices.SortStableFunc(plan, func(a, b errand) int { return int(a.at - b.at) })
	file := unitTests{
		RuleFiles: []string{only(t, Standard, acting)}, EvaluationInterval: Duration(timing.Evaluation),
		Tests: []unitTest{
			{
				Name: "a day", Interval: Duration(timing.SQL), Series: whole.trace(t, timing, whole.busy(), 24*time.Hour),
				Records: []recorded{
					{fired, Duration(24*time.Hour - timing.SQL), []sample{}},
					// The rules were evaluated and there was something to see.
					{`count(vm:probe_silent:ratio)`, Duration(24*time.Hour - timing.SQL), []sample{{"{}", 4}}},
				},
			},
			{
				Name: "the same day with three faults in it", Interval: Duration(timing.SQL), Series: faulty.trace(t, timing, plan, died+10*time.Minute),
				Records: []recorded{{fired, Duration(died.Truncate(timing.SQL) + 5*time.Minute), []sample{
					{`{alertname="SQLServerDown", sql_instance="MSSQLSERVER", vm="SQL02"}`, 1},
					{`{alertname="SQLServerInternalError", sql_instance="MSSQLSERVER", vm="SQL03"}`, 1},
					{`{alertname="SQLServerStarved", sql_instance="MSSQLSERVER", vm="SQL04"}`, 1},
				}}},
			},
		},
	}
	file.run(t, library, "")
}
