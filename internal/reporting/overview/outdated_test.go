package overview_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
	"github.com/hypervigil/hypervigil/rules"
)

// TestAnAlertYieldsToANewerReading, but only to one that shows a repair, and only as long as the alert can linger.
func TestAnAlertYieldsToANewerReading(t *testing.T) {
	t.Parallel()
	certificate := overview.Alert{VM: evidence.VM{Cluster: "hv-cl1", Name: "SQL01"}, Instance: "MSSQLSERVER", Name: "HypervigilCertificateRefused"}
	repaired := func(ago time.Duration) func(fixture) {
		return func(f fixture) { f.answers("SQL01", func(a *incident.Answer) { a.Access.At = now.Add(-ago) }) }
	}
	for name, tt := range map[string]struct {
		alert  overview.Alert
		change func(fixture)
		want   string // empty if it still calls an operator
	}{
		"a renewed certificate":                {certificate, repaired(time.Minute), "Works again since 03:11:40 UTC."},
		"the exporter still rejects it":        {certificate, repaired(6 * time.Minute), ""},
		"only the exporter has ever done that": {certificate, func(fixture) {}, ""},
		"the certificate of a node": {
			overview.Alert{VM: evidence.VM{Cluster: "hv-cl1"}, Node: "HV1", Name: "HypervigilCertificateRefused"},
			func(f fixture) {
				f.cluster(func(c *incident.Cluster) { c.Seen.Access = map[string]incident.Access{"HV1": {At: now}} })
			}, "Works again since 03:12:40 UTC.",
		},
		"the receiver runs again": {
			overview.Alert{Name: "HypervigilReceiverDown"}, func(f fixture) { f.Started = now.Add(-time.Minute) }, "Works again since 03:11:40 UTC.",
		},
		"the receiver is no longer starved": {
			overview.Alert{Name: "HypervigilReceiverDown"}, func(f fixture) { f.Stalled.To = now.Add(-time.Minute) }, "Works again since 03:11:40 UTC.",
		},
		"Prometheus cannot reach a running receiver": {overview.Alert{Name: "HypervigilReceiverDown"}, func(fixture) {}, ""},
		"the ledger is written again": {
			overview.Alert{Name: "HypervigilLedgerNotWritten"}, func(f fixture) { f.WrittenAgain = now }, "Works again since 03:12:40 UTC.",
		},
		"a node is up again": {overview.Alert{VM: evidence.VM{Cluster: "hv-cl1"}, Node: "HV1", Name: "ClusterNodeDown"}, func(fixture) {}, "This is over."},
	} {
		w := healthy()
		tt.change(w)
		tt.alert.Severity, tt.alert.Summary, tt.alert.Since = "critical", "It is broken.", now.Add(-10*time.Minute)
		o := overview.Of(w.State, now)
		o.Add(*(&overview.Alerts{At: now, Firing: []overview.Alert{tt.alert}}).Compared(w.State, now))
		got := o.Alerts.Firing[0].Outcome(now)
		if calls := tt.want == ""; !strings.HasPrefix(got, tt.want) || o.Headline.NeedsOperator != calls || (got == "") != calls {
			t.Errorf("%s: %q below the headline %+v, want %q", name, got, o.Headline, tt.want)
		}
	}
}

// TestTheAlertAboutALatchedServiceEndsWithTheLatch, as that about a VM does.
func TestTheAlertAboutALatchedServiceEndsWithTheLatch(t *testing.T) {
	t.Parallel()
	alert := overview.Alert{VM: evidence.VM{Cluster: "hv-cl1", Name: "SQL01"}, Service: "W3SVC", Name: "HypervigilServiceLatched"}
	for _, latched := range []bool{true, false} {
		w := healthy()
		w.breaks("SQL01", "W3SVC", evidence.WindowsService, incident.Escalated, func(i *incident.Incident) {
			i.Latches, i.ClosedAt = latched, now.Add(-time.Hour)
		})
		got := (&overview.Alerts{At: now, Firing: []overview.Alert{alert}}).Compared(w.State, now).Firing[0]
		if got.Over == latched {
			t.Errorf("latched %t: Over = %t, want %t", latched, got.Over, !latched)
		}
	}
}

// TestOnlySilenceGetsGrace: the last login that succeeded is 10 s old.
func TestOnlySilenceGetsGrace(t *testing.T) {
	t.Parallel()
	fails := func(ago time.Duration, reason, failure dial.Reason) func(fixture) {
		return func(f fixture) {
			f.answers("SQL01", func(a *incident.Answer) {
				a.Up, a.Failing, a.Login = now.Add(-20*time.Second), now.Add(-ago), loginAt(now.Add(-ago), evidence.Login{Reason: reason})
				a.Login.Failure = failure
			})
		}
	}
	lost := func(ago time.Duration) func(fixture) {
		return func(f fixture) {
			f.cluster(func(c *incident.Cluster) { c.Seen.Lost = map[string]time.Time{"HV1": now.Add(-ago)} })
		}
	}
	for name, tt := range map[string]struct {
		change func(fixture)
		want   overview.State
	}{
		"one login got no answer":          {fails(time.Second, dial.TCPTimeout, ""), overview.Healthy},
		"and none has since":               {fails(11*time.Second, dial.TCPTimeout, ""), overview.Unknown},
		"its certificate is rejected":      {fails(time.Second, "", dial.TLS), overview.Unknown},
		"its node is lost":                 {lost(time.Second), overview.Unknown},
		"it answers although its node is":  {lost(time.Minute), overview.Healthy},
		"its cluster has just lost quorum": {func(f fixture) { f.cluster(func(c *incident.Cluster) { c.Seen.QuorumLost = now }) }, overview.Unknown},
	} {
		w := healthy()
		tt.change(w)
		if h := overview.HealthOf(w.State, evidence.VM{Cluster: "hv-cl1", Name: "SQL01"}, "MSSQLSERVER", now); h.State != tt.want {
			t.Errorf("%s: %+v, want %s", name, h, tt.want)
		}
	}
}

// isOver compares an alert about SQL01 and the volume V1 that began ten minutes ago.
func (f fixture) isOver(name string) bool {
	a := overview.Alert{
		VM: evidence.VM{Cluster: "hv-cl1", Name: "SQL01"}, Name: name, Severity: rules.Describe(name).Severity,
		Labels: map[string]string{"volume": "V1"}, Since: now.Add(-10 * time.Minute),
	}
	return (&overview.Alerts{At: now, Firing: []overview.Alert{a}}).Compared(f.State, now).Firing[0].Over
}

func TestEveryAlertAboutAFailureYieldsToALogin(t *testing.T) {
	t.Parallel()
	back := healthy()
	back.answers("SQL01", func(a *incident.Answer) { a.Back = a.Up })
	for _, d := range rules.Descriptions() {
		if d.ComparedWith != rules.NoReading {
			continue
		}
		want := slices.Contains([]rules.Kind{rules.CallsOperator, rules.Reminds, rules.NamesCause, rules.StoppedOnPurpose}, d.Kind)
		if got := back.isOver(d.Name); got != want {
			t.Errorf("%s is over when SQL Server is back: %t, want %t", d.Name, got, want)
		}
		if healthy().isOver(d.Name) {
			t.Errorf("%s is over, although the receiver never saw its fault", d.Name)
		}
	}
}

func TestNoAlertContradictsTheLinesBelowIt(t *testing.T) {
	t.Parallel()
	space := func(volume string, gib uint64, at time.Time) func(*incident.Cluster) {
		return func(c *incident.Cluster) {
			c.Seen.Volumes.At = at
			c.Seen.Volumes.Value = []evidence.VolumeSpace{{Name: volume, Size: 100 << 30, Free: gib << 30}}
		}
	}
	access := func(faults ...wmi.VolumeFault) func(*incident.Cluster) {
		return func(c *incident.Cluster) {
			c.Seen.Hosts = map[string]incident.Host{}
			for n, fault := range faults {
				var host incident.Host
				host.Capacity.At = now
				host.Capacity.Value.Volumes = []wmi.SharedVolume{{Name: "V1", Fault: fault}}
				c.Seen.Hosts[c.Seen.Nodes[n].Name] = host
			}
		}
	}
	for n, tt := range []struct {
		alert string
		read  func(*incident.Cluster)
		over  bool
	}{
		{"ClusterVolumeFull", space("V1", 25, now), true},
		{"ClusterVolumeFull", space("V1", 3, now), true},
		{"ClusterVolumeFull", space("V1", 1, now), false},
		{"ClusterVolumeFull", space("V2", 25, now), false},
		{"ClusterVolumeFull", space("V1", 25, now.Add(-11*time.Minute)), false},
		{"ClusterVolumeAlmostFull", space("V1", 25, now), true},
		{"ClusterVolumeAlmostFull", space("V1", 3, now), false},
		{"ClusterVolumeLost", access(wmi.VolumeFaultNone, wmi.VolumeFaultRedirected), true},
		{"ClusterVolumeLost", access(wmi.VolumeFaultNone, wmi.VolumeFaultNoAccess), false},
		{"ClusterVolumeLost", access(), false},
		{"ClusterVolumeRedirected", access(wmi.VolumeFaultNone), true},
		{"ClusterVolumeRedirected", access(wmi.VolumeFaultNone, wmi.VolumeFaultRedirected), false},
		{"ClusterQuorumAtRisk", func(*incident.Cluster) {}, true},
		{"ClusterQuorumAtRisk", func(c *incident.Cluster) { c.Seen.Votes = 2 }, false},
		{"ClusterQuorumAtRisk", func(c *incident.Cluster) { c.Seen.QuorumLost = now }, false},
	} {
		w := healthy()
		w.cluster(tt.read)
		if got := w.isOver(tt.alert); got != tt.over {
			t.Errorf("case %d: %s is over: %t, want %t", n, tt.alert, got, tt.over)
		}
	}
}

func TestADeadHostComesBeforeAnEarlierFault(t *testing.T) {
	t.Parallel()
	withDeadHost := func(p incident.Phase, change func(*incident.Incident)) fixture {
		w := healthy()
		w.breaks("SQL01", "MSSQLSERVER", evidence.Hang, p, change)
		w.cluster(func(c *incident.Cluster) { c.Seen.Lost = map[string]time.Time{"HV1": now} })
		return w
	}
	w := withDeadHost(incident.Refused, func(*incident.Incident) {})
	if h := overview.Of(w.State, now).Headline; !h.NeedsOperator || !strings.HasPrefix(h.Text, "The cluster has lost its node HV1.") {
		t.Errorf("a hang that needs an operator: %+v, want the call and the node", h)
	}
	w = withDeadHost(incident.Verifying, func(i *incident.Incident) {
		i.HealthyAt = now.Add(-time.Minute)
		i.Commands = []incident.CommandRecord{{Issued: i.OpenedAt}}
	})
	if h := overview.Of(w.State, now).Headline; h.Incident != "" || !strings.Contains(h.Text, "lost its node HV1") {
		t.Errorf("a hang that is only watched: %+v, want the node", h)
	}
	w.breaks("SQL03", "MSSQLSERVER", evidence.Hang, incident.Waiting)
	w.breaks("SQL01", evidence.NoInstance, evidence.Host, incident.Confirming, func(i *incident.Incident) { i.OwnerBefore = "HV1" })
	if h := overview.Of(w.State, now).Headline; !strings.HasSuffix(h.Incident, ".host") {
		t.Errorf("with an incident about the node: %+v, want that one", h)
	}
}

// TestAnApprovalAnswersTheCall, unless an operator is still needed.
func TestAnApprovalAnswersTheCall(t *testing.T) {
	t.Parallel()
	const (
		asks     = "SQL01 is down. Recovery waits for your approval. Act now."
		answered = "SQL01 is down. Recovery was approved by ada."
		other    = "SQL01 is down. Recovery is blocked. Act now."

		calls        = "SQL01 needs you: SQL Server hangs. Recovery waits for your approval. Act now."
		callAnswered = "SQL01: SQL Server hangs. Recovery was approved by ada."
	)
	for name, tt := range map[string]struct {
		phase         incident.Phase
		approval      incident.Approval
		secondPlan    bool
		summary, want string
	}{
		"the checks run again":     {phase: incident.Confirming, summary: asks, want: answered},
		"the plan runs":            {phase: incident.Acting, summary: asks, want: answered},
		"the plan has failed":      {phase: incident.Escalated, summary: asks, want: asks},
		"the next plan is offered": {phase: incident.Proposed, summary: asks, want: asks},
		"the VM has a second plan": {phase: incident.Acting, secondPlan: true, summary: asks, want: asks},
		"the approval was refused": {phase: incident.Confirming, approval: incident.Approval{Refused: "stale"}, summary: asks, want: asks},
		"the approval has expired": {phase: incident.Confirming, approval: incident.Approval{Void: "expired"}, summary: asks, want: asks},
		"the alert says needs you": {phase: incident.Acting, summary: calls, want: callAnswered},
		"a call for another cause": {phase: incident.Acting, summary: other, want: other},
	} {
		w := healthy()
		tt.approval.Approval = guard.Approval{By: "ada", At: now}
		w.breaks("SQL01", evidence.NoInstance, evidence.Guest, tt.phase, func(i *incident.Incident) {
			i.Approvals = []incident.Approval{tt.approval}
			i.OpenedAt = now
		})
		if tt.secondPlan {
			w.breaks("SQL01", "MSSQLSERVER", evidence.Service, incident.Proposed)
		}
		alert := overview.Alert{
			VM: evidence.VM{Cluster: "hv-cl1", Name: "SQL01"}, Instance: "MSSQLSERVER", Name: "SQLServerUnreachable", Summary: tt.summary,
		}
		compared := (&overview.Alerts{At: now, Firing: []overview.Alert{alert}}).Compared(w.State, now)
		if got := compared.Firing[0]; got.Summary != tt.want || got.Over {
			t.Errorf("%s: %+v, want it to go on as %q", name, got, tt.want)
		}
	}
}
