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

// columnsOfSmallTable returns "" for an unknown table.
func columnsOfSmallTable(name string) string {
	if i := slices.IndexFunc(smallTables, func(t smallTable) bool { return t.name == name }); i >= 0 {
		return smallTables[i].cols
	}
	return ""
}

// lookAtTables applies the changes to the small tables. A node has written to the given tables.
func (t *tracker) lookAtTables(ctx context.Context, writtenTables []string) error {
	if writtenTables != nil {
		ctx = OnPrimary(ctx)
	}
	return t.tablesTurn.run(ctx, func(ctx context.Context) error {
		var tables []reconcile.Table
		for _, table := range smallTables {
			served := t.TableRows(table.name)
			rows, err := t.db.readSmallTable(ctx, table, served)
			if err != nil {
				return err
			}
			tables = append(tables, reconcile.Table{
				Name: table.name, Rows: rows, Emptied: len(served) > 0 && len(rows) == 0 && table.name != preferencesTable,
				Written: slices.Contains(writtenTables, table.name), Essential: table.name == usersTable || table.name == rolesTable,
			})
		}
		changed, err := t.ApplyTables(ctx, tables, func() error { return t.syncConfigs(OnPrimary(ctx), &SyncScope{Modified: true}) })
		t.db.feed.emitTables(changed, Reloaded)
		return err
	})
}

func (t *tracker) lookAtHeldTables(ctx context.Context) error {
	if len(t.HeldTables()) == 0 {
		return nil
	}
	return t.lookAtTables(ctx, nil)
}

// readSmallTable returns the rows of a table. It confirms on the primary that they differ from served.
func (d *DB) readSmallTable(ctx context.Context, table smallTable, served [][]string) ([][]string, error) {
	q, err := d.querier(liveOnly)
	if err != nil || (strings.HasPrefix(table.name, "pharos_") && !q.layout.hasPharosTable(table.name)) {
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
			texts[i] = nullMarker
			if v != nil {
				texts[i] = fmt.Sprint(v)
			}
		}
		all = append(all, texts)
		return nil
	})
	slices.SortFunc(all, slices.Compare)
	return all, s.layout.translate(err)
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
	for _, table := range smallTables {
		if rows, ok := all[table.name]; ok {
			held = append(held, localCopyTable{table.name, table.cols, rows})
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
