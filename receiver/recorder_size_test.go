package receiver

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-kit/log"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/replay"
)

// quiet is a healthy cluster with n VMs, with answers as large as real ones.
type quiet struct {
	cfg  *config.Config
	view wmi.View
}

func newQuiet(t *testing.T, n int) quiet {
	t.Helper()
	var b bytes.Buffer
	fmt.Fprintf(&b, "credentials: {c: {username: u, password_env: HYPERVIGIL_TEST_PASSWORD}}\nclusters:\n  - name: hv-cl1\n    reader: c\n    operator: c\n    guest_operator: c\n")
	fmt.Fprintf(&b, "    nodes: [{name: HV1, addresses: [127.0.0.1]}, {name: HV2, addresses: [127.0.0.2]}]\n    virtual_machines:\n")
	q := quiet{view: wmi.View{By: "HV1", Nodes: []wmi.Node{{Name: "HV1", DynamicWeight: 1}, {Name: "HV2", DynamicWeight: 1}}}}
	for i := range n {
		name, address := fmt.Sprintf("SQL%03d", i), fmt.Sprintf("127.%d.0.%d", 1+i/250, 1+i%250)
		fmt.Fprintf(&b, "      - {name: %s, guest: {address: %s}, sql_servers: [{instance: MSSQLSERVER, address: \"%s:1433\", credential: c}]}\n", name, address, address)
		q.view.Groups = append(q.view.Groups, wmi.Group{Name: name, Type: wmi.GroupTypeVM, State: wmi.GroupOnline, Owner: "HV1", PersistentState: true})
		q.view.Resources = append(q.view.Resources, wmi.Resource{Name: "Virtual Machine " + name, Group: name})
	}
	fmt.Fprintf(&b, "receiver:\n  ledger: {path: ledger.db}\n  webhook: {token_env: HYPERVIGIL_TEST_TOKEN}\n  alertmanagers: [\"http://127.0.0.1:9093\"]\n  policies: {standard: {mode: act}}\n")
	var err error
	if q.cfg, err = config.Parse("quiet.yml", b.Bytes()); err != nil {
		t.Fatal(err)
	}
	return q
}

func known[T any](v T, at time.Time) evidence.Reading[T] {
	return evidence.Reading[T]{Value: v, At: at}
}

func (q quiet) views(at time.Time) map[string]evidence.Reading[wmi.View] {
	return map[string]evidence.Reading[wmi.View]{"HV1": known(q.view, at), "HV2": known(q.view, at)}
}

// answer is the event that the driver would return for an effect; nil if it needs none.
func (q quiet) answer(e incident.Effect, now time.Time) incident.Event {
	at := incident.At(now)
	switch e := e.(type) {
	case incident.Sample:
		return incident.Sampled{At: at, Cluster: e.Cluster, Views: q.views(now), Lab: known(false, now)}
	case incident.VerifyIdentity:
		vm := q.cfg.VirtualMachine(e.VM.Cluster, e.VM.Name)
		databases := map[string]string{}
		for n := range 20 {
			databases[fmt.Sprint("database ", n)] = "ONLINE"
		}
		p := evidence.Identity{VM: e.VM, At: now, Baseline: map[string]evidence.Baseline{"MSSQLSERVER": {At: now, Databases: databases, PID: 4711, Created: now.Add(-time.Hour)}}}
		p.Binding = evidence.Binding{At: now, Group: vm.GroupName(), VMID: "id-" + e.VM.Name, ComputerName: e.VM.Name, ProductUUID: "uuid-" + e.VM.Name, Names: evidence.NamesOf(vm)}
		return incident.IdentityVerified{At: at, Identity: p}
	case incident.PollVM:
		n := uint32(now.Unix()) // a counter
		return incident.VMPolled{At: at, VMStats: evidence.VMStats{
			VM: e.Query.VM, Work: map[string]evidence.Reading[evidence.Work]{"MSSQLSERVER": known(evidence.Work{Oldest: time.Duration(n % 977)}, now)},
			PlannedShutdown: known(wmi.PlannedShutdown{LastBoot: now.Add(-time.Hour)}, now),
			Disks:           known(wmi.DiskIO{Host: "HV1", Disks: map[string]wmi.DiskCount{`C:\ClusterStorage\Volume1\` + e.Query.VM.Name + ".vhdx": {Reads: n * 7, Writes: n * 13}}}, now),
		}}
	case incident.PollCluster:
		return incident.ClusterPolled{At: at, Cluster: e.Cluster}
	case incident.CheckReadiness:
		r := incident.ReadinessChecked{At: at, VM: e.VM}
		for range e.Queries() {
			r.Snapshots = append(r.Snapshots, evidence.Snapshot{Started: now, Finished: now, Views: q.views(now), Login: known(evidence.Login{Up: true}, now)})
		}
		return r
	}
	return nil
}

// TestTheSmallestRecordingKeepsHours of a quiet cluster with 70 VMs, and can still be replayed.
func TestTheSmallestRecordingKeepsHours(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const smallest, span = 8 << 20, time.Hour
		q := newQuiet(t, 70)
		l := config.Ledger{Path: filepath.Join(t.TempDir(), "ledger.db"), ReplayBytes: smallest, ReplayAge: 7 * 24 * time.Hour}
		r := newRecorder(l, log.NewNopLogger(), none)
		start := time.Date(2026, 11, 24, 12, 0, 0, 0, time.UTC)
		now, state := start, incident.New(q.cfg, start)
		var wake time.Time
		queue := []incident.Event{incident.Ticked{At: incident.At(now)}}
		background := incident.NewBackground()
		steps := 0
		for now.Sub(start) < span {
			var e incident.Event
			if len(queue) > 0 {
				e, queue = queue[0], queue[1:]
			} else {
				due, next := background.Due(&state, now)
				for _, effect := range due {
					queue = append(queue, q.answer(effect, now))
				}
				if len(due) > 0 {
					continue
				}
				if now = next; wake.After(now) {
					continue
				}
				e = incident.Ticked{At: incident.At(now)}
			}
			background.Answered(e)
			before := state
			next, effects := incident.Step(before, e)
			if steps++; len(r.steps) == cap(r.steps) {
				synctest.Wait() // nothing may be left out
			}
			r.record(&before, e, &next, effects)
			state = next
			for _, effect := range effects {
				if w, ok := effect.(incident.Wake); ok {
					wake = w.When
				} else if a := q.answer(effect, now); a != nil {
					queue = append(queue, a)
				}
			}
		}
		r.close()
		names, err := r.segments()
		if err != nil || len(names) == 0 {
			t.Fatalf("segments %v, %v", names, err)
		}
		total := int64(0)
		for _, n := range names {
			info, err := os.Stat(filepath.Join(r.dir, n))
			if err != nil {
				t.Fatal(err)
			}
			total += info.Size()
		}
		oldest, _ := beganAt(names[0])
		kept := time.Duration(float64(now.Sub(oldest)) * smallest / float64(total))
		t.Logf("%d steps in %s; %d segments with %d bytes go back to %s; %d bytes keep %s", steps, span, len(names), total, oldest.Sub(start), smallest, kept)
		if kept < 3*time.Hour {
			t.Errorf("the smallest recording keeps %s, want 3 hours at least", kept)
		}
		report, err := replay.Run(linesOf(slices.Clone(fetched(t, r, time.Time{}))), replay.Options{})
		if err != nil || len(report.Differences) > 0 || report.Damaged > 0 || report.Events < 1000 {
			t.Errorf("report = %+v, %v; want the same decisions of many events", report, err)
		}
	})
}
