package ledger

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"sync/atomic"
	"time"

	bolt "go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/hypervigil/hypervigil/internal/platform/atomicfile"
)

// DefaultLockTimeout is how long OpenBolt waits for the file's lock, so that a receiver that is being replaced can end.
const DefaultLockTimeout = time.Second

// mapSize is the address space reserved for the file: up to this size it grows without waiting for readers.
const mapSize = 64 << 20

// bucketName holds every key, under its full name.
var bucketName = []byte("hypervigil")

// Options are those of OpenBolt. The zero value is what the receiver uses.
type Options struct {
	// LockTimeout limits the wait for the file's lock. 0 means DefaultLockTimeout.
	LockTimeout time.Duration
	// Moved allows a new file at the path of a ledger that was moved to etcd. It is set to move the ledger back.
	Moved bool
}

// Bolt is a Store in one bbolt file. Every commit is synced before Commit returns. A commit that has begun is not cancelled
// by its context.
type Bolt struct {
	path string
	db   *bolt.DB
	// commit ends a transaction; tests replace it to fail as disks do.
	commit func(*bolt.Tx) error
	// broken is set if it is unknown whether a commit reached the disk. From then on nothing that the file shows can be
	// trusted: after a failed sync the kernel drops what it could not write but keeps showing it (fsyncgate,
	// https://wiki.postgresql.org/wiki/Fsync_Errors).
	broken atomic.Pointer[error]
}

var _ Store = (*Bolt)(nil)

// OpenBolt opens the ledger in the file at path, or creates it, readable only for its owner. It holds the file's lock until
// Close. The errors name the file and say what to do.
func OpenBolt(path string, o Options) (*Bolt, error) {
	b := &Bolt{path: path, commit: (*bolt.Tx).Commit}
	if err := b.checkAndOpen(o); err != nil {
		return nil, fmt.Errorf("open ledger %s: %w", path, err)
	}
	return b, nil
}

func (b *Bolt) checkAndOpen(o Options) error {
	if err := CheckPath(b.path); err != nil {
		return err
	}
	if !o.Moved {
		if err := checkMoved(b.path); err != nil {
			return err
		}
	}
	if err := checkFile(b.path); err != nil {
		return err
	}
	// bbolt panics on a damaged page, and then leaves the file open. That does no harm, because a process that cannot open its
	// ledger ends.
	return catchDamage(func() error { return b.open(cmp.Or(o.LockTimeout, DefaultLockTimeout)) })
}

// CheckPath explains what is wrong with a path. It opens and creates nothing.
func CheckPath(path string) error {
	if path == "" {
		return errors.New("the path is empty")
	}
	dir := filepath.Dir(path)
	switch info, err := os.Stat(dir); {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("directory %s does not exist; create it, owned by Hypervigil's user", dir)
	case err != nil:
		return err
	case !info.IsDir():
		return fmt.Errorf("%s is not a directory", dir)
	}
	switch info, err := os.Stat(path); {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case !info.Mode().IsRegular():
		return errors.New("not a regular file; use the path of a file")
	}
	return nil
}

// open opens and checks the file, and prepares a new one.
func (b *Bolt) open(lockTimeout time.Duration) error {
	var err error
	options := &bolt.Options{Timeout: lockTimeout, FreelistType: bolt.FreelistMapType, OpenFile: atomicfile.OpenFile}
	if runtime.GOOS != "windows" { // on Windows, the file itself would grow to mapSize
		options.InitialMmapSize = mapSize
	}
	b.db, err = bolt.Open(b.path, 0o600, options)
	switch {
	case errors.Is(err, bolterrors.ErrTimeout):
		return fmt.Errorf("%w after %s, probably by another Hypervigil; stop that one, or use another path", ErrLocked, lockTimeout)
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%w; Hypervigil's user needs write access to the file and its directory", err)
	case err != nil:
		return err
	}
	if err := b.prepare(); err != nil {
		return errors.Join(err, b.db.Close())
	}
	return nil
}

// prepare writes the schema to a new file. In an existing one it only checks the schema and the consistency.
func (b *Bolt) prepare() error {
	isNew := false
	err := b.db.View(func(tx *bolt.Tx) error {
		if bucket := tx.Bucket(bucketName); bucket != nil {
			if err := checkSchema(bucket.Get([]byte(schemaKey))); err != nil {
				return err
			}
			return checkConsistency(tx)
		}
		if name, _ := tx.Cursor().First(); name != nil {
			return fmt.Errorf("the file belongs to another program (bucket %q); use another path", name)
		}
		isNew = true
		return nil
	})
	if err != nil {
		return err
	}
	if isNew {
		return b.initialize()
	}
	return nil
}

// initialize creates the bucket and the schema in a new file.
func (b *Bolt) initialize() error {
	err := b.db.Update(func(tx *bolt.Tx) error {
		bucket, err := tx.CreateBucket(bucketName)
		if err != nil {
			return err
		}
		return bucket.Put([]byte(schemaKey), []byte(strconv.Itoa(Schema)))
	})
	if err != nil {
		return err
	}
	// The name of the new file is in the directory. Without this sync, the file could disappear in a crash of the machine.
	if err := atomicfile.SyncDir(filepath.Dir(b.path)); err != nil {
		return fmt.Errorf("sync directory: %w", err)
	}
	return nil
}

// checkSchema rejects the schema of a newer release, and one that was never released.
func checkSchema(value []byte) error {
	schema, err := strconv.Atoi(string(value))
	switch {
	case err != nil:
		return fmt.Errorf("the file is damaged (record %q is %q, not a number): %s", schemaKey, value, damageAdvice)
	case schema > Schema:
		return fmt.Errorf("written by a newer receiver (schema %d, this one supports %d); run that version, "+
			"or restore the copy from before the upgrade", schema, Schema)
	case schema < releasedSchema:
		return fmt.Errorf("schema %d was never released: %s", schema, damageAdvice)
	}
	return nil
}

// Commit implements Store.
func (b *Bolt) Commit(ctx context.Context, epoch uint64, batch []Op) error {
	if err := Validate(batch); err != nil {
		return err
	}
	tx, err := b.begin(ctx, true)
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }() // no effect after a commit
	if err := ctx.Err(); err != nil {    // the wait for the lock may have been long
		return fmt.Errorf("commit to ledger %s: %w", b.path, err)
	}
	bucket := tx.Bucket(bucketName)
	newest, err := storedEpoch(bucket)
	if err != nil {
		return fmt.Errorf("commit to ledger %s: %w", b.path, err)
	}
	if epoch < newest {
		return fmt.Errorf("%w: %d is older than %d", ErrFenced, epoch, newest)
	}
	if epoch > newest {
		batch = append([]Op{{Key: epochKey, Value: strconv.AppendUint(nil, epoch, 10)}}, batch...)
	}
	if len(batch) == 0 {
		return nil
	}
	if err := b.upgrade(tx); err != nil {
		return fmt.Errorf("commit to ledger %s: %w", b.path, err)
	}
	if err := b.apply(bucket, batch); err != nil {
		return err
	}
	return b.finish(tx)
}

// apply carries out the operations of a batch in the bucket of an open transaction.
func (b *Bolt) apply(bucket *bolt.Bucket, batch []Op) error {
	for _, op := range batch {
		var err error
		if op.Value == nil {
			err = bucket.Delete([]byte(op.Key))
		} else {
			err = bucket.Put([]byte(op.Key), Seal([]byte(op.Key), op.Value))
		}
		if err != nil {
			return fmt.Errorf("write %q to ledger %s: %w", op.Key, b.path, err)
		}
	}
	return nil
}

// storedEpoch is the newest epoch in the file; 0 if there is none yet.
func storedEpoch(bucket *bolt.Bucket) (uint64, error) {
	value := bucket.Get([]byte(epochKey))
	if value == nil {
		return 0, nil
	}
	value, err := Unseal([]byte(epochKey), value)
	if err != nil {
		return 0, err
	}
	return parseEpoch(value)
}

func parseEpoch(value []byte) (uint64, error) {
	if value == nil {
		return 0, nil
	}
	epoch, err := strconv.ParseUint(string(value), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("the epoch %q is not a number", value)
	}
	return epoch, nil
}

// finish commits a transaction. If the commit fails but may have been written, finish marks the store as broken.
//
// bbolt writes and syncs the data pages first, and then the meta page. If the newest meta page still belongs to an older transaction,
// nothing of tx counts, and its pages are free again. If the meta page belongs to tx, it is unknown whether tx has reached the disk.
func (b *Bolt) finish(tx *bolt.Tx) error {
	id := tx.ID()
	failure := b.commit(tx)
	if failure == nil {
		return nil
	}
	_ = tx.Rollback()
	failure = fmt.Errorf("commit to ledger %s: %w; make sure that its disk works and has free space: %s", b.path, failure, ShowDisk(b.path))
	read, err := b.db.Begin(false)
	if err == nil {
		defer func() { _ = read.Rollback() }()
		nothingWritten := read.ID() < id
		if nothingWritten {
			return failure
		}
	}
	b.broken.Store(&failure)
	return &UnknownError{Err: fmt.Errorf("%w: %w", ErrReopen, failure)}
}

// begin starts a transaction if the store may still be used.
func (b *Bolt) begin(ctx context.Context, writable bool) (*bolt.Tx, error) {
	if err := ctx.Err(); err != nil {
		return nil, fmt.Errorf("use ledger %s: %w", b.path, err)
	}
	tx, err := b.db.Begin(writable)
	switch {
	case errors.Is(err, bolterrors.ErrDatabaseNotOpen):
		return nil, fmt.Errorf("%w: %s", ErrClosed, b.path)
	case errors.Is(err, bolterrors.ErrInvalidMapping): // the file grew, and there was not enough memory to map it again
		return nil, fmt.Errorf("%w: use ledger %s: %w; make sure that the machine has free memory, then restart Hypervigil",
			ErrReopen, b.path, err)
	case err != nil:
		return nil, fmt.Errorf("use ledger %s: %w", b.path, err)
	}
	if cause := b.broken.Load(); cause != nil {
		_ = tx.Rollback()
		return nil, fmt.Errorf("%w: use ledger %s: an earlier commit may be lost, so that nothing is read or written any more (%w); "+
			"check the disk, then restart Hypervigil", ErrReopen, b.path, *cause)
	}
	return tx, nil
}

// List implements Store.
func (b *Bolt) List(ctx context.Context, prefix string, fn func(key string, value []byte) error) error {
	tx, err := b.begin(ctx, false)
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }()
	cursor := tx.Bucket(bucketName).Cursor()
	move := func() (key, value []byte) { return cursor.Seek([]byte(prefix)) }
	for {
		// Only the move is protected against panics, because a panic of fn must not be reported as damage.
		key, value, err := moveCursor(move)
		if err != nil {
			return fmt.Errorf("list ledger %s: %w", b.path, err)
		}
		if key == nil || !bytes.HasPrefix(key, []byte(prefix)) {
			return nil
		}
		if err := ctx.Err(); err != nil {
			return fmt.Errorf("list ledger %s: %w", b.path, err)
		}
		plain, err := Unseal(key, value)
		if err != nil {
			return fmt.Errorf("list ledger %s: %w", b.path, err)
		}
		if err := fn(string(key), plain); err != nil {
			return err
		}
		move = cursor.Next
	}
}

// moveCursor moves a cursor, and returns an error if a page is damaged.
func moveCursor(move func() (key, value []byte)) (key, value []byte, err error) {
	err = catchDamage(func() error {
		key, value = move()
		return nil
	})
	return key, value, err
}

// Close implements Store. It releases the file's lock.
func (b *Bolt) Close() error {
	if err := b.db.Close(); err != nil {
		return fmt.Errorf("close ledger %s: %w", b.path, err)
	}
	return nil
}
