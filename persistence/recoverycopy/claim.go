package recoverycopy

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/persistence"
)

const (
	claimName = "copy" // key of the store document that holds the claim
	anyStore  = "*"    // as claim.Restores, allows replacing the copy of any database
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

	Role      role        `json:"role,omitempty"` // empty for a holder, and for unrelated data
	From      lineage     `json:"from,omitempty"`
	Version   string      `json:"version,omitempty"` // the version of another server's copy that was last applied
	Wanted    bool        `json:"wanted,omitempty"`  // a write is waiting for this follower to get another role
	Inherited inheritance `json:"inherited,omitempty"`
	Detached  detachment  `json:"detached,omitzero"` // set only for a former follower

	revision int64      // of the document
	site     siteRecord // another document, which is set only in the cached claim
}

func (c claim) canTakeOver(h persistence.CopyHeader) bool {
	index, ok := c.After[h.Owner]
	return (ok && h.AppliedIndex <= index) || (c.Restores != "" && c.Restores == h.DatabaseID) || c.Restores == anyStore
}

// embeddedDB is an embedded database together with its claim. It implements [persistence.Standing].
type embeddedDB struct {
	*persistence.DB

	rows  persistence.EmbeddedRows
	claim atomic.Pointer[claim] // see cachedClaim
}

// embeddedOf returns the embeddedDB that a Copy of db uses, or else a new one.
func embeddedOf(db *persistence.DB) *embeddedDB {
	if d, ok := db.Standing().(*embeddedDB); ok {
		return d
	}
	return &embeddedDB{DB: db, rows: persistence.EmbeddedRowsOf(db)}
}

func (d *embeddedDB) readClaim(ctx context.Context) (c claim, _ error) {
	doc, err := d.StoreDocument(ctx, claimName)
	if err != nil || doc.Body == "" {
		return c, err
	}
	c.revision = doc.Revision
	err = json.Unmarshal([]byte(doc.Body), &c)
	return c, err
}

// cachedClaim returns the claim without I/O. It is the zero value unless the database has a Copy.
func (d *embeddedDB) cachedClaim() claim {
	if held := d.claim.Load(); held != nil {
		return *held
	}
	return claim{}
}

// cacheClaim updates cachedClaim from the database.
func (d *embeddedDB) cacheClaim(ctx context.Context) error {
	for {
		before := d.claim.Load()
		held, err := d.readClaim(ctx)
		if err == nil {
			held.site, _, err = d.readSite(ctx)
		}
		if err != nil || d.claim.CompareAndSwap(before, &held) {
			return err
		}
	}
}

func (d *embeddedDB) putClaim(ctx context.Context, write func(context.Context, persistence.Op) (persistence.Result, error), c claim) error {
	doc, err := d.StoreDocument(ctx, claimName)
	if err != nil {
		return err
	}
	body, err := json.Marshal(c)
	if err != nil {
		return err
	}
	doc.Body = string(body)
	return persistence.PutStoreDocument(ctx, write, doc)
}

// ensureClaim returns the embedded database's claim, and gives it a token if there is no copy. If the database is
// blank, it sets c.idle instead. A blank cluster still gets a token if the copy's tables can be created, because
// the copy's heartbeat decides when a cluster is rebuilt.
func (c *Copy) ensureClaim(ctx context.Context, head persistence.CopyHeader) (claim, error) {
	err := c.embedded.cacheClaim(ctx)
	held := c.embedded.cachedClaim()
	if err != nil || held.Token != "" || head.Owner != "" {
		return held, err
	}
	c.idle, err = c.embedded.Blank(ctx)
	if c.idle && c.cluster != "" {
		c.idle = errors.Is(c.tables.Ensure(ctx), persistence.ErrUnsupported)
	}
	if err != nil || c.idle {
		return held, err
	}
	err = c.swapClaim(ctx, held, claim{Token: rand.Text()})
	return c.embedded.cachedClaim(), err
}

// checkTakeover returns nil if held allows replacing the copy now, errCopyModified while it is
// unknown whether the copy's writer is alive, and ErrForeign otherwise. If the writer turns out
// to be alive, the takeover right is revoked, so that a server restored as a test cannot take over
// when that writer next restarts.
func (c *Copy) checkTakeover(ctx context.Context, held claim, head persistence.CopyHeader) error {
	switch {
	case !held.canTakeOver(head):
		return ErrForeign
	case head.Heartbeat == held.Beat, c.isWriterDead():
		return nil
	case c.writerAlive:
		next := held
		next.After, next.Restores, next.Beat = nil, "", "" // revoke the takeover right
		next.Epoch = epoch{}
		return cmp.Or(c.swapClaim(ctx, held, next), ErrForeign)
	default:
		return errCopyModified
	}
}

// RenewClaim preserves the database's right to the recovery copy before [persistence.Log.Forget] resets its
// applied index. It discards provisional data. The database must not be attached to a Raft log.
func RenewClaim(ctx context.Context, db *persistence.DB) error {
	d := embeddedOf(db)
	held, err := d.readClaim(ctx)
	if held.Provisional {
		return cmp.Or(d.replaceWithCopy(ctx, nil, claim{}), d.cacheClaim(ctx))
	}
	if err != nil || held.Token == "" {
		return err
	}
	index, err := persistence.NewLog(db).Applied() //nolint:contextcheck // reads one row of a local file
	if err != nil || index == 0 {
		return err
	}
	if held.After == nil {
		held.After = map[string]uint64{}
	}
	held.After[held.Token] = index // the new token may take over from the old one
	held.Token = rand.Text()
	return d.putClaim(ctx, d.Apply, held)
}

// ClusterIdentity stores a cluster's ID in an embedded database, for the Raft log.
type ClusterIdentity struct{ DB *persistence.DB }

// ClusterID returns the ID of the cluster whose Raft log the database belongs to, or "".
func (i ClusterIdentity) ClusterID(ctx context.Context) (string, error) {
	return persistence.NewLog(i.DB).ClusterID(ctx)
}

// BeginCluster assigns a new cluster ID to a database that is about to become the first snapshot of
// a cluster. Provisional data becomes permanent.
func (i ClusterIdentity) BeginCluster() error {
	ctx := context.Background() // writing a local file is not cancelable
	if err := persistence.NewLog(i.DB).RenewClusterID(ctx); err != nil {
		return err
	}
	d := embeddedOf(i.DB)
	held, err := d.readClaim(ctx)
	if err != nil || !held.Provisional {
		return err
	}
	held.Provisional = false
	return d.putClaim(ctx, d.Apply, held)
}

// ClaimForImage allows a restored backup image to replace the recovery copy of the same database, even
// if that copy is newer.
func ClaimForImage(ctx context.Context, img persistence.Image) error {
	id, err := img.DB.StoreDocument(ctx, persistence.IdentityKey)
	if err != nil {
		return err
	}
	if id.Body == "" { // earlier versions assigned no identity
		id.Body = anyStore
	}
	return embeddedOf(img.DB).putClaim(ctx, img.DB.Apply, claim{Token: rand.Text(), Restores: id.Body})
}

// Begin loads the recovery copy into a blank embedded database, and reports whether the database
// succeeds the copy's holder. It becomes a follower instead if the holder is alive, or is a cluster,
// which may only be restarting. The database must not be attached to a Raft log.
func (c *Copy) Begin(ctx context.Context) (bool, error) {
	if blank, err := c.embedded.Blank(ctx); err != nil || !blank {
		return false, err
	}
	head, err := c.readHeader(ctx)
	if err == nil {
		head, err = c.awaitWriterDeath(ctx, head)
	}
	alive := errors.Is(err, errCopyModified)
	switch {
	case err != nil && !alive:
		return false, err
	case head.Owner == "":
		return false, c.embedded.putClaim(ctx, c.embedded.Apply, claim{Role: roleEmpty})
	}
	content, err := c.readContent(ctx, head)
	if alive && errors.Is(err, errCopySealed) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	held := content.followerClaim()
	if !alive && content.claim.Epoch == (epoch{}) { // the holder was a standalone server, and is gone
		held = claim{Token: held.Token, From: held.From, After: map[string]uint64{head.Owner: head.AppliedIndex}, Beat: head.Heartbeat}
	}
	if err := c.embedded.replaceWithCopy(ctx, content.rows, held); err != nil {
		return false, err
	}
	c.embedded.rows.NotifyReplaced()
	return held.Role == "", nil
}

// awaitWriterDeath waits until the writer stops or its heartbeat times out. It returns
// errCopyModified if the writer is still active.
func (c *Copy) awaitWriterDeath(ctx context.Context, first persistence.CopyHeader) (head persistence.CopyHeader, err error) {
	for head = first; !c.isWriterDead(); {
		if head != first {
			return head, errCopyModified
		}
		select {
		case <-ctx.Done():
			return head, ctx.Err()
		case <-time.After(heartbeatInterval / 10):
		}
		if head, err = c.readHeader(ctx); err != nil {
			return head, err
		}
	}
	return head, nil
}

// peekRows returns the decrypted rows of the copy, which may be newer than head. The rows of a clone
// are marked as such.
func (c *Copy) peekRows(ctx context.Context, head persistence.CopyHeader) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()
	stored, err := c.tables.ReadRows(ctx, head)
	if err != nil || len(stored) == 0 {
		return nil, err
	}
	rows, err := c.decryptRows(stored)
	return rows, cmp.Or(err, c.markIfCloned(rows))
}

func (c *Copy) decryptRows(stored map[string]string) ([]string, error) {
	rows := make([]string, 0, len(stored))
	for _, body := range stored {
		row, err := c.decryptRow(body)
		if err != nil {
			return nil, fmt.Errorf("%w; %w", err, errCopySealed)
		}
		rows = append(rows, row)
	}
	return rows, nil
}

// replaceWithCopy replaces the embedded-only data with the rows of a copy, and their claim with held.
func (d *embeddedDB) replaceWithCopy(ctx context.Context, rows []string, held claim) error {
	body, err := json.Marshal(held)
	if err != nil {
		return err
	}
	err = d.rows.Replace(ctx, rows, claimName, string(body))
	if err != nil || len(rows) > 0 || held.Token == "" {
		return err
	}
	return d.putClaim(ctx, d.Apply, held)
}
