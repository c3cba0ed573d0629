package simulate

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/history"
	"github.com/hypervigil/hypervigil/internal/reporting/report"
	"github.com/hypervigil/hypervigil/internal/setup/drill"
)

// oneReading is how late the receiver can see a change: the interval of its readings, and the time-out of one that gets no answer.
const oneReading = config.DefaultSampleInterval + 8*time.Second

func reportOf(t *testing.T, m Month) (report.Report, MonthCourse) {
	t.Helper()
	c, err := m.Play()
	if err != nil {
		t.Fatal(err)
	}
	zone := c.Config.Receiver.Report.Zone()
	period, err := report.PeriodOf(m.From.In(zone).Format(report.MonthFormat), zone)
	if err != nil {
		t.Fatal(err)
	}
	return report.Of(c.Book, c.Config, period), c
}

// compareWithTheLab compares each row and outage of a report with the lab's own record, and returns the states in that record.
func compareWithTheLab(t *testing.T, m Month, r report.Report, c MonthCourse) map[history.State]bool {
	t.Helper()
	seen := map[history.State]bool{}
	for _, a := range r.Availability {
		want, spans := map[history.State]time.Duration{}, map[history.State]int{}
		var outages []history.Span
		truth, downs := c.Truth[a.Subject], 0
		for n, s := range truth {
			// A restart of the receiver divides an outage, and does not make it two.
			if s.State == history.Down && (n < 2 || truth[n-1].State != history.NotRunning || truth[n-2].State != history.Down) {
				downs++
			}
			if s.From.Before(m.From) {
				s.From = m.From
			}
			want[s.State], spans[s.State], seen[s.State] = want[s.State]+s.To.Sub(s.From), spans[s.State]+1, true
			if s.State == history.Down || s.State == history.Stopped {
				outages = append(outages, s)
			}
		}
		for state, got := range map[history.State]report.Seconds{
			history.Up: a.Up, history.Down: a.Down, history.Stopped: a.Stopped, history.Maintenance: a.Maintenance, history.Unknown: a.Unknown,
			history.NotRunning: a.NotRunning, history.Unrecorded: a.Unrecorded,
		} {
			if off := (time.Duration(got)*time.Second - want[state]).Abs(); off > time.Duration(spans[state])*oneReading {
				t.Errorf("%s was %s for %d s, want %s in %d spans", a.Label, state, got, want[state], spans[state])
			}
		}
		counted := want[history.Up] + want[history.Down]
		percent, margin := 100*float64(want[history.Up])/float64(counted), 100*float64(time.Duration(spans[history.Down])*oneReading)/float64(counted)
		if *a.Percent < percent-margin || *a.Percent > percent+margin || a.Missed() != (percent < 99.9) || a.Outages != downs {
			t.Errorf("%s: %s with %d outages, want %.4f %% with %d", a.Label, a.Shown(), a.Outages, percent, downs)
		}
		listed := slices.DeleteFunc(slices.Clone(r.Outages), func(o report.Outage) bool { return o.Subject != a.Subject || o.State == history.Maintenance })
		if !slices.EqualFunc(listed, outages, func(o report.Outage, s history.Span) bool {
			return o.State == s.State && o.From.Sub(s.From).Abs() <= oneReading && o.To.Sub(s.To).Abs() <= oneReading
		}) {
			t.Errorf("outages of %s:\n%+v\nwant\n%+v", a.Label, listed, outages)
		}
	}
	return seen
}

// TestTheReportAgreesWithTheLab in a month of 745 hours that begins in another month of UTC.
func TestTheReportAgreesWithTheLab(t *testing.T) {
	if testing.Short() {
		t.Skip("it plays a month")
	}
	t.Parallel()
	from := time.Date(2026, 9, 30, 22, 0, 0, 0, time.UTC)
	m := OrdinaryMonth(model.Default(model.Paper()), from, from.Add(745*time.Hour))
	m.Zone = "Europe/Berlin"
	r, c := reportOf(t, m)
	if !r.From.Equal(m.From) || !r.Until.Equal(m.To) || len(r.Availability) != 5 {
		t.Fatalf("report of %d SQL Servers from %s to %s, want 5 from %s to %s", len(r.Availability), r.From, r.Until, m.From, m.To)
	}
	seen := compareWithTheLab(t, m, r, c)
	if len(seen) != 6 {
		t.Errorf("the month had the states %v, want six", seen)
	}
	var text strings.Builder
	for _, o := range r.Outages {
		text.WriteString(o.From.Format("2 15:04 ") + o.Title + ". " + o.Ending + " " + o.Response + " " + o.ResultText + "\n")
	}
	for _, e := range r.Events {
		text.WriteString(e.From.Format("2 15:04 ") + e.Title + ". " + e.Impact() + ". " + e.Response + " " + e.Ending + " " + e.ResultText + "\n")
	}
	if len(r.Events) != 10 {
		t.Errorf("%d events, want the nine faults of the site and its patch night:\n%s", len(r.Events), &text)
	}
	for _, a := range r.Advice {
		text.WriteString(a.Title + ": " + a.Verdict.Word() + ". " + a.Reason + "\n")
	}
	for _, want := range []string{
		"2 04:14 SQL02 crashed. Started by somebody else after 47 min. Hypervigil would have started it after 1 s. Acting would have saved about 45 min",
		"SQL03 did not accept logins. Recovered by itself after ", "Acting would have been needless", "SQL01 was stopped on purpose", "No alert started a recovery",
		"25 02:48 The guest OS of SQL03 did not respond. Started by somebody else after 27 min. Hypervigil would have reset the VM",
		"SQL Server crashes: Allow. 3 cases for the action, 0 against. In 3 cases",
		"SQL Server hangs: Ask first. 0 cases for the action, 1 against. In 1 case, it would have been needless.",
		"9 07:40 A Hyper-V host failed. SQL02: down for 46 s; SQL04: down for 46 s.", "11 13:02 Several servers went down at the same time",
		"The VM loses its network: No evidence yet.",
	} {
		if !strings.Contains(text.String(), want) {
			t.Errorf("the report lacks %q:\n%s", want, &text)
		}
	}
}

// TestTheReportFollowsTheSite through a month in mode act, in which SQL Servers fail before and after each change.
func TestTheReportFollowsTheSite(t *testing.T) {
	if testing.Short() {
		t.Skip("it plays a month")
	}
	t.Parallel()
	const day, soon, nextDiscovery = 24 * time.Hour, 20 * time.Second, 15 * time.Minute
	from := time.Date(2026, 11, 1, 0, 0, 0, 0, time.UTC)
	fault := func(at time.Duration, name, vm, instance string) ScriptStep {
		return ScriptStep{At: at, Request: model.Request{Fault: name, VM: vm, Instance: instance}, For: 6 * time.Minute}
	}
	m := Month{Spec: model.Default(model.Paper()), Mode: config.Act, From: from, To: from.Add(30 * day)}
	m.Changes = []MonthChange{
		{At: 3 * day, Event: "rename both", VM: "SQL01", Lag: soon},
		{At: 5 * day, Event: model.AddVM, VM: "SQL01", Lag: nextDiscovery},
		{At: 8 * day, Event: model.AddInstance, VM: "SQL02", Lag: nextDiscovery},
		{At: 11 * day, Event: model.NewAddress, VM: "SQL02", Lag: nextDiscovery},
		{At: 14 * day, Event: model.NewPassword, VM: "SQL01", Lag: 10 * time.Minute},
		{At: 17 * day, Event: model.RenameInstance, VM: "SQL03", Lag: soon},
		{At: 20 * day, Event: model.RestoreVM, VM: "SQL03", Lag: soon},
		{At: 23 * day, Event: model.RemoveVM, VM: "SQL04", Lag: soon},
		{At: 26 * day, Event: model.RemoveInstance, VM: "SQL02", Lag: soon},
	}
	m.Steps = []ScriptStep{
		fault(1*day, model.ServiceCrash, "SQL01", ""),
		fault(2*day, model.ServiceCrash, "SQL03", "REPORTING"),
		fault(4*day, model.SQLHang, "SQL01", ""),
		fault(6*day, model.ServiceCrash, newVM, ""),
		fault(9*day, model.ServiceCrash, "SQL02", newInstance),
		fault(12*day, model.HostPowerOff, "SQL04", ""),
		fault(15*day, model.ServiceStop, "SQL02", ""),
		fault(21*day, model.ServiceCrash, "SQL03", newInstance),
		fault(24*day, drill.ReceiverDown, "SQL01", ""),
		fault(28*day, model.GuestCrash, "SQL01", ""),
	}
	r, c := reportOf(t, m)
	var rows []string
	for _, a := range r.Availability {
		rows = append(rows, a.Label)
		if a.Outages == 0 {
			t.Errorf("%s had no outage, so its row proves little", a.Label)
		}
	}
	slices.Sort(rows)
	want := []string{"SQL01", "SQL02", `SQL02\SALES`, "SQL03", `SQL03\REPORTING`, `SQL03\SALES`, "SQL04", "SQL07"}
	if !slices.Equal(rows, want) || len(c.Truth) != len(want) {
		t.Fatalf("rows %q for the lab's %d SQL Servers, want %q", rows, len(c.Truth), want)
	}
	compareWithTheLab(t, m, r, c)
}

// oneFault is an hour with a fault of SQL01, which the lab repairs after a while.
func oneFault(spec model.Spec, mode config.Mode, fault string, lasts time.Duration) Month {
	from := time.Date(2026, 11, 10, 8, 0, 0, 0, time.UTC)
	return Month{Spec: spec, Mode: mode, From: from, To: from.Add(time.Hour), Steps: []ScriptStep{
		{At: 5 * time.Minute, Request: model.Request{Fault: fault, VM: "SQL01"}, For: lasts},
	}}
}

func firstOutage(t *testing.T, r report.Report) report.Outage {
	t.Helper()
	n := slices.IndexFunc(r.Outages, func(o report.Outage) bool { return o.VM == "SQL01" })
	if n < 0 {
		t.Fatal("the report has nothing about SQL01")
	}
	return r.Outages[n]
}

// TestWhatWouldHaveBeenDoneIsDone plays the same faults in mode observe and in mode act.
func TestWhatWouldHaveBeenDoneIsDone(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	for fault, stage := range map[string]history.Stage{
		model.ServiceCrash: history.WouldAct, model.SQLHang: history.WouldAct, model.SQLHangBusy: history.WouldAct,
		model.GuestCrash: history.WouldAct, model.GuestHang: history.WouldAct, model.LANBoard: history.WouldAsk,
		model.ServiceStop: "", model.HostPowerOff: "", model.QuorumLost: "",
	} {
		t.Run(fault, func(t *testing.T) {
			t.Parallel()
			spec := model.Default(model.Paper())
			spec.CheckHeartbeat, spec.ProtectedNetwork = false, false
			observed, idle := reportOf(t, oneFault(spec, config.Observe, fault, 20*time.Minute))
			acted, c := reportOf(t, oneFault(spec, config.Act, fault, 20*time.Minute))
			would, did := firstOutage(t, observed), firstOutage(t, acted)
			commands := c.Model.VM("SQL01").Counts.Commands
			if would.Plan.Stage != stage || len(idle.Model.VM("SQL01").Counts.Commands) > 0 {
				t.Fatalf("in mode observe: %+v, want the stage %q and no command", would, stage)
			}
			if stage != history.WouldAct {
				if did.Plan.Stage != stage || did.Plan.Rung != would.Plan.Rung || len(commands) > 0 {
					t.Errorf("in mode act: %+v with commands %v, want %+v and none", did.Plan, commands, would.Plan)
				}
				return
			}
			// Diagnostics are saved before a destructive action, for 4 s at most.
			if late := did.Plan.At.Sub(would.Plan.At); did.Plan.Rung != would.Plan.Rung || late < -time.Second || late > 5*time.Second {
				t.Errorf("in mode act: %+v, want %+v", did.Plan, would.Plan)
			}
			if len(commands) == 0 || did.Result != report.Helped || would.Result != report.Saving {
				t.Errorf("%s after %d commands, and %s in mode observe; want helped and a saving", did.Result, len(commands), would.Result)
			}
			if estimate := would.Down + would.Difference; estimate < did.Down {
				t.Errorf("estimated %d s in mode act, but it was down for %d s: the report promises too much", estimate, did.Down)
			}
		})
	}
}

// TestByItselfNeedsEvidence: each of these was "recovered by itself".
func TestByItselfNeedsEvidence(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	for name, tt := range map[string]struct {
		fault    string
		lasts    time.Duration
		recovery wmi.Recovery
		want     incident.Healer
	}{
		"an operator starts it":            {model.ServiceCrash, 10 * time.Minute, wmi.Recovery{}, incident.BySomebodyElse},
		"an operator resets the guest":     {model.GuestCrash, 10 * time.Minute, wmi.Recovery{}, incident.BySomebodyElse},
		"somebody repairs a network card":  {model.LANBoard, 10 * time.Minute, wmi.Recovery{}, incident.ByUnknown},
		"the same process answers again":   {model.SQLHang, 2 * time.Minute, wmi.Recovery{}, incident.ByItself},
		"Windows restarts it":              {model.ServiceCrash, 0, model.Recovering(time.Minute, wmi.RecoverRestart), incident.ByItself},
		"Windows restarts it at once":      {model.ServiceCrash, 0, model.Recovering(time.Second, wmi.RecoverRestart), incident.ByItself},
		"Windows announces it, and cannot": {model.ServiceLogonFailure, 10 * time.Minute, model.Recovering(time.Minute, wmi.RecoverRestart), incident.BySomebodyElse},
	} {
		spec := model.Default(model.Paper())
		spec.CheckHeartbeat, spec.ProtectedNetwork, spec.VMs[0].Recovery = false, false, tt.recovery
		r, _ := reportOf(t, oneFault(spec, config.Observe, tt.fault, tt.lasts))
		if o := firstOutage(t, r); o.RepairedBy != tt.want {
			t.Errorf("%s: repaired by %q, want %q: %s %s", name, o.RepairedBy, tt.want, o.Ending, o.Response)
		}
	}
}
