package sqlserver

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/sqlengine"
	"github.com/hypervigil/hypervigil/internal/lab/tdsserver"
	"github.com/hypervigil/hypervigil/internal/test/support/servetest"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// shop adds a database whose name needs quoting, in a guest with a time zone ahead of UTC.
func shop(s *sqlengine.Snapshot) {
	s.Databases = append(s.Databases, sqlengine.Database{ID: 4, Name: "msdb"}, sqlengine.Database{ID: 7, Name: "It's [a] name"})
	s.Files = []sqlengine.File{
		{DatabaseID: 5, ID: 1, Name: "Shop", State: sqlengine.RecoveryPending, Pages: 1},
		{DatabaseID: 7, ID: 1, Name: "rows", Pages: 100, UsedPages: 40},
		{DatabaseID: 7, ID: 2, Name: "log", Log: true, Pages: 10},
	}
	winter := time.FixedZone("", 3600)
	s.Backups = []sqlengine.Backup{
		{Database: "SHOP", Type: "D", Finished: started().Add(-90 * 24 * time.Hour).In(winter)},
		{Database: "Shop", Type: "D", Finished: started().Add(-100 * 24 * time.Hour)},
		{Database: "Shop", Type: "L", Finished: started().In(s.Now.Location()), UnknownZone: true},
		{Database: "Shop", Type: "F", Finished: started()},
		{Database: "Shop", Type: "D", Finished: started(), CopyOnly: true},
		{Database: "Shop", Type: "D", Finished: started().Add(-time.Hour), Snapshot: true},
		{Database: "Shop", Type: "D", Finished: started(), Snapshot: true, CopyOnly: true},
		{Database: "Dropped", Type: "D", Finished: started()},
		{Database: "Shop", Type: "I", Finished: started(), Server: "ELSEWHERE"},
	}
	s.Requests = []sqlengine.Request{{SessionID: 60, Command: "RESTORE DATABASE"}, {SessionID: 61, Command: "BACKUP LOG"}}
	s.Counters = []sqlengine.Counter{
		{Object: "Databases", Name: "Log File(s) Used Size (KB)", Instance: "Shop", Value: 3},
		{Object: "Databases", Name: "Log File(s) Size (KB)", Instance: "Shop", Value: 4},
		{Object: "Databases", Name: "Log File(s) Size (KB)", Instance: "_Total", Value: 99},
		{Object: "Else", Name: "Log File(s) Size (KB)", Instance: "Shop", Value: 99},
		{Object: "SQL Statistics", Name: "Batch Requests/sec", Value: 7},
	}
}

// parts returns the failures as texts.
func parts(failures []*Failure) []string {
	var out []string
	for _, f := range failures {
		out = append(out, f.Part+": "+string(f.Err.Reason))
	}
	return out
}

func wholeDatabaseReport() DatabaseReport {
	return DatabaseReport{
		Databases: []Database{
			{ID: 1, Name: "master", StateDesc: "ONLINE"},
			{ID: 2, Name: "tempdb", StateDesc: "ONLINE"},
			{ID: 4, Name: "msdb", StateDesc: "ONLINE"},
			{ID: 5, Name: "Shop", State: 3, StateDesc: "RECOVERY_PENDING", UserAccess: 1, ReadOnly: true, InStandby: true},
			{ID: 7, Name: "It's [a] name", StateDesc: "ONLINE"},
		},
		Files: []File{
			{DatabaseID: 5, ID: 1, Name: "Shop", State: 3, Size: 8192},
			{DatabaseID: 7, ID: 1, Name: "rows", Size: 819200},
			{DatabaseID: 7, ID: 2, Name: "log", Type: 1, Size: 81920},
		},
		Space: []Space{{DatabaseID: 7, FileID: 1, Size: 819200, Used: 327680}},
		Logs:  []Log{{Database: "Shop", Size: 4096, Used: 3072}},
		Backups: []Backup{
			{Database: "Shop", Type: "D", Finished: started().Add(-90 * 24 * time.Hour)},
			{Database: "Shop", Type: "L", Finished: started()},
			{Database: "Shop", Type: Snapshot, Finished: started()},
		},
		Running: &Running{Backup: true, Restore: true},
	}
}

// TestDatabaseReport checks the whole report, and the rest of it without each permission.
func TestDatabaseReport(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name  string
		lacks sqlengine.Grant
		left  func(*DatabaseReport)
		want  []string
	}{
		{"everything granted", 0, func(*DatabaseReport) {}, nil},
		{"no server state", sqlengine.ServerState, func(r *DatabaseReport) { r.Logs, r.Running, r.Space = nil, nil, nil }, []string{
			"read the use of the logs: permission", "read what is running: permission", "read the use of the files: permission",
		}},
		{"no definition", sqlengine.AnyDefinition, func(r *DatabaseReport) { r.Files = nil }, []string{"read the files: permission"}},
		{"no connect", sqlengine.ConnectAny, func(r *DatabaseReport) { r.Space = nil }, []string{"read the use of the files: permission"}},
		{"no history", sqlengine.BackupHistory, func(r *DatabaseReport) { r.Backups = nil }, []string{"read the backups: permission"}},
	} {
		m := &model{zone: time.FixedZone("", 5*3600+1800), more: func(s *sqlengine.Snapshot) { shop(s); s.Lacks = tt.lacks }}
		got, failures := start(t, server{model: m}).prober(t, config.Strict).DatabaseReport(within(t, 5*time.Second))
		if diff := cmp.Diff(tt.want, parts(failures)); diff != "" {
			t.Errorf("%s: missing (-want +got)\n%s", tt.name, diff)
		}
		want := wholeDatabaseReport()
		tt.left(&want)
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s: (-want +got)\n%s", tt.name, diff)
		}
		for _, f := range failures {
			if text := f.Error(); strings.Contains(text, password) || !strings.Contains(text, "127.0.0.1") {
				t.Errorf("%s: failure reads %q", tt.name, text)
			}
		}
	}
}

// TestDatabaseReportCutShort: a statement that hangs, or whose connection is closed, does not affect earlier results.
func TestDatabaseReportCutShort(t *testing.T) {
	for _, tt := range []struct {
		name   string
		answer func(context.Context) tdsserver.Response
		want   string
	}{
		{"hangs", func(ctx context.Context) tdsserver.Response { <-ctx.Done(); return tdsserver.Response{} }, "read the use of the logs: query_timeout"},
		{"closes", func(context.Context) tdsserver.Response { return tdsserver.Response{HangUp: true} }, "read the use of the logs: protocol"},
		{"fatal", func(context.Context) tdsserver.Response {
			return tdsserver.Fail(&tdsserver.Error{Number: 9001, Class: 21, State: 1, Message: "The log is not available."})
		}, "read the use of the logs: other"},
	} {
		virtual.Run(t, tt.name, func(t *testing.T) {
			m := &model{more: shop}
			engine, err := sqlengine.New(m)
			if err != nil {
				t.Fatal(err)
			}
			h := handler{query: func(ctx context.Context, s *tdsserver.Session, r tdsserver.Request) tdsserver.Response {
				if strings.Contains(r.Text, "performance_counters") {
					return tt.answer(ctx)
				}
				return engine.Query(ctx, s, r)
			}}
			p := start(t, server{model: m, handler: h}).prober(t, config.Mandatory)
			got, failures := p.DatabaseReport(within(t, 5*time.Second))
			if diff := cmp.Diff([]string{tt.want}, parts(failures)); diff != "" {
				t.Errorf("missing (-want +got)\n%s", diff)
			}
			want := wholeDatabaseReport()
			want.Space, want.Logs, want.Backups, want.Running = nil, nil, nil, nil
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("(-want +got)\n%s", diff)
			}
		})
	}
}

// TestDatabaseReportRefused: if the login fails, that is the only failure.
func TestDatabaseReportRefused(t *testing.T) {
	t.Parallel()
	f := fixture{addr: servetest.Refusing(t)}
	got, failures := f.prober(t, config.Strict).DatabaseReport(within(t, 5*time.Second))
	if diff := cmp.Diff([]string{"log in: tcp_refused"}, parts(failures)); diff != "" {
		t.Errorf("missing (-want +got)\n%s", diff)
	}
	if diff := cmp.Diff(DatabaseReport{}, got); diff != "" {
		t.Errorf("(-want +got)\n%s", diff)
	}
	if r := failures[0].Reason(); r != dial.Refused {
		t.Errorf("reason %q", r)
	}
}

// TestADatabaseThatWasTakenOffline: SQL Server does not list it any more, but its files still exist. If its name was never read, the name
// of its first file is used.
func TestADatabaseThatWasTakenOffline(t *testing.T) {
	t.Parallel()
	var state atomic.Int64
	m := &model{more: func(s *sqlengine.Snapshot) {
		shop(s)
		s.Databases[4].State = sqlengine.DatabaseState(state.Load())
	}}
	f := start(t, server{model: m})
	before, after := f.prober(t, config.Strict), f.prober(t, config.Strict)
	if _, failures := before.DatabaseReport(within(t, 5*time.Second)); failures != nil {
		t.Fatal(parts(failures))
	}
	state.Store(int64(sqlengine.Offline))
	for _, tt := range []struct {
		name   string
		prober *Prober
		want   string
	}{
		{"seen before", before, "It's [a] name"},
		{"never seen", after, "rows"},
	} {
		report, failures := tt.prober.DatabaseReport(within(t, 5*time.Second))
		want := Database{ID: 7, Name: tt.want, State: 6, StateDesc: "OFFLINE", Hidden: true}
		if got := report.Databases[len(report.Databases)-1]; got != want || failures != nil {
			t.Errorf("%s: %+v, want %+v (%v)", tt.name, got, want, parts(failures))
		}
	}
}
