package persistence

import (
	"context"
	"database/sql"
	"time"
)

// Op codes for locks. They are stored in the Raft log and must never change.
const (
	opAcquireLock opCode = 600
	opRenewLock   opCode = 601
	opReleaseLock opCode = 602
	opPurgeLocks  opCode = 603
	opShortenLock opCode = 604
)

// The tables are created by the first lock op instead of a migration, so that earlier versions can
// open the file and its snapshots until then. Locks are always in the embedded database.
const (
	createLocksTable = "CREATE TABLE IF NOT EXISTS pharos_locks (kind TEXT NOT NULL, name TEXT NOT NULL, owner TEXT NOT NULL, origin TEXT NOT NULL, " +
		"serial INTEGER NOT NULL, holds INTEGER NOT NULL, token INTEGER NOT NULL, expires INTEGER NOT NULL, PRIMARY KEY (kind, name)) WITHOUT ROWID"
	createFencingTokenTable = "CREATE TABLE IF NOT EXISTS pharos_lock_fence (id INTEGER PRIMARY KEY, token INTEGER NOT NULL)"
)

// LockKey identifies a distributed lock by its type and name.
type LockKey struct{ Kind, Name string }

// LockClaim holds the fields common to all ops on one lock. For these ops, Result.ID is the fencing
// token and Result.N is the owner's hold count after the op.
type LockClaim struct {
	LockKey

	Owner string
	Now   time.Time // the time against which lease expiry is checked

	// Origin identifies the proposing process, and Serial numbers its ops. Together they make
	// retries safe: neither a duplicate of the last op on a held lock nor a delayed older op
	// changes the hold count.
	Origin string
	Serial int64
}

// lockRow is a row of pharos_locks. The zero value is a free lock.
type lockRow struct {
	owner, origin                 string
	serial, holds, token, expires int64
}

func (r lockRow) result() Result { return Result{ID: r.token, N: r.holds} }

func (c LockClaim) isDuplicate(r lockRow) bool { return c.Origin == r.origin && c.Serial == r.serial }

func (c LockClaim) isOutdated(r lockRow) bool { return c.Origin == r.origin && c.Serial < r.serial }

func ensureLockTables(tx *txn) error {
	if tx.layout.external {
		return ErrUnsupported
	}
	if _, err := tx.exec(createLocksTable); err != nil {
		return err
	}
	_, err := tx.exec(createFencingTokenTable)
	return err
}

// readLock returns the lock's row, or ErrConflict if another owner holds the lock. An expired lock
// is free. It first creates the lock tables if they do not exist.
func (c LockClaim) readLock(tx *txn) (r lockRow, err error) {
	if err := ensureLockTables(tx); err != nil {
		return r, err
	}
	held, err := tx.queryRow("SELECT owner, origin, serial, holds, token, expires FROM pharos_locks WHERE kind = ? AND name = ? AND expires > ?",
		[]any{c.Kind, c.Name, c.Now.UnixMilli()}, &r.owner, &r.origin, &r.serial, &r.holds, &r.token, &r.expires)
	if held && r.owner != c.Owner {
		err = ErrConflict
	}
	return r, err
}

// readHeldLock returns the row of a lock that c.Owner holds. It returns ErrNotFound if the lock is
// free, and ErrConflict if another owner holds it.
func (c LockClaim) readHeldLock(tx *txn) (lockRow, error) {
	r, err := c.readLock(tx)
	if err == nil && r.holds == 0 {
		err = ErrNotFound
	}
	return r, err
}

// writeLock stores the lock's row, or deletes it if the hold count is zero.
func (c LockClaim) writeLock(tx *txn, r lockRow) (_ Result, err error) {
	if r.holds == 0 {
		_, err = tx.exec("DELETE FROM pharos_locks WHERE kind = ? AND name = ?", c.Kind, c.Name)
	} else {
		_, err = tx.exec("INSERT OR REPLACE INTO pharos_locks (kind, name, owner, origin, serial, holds, token, expires) VALUES (?,?,?,?,?,?,?,?)",
			c.Kind, c.Name, c.Owner, r.origin, r.serial, r.holds, r.token, r.expires)
	}
	return r.result(), err
}

// AcquireLock acquires a lock. It fails with ErrConflict if the lock is held, unless Owner holds it
// and either Reentrant is set or the op is a retry. It fails with ErrTooMany if the lock is free
// and Rows other locks are held.
type AcquireLock struct {
	LockClaim

	Expires   time.Time
	Reentrant bool  // the current owner may acquire the lock again
	Rows      int64 // maximum number of locks
}

func (AcquireLock) code() opCode { return opAcquireLock }

func (l AcquireLock) run(tx *txn) (Result, error) {
	r, err := l.readLock(tx)
	switch {
	case err != nil: // returned below
	case r.holds == 0: // the lock is free
		if err = l.purgeIfFull(tx); err == nil {
			r.token, err = issueFencingToken(tx, l.Now)
		}
	case l.isDuplicate(r):
		return r.result(), nil
	case !l.Reentrant, l.isOutdated(r):
		err = ErrConflict
	}
	if err != nil {
		return Result{}, err
	}
	r.origin, r.serial = l.Origin, l.Serial
	r.holds++
	r.expires = max(r.expires, l.Expires.UnixMilli())
	return l.writeLock(tx, r)
}

func (l AcquireLock) purgeIfFull(tx *txn) error {
	var rows int64
	if _, err := tx.queryRow("SELECT COUNT(*) FROM pharos_locks", nil, &rows); err != nil || rows < l.Rows {
		return err
	}
	purged, err := PurgeLocks{l.Now}.run(tx)
	if err == nil && rows-purged.N >= l.Rows {
		return ErrTooMany
	}
	return err
}

// issueFencingToken stores and returns a fencing token greater than all earlier ones. A token is at
// least the current time in microseconds, so tokens keep increasing after an older backup is
// restored.
func issueFencingToken(tx *txn, now time.Time) (token int64, err error) {
	if _, err := tx.queryRow("SELECT token FROM pharos_lock_fence", nil, &token); err != nil {
		return 0, err
	}
	token = max(token+1, now.UnixMicro())
	_, err = tx.exec("INSERT OR REPLACE INTO pharos_lock_fence (id, token) VALUES (1, ?)", token)
	return token, err
}

// RenewLock extends a lease, and never shortens it. It fails with ErrNotFound if the lock is free,
// and with ErrConflict if another owner holds it.
type RenewLock struct {
	LockClaim

	Expires time.Time
}

func (RenewLock) code() opCode { return opRenewLock }

func (l RenewLock) run(tx *txn) (Result, error) {
	r, err := l.readHeldLock(tx)
	if err != nil {
		return Result{}, err
	}
	r.expires = max(r.expires, l.Expires.UnixMilli())
	return l.writeLock(tx, r)
}

// ReleaseLock decrements the hold count, and frees the lock at zero. It fails with ErrNotFound if
// the lock is free, and with ErrConflict if another owner holds it or a newer op from the same
// Origin has acquired or released it.
type ReleaseLock struct{ LockClaim }

func (ReleaseLock) code() opCode { return opReleaseLock }

func (l ReleaseLock) run(tx *txn) (Result, error) {
	r, err := l.readHeldLock(tx)
	switch {
	case err != nil:
		return Result{}, err
	case l.isOutdated(r):
		return Result{}, ErrConflict
	case l.isDuplicate(r):
		return r.result(), nil
	}
	r.origin, r.serial = l.Origin, l.Serial
	r.holds--
	return l.writeLock(tx, r)
}

// ShortenLock corrects an expiry time that a wrong clock produced. It has no effect unless the lock
// still expires at From.
type ShortenLock struct {
	LockKey

	From, To time.Time
}

func (ShortenLock) code() opCode { return opShortenLock }

func (l ShortenLock) run(tx *txn) (Result, error) {
	if err := ensureLockTables(tx); err != nil {
		return Result{}, err
	}
	n, err := tx.exec("UPDATE pharos_locks SET expires = ? WHERE kind = ? AND name = ? AND expires = ?", l.To.UnixMilli(), l.Kind, l.Name, l.From.UnixMilli())
	return Result{N: n}, err
}

// PurgeLocks deletes expired locks. Result.N is the number of deleted locks.
type PurgeLocks struct{ Now time.Time }

func (PurgeLocks) code() opCode { return opPurgeLocks }

func (l PurgeLocks) run(tx *txn) (Result, error) {
	if err := ensureLockTables(tx); err != nil {
		return Result{}, err
	}
	n, err := tx.exec("DELETE FROM pharos_locks WHERE expires <= ?", l.Now.UnixMilli())
	return Result{N: n}, err
}

// Leases returns the expiry time of each lock, including expired locks that have not been purged.
func (d *DB) Leases(ctx context.Context) (map[LockKey]time.Time, error) {
	s, err := d.querier(liveOnly)
	if err != nil || s.layout.external {
		return nil, err
	}
	if found, err := s.queryRow(ctx, "SELECT 1 FROM sqlite_master WHERE name = 'pharos_locks'", nil, new(int)); !found {
		return nil, err
	}
	all := map[LockKey]time.Time{}
	err = s.eachRow(ctx, "SELECT kind, name, expires FROM pharos_locks", nil, func(r *sql.Rows) error {
		var k LockKey
		var end time.Time
		err := r.Scan(&k.Kind, &k.Name, timeScanner{&end})
		all[k] = end
		return err
	})
	return all, err
}
