package persistence

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/pharos-registry/pharos/persistence/atomicfile"
	"github.com/pharos-registry/pharos/persistence/seal"
)

// These limit the rows and bytes that one transaction re-encrypts. A migration also reads configs
// in pages of maxResealRows.
const (
	maxResealRows  = 100
	maxResealBytes = 4 << 20
)

// Resealed counts the rows that Reseal processed, excluding the local copy.
type Resealed struct {
	Rows   int64 // rows that were rewritten
	Failed int64 // rows that could not be decrypted; each is logged
}

// Reseal re-encrypts all content, including canary versions and history, to match the current
// keyring. Call it after a key is added, replaced or removed. Reads and writes continue meanwhile.
// If encryption is enabled, it also vacuums the embedded database or the local copy, so that free
// pages retain no old content.
func (d *DB) Reseal(ctx context.Context) (counts Resealed, err error) {
	if c := d.localCopy(); c != nil {
		if _, err := c.db.Reseal(ctx); err != nil {
			return counts, fmt.Errorf("local copy of the external database: %w", err)
		}
	}
	if counts, err = d.resealAll(ctx); err != nil {
		return counts, err
	}
	needsVacuum := d.file != nil && d.keyring.Seals() && !d.file.hasSealedMarker(d.keyring)
	if !needsVacuum {
		return counts, nil
	}
	if err = d.file.vacuum(ctx); err == nil {
		err = writeFile(d.file.path+sealedMarkerSuffix, strings.NewReader(d.keyring.First()))
	}
	return counts, err
}

// sealedMarkerSuffix is appended to a database's path to name its marker file. The marker holds a
// key ID, and exists only while all content, including free pages, is known to be encrypted with
// that key. If the marker is missing, Reseal vacuums the database again.
const sealedMarkerSuffix = ".sealed"

func (d *sqliteDB) hasSealedMarker(ring *seal.Keyring) bool {
	note, err := os.ReadFile(d.path + sealedMarkerSuffix)
	return err == nil && ring.Seals() && string(note) == ring.First()
}

// removeSealedMarker durably removes the marker file. It must be called before a write that would
// invalidate the marker.
func (d *sqliteDB) removeSealedMarker() error {
	if removed, err := removeFile(d.path + sealedMarkerSuffix); !removed || err != nil {
		return err
	}
	return atomicfile.SyncDir(filepath.Dir(d.path))
}

func (d *DB) resealAll(ctx context.Context) (Resealed, error) {
	var done Resealed
	for _, t := range []resealRows{
		{Table: "config_info", ID: "id"},
		{Table: "config_info_gray", ID: "id"},
		{Table: "his_config_info", ID: "nid"},
		{Table: "config_info_beta", ID: "id"},
		{Table: "config_info_tag", ID: "id"},
	} {
		for more := true; more; {
			var err error
			if more, err = d.resealBatch(ctx, &t, &done); err != nil {
				return done, err
			}
		}
	}
	return done, nil
}

// resealBatch re-encrypts the next batch of a table's rows, and reports whether more may remain.
func (d *DB) resealBatch(ctx context.Context, t *resealRows, done *Resealed) (more bool, err error) {
	s, err := d.querier(liveOnly)
	if err != nil || !t.tableExists(s.layout) {
		return false, err
	}
	last, more, err := t.readBatch(ctx, s, func(err error, k ConfigKey) {
		done.Failed++
		d.log.Error("failed to re-encrypt config content", "table", t.Table, "data_id", k.DataID, "group", k.Group, "namespace", k.Tenant, "error", err)
	})
	if err != nil {
		return false, err
	}
	if d.file != nil && len(t.Rows) > 0 {
		if err := d.file.removeSealedMarker(); err != nil {
			return false, err
		}
	}
	res, err := d.Apply(ctx, *t)
	if err != nil {
		return false, err
	}
	done.Rows += res.N
	t.Rows, t.After = nil, last
	return more, nil
}

// resealRows writes re-encrypted content. Its op code is 0 because it is never written to the Raft
// log: each node re-encrypts its own rows.
type resealRows struct {
	Table, ID string // the names of the table and of its ID column
	After     int64  // row ID at which the previous batch ended
	Rows      []resealRow
}

type resealRow struct {
	id                     int64
	oldContent, newContent string
}

func (resealRows) code() opCode { return 0 }

func (r resealRows) tableExists(l *layout) bool {
	switch r.Table {
	case "config_info_gray":
		return l.hasGray
	case "config_info_beta":
		return l.hasBeta
	case "config_info_tag":
		return l.hasTag
	}
	return true
}

// needsResealCondition returns the SQL condition for content that does not match the current
// keyring. It checks the prefix in the database, so that up-to-date rows are not transferred.
func needsResealCondition(ring *seal.Keyring) (cond string, args []any) {
	prefix, operator := seal.Prefix, "="
	if ring.Seals() {
		prefix, operator = seal.Prefix+ring.First()+":", "<>"
	}
	return fmt.Sprintf(" AND substr(content, 1, %d) %s ?", len(prefix), operator), []any{prefix}
}

// readBatch fills r.Rows with the next batch of re-encrypted rows. It returns the last row ID that
// it read, and whether more rows may remain.
func (r *resealRows) readBatch(ctx context.Context, s querier, failed func(error, ConfigKey)) (last int64, more bool, err error) {
	cond, args := needsResealCondition(s.keyring)
	q := fmt.Sprintf("SELECT %s, data_id, group_id, tenant_id, content FROM %s WHERE %s > ?%s ORDER BY %s LIMIT ?", r.ID, r.Table, r.ID, cond, r.ID)
	last = r.After
	n, bytes := 0, 0
	err = s.eachRow(ctx, q, append(append([]any{r.After}, args...), maxResealRows), func(rows *sql.Rows) error {
		if bytes >= maxResealBytes {
			return errBatchFull
		}
		var row resealRow
		var k ConfigKey
		if err := rows.Scan(&row.id, &k.DataID, stringScanner{&k.Group}, stringScanner{&k.Tenant}, &row.oldContent); err != nil {
			return err
		}
		n++
		bytes += len(row.oldContent)
		last = row.id
		k.Tenant = s.layout.namespaceOf(k.Tenant)
		var same bool
		var err error
		if row.newContent, same, err = s.keyring.Reseal(k.associatedData(), row.oldContent); err != nil {
			failed(err, k)
			return nil
		}
		if !same {
			r.Rows = append(r.Rows, row)
		}
		return nil
	})
	if errors.Is(err, errBatchFull) {
		return last, true, nil
	}
	return last, n == maxResealRows, err
}

func (r resealRows) run(tx *txn) (Result, error) {
	var res Result
	for _, row := range r.Rows {
		// Skip the row if its content has changed since it was read.
		n, err := tx.exec("UPDATE "+r.Table+" SET content = ? WHERE "+r.ID+" = ? AND content = ?", row.newContent, row.id, row.oldContent)
		if err != nil {
			return Result{}, err
		}
		res.N += n
	}
	return res, nil
}
