package sqlserver

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/sqlengine"
	"github.com/hypervigil/hypervigil/internal/lab/tdsserver"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// upkeep adds everything that a database administrator has to watch.
func upkeep(s *sqlengine.Snapshot) {
	s.Databases = append(s.Databases, sqlengine.Database{ID: 4, Name: "msdb"},
		sqlengine.Database{ID: 7, Name: "Sales", LogWait: "LOG_BACKUP", Checked: started().Add(-24 * time.Hour)},
		sqlengine.Database{ID: 8, Name: "Copy", Replica: sqlengine.UUID{1}, Checked: started()})
	s.Files = []sqlengine.File{
		{DatabaseID: 1, ID: 1, Name: "master", Path: `C:\SQL\master.mdf`},
		{DatabaseID: 7, ID: 1, Name: "Sales", Path: `D:\Data\sales.mdf`},
		{DatabaseID: 7, ID: 2, Name: "Log", Path: `d:\data\Log\sales.ldf`, Log: true},
		{DatabaseID: 7, ID: 3, Name: "More", Path: `D:\Data\more.ndf`},
	}
	s.Volumes = []sqlengine.Volume{{MountPoint: `C:\`, Size: 100, Free: 10}, {MountPoint: `D:\`, Size: 200, Free: 20}, {MountPoint: `D:\Data\Log\`, Size: 300, Free: 30}}
	s.SuspectPages = []sqlengine.SuspectPage{{DatabaseID: 7, FileID: 1, Page: 9, Event: 2}, {DatabaseID: 7, FileID: 1, Page: 10, Event: 1}, {DatabaseID: 7, FileID: 1, Page: 11, Event: 5}}
	s.Dumps = []time.Time{started().Add(time.Minute), started().Add(-time.Hour)}
	ago := func(d time.Duration) time.Time { return s.Now.Add(-d) }
	s.Jobs = []sqlengine.Job{
		{Name: "Works", Outcome: 1, LastRun: ago(time.Hour)},
		{Name: "Failed first", LastRun: ago(2 * time.Hour)},
		{Name: "Failed last", LastRun: ago(time.Minute)},
		{Name: "Switched off", Disabled: true, LastRun: ago(time.Minute)},
		{Name: "New"},
		{Name: "Runs", Outcome: 1, LastRun: ago(24 * time.Hour), Took: time.Hour + 2*time.Minute + 3*time.Second, Started: ago(30 * time.Minute)},
		{Name: "Runs after a failure", LastRun: ago(24 * time.Hour), Took: time.Second, Started: ago(40 * time.Minute)},
		{Name: "Everywhere", LastRun: ago(3 * time.Hour), Servers: 3},
		{Name: "Publication", Category: "REPL-LogReader", Outcome: 1, LastRun: ago(24 * time.Hour), Started: ago(20 * time.Hour)},
	}
}

func wholeMaintenanceReport() MaintenanceReport {
	return MaintenanceReport{
		Logs: []LogReuse{
			{"master", 3, "NOTHING"}, {"tempdb", 3, "NOTHING"}, {"Shop", 1, "NOTHING"}, {"msdb", 3, "NOTHING"}, {"Sales", 1, "LOG_BACKUP"}, {"Copy", 1, "NOTHING"},
		},
		SuspectPages: []SuspectPages{{"Sales", 2}},
		Dumps:        &Dumps{Files: 2, Last: started().Add(time.Minute)},
		Jobs: &Jobs{
			Failed:  []string{"Failed last", "Failed first", "Everywhere", "Runs after a failure"},
			Running: []RunningJob{{"Runs after a failure", 40 * time.Minute, 0}, {"Runs", 30 * time.Minute, time.Hour + 2*time.Minute + 3*time.Second}},
		},
		Volumes: []Volume{{`C:\`, 100, 10}, {`D:\`, 200, 20}, {`D:\Data\Log\`, 300, 30}},
		Checks:  []Check{{Database: "Copy", LastGood: started()}, {Database: "Sales", LastGood: started().Add(-24 * time.Hour)}, {Database: "master"}, {Database: "msdb"}},
	}
}

// TestMaintenanceReport checks the whole report, and the rest of it without each permission.
func TestMaintenanceReport(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name  string
		lacks sqlengine.Grant
		left  func(*MaintenanceReport)
		want  []string
	}{
		{"everything granted", 0, func(*MaintenanceReport) {}, nil},
		{"no server state", sqlengine.ServerState, func(r *MaintenanceReport) { r.Dumps, r.Volumes = nil, nil }, []string{
			"read the memory dumps: permission", "read the volumes: permission",
		}},
		{"no definition", sqlengine.AnyDefinition, func(r *MaintenanceReport) { r.Volumes = nil }, []string{"read the volumes: permission"}},
		{"no jobs", sqlengine.AgentJobs, func(r *MaintenanceReport) { r.Jobs = nil }, []string{"read the jobs: permission"}},
	} {
		m := &model{zone: time.FixedZone("", 5*3600+1800), more: func(s *sqlengine.Snapshot) { upkeep(s); s.Lacks = tt.lacks }}
		got, failures := start(t, server{model: m}).prober(t, config.Strict).MaintenanceReport(within(t, 5*time.Second))
		if diff := cmp.Diff(tt.want, parts(failures)); diff != "" {
			t.Errorf("%s: missing (-want +got)\n%s", tt.name, diff)
		}
		want := wholeMaintenanceReport()
		tt.left(&want)
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s: (-want +got)\n%s", tt.name, diff)
		}
	}
}

// TestJobsOfAContainedGroup: a contained availability group has an msdb of its own, and the primary runs its jobs.
func TestJobsOfAContainedGroup(t *testing.T) {
	t.Parallel()
	const primary, secondary = 1, 2
	for _, tt := range []struct {
		name       string
		role       int64
		also       string // another database, which is no msdb
		want       []string
		incomplete bool
	}{
		{"the primary", primary, "AG2_msdb", []string{"Failed last", "Nightly (AG)"}, false},
		{"a readable secondary", secondary, "", []string{"Failed last"}, false},
		{"without the permission", primary, "", []string{"Failed last"}, true},
	} {
		m := &model{more: func(s *sqlengine.Snapshot) {
			s.Databases = append(s.Databases, sqlengine.Database{ID: 4, Name: "msdb"}, sqlengine.Database{ID: 8, Name: "AG_msdb"})
			names := []string{"AG_msdb"}
			s.Jobs = []sqlengine.Job{{Name: "Failed last", LastRun: s.Now}, {Name: "Nightly", LastRun: s.Now, Database: "AG_msdb"}}
			group := func(name string, databases ...string) sqlengine.Group {
				r := sqlengine.Replica{ID: sqlengine.UUID{1}, Local: true, Role: tt.role, Readers: 2}
				for _, d := range databases {
					r.Databases = append(r.Databases, sqlengine.ReplicaDatabase{Name: d})
				}
				return sqlengine.Group{Name: name, Replicas: []sqlengine.Replica{r}}
			}
			s.Hadr = &sqlengine.Hadr{Groups: []sqlengine.Group{group("AG", names...)}}
			if tt.also != "" {
				s.Databases = append(s.Databases, sqlengine.Database{ID: 9, Name: tt.also})
				s.Hadr.Groups = append(s.Hadr.Groups, group("AG2", tt.also))
			}
		}}
		h := handler{}
		if tt.incomplete {
			h = failing(t, m, "[AG_msdb].dbo", &tdsserver.Error{Number: 229, Class: 14, Message: "The SELECT permission was denied."})
		}
		r, failures := start(t, server{model: m, handler: h}).prober(t, config.Strict).MaintenanceReport(within(t, 10*time.Second))
		failed := slices.ContainsFunc(failures, func(f *Failure) bool { return f.Part == "read the jobs" })
		if r.Jobs == nil || !cmp.Equal(tt.want, r.Jobs.Failed) || r.Jobs.Partial != tt.incomplete || failed != tt.incomplete {
			t.Errorf("%s: %+v, want the failed jobs %q and partial %t; failures %v", tt.name, r.Jobs, tt.want, tt.incomplete, failures)
		}
	}
}

func TestAContainedGroupDeniesOnlyItsOwnBackups(t *testing.T) {
	t.Parallel()
	for _, number := range []int32{229, 916} {
		m := &model{more: func(s *sqlengine.Snapshot) {
			s.Databases = append(s.Databases, sqlengine.Database{ID: 8, Name: "AG_msdb"})
			shop(s)
			s.Backups = []sqlengine.Backup{{Database: "master", Type: "D", Finished: s.Now}}
			primary := sqlengine.Replica{ID: sqlengine.UUID{1}, Local: true, Role: 1, Databases: []sqlengine.ReplicaDatabase{{Name: "AG_msdb"}}}
			s.Hadr = &sqlengine.Hadr{Groups: []sqlengine.Group{{Name: "AG", Replicas: []sqlengine.Replica{primary}}}}
		}}
		h := failing(t, m, "[AG_msdb].dbo", &tdsserver.Error{Number: number, Class: 14, Message: "Denied."})
		r, failures := start(t, server{model: m, handler: h}).prober(t, config.Strict).DatabaseReport(within(t, 10*time.Second))
		if len(failures) > 0 || len(r.Backups) != 1 || !slices.Equal(r.BackupsDenied, []string{"AG"}) {
			t.Errorf("error %d: backups %v, denied %q, failures %v", number, r.Backups, r.BackupsDenied, failures)
		}
	}
}

// failing returns a handler that answers statements with a word with an error.
func failing(t *testing.T, m *model, word string, e *tdsserver.Error) handler {
	t.Helper()
	engine, err := sqlengine.New(m)
	if err != nil {
		t.Fatal(err)
	}
	return handler{query: func(ctx context.Context, s *tdsserver.Session, r tdsserver.Request) tdsserver.Response {
		if strings.Contains(r.Text, word) {
			return tdsserver.Fail(e)
		}
		return engine.Query(ctx, s, r)
	}}
}

// TestVolumes: a volume that cannot be read hides no other one, and is named. Where no database may be opened, the free space of the drive
// is known all the same.
func TestVolumes(t *testing.T) {
	t.Parallel()
	m := &model{more: func(s *sqlengine.Snapshot) {
		upkeep(s)
		s.Volumes[1].Gone = true
		s.Volumes = append(s.Volumes, sqlengine.Volume{MountPoint: `E:\`, Size: 400, Free: 40}, sqlengine.Volume{MountPoint: `F:\`, Size: 500, Free: 50})
		s.Databases = append(s.Databases, sqlengine.Database{ID: 9, Name: "Standby", InStandby: true})
		s.Files = append(s.Files, sqlengine.File{DatabaseID: 9, ID: 1, Name: "Standby", Path: `E:\standby.mdf`})
	}}
	p := start(t, server{model: m}).prober(t, config.Strict)
	for range 2 {
		r, failures := p.MaintenanceReport(within(t, 10*time.Second))
		want := []Volume{{`C:\`, 100, 10}, {`D:\Data\Log\`, 300, 30}, {`E:\`, 0, 40}}
		if diff := cmp.Diff(want, r.Volumes); diff != "" {
			t.Errorf("(-want +got)\n%s", diff)
		}
		if len(failures) != 1 || !strings.Contains(failures[0].Error(), `the volume of d:\data\: no rows`) {
			t.Errorf("failures %v, want one that names the folder", failures)
		}
	}
}

// TestVolumesOfSecondaries: databases that accept no readers are on mount points. Only the guest knows those, and otherwise the missing volume
// is named. SQL Server 2016 does not report their drives either.
func TestVolumesOfSecondaries(t *testing.T) {
	t.Parallel()
	m := &model{more: func(s *sqlengine.Snapshot) {
		upkeep(s)
		s.Databases = append(s.Databases, sqlengine.Database{ID: 9, Name: "Standby", InStandby: true})
		s.Files = append(s.Files, sqlengine.File{DatabaseID: 9, ID: 1, Name: "Standby", Path: `E:\standby\data.mdf`},
			sqlengine.File{DatabaseID: 9, ID: 2, Name: "Standby_log", Path: `C:\standby\log.ldf`}, sqlengine.File{DatabaseID: 9, ID: 3, Name: "Share", Path: `\\nas\sql\more.ndf`})
	}}
	before := []Volume{{`C:\`, 100, 10}, {`D:\`, 200, 20}, {`D:\Data\Log\`, 300, 30}}
	guest := []Volume{{`C:\`, 100, 10}, {`C:\standby\`, 800, 80}, {`E:\`, 500, 50}, {`E:\standby\`, 700, 70}}
	for _, tt := range []struct {
		name   string
		answer []Volume
		err    error
		want   []Volume
		fails  string
	}{
		{"the guest answers", guest, nil, append(slices.Clone(before), guest[1], guest[3]), ""},
		{"it does not", nil, errors.New("access denied"), before, `the volume of e:\standby\: no rows: its databases accept no readers`},
	} {
		p := start(t, server{model: m}).prober(t, config.Strict)
		p.UseVolumesSource(func(context.Context) ([]Volume, error) { return tt.answer, tt.err })
		r, failures := p.MaintenanceReport(within(t, 10*time.Second))
		if diff := cmp.Diff(tt.want, r.Volumes); diff != "" {
			t.Errorf("%s (-want +got)\n%s", tt.name, diff)
		}
		if len(failures) > 1 || (len(failures) == 1) != (tt.fails != "") || tt.fails != "" && !strings.Contains(failures[0].Error(), tt.fails) {
			t.Errorf("%s: failures %v, want %q", tt.name, failures, tt.fails)
		}
	}
}

// TestVolumesOfManyFolders: each report reads the volumes of some folders, and remembers the others.
func TestVolumesOfManyFolders(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		const many = 2*foldersAtOnce + 1
		m := &model{more: func(s *sqlengine.Snapshot) {
			s.Volumes = nil
			for n := range many {
				path := fmt.Sprintf(`D:\%04d\`, n)
				s.Files = append(s.Files, sqlengine.File{DatabaseID: 1, ID: n, Path: path + "data.mdf"})
				s.Volumes = append(s.Volumes, sqlengine.Volume{MountPoint: path, Size: 2, Free: 1})
			}
		}}
		p := start(t, server{model: m}).prober(t, config.Strict)
		for i, want := range []int{foldersAtOnce, 2 * foldersAtOnce, many, many} {
			if r, _ := p.MaintenanceReport(within(t, 20*time.Second)); len(r.Volumes) != want {
				t.Errorf("report %d has %d volumes, want %d", i, len(r.Volumes), want)
			}
		}
	})
}

// TestChecksOfManyDatabases: a few databases are read at a time, and none again for an hour.
func TestChecksOfManyDatabases(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		const many = 2*checksAtOnce + 50
		var asked atomic.Int64
		m := &model{more: func(s *sqlengine.Snapshot) {
			s.Databases = append(s.Databases, sqlengine.Database{ID: 4, Name: "msdb"})
			for n := range many - 2 { // the others are master and msdb
				s.Databases = append(s.Databases, sqlengine.Database{ID: 100 + n, Name: fmt.Sprintf("db%04d", n)})
			}
		}}
		f := start(t, server{model: m, handler: counting(t, m, &asked, "LastGoodCheckDbTime")})
		p := f.prober(t, config.Strict)
		for i, want := range []int{checksAtOnce, 2 * checksAtOnce, many, many} {
			report, _ := p.MaintenanceReport(within(t, 10*time.Second))
			if len(report.Checks) != want {
				t.Errorf("report %d has the checks of %d databases, want %d", i, len(report.Checks), want)
			}
		}
		if n := asked.Load(); n != 3 {
			t.Errorf("SQL Server was asked %d times, want 3", n)
		}
	})
}

// counting returns a handler that counts the statements that contain a word.
func counting(t *testing.T, m *model, n *atomic.Int64, word string) handler {
	t.Helper()
	engine, err := sqlengine.New(m)
	if err != nil {
		t.Fatal(err)
	}
	return handler{query: func(ctx context.Context, s *tdsserver.Session, r tdsserver.Request) tdsserver.Response {
		if strings.Contains(r.Text, word) {
			n.Add(1)
		}
		return engine.Query(ctx, s, r)
	}}
}
