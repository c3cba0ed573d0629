package sqlengine

import (
	"fmt"
	"time"
)

// Instance is the simulated SQL Server behind an Engine. Many connections call its methods at the same time, and they must not block. A
// hang is a Phase, not a slow method.
type Instance interface {
	// Snapshot returns the present state.
	Snapshot() Snapshot
	// Authenticate reports whether the SQL login exists and has this password.
	Authenticate(user, password string) bool
	// Admit reports whether there is a login for a Windows account, given in lower case and without its domain.
	Admit(account string) bool
}

// Snapshot is a consistent state of an instance. learn.microsoft.com documents the columns on the page of each view.
type Snapshot struct {
	Phase Phase
	// Run is the number of this run of the service. Each new process has a higher one, and none of the open transactions of the run before.
	Run          uint32
	ServerName   string // @@SERVERNAME: the computer's name, followed by \instance for a named instance
	MachineName  string
	InstanceName string // MSSQLSERVER for the default instance
	Version      string // with four parts, for example 16.0.4135.4
	Edition      string
	// StartTime is the start of this run of the service, and Now the guest's clock, both in the guest's time zone.
	StartTime, Now time.Time
	Saved          time.Duration // how long the VM has been saved since the start; ms_ticks did not advance during that time
	NoDomain       bool          // the guest has not reached a domain controller yet, so Windows accounts cannot log in
	Memory         int64         // of the guest, in bytes
	MemoryLimit    int64         // "max server memory" in bytes; 0 for none
	Frozen         bool          // writes wait: a backup takes a snapshot, or the disk of the transaction logs does not respond
	Lacks          Grant         // permissions that the login does not have
	LoginTakes     time.Duration // how long a login waits for its answer
	Rejection      int32         // the number of the error that every login gets; 0 for none
	RejectionText  string

	Databases []Database // system databases first: 1 master, 2 tempdb, 3 model, 4 msdb
	// Opened is called for each database that a statement opens: with a table or view inside it, the volume of one of its files, or one of
	// its properties. It may be nil.
	Opened       func(name string)
	Files        []File
	Changes      []Change
	SpaceTime    time.Duration     // how long sys.dm_db_file_space_usage takes for each database
	Diagnostics  map[string]string // states of components in sp_server_diagnostics that are not clean: warning or error
	Requests     []Request         // without that of the session itself
	Transactions []Transaction
	Users        []Users
	Clerks       []Clerk
	Backups      []Backup
	Counters     []Counter
	Waits        []Wait
	Schedulers   []Scheduler
	MaxWorkers   int64
	Maintenance

	Hadr         *Hadr         // nil if Always On is not enabled
	ClusterNodes []ClusterNode // of a failover cluster instance; nil for other instances
}

// noMemoryLimit is the value of "max server memory" after the setup, in bytes.
const noMemoryLimit = 2147483647 << 20

// Phase is whether an instance serves clients.
type Phase int

// The phases.
const (
	Running      Phase = iota
	ShuttingDown       // rejects logins with error 17188 and all statements with error 6005
	Hung               // does not answer logins, statements or attentions
)

// Grant is one or more permissions that the login for monitoring needs. The login has all of them except those in Snapshot.Lacks.
type Grant int

// The permissions and the effect if they are missing (learn.microsoft.com, section "Permissions" of each view).
const (
	// ServerState is VIEW SERVER STATE, or VIEW SERVER PERFORMANCE STATE from SQL Server 2022 on. Without it, dynamic management views
	// return error 300, and sys.dm_exec_requests shows only the session's own request.
	ServerState   Grant = 1 << iota
	AnyDefinition       // VIEW ANY DEFINITION. Without it, sys.master_files returns no rows.
	ConnectAny          // CONNECT ANY DATABASE. Without it, databases other than the system's return error 916.
	BackupHistory       // SELECT on msdb.dbo.backupset. Without it, that returns error 229.
	AgentJobs           // SELECT on the tables of SQL Server Agent in msdb. Without it, they return error 229.
	Registry            // EXECUTE on xp_regread. Without it, that returns error 229.
)

// Database is a row of sys.databases.
type Database struct {
	ID         int
	Name       string
	State      DatabaseState
	SingleUser bool
	ReadOnly   bool
	InStandby  bool
	Replica    UUID      // of its availability group; zero for none
	LogFull    bool      // writes wait until there is space in its log
	LogWait    string    // why its log cannot be reused; empty for NOTHING
	Checked    time.Time // last DBCC CHECKDB without errors; zero for never
	AutoShrink bool
	AutoClose  bool
	Unverified bool // PAGE_VERIFY NONE, as in databases that come from SQL Server 2000
}

// DatabaseState is sys.databases.state.
type DatabaseState int

// The supported states of a database.
const (
	Online          DatabaseState = 0
	Restoring       DatabaseState = 1
	Recovering      DatabaseState = 2
	RecoveryPending DatabaseState = 3
	Suspect         DatabaseState = 4
	Offline         DatabaseState = 6
)

// String returns sys.databases.state_desc.
func (s DatabaseState) String() string {
	return [...]string{"ONLINE", "RESTORING", "RECOVERING", "RECOVERY_PENDING", "SUSPECT", "EMERGENCY", "OFFLINE"}[s]
}

// UUID is a uniqueidentifier in its written order.
type UUID [16]byte

// String returns the UUID in upper case, as SQL Server does.
func (u UUID) String() string {
	return fmt.Sprintf("%X-%X-%X-%X-%X", u[0:4], u[4:6], u[6:8], u[8:10], u[10:])
}

// File is a row of sys.master_files, with its I/O since the start.
type File struct {
	DatabaseID, ID int
	Log            bool // otherwise a data file
	Name, Path     string
	State          DatabaseState
	Pages          int64 // of 8 KiB
	MaxPages       int64 // to which it may grow; 0 if it has no limit
	// How the pages of a data file are used. The last four apply to tempdb.
	UsedPages, VersionStorePages, UserPages, InternalPages, MixedPages int64

	Reads, ReadBytes, Writes, WrittenBytes int64
	ReadStall, WriteStall                  time.Duration
}

// Volume is the result of sys.dm_os_volume_stats for files whose path begins with MountPoint.
type Volume struct {
	MountPoint string
	Size, Free int64
	Gone       bool // there is no row for it
}

// Change is a running statement that changes the list of databases, such as RESTORE or DETACH. Queries on the list wait for its locks.
type Change struct {
	// Schema is true if it locks the list itself. Otherwise it locks only rows, which READ UNCOMMITTED can still read.
	Schema   bool
	Priority int // DEADLOCK_PRIORITY
	// Deadlock is true if it also waits for a resource of the reader. It becomes the victim unless the reader has a lower priority
	// (influxdata/telegraf issue #4988), and Victim is called then.
	Deadlock bool
	Victim   func()
}

// Backup is a row of msdb.dbo.backupset.
type Backup struct {
	Database           string
	Server             string // default: Snapshot.ServerName
	History            string // the database with the row; default: msdb. A contained availability group has its own.
	Type               string // D full, I differential, L log
	Finished           time.Time
	UnknownZone        bool // omits the offset from UTC, which is otherwise that of Finished
	CopyOnly, Snapshot bool // WITH COPY_ONLY, and through VSS
}

// Request is a row of sys.dm_exec_requests.
type Request struct {
	SessionID, BlockedBy, DatabaseID int
	Command                          string
	Wait                             time.Duration
	Percent                          int   // percent_complete, a real number in SQL Server
	Reads                            int64 // so far
	// Opens is a database that the request is opening. While that is not possible, the whole view returns the error: 927 during a restore,
	// 976 and 978 for a secondary without readers (olahallengren/sql-server-maintenance-solution issues #1171 and #989).
	Opens string
}

// Transaction is an open transaction.
type Transaction struct {
	ID          int64
	SessionID   int // 0 for those of SQL Server itself
	Begin       time.Time
	DatabaseID  int // the database that it has written to since Begin; 0 if it only reads
	RollingBack bool
	// Login, Host and Program are those of the session.
	Login, Host, Program string
}

// Users are the sessions of other clients that use a database, and their running requests.
type Users struct {
	Database           string
	Sessions, Requests int
}

// Clerk is the sum of the rows of sys.dm_os_memory_clerks with one type.
type Clerk struct {
	Type string
	KiB  int64
}

// Counter is a row of sys.dm_os_performance_counters. Object is without the prefix SQLServer: or MSSQL$instance:.
type Counter struct {
	Object, Name, Instance string
	Value                  int64
}

// Wait is a row of sys.dm_os_wait_stats.
type Wait struct {
	Type         string
	Tasks        int64
	Time, Signal time.Duration
	Threads      int64 // that have each waited for Time; 0 counts as one
}

// Scheduler is a row of sys.dm_os_schedulers with the status VISIBLE ONLINE.
type Scheduler struct{ Workers, Active, Runnable, Queued int64 }

// Maintenance is the maintenance history of an instance.
type Maintenance struct {
	Jobs         []Job
	SuspectPages []SuspectPage
	Dumps        []time.Time // when each was written
	Volumes      []Volume
}

// Job is a job of SQL Server Agent: a row of msdb.dbo.sysjobs with data of related tables.
type Job struct {
	Name, Category string
	Database       string // default: msdb; a contained availability group has an msdb of its own
	Servers        int    // on which a multiserver job runs; each has a row in sysjobservers
	Disabled       bool
	Outcome        int64     // of the last run: 0 failed, 1 succeeded, 3 canceled
	LastRun        time.Time // zero for never
	Took           time.Duration
	Started        time.Time // zero if it is not running
}

// SuspectPage is a row of msdb.dbo.suspect_pages.
type SuspectPage struct {
	DatabaseID, FileID int
	Page, Event        int64
}

// Hadr is the Always On state of an instance: its availability groups and their cluster.
type Hadr struct {
	Groups      []Group
	QuorumState int64
	Members     []Member
}

// Group is an availability group: a row of sys.availability_groups with its replicas.
type Group struct {
	ID                    UUID
	ClusterGroup          string // ID of its clustered role in the guests' cluster; empty for none
	Distributed           bool   // its replicas are other groups, and no cluster lists its databases
	Name                  string
	FailureConditionLevel int64
	HealthCheckTimeout    time.Duration
	Replicas              []Replica
	Listeners             []Listener
}

// Replica is a row of sys.availability_replicas and of sys.dm_hadr_availability_replica_states. For a replica on another instance, values
// that only that instance knows are NULL. An Unseen replica has only the first row, like the others on a secondary.
type Replica struct {
	ID                               UUID
	Server                           string
	Forwarder                        bool // a primary whose databases are copies, and as readable as those of a secondary
	Local, Unseen                    bool
	AvailabilityMode, FailoverMode   int64
	Role, Connected, Synchronization int64
	OperationalState, RecoveryHealth int64
	Databases                        []ReplicaDatabase
	Readers                          int64 // secondary_role_allow_connections: 0 none, 1 read-only connections, 2 all
}

// ReplicaDatabase is a row of sys.dm_hadr_database_replica_states and of sys.dm_hadr_database_replica_cluster_states. Queues are in KB, the
// rate in KB per second. A lag below 0 is NULL, as on the primary.
type ReplicaDatabase struct {
	ID                                        UUID
	Name                                      string
	Synchronization                           int64
	NotJoined                                 bool // it has only the second row
	Suspended, FailoverReady                  bool
	LogSendQueue, RedoQueue, RedoRate, LagSec int64
}

// Listener is the listener of an availability group, with its addresses and their states.
type Listener struct {
	ID, Name string
	IPs      map[string]int64
}

// Member is a row of sys.dm_hadr_cluster_members.
type Member struct {
	Name               string
	Type, State, Votes int64
}

// ClusterNode is a row of sys.dm_os_cluster_nodes.
type ClusterNode struct {
	Name  string
	State int64
	Owner bool
}
