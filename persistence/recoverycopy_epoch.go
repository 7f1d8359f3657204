package persistence

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"sync/atomic"
	"time"
)

// A cluster that is rebuilt from the recovery copy may have a predecessor that still runs behind a
// partition. Each rebuild therefore raises an epoch in the external database, and each write of a
// cluster node checks that epoch in its transaction.

// epochMark is the name of the mark that stores the epoch.
const epochMark = "epoch"

// ErrReplaced means that the cluster was rebuilt without this node, which can no longer write to the
// external database.
var ErrReplaced = fmt.Errorf("%w: %w", ErrUnavailable, publicError("the cluster was rebuilt without this node, which is about to rejoin; nothing was written"))

// epoch identifies one cluster in a line of successors. Clusters of different lines can share a
// database, and never fence each other.
type epoch struct {
	Line   string `json:"line"`
	Number uint64 `json:"number"`
	Holder string `json:"holder"` // random; "" after a survivor has retired its cluster

	Generation uint64 `json:"generation,omitempty"` // the highest generation of a database host that had this cluster's data
}

func firstEpoch() epoch { return epoch{Line: rand.Text(), Number: 1, Holder: rand.Text()} }

// epochRecord is the value of epochMark. The zero value means that there is no such mark.
type epochRecord struct {
	epoch

	Name    string `json:"name"`    // digest of the cluster's member source
	Owner   string `json:"owner"`   // the cluster's claim token
	Written int64  `json:"written"` // the database's time, in Unix seconds

	raw            string
	rawGeneration  string // read in the same statement, because the next one may go to another host
	readAt         int64  // the database's time, in Unix seconds
	hostGeneration uint64 // of the host that returned the record
}

// epochGuard holds the epoch of this node's cluster.
type epochGuard struct {
	own       atomic.Pointer[epoch]
	confirmed atomic.Int64 // the database's time when it last had that epoch, in Unix seconds
}

func (g *epochGuard) current() epoch {
	if e := g.own.Load(); e != nil {
		return *e
	}
	return epoch{}
}

// read returns the stored epoch.
func (g *epochGuard) read(ctx context.Context, q querier) (r epochRecord, _ error) {
	if !q.layout.hasPharosTable(marksTable) {
		return r, nil
	}
	found, err := q.queryRow(ctx, "SELECT value, "+q.layout.unixTime+", COALESCE(("+selectGeneration+"), '{}') FROM pharos_marks WHERE name = '"+epochMark+"'",
		nil, &r.raw, &r.readAt, &r.rawGeneration)
	q.layout.pharosTables.forgetIfDropped(err, marksTable)
	if !found {
		return r, err
	}
	if err := json.Unmarshal([]byte(r.raw), &r); err != nil {
		return r, fmt.Errorf("%w: %w: %w", ErrUnavailable, publicError(`the row "epoch" in the table pharos_marks is invalid`), err)
	}
	r.hostGeneration = parseGeneration([]byte(r.rawGeneration)).Number
	return r, nil
}

// isRestored reports whether r came from a dump: the database had this cluster's epoch after r was
// written. The margin exceeds the duration of the transaction that wrote r.
func (g *epochGuard) isRestored(r epochRecord) bool {
	return r.Holder != g.current().Holder && r.Written+int64(copyHeartbeatTimeout/time.Second) < g.confirmed.Load()
}

// isRival reports whether r belongs to another cluster of this line.
func (g *epochGuard) isRival(r epochRecord) bool {
	own := g.current()
	return own.Line != "" && r.Line == own.Line && r.Holder != own.Holder
}

// verify returns ErrReplaced if r belongs to another cluster of this line that takes precedence over this node's
// cluster.
func (g *epochGuard) verify(r epochRecord) error {
	own := g.current()
	if !g.isRival(r) {
		return nil
	}
	// This cluster was rebuilt from the outdated copy on a former primary, and r is on the promoted host.
	if r.Generation > own.Generation {
		return ErrReplaced
	}
	// r belongs to a successor, unless a dump has merely brought it back.
	if r.Number >= own.Number && !g.isRestored(r) {
		return ErrReplaced
	}
	return nil
}

// check reads and verifies the stored epoch, if this node's cluster has one. It takes no lock, so a
// transaction that began before a rebuild can still commit, as if it had been quicker.
func (g *epochGuard) check(ctx context.Context, q querier) error {
	if g.current() == (epoch{}) {
		return nil
	}
	r, err := g.read(ctx, q)
	if r.Holder == g.current().Holder {
		// Record the first confirmation. It is backdated, because the transaction's snapshot may be up to
		// writeTimeout old.
		g.confirmed.CompareAndSwap(0, r.readAt-int64(writeTimeout/time.Second))
	}
	return firstErr(err, g.verify(r))
}

// swapEpoch replaces the record old with next. It returns errCopyModified if old is outdated.
func (t *txn) swapEpoch(old, next epochRecord) error {
	var raw string
	found, err := t.queryRow("SELECT value FROM pharos_marks WHERE name = ? FOR UPDATE", []any{epochMark}, &raw)
	if err != nil || raw != old.raw {
		return firstErr(err, errCopyModified)
	}
	if _, err := t.queryRow("SELECT "+t.layout.unixTime, nil, &next.Written); err != nil {
		return err
	}
	value, err := json.Marshal(next)
	if err != nil {
		return err
	}
	query := "UPDATE pharos_marks SET value = ? WHERE name = ?"
	if !found {
		query = "INSERT INTO pharos_marks (value, name) VALUES (?,?)"
	}
	_, err = t.exec(query, string(value), epochMark)
	return err
}

// readEpoch returns the stored epoch, with ErrReplaced if it fences this node. A standalone server
// ignores epochs.
func (c *RecoveryCopy) readEpoch(ctx context.Context) (r epochRecord, _ error) {
	if c.cluster == "" {
		return r, nil
	}
	q, err := c.external.querier(liveOnly)
	if err == nil && !q.layout.hasPharosTable(marksTable) {
		err = q.layout.pharosTables.refresh(ctx, q.run)
	}
	if err != nil {
		return r, err
	}
	g := &c.external.external.epoch
	if r, err = g.read(OnPrimary(ctx), q); r.Holder != "" && r.Holder == g.current().Holder {
		g.confirmed.Store(r.readAt)
	}
	return r, firstErr(err, g.verify(r))
}

// ensureEpochTable creates the table of the epoch, and reports whether it exists. A database user
// who may not create it can still write the copy, if that has its tables.
func (c *RecoveryCopy) ensureEpochTable(ctx context.Context) (bool, error) {
	e := c.external.external
	primary := e.primary.Load()
	if primary == nil {
		return false, e.unavailableError()
	}
	err := e.ensurePharosTable(ctx, primary, marksTable)
	if errors.Is(err, ErrUnsupported) {
		return false, nil
	}
	return err == nil, err
}

// canReclaim reports whether the copy has another owner only because a dump was loaded. stored must come
// from a successful readEpoch, so a rival in it is one that does not fence this cluster.
func (c *RecoveryCopy) canReclaim(stored epochRecord) bool {
	g := &c.external.external.epoch
	return c.cluster != "" && (g.isRival(stored) || (g.isRestored(stored) && c.isWriterDead()))
}

// publishEpoch stores the epoch of the cluster that owns the copy. That is needed after an upgrade,
// a restore, a database failover, or a change of the member list.
func (c *RecoveryCopy) publishEpoch(ctx context.Context, held claim, stored epochRecord) error {
	isCurrent := stored.epoch == held.Epoch && stored.Owner == held.Token && stored.Name == c.cluster
	if c.cluster == "" || (isCurrent && stored.Generation >= stored.hostGeneration) {
		return nil
	}
	if exists, err := c.ensureEpochTable(ctx); !exists {
		return err
	}
	next := held.Epoch
	if next == (epoch{}) {
		next = firstEpoch()
	} else if c.external.external.epoch.isRival(stored) {
		next.Number = max(next.Number, stored.Number+1)
	}
	next.Generation = max(next.Generation, stored.hostGeneration)
	if next != held.Epoch {
		if err := c.swapClaim(ctx, held, claim{Token: held.Token, Epoch: next, From: held.From}); err != nil {
			return err
		}
	}
	return c.transact(ctx, func(tx *txn) error {
		if head, err := tx.querier().readCopyHeader(ctx, " FOR UPDATE"); err != nil || head.owner != held.Token {
			return firstErr(err, errCopyModified)
		}
		return tx.swapEpoch(stored, epochRecord{epoch: next, Name: c.cluster, Owner: held.Token})
	})
}
