package sqlserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	mssql "github.com/microsoft/go-mssqldb"
)

// Space is the size and use of a data file, in bytes.
type Space struct{ DatabaseID, FileID, Size, Used int64 }

// Backup is when the last backup of a type ended, for the database with that name.
type Backup struct {
	Database string
	Type     string // D full, I differential, L log, or Snapshot
	Finished time.Time
}

// Snapshot is the Type of a full or differential backup that a backup program made through VSS, for example of the whole VM
// (learn.microsoft.com, "backupset": is_snapshot).
const Snapshot = "snapshot"

// StorageReport is the progress of queries that can take long. Their results are in the next DatabaseReport.
type StorageReport struct {
	// Pending is the number of databases whose used space was not read within the last hour.
	Pending int
}

// storage is what reports have read about the files and backups of an instance. Each report has limits, and the next one continues where it
// stopped. Reading the used space has taken half an hour for two databases of 15 TB (olahallengren/sql-server-maintenance-solution issue
// #571), and msdb keeps the backup history forever if nobody cleans it.
type storage struct {
	backupRange int64 // number of backups read at once

	mu      sync.Mutex
	space   map[int64]usage // by database ID
	history history
}

// Limits of the reports.
const (
	spaceTime    = 5 * time.Second        // for one database
	spaceTurn    = 250 * time.Millisecond // before other reports may use the connection
	spaceTimeout = 2 * time.Second        // of a DatabaseReport
	backupTime   = time.Second            // of a DatabaseReport
	// An hourly report reads what is older than storageHourly. A DatabaseReport reads only what nobody has read for a day. A database that
	// took too long is queried once a day.
	storageHourly = 50 * time.Minute
	storageDaily  = 25 * time.Hour
)

// StorageReport continues to read the backup history and the used space until ctx ends.
func (p *Prober) StorageReport(ctx context.Context) (StorageReport, []*Failure) {
	timeout := spaceTimeout
	if deadline, ok := ctx.Deadline(); ok {
		timeout = max(time.Until(deadline)-spaceTime, time.Until(deadline)/2)
	}
	list, failures := report(ctx, p, []step[[]Database]{
		part("read the databases", (*session).databases, func(r *[]Database) *[]Database { return r }),
		permissions[[]Database](p),
		{"read the backups", func(s *session, _ func(func(*[]Database))) error {
			_, err := s.backups(&p.storage, timeout/2)
			return err
		}},
	})
	left, failed := p.readSpace(ctx, list, storageHourly, timeout)
	return StorageReport{Pending: left}, append(failures, failed...)
}

// tempdb is its database ID. sys.master_files has only the initial size of its files, so their current size is read each time.
const tempdb = 2

// usage is the used space in the files of one database.
type usage struct {
	database Database
	asked    time.Time
	answered bool // in time
	away     bool // the database could not be used, and is queried again in the next report
	files    []Space
	refused  *Failure
}

// due returns the databases to query, the longest overdue first.
func (st *storage) due(list []Database, after time.Duration) []Database {
	st.mu.Lock()
	defer st.mu.Unlock()
	asked := map[int64]time.Time{}
	var due []Database
	for _, d := range list {
		if d.private() {
			continue
		}
		if u := st.space[d.ID]; u.database.Name == d.Name {
			if age := time.Since(u.asked); d.ID != tempdb && !u.away && (age < after || !u.answered && age < storageDaily) {
				continue
			}
			asked[d.ID] = u.asked
		}
		due = append(due, d)
	}
	slices.SortStableFunc(due, func(a, b Database) int { return asked[a.ID].Compare(asked[b.ID]) })
	return due
}

// known returns what was read about the databases, and the first error. It forgets databases that no longer exist.
func (st *storage) known(list []Database) (space []Space, refused []*Failure) {
	st.mu.Lock()
	defer st.mu.Unlock()
	there := make(map[int64]bool, len(list))
	for _, d := range list {
		u, ok := st.space[d.ID]
		if !ok || u.database.Name != d.Name {
			continue
		}
		there[d.ID] = true
		space = append(space, u.files...)
		if u.refused != nil && refused == nil {
			refused = []*Failure{u.refused}
		}
	}
	maps.DeleteFunc(st.space, func(id int64, _ usage) bool { return !there[id] })
	return space, refused
}

// keep stores results. A database that took too long keeps its earlier values, because the next try may be a day away.
func (st *storage) keep(read []usage) {
	st.mu.Lock()
	defer st.mu.Unlock()
	if st.space == nil {
		st.space = map[int64]usage{}
	}
	for _, u := range read {
		if before := st.space[u.database.ID]; !u.answered && before.database.Name == u.database.Name {
			u.files = before.files
		}
		st.space[u.database.ID] = u
	}
}

const partSpace = "read the use of the files"

// readSpace queries the databases whose used space is older than after, in turns, for at most patience. It returns how many are left, and
// an error that ended it early.
func (p *Prober) readSpace(ctx context.Context, list []Database, after, timeout time.Duration) (left int, failures []*Failure) {
	due := p.storage.due(list, after)
	for began := time.Now(); len(due) > 0 && ctx.Err() == nil && time.Since(began) < timeout; {
		turn, cancel := context.WithTimeout(ctx, spaceTime)
		d := &draft[[]usage]{}
		a, err := p.talk(turn, func() {}, func(a *attempt, s *session) (received bool, err error) {
			err = s.space(due, func(u usage, refused error) {
				if refused != nil {
					u.refused = &Failure{partSpace, a.classify(turn, refused)}
				}
				d.do(func() {
					if n := len(d.value); n > 0 && d.value[n-1].database.ID == u.database.ID {
						d.value = d.value[:n-1]
					}
					d.value = append(d.value, u)
				})
			})
			return false, err
		})
		d.do(func() { d.taken = true })
		late := turn.Err() != nil
		cancel()
		p.storage.keep(d.value)
		due = due[min(len(d.value), len(due)):]
		if err != nil && !late {
			return len(due), []*Failure{{partSpace, a.classify(ctx, err)}}
		}
	}
	return len(due), nil
}

// spaceText is the query for space (learn.microsoft.com, "sys.dm_db_file_space_usage").
const spaceText = `SELECT file_id, total_page_count, allocated_extent_page_count FROM %s.sys.dm_db_file_space_usage`

// space queries the databases one after the other, for one turn. It reports each database before the query, and again with the result.
func (s *session) space(list []Database, report func(usage, error)) error {
	open, err := new(gate).databases(s)
	if err != nil {
		return err
	}
	began := time.Now()
	for _, d := range list {
		if time.Since(began) > spaceTurn {
			return nil
		}
		u := usage{database: d, asked: time.Now()}
		report(u, nil)
		u.answered = true
		may, ok := open[d.ID]
		if !ok {
			u.away = true
			report(u, nil)
			continue
		}
		u.files, err = s.spaceOf(may)
		var server mssql.Error
		switch {
		case err == nil:
			report(u, nil)
		case !errors.As(err, &server) || server.Class >= fatalClass:
			return err
		case awayNow(server.Number): // its state is reported elsewhere
			u.away = true
			report(u, nil)
		default:
			report(u, err)
		}
	}
	return nil
}

// spaceOf returns the size and use of a database's data files.
func (s *session) spaceOf(o openable) ([]Space, error) {
	return all(s, fmt.Sprintf(spaceText, quoteName(o.name)), 3, maxDatabases, func(r *record) Space {
		return Space{DatabaseID: o.id, FileID: r.number(0), Size: r.number(1) * pageSize, Used: r.number(2) * pageSize}
	})
}

// awayNow reports whether an error means that the database cannot be opened in its present state, or not without waiting
// (learn.microsoft.com, "Database Engine events and errors").
func awayNow(number int32) bool {
	switch number {
	case 911, // dropped after it was listed
		922, 924, 926, 927, 942, 945, // recovering, single user, suspect, restoring, offline, files inaccessible
		976, 978, 979, 982, 983, // replica that is not readable
		1205, 1222: // used by another session
		return true
	}
	return false
}

// history is when the last backups ended. It is read in ranges of backup_set_id, newest first. That is the primary key of the table
// (learn.microsoft.com, "backupset"), so a range costs the same however long the table is, and each report reads what is new.
type history struct {
	began       time.Time
	bottom, top int64                   // it covers the sets above bottom, up to top
	found       map[[2]string]time.Time // by database and type
	whole       map[[2]string]time.Time // result of the last complete reading, until this one is complete: rows can be deleted
}

// backupRange is the default of storage.backupRange. Smaller ranges are not faster.
const backupRange = 50_000

// The queries for backups.
const (
	newestBackupText = `SELECT MAX(backup_set_id) FROM msdb.dbo.backupset`
	oldestBackupText = `SELECT MIN(backup_set_id) FROM msdb.dbo.backupset`
	// Restoring a backup of another server adds a row with the name of that server. SQL Server compares the names, because only it knows
	// its collation: a database Sales may have been backed up as SALES. The session is in master, which has the collation of the server.
	// Server names are compared without case. A copy-only backup is an extra one, and must not hide a failed backup job. Backup programs
	// mark their regular snapshots as copy-only if another job makes the differential backups.
	backupsText = `SELECT d.name, b.type, b.time_zone, MAX(b.backup_finish_date), b.is_snapshot FROM msdb.dbo.backupset AS b ` +
		`INNER JOIN sys.databases AS d ON d.name = b.database_name COLLATE DATABASE_DEFAULT WHERE b.backup_set_id > %d AND b.backup_set_id <= %d ` +
		`AND b.server_name = CAST(SERVERPROPERTY('ServerName') AS nvarchar(128)) COLLATE Latin1_General_CI_AS ` +
		`AND b.type IN ('D', 'I', 'L') AND (b.is_copy_only = 0 OR b.is_snapshot = 1) GROUP BY d.name, b.type, b.time_zone, b.is_snapshot`
)

// errPending means that there is more to read than one report may.
var errPending = fmt.Errorf("the backup history is long, and the next report continues with it: %w", context.DeadlineExceeded)

// backups continues to read the history and returns when the last backups ended, as far as known. Until the history was read to its end
// once, it returns an error, because a missing backup may just be older.
func (s *session) backups(st *storage, timeout time.Duration) ([]Backup, error) {
	if _, err := new(gate).database(s, "msdb"); err != nil {
		return nil, err
	}
	began := time.Now()
	newest, err := s.number(newestBackupText)
	if err != nil {
		return nil, err
	}
	oldest, err := s.number(oldestBackupText)
	if err != nil {
		return nil, err
	}
	st.mu.Lock()
	h := st.history
	st.mu.Unlock()
	if h.found == nil || newest < h.top || h.bottom < oldest && time.Since(h.began) > storageHourly {
		h = history{began: began, bottom: newest, top: newest, whole: h.whole}
	}
	h.found = maps.Clone(h.found)
	if h.found == nil {
		h.found = map[[2]string]time.Time{}
	}
	for first := true; err == nil && (h.top < newest || h.bottom >= oldest && h.bottom > 0) && (first || time.Since(began) < timeout); first = false {
		if h.top < newest {
			next := min(h.top+st.backupRange, newest)
			if err = s.backupsBetween(h.top, next, h.found); err == nil {
				h.top = next
			}
			continue
		}
		next := max(h.bottom-st.backupRange, 0)
		if err = s.backupsBetween(next, h.bottom, h.found); err == nil {
			h.bottom = next
		}
	}
	if err != nil {
		return nil, err
	}
	if h.bottom < oldest || h.bottom == 0 {
		h.whole = h.found
	}
	st.mu.Lock()
	st.history = h
	st.mu.Unlock()
	list := h.list()
	if h.whole == nil {
		return list, errPending
	}
	return list, nil
}

// backupsBetween adds the last backups of a range: above after, up to last. time_zone is the offset from UTC at the time, in quarters of an
// hour.
func (s *session) backupsBetween(after, last int64, found map[[2]string]time.Time) error {
	return each(s, fmt.Sprintf(backupsText, after, last), 5, maxBackups, func(r *record) {
		if r.values[3] == nil {
			return
		}
		ahead := s.now.ahead
		if zone := r.number(2); r.values[2] != nil && zone != unknownZone {
			ahead = time.Duration(zone) * 15 * time.Minute
		}
		key, finished := [2]string{r.text(0), r.name(1)}, r.time(3).Add(-ahead)
		if r.flag(4) && key[1] != "L" {
			key[1] = Snapshot
		}
		if finished.After(found[key]) {
			found[key] = finished
		}
	})
}

// unknownZone is msdb.dbo.backupset.time_zone if SQL Server did not know it.
const unknownZone = 127

// list returns what is known, in order.
func (h history) list() []Backup {
	last := map[[2]string]time.Time{}
	maps.Copy(last, h.whole)
	for key, finished := range h.found {
		if finished.After(last[key]) {
			last[key] = finished
		}
	}
	var list []Backup
	for key, finished := range last {
		list = append(list, Backup{Database: key[0], Type: key[1], Finished: finished})
	}
	slices.SortFunc(list, func(a, b Backup) int {
		return cmp.Or(strings.Compare(a.Database, b.Database), strings.Compare(a.Type, b.Type))
	})
	return list
}
