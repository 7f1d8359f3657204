package persistence

import (
	"context"
	"database/sql"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/persistence/internal/dbhost"
)

// tableState is what the system catalog says about a table.
type tableState struct {
	// id is PostgreSQL's OID, or MySQL's creation time in Unix seconds. The latter also changes when
	// ALTER TABLE or OPTIMIZE TABLE rebuilds the table.
	id   int64
	keys int64 // number of unique keys; only for PostgreSQL
}

// catalog is a snapshot of the Nacos and Pharos tables. Reading it needs no privilege, and does not
// wait for table locks.
type catalog struct {
	tables     map[string]tableState
	at         int64 // MySQL's time, in Unix seconds
	isPostgres bool
}

type queryFunc = func(ctx context.Context, query string, args []any, fn func(*sql.Rows) error) error

func readCatalog(ctx context.Context, d *dialect, run queryFunc) (catalog, error) {
	names := "'config_info_beta', 'config_info_tag', 'config_info_aggr', '" + strings.Join(slices.Sorted(maps.Keys(nacosTables)), "', '") + "'"
	c := catalog{tables: map[string]tableState{}, isPostgres: d == postgresDialect}
	query := "SELECT table_name, COALESCE(FLOOR(UNIX_TIMESTAMP(create_time)), 0), 0, UNIX_TIMESTAMP(NOW()) FROM information_schema.tables" +
		" WHERE table_schema = DATABASE() AND (LOWER(table_name) IN (" + names + ") OR table_name LIKE 'pharos%')"
	if c.isPostgres {
		query = "SELECT relname, CAST(c.oid AS bigint), (SELECT COUNT(*) FROM pg_index WHERE indrelid = c.oid AND indisunique AND indisvalid), 0 FROM pg_class c" +
			" WHERE (relname IN (" + names + ") OR relname LIKE 'pharos%') AND relkind IN ('r', 'p', 'v', 'f') AND pg_table_is_visible(c.oid)"
	}
	err := run(ctx, query, nil, func(r *sql.Rows) error {
		var name string
		var t tableState
		err := r.Scan(&name, &t.id, &t.keys, &c.at)
		c.tables[strings.ToLower(name)] = t
		return err
	})
	return c, err
}

func (c catalog) has(table string) bool {
	_, ok := c.tables[table]
	return ok
}

// where returns the names of the matching tables in alphabetical order, as a dump loads them.
func (c catalog) where(match func(name string, t tableState) bool) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(c.tables)), func(name string) bool { return !match(name, c.tables[name]) })
}

func (c catalog) hasSameTables(other catalog) bool {
	return maps.EqualFunc(c.tables, other.tables, func(a, b tableState) bool { return a.id == b.id && a.keys == b.keys })
}

// ddlCounts are a MySQL server's statement counters. They tell a table that was dropped and created
// from one that was rebuilt or swapped. They are zero if the server has none.
type ddlCounts struct{ creates, drops, renames int64 }

func (s *dataSource) readDDLCounts(ctx context.Context, run queryFunc) (ddlCounts, error) {
	if dialectOf(s.db) != mysqlDialect {
		return ddlCounts{}, nil
	}
	all := map[string]int64{}
	err := run(OnPrimary(ctx), "SHOW GLOBAL STATUS WHERE Variable_name IN ('Com_create_table', 'Com_drop_table', 'Com_rename_table')", nil, func(r *sql.Rows) error {
		var name string
		var n int64
		err := r.Scan(&name, &n)
		all[name] = n
		return err
	})
	if errors.Is(translateExternal(err), ErrUnavailable) {
		return ddlCounts{}, err
	}
	return ddlCounts{all["Com_create_table"], all["Com_drop_table"], all["Com_rename_table"]}, ctx.Err()
}

// readCountsAndCatalog reads the counters and then the catalog on the primary.
func (s *dataSource) readCountsAndCatalog(ctx context.Context) (counts ddlCounts, now catalog, _ error) {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	err := s.readTogether(ctx, sql.LevelDefault, func(run queryFunc) (err error) {
		if counts, err = s.readDDLCounts(ctx, run); err == nil {
			now, err = readCatalog(ctx, dialectOf(s.db), run)
		}
		return err
	})
	return counts, now, err
}

// showsReplacementSince reports whether the counters indicate that a table was dropped and created since old: a
// table was created, and there were more drops than renames. A swap renames a table for each one that it drops.
func (c ddlCounts) showsReplacementSince(old ddlCounts) bool {
	return c.creates > old.creates && c.drops-old.drops > c.renames-old.renames
}

// tableLockTimeout is how long a read may wait before its table counts as locked.
const tableLockTimeout = 2 * time.Second

// firstLocked returns the first table that cannot be read now, or "".
func (s *dataSource) firstLocked(ctx context.Context, tables ...string) string {
	ctx, cancel := context.WithTimeout(ctx, tableLockTimeout)
	defer cancel()
	for _, table := range tables {
		if _, err := s.hasRow(ctx, "SELECT 1 FROM "+table+" WHERE 1 = 0"); errors.Is(err, ErrUnavailable) || dbhost.ClassOf(err) == dbhost.NoTable {
			return table
		}
	}
	return ""
}

// isEmpty reports whether a table has no rows. It also returns true if the query fails or times out.
func (s *dataSource) isEmpty(ctx context.Context, table string) bool {
	ctx, cancel := context.WithTimeout(ctx, tableLockTimeout)
	defer cancel()
	found, _ := s.hasRow(OnPrimary(ctx), "SELECT 1 FROM "+table+" LIMIT 1")
	return !found
}

// loadedRows returns a number that grows while a MySQL dump fills the given tables. A dump without
// locks shows no other progress, because MySQL 8 caches the catalog's row counts for a day.
func (s *dataSource) loadedRows(ctx context.Context, now catalog, tables []string) (sum int64) {
	ctx, cancel := context.WithTimeout(ctx, tableLockTimeout)
	defer cancel()
	for _, table := range tables {
		var args []any
		query := "SELECT COUNT(*) FROM " + table
		switch table {
		case "config_info":
			query = "SELECT COALESCE(MAX(id), 0) FROM config_info"
		case "his_config_info": // rows that are newer than their table come from another server's publishes
			query, args = "SELECT nid FROM his_config_info WHERE gmt_modified < ? ORDER BY nid DESC LIMIT 1", []any{time.Unix(now.tables[table].id, 0)}
		}
		var n int64
		if err := s.probeQuery(OnPrimary(ctx), query, args, func(r *sql.Rows) error { return r.Scan(&n) }); err == nil { // the dump may have locked the table
			sum += n
		}
	}
	return sum
}
