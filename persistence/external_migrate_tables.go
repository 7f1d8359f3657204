package persistence

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/persistence/internal/smalltable"
)

// isMigratedByOps reports whether Move copies a table with dedicated ops instead of loading it
// unchanged. A restore fills empty Nacos 2.5 tables, but a migration must also handle ID
// collisions, older schemas, Nacos 3 compatibility rows, and revocations of the same user, where
// the later one must win.
func isMigratedByOps(table string) bool {
	return slices.Contains([]string{"config_info", "config_tags_relation", "config_info_gray", "his_config_info", "pharos_revocations", smalltable.EndedSessions}, table)
}

// copyTables copies the shared tables that have no dedicated migration step.
func (m *Moved) copyTables(ctx context.Context, from, to *DB) error {
	image, tables := Image{from}, slices.DeleteFunc(sharedTables(), isMigratedByOps)
	rows, err := image.querier().countRows(ctx, tables)
	if err != nil {
		return err
	}
	for _, table := range tables {
		if rows[table] == 0 {
			continue
		}
		res, err := to.Apply(ctx, moveTable{image, table})
		if m.ignoreDenied(table, err) != nil {
			return fmt.Errorf("table %s: %w", table, err)
		}
		m.recordCounts(table, res.N, rows[table]-res.N)
	}
	return nil
}

func (m *Moved) recordCounts(table string, copied, skipped int64) {
	switch table {
	case "tenant_info":
		m.Tenants, m.Kept.Tenants = copied, skipped
	case "users":
		m.Users, m.Kept.Users = copied, skipped
	case "roles":
		m.Roles = copied
	case "permissions":
		m.Permissions = copied
	}
}

// moveTable inserts the rows of a table whose keys the target lacks. Result.N is the number of
// inserted rows.
type moveTable struct {
	from  Image
	table string
}

func (moveTable) code() opCode { return 0 }

func (t moveTable) requiredTable(*layout) string {
	if strings.HasPrefix(t.table, "pharos_") {
		return t.table
	}
	return ""
}

func (t moveTable) run(tx *txn) (Result, error) {
	if t.table == aggregatesTable && !tx.layout.hasAggr { // config_info has the merged content
		return Result{}, nil
	}
	ctx := tx.Statement.Context
	cols, err := tx.columnsOf(ctx, t.table)
	if err != nil {
		return Result{}, err
	}
	before, err := tx.querier().countRows(ctx, []string{t.table})
	if err != nil {
		return Result{}, err
	}
	if err := t.from.loadTable(ctx, tx, t.table, cols, true); err != nil {
		return Result{}, err
	}
	if kind, ok := strings.CutSuffix(t.table, "_capacity"); ok {
		if err := t.copyLimits(ctx, tx, kind+"_id"); err != nil {
			return Result{}, err
		}
	}
	after, err := tx.querier().countRows(ctx, []string{t.table})
	return Result{N: after[t.table] - before[t.table]}, err
}

// existingConfigs returns the configs that the database has, either whole or as aggregate parts.
// Adding parts to them would change their content at the next merge.
func (t *txn) existingConfigs(ctx context.Context) (map[ConfigKey]bool, error) {
	const keys = "SELECT data_id, group_id, tenant_id FROM "
	all, err := queryAll(ctx, t.querier(), keys+"config_info UNION ALL "+keys+aggregatesTable, nil, scanHistoryKey)
	kept := make(map[ConfigKey]bool, len(all))
	for _, k := range all {
		kept[k] = true
	}
	return kept, err
}

// copyLimits copies the capacity limits that are still at their default in the target. Servers
// create capacity rows automatically, so an existing row does not mean that an operator set its
// limits.
func (t moveTable) copyLimits(ctx context.Context, tx *txn, key string) error {
	for _, col := range []string{"quota", "max_size", "max_aggr_count", "max_aggr_size"} {
		err := t.from.querier().eachRawRow(ctx, []string{col, key}, t.table+" WHERE "+col+" <> 0", func(row []any) error {
			_, err := tx.exec("UPDATE "+t.table+" SET "+col+" = ? WHERE "+key+" = ? AND "+col+" = 0", row...)
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (t *txn) columnsOf(ctx context.Context, table string) ([]string, error) {
	query := "SELECT name FROM pragma_table_info(?)"
	if t.layout.external {
		query = "SELECT LOWER(column_name) FROM information_schema.columns WHERE " + t.layout.schemaFilter + " AND table_name = ? ORDER BY ordinal_position"
	}
	cols, err := queryAll(ctx, t.querier(), query, []any{table}, scanString)
	if err == nil && len(cols) == 0 { // only the database's own error tells a missing table from a missing privilege
		_, err = t.queryRow("SELECT 1 FROM "+table, nil, new(int))
		err = firstErr(err, publicError("the table does not exist"))
	}
	return cols, err
}

// addValueAdvice appends the dialect's suggested fix to an ErrValue.
func (d *dialect) addValueAdvice(err error) error {
	if !errors.Is(err, ErrValue) {
		return err
	}
	return fmt.Errorf("%w; %s", err, d.valueAdvice)
}
