package persistence

import (
	"context"
	"database/sql"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/persistence/internal/limits"
)

// KeysByIDs returns the keys of the configs with the given IDs. It ignores unknown IDs.
func (d *DB) KeysByIDs(ctx context.Context, ids []int64) (keys []ConfigKey, err error) {
	s, err := d.querier(allowCache)
	if err != nil {
		return nil, err
	}
	from, and := s.layout.configSource()
	held := d.heldByID(ids)
	keys = slices.Collect(maps.Values(held)) // the database has no rows for held configs
	ids = slices.DeleteFunc(slices.Clone(ids), func(id int64) bool { return held[id] != ConfigKey{} })
	for part := range slices.Chunk(ids, 512) {
		in, args := idPlaceholders(part)
		err := s.eachRow(ctx, "SELECT c.data_id, c.group_id, c.tenant_id"+from+and+"c.id IN "+in, args, func(r *sql.Rows) error {
			var k ConfigKey
			err := r.Scan(&k.DataID, stringScanner{&k.Group}, stringScanner{&k.Tenant})
			k.Tenant = s.layout.namespaceOf(k.Tenant)
			keys = append(keys, k)
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return keys, nil
}

// errBatchFull is returned by a row callback to stop a query early.
var errBatchFull = errors.New("batch is full")

// EachConfig calls fn, in ID order, for each config with one of the given IDs, including its
// content and tags. It reads batches of a few megabytes, and holds no lock or open query while fn
// runs.
func (d *DB) EachConfig(ctx context.Context, ids []int64, fn func(*ConfigInfo) error) error {
	return d.eachConfig(ctx, withHeld, ids, func(row *ConfigInfo) error {
		d.notice([]ConfigInfo{*row})
		return fn(row)
	})
}

func (d *DB) eachConfig(ctx context.Context, mode readMode, ids []int64, fn func(*ConfigInfo) error) error {
	ids = slices.Compact(slices.Sorted(slices.Values(ids)))
	for len(ids) > 0 {
		rows, rest, err := d.readConfigBatch(ctx, mode, ids)
		if err != nil {
			return err
		}
		for i := range rows {
			if err := fn(&rows[i]); err != nil {
				return err
			}
		}
		ids = rest
	}
	return nil
}

// readConfigBatch reads one batch of configs from the start of ids, which must be sorted, and
// returns the remaining IDs.
func (d *DB) readConfigBatch(ctx context.Context, mode readMode, ids []int64) (rows []ConfigInfo, rest []int64, err error) {
	s, err := d.querier(mode)
	if err != nil {
		return nil, nil, err
	}
	n := min(len(ids), limits.BatchRows)
	from, and := s.layout.configSource()
	in, args := idPlaceholders(ids[:n])
	bytes := 0
	err = s.eachRow(ctx, "SELECT "+s.layout.configCols(true, true)+from+and+"c.id IN "+in+" ORDER BY c.id", args, func(r *sql.Rows) error {
		if bytes >= limits.BatchBytes {
			return errBatchFull
		}
		var c ConfigInfo
		err := s.scanConfig(r, &c)
		rows, bytes = append(rows, c), bytes+len(c.Content)
		return err
	})
	rest = ids[n:]
	if errors.Is(err, errBatchFull) {
		lastRead, _ := slices.BinarySearch(ids, rows[len(rows)-1].ID)
		rest, err = ids[lastRead+1:], nil
	}
	if err == nil {
		err = s.addDataKeys(ctx, rows)
	}
	return rows, rest, err
}

// idPlaceholders returns the operand of an SQL IN clause and its arguments. It pads the list to a
// power of two by repeating the last ID, to limit the number of distinct prepared statements.
func idPlaceholders(ids []int64) (in string, args []any) {
	n := 1
	for n < len(ids) {
		n *= 2
	}
	args = make([]any, n)
	for i := range args {
		args[i] = ids[min(i, len(ids)-1)]
	}
	return "(?" + strings.Repeat(",?", n-1) + ")", args
}
