package recoverycopy

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/internal/dbhost"
)

const (
	// The writer of the recovery copy sends a heartbeat every heartbeatInterval. It is
	// considered dead after heartbeatTimeout, which is longer than an election or a reconnect.
	heartbeatInterval = time.Second
	heartbeatTimeout  = 5 * time.Second

	syncTimeout = time.Minute // limits one sync, which may copy a large database in full
)

// ErrForeign is returned if the recovery copy belongs to another embedded database, or is newer
// than this one.
var ErrForeign = errors.New("the copy in the external database belongs to another server or is newer than this server's data")

// errCopyModified means that another writer changed the recovery copy or may still be active. The
// next sync checks again.
var errCopyModified = errors.New("the copy in the external database was modified concurrently")

// isReleased reports whether the holder has stopped cleanly. A retired cluster leaves index 0, and is
// about to return.
func isReleased(h persistence.CopyHeader) bool { return h.Heartbeat == "" && h.AppliedIndex > 0 }

type digest = [sha256.Size]byte

// Copy writes or follows the recovery copy for one embedded database. It is not safe for concurrent use.
type Copy struct {
	embedded *embeddedDB
	tables   persistence.CopyTables
	guard    *epochGuard                                                       // has no epoch on a standalone server
	write    func(context.Context, persistence.Op) (persistence.Result, error) // applies an op to the embedded database
	changed  atomic.Bool
	cluster  string // see epochRecord.Name; "" on a standalone server
	site     site   // see SetMembers
	requests requestCounts

	aside        func() (string, error) // see New; may be nil
	asideVersion string                 // the last version of the copy that succeed tried to save

	lastSync        time.Time // when the last sync started
	idle            bool      // the last sync found neither embedded data nor a recovery copy
	insertAfter     time.Time // see checkMissingRows
	wantedAt        time.Time // when this follower noticed a waiting write
	unrelated       string    // an owner or a version of the copy that the embedded database does not track
	headerReadAt    time.Time
	lastHeader      persistence.CopyHeader
	headerChangedAt time.Time         // when the header last changed
	writerAlive     bool              // the header's last change came from a running writer
	version         string            // the copy's version when rowIDs was computed
	rowIDs          map[digest]string // row IDs in the copy, by digest of the plaintext row
	staleRowIDs     []string          // IDs of rows that are unreadable, duplicated or due for re-encryption
	steady          *steadyState      // nil unless the last sync only sent a heartbeat
}

// New returns a Copy that replicates the embedded database db to the external one. write applies
// an op to the embedded database. Call New before the first write.
//
// If aside is not nil, Keep can take over a released copy for a server that has only just become
// independent. Keep first saves the copy as [Copy.TakeOver] does.
func New(db *persistence.DB, external *persistence.External, write func(context.Context, persistence.Op) (persistence.Result, error), aside func() (string, error)) *Copy {
	embedded := embeddedOf(db)
	embedded.rows.SetStanding(embedded)
	c := &Copy{embedded: embedded, tables: persistence.CopyTablesOf(external), guard: &epochGuard{}, write: write, aside: aside}
	reload := func() {
		_ = embedded.cacheClaim(context.Background()) // each sync retries
		c.changed.Store(true)
	}
	reload()
	embedded.Observe(func(op persistence.Op, _ persistence.Result) {
		if put, ok := op.(persistence.PutDocument); ok && put.Kind == persistence.KindStore {
			reload()
		}
		c.changed.Store(true)
	})
	embedded.ObserveRestore(reload)
	return c
}

// Due reports whether a sync is due: Keep has a change to replicate, a heartbeat to send, or another
// server's copy to check.
func (c *Copy) Due() bool {
	held := c.embedded.cachedClaim()
	age := time.Since(c.lastSync)
	switch {
	case held.Role == roleFollower:
		return held.Wanted || age >= heartbeatInterval
	case c.idle:
		return c.changed.Load() || (held.Role == roleEmpty && age >= 2*heartbeatInterval)
	default:
		return c.changed.Load() || age >= heartbeatInterval
	}
}

// Keep writes the recovery copy, or applies the changes of its holder. Only a leader or a standalone
// server may call it. It returns ErrUnsupported if the database user cannot create tables, and
// ErrForeign if this database has data of its own that it may not write to the copy. An outage or
// a concurrent writer only delays the sync, and Keep then returns nil.
func (c *Copy) Keep(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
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
	if c.tables.IsOutage(err) || dbhost.ClassOf(err) == dbhost.ReadOnly { // Health reports both
		c.lastHeader, c.headerChangedAt = persistence.CopyHeader{}, time.Now() // restart the timeout, as no writer can send heartbeats now
		c.insertAfter = time.Now().Add(heartbeatTimeout)
		return nil
	}
	if errors.Is(err, errCopyModified) || dbhost.ClassOf(err) == dbhost.NoTable {
		return nil
	}
	return err
}

// checkMissingRows returns errCopyModified for a while after the header or the epoch has vanished.
// Whoever deleted that row may be about to insert it, and would fail on a duplicate.
func (c *Copy) checkMissingRows(head persistence.CopyHeader, stored epochRecord) error {
	switch {
	case c.cluster == "": // a standalone server does not wait
	case head.Owner != "" && stored.mark.Value != "": // both rows exist; the wait counts from when they were last seen
		c.insertAfter = time.Now().Add(heartbeatTimeout)
	case time.Now().Before(c.insertAfter):
		return errCopyModified
	}
	return nil
}

// sync checks the embedded database's right to the copy, and then writes the changed rows, or only
// a heartbeat if the copy is current. changed is true if the embedded database may have changed.
func (c *Copy) sync(ctx context.Context, changed bool) error {
	if c.tables.IsKnownLoading() {
		return persistence.ErrDumpLoading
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
	index, err := persistence.NewLog(c.embedded.DB).Applied() //nolint:contextcheck // reads one row of a local file
	switch {
	case err != nil:
		return err
	case head.Owner == held.Token && head.AppliedIndex <= index:
		// This database owns the copy, and the copy is not ahead of it.
	case held.Role == "" && (head.Owner == "" || (held.Token != "" && c.canReclaim(stored))):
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
func (c *Copy) isCurrent(head persistence.CopyHeader, held claim) bool {
	return held.Role == "" && head.Owner == held.Token && head.Version == c.version
}

// update writes the changed rows to the copy, which the claim held must be entitled to write. After a takeover, it
// turns the claim into an ordinary holder's claim.
func (c *Copy) update(ctx context.Context, head persistence.CopyHeader, held claim) error {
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
		c.embedded.rows.Log.Info("this server now holds the recovery copy")
	} else if held.After == nil && held.Restores == "" { // already an ordinary holder
		return nil
	}
	current := c.embedded.cachedClaim()
	return c.swapClaim(ctx, current, claim{Token: held.Token, Epoch: current.Epoch, From: current.From}) // a takeover right can be used only once
}

// readHeader reads the copy's header on the primary, and records when it last changed.
func (c *Copy) readHeader(ctx context.Context) (persistence.CopyHeader, error) {
	if time.Since(c.headerReadAt) > heartbeatTimeout {
		// Heartbeats may have been missed since the last read, so restart the timeout.
		c.lastHeader, c.headerChangedAt = persistence.CopyHeader{}, time.Now()
	}
	c.headerReadAt = time.Now()
	h, isRead, err := c.tables.ReadHeader(ctx)
	if isRead && h != c.lastHeader {
		// The first header that is read proves nothing, and neither does the header of a clean stop.
		c.writerAlive = c.lastHeader.Owner != "" && h.Heartbeat != ""
		c.lastHeader, c.headerChangedAt = h, time.Now()
	}
	return h, err
}

// isWriterDead reports whether the copy's writer has stopped or its heartbeat has timed out.
func (c *Copy) isWriterDead() bool {
	return c.lastHeader.Heartbeat == "" || time.Since(c.headerChangedAt) >= heartbeatTimeout
}

func (c *Copy) writeHeartbeat(ctx context.Context, beat string) error {
	return c.tables.Transact(ctx, func(tx persistence.CopyTx) error { return tx.BeatIfVersion(beat, c.version) })
}

// ShowAlive sends a heartbeat if the embedded database owns the copy. Cluster members call it while
// they have no leader, so that no other server treats the copy as abandoned. It may be called
// concurrently with the other methods.
func (c *Copy) ShowAlive(ctx context.Context) error {
	held, err := c.embedded.readClaim(ctx)
	if err != nil || held.Token == "" || !c.tables.Exist() {
		return err
	}
	if held.Provisional { // an unfinished bootstrap must not block the next candidate
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, heartbeatTimeout)
	defer cancel()
	return c.tables.Transact(ctx, func(tx persistence.CopyTx) error { return tx.BeatIfOwner(leaderlessBeat+rand.Text(), held.Token) })
}

// Release clears the heartbeat, so that a successor need not wait for it to time out.
func (c *Copy) Release(ctx context.Context) error {
	if c.version == "" {
		return nil
	}
	return c.writeHeartbeat(ctx, "")
}

// transactIfUnchanged runs fn in a transaction that locks the header. It returns errCopyModified if
// the header no longer equals head.
func (c *Copy) transactIfUnchanged(ctx context.Context, head persistence.CopyHeader, fn func(persistence.CopyTx) error) error {
	return c.tables.Transact(ctx, func(tx persistence.CopyTx) error {
		current, err := tx.LockHeader(ctx)
		if err != nil || current != head {
			return cmp.Or(err, errCopyModified)
		}
		return fn(tx)
	})
}
