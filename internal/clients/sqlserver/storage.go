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

	mu        sync.Mutex
	space     map[int64]usage    // by database ID
	histories map[string]history // by contained availability group; that of the instance has no name
}

// Limits of the reports.
const (
	spaceQueryTimeout = 5 * time.Second        // for one database
	spaceBatchTime    = 250 * time.Millisecond // before other reports may use the connection
	spaceTimeout      = 2 * time.Second        // for the used space in one DatabaseReport
	backupTime        = time.Second            // for the backup history in one DatabaseReport
	// A StorageReport, which runs every hour, reads what is older than storageHourly. A DatabaseReport reads only what is older than
	// storageDaily. A database that took too long is also queried again only after storageDaily.
	storageHourly = 50 * time.Minute
	storageDaily  = 25 * time.Hour
)

// StorageReport continues to read the backup history and the used space until ctx ends.
func (p *Prober) StorageReport(ctx context.Context) (StorageReport, []*Failure) {
	timeout := spaceTimeout
	if deadline, ok := ctx.Deadline(); ok {
		// The last query needs time to finish before ctx ends, but at most half of the time is reserved for that.
		timeout = max(time.Until(deadline)-spaceQueryTimeout, time.Until(deadline)/2)
	}
	list, failures := report(ctx, p, []step[[]Database]{
		part("read the databases", (*session).databases, func(r *[]Database) *[]Database { return r }),
		permissions[[]Database](p),
		{"read the backups", func(s *session, _ func(func(*[]Database))) error {
			_, _, err := s.backups(&p.storage, timeout/2)
			return err
		}},
	})
	left, failed := p.readSpace(ctx, list, storageHourly, timeout)
	return StorageReport{Pending: left}, append(failures, failed...)
}

// tempdb is the database ID of tempdb. sys.master_files has only the initial size of its files, so their current size is read each time.
const tempdb = 2

// usage is the used space in the files of one database.
type usage struct {
	database    Database
	asked       time.Time // when the query began
	answered    bool      // false if the query did not end, usually because it took too long
	unavailable bool      // the database could not be used, and is queried again in the next report
	files       []Space
	refused     *Failure // the error with which SQL Server answered; nil if there was none
}

// current reports whether the database need not be queried yet. One that took too long is queried only once a day.
func (u usage) current(maxAge time.Duration) bool {
	if u.unavailable {
		return false
	}
	age := time.Since(u.asked)
	tookTooLong := !u.answered
	return age < maxAge || (tookTooLong && age < storageDaily)
}

// due returns the databases to query, the longest overdue first.
func (st *storage) due(list []Database, maxAge time.Duration) []Database {
	st.mu.Lock()
	defer st.mu.Unlock()
	asked := map[int64]time.Time{}
	var due []Database
	for _, d := range list {
		if d.mustStayClosed() {
			continue
		}
		if u := st.space[d.ID]; u.database.Name == d.Name { // a new database may have the ID of a dropped one
			if d.ID != tempdb && u.current(maxAge) {
				continue
			}
			asked[d.ID] = u.asked
		}
		due = append(due, d)
	}
	slices.SortStableFunc(due, func(a, b Database) int { return asked[a.ID].Compare(asked[b.ID]) })
	return due
}

// pruneAndList forgets the databases that are left closed or not in list, and returns the used space of the rest. refused has at most one
// entry: the error of the first database whose query SQL Server rejected.
func (st *storage) pruneAndList(list []Database) (space []Space, refused []*Failure) {
	st.mu.Lock()
	defer st.mu.Unlock()
	exists := make(map[int64]bool, len(list))
	for _, d := range list {
		u, ok := st.space[d.ID]
		_, closed := d.LeftClosed() // it can still grow, so an earlier reading would become wrong
		if !ok || u.database.Name != d.Name || closed {
			continue
		}
		exists[d.ID] = true
		space = append(space, u.files...)
		if u.refused != nil && refused == nil {
			refused = []*Failure{u.refused}
		}
	}
	maps.DeleteFunc(st.space, func(id int64, _ usage) bool { return !exists[id] })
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

// readSpace queries the databases whose used space is older than maxAge, in batches, for at most timeout. It returns how many are left,
// and an error that ended it early.
func (p *Prober) readSpace(ctx context.Context, list []Database, maxAge, timeout time.Duration) (left int, failures []*Failure) {
	due := p.storage.due(list, maxAge)
	began := time.Now()
	for len(due) > 0 {
		if ctx.Err() != nil || time.Since(began) >= timeout {
			break
		}
		asked, failure := p.readSpaceBatch(ctx, due)
		due = due[min(asked, len(due)):]
		if failure != nil {
			return len(due), []*Failure{failure}
		}
	}
	return len(due), nil
}

// readSpaceBatch queries the first databases of due, stores the results, and returns how many databases it asked. A timeout is not a
// failure: the database is stored as one that took too long.
func (p *Prober) readSpaceBatch(ctx context.Context, due []Database) (asked int, failure *Failure) {
	batchCtx, cancel := context.WithTimeout(ctx, spaceQueryTimeout)
	results := &draft[[]usage]{}
	beforeLogin := func() {}
	lastAttempt, err := p.runReport(batchCtx, beforeLogin, func(a *attempt, s *session) (received bool, err error) {
		err = s.space(due, func(u usage, refused error) {
			if refused != nil {
				u.refused = &Failure{Part: partSpace, Err: a.classify(batchCtx, refused)}
			}
			results.update(func() { results.value = appendOrReplaceLast(results.value, u) })
		})
		return false, err // false lets runReport repeat the batch on a new connection
	})
	results.freeze()
	timedOut := batchCtx.Err() != nil // this must come before cancel, which also sets the error
	cancel()
	p.storage.keep(results.value)
	asked = len(results.value)
	if err != nil && !timedOut {
		return asked, &Failure{Part: partSpace, Err: lastAttempt.classify(ctx, err)}
	}
	return asked, nil
}

// appendOrReplaceLast appends u to list. If the last entry is about the same database, u replaces it.
func appendOrReplaceLast(list []usage, u usage) []usage {
	if n := len(list); n > 0 && list[n-1].database.ID == u.database.ID {
		list = list[:n-1]
	}
	return append(list, u)
}

// spaceText is the query for space (learn.microsoft.com, "sys.dm_db_file_space_usage").
const spaceText = `SELECT file_id, total_page_count, allocated_extent_page_count FROM %s.sys.dm_db_file_space_usage`

// space queries the databases one after the other, and begins none after spaceBatchTime. It calls store twice for each database. The
// first call comes before the query, so that the database stays marked as unanswered if the query never ends. The second call has the
// result, and SQL Server's error if it rejected the query.
func (s *session) space(list []Database, store func(u usage, refused error)) error {
	open, err := new(gate).databases(s)
	if err != nil {
		return err
	}
	began := time.Now()
	for _, d := range list {
		if time.Since(began) > spaceBatchTime {
			return nil
		}
		u := usage{database: d, asked: time.Now()}
		store(u, nil)
		u.answered = true
		database, ok := open[d.ID]
		if !ok {
			u.unavailable = true
			store(u, nil)
			continue
		}
		u.files, err = s.spaceOf(database)
		server, fromServer := errors.AsType[mssql.Error](err)
		switch {
		case err == nil:
			store(u, nil)
		case !fromServer || server.Class >= fatalClass: // the session is no longer usable
			return err
		case cannotOpenNow(server.Number): // its state is reported elsewhere
			u.unavailable = true
			store(u, nil)
		default:
			store(u, err)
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

// cannotOpenNow reports whether an error means that the database cannot be opened in its present state, or not without waiting
// (learn.microsoft.com, "Database Engine events and errors").
func cannotOpenNow(number int32) bool {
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
	began time.Time // when the current reading began
	// The current reading covers the sets with bottom < backup_set_id <= top. found has the last backups among them.
	bottom, top int64
	found       map[backupKey]time.Time
	// lastComplete is the result of the last complete reading. Rows can be deleted, so the history is read again from time to time, and
	// this result counts until the new reading is complete.
	lastComplete map[backupKey]time.Time
}

// backupKey is a database with a type of backup, as in Backup.
type backupKey struct{ database, kind string }

// lacks reports whether the history does not cover all sets from oldest to newest yet.
func (h history) lacks(oldest, newest int64) bool {
	return h.top < newest || h.lacksOlder(oldest)
}

// lacksOlder reports whether the history does not reach back to the oldest set yet.
func (h history) lacksOlder(oldest int64) bool { return h.bottom >= oldest && h.bottom > 0 }

// backupRange is the default of storage.backupRange. Smaller ranges are not faster.
const backupRange = 50_000

// The queries for backups.
const (
	newestBackupText = `SELECT MAX(backup_set_id) FROM msdb.dbo.backupset`
	oldestBackupText = `SELECT MIN(backup_set_id) FROM msdb.dbo.backupset`
	// Restoring a backup of another server adds a row with the name of that server. SQL Server compares the names, because only it knows
	// its collation: a database Sales may have been backed up as SALES. The session is in master, which has the collation of the server.
	// Server names are compared without case. A copy-only backup is an extra one, and must not hide a failed backup job. Backup programs
	// mark their regular snapshots as copy-only if another job makes the differential backups. In an availability group, copy-only
	// full backups count: before SQL Server 2025, a secondary can make no others.
	backupsText = `SELECT d.name, b.type, b.time_zone, MAX(b.backup_finish_date), b.is_snapshot FROM msdb.dbo.backupset AS b ` +
		`INNER JOIN sys.databases AS d ON d.name = b.database_name COLLATE DATABASE_DEFAULT WHERE b.backup_set_id > %d ` +
		`AND b.backup_set_id <= %d ` +
		ownBackupsText +
		`AND b.type IN ('D', 'I', 'L') AND (b.is_copy_only = 0 OR b.is_snapshot = 1 OR (b.type = 'D' AND d.replica_id IS NOT NULL)) ` +
		`GROUP BY d.name, b.type, b.time_zone, b.is_snapshot`
	ownBackupsText = `AND b.server_name = CAST(SERVERPROPERTY('ServerName') AS nvarchar(128)) COLLATE Latin1_General_CI_AS `
)

// errHistoryIncomplete means that there is more to read than one report may.
var errHistoryIncomplete = fmt.Errorf("the backup history is long, and the next report continues with it: %w", context.DeadlineExceeded)

// backups continues to read the history and returns when the last backups ended, as far as known. Until the history was read to its end
// once, it returns an error, because a missing backup may just be older. denied names the contained availability groups whose history
// the login may not read. That is no error, because the backups of all other databases are known.
func (s *session) backups(st *storage, timeout time.Duration) (list []Backup, denied []string, err error) {
	g := &gate{}
	if _, err := g.database(s, "msdb"); err != nil {
		return nil, nil, err
	}
	deadline := time.Now().Add(timeout)
	last := map[backupKey]time.Time{}
	if err := s.readHistory(st, backupTable{}, deadline, last); err != nil {
		return listBackups(last), nil, err
	}
	groups, err := s.containedGroups(g)
	missing := []error{err}
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		err := s.readHistory(st, backupTable{group: name, msdb: groups[name]}, deadline, last)
		if server, ok := errors.AsType[mssql.Error](err); ok && server.Number == noSuchObject {
			continue // somebody else's database with such a name
		}
		if isPermission(err) {
			denied = append(denied, name)
			continue
		}
		if err != nil {
			missing = append(missing, fmt.Errorf("backups of the contained availability group %s, in the database %[1]s_msdb: %w", name, err))
		}
	}
	return listBackups(last), denied, errors.Join(missing...)
}

// backupTable is the table backupset of a contained availability group, whose jobs see the group's own msdb and master under these names
// (olahallengren/sql-server-maintenance-solution issue #976). The zero value is the table of the instance.
type backupTable struct {
	group string
	msdb  openable
}

// query adapts a query on the instance's table. That of a group moves with its primary, so the backups of all servers count.
func (t backupTable) query(text string) string {
	if t.group == "" {
		return text
	}
	return t.msdb.inside(strings.Replace(text, ownBackupsText, "", 1))
}

// database returns the name that the instance has for a database of the table.
func (t backupTable) database(name string) string {
	ofSystem := name == "master" || name == "msdb"
	if t.group != "" && ofSystem {
		return t.group + "_" + name
	}
	return name
}

// readHistory continues to read one table, and adds what is known of it to last.
func (s *session) readHistory(st *storage, table backupTable, deadline time.Time, last map[backupKey]time.Time) error {
	began := time.Now()
	newest, err := s.number(table.query(newestBackupText))
	if err != nil {
		return err
	}
	oldest, err := s.number(table.query(oldestBackupText))
	if err != nil {
		return err
	}
	st.mu.Lock()
	h := st.histories[table.group]
	st.mu.Unlock()
	h = h.resume(oldest, newest, began)
	for h.lacks(oldest, newest) {
		if err := s.extendHistory(table, &h, newest, st.backupRange); err != nil {
			return err
		}
		if !time.Now().Before(deadline) { // each report reads at least one range
			break
		}
	}
	if h.bottom < oldest || h.bottom == 0 { // the reading has reached the oldest set
		h.lastComplete = h.found
	}
	st.mu.Lock()
	if st.histories == nil {
		st.histories = map[string]history{}
	}
	st.histories[table.group] = h
	st.mu.Unlock()
	keepNewest(last, h.lastComplete)
	keepNewest(last, h.found)
	if h.lastComplete == nil {
		return errHistoryIncomplete
	}
	return nil
}

// resume returns the history with which a report goes on. It begins a new reading if there is none yet, if the newest sets were deleted,
// or if the last reading has ended and is old. The result has its own map found, so the report can add to it without the lock.
func (h history) resume(oldest, newest int64, now time.Time) history {
	newestDeleted := newest < h.top
	reachedOldest := h.bottom < oldest
	readAgain := reachedOldest && time.Since(h.began) > storageHourly
	if h.found == nil || newestDeleted || readAgain {
		return history{began: now, bottom: newest, top: newest, found: map[backupKey]time.Time{}, lastComplete: h.lastComplete}
	}
	h.found = maps.Clone(h.found)
	return h
}

// extendHistory reads one more range: new sets first, then older ones.
func (s *session) extendHistory(table backupTable, h *history, newest, size int64) error {
	if h.top < newest {
		top := min(h.top+size, newest)
		if err := s.backupsBetween(table, h.top, top, h.found); err != nil {
			return err
		}
		h.top = top
		return nil
	}
	bottom := max(h.bottom-size, 0)
	if err := s.backupsBetween(table, bottom, h.bottom, h.found); err != nil {
		return err
	}
	h.bottom = bottom
	return nil
}

// backupsBetween adds to found the last backups among the sets with after < backup_set_id <= last. The column time_zone is the offset from
// UTC at the time of the backup, in quarters of an hour.
func (s *session) backupsBetween(table backupTable, after, last int64, found map[backupKey]time.Time) error {
	const (
		databaseColumn = iota
		typeColumn
		zoneColumn
		finishedColumn
		snapshotColumn
		columns
	)
	return each(s, table.query(fmt.Sprintf(backupsText, after, last)), columns, maxBackups, func(r *record) {
		if r.values[finishedColumn] == nil {
			return
		}
		aheadOfUTC := s.now.ahead // the present offset, for a backup that has none
		if zone := r.number(zoneColumn); r.values[zoneColumn] != nil && zone != unknownZone {
			aheadOfUTC = time.Duration(zone) * 15 * time.Minute
		}
		key := backupKey{database: table.database(r.text(databaseColumn)), kind: r.name(typeColumn)}
		finished := r.time(finishedColumn).Add(-aheadOfUTC)
		if isSnapshot := r.flag(snapshotColumn); isSnapshot && key.kind != "L" {
			key.kind = Snapshot
		}
		if finished.After(found[key]) {
			found[key] = finished
		}
	})
}

// unknownZone is msdb.dbo.backupset.time_zone if SQL Server did not know it.
const unknownZone = 127

// keepNewest copies to last the times that are newer than its own.
func keepNewest(last, more map[backupKey]time.Time) {
	for key, finished := range more {
		if finished.After(last[key]) {
			last[key] = finished
		}
	}
}

// listBackups sorts the backups by database and type.
func listBackups(last map[backupKey]time.Time) []Backup {
	var list []Backup
	for key, finished := range last {
		list = append(list, Backup{Database: key.database, Type: key.kind, Finished: finished})
	}
	slices.SortFunc(list, func(a, b Backup) int {
		return cmp.Or(strings.Compare(a.Database, b.Database), strings.Compare(a.Type, b.Type))
	})
	return list
}
