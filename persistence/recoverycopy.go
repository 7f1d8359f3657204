package persistence

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/persistence/internal/dbhost"
)

const (
	copyTable     = "pharos_copy"
	copyRowsTable = "pharos_copy_rows"

	// The writer of the recovery copy sends a heartbeat every copyHeartbeatInterval. It is
	// considered dead after copyHeartbeatTimeout, which is longer than an election or a reconnect.
	copyHeartbeatInterval = time.Second
	copyHeartbeatTimeout  = 5 * time.Second

	copySyncTimeout = time.Minute // limits one sync, which may copy a large database in full
	maxPartBytes    = 256 << 10   // size limit of a row's chunks; well below any max_allowed_packet
)

// ErrForeignCopy is returned if the recovery copy belongs to another embedded database, or is newer
// than this one.
var ErrForeignCopy = errors.New("the copy in the external database belongs to another server or is newer than this server's data")

// errCopyModified means that another writer changed the recovery copy or may still be active. The
// next sync checks again.
var errCopyModified = errors.New("the copy in the external database was modified concurrently")

// recoveryCopyHeader is the metadata row of the recovery copy. The zero value means that no copy exists.
type recoveryCopyHeader struct {
	databaseID   string // identity of the embedded database that wrote the copy; "" until it has rows
	owner        string // token of that database's claim
	appliedIndex uint64 // the embedded database's applied log index at the last sync
	version      string // random; changes whenever the rows are written; see requestStamp
	heartbeat    string // changes while the writer is alive; "" after a clean stop
}

// isReleased reports whether the holder has stopped cleanly. A retired cluster leaves index 0, and is
// about to return.
func (h recoveryCopyHeader) isReleased() bool { return h.heartbeat == "" && h.appliedIndex > 0 }

type digest = [sha256.Size]byte

// RecoveryCopy maintains the recovery copy: a replica, in the external database, of the embedded rows that
// have no place in the Nacos tables. It lets those rows survive the loss of all local disks. The
// embedded database remains the source of truth. A Copy is not safe for concurrent use.
type RecoveryCopy struct {
	embedded, external *DB
	write              func(context.Context, Op) (Result, error) // applies an op to the embedded database
	changed            atomic.Bool
	cluster            string // see epochRecord.Name; "" on a standalone server
	site               site   // see SetMembers
	requests           requestCounts

	aside        func() (string, error) // see NewRecoveryCopy; may be nil
	asideVersion string                 // the last version of the copy that succeed tried to save

	lastSync        time.Time // when the last sync started
	idle            bool      // the last sync found neither embedded data nor a recovery copy
	insertAfter     time.Time // see checkMissingRows
	wantedAt        time.Time // when this follower noticed a waiting write
	unrelated       string    // an owner or a version of the copy that the embedded database does not track
	headerReadAt    time.Time
	lastHeader      recoveryCopyHeader
	headerChangedAt time.Time         // when the header last changed
	writerAlive     bool              // the header's last change came from a running writer
	version         string            // the copy's version when rowIDs was computed
	rowIDs          map[digest]string // row IDs in the copy, by digest of the plaintext row
	staleRowIDs     []string          // IDs of rows that are unreadable, duplicated or due for re-encryption
	steady          *steadyState      // nil unless the last sync only sent a heartbeat
}

// NewRecoveryCopy returns a Copy that replicates the embedded database to the external one. write applies
// an op to the embedded database. Call NewRecoveryCopy before the first write.
//
// If aside is not nil, Keep can take over a released copy for a server that has only just become
// independent. Keep first saves the copy as [RecoveryCopy.TakeOver] does.
func NewRecoveryCopy(embedded, external *DB, write func(context.Context, Op) (Result, error), aside func() (string, error)) *RecoveryCopy {
	c := &RecoveryCopy{embedded: embedded, external: external, write: write, aside: aside}
	reload := func() {
		_ = embedded.cacheClaim(context.Background()) // each sync retries
		c.changed.Store(true)
	}
	reload()
	embedded.Observe(func(op Op, _ Result) {
		if put, ok := op.(PutDocument); ok && put.Kind == kindStore {
			reload()
		}
		c.changed.Store(true)
	})
	embedded.ObserveRestore(reload)
	return c
}

// Due reports whether a sync is due: Keep has a change to replicate, a heartbeat to send, or another
// server's copy to check.
func (c *RecoveryCopy) Due() bool {
	held := c.embedded.cachedClaim()
	age := time.Since(c.lastSync)
	switch {
	case held.Role == roleFollower:
		return held.Wanted || age >= copyHeartbeatInterval
	case c.idle:
		return c.changed.Load() || (held.Role == roleEmpty && age >= 2*copyHeartbeatInterval)
	default:
		return c.changed.Load() || age >= copyHeartbeatInterval
	}
}

// Keep writes the recovery copy, or applies the changes of its holder. Only a leader or a standalone
// server may call it. It returns ErrUnsupported if the database user cannot create tables, and
// ErrForeignCopy if this database has data of its own that it may not write to the copy. An outage or
// a concurrent writer only delays the sync, and Keep then returns nil.
func (c *RecoveryCopy) Keep(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, copySyncTimeout)
	defer cancel()
	changed := c.changed.Swap(false)
	c.lastSync = time.Now()
	c.idle = false
	if !changed && c.steady != nil && c.repeatHeartbeat(ctx, c.steady) {
		return nil
	}
	c.steady = nil
	err := c.sync(ctx, changed)
	if err != nil && changed {
		c.changed.Store(true)
	}
	if c.isOutage(err) || dbhost.ClassOf(err) == dbhost.ReadOnly { // Health reports both
		c.lastHeader, c.headerChangedAt = recoveryCopyHeader{}, time.Now() // restart the timeout, as no writer can send heartbeats now
		c.insertAfter = time.Now().Add(copyHeartbeatTimeout)
		return nil
	}
	if errors.Is(err, errCopyModified) || dbhost.ClassOf(err) == dbhost.NoTable {
		return nil
	}
	return err
}

// isOutage reports whether err means that the database did not respond, refused a connection, is busy
// or is being restored, rather than rejected a write.
func (c *RecoveryCopy) isOutage(err error) bool {
	return errors.Is(err, errDumpLoading) || errors.Is(err, dbhost.ErrBusy) || dbhost.IsConnectError(err) ||
		(errors.Is(err, ErrUnavailable) && (c.external.external.primary.Load() == nil || dbhost.Reason(err) == ""))
}

// checkMissingRows returns errCopyModified for a while after the header or the epoch has vanished.
// Whoever deleted that row may be about to insert it, and would fail on a duplicate.
func (c *RecoveryCopy) checkMissingRows(head recoveryCopyHeader, stored epochRecord) error {
	switch {
	case c.cluster == "": // a standalone server does not wait
	case head.owner != "" && stored.raw != "": // both rows exist; the wait counts from when they were last seen
		c.insertAfter = time.Now().Add(copyHeartbeatTimeout)
	case time.Now().Before(c.insertAfter):
		return errCopyModified
	}
	return nil
}

// sync checks the embedded database's right to the copy, and then writes the changed rows, or only
// a heartbeat if the copy is current. changed is true if the embedded database may have changed.
func (c *RecoveryCopy) sync(ctx context.Context, changed bool) error {
	if primary := c.external.external.primary.Load(); primary != nil && primary.checkNoDump() != nil {
		return errDumpLoading
	}
	head, err := c.readHeader(ctx)
	if err != nil {
		return err
	}
	stored, err := c.readEpoch(ctx)
	if err == nil && c.embedded.cachedClaim().Role == "" {
		err = c.checkMissingRows(head, stored)
	}
	if err != nil {
		return err
	}
	held, err := c.ensureClaim(ctx, head)
	if err != nil || c.idle {
		return err
	}
	held, err = c.succeed(ctx, held, head)
	if err != nil {
		return err
	}
	index, err := NewLog(c.embedded).Applied() //nolint:contextcheck // reads one row of a local file
	switch {
	case err != nil:
		return err
	case head.owner == held.Token && head.appliedIndex <= index:
		// This database owns the copy, and the copy is not ahead of it.
	case held.Role == "" && (head.owner == "" || (held.Token != "" && c.canReclaim(stored))):
		// There is no copy yet, or it has another owner only because a dump was loaded.
	default:
		if err := c.contend(ctx, held, head, index); err != nil {
			return err
		}
	}
	if !changed && c.isCurrent(head, held) {
		return c.beginHeartbeats(ctx, head, stored)
	}
	if err := c.update(ctx, head, held); err != nil {
		return err
	}
	return c.publishEpoch(ctx, c.embedded.cachedClaim(), stored)
}

// isCurrent reports whether this process was the last to write the copy's rows, and is still its holder.
func (c *RecoveryCopy) isCurrent(head recoveryCopyHeader, held claim) bool {
	return held.Role == "" && head.owner == held.Token && head.version == c.version
}

// update writes the changed rows to the copy, which the claim held must be entitled to write. After a takeover, it
// turns the claim into an ordinary holder's claim.
func (c *RecoveryCopy) update(ctx context.Context, head recoveryCopyHeader, held claim) error {
	store, err := c.embedded.Identity(ctx, c.write)
	if err != nil {
		return err
	}
	if err := c.recordSite(ctx); err != nil {
		return err
	}
	if _, err := c.writeChanges(ctx, head, store, held.Token); err != nil {
		return err
	}
	c.wantedAt = time.Time{}
	if held.Role != "" {
		c.embedded.log.Info("this server now holds the recovery copy")
	} else if held.After == nil && held.Restores == "" { // already an ordinary holder
		return nil
	}
	current := c.embedded.cachedClaim()
	return c.swapClaim(ctx, current, claim{Token: held.Token, Epoch: current.Epoch, From: current.From}) // a takeover right can be used only once
}

// readHeader reads the copy's header on the primary, and records when it last changed.
func (c *RecoveryCopy) readHeader(ctx context.Context) (h recoveryCopyHeader, _ error) {
	if time.Since(c.headerReadAt) > copyHeartbeatTimeout {
		// Heartbeats may have been missed since the last read, so restart the timeout.
		c.lastHeader, c.headerChangedAt = recoveryCopyHeader{}, time.Now()
	}
	c.headerReadAt = time.Now()
	s, err := c.external.querier(liveOnly)
	if err != nil {
		return h, err
	}
	if !s.layout.hasPharosTable(copyTable) || !s.layout.hasPharosTable(copyRowsTable) {
		if err := s.layout.pharosTables.refresh(ctx, s.run); err != nil || !s.layout.hasPharosTable(copyTable) {
			return h, err
		}
	}
	if h, err = s.readCopyHeader(OnPrimary(ctx), ""); err == nil && h != c.lastHeader {
		// The first header that is read proves nothing, and neither does the header of a clean stop.
		c.writerAlive = c.lastHeader.owner != "" && h.heartbeat != ""
		c.lastHeader, c.headerChangedAt = h, time.Now()
	}
	s.layout.pharosTables.forgetIfDropped(err, copyTable, copyRowsTable)
	return h, err
}

func (q querier) readCopyHeader(ctx context.Context, suffix string) (h recoveryCopyHeader, err error) {
	_, err = q.queryRow(ctx, "SELECT store, owner, log_index, version, beat FROM pharos_copy WHERE id = 1"+suffix, nil,
		&h.databaseID, &h.owner, &h.appliedIndex, &h.version, &h.heartbeat)
	return h, err
}

// isWriterDead reports whether the copy's writer has stopped or its heartbeat has timed out.
func (c *RecoveryCopy) isWriterDead() bool {
	return c.lastHeader.heartbeat == "" || time.Since(c.headerChangedAt) >= copyHeartbeatTimeout
}

func (c *RecoveryCopy) writeHeartbeat(ctx context.Context, beat string) error {
	return c.transact(ctx, func(tx *txn) error {
		_, err := tx.exec("UPDATE pharos_copy SET beat = ? WHERE id = 1 AND version = ?", beat, c.version)
		return err
	})
}

// ShowAlive sends a heartbeat if the embedded database owns the copy. Cluster members call it while
// they have no leader, so that no other server treats the copy as abandoned. It may be called
// concurrently with the other methods.
func (c *RecoveryCopy) ShowAlive(ctx context.Context) error {
	held, err := c.embedded.readClaim(ctx)
	if primary := c.external.external.primary.Load(); err != nil || held.Token == "" || primary == nil || !primary.layout.hasPharosTable(copyTable) {
		return err
	}
	if held.Provisional { // an unfinished bootstrap must not block the next candidate
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, copyHeartbeatTimeout)
	defer cancel()
	return c.transact(ctx, func(tx *txn) error {
		_, err := tx.exec("UPDATE pharos_copy SET beat = ? WHERE id = 1 AND owner = ?", leaderlessBeat+rand.Text(), held.Token)
		return err
	})
}

// Release clears the heartbeat, so that a successor need not wait for it to time out.
func (c *RecoveryCopy) Release(ctx context.Context) error {
	if c.version == "" {
		return nil
	}
	return c.writeHeartbeat(ctx, "")
}

// transact runs fn in a transaction on the external database. It bypasses the observers and the
// local copy, which do not use the copy's tables.
func (c *RecoveryCopy) transact(ctx context.Context, fn func(*txn) error) error {
	e := c.external.external
	primary := e.primary.Load()
	if primary == nil {
		return e.unavailableError()
	}
	if err := c.ensureTables(ctx); err != nil {
		return err
	}
	err := e.transactOwn(ctx, primary, fn)
	primary.layout.pharosTables.forgetIfDropped(err, copyTable, copyRowsTable)
	return err
}

// ensureTables creates the copy's tables.
func (c *RecoveryCopy) ensureTables(ctx context.Context) error {
	e := c.external.external
	primary := e.primary.Load()
	if primary == nil {
		return e.unavailableError()
	}
	for _, table := range []string{copyRowsTable, copyTable} {
		if err := e.ensurePharosTable(ctx, primary, table); err != nil {
			return err
		}
	}
	return nil
}

// transactIfUnchanged runs fn in a transaction that locks the header. It returns errCopyModified if
// the header no longer equals head.
func (c *RecoveryCopy) transactIfUnchanged(ctx context.Context, head recoveryCopyHeader, fn func(*txn) error) error {
	return c.transact(ctx, func(tx *txn) error {
		current, err := tx.querier().readCopyHeader(ctx, " FOR UPDATE")
		if err != nil || current != head {
			return firstErr(err, errCopyModified)
		}
		return fn(tx)
	})
}
