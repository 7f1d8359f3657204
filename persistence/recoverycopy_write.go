package persistence

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"database/sql"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/persistence/internal/limits"
)

// loadRowIDs rebuilds rowIDs and staleRowIDs from the copy, unless this process was its last writer.
func (c *RecoveryCopy) loadRowIDs(ctx context.Context, head recoveryCopyHeader) error {
	if head.version == c.version && c.version != "" {
		return nil
	}
	c.version = ""
	return c.transactIfUnchanged(ctx, head, func(tx *txn) error {
		c.rowIDs, c.staleRowIDs = map[digest]string{}, nil
		stored, err := tx.querier().copyRows(ctx)
		for id, body := range stored {
			row, err := c.decryptRow(body)
			sum := sha256.Sum256([]byte(row))
			if _, same, _ := c.embedded.keyring.Reseal([]byte(copyTable), body); err != nil || !same || c.rowIDs[sum] != "" {
				c.staleRowIDs = append(c.staleRowIDs, id)
			} else {
				c.rowIDs[sum] = id
			}
		}
		return err
	})
}

// copyRows returns the rows of the recovery copy by ID, without decrypting them.
func (q querier) copyRows(ctx context.Context) (map[string]string, error) {
	all := map[string]string{}
	err := q.eachRow(ctx, "SELECT id, body FROM pharos_copy_rows ORDER BY id, part", nil, func(r *sql.Rows) error {
		var id, part string
		err := r.Scan(&id, &part)
		all[id] += part
		return err
	})
	return all, err
}

// copyDiff holds the changes that make the copy equal to the embedded database at a log index.
type copyDiff struct {
	index       uint64
	rowIDsAfter map[digest]string // IDs of all rows after the change
	add         map[string]string // new rows by ID, in stored form
	remove      []string
}

func (c *RecoveryCopy) diff(ctx context.Context) (d copyDiff, err error) {
	d = copyDiff{rowIDsAfter: make(map[digest]string, len(c.rowIDs)), add: map[string]string{}, remove: slices.Clone(c.staleRowIDs)}
	d.index, err = Image{c.embedded}.querier().eachEmbeddedOnlyRow(ctx, func(row []byte) (err error) {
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
func (c *RecoveryCopy) writeChanges(ctx context.Context, head recoveryCopyHeader, store, token string) (recoveryCopyHeader, error) {
	if err := c.loadRowIDs(ctx, head); err != nil {
		return head, err
	}
	ended := c.requests.ended.Load()
	d, err := c.diff(ctx)
	if err != nil {
		return head, err
	}
	if c.embedded.file.syncCommits && len(d.add)+len(d.remove) > 0 {
		// Without a Raft log, the applied index counts syncs instead, so that an older state of the
		// file can be detected.
		d.index++
		err = Image{c.embedded}.transact(func(tx *txn) error {
			_, err := tx.exec("UPDATE pharos_meta SET applied = applied + 1")
			return err
		})
		if err != nil {
			return head, err
		}
	}
	version := c.nextVersion(d)
	next := recoveryCopyHeader{databaseID: store, owner: token, appliedIndex: d.index, version: version, heartbeat: version}
	if c.write == nil { // only a leader can write to the embedded database
		next.heartbeat = leaderlessBeat + version
	}
	err = c.transactIfUnchanged(ctx, head, func(tx *txn) error {
		if err := d.write(tx); err != nil {
			return err
		}
		return tx.putCopyHeader(head, next)
	})
	if err == nil {
		c.version, c.rowIDs, c.staleRowIDs = version, d.rowIDsAfter, nil
		c.requests.copied = ended
	}
	return next, err
}

// putCopyHeader replaces the header old, which the transaction has locked.
func (t *txn) putCopyHeader(old, h recoveryCopyHeader) error {
	query := "UPDATE pharos_copy SET store = ?, owner = ?, log_index = ?, version = ?, beat = ? WHERE id = 1"
	if old.owner == "" { // a missing row may not be locked, so rely on the primary key
		query = "INSERT INTO pharos_copy (id, store, owner, log_index, version, beat) VALUES (1,?,?,?,?,?)"
	}
	_, err := t.exec(query, h.databaseID, h.owner, h.appliedIndex, h.version, h.heartbeat)
	return err
}

func (d copyDiff) write(tx *txn) error {
	for ids := range slices.Chunk(d.remove, limits.BatchRows) {
		args := make([]any, len(ids))
		for i, id := range ids {
			args[i] = id
		}
		if _, err := tx.exec("DELETE FROM pharos_copy_rows WHERE id IN (?"+strings.Repeat(",?", len(ids)-1)+")", args...); err != nil {
			return err
		}
	}
	cols := []string{"id", "part", "body"}
	var args []any
	size := 0
	flush := func() (err error) {
		if len(args) > 0 {
			_, err = tx.exec(insertInto(copyRowsTable, cols, len(args)/len(cols)), args...)
		}
		args, size = nil, 0
		return err
	}
	for id, body := range d.add {
		for i, part := range slices.Collect(slices.Chunk([]byte(body), maxPartBytes)) {
			if size+len(part) > maxPartBytes || len(args) >= limits.BatchRows*len(cols) {
				if err := flush(); err != nil {
					return err
				}
			}
			args, size = append(args, id, i, part), size+len(part)
		}
	}
	return flush()
}
