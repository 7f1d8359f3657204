package persistence

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/persistence/internal/smalltable"
)

// ReadTables returns the rows of the named small tables. It confirms on the primary that they differ from served.
func (s *Source) ReadTables(ctx context.Context, names []string, served map[string][][]string) (_ map[string][][]string, err error) {
	all := map[string][][]string{}
	for _, name := range names {
		if !smalltable.IsInAccounts(name) && err == nil {
			all[name], err = s.db.readSmallTable(ctx, smalltable.Named(name), served[name])
		}
	}
	if err != nil || !slices.ContainsFunc(names, smalltable.IsInAccounts) {
		return all, err
	}
	accounts, err := s.db.readAccountTables(ctx)
	for _, name := range smalltable.AccountNames() {
		all[name] = accounts[name]
	}
	return all, err
}

// readSmallTable returns the rows of a table. It confirms on the primary that they differ from served.
func (d *DB) readSmallTable(ctx context.Context, table smalltable.Table, served [][]string) ([][]string, error) {
	q, err := d.querier(liveOnly)
	if err != nil || (q.layout.lacksPharosTable(table.Name) && len(served) == 0) {
		return nil, err
	}
	if existing, err := q.existingTables(ctx, []string{table.Name}); err != nil || len(existing) == 0 { // a peer's write has created it
		return nil, err
	}
	rows, err := q.readTableRows(ctx, table, "")
	if err != nil || d.external == nil || ctx.Value(primaryKey{}) != nil || slices.EqualFunc(rows, served, slices.Equal) {
		return rows, err
	}
	return q.readTableRows(OnPrimary(ctx), table, "")
}

// nullMarker represents NULL in the result of readTableRows.
const nullMarker = "\x00"

// readTableRows returns the rows that a clause selects as strings, with nullMarker for NULL. It sorts
// them in Go, because collations differ between databases.
func (q querier) readTableRows(ctx context.Context, t smalltable.Table, clause string, args ...any) (all [][]string, _ error) {
	err := q.eachRawRow(ctx, t.Columns(), t.Name+clause, func(row []any) error {
		texts := make([]string, len(row))
		for i, v := range row {
			texts[i] = nullMarker
			if v != nil {
				texts[i] = fmt.Sprint(v)
			}
		}
		all = append(all, texts)
		return nil
	}, args...)
	slices.SortFunc(all, slices.Compare)
	return all, q.layout.translate(err)
}

// tableQuerier returns the querier for the served rows of a small table.
func (d *DB) tableQuerier(name string) (querier, error) {
	if t := d.tracker(); t != nil && t.state.IsTableHeld(name) {
		return t.cache.current()
	}
	return d.querier(allowCache)
}

// HeldTables returns the served rows of the held tables.
func (s *Source) HeldTables() []TableRows { return s.db.external.tracker.heldTables() }

func (t *tracking) heldTables() (held []TableRows) {
	all := t.state.HeldTables()
	for _, table := range smalltable.All {
		if rows, ok := all[table.Name]; ok {
			held = append(held, TableRows{table.Name, table.Cols, rows})
		}
	}
	return held
}

// WriteBackTable stores the rows of a held table in the database, unless the table has rows.
func (s *Source) WriteBackTable(ctx context.Context, table TableRows) error {
	_, err := s.db.external.apply(ctx, writeBackTable(table))
	return err
}

// writeBackTable fills a table, unless it has rows. It is never written to the Raft log.
type writeBackTable TableRows

func (writeBackTable) code() opCode { return 0 }

func (w writeBackTable) requiredTable(*layout) string {
	if strings.HasPrefix(w.Table, "pharos_") {
		return w.Table
	}
	return ""
}

func (w writeBackTable) run(tx *txn) (Result, error) {
	if found, err := tx.queryRow("SELECT 1 FROM "+w.Table+" LIMIT 1", nil, new(int)); found || err != nil {
		return Result{}, err
	}
	for _, row := range slices.CompactFunc(slices.Clone(w.Rows), slices.Equal) {
		var cols []string
		var args []any
		for i, col := range strings.Split(w.Columns, ", ") {
			switch {
			case row[i] == nullMarker, w.Table == smalltable.Tenants && col == "id":
			case strings.HasPrefix(col, "gmt_"):
				cols, args = append(cols, col), append(args, tx.layout.tenantTimeValue(millisOf(row[i])))
			default:
				cols, args = append(cols, col), append(args, row[i])
			}
		}
		if _, err := tx.exec(insertInto(w.Table, cols, 1), args...); err != nil {
			return Result{}, err
		}
	}
	return Result{N: int64(len(w.Rows))}, nil
}
