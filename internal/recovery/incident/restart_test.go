package incident_test

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/simulate/gateway"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// issue lets time pass until the guest has received n commands.
func (h *harness) issue(n int) {
	h.t.Helper()
	for range 100_000 {
		if len(h.commands) == n {
			return
		}
		h.advance(time.Millisecond)
	}
	h.t.Fatalf("%d commands, want %d", len(h.commands), n)
}

// TestARestartKnowsWhatItSent: if the answer to a command was lost in a crash, it counts as sent once its effect shows.
func TestARestartKnowsWhatItSent(t *testing.T) {
	t.Parallel()
	for name, refused := range map[string]bool{"at the first try": false, "at the second, of which the first did not leave": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := readyHarness(t)
			w.kill("SQL01")
			w.keepSend = refused
			w.fire("SQL01", evidence.Service)
			w.issue(1)
			w.crash(3 * time.Second)
			w.advance(160 * time.Second)
			i := w.only("SQL01", evidence.Service)
			if i.Phase != incident.Healed || i.HealedBy != incident.ByHypervigil || i.Summary != "Recovered by Hypervigil: restart_service (1 command)." {
				t.Errorf("phase %s, healed by %s: %s; want healed by hypervigil with 1 command", i.Phase, i.HealedBy, i.Summary)
			}
		})
	}
}

// TestAnAlertOnOneOfTwoAlertmanagersIsNotGone: the other one may have lost it in a restart.
func TestAnAlertOnOneOfTwoAlertmanagersIsNotGone(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	w.kill("SQL01")
	w.fire("SQL01", evidence.Service)
	w.issue(1)
	at := w.vms["SQL01"].alertAt
	w.advance(3 * time.Second) // SQL Server works again, and the alert is resolved
	w.vms["SQL01"].alertAt = at
	w.outage(gateway.AMHalf, "", true)
	w.advance(160 * time.Second)
	if i := w.only("SQL01", evidence.Service); i.Phase != incident.Verifying || !i.HealthyAt.IsZero() {
		t.Fatalf("phase %s, healthy since %s: %s; want verifying", i.Phase, i.HealthyAt, i.Summary)
	}
	w.alert("SQL01", false)
	w.advance(160 * time.Second)
	if i := w.only("SQL01", evidence.Service); i.Phase != incident.Healed {
		t.Errorf("phase %s: %s; want healed once no Alertmanager has the alert", i.Phase, i.Summary)
	}
}

// TestAnActionsOwnRecordIsTakenOver: until schema 2, an action had its own record, which was newer than its incident's.
func TestAnActionsOwnRecordIsTakenOver(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	w.kill("SQL01")
	w.fire("SQL01", evidence.Service)
	for len(w.commands) == 0 {
		w.advance(100 * time.Millisecond)
	}
	i := w.only("SQL01", evidence.Service)
	issued := i.Commands[0]
	i.Commands[0].State, i.Commands[0].Issued = "CLAIMED", time.Time{}
	key := "action/" + i.ID + "/restart_service/001"
	w.records["incident/"+i.ID], w.records[key] = marshalled(t, i), marshalled(t, issued)
	w.crash(time.Second)
	if got := w.only("SQL01", evidence.Service); got.Commands[0].State == incident.Planned || got.Commands[0].Issued.IsZero() || w.records[key] != nil {
		t.Errorf("action %+v, own record %s; want it issued, and the record gone", got.Commands[0], w.records[key])
	}
	w.advance(5 * time.Minute)
	if len(w.commands) != 1 {
		t.Errorf("commands = %v, want nothing sent a second time", w.methods())
	}
}

// TestAttemptsOfSchema2AreTakenOver: until schema 2, the record of a VM had its past actions and its latch, also those of
// deleted incidents.
func TestAttemptsOfSchema2AreTakenOver(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	vm := evidence.VM{Cluster: clusterName, Name: "SQL01"}
	const gone, failed = "hv-test.SQL01.MSSQLSERVER.hang.20261123T070000.000", "hv-test.SQL01.MSSQLSERVER.service.20261123T073000.000"
	past := func(id string, ago time.Duration, verified bool) guard.Attempt {
		at := w.now.Add(-ago)
		return guard.Attempt{VM: vm, Instance: "MSSQLSERVER", Rung: remedy.RestartService, Incident: id, Started: at, Ended: at.Add(time.Minute), Verified: verified}
	}
	var record map[string]any
	if err := json.Unmarshal(w.records["vm/hv-test/SQL01"], &record); err != nil {
		t.Fatal(err)
	}
	record["past"], record["latched"] = attemptsOf2(past(gone, 3*time.Hour, true), past(failed, 2*time.Hour, false)), failed
	w.records["vm/hv-test/SQL01"] = marshalled(t, record)
	for range 2 { // first from the old records, then from the new ones
		w.crash(time.Second)
		got := attempts(w, "SQL01")
		if len(got) != 2 || !got[0].Verified || got[1].Verified || latched(w, "SQL01") != failed {
			t.Fatalf("attempts %+v, latched by %q; want both, and the latch of %s", got, latched(w, "SQL01"), failed)
		}
		if strings.Contains(string(w.records["vm/hv-test/SQL01"]), "latched") {
			t.Errorf("the machine's record still has the latch: %s", w.records["vm/hv-test/SQL01"])
		}
	}
	w.step(incident.Acknowledged{At: incident.At(w.now), Incident: failed, By: "ada"})
	if by := latched(w, "SQL01"); by != "" {
		t.Errorf("latched by %q after the acknowledgement", by)
	}
}

// attemptsOf2 returns attempts with the members of schema 2.
func attemptsOf2(attempts ...guard.Attempt) (list []map[string]any) {
	for _, a := range attempts {
		list = append(list, map[string]any{
			"target": a.VM, "sql_instance": a.Instance, "rung": a.Rung, "incident": a.Incident, "started": a.Started, "ended": a.Ended,
			"verified": a.Verified,
		})
	}
	return list
}

// toSchema2 moves the past actions and the latch from the incidents to the record of their VM, as in schema 2.
func (h *harness) toSchema2(vm string) {
	h.t.Helper()
	var record map[string]any
	if err := json.Unmarshal(h.records["vm/hv-test/"+vm], &record); err != nil {
		h.t.Fatal(err)
	}
	var past []guard.Attempt
	for i := range h.state.Incidents.All() {
		if i.VM.Name != vm {
			continue
		}
		for _, a := range i.Attempts {
			past = append(past, guard.Attempt{
				VM: i.VM, Instance: i.Instance, Rung: a.Rung, Incident: i.ID, Started: a.Started, Ended: a.Ended, Verified: a.Verified,
			})
		}
		if i.Latches {
			record["latched"] = i.ID
		}
		i.Attempts, i.Latches = nil, false
		h.records["incident/"+i.ID] = marshalled(h.t, i)
	}
	record["past"] = attemptsOf2(past...)
	h.records["vm/hv-test/"+vm] = marshalled(h.t, record)
}

// TestALatchOfSchema2OutlivesRetention: the start that converts it keeps its incident, however long ago that was closed.
func TestALatchOfSchema2OutlivesRetention(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	w.latch()
	w.advance(5 * time.Minute)
	i := w.only("SQL01", evidence.Service)
	if !i.Closed() || !i.Latches {
		t.Fatalf("closed %v, latches %v; want both: %s", i.Closed(), i.Latches, i.Summary)
	}
	w.toSchema2("SQL01")
	w.crash(30 * time.Hour)
	if by := latched(w, "SQL01"); by != i.ID {
		t.Errorf("latched by %q after the upgrade, want %s", by, i.ID)
	}
	w.advance(65 * time.Second)
	w.kill("SQL01")
	w.fire("SQL01", evidence.Service)
	w.advance(10 * time.Second)
	if len(w.commands) != 0 {
		t.Fatalf("commands while latched: %v", w.methods())
	}
	w.step(incident.Acknowledged{At: incident.At(w.now), Incident: i.ID, By: "ada"})
	w.advance(10 * time.Second)
	w.step(incident.Ticked{At: incident.At(w.now.Add(25 * time.Hour))}) // until then, the clock may have been ahead at the start
	if _, kept := w.state.Incidents.Get(i.ID); kept || w.records["incident/"+i.ID] != nil || len(w.commands) != 1 {
		t.Errorf("kept %v, commands %v after the acknowledgement; want the old incident forgotten, and the new one to act", kept, w.methods())
	}
}

// TestAttemptsOfSchema2OutliveRetention: actions count for limits for a day, even if few closed incidents are kept.
func TestAttemptsOfSchema2OutliveRetention(t *testing.T) {
	t.Parallel()
	for name, limit := range map[string]func(*config.Retention){
		"closed_count": func(r *config.Retention) { r.ClosedCount = 0 },
		"closed_bytes": func(r *config.Retention) { r.ClosedBytes = 0 },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := readyHarness(t)
			w.kill("SQL01")
			w.fire("SQL01", evidence.Service)
			w.advance(5 * time.Minute)
			if i := w.only("SQL01", evidence.Service); i.Phase != incident.Healed {
				t.Fatalf("phase %s, want healed: %s", i.Phase, i.Summary)
			}
			w.toSchema2("SQL01")
			limit(&w.Config.Receiver.Retention)
			w.crash(time.Hour)
			if got := attempts(w, "SQL01"); len(got) != 1 || !got[0].Verified {
				t.Errorf("attempts %+v after the upgrade, want the one of an hour ago", got)
			}
			w.crash(24 * time.Hour)
			if n := w.kept("incident/"); n != 0 {
				t.Errorf("%d incidents are kept a day later, want none", n)
			}
		})
	}
}

// TestANotificationOfSchema2IsTakenUp: it was accepted, but not processed before the receiver ended.
func TestANotificationOfSchema2IsTakenUp(t *testing.T) {
	t.Parallel()
	w := readyHarness(t)
	w.kill("SQL01")
	w.records["delivery/abc"] = []byte(`{"sequence":1}`)
	w.records["intake/00000000000000000001"] = marshalled(t, map[string]any{"at": w.now, "delivery_key": "abc", "alerts": []any{map[string]any{
		"status": "firing", "starts_at": w.now, "fingerprint": "f", "labels": map[string]string{
			"alertname": "SQLServerDown", "cluster": clusterName, "vm": "SQL01", "sql_instance": "MSSQLSERVER", "fault": "service", "severity": "critical",
			"hypervigil": "act",
		},
	}}})
	w.crash(time.Second)
	w.only("SQL01", evidence.Service)
	if n := w.kept("intake/") + w.kept("delivery/"); n != 0 {
		t.Errorf("%d of the old records are left", n)
	}
}

func marshalled(t testing.TB, v any) []byte {
	t.Helper()
	b, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return b
}
