package gateway

import (
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/lab/meter"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// TestSenseReadsWhatSQLServerIsInTheMiddleOf, over the network. If it hangs, that is unknown, not nothing.
func TestSenseReadsWhatSQLServerIsInTheMiddleOf(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		l, s := labGateway(t, nil)
		query := evidence.Query{
			VM: evidence.VM{Cluster: "hv-lab", Name: "SQL03"}, Owner: "HV3", Timeout: 5 * time.Second,
			Fields: []evidence.Field{evidence.FieldGuest},
		}
		quiet := s.PollVM(t.Context(), query)
		for _, instance := range []string{"MSSQLSERVER", "REPORTING"} {
			if w := quiet.Work[instance]; !w.Known() || !reflect.DeepEqual(w.Value, evidence.Work{}) {
				t.Errorf("work of %s = %+v, want known and none", instance, w)
			}
			if l := quiet.Logins[instance]; !l.Known() || !l.Value.Up {
				t.Errorf("login to %s = %+v, want it to succeed", instance, l)
			} else if !l.At.Equal(quiet.Work[instance].At) {
				t.Errorf("%s needs two logins", instance)
			}
			if n := l.Usage().Sum(meter.Key{Machine: "SQL03/" + instance, Kind: meter.SQLLogin}).Times; n != 2 {
				t.Errorf("%s got %d logins, want one for the poll and one for health reports", instance, n)
			}
		}
		inject(t, l, model.SQLTransaction, "SQL03")
		inject(t, l, model.SQLBackup, "SQL03")
		busy := s.PollVM(t.Context(), query).Work["MSSQLSERVER"]
		if !busy.Known() || busy.Value.Oldest < 10*time.Minute || busy.Value.Oldest > 11*time.Minute || !busy.Value.Backup || busy.Value.Restore {
			t.Errorf("work = %+v, want a transaction of ten minutes and a backup", busy)
		}
		inject(t, l, model.SQLHang, "SQL03")
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		hung := s.PollVM(ctx, query)
		if w := hung.Work["MSSQLSERVER"]; w.Known() {
			t.Errorf("work of a hanging instance = %+v, want none", w)
		}
		if l := hung.Logins["MSSQLSERVER"]; !l.Known() || l.Value.Up {
			t.Errorf("login to a hanging instance = %+v, want it to fail", l)
		}
		if w := hung.Work["REPORTING"]; !w.Known() {
			t.Errorf("work of its neighbour = %+v, want known", w)
		}
	})
}

// TestADatabaseIsRecoveredUntilItsUndoIsOver: SQL Server reports it as ONLINE before that, and accepts users. A restart would
// begin the recovery again.
func TestADatabaseIsRecoveredUntilItsUndoIsOver(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		spec := model.Default(model.Quick())
		spec.Profile.Shortened = 400 // a recovery of six seconds
		l, s := labGatewayOf(t, spec, nil)
		inject(t, l, model.LongRecovery, "SQL01")
		crash, err := l.Inject(model.Request{Fault: model.ServiceCrash, VM: "SQL01"})
		if err != nil || !l.Heal(crash.ID) {
			t.Fatalf("SQL Server was not started again: %v", err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		undoing := func() (is bool) {
			l.With(func(m *model.Model) { is = m.VM("SQL01").Server("").Undoing(m.Now()) })
			return is
		}
		for !undoing() {
			select {
			case <-ctx.Done():
				t.Fatal("the recovery never came to its undo")
			case <-time.After(20 * time.Millisecond):
			}
		}
		query := everything("SQL01", 5*time.Second)
		login, sense := s.Read(ctx, query).Login, s.PollVM(ctx, query).Work["MSSQLSERVER"]
		if !undoing() {
			t.Fatal("the undo was over before the readings arrived")
		}
		if got := login.Value.Databases["sales"]; got != "RECOVERING" || login.Value.Recovery["sales"].Percent < 50 {
			t.Errorf("sales is %q, %d %% of its recovery done; want RECOVERING", got, login.Value.Recovery["sales"].Percent)
		}
		if !sense.Known() || !sense.Value.Recovering {
			t.Errorf("work = %+v, want a recovery", sense)
		}
	})
}

// TestWhoBeganTheOldestTransaction, for the operator who has to interrupt it.
func TestWhoBeganTheOldestTransaction(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		l, s := labGateway(t, nil)
		inject(t, l, model.SQLTransaction, "SQL01")
		work := s.PollVM(t.Context(), everything("SQL01", 5*time.Second)).Work["MSSQLSERVER"]
		if by := work.Value.By; !work.Known() || by.Login != `CORP\grace` || by.Host == "" || by.Program == "" {
			t.Errorf("work = %+v, want it with a login, a host and a program", work)
		}
	})
}

// TestReadOfWhatIsUnderWay reads from the lab, over the network, everything that G34 and G35 need.
func TestReadOfWhatIsUnderWay(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		l, s := labGateway(t, nil)
		id := s.VerifyIdentity(t.Context(), evidence.VM{Cluster: "hv-lab", Name: "SQL03"}).Binding.VMID
		query := evidence.Query{
			VM: evidence.VM{Cluster: "hv-lab", Name: "SQL03"}, Instance: "MSSQLSERVER", Owner: "HV3", VMID: id, Timeout: 5 * time.Second,
			Fields: []evidence.Field{evidence.FieldActivity, evidence.FieldDumps, evidence.FieldSiblings, evidence.FieldHost},
		}
		quiet := s.Read(t.Context(), query)
		if a := quiet.Activity; !a.Known() || len(a.Value.Jobs)+len(a.Value.Replica)+len(a.Value.Backups) > 0 {
			t.Errorf("activity = %+v, want known and none", a)
		}
		if d := quiet.Dumps; !d.Known() || len(d.Value) > 0 {
			t.Errorf("dumps = %+v, want known and none", d)
		}
		if b := quiet.Siblings["REPORTING"]; len(quiet.Siblings) != 1 || !b.Known() || !b.Value.Up {
			t.Errorf("siblings = %+v, want REPORTING, up", quiet.Siblings)
		}
		for _, how := range model.AtWorks() {
			in, err := l.Inject(model.Request{Fault: model.VMAtWork, VM: "SQL03", Component: how})
			if err != nil {
				t.Fatal(err)
			}
			r := s.Read(t.Context(), query)
			got := map[string]bool{
				"merge": slices.Equal(r.Host.Value.OperationalStatus, []uint16{2, 32772}), "health": r.Host.Value.HealthState == 25,
				"job": slices.Equal(r.Activity.Value.Jobs, []string{"Msvm_ConcreteJob"}), "migration": slices.Equal(r.Activity.Value.Jobs, []string{"Msvm_MigrationJob"}),
				"replica": slices.Equal(r.Activity.Value.Replica, []uint16{10}), "volume-backup": len(r.Activity.Value.Backups) == 1,
				"dump": len(r.Dumps.Value) == 1 && !r.Dumps.Value[0].Created.IsZero(),
			}
			for name, seen := range got {
				if seen != (name == how) {
					t.Errorf("%s is under way: %s seen %t (%+v, dumps %+v)", how, name, seen, r.Activity, r.Dumps)
				}
			}
			l.Heal(in.ID)
		}
		// Work on another VM does not count.
		if _, err := l.Inject(model.Request{Fault: model.VMAtWork, VM: "DC01", Component: "job"}); err != nil {
			t.Fatal(err)
		}
		if r := s.Read(t.Context(), query); !r.Activity.Known() || len(r.Activity.Value.Jobs) > 0 {
			t.Errorf("activity = %+v while a job names another machine of the host, want none", r.Activity)
		}
	})
}

// TestSenseReadsWhetherTheGuestGoes reads from the lab, over the network, everything that G32 needs.
func TestSenseReadsWhetherTheGuestGoes(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		l, s := labGateway(t, nil)
		query := evidence.Query{VM: evidence.VM{Cluster: "hv-lab", Name: "SQL01"}, Owner: "HV1", Timeout: 5 * time.Second, EventsSince: time.Now().Add(-time.Hour)}
		quiet := s.PollVM(t.Context(), query).PlannedShutdown
		if o := quiet.Value; !quiet.Known() || len(o.Events)+len(o.Servicing) > 0 || o.PendingReboot || o.LastBoot.IsZero() {
			t.Errorf("orderly = %+v, want known, and nothing but the last boot", quiet)
		}
		for _, how := range []string{"servicing", "pending-reboot"} { // the second stays in the log
			in, err := l.Inject(model.Request{Fault: model.VMAtWork, VM: "SQL01", Component: how})
			if err != nil {
				t.Fatal(err)
			}
			o := s.PollVM(t.Context(), query).PlannedShutdown.Value
			if slices.Equal(o.Servicing, []string{"TiWorker.exe"}) != (how == "servicing") || o.PendingReboot != (how == "pending-reboot") {
				t.Errorf("%s: orderly = %+v", how, o)
			}
			l.Heal(in.ID)
		}
		announced, err := l.Inject(model.Request{Fault: model.VMAtWork, VM: "SQL01", Component: "restart-announced"})
		if err != nil {
			t.Fatal(err)
		}
		if o := s.PollVM(t.Context(), query).PlannedShutdown.Value; len(o.Events) != 1 || o.Events[0].ID != 1074 {
			t.Errorf("orderly = %+v, want the restart that was announced", o)
		}
		l.Heal(announced.ID)
		if o := s.PollVM(t.Context(), query).PlannedShutdown; !o.Known() || len(o.Value.Events) > 0 {
			t.Errorf("orderly = %+v, want no word of a restart that was called off", o)
		}
		inject(t, l, model.GuestRestart, "SQL01")
		ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
		defer cancel()
		if o := s.PollVM(ctx, query).PlannedShutdown; o.Known() {
			t.Errorf("orderly of a guest that boots = %+v, want none", o)
		}
	})
}

// TestASlowAnswer is given to the next caller, and the question is asked only once.
func TestASlowAnswer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var s singleUseCache[int]
		var asked atomic.Int32
		query := func(timeout time.Duration) evidence.Reading[int] {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			return s.read(ctx, t.Context(), func(context.Context) (int, error) {
				n := int(asked.Add(1))
				time.Sleep(20 * time.Second)
				return n, nil
			})
		}
		began := time.Now()
		for _, want := range []struct {
			timeout time.Duration
			known   bool
			value   int
		}{{8 * time.Second, false, 0}, {8 * time.Second, false, 0}, {8 * time.Second, true, 1}, {30 * time.Second, true, 2}} {
			if r := query(want.timeout); r.Known() != want.known || r.Value != want.value || int(asked.Load()) != max(1, want.value) {
				t.Errorf("after %s: %+v, asked %d times, want %+v", time.Since(began), r, asked.Load(), want)
			}
		}
		query(time.Second) // and nobody fetches it
		time.Sleep(plannedShutdownTimeout)
		if r := query(30 * time.Second); r.Value != 4 {
			t.Errorf("later: %+v, want an answer of now", r)
		}
	})
}

// TestSenseCountsTheDisksOfAGuestThatIsDead, over the network: they are idle, and busy again when it writes.
func TestSenseCountsTheDisksOfAGuestThatIsDead(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		l, s := labGateway(t, nil)
		vm := evidence.VM{Cluster: "hv-lab", Name: "SQL01"}
		id := s.VerifyIdentity(t.Context(), vm).Binding.VMID
		query := evidence.Query{VM: vm, VMID: id, Owner: "HV1", Timeout: 5 * time.Second, Fields: []evidence.Field{evidence.FieldMonitoring}}
		sense := func() evidence.VMStats {
			t.Helper()
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
			defer cancel()
			return s.PollVM(ctx, query)
		}
		if r := s.Read(t.Context(), query).Monitoring; !r.Known() || r.Value.On || r.Value.Within != 6*time.Minute {
			t.Errorf("monitoring = %+v, want it off, and six minutes", r)
		}
		var v evidence.VMStats
		// moved waits until the disks were used again: the lab counts at intervals, and two readings of one moment are the same.
		moved := func() {
			t.Helper()
			for end := time.Now().Add(time.Minute); maps.Equal(sense().Disks.Value.Disks, v.Disks.Value.Disks); time.Sleep(100 * time.Millisecond) {
				if time.Now().After(end) {
					t.Fatal("its disks stand still")
				}
			}
		}
		for n, want := range []bool{false, false, true, false} { // they have not changed
			switch n {
			case 1:
				moved()
				inject(t, l, model.GuestHang, "SQL01")
			case 3:
				if _, err := l.Inject(model.Request{Fault: model.VMAtWork, VM: "SQL01", Component: "disk"}); err != nil {
					t.Fatal(err)
				}
				moved()
			}
			since := v.StillSince
			v = v.Counted(sense().Disks)
			if d := v.Disks; !d.Known() || len(d.Value.Disks) != 1 || d.Value.Host != "HV1" || v.StillSince.Equal(since) != want {
				t.Errorf("reading %d: disks %+v, still since %s, before %s; want the same: %t", n, d, v.StillSince, since, want)
			}
		}
		query.VMID = ""
		if after := v.Counted(sense().Disks); after.Disks.At != v.Disks.At || after.StillSince != v.StillSince {
			t.Errorf("a reading that was not made changed %+v to %+v", v, after)
		}
	})
}

// TestReadOfWhatAGuestDoesByItself: the service's recovery actions in the registry, over the network, with the reader
// account.
func TestReadOfWhatAGuestDoesByItself(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		spec := model.Default(model.Quick())
		spec.VMs[1].Recovery = model.Recovering(time.Minute, wmi.RecoverRestart, wmi.RecoverReboot)
		_, s := labGatewayOf(t, spec, nil)
		for vm, want := range map[string][]wmi.RecoveryAction{"SQL01": nil, "SQL02": {wmi.RecoverRestart, wmi.RecoverReboot}} {
			query := evidence.Query{
				VM: evidence.VM{Cluster: "hv-lab", Name: vm}, Instance: "MSSQLSERVER", Timeout: 5 * time.Second, AsOperator: true,
				Fields: []evidence.Field{evidence.FieldRecovery},
			}
			if r := s.Read(t.Context(), query).Recovery; !r.Known() || !slices.Equal(r.Value, want) {
				t.Errorf("%s: %+v, want %v", vm, r, want)
			}
		}
	})
}

// TestReadOfAvailabilityGroups: a healthy SQL Server reports its groups and which replica can take over; the guests' cluster
// reports where they run.
func TestReadOfAvailabilityGroups(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		spec := model.Default(model.Quick())
		spec.AvailabilityGroups = []model.AvailabilityGroup{
			{Name: "AG1", Replicas: []string{"SQL01/MSSQLSERVER", "SQL03/REPORTING"}, Automatic: true},
			{Name: "AG2", Replicas: []string{"SQL04/MSSQLSERVER", "SQL03/REPORTING"}},
		}
		l, s := labGatewayOf(t, spec, nil)
		id := func(vm string) evidence.VM { return evidence.VM{Cluster: "hv-lab", Name: vm} }
		p := s.VerifyIdentity(t.Context(), id("SQL03"))
		want := []evidence.AvailabilityGroup{
			{Name: "AG1", ID: "ag-ag1", Automatic: true, Role: "secondary", Health: "healthy"},
			{Name: "AG2", ID: "ag-ag2", Role: "secondary", Health: "healthy"},
		}
		if b := p.Baseline["REPORTING"]; len(p.Missing) > 0 || !b.Hadr || !slices.Equal(b.Groups, want) {
			t.Errorf("baseline = %+v, missing %v; want the groups %+v", b, p.Missing, want)
		}
		if b := p.Baseline["MSSQLSERVER"]; b.Hadr || b.Groups != nil {
			t.Errorf("baseline of an instance without any = %+v", b)
		}
		runs := func(vm string) string {
			r := s.Read(t.Context(), evidence.Query{VM: id(vm), Instance: evidence.NoInstance, Timeout: 5 * time.Second, Fields: []evidence.Field{evidence.FieldGuestGroups}}).GuestGroups
			if !r.Known() {
				return "unknown"
			}
			text := ""
			for _, g := range r.Value {
				text += fmt.Sprintf("%s on %s %d; ", g.ID, g.Owner, g.State)
			}
			return text
		}
		if got, want := runs("SQL03"), "ag-ag1 on SQL01 0; ag-ag2 on SQL04 0; "; got != want {
			t.Errorf("the guest's cluster says %q, want %q", got, want)
		}
		if got := runs("SQL02"); got != "unknown" {
			t.Errorf("a guest that is no node of a cluster says %q", got)
		}
		inject(t, l, model.ServiceCrash, "SQL01")
		const after = "ag-ag1 on SQL03 0; "
		for end := time.Now().Add(20 * time.Second); runs("SQL01") != after; time.Sleep(50 * time.Millisecond) {
			if time.Now().After(end) {
				t.Fatalf("the guest's cluster says %q, want %q", runs("SQL01"), after)
			}
		}
	})
}

// TestReadOfWhatSQLServerSaysOfItsStop: one reading asks, and a later one may get the answer.
func TestReadOfWhatSQLServerSaysOfItsStop(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		l, s := labGateway(t, nil)
		began := time.Now().Add(-time.Second)
		inject(t, l, model.ServiceStop, "SQL01")
		query := evidence.Query{
			VM: evidence.VM{Cluster: "hv-lab", Name: "SQL01"}, Instance: "MSSQLSERVER", Timeout: 5 * time.Second, EventsSince: began,
			Fields: []evidence.Field{evidence.FieldStopEvents},
		}
		for end := time.Now().Add(20 * time.Second); ; time.Sleep(50 * time.Millisecond) {
			if r := s.Read(t.Context(), query).StopEvents; r.Known() {
				if len(r.Value) != 1 || r.Value[0].ID != wmi.EventStopRequested {
					t.Errorf("words = %+v, want that the service was asked to stop", r.Value)
				}
				return
			}
			if time.Now().After(end) {
				t.Fatal("no word was read")
			}
		}
	})
}

// TestTheSetupOfSQLServerIsSeen in the guest (G37).
func TestTheSetupOfSQLServerIsSeen(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		l, s := labGateway(t, nil)
		began := time.Now().Add(-time.Minute).UTC().Truncate(time.Second)
		if err := l.Await(t.Context(), func(m *model.Model) bool {
			m.VM("SQL01").At.Setup = began
			return true
		}); err != nil {
			t.Fatal(err)
		}
		q := everything("SQL01", 5*time.Second)
		q.Fields = []evidence.Field{evidence.FieldSetup}
		if r := s.Read(t.Context(), q).Setup; !r.Known() || len(r.Value) != 1 || !r.Value[0].Created.Equal(began) {
			t.Errorf("the setup is read as %+v, want one process since %s", r, began)
		}
	})
}
