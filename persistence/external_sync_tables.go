package persistence

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/persistence/internal/reconcile"
	"github.com/pharos-registry/pharos/persistence/internal/smalltable"
)

// lookAtTables applies the changes to all small tables. A node has written to the given tables.
func (t *tracker) lookAtTables(ctx context.Context, writtenTables []string) error {
	return t.lookAt(ctx, smalltable.Names(), writtenTables)
}

// lookAt is lookAtTables for the named tables. The tables of the accounts are always read together.
func (t *tracker) lookAt(ctx context.Context, names, writtenTables []string) error {
	if writtenTables != nil {
		ctx = OnPrimary(ctx)
	}
	return t.tablesTurn.run(ctx, func(ctx context.Context) error {
		start, served := t.BeginRead(), t.Tables(smalltable.Names())
		stored, err := t.db.readSmallTables(ctx, names, served)
		if err != nil {
			return err
		}
		var tables []reconcile.Table
		current := t.Tables(smalltable.Names()) // a write may have emptied a table during the read
		for _, name := range smalltable.Names() {
			if rows, isRead := stored[name]; isRead {
				tables = append(tables, reconcile.Table{
					Name: name, Rows: rows, Emptied: len(served[name]) > 0 && len(current[name]) > 0 && len(rows) == 0 && name != smalltable.Preferences,
					Written: slices.Contains(writtenTables, name), Essential: name == smalltable.Users || name == smalltable.Roles,
				})
			}
		}
		changed, err := t.ApplyTables(ctx, tables, start, func() error { return t.syncConfigs(OnPrimary(ctx), &SyncScope{Modified: true}) })
		if _, hasAccounts := stored[smalltable.Users]; err == nil && hasAccounts && !t.servesAccounts.Swap(true) {
			changed = append(changed, smalltable.Users)
		}
		t.db.feed.emitTables(changed, Reloaded, nil)
		return err
	})
}

// readSmallTables returns the rows of the named tables.
func (d *DB) readSmallTables(ctx context.Context, names []string, served map[string][][]string) (_ map[string][][]string, err error) {
	all := map[string][][]string{}
	for _, name := range names {
		if !smalltable.IsInAccounts(name) && err == nil {
			all[name], err = d.readSmallTable(ctx, smalltable.Named(name), served[name])
		}
	}
	if err != nil || !slices.ContainsFunc(names, smalltable.IsInAccounts) {
		return all, err
	}
	accounts, err := d.readAccountTables(ctx)
	for _, name := range smalltable.AccountNames() {
		all[name] = accounts[name]
	}
	return all, err
}

func (t *tracker) lookAtHeldTables(ctx context.Context) error {
	if len(t.HeldTables()) == 0 {
		return nil
	}
	return t.lookAtTables(ctx, nil)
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
	if t := d.tracker(); t != nil && t.IsTableHeld(name) {
		return t.cache.current()
	}
	return d.querier(allowCache)
}

// heldTables returns the served rows of the held tables.
func (t *tracker) heldTables() (held []localCopyTable) {
	all := t.HeldTables()
	for _, table := range smalltable.All {
		if rows, ok := all[table.Name]; ok {
			held = append(held, localCopyTable{table.Name, table.Cols, rows})
		}
	}
	return held
}

// writeBackTables stores the rows of the given tables, if they are held, in the external database.
func (t *tracker) writeBackTables(ctx context.Context, names []string) error {
	held := slices.DeleteFunc(t.heldTables(), func(table localCopyTable) bool { return !slices.Contains(names, table.Table) })
	if len(held) == 0 {
		return nil
	}
	for _, table := range held {
		if _, err := t.db.external.apply(ctx, writeBackTable(table)); err != nil {
			return err
		}
	}
	return t.lookAtTables(OnPrimary(ctx), nil)
}

// writeBackTable fills a table, unless it has rows. It is never written to the Raft log.
type writeBackTable localCopyTable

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
