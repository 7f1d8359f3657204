package persistence

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// movedByOps reports whether Move copies a shared table by ops, which know the layouts of Nacos
// and how to merge. All other shared tables are copied as a restore copies them.
func movedByOps(table string) bool {
	return strings.Contains(table, "config_") ||
		slices.Contains([]string{"tenant_info", "users", "roles", "permissions", "pharos_revocations", endedSessions}, table)
}

// tables copies the shared tables that no other step does, and counts the usage of quotas again.
func (m *Moved) tables(ctx context.Context, from, to *DB) error {
	image, tables := Image{from}, slices.DeleteFunc(sharedTables(), movedByOps)
	rows, err := image.source().counts(ctx, tables)
	if err != nil {
		return err
	}
	for _, table := range tables {
		if rows[table] == 0 {
			continue
		}
		if _, err := to.Apply(ctx, moveTable{image, table}); m.unlessDenied(table, err) != nil {
			return fmt.Errorf("table %s: %w", table, err)
		}
	}
	_, err = to.Apply(ctx, CorrectUsage{time.Now()})
	return err
}

// moveTable adds the rows of a table whose keys the database does not have.
type moveTable struct {
	from  Image
	table string
}

func (moveTable) code() opCode { return 0 }

func (o moveTable) needs(*layout) string {
	if strings.HasPrefix(o.table, "pharos_") {
		return o.table
	}
	return ""
}

func (o moveTable) run(tx *txn) (Result, error) {
	ctx := tx.Statement.Context
	cols, err := tx.columnsOf(ctx, o.table)
	if err != nil {
		return Result{}, err
	}
	cols = slices.DeleteFunc(cols, func(c string) bool { return c == "id" }) // it may be taken
	if err := o.from.loadTable(ctx, tx, o.table, cols, tx.lay.orSkip(cols[0])); err != nil {
		return Result{}, err
	}
	if kind, ok := strings.CutSuffix(o.table, "_capacity"); ok {
		err = o.limits(ctx, tx, kind+"_id")
	}
	return Result{}, err
}

// limits sets those that the database leaves at their default: a server makes rows of capacity
// by itself, so that a row is there does not mean that somebody has set it.
func (o moveTable) limits(ctx context.Context, tx *txn, key string) error {
	for _, col := range []string{"quota", "max_size", "max_aggr_count", "max_aggr_size"} {
		err := o.from.source().values(ctx, []string{col, key}, o.table+" WHERE "+col+" <> 0", func(row []any) error {
			_, err := tx.exec("UPDATE "+o.table+" SET "+col+" = ? WHERE "+key+" = ? AND "+col+" = 0", row...)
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
	if t.lay.mysql {
		query = "SELECT LOWER(column_name) FROM information_schema.columns WHERE table_schema = DATABASE() AND table_name = ? ORDER BY ordinal_position"
	}
	cols, err := list(ctx, t.source(), query, []any{table}, scanText)
	if err == nil && len(cols) == 0 {
		err = reason("the database does not have it")
	}
	return cols, err
}

// explainMisfit adds the cure to an error of a value that a table does not take.
func explainMisfit(err error) error {
	if !errors.Is(err, ErrValue) {
		return err
	}
	return fmt.Errorf("%w; tables in utf8 take no emoji: name a database without tables, "+
		"or run ALTER TABLE … CONVERT TO CHARACTER SET utf8mb4 COLLATE utf8mb4_bin for the table", err)
}
