package compat

import (
	"cmp"
	"errors"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/ledger"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
	"github.com/hypervigil/hypervigil/internal/reporting/history"
)

// added lists what each schema added to the stored incidents: values, and the members of their commands and attempts. An earlier release
// does not start with a value that it does not know. It ignores an unknown member, and so misreads the record: e430c4d1 would count a
// command with "follower" as a recovery.
//
// Never add to a released schema. Raise ledger.Schema, so that an upgrade keeps a copy for the way back, and list the new schema here.
var added = map[int]map[string]string{
	3: { // e430c4d1
		"state": "open confirming waiting refused proposed acting verifying recovering healed told escalated",
		"fault": "host storage network guest resource hang internal service database windows_service_hang windows_service",
		"rung": "restart_service shutdown_restart nmi_restart reset_vm live_migrate move_save move_shutdown move_turn_off white_paper " +
			"start_group",
		"method": "Win32_Service.StartService Win32_Service.StopService Win32_Process.Terminate Msvm_ComputerSystem.RequestStateChange " +
			"Msvm_ComputerSystem.InjectNonMaskableInterrupt Msvm_ShutdownComponent.InitiateReboot " +
			"MSCluster_ResourceGroup.MoveToNewNodeParams MSCluster_ResourceGroup.BringOnline MSCluster_ResourceGroup.CancelOperation",
		"member of actions": "number rung command state epoch owner approved_by planned_at claimed_at issued_at ended_at ran_ns cancelled_at " +
			"queued_at percent progressed_at read_age_ns result cause why agreed outdated failing",
		"healer":             "hypervigil cluster itself person",
		"member of attempts": "rung to started ended verified lost recovering slow pid",
	},
	4: {
		"member of actions": "doubted_at interrupted follower",
		// The records maintenance/ID are new as a whole.
		"member of maintenances": "id cluster node vms by reason since until ended ended_by before outcome",
		"healer":                 "somebody_else unknown",
		"member of course":       "intent server_started hung_pid seen_stopped windows_recovers",
		"member of history":      "spans outages omitted",
		"member of outages":      "from to state end_unknown incident fault plan obstacle closed repaired_by operator",
	},
}

// TestNewContentNeedsANewSchema: without a new number no copy is made at the upgrade, and the earlier receiver fails or misreads the ledger.
func TestNewContentNeedsANewSchema(t *testing.T) {
	t.Parallel()
	var i incident.Incident
	stored := map[string][]string{
		"fault": config.FaultClasses(), "rung": config.Rungs(),
		"member of actions": jsonMembers(i.Commands), "member of attempts": jsonMembers(i.Attempts),
		"member of course": jsonMembers([]incident.Course{}), "member of history": jsonMembers([]history.Record{}),
		"member of outages": jsonMembers([]history.Outage{}),
	}
	for _, h := range incident.Healers() {
		stored["healer"] = append(stored["healer"], string(h))
	}
	stored["member of maintenances"] = jsonMembers([]incident.Maintenance{})
	for _, p := range incident.Phases() {
		stored["state"] = append(stored["state"], string(p))
	}
	for _, m := range remedy.Methods() {
		stored["method"] = append(stored["method"], string(m.Method))
	}
	for kind, values := range stored {
		var known []string
		for schema := range ledger.Schema + 1 {
			known = append(known, strings.Fields(added[schema][kind])...)
		}
		for _, v := range values {
			if !slices.Contains(known, v) {
				t.Errorf("the ledger can get the %s %q, which schema %d does not have; raise ledger.Schema, with a migration", kind, v, ledger.Schema)
			}
		}
	}
}

// jsonMembers lists the members that the elements of a list are stored with.
func jsonMembers[T any]([]T) []string {
	var names []string
	for _, f := range reflect.VisibleFields(reflect.TypeFor[T]()) {
		if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); f.IsExported() && !f.Anonymous && name != "-" {
			names = append(names, cmp.Or(name, f.Name))
		}
	}
	return names
}

// TestEveryReleasedLedgerIsMigrated, with all its incidents, and with a copy that its release can open.
func TestEveryReleasedLedgerIsMigrated(t *testing.T) {
	t.Parallel()
	for file, schema := range map[string]int{"ledger.db.gz": 2, "ledger-731edce6.db.gz": 3, "ledger-e430c4d1.db.gz": 3} {
		dir := t.TempDir()
		web := httptest.NewServer(opened(t, file, dir).Web())
		t.Cleanup(web.Close)
		path := filepath.Join(dir, fmt.Sprintf("ledger.db.schema%d", schema))
		if _, err := os.Stat(path); err != nil {
			t.Fatalf("%s: %v, want a copy to go back to", file, err)
		}
		kept, err := ledger.OpenBolt(path, ledger.Options{})
		if err != nil {
			t.Fatal(err)
		}
		if got, err := kept.StoredSchema(t.Context()); got != schema || err != nil {
			t.Errorf("%s: the copy has schema %d (%v), want %d", file, got, err, schema)
		}
		incidents := 0
		err = kept.List(t.Context(), ledger.Prefix("incident"), func(key string, _ []byte) error {
			incidents++
			get(t, web.URL+"/api/v1/incidents/"+strings.TrimPrefix(key, ledger.Prefix("incident")))
			return nil
		})
		if err := errors.Join(err, kept.Close()); err != nil || incidents == 0 {
			t.Errorf("%s: the copy has %d incidents (%v), want those that the release stored", file, incidents, err)
		}
	}
}

// TestContentOfANewerReceiver: the error says where an unknown value comes from, and what to do.
func TestContentOfANewerReceiver(t *testing.T) {
	t.Parallel()
	record := incident.Record{Key: ledger.Key("incident", "a"), Value: []byte(`{"id": "a", "state": "open", "fault": "rust"}`)}
	_, _, err := incident.Restore(config.Default(), []incident.Record{record}, 1, time.Now())
	if err == nil || !strings.Contains(err.Error(), `unknown fault class "rust"; a newer receiver probably wrote it`) {
		t.Errorf("Restore() = %v, want the cause", err)
	}
}
