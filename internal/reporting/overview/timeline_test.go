package overview_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// TestTimeline: each thing is there once, without method names.
func TestTimeline(t *testing.T) {
	t.Parallel()
	i := incident.Incident{Timeline: []incident.Entry{
		{At: now, Event: "open", Detail: "SQLServerDown has been firing since 03:12:40 UTC."},
		{At: now, Event: "held", Detail: "the VM has moved"},
		{At: now, Event: "waiting", Detail: "Waiting: the VM has moved."},
		{At: now, Event: "approved", Detail: "ada approved plan feedfeedfeed"},
		{At: now, Event: "acting", Detail: "All safety checks passed."},
		{At: now, Event: "planned", Detail: "Start-Service"},
		{At: now, Event: "issued", Detail: "start MSSQLSERVER"},
		{At: now, Event: "answered", Detail: "Win32_Service.StartService returned 0"},
		{At: now, Event: "failed", Detail: "stop SQLSERVERAGENT: access denied; event 7023"},
		{At: now, Event: "escalated", Detail: "Needs an operator: restart_service failed: access denied; event 7023."},
		{At: now, Event: "observed", Detail: "SQL Server accepts logins"},
		{At: now, Event: "healed", Detail: "Recovered by an action that ada started by hand."},
	}}
	var got []string
	for _, l := range overview.Timeline(&i) {
		got = append(got, l.Word+": "+l.Detail)
	}
	want := []string{
		"alert: SQLServerDown has been firing since 03:12:40 UTC.", "waiting: the VM has moved.", "approved: ada approved plan feedfeedfeed",
		": All safety checks passed.", "command sent: start MSSQLSERVER",
		"escalated: restart_service failed: access denied; event 7023.", "command worked: SQL Server accepts logins",
		"healed: Recovered by an action that ada started by hand.",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
