package checkup_test

import (
	"fmt"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-kit/log"
	"github.com/google/go-cmp/cmp"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/sqlengine"
	"github.com/hypervigil/hypervigil/internal/lab/wsmanserver"
	"github.com/hypervigil/hypervigil/internal/setup/checkup"
	"github.com/hypervigil/hypervigil/internal/setup/discover"
	"github.com/hypervigil/hypervigil/internal/setup/finding"
	"github.com/hypervigil/hypervigil/internal/test/support/quiet"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// cluster is one with so many nodes and SQL Servers, SQL01 on HV1 and so on, in which nothing changes by itself.
func cluster(nodes, servers int) model.Spec {
	p := model.Quick()
	p.HeartbeatDelay, p.Resiliency, p.Failover, p.Boot, p.ServiceStart = time.Hour, time.Hour, time.Hour, 0, time.Hour
	spec := model.Spec{Cluster: "hv-lab", Profile: p, ProtectedNetwork: true, Stealth: true}
	for n := range nodes {
		spec.Nodes = append(spec.Nodes, fmt.Sprintf("HV%d", n+1))
	}
	for n := range servers {
		name := fmt.Sprintf("SQL%02d", n+1)
		spec.VMs = append(spec.VMs, model.VMSpec{Name: name, Group: name, Node: spec.Nodes[n%nodes], Instances: []string{config.DefaultInstance}})
	}
	return spec
}

// start starts a lab as Windows and SQL Server are installed, and returns what Run needs.
func start(t *testing.T, spec model.Spec) (*lab.Lab, checkup.Options) {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skip("only Linux has all of 127.0.0.0/8")
	}
	l, err := lab.Start(lab.Options{Spec: spec, Dir: t.TempDir(), Logger: log.NewNopLogger(), Memory: virtual.Network()}.AsInstalled())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := l.Close(); err != nil {
			t.Error(err)
		}
	})
	node, file, err := l.Discovery()
	if err != nil {
		t.Fatal(err)
	}
	credentials, err := discover.ReadCredentials(file)
	if err != nil {
		t.Fatal(err)
	}
	return l, checkup.Options{Node: node, Credentials: credentials, Memory: filepath.Join(t.TempDir(), "rejected.json")}
}

// run is a check-up that succeeds.
func run(t *testing.T, o checkup.Options) *checkup.Report {
	t.Helper()
	r, _, err := checkup.Run(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// short writes each finding in a line: its urgency, its check and its places.
func short(list []checkup.Finding) []string {
	lines := []string{}
	for _, f := range list {
		lines = append(lines, strings.TrimSpace(fmt.Sprintf("%s %s: %s", f.Urgency, f.Check, f.Where(99))))
	}
	return lines
}

// TestAHealthyCluster: nothing is wrong with Windows and SQL Server as they are installed, if somebody makes backups.
func TestAHealthyCluster(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		_, o := start(t, model.Default(model.Quick()).In(model.Eras()[1]))
		r := run(t, o)
		if len(r.Findings)+len(r.Unread) > 0 {
			t.Errorf("findings %q, not checked %q, want none", short(r.Findings), short(r.Unread))
		}
		if v := r.Recoverable(); len(v) != 1 || v[0].Servers != nil || !strings.HasPrefix(v[0].Title, "Yes, if SQL Server crashes, ") {
			t.Errorf("recoveries %+v, want all of them", v)
		}
		for _, s := range r.Servers {
			if !s.Up() || s.Node == "" || s.Backup == nil || s.Check == nil || len(s.Recovery) != len(checkup.Faults()) {
				t.Errorf("%+v, want it up, with a node, a backup, a check and all recoveries", s)
			}
		}
	})
}

// setting is a property of what WMI returns: of the objects of a class whose name contains a text.
type setting struct {
	machine, class, of, property string
	value                        any
}

// alter applies the settings. An empty machine is all of them.
func alter(settings []setting) func(lab.Asked, []wsmanserver.Instance) ([]wsmanserver.Instance, error) {
	return func(asked lab.Asked, list []wsmanserver.Instance) ([]wsmanserver.Instance, error) {
		for _, s := range settings {
			if asked.Class != s.class || s.machine != "" && asked.Machine != s.machine {
				continue
			}
			for _, i := range list {
				name, _ := i.Property("Name")
				if !strings.Contains(fmt.Sprint(name), s.of) {
					continue
				}
				for n := range i.Properties {
					if i.Properties[n].Name == s.property {
						i.Properties[n].Value = s.value
					}
				}
			}
		}
		return list, nil
	}
}

// TestPlantedFaults names each of many faults and wrong settings once, the most urgent first.
func TestPlantedFaults(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long")
	}
	virtual.Test(t, func(t *testing.T) {
		spec := cluster(4, 32)
		spec.VMs[20].Pinned = true
		spec.AvailabilityGroups = []model.AvailabilityGroup{{Name: "ag1", Replicas: []string{"SQL20/MSSQLSERVER", "SQL24/MSSQLSERVER"}}}
		l, o := start(t, spec)
		inject := func(fault, vm, node string) {
			t.Helper()
			r := model.Request{Fault: fault, VM: vm, Node: node}
			if vm != "" && strings.Contains("service-crash service-stop sql-hang sql-internal database-suspect log-full", fault) {
				r.Instance = config.DefaultInstance
			}
			if _, err := l.Inject(r); err != nil {
				t.Fatal(fault, err)
			}
		}
		inject(model.ServiceCrash, "SQL01", "")
		inject("service-stop", "SQL02", "")
		inject("sql-hang", "SQL03", "")
		inject("database-suspect", "SQL05", "")
		inject(model.WitnessLost, "", "")
		inject("volume-redirected", "", "")
		inject("guest-hang", "SQL22", "")
		inject("checkpoint", "SQL23", "")
		inject("log-full", "SQL26", "")
		inject("sql-internal", "SQL04", "")
		long := 30 * 24 * time.Hour
		sales := func(s *sqlengine.Snapshot) *sqlengine.Database {
			return &s.Databases[slices.IndexFunc(s.Databases, func(d sqlengine.Database) bool { return d.Name == "sales" })]
		}
		without := func(s *sqlengine.Snapshot, kind string) {
			s.Backups = slices.DeleteFunc(s.Backups, func(b sqlengine.Backup) bool { return b.Database == "sales" && strings.Contains(kind, b.Type) })
		}
		sql := map[string]func(*sqlengine.Snapshot){
			"SQL06": func(s *sqlengine.Snapshot) {
				s.SuspectPages = []sqlengine.SuspectPage{{DatabaseID: 5, FileID: 1, Page: 57, Event: 2}}
			},
			"SQL07": func(s *sqlengine.Snapshot) { s.Volumes[0].Free = s.Volumes[0].Size / 50 },
			"SQL08": func(s *sqlengine.Snapshot) { without(s, "DL") },
			"SQL09": func(s *sqlengine.Snapshot) { without(s, "L") },
			"SQL10": func(s *sqlengine.Snapshot) {
				for n := range s.Backups {
					if s.Backups[n].Type == "D" {
						s.Backups[n].Finished = s.Backups[n].Finished.Add(-long)
					}
				}
			},
			"SQL11": func(s *sqlengine.Snapshot) { sales(s).Checked = s.Now.Add(-long) },
			"SQL12": func(s *sqlengine.Snapshot) { sales(s).AutoShrink = true },
			"SQL13": func(s *sqlengine.Snapshot) { sales(s).Unverified = true },
			"SQL14": func(s *sqlengine.Snapshot) { sales(s).AutoClose = true },
			"SQL15": func(s *sqlengine.Snapshot) { s.MemoryLimit = 0 },
			"SQL16": func(s *sqlengine.Snapshot) { s.Jobs[0].Outcome = 0 },
			"SQL17": func(s *sqlengine.Snapshot) { s.Dumps = []time.Time{s.Now.Add(-time.Hour)} },
			"SQL18": func(s *sqlengine.Snapshot) { s.Version = "12.0.6444.4" },
			"SQL24": func(s *sqlengine.Snapshot) {
				for _, r := range s.Hadr.Groups[0].Replicas {
					for n := range r.Databases {
						r.Databases[n].Suspended = r.Local
					}
				}
			},
			"SQL25": func(s *sqlengine.Snapshot) { s.Jobs[0].Started, s.Jobs[0].Took = s.Now.Add(-10*time.Hour), time.Hour },
			"SQL30": func(s *sqlengine.Snapshot) {
				for n := range s.Backups {
					if s.Backups[n].Type == "L" {
						s.Backups[n].Finished = s.Backups[n].Finished.Add(-long)
					}
				}
			},
			"SQL31": func(s *sqlengine.Snapshot) { s.Diagnostics = map[string]string{"resource": "warning"} },
			"SQL32": func(s *sqlengine.Snapshot) {
				for n := range s.Files {
					if f := &s.Files[n]; f.DatabaseID == 2 && !f.Log {
						f.MaxPages, f.UserPages, f.InternalPages, f.VersionStorePages, f.MixedPages = f.Pages, f.Pages, 0, 0, 0
					}
				}
			},
		}
		l.Alter(lab.Alteration{
			WMI: alter([]setting{
				{"", "mscluster_resourcegroup", "SQL19", "Priority", uint32(0)},
				{"", "mscluster_resourcegroup", "SQL29", "FailoverThreshold", uint32(1)},
				{"SQL27", "win32_service", "SQLSERVERAGENT", "State", "Stopped"},
				{"SQL28", "win32_operatingsystem", "", "LocalDateTime", time.Now().Add(time.Hour)},
			}),
			SQL: func(vm, _ string, s *sqlengine.Snapshot) {
				if change := sql[vm]; change != nil {
					change(s)
				}
			},
		})
		r := run(t, o)
		want := []string{
			"now SQLServerGuestDown: SQL22",
			"now SQLServerDown: SQL01",
			"now SQLServerHung: SQL03",
			"now SQLServerStopped: SQL02",
			"now InternalError: SQL04",
			"now SQLServerPagesDamaged: SQL06: sales (1 page)",
			"now SQLServerDatabaseWorse: SQL05: sales",
			"now LogFull: SQL26: sales",
			`soon SQLServerVolumeFull: SQL07: D:\ (2 % free)`,
			"soon SQLServerTempDBFull: SQL32 (100 % full)",
			"soon ClusterWitnessLost: hv-lab",
			"soon ReplicasTogether: SQL20: ag1, SQL24: ag1",
			"soon SQLServerBackupMissing: SQL08: sales",
			"soon SQLServerBackupTooOld: SQL10: master (30 days old), msdb (30 days old), sales (30 days old)",
			"soon SQLServerLogBackupMissing: SQL09: sales",
			"soon SQLServerLogBackupTooOld: SQL30: sales (30 days old)",
			"soon SQLServerAgentStopped: SQL27",
			"soon ReplicaSuspended: SQL24: sales",
			"soon clock: SQL28 (differs by an hour)",
			"later SQLServerCheckTooOld: SQL11 (1 database)",
			"later NoMemoryLimit: SQL15",
			"later NoPageVerification: SQL13: sales",
			"later AutoShrink: SQL12: sales",
			"later AutoClose: SQL14: sales",
			"later Unsupported: SQL18",
			"later NoAutoStart: SQL19",
			"later OnePossibleOwner: SQL21",
			"later Checkpoints: SQL23 (1 checkpoint)",
			`later ClusterVolumeRedirected: hv-lab: C:\ClusterStorage\Volume1`,
			"later SQLServerHealthWarning: SQL31: resource",
			"later SQLServerDumped: SQL17",
			"later SQLServerJobFailed: SQL16: Nightly backup",
			"later SQLServerJobOverlong: SQL25: Nightly backup (10 h)",
			"later cluster: SQL29",
		}
		got := short(r.Findings)
		for n := range got {
			got[n] = regexp.MustCompile(`differs by (59|1h0)m.*s`).ReplaceAllString(got[n], "differs by an hour")
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("findings (-want +got):\n%s", diff)
		}
		for check, want := range map[string]string{
			"LogFull":               "SELECT name, log_reuse_wait_desc FROM sys.databases WHERE name = N'sales';  -- SQL26",
			"SQLServerBackupTooOld": "WITH COPY_ONLY, CHECKSUM;",
			"ReplicasTogether":      "foreach ($n in $g.AntiAffinityClassNames) { $null = $c.Add($n) }; $null = $c.Add('ag1'); $g.AntiAffinityClassNames = $c",
			"Unsupported":           "To see the exact version and edition, in SQL Server:",
		} {
			if !slices.ContainsFunc(r.Findings, func(f checkup.Finding) bool {
				return f.Check == check && slices.ContainsFunc(f.Fix, func(s checkup.Step) bool { return strings.Contains(s.Text, want) })
			}) {
				t.Errorf("the fix of %s lacks %q", check, want)
			}
		}
		for _, f := range r.Findings {
			for _, step := range f.Fix {
				if regexp.MustCompile(`\{[a-z_:]+\}|''|\[\]`).MatchString(step.Text) {
					t.Errorf("%s: a command lacks a name: %s", f.Check, step.Text)
				}
			}
		}
		if len(r.Unread) > 0 {
			t.Errorf("not checked: %q, want nothing", short(r.Unread))
		}
		if got := []string{r.Servers[0].State, r.Servers[1].State, r.Servers[2].State}; !slices.Equal(got, []string{"down", "stopped", "hangs"}) {
			t.Errorf("states %q, want those of the findings", got)
		}
		var verdicts []string
		for _, v := range r.Recoverable() {
			verdicts = append(verdicts, v.Title+" "+finding.List(v.Servers, 9))
		}
		if diff := cmp.Diff([]string{
			"No recovery if the VM loses its network. No other node can take over the VM. SQL04, SQL05, SQL06, SQL07, SQL08, SQL09, SQL10, SQL11, SQL12 and 18 more",
			"No recovery if SQL Server crashes, SQL Server hangs, Windows fails or the VM loses its network. SQL Server belongs to availability groups. SQL20, SQL24",
			"Unknown until the problems above are fixed. SQL01, SQL02, SQL03, SQL22, SQL28",
		}, verdicts); diff != "" {
			t.Errorf("recoveries (-want +got):\n%s", diff)
		}
	})
}

// TestNoLoginToSQLServer: an administrator whom SQL Server does not let in still gets everything else.
func TestNoLoginToSQLServer(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		l, o := start(t, cluster(3, 1))
		for _, r := range []model.Request{{Fault: "monitor-password", VM: "SQL01", Instance: config.DefaultInstance}, {Fault: model.WitnessLost}} {
			if _, err := l.Inject(r); err != nil {
				t.Fatal(err)
			}
		}
		r := run(t, o)
		if diff := cmp.Diff([]string{"soon ClusterWitnessLost: hv-lab"}, short(r.Findings)); diff != "" {
			t.Errorf("findings (-want +got):\n%s", diff)
		}
		if got := short(r.Unread); len(got) != 1 || got[0] != "account: SQL01" || !strings.HasPrefix(r.Unread[0].Why, "SQL01: log in to SQL Server") {
			t.Errorf("not checked: %+v, want that SQL01 rejects the login", r.Unread)
		}
		if got := r.Conclusion(); !strings.HasSuffix(got, "Not everything was checked.") || r.Servers[0].State != "login refused" {
			t.Errorf("conclusion %q and state %q, want both to mention it", got, r.Servers[0].State)
		}
	})
}

// TestALargeCluster measures how long somebody waits. It is the only test of this package on the real clock.
func TestALargeCluster(t *testing.T) { // it measures time
	quiet.Need(t)
	_, o := start(t, cluster(8, 100))
	began, first := time.Now(), time.Hour
	o.First = func(*checkup.Report) { first = time.Since(began) }
	r := run(t, o)
	all := time.Since(began)
	t.Logf("the first findings after %.1f s, everything after %.1f s", first.Seconds(), all.Seconds())
	if len(r.Servers) != 100 || len(r.Findings)+len(r.Unread) > 0 {
		t.Fatalf("%d SQL Servers, findings %q, not checked %q", len(r.Servers), short(r.Findings), short(r.Unread))
	}
	if first > 5*time.Second || all > time.Minute {
		t.Error("want the first findings within 5 s, and everything within a minute")
	}
}

// TestADeadNode: everything else is read without waiting for it.
func TestADeadNode(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	virtual.Test(t, func(t *testing.T) {
		l, o := start(t, cluster(3, 6))
		if _, err := l.Inject(model.Request{Fault: model.HostPowerOff, Node: "HV3"}); err != nil {
			t.Fatal(err)
		}
		r := run(t, o)
		if diff := cmp.Diff([]string{"now VMOutOfReach: HV3 (with SQL03, SQL06)"}, short(r.Findings)); diff != "" {
			t.Errorf("findings (-want +got):\n%s\nnot checked: %q", diff, short(r.Unread))
		}
		if len(r.Servers) != 4 || len(r.Unread) > 0 {
			t.Errorf("%d SQL Servers, want 4; not checked: %q", len(r.Servers), short(r.Unread))
		}
		if got := r.Begin(); !strings.HasPrefix(got, "Begin with HV3. A node does not answer") {
			t.Errorf("Begin() = %q, want the node", got)
		}
		v := r.Recoverable()
		if len(v) < 2 || len(v[0].Servers) != 4 || !slices.Equal(v[len(v)-1].Servers, []string{"SQL03", "SQL06"}) {
			t.Errorf("recoveries %+v, want those of the VMs on HV3 to be unknown", v)
		}
	})
}
