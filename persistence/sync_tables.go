package persistence

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/persistence/internal/reconcile"
)

const (
	usersTable       = "users"
	rolesTable       = "roles"
	permissionsTable = "permissions"
	revocationsTable = "pharos_revocations"
	tenantsTable     = "tenant_info"
)

// smallTable is a table that is compared and copied as a whole.
type smallTable struct {
	name, cols string
	kind       EventKind // AccountsChanged or NamespacesChanged; otherwise, changes yield no event
}

//nolint:gochecknoglobals // a table
var smallTables = []smallTable{
	{tenantsTable, "id, kp, tenant_id, tenant_name, tenant_desc, create_source, gmt_create, gmt_modified", NamespacesChanged},
	{usersTable, "username, password, enabled", AccountsChanged},
	{rolesTable, "username, role", AccountsChanged},
	{permissionsTable, "role, resource, action", AccountsChanged},
	{revocationsTable, "username, issued_before", AccountsChanged},
	{endedSessionsTable, "id, username, kept, issued_before, expires", AccountsChanged},
	{name: preferencesTable, cols: "username, name, value"},
	{policiesTable, "tenant_id, policy", NamespacesChanged},
}

// lookAtTables applies the changes to the small tables. A node has written to the given tables.
func (t *tracker) lookAtTables(ctx context.Context, writtenTables []string) error {
	if writtenTables != nil {
		ctx = OnPrimary(ctx)
	}
	return t.tablesTurn.run(ctx, func(ctx context.Context) (err error) {
		var o reconcile.Observation
		stored := map[string][][]string{}
		for _, table := range smallTables {
			var served [][]string
			t.locked(func() { served = t.tables[table.name] })
			if stored[table.name], err = t.db.readSmallTable(ctx, table, served); err != nil {
				return err
			}
			o.Tables = append(o.Tables, reconcile.Table{
				Name: table.name, Emptied: len(served) > 0 && len(stored[table.name]) == 0 && table.name != preferencesTable,
				Written: slices.Contains(writtenTables, table.name), Essential: table.name == usersTable || table.name == rolesTable,
			})
		}
		if err = t.explainEmptied(OnPrimary(ctx), &o); err == nil {
			t.applyTables(&o, stored)
		}
		return err
	})
}

// explainEmptied finds out whether other data is missing too, if a table has just become empty.
func (t *tracker) explainEmptied(ctx context.Context, o *reconcile.Observation) error {
	if !slices.ContainsFunc(o.Tables, func(x reconcile.Table) bool { return x.Emptied && !x.Written && !t.isTableHeld(x.Name) }) {
		return nil
	}
	err := t.syncConfigs(ctx, &SyncScope{Modified: true})
	if err == nil {
		o.History, err = t.readHistoryState(ctx)
	}
	return err
}

func (t *tracker) applyTables(o *reconcile.Observation, stored map[string][][]string) {
	var changed []string
	t.mu.Lock()
	wasHeld := t.state.HeldTables
	t.step(o)
	held := t.state.HeldTables
	for _, table := range smallTables {
		if !slices.Contains(held, table.name) && !slices.EqualFunc(stored[table.name], t.tables[table.name], slices.Equal) {
			t.storeTable(table, stored[table.name])
			changed = append(changed, table.name)
		}
	}
	t.mu.Unlock()
	if len(held) > len(wasHeld) {
		t.db.log.Warn(logHolding, "tables", strings.Join(held, ", "), "limit", t.state.HoldTime.String())
	}
	if !slices.Equal(held, wasHeld) {
		t.checkpoint()
	}
	t.db.feed.emitTables(changed, Reloaded)
}

// storeTable sets the served rows of a table. t.mu must be held.
func (t *tracker) storeTable(table smallTable, rows [][]string) {
	if t.tables[table.name] = rows; t.cache != nil {
		t.cache.addTable(mirrorTable{table.name, table.cols, rows})
	}
}

// readSmallTable returns the rows of a table. It confirms on the primary that they differ from served.
func (d *DB) readSmallTable(ctx context.Context, table smallTable, served [][]string) ([][]string, error) {
	q, err := d.querier(liveOnly)
	if err != nil || strings.HasPrefix(table.name, "pharos_") && !q.layout.hasPharosTable(table.name) {
		return nil, err
	}
	rows, err := readTableAsStrings(ctx, q, table.name, table.cols)
	if err != nil || d.external == nil || ctx.Value(primaryKey{}) != nil || slices.EqualFunc(rows, served, slices.Equal) {
		return rows, err
	}
	return readTableAsStrings(OnPrimary(ctx), q, table.name, table.cols)
}

// nullMarker represents NULL in the result of readTableAsStrings.
const nullMarker = "\x00"

// readTableAsStrings returns all rows of a table as strings, with nullMarker for NULL. It sorts
// them in Go, because collations differ between databases.
func readTableAsStrings(ctx context.Context, s querier, table, cols string) (all [][]string, _ error) {
	err := s.eachRawRow(ctx, strings.Split(cols, ", "), table, func(row []any) error {
		texts := make([]string, len(row))
		for i, v := range row {
			if texts[i] = nullMarker; v != nil {
				texts[i] = fmt.Sprint(v)
			}
		}
		all = append(all, texts)
		return nil
	})
	slices.SortFunc(all, slices.Compare)
	return all, s.layout.translate(err)
}

func (t *tracker) isTableHeld(name string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Contains(t.state.HeldTables, name)
}

// tableQuerier returns the querier for the served rows of a small table.
func (d *DB) tableQuerier(name string) (querier, error) {
	if t := d.tracker(); t != nil && t.isTableHeld(name) {
		return t.cache.current()
	}
	return d.querier(allowCache)
}

// heldTables returns the served rows of the held tables. t.mu must be held.
func (t *tracker) heldTables() (held []mirrorTable) {
	for _, table := range smallTables {
		if slices.Contains(t.state.HeldTables, table.name) {
			held = append(held, mirrorTable{table.name, table.cols, t.tables[table.name]})
		}
	}
	return held
}

// writeBackTables stores the rows of the given tables, if they are held, in the external database.
func (t *tracker) writeBackTables(ctx context.Context, names []string) error {
	var held []mirrorTable
	t.locked(func() { held = t.heldTables() })
	held = slices.DeleteFunc(held, func(table mirrorTable) bool { return !slices.Contains(names, table.Table) })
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
type writeBackTable mirrorTable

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
			case row[i] == nullMarker, w.Table == tenantsTable && col == "id":
			case strings.HasPrefix(col, "gmt_"):
				ms, _ := strconv.ParseInt(row[i], 10, 64) // an invalid time becomes the epoch
				cols, args = append(cols, col), append(args, tx.layout.tenantTimeValue(time.UnixMilli(ms)))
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
