//go:build !race

package standalone

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
	"github.com/hypervigil/hypervigil/internal/reporting/report"
	"github.com/hypervigil/hypervigil/internal/test/support/proof"
)

func (v *virtual) monthlyReport() (r report.Report) {
	check(v.t, json.Unmarshal([]byte(v.succeeds("hypervigil report --format json --month "+firstStart.Format(report.MonthFormat))), &r))
	return r
}

// monthOf returns a row of the monthly report.
func (v *virtual) monthOf(label string) report.Availability {
	v.t.Helper()
	rows := v.monthlyReport().Availability
	n := slices.IndexFunc(rows, func(a report.Availability) bool { return a.Label == label })
	if n < 0 {
		v.t.Fatalf("the report has no row %s: %+v", label, rows)
	}
	return rows[n]
}

func TestTheReportSaysWhatHappened(t *testing.T) {
	const agent = "SQLSERVERAGENT"
	site{spec: twoGuests().Serving("SQL01", agent), mode: config.Act, installed: true}.play(t, func(v *virtual) {
		must(v.lab.Inject(model.Request{Fault: model.ServiceLogonFailure, VM: "SQL02"}))
		time.Sleep(30 * time.Second)
		if o := v.monthlyReport().Outages; len(o) != 1 || !strings.HasPrefix(o[0].Response, "Hypervigil tried to start it") {
			t.Errorf("after a start that failed: %+v", o)
		}

		v.stopPrometheus() // no alert opens an incident, as in the minutes after a boot
		v.lab.With(func(m *model.Model) { m.StopService(m.VM("SQL01"), m.VM("SQL01").Service(agent)) })
		time.Sleep(150 * time.Second)
		if a, o := v.monthOf(agent+" on SQL01"), v.overview(); a.Down > 0 || a.Stopped < 60 || o.Services.States[overview.Stopped] != 1 {
			t.Errorf("an Agent that was stopped cleanly: %+v, shown as %v", a, o.Services.States)
		}

		crash := must(v.lab.Inject(model.Request{Fault: model.ServiceCrash, VM: "SQL01"}))
		crashed := time.Now()
		time.Sleep(30 * time.Second)
		check(t, v.lab.Change(model.Change{Kind: model.NewPassword, Account: "hypervigil", To: "new"}))
		v.lab.Heal(crash.ID)
		check(t, v.lab.Await(v.t.Context(), func(m *model.Model) bool { return m.VM("SQL01").Server("").Up }))
		down := time.Since(crashed)
		time.Sleep(135 * time.Second)
		v.write("sql-monitor.pass", "new")
		time.Sleep(70 * time.Second)
		if a := v.monthOf("SQL01"); (time.Duration(a.Down)*time.Second-down).Abs() > config.DefaultSampleInterval || a.Unknown < 120 {
			t.Errorf("with a rejected password: %+v, want %s down, and the rest not visible", a, down)
		}
	})
}

func TestTheHeadlineFollowsTheNewestReading(t *testing.T) {
	proof.Need(t)
	const agent = "SQLSERVERAGENT"
	site{spec: twoGuests().Serving("SQL02", agent), mode: config.Act}.play(t, func(v *virtual) {
		says := func(text string) bool {
			h := v.overview().Headline
			return strings.Contains(h.Title+". "+h.Text, text)
		}
		full := must(v.lab.Inject(model.Request{Fault: model.VolumeFull}))
		v.within(8*time.Minute, "the volume is reported", func() bool { return says("is full") })
		v.lab.Heal(full.ID)
		v.within(2*time.Minute, "the space is read", func() bool { return v.overview().Clusters[0].Storage.State == overview.Healthy })
		if says("is full") {
			t.Errorf("%+v above a volume with free space", v.overview().Headline)
		}

		must(v.lab.Inject(model.Request{Fault: model.SQLHang, VM: "SQL02"}))
		v.within(3*time.Minute, "the hang is recovered", func() bool { return says("SQL02 is healthy again") })
		time.Sleep(20 * time.Second) // its incident is still open
		must(v.lab.Inject(model.Request{Fault: model.HostPowerOff, Node: "HV2"}))
		v.within(time.Minute, "the node is lost", func() bool { return v.overview().Clusters[0].Nodes[1].State != overview.Healthy })
		for range 30 {
			o := v.overview()
			ofNode := o.Headline.Incident != "" && strings.Contains(o.Causes[0].Title, "node")
			if !ofNode && !says("lost its node HV2") {
				v.t.Fatalf("%+v above %q, want the dead host first", o.Headline, o.Causes[0].Title)
			}
			time.Sleep(time.Second)
		}
		time.Sleep(3 * time.Minute)
		server, service := v.monthOf("SQL02"), v.monthOf(agent+" on SQL02")
		if server.Outages != 2 || service.Outages > 2 || service.Unknown > 20 {
			t.Errorf("%+v\n%+v\nwant one outage of each for the dead host: %+v", server, service, v.monthlyReport().Outages)
		}
	})
}
