package persistence

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/pharos-registry/pharos/persistence/seal"
)

// These limit the rows and bytes that one transaction re-encrypts.
const (
	resealPage  = 100
	resealBytes = 4 << 20
)

// Resealed counts the rows that Reseal processed, excluding the read cache.
type Resealed struct {
	Rows   int64 // rows that were rewritten
	Failed int64 // rows that could not be decrypted; each is logged
}

// Reseal re-encrypts all content, including canary versions and history, to match the current
// keyring. Call it after a key is added, replaced or removed. Reads and writes continue meanwhile.
// If encryption is enabled, it also vacuums the embedded database or the read cache, so that free
// pages retain no old content.
func (d *DB) Reseal(ctx context.Context) (done Resealed, err error) {
	if d.ext != nil && d.ext.mirror != nil {
		if _, err := d.ext.mirror.db.Reseal(ctx); err != nil {
			return done, fmt.Errorf("local copy of the external database: %w", err)
		}
	}
	if done, err = d.resealAll(ctx); err != nil || d.file == nil || !d.ring.Seals() || d.file.wiped(d.ring) {
		return done, err
	}
	if err = d.file.wipe(ctx); err == nil {
		err = writeFile(d.file.path+wipedSuffix, strings.NewReader(d.ring.First()))
	}
	return done, err
}

// sealedMarkerSuffix is appended to a database's path to name its marker file. The marker holds the
// ID of the key that encrypts all content, including free pages. It exists only while that is
// certain; if it is missing, Reseal vacuums the database again.
const wipedSuffix = ".sealed"

func (f *file) wiped(ring *seal.Keyring) bool {
	note, err := os.ReadFile(f.path + wipedSuffix)
	return err == nil && ring.Seals() && string(note) == ring.First()
}

// removeSealedMarker durably removes the marker file. It must be called before a write that would
// invalidate the marker.
func (f *file) unwiped() error {
	if removed, err := removeFile(f.path + wipedSuffix); !removed || err != nil {
		return err
	}
	return syncDir(filepath.Dir(f.path))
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
			if more, err = d.resealSome(ctx, &t, &done); err != nil {
				return done, err
			}
		}
	}
	return done, nil
}

// resealBatch re-encrypts the next batch of a table's rows, and reports whether more may remain.
func (d *DB) resealSome(ctx context.Context, t *resealRows, done *Resealed) (more bool, err error) {
	s, err := d.source(live)
	if err != nil || !t.in(s.lay) {
		return false, err
	}
	last, more, err := t.read(ctx, s, func(err error, k ConfigKey) {
		done.Failed++
		d.log.Error("failed to re-encrypt config content", "table", t.Table, "data_id", k.DataID, "group", k.Group, "namespace", k.Tenant, "error", err)
	})
	if err != nil {
		return false, err
	}
	if d.file != nil && len(t.Rows) > 0 {
		if err := d.file.unwiped(); err != nil {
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
	Table, ID string
	After     int64
	Rows      []resealRow
}

type resealRow struct {
	id       int64
	was, now string
}

func (resealRows) code() opCode { return 0 }

func (r resealRows) in(l *layout) bool {
	switch r.Table {
	case "config_info_gray":
		return l.gray
	case "config_info_beta":
		return l.beta
	case "config_info_tag":
		return l.tag
	}
	return true
}

// needsResealCondition returns the SQL condition for content that does not match the current
// keyring. It checks the prefix in the database, so that up-to-date rows are not transferred.
func unlike(ring *seal.Keyring) (cond string, args []any) {
	begin, is := seal.Prefix, "="
	if ring.Seals() {
		begin, is = seal.Prefix+ring.First()+":", "<>"
	}
	return fmt.Sprintf(" AND substr(content, 1, %d) %s ?", len(begin), is), []any{begin}
}

// read fills r.Rows with the next batch of re-encrypted rows, and reports whether more may remain.
func (r *resealRows) read(ctx context.Context, s source, failed func(error, ConfigKey)) (last int64, more bool, err error) {
	cond, args := unlike(s.ring)
	q := fmt.Sprintf("SELECT %s, data_id, group_id, tenant_id, content FROM %s WHERE %s > ?%s ORDER BY %s LIMIT ?", r.ID, r.Table, r.ID, cond, r.ID)
	last = r.After
	n, bytes := 0, 0
	err = s.each(ctx, q, append(append([]any{r.After}, args...), resealPage), func(rows *sql.Rows) error {
		if bytes >= resealBytes {
			return errEnough
		}
		var row resealRow
		var k ConfigKey
		if err := rows.Scan(&row.id, &k.DataID, text{&k.Group}, text{&k.Tenant}, &row.was); err != nil {
			return err
		}
		n, bytes, last = n+1, bytes+len(row.was), row.id
		k.Tenant = s.lay.tenantOf(k.Tenant)
		var same bool
		var err error
		if row.now, same, err = s.ring.Reseal(k.bound(), row.was); err != nil {
			failed(err, k)
			return nil
		}
		if !same {
			r.Rows = append(r.Rows, row)
		}
		return nil
	})
	if errors.Is(err, errEnough) {
		return last, true, nil
	}
	return last, n == resealPage, err
}

func (r resealRows) run(tx *txn) (Result, error) {
	var res Result
	for _, row := range r.Rows {
		// Skip the row if its content has changed since it was read.
		n, err := tx.exec("UPDATE "+r.Table+" SET content = ? WHERE "+r.ID+" = ? AND content = ?", row.now, row.id, row.was)
		if err != nil {
			return Result{}, err
		}
		res.N += n
	}
	return res, nil
}
