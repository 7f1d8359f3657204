package persistence

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/pharos-registry/pharos/persistence/internal/dbhost"
)

const (
	claimName = "copy" // key of the store document that holds the claim
	anyStore  = "*"

	// fencingTokenMargin is added to the fencing token after a recovery. It skips the tokens that
	// were issued after the last sync, even if clocks differ.
	fencingTokenMargin = time.Hour
)

// claim is an embedded database's right to write the recovery copy. The database identity cannot
// serve this purpose: a database restored from the copy or a backup has the same identity, and the
// original may come back.
type claim struct {
	Token string `json:"token"`
	Epoch epoch  `json:"epoch,omitzero"` // only a cluster has one

	// Provisional marks data that was loaded from the copy and belongs to no cluster yet.
	Provisional bool `json:"provisional,omitempty"`

	// These fields identify the copies that the holder may take over once their writer is dead.
	After    map[string]uint64 `json:"after,omitempty"`    // highest log index, by the previous owner's token
	Restores string            `json:"restores,omitempty"` // identity whose copy may be replaced at any index
	Beat     string            `json:"beat,omitempty"`     // heartbeat that is known to be the previous owner's last
}

func (c claim) canTakeOver(h copyHeader) bool {
	index, ok := c.After[h.owner]
	return ok && h.appliedIndex <= index || c.Restores == h.databaseID || c.Restores == anyStore
}

func (d *DB) readClaim(ctx context.Context) (c claim, _ error) {
	doc, err := d.storeDocument(ctx, claimName)
	if err != nil || doc.Body == "" {
		return c, err
	}
	err = json.Unmarshal([]byte(doc.Body), &c)
	return c, err
}

func (d *DB) putClaim(ctx context.Context, write func(context.Context, Op) (Result, error), c claim) error {
	doc, err := d.storeDocument(ctx, claimName)
	if err != nil {
		return err
	}
	body, err := json.Marshal(c)
	if err != nil {
		return err
	}
	doc.Body = string(body)
	return putStoreDocument(ctx, write, doc)
}

// ensureClaim returns the embedded database's claim. If there is no claim, it returns
// ErrForeignCopy if a copy exists, and otherwise creates a claim. It sets c.idle instead if the
// database is blank, except for a cluster that can have a copy: its heartbeat decides on recovery.
func (c *Copy) ensureClaim(ctx context.Context, head copyHeader) (claim, error) {
	held, err := c.embedded.readClaim(ctx)
	if err != nil || held.Token != "" {
		return held, err
	}
	if head.owner != "" {
		return held, ErrForeignCopy
	}
	if c.idle, err = c.embedded.Blank(ctx); c.idle && c.cluster != "" {
		c.idle = errors.Is(c.ensureTables(ctx), ErrUnsupported)
	}
	if err != nil || c.idle {
		return held, err
	}
	held.Token = rand.Text()
	return held, c.embedded.putClaim(ctx, c.write, held)
}

// checkTakeover returns nil if held allows replacing the copy now, errCopyModified while it is
// unknown whether the copy's writer is alive, and ErrForeignCopy otherwise. If the writer turns out
// to be alive, the takeover right is revoked, so that a server restored as a test cannot take over
// when that writer next restarts.
func (c *Copy) checkTakeover(ctx context.Context, held claim, head copyHeader) error {
	switch {
	case !held.canTakeOver(head):
		return ErrForeignCopy
	case head.heartbeat == held.Beat, c.isWriterDead():
		return nil
	case c.writerAlive:
		return firstErr(c.embedded.putClaim(ctx, c.write, claim{Token: held.Token}), ErrForeignCopy)
	default:
		return errCopyModified
	}
}

// RenewClaim preserves the database's right to the recovery copy before [Log.Forget] resets its
// applied index. It discards provisional data. The database must not be attached to a Raft log.
func (d *DB) RenewClaim(ctx context.Context) error {
	held, err := d.readClaim(ctx)
	if held.Provisional {
		return d.replaceWithCopy(ctx, nil, claim{})
	}
	if err != nil || held.Token == "" {
		return err
	}
	index, err := NewLog(d).Applied() //nolint:contextcheck // reads one row of a local file
	if err != nil || index == 0 {
		return err
	}
	if held.After == nil {
		held.After = map[string]uint64{}
	}
	held.After[held.Token], held.Token = index, rand.Text()
	return d.putClaim(ctx, d.Apply, held)
}

// ClaimCopy allows a restored backup image to replace the recovery copy of the same database, even
// if that copy is newer.
func (img Image) ClaimCopy(ctx context.Context) error {
	id, err := img.DB.storeDocument(ctx, identityName)
	if err != nil {
		return err
	}
	if id.Body == "" { // earlier versions assigned no identity
		id.Body = anyStore
	}
	return img.DB.putClaim(ctx, img.DB.Apply, claim{Token: rand.Text(), Restores: id.Body})
}

// Begin restores a blank embedded database from the recovery copy, and reports whether it did. It
// first waits to see whether the copy's writer is alive, and does nothing if so. The database must
// not be attached to a Raft log.
func (c *Copy) Begin(ctx context.Context) (bool, error) {
	if blank, err := c.embedded.Blank(ctx); err != nil || !blank {
		return false, err
	}
	head, err := c.readHeader(ctx)
	if err != nil || head.owner == "" {
		return false, err
	}
	if head, err = c.awaitWriterDeath(ctx, head); err == nil && head.owner != "" {
		err = c.restore(ctx, head)
		if err == nil {
			c.embedded.notifyRestored()
			return true, nil
		}
	}
	if errors.Is(err, errCopyModified) {
		err = nil
	}
	return false, err
}

// awaitWriterDeath waits until the writer stops or its heartbeat times out. It returns
// errCopyModified if the writer is still active.
func (c *Copy) awaitWriterDeath(ctx context.Context, first copyHeader) (head copyHeader, err error) {
	for head = first; !c.isWriterDead(); {
		if head != first {
			return head, errCopyModified
		}
		select {
		case <-ctx.Done():
			return head, ctx.Err()
		case <-time.After(copyHeartbeatInterval / 10):
		}
		if head, err = c.readHeader(ctx); err != nil {
			return head, err
		}
	}
	return head, nil
}

// readRows returns the decrypted rows of the copy.
func (c *Copy) readRows(ctx context.Context, head copyHeader) ([]string, error) {
	var stored map[string]string
	err := c.transactIfUnchanged(ctx, head, func(tx *txn) (err error) {
		stored, err = tx.querier().copyRows(ctx)
		return err
	})
	if err != nil || head.databaseID == "" {
		return nil, err
	}
	return c.decryptRows(stored)
}

// peekRows is like readRows, but neither locks nor verifies the header.
func (c *Copy) peekRows(ctx context.Context, head copyHeader) ([]string, error) {
	q, err := c.external.querier(liveOnly)
	if err != nil || head.databaseID == "" {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(OnPrimary(ctx), copySyncTimeout)
	defer cancel()
	stored, err := q.copyRows(ctx)
	if err == nil && len(stored) == 0 || dbhost.ClassOf(err) == dbhost.NoTable {
		return nil, errDumpLoading
	} else if err != nil {
		return nil, err
	}
	return c.decryptRows(stored)
}

func (c *Copy) decryptRows(stored map[string]string) ([]string, error) {
	rows := make([]string, 0, len(stored))
	for _, body := range stored {
		row, err := c.decryptRow(body)
		if err != nil {
			return nil, fmt.Errorf("%w; set the original key in pharos.config.encryption.key or pharos.config.encryption.old-keys", err)
		}
		rows = append(rows, row)
	}
	return rows, nil
}

// restore inserts the copy's rows and a claim on the copy into the embedded database, in one
// transaction.
func (c *Copy) restore(ctx context.Context, head copyHeader) error {
	rows, err := c.readRows(ctx, head)
	if err != nil {
		return err
	}
	return c.embedded.replaceWithCopy(ctx, rows, claim{Token: rand.Text(), After: map[string]uint64{head.owner: head.appliedIndex}, Beat: head.heartbeat})
}

// replaceWithCopy replaces the embedded-only data with the rows of a copy, and their claim with held.
func (d *DB) replaceWithCopy(ctx context.Context, rows []string, held claim) error {
	body, err := json.Marshal(held)
	if err != nil {
		return err
	}
	err = Image{d}.transact(func(tx *txn) error {
		if err := tx.clearEmbeddedOnlyTables(ctx); err != nil || len(rows) == 0 {
			return err
		}
		if err := errors.Join(tx.insertCopyRows(rows), advanceFencingToken(tx)); err != nil {
			return err
		}
		_, err := tx.exec("UPDATE pharos_documents SET body = ? WHERE kind = ? AND name = ? AND state = 'current'", string(body), kindStore, claimName)
		return err
	})
	if err != nil || len(rows) > 0 || held.Token == "" {
		return err
	}
	return d.putClaim(ctx, d.Apply, held)
}

func advanceFencingToken(tx *txn) error {
	if err := ensureLockTables(tx); err != nil {
		return err
	}
	token, err := issueFencingToken(tx, time.Now())
	if err == nil {
		_, err = tx.exec("UPDATE pharos_lock_fence SET token = ?", token+fencingTokenMargin.Microseconds())
	}
	return err
}
