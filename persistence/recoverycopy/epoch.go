package recoverycopy

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/internal/dbhost"
)

// A cluster that is rebuilt from the recovery copy may have a predecessor that still runs behind a
// partition. Each rebuild therefore raises an epoch in the external database, and each write of a
// cluster node checks that epoch in its transaction.

// ErrReplaced means that the cluster was rebuilt without this node, which can no longer write to the
// external database.
var ErrReplaced = fmt.Errorf("%w: %w", persistence.ErrUnavailable, dbhost.PublicError("the cluster was rebuilt without this node, which is about to rejoin; nothing was written"))

// epoch identifies one cluster in a line of successors. Clusters of different lines can share a
// database, and never fence each other.
type epoch struct {
	Line   string `json:"line"`
	Number uint64 `json:"number"`
	Holder string `json:"holder"` // random; "" after a survivor has retired its cluster

	Generation uint64 `json:"generation,omitempty"` // the highest generation of a database host that had this cluster's data
}

func firstEpoch() epoch { return epoch{Line: rand.Text(), Number: 1, Holder: rand.Text()} }

// epochRecord is the value of a [persistence.EpochMark]. The zero value means that there is no such mark.
type epochRecord struct {
	epoch

	Name    string `json:"name"`    // digest of the cluster's member source
	Owner   string `json:"owner"`   // the cluster's claim token
	Written int64  `json:"written"` // the database's time, in Unix seconds

	mark persistence.EpochMark // the stored form
}

// epochGuard holds the epoch of this node's cluster. It implements [persistence.EpochGuard].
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

// HasEpoch implements [persistence.EpochGuard].
func (g *epochGuard) HasEpoch() bool { return g.current() != epoch{} }

func parseEpoch(m persistence.EpochMark) (r epochRecord, _ error) {
	r.mark = m
	if !m.Exists {
		return r, nil
	}
	if err := json.Unmarshal([]byte(m.Value), &r); err != nil {
		return r, fmt.Errorf("%w: %w: %w", persistence.ErrUnavailable, dbhost.PublicError(`the row "epoch" in the table pharos_marks is invalid`), err)
	}
	return r, nil
}

// isRestored reports whether r came from a dump: the database had this cluster's epoch after r was
// written. The margin exceeds the duration of the transaction that wrote r.
func (g *epochGuard) isRestored(r epochRecord) bool {
	return r.Holder != g.current().Holder && r.Written+int64(heartbeatTimeout/time.Second) < g.confirmed.Load()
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

// Check implements [persistence.EpochGuard].
func (g *epochGuard) Check(stored persistence.EpochMark) error {
	r, err := parseEpoch(stored)
	if r.Holder == g.current().Holder {
		// Record the first confirmation. It is backdated, because the transaction's snapshot may be up to
		// dbhost.WriteTimeout old.
		g.confirmed.CompareAndSwap(0, r.mark.ReadAt-int64(dbhost.WriteTimeout/time.Second))
	}
	return cmp.Or(err, g.verify(r))
}

// swapEpoch replaces the record old with next. It returns errCopyModified if old is outdated.
func swapEpoch(tx persistence.CopyTx, old, next epochRecord) error {
	swapped, err := tx.SwapEpoch(old.mark, func(now int64) ([]byte, error) {
		next.Written = now
		return json.Marshal(next)
	})
	if !swapped {
		return cmp.Or(err, errCopyModified)
	}
	return nil
}

// readEpoch returns the stored epoch, with ErrReplaced if it fences this node. A standalone server
// ignores epochs.
func (c *Copy) readEpoch(ctx context.Context) (r epochRecord, _ error) {
	if c.cluster == "" {
		return r, nil
	}
	mark, err := c.tables.ReadEpoch(ctx)
	if err != nil {
		return r, err
	}
	g := c.guard
	if r, err = parseEpoch(mark); r.Holder != "" && r.Holder == g.current().Holder {
		g.confirmed.Store(r.mark.ReadAt)
	}
	return r, cmp.Or(err, g.verify(r))
}

// canReclaim reports whether the copy has another owner only because a dump was loaded. stored must come
// from a successful readEpoch, so a rival in it is one that does not fence this cluster.
func (c *Copy) canReclaim(stored epochRecord) bool {
	g := c.guard
	return c.cluster != "" && (g.isRival(stored) || (g.isRestored(stored) && c.isWriterDead()))
}

// publishEpoch stores the epoch of the cluster that owns the copy. That is needed after an upgrade,
// a restore, a database failover, or a change of the member list.
func (c *Copy) publishEpoch(ctx context.Context, held claim, stored epochRecord) error {
	isCurrent := stored.epoch == held.Epoch && stored.Owner == held.Token && stored.Name == c.cluster
	if c.cluster == "" || (isCurrent && stored.Generation >= stored.mark.HostGeneration) {
		return nil
	}
	if exists, err := c.tables.EnsureEpochTable(ctx); !exists {
		return err
	}
	next := held.Epoch
	if next == (epoch{}) {
		next = firstEpoch()
	} else if c.guard.isRival(stored) {
		next.Number = max(next.Number, stored.Number+1)
	}
	next.Generation = max(next.Generation, stored.mark.HostGeneration)
	if next != held.Epoch {
		if err := c.swapClaim(ctx, held, claim{Token: held.Token, Epoch: next, From: held.From}); err != nil {
			return err
		}
	}
	return c.tables.Transact(ctx, func(tx persistence.CopyTx) error {
		if head, err := tx.LockHeader(ctx); err != nil || head.Owner != held.Token {
			return cmp.Or(err, errCopyModified)
		}
		return swapEpoch(tx, stored, epochRecord{epoch: next, Name: c.cluster, Owner: held.Token})
	})
}
