package persistence

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	"github.com/pharos-registry/pharos/persistence/seal"
	"github.com/pharos-registry/pharos/persistence/textutil"
)

const opCorrectDigests opCode = 241

// rehashedName is the key of the store document that marks an embedded database as rehashed.
const rehashedName = "rehashed"

// rehashPageSize is the number of rows that Rehash reads per query.
const rehashPageSize = 500

// contentTables lists the embedded tables that have content and an MD5. The history is last, because
// a concurrent write copies the MD5 of the replaced version into it.
func contentTables() []string { return []string{"config_info", "config_info_gray", "his_config_info"} }

// CorrectDigests replaces the MD5s of rows in an embedded database that do not match their content.
// Only [DB.Rehash] creates it. Result.N is the number of corrected rows.
type CorrectDigests struct {
	Table int // an index of contentTables
	Rows  []digestCorrection
}

// digestCorrection applies only if the row still has the given MD5 and modification time.
type digestCorrection struct {
	ID       int64
	Modified int64
	Old, New string

	Key ConfigKey `json:"-"` // for messages
}

func (CorrectDigests) code() opCode { return opCorrectDigests }

func (c CorrectDigests) run(tx *txn) (res Result, _ error) {
	tables := contentTables()
	if tx.layout.external || c.Table < 0 || c.Table >= len(tables) {
		return Result{}, ErrUnsupported
	}
	for _, r := range c.Rows {
		n, err := tx.exec("UPDATE "+tables[c.Table]+" SET md5 = ? WHERE rowid = ? AND gmt_modified = ? AND COALESCE(md5, '') = ?", r.New, r.ID, r.Modified, r.Old)
		if err != nil {
			return Result{}, err
		}
		res.N += n
	}
	return res, nil
}

// Rehash corrects the MD5s that earlier releases copied into an embedded database from an external
// one. It does this only once, so that a later mismatch is evidence of damage. It writes with write,
// so that all replicas change at the same log index: a compare-and-set must have the same outcome on
// each of them.
//
// If some content is encrypted with a missing key, the next call checks all rows again.
func (d *DB) Rehash(ctx context.Context, write func(context.Context, Op) (Result, error)) error {
	doc, err := d.StoreDocument(ctx, rehashedName)
	if doc.Body != "" || err != nil {
		return err
	}
	if complete, err := d.correctAllDigests(ctx, write); !complete || err != nil {
		return err
	}
	doc.Body = "true"
	if err := PutStoreDocument(ctx, write, doc); !errors.Is(err, ErrConflict) { // a conflict means that another leader has finished
		return err
	}
	return nil
}

// Rehash corrects the MD5s in an image, which may have been copied from an external database.
func (img Image) Rehash(ctx context.Context) error {
	_, err := img.DB.correctAllDigests(ctx, img.DB.Apply)
	return err
}

// correctAllDigests corrects every MD5 that does not match its content. It reports false if it
// skipped content because of a missing key.
func (d *DB) correctAllDigests(ctx context.Context, write func(context.Context, Op) (Result, error)) (complete bool, _ error) {
	q, err := d.querier(liveOnly)
	if err != nil {
		return false, err
	}
	complete = true
	for i, table := range contentTables() {
		scan := digestScan{table: table, after: -1, more: true}
		var corrected int64
		for scan.more {
			rows, err := scan.next(ctx, q)
			var res Result
			if err == nil && len(rows) > 0 {
				res, err = write(ctx, CorrectDigests{Table: i, Rows: rows})
			}
			if err != nil {
				return false, fmt.Errorf("correct the MD5s in %s: %w", table, err)
			}
			d.logCorrections(table, rows)
			corrected += res.N
		}
		if corrected > 0 {
			d.log.Info("corrected stored MD5s that did not match their content", "file", d.file.path, "table", table, "rows", corrected)
		}
		complete = complete && !scan.lacksKey
	}
	return complete, nil
}

// logCorrections logs a warning for each row, except for history rows.
func (d *DB) logCorrections(table string, rows []digestCorrection) {
	if table == "his_config_info" {
		return
	}
	for i := range rows {
		k := rows[i].Key
		d.log.Warn("accepted config content that does not match its stored MD5", "namespace", k.Tenant, "group", k.Group, "data_id", k.DataID)
	}
}

// digestScan searches a table for rows whose MD5 does not match their content.
type digestScan struct {
	table    string
	after    int64 // ID of the last row that was read
	more     bool
	lacksKey bool // some content is encrypted with a missing key
}

// next returns the corrections for the next page of rows.
func (s *digestScan) next(ctx context.Context, q querier) (found []digestCorrection, _ error) {
	n := 0
	query := "SELECT rowid, data_id, group_id, tenant_id, gmt_modified, md5, content FROM " + s.table + " WHERE rowid > ? ORDER BY rowid LIMIT ?"
	err := q.eachRow(ctx, query, []any{s.after, rehashPageSize}, func(r *sql.Rows) error {
		var k ConfigKey
		var c digestCorrection
		var stored string
		if err := r.Scan(&c.ID, &k.DataID, stringScanner{&k.Group}, stringScanner{&k.Tenant}, &c.Modified, stringScanner{&c.Old}, stringScanner{&stored}); err != nil {
			return err
		}
		n++
		s.after = c.ID
		content, decryptErr := q.decrypt(k, stored)
		s.lacksKey = s.lacksKey || errors.Is(decryptErr, seal.ErrNoKey)
		c.Key, c.New = k, textutil.MD5(content)
		if decryptErr == nil && c.New != c.Old {
			found = append(found, c)
		}
		return nil
	})
	s.more = n == rehashPageSize
	return found, err
}
