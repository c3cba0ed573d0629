package overview_test

import (
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

func healedButWatched(i *incident.Incident) {
	i.Phase = incident.Verifying
	i.HealthyAt = now
	i.Healthy = 3
}

func TestTheFirstFaultHidesNeitherALostNodeNorAnUrgentAlert(t *testing.T) {
	t.Parallel()
	w := healthy()
	w.cluster(func(c *incident.Cluster) { c.Seen.Lost = map[string]time.Time{"HV1": now} })
	w.breaks("SQL03", "MSSQLSERVER", evidence.Hang, incident.Proposed, offered(remedy.RestartService, ""))
	w.breaks("SQL01", "MSSQLSERVER", evidence.Hang, incident.Confirming)
	o := overview.Of(w.State, now)
	o.Add(overview.Alerts{Firing: []overview.Alert{
		{VM: sql01, Name: "SQLServerUnreachable", Severity: "critical", Summary: "SQL01 is down."},
		{VM: evidence.VM{Cluster: "hv-cl1"}, Name: "ClusterVolumeFull", Severity: "critical", Summary: "Volume1 is full."},
	}})
	for _, text := range []string{o.Headline.Text, o.Headline.Repeats.TextBesideCause} {
		if !strings.Contains(text, "lost its node HV1") || !strings.HasSuffix(text, "Also urgent: Volume1 is full.") {
			t.Errorf("%q, want the node and the volume", text)
		}
	}
}

func TestTheCardOfALostNodeBeginsAndEndsWithIt(t *testing.T) {
	t.Parallel()
	lost := now.Add(-20 * time.Second)
	withNode := func(i *incident.Incident) { i.OwnerBefore, i.OpenedAt = "HV1", lost }
	w := healthy()
	w.cluster(func(c *incident.Cluster) { c.Seen.Lost = map[string]time.Time{"HV1": lost} })
	w.breaks("SQL01", evidence.NoInstance, evidence.Host, incident.Waiting, withNode)
	w.breaks("SQL01", "MSSQLSERVER", evidence.Hang, incident.Waiting, func(i *incident.Incident) { i.ExplainedBy = "SQL01.-.host" })
	if c := overview.Of(w.State, now).Causes[0]; len(c.Affected) != 2 || !c.Since.Equal(lost) {
		t.Errorf("%+v, want both incidents, since %s", c, lost)
	}

	w = healthy()
	for _, vm := range []string{"SQL01", "SQL02"} {
		w.breaks(vm, evidence.NoInstance, evidence.Host, incident.Verifying, withNode, up, healedButWatched)
	}
	if got, want := overview.Of(w.State, now).Causes[0].Title, "2 VMs are back after the loss of node HV1"; got != want {
		t.Errorf("title %q, want %q", got, want)
	}
}

func TestAHangThatABootHasEndedGetsTimeForItsLogin(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		age          time.Duration
		firing, call bool
	}{{4 * time.Minute, false, false}, {4 * time.Minute, true, true}, {8 * time.Minute, false, true}} {
		w := healthy()
		w.breaks("SQL01", "MSSQLSERVER", evidence.Hang, incident.Waiting, func(i *incident.Incident) {
			i.Alert.StartsAt, i.Alert.Firing = now.Add(-tt.age), tt.firing
			i.Snapshots = []*evidence.Snapshot{{Login: loginAt(now, evidence.Login{Reason: dial.Other, ErrorNumber: 18452})}}
		})
		if c := overview.Of(w.State, now).Causes[0]; c.NeedsOperator != tt.call || !strings.Contains(c.Text, "answers again") {
			t.Errorf("%+v: %+v", tt, c)
		}
	}
}

func TestAHealedFaultNamesOnlyAnActionThatWorked(t *testing.T) {
	t.Parallel()
	for _, command := range []incident.CommandRecord{{State: incident.Verified}, {State: incident.Failed}} {
		command.Rung, command.Issued = remedy.RestartService, now
		i := &incident.Incident{}
		i.Commands = []incident.CommandRecord{command}
		healedButWatched(i)
		text := overview.Text(healthy().State, i)
		if strings.HasPrefix(text, "Hypervigil restarted") != (command.State == incident.Verified) {
			t.Errorf("after a command that is %s: %q", command.State, text)
		}
	}
}

func TestAStartInModeObservePromisesNoCommands(t *testing.T) {
	t.Parallel()
	w := healthy()
	w.Config.Clusters[0].Mode = config.Observe
	*w.State = incident.New(w.Config, now)
	if got, want := overview.Of(w.State, now).Hypervigil.Text, "Hypervigil has just started."; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}
