package sqlserver

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/sqlengine"
	"github.com/hypervigil/hypervigil/internal/lab/tdsserver"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// many adds databases with one file each.
func many(s *sqlengine.Snapshot, n int) {
	for i := range n {
		id := 10 + i
		s.Databases = append(s.Databases, sqlengine.Database{ID: id, Name: fmt.Sprintf("db%04d", i)})
		s.Files = append(s.Files, sqlengine.File{DatabaseID: id, ID: 1, Name: "rows", Pages: 100, UsedPages: 40})
	}
}

// TestSpaceOfManyDatabases: a report is limited however many databases there are. The backups do not wait for the used space, and the next
// report continues.
func TestSpaceOfManyDatabases(t *testing.T) {
	if testing.Short() {
		t.Skip("it waits for several seconds")
	}
	virtual.Test(t, func(t *testing.T) {
		const databases = 400
		m := &model{more: func(s *sqlengine.Snapshot) {
			shop(s)
			many(s, databases)
			s.SpaceTime = 15 * time.Millisecond
		}}
		p := start(t, server{model: m}).keeping(t)
		seen := 0
		for probe := 1; seen < databases+1; probe++ {
			began := time.Now()
			r, failures := p.DatabaseReport(within(t, 20*time.Second))
			if took := time.Since(began); took > 6*time.Second {
				t.Fatalf("probe %d took %v", probe, took)
			}
			if len(failures) > 0 || len(r.Backups) == 0 || len(r.Files) < databases {
				t.Fatalf("probe %d: %d backups, %d files, failures %v", probe, len(r.Backups), len(r.Files), failures)
			}
			if len(r.Space) <= seen || probe == 1 && len(r.Space) == databases+1 {
				t.Fatalf("probe %d knows the space of %d databases, %d before", probe, len(r.Space), seen)
			}
			seen = len(r.Space)
		}
		// Everything was read, and is not read again within the hour.
		if r, failures := p.StorageReport(within(t, 20*time.Second)); r.Pending != 0 || len(failures) > 0 {
			t.Errorf("%d databases pending, failures %v", r.Pending, failures)
		}
	})
}

// TestHugeDatabase: a database whose used space takes forever costs its limit once, and does not delay the others. Earlier results remain
// until it is dropped.
func TestHugeDatabase(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		const huge = 11
		var hangs, dropped atomic.Bool
		m := &model{more: func(s *sqlengine.Snapshot) {
			shop(s)
			many(s, 3)
			if dropped.Load() {
				s.Databases = slices.DeleteFunc(s.Databases, func(d sqlengine.Database) bool { return d.ID == huge })
				s.Files = slices.DeleteFunc(s.Files, func(f sqlengine.File) bool { return f.DatabaseID == huge })
			}
		}}
		engine, err := sqlengine.New(m)
		if err != nil {
			t.Fatal(err)
		}
		p := start(t, server{model: m, handler: handler{query: func(ctx context.Context, s *tdsserver.Session, r tdsserver.Request) tdsserver.Response {
			if hangs.Load() && strings.Contains(r.Text, "[db0001].sys") {
				<-ctx.Done()
			}
			return engine.Query(ctx, s, r)
		}}}).keeping(t)
		read := func() {
			t.Helper()
			if r, failures := p.StorageReport(within(t, 20*time.Second)); r.Pending != 0 || len(failures) > 0 {
				t.Errorf("%d databases pending, failures %v", r.Pending, failures)
			}
		}
		known := func(want int) {
			t.Helper()
			began := time.Now()
			r, failures := p.DatabaseReport(within(t, 20*time.Second))
			if took := time.Since(began); took > 2*time.Second || len(r.Space) != want || len(failures) > 0 {
				t.Errorf("after %v the space of %d databases is known, want %d; failures %v", took, len(r.Space), want, failures)
			}
		}
		read()
		known(4)
		p.storage.mu.Lock()
		for id, u := range p.storage.space {
			u.asked = u.asked.Add(-storageHourly)
			p.storage.space[id] = u
		}
		p.storage.mu.Unlock()
		hangs.Store(true)
		read()
		known(4)
		dropped.Store(true)
		known(3)
	})
}

// TestLongHistory: backups are read in ranges, newest first. The next report includes a new backup, and the next complete reading omits
// deleted ones.
func TestLongHistory(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		const maximum, rows = 50, 3*50 + 10
		old := sqlengine.Backup{Database: "Shop", Type: "D", Finished: started().Add(-24 * time.Hour)}
		backups := make([]sqlengine.Backup, 0, rows+1)
		for range rows {
			backups = append(backups, sqlengine.Backup{Database: "msdb", Type: "L", Finished: started()})
		}
		backups[5] = old
		var mu sync.Mutex
		var ranges []string
		m := &model{more: func(s *sqlengine.Snapshot) {
			mu.Lock()
			defer mu.Unlock()
			shop(s)
			s.Backups = backups
		}}
		engine, err := sqlengine.New(m)
		if err != nil {
			t.Fatal(err)
		}
		p := start(t, server{model: m, handler: handler{query: func(ctx context.Context, s *tdsserver.Session, r tdsserver.Request) tdsserver.Response {
			if strings.Contains(r.Text, "backup_finish_date") {
				var after, last int
				if _, err := fmt.Sscanf(r.Text[strings.Index(r.Text, "backup_set_id >"):], "backup_set_id > %d AND b.backup_set_id <= %d", &after, &last); err != nil {
					t.Error(err)
				}
				mu.Lock()
				ranges = append(ranges, fmt.Sprintf("%d-%d", after, last))
				mu.Unlock()
			}
			return engine.Query(ctx, s, r)
		}}}).keeping(t)
		p.storage.backupRange = maximum
		report := func() ([]Backup, []string) {
			r, failures := p.DatabaseReport(within(t, 20*time.Second))
			return r.Backups, parts(failures)
		}
		var got []Backup
		for range 10 {
			var failed []string
			if got, failed = report(); len(failed) == 0 {
				break
			}
			if diff := cmp.Diff([]string{"read the backups: query_timeout"}, failed); diff != "" {
				t.Fatalf("(-want +got)\n%s", diff)
			}
		}
		want := []Backup{{Database: "Shop", Type: "D", Finished: old.Finished}, {Database: "msdb", Type: "L", Finished: started()}}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("(-want +got)\n%s", diff)
		}
		mu.Lock()
		backups = append(backups, sqlengine.Backup{Database: "Shop", Type: "D", Finished: started()})
		mu.Unlock()
		want[0].Finished = started()
		if got, _ = report(); !cmp.Equal(want, got) {
			t.Errorf("a new backup (-want +got)\n%s", cmp.Diff(want, got))
		}
		wantRanges := []string{"110-160", "60-110", "10-60", "0-10", "160-161"}
		if diff := cmp.Diff(wantRanges, ranges); diff != "" {
			t.Errorf("ranges (-want +got)\n%s", diff)
		}
		mu.Lock()
		backups = backups[:1]
		mu.Unlock()
		if got, _ = report(); !cmp.Equal(want[1:], got) {
			t.Errorf("after the history was deleted (-want +got)\n%s", cmp.Diff(want[1:], got))
		}
	})
}

// TestRequestsCannotBeListed: while another session opens a database that cannot be opened, sys.dm_exec_requests returns an error. 927
// means that a restore is running. 976 shows nothing about backups.
func TestRequestsCannotBeListed(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		for _, tt := range []struct {
			name  string
			opens sqlengine.Database
			want  *Running
			parts []string
		}{
			{"a restore", sqlengine.Database{ID: 7, Name: "away", State: sqlengine.Restoring}, &Running{Restore: true, Unlisted: true}, nil},
			{"a secondary", sqlengine.Database{ID: 7, Name: "away"}, nil, []string{"read what is running: other"}},
		} {
			m := &model{more: func(s *sqlengine.Snapshot) {
				shop(s)
				s.Databases = append(s.Databases[:len(s.Databases)-1], tt.opens)
				s.Requests = []sqlengine.Request{{SessionID: 60, Command: "SELECT", Opens: "away"}}
				s.Hadr = &sqlengine.Hadr{Groups: []sqlengine.Group{{Name: "ag", Replicas: []sqlengine.Replica{{Server: "SQL01", Local: true, Role: 2, Databases: []sqlengine.ReplicaDatabase{{Name: "away"}}}}}}}
			}}
			r, failures := start(t, server{model: m}).prober(t, config.Strict).DatabaseReport(within(t, 10*time.Second))
			if diff := cmp.Diff(tt.want, r.Running); diff != "" {
				t.Errorf("%s: (-want +got)\n%s", tt.name, diff)
			}
			if diff := cmp.Diff(tt.parts, parts(failures)); diff != "" {
				t.Errorf("%s: missing (-want +got)\n%s", tt.name, diff)
			}
		}
	})
}

// TestDatabaseIsLockedForAMoment: the next report queries it again, on the same connection.
func TestDatabaseIsLockedForAMoment(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		m := &model{more: func(s *sqlengine.Snapshot) { shop(s); many(s, 1) }}
		engine, err := sqlengine.New(m)
		if err != nil {
			t.Fatal(err)
		}
		var l logins
		var asked atomic.Int32
		h := l.handler()
		h.query = func(ctx context.Context, s *tdsserver.Session, r tdsserver.Request) tdsserver.Response {
			if strings.Contains(r.Text, "[db0000].sys") && asked.Add(1) == 1 {
				return tdsserver.Response{Results: []tdsserver.Result{{Error: &tdsserver.Error{Number: 1222, Class: 16, Message: "Lock request time out period exceeded."}}}}
			}
			return engine.Query(ctx, s, r)
		}
		p := start(t, server{model: m, handler: h}).keeping(t)
		before, _ := p.DatabaseReport(within(t, 10*time.Second))
		after, failures := p.DatabaseReport(within(t, 10*time.Second))
		if len(after.Space) != len(before.Space)+1 || len(failures) > 0 {
			t.Errorf("the space of %d databases is known, %d while one was locked; failures %v", len(after.Space), len(before.Space), failures)
		}
		if n := l.count(); n != 1 {
			t.Errorf("%d logins, want no further one after the error", n)
		}
	})
}
