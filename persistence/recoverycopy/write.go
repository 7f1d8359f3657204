package recoverycopy

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/seal"
)

// FinalTimeout limits a write to the copy by a node that is stopping or has lost its leader.
const FinalTimeout = 2 * time.Second

// rowContext is the associated data of an encrypted row.
const rowContext = "pharos_copy"

var errCopySealed = errors.New("set the original key in pharos.config.encryption.key or pharos.config.encryption.old-keys")

func (c *Copy) encryptRow(row []byte) (string, error) {
	if !c.embedded.rows.Keys.Seals() {
		return string(row), nil
	}
	return c.embedded.rows.Keys.Seal([]byte(rowContext), row)
}

func (c *Copy) decryptRow(stored string) (string, error) {
	if !strings.HasPrefix(stored, seal.Prefix) {
		return stored, nil
	}
	row, err := c.embedded.rows.Keys.Open([]byte(rowContext), stored)
	return string(row), err
}

// loadRowIDs rebuilds rowIDs and staleRowIDs from the copy, unless this process was its last writer.
func (c *Copy) loadRowIDs(ctx context.Context, head persistence.CopyHeader) error {
	if head.Version == c.version && c.version != "" {
		return nil
	}
	c.version = ""
	return c.transactIfUnchanged(ctx, head, func(tx persistence.CopyTx) error {
		c.rowIDs, c.staleRowIDs = map[digest]string{}, nil
		stored, err := tx.Rows(ctx)
		for id, body := range stored {
			row, err := c.decryptRow(body)
			sum := sha256.Sum256([]byte(row))
			if _, same, _ := c.embedded.rows.Keys.Reseal([]byte(rowContext), body); err != nil || !same || c.rowIDs[sum] != "" {
				c.staleRowIDs = append(c.staleRowIDs, id)
			} else {
				c.rowIDs[sum] = id
			}
		}
		return err
	})
}

// copyDiff holds the changes that make the copy equal to the embedded database at a log index.
type copyDiff struct {
	index       uint64
	rowIDsAfter map[digest]string // IDs of all rows after the change
	add         map[string]string // new rows by ID, in stored form
	remove      []string
}

func (c *Copy) diff(ctx context.Context) (d copyDiff, err error) {
	d = copyDiff{rowIDsAfter: make(map[digest]string, len(c.rowIDs)), add: map[string]string{}, remove: slices.Clone(c.staleRowIDs)}
	d.index, err = c.embedded.rows.Each(ctx, func(row []byte) (err error) {
		sum := sha256.Sum256(row)
		id := c.rowIDs[sum]
		if id == "" {
			id = rand.Text() // using the digest would allow guessing secrets
			d.add[id], err = c.encryptRow(row)
		}
		d.rowIDsAfter[sum] = id
		return err
	})
	for sum, id := range c.rowIDs {
		if d.rowIDsAfter[sum] == "" {
			d.remove = append(d.remove, id)
		}
	}
	return d, err
}

// writeChanges writes the changed rows and the header in one transaction, and returns the header.
func (c *Copy) writeChanges(ctx context.Context, head persistence.CopyHeader, store, token string) (persistence.CopyHeader, error) {
	if err := c.loadRowIDs(ctx, head); err != nil {
		return head, err
	}
	ended := c.requests.ended.Load()
	d, err := c.diff(ctx)
	if err != nil {
		return head, err
	}
	if len(d.add)+len(d.remove) > 0 {
		if counted, err := c.embedded.rows.CountSync(); err != nil {
			return head, err
		} else if counted {
			d.index++
		}
	}
	version := c.nextVersion(d)
	next := persistence.CopyHeader{DatabaseID: store, Owner: token, AppliedIndex: d.index, Version: version, Heartbeat: version}
	if c.write == nil { // only a leader can write to the embedded database
		next.Heartbeat = leaderlessBeat + version
	}
	err = c.transactIfUnchanged(ctx, head, func(tx persistence.CopyTx) error {
		if err := tx.WriteRows(d.remove, d.add); err != nil {
			return err
		}
		return tx.PutHeader(head, next)
	})
	if err == nil {
		c.version, c.rowIDs, c.staleRowIDs = version, d.rowIDsAfter, nil
		c.requests.copied = ended
	}
	return next, err
}
