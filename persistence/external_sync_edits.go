package persistence

import (
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/pharos-registry/pharos/persistence/internal/reconcile"
)

// A write to the accounts or namespaces of an external database returns its effect as edits, so that no node has
// to read the tables again.

// Edit is the effect of a write on the rows of one key in a table of accounts or namespaces.
type Edit = reconcile.Edit

// editor collects the edits of an op in its transaction.
type editor struct {
	tx    *txn
	edits []Edit
	err   error
}

// runEditing runs an op on the small tables, and returns its edits in the result.
func (t *tracker) runEditing(tx *txn, op Op) (Result, error) {
	ops := []Op{op}
	if b, ok := op.(AccountBatch); ok {
		ops = b.Ops()
	}
	x := editor{tx: tx}
	for _, one := range ops {
		x.addRemoved(one)
	}
	if x.err != nil {
		return Result{}, x.err
	}
	res, err := op.run(tx)
	if err != nil {
		return res, err
	}
	for _, one := range ops {
		x.addWritten(one)
	}
	_, removesRole := op.(RemoveRole)
	missedRows := removesRole && res.N > int64(len(x.edits)) // PostgreSQL does not block an insertion meanwhile
	if x.err == nil && !missedRows && areValidEdits(x.edits) {
		res.Edits = x.edits
		t.StampEdits(res.Edits)
	}
	return res, x.err
}

// addRemoved adds the rows that op is about to delete.
func (x *editor) addRemoved(op Op) {
	l := x.tx.layout
	switch o := op.(type) {
	case RemoveUser:
		x.remove(usersTable, o.Name)
		if o.Roles {
			x.removeRoles(0, "username", o.Name)
		}
	case RemoveRole:
		if o.User == "" {
			x.removeRoles(1, "role", o.Role)
		} else {
			x.remove(rolesTable, o.User, o.Role)
		}
	case RemovePermission:
		x.remove(permissionsTable, o.Role, o.Resource, o.Action)
	case RemoveTenant:
		cond, args := l.tenantCondition(o.ID)
		for _, row := range x.read(tenantsTable, cond+" FOR UPDATE", args...) {
			x.remove(tenantsTable, row[0])
		}
		x.remove(policiesTable, o.ID)
	case PutPolicy:
		if o.Policy == "" {
			x.remove(policiesTable, o.Tenant)
		}
	}
}

// addWritten adds the rows that op has inserted or updated. It reads those that op does not determine.
func (x *editor) addWritten(op Op) {
	switch o := op.(type) {
	case CreateUser:
		x.put(usersTable, []string{o.Name, o.Password, x.boolText(!o.Disabled)})
		if o.First != "" {
			x.put(rolesTable, []string{o.Name, o.First})
		}
	case UpdatePassword:
		rows := x.read(usersTable, "username = ?", o.Name)
		x.put(usersTable, slices.DeleteFunc(rows, func(row []string) bool { return row[0] != o.Name })...)
	case AddRole:
		x.put(rolesTable, []string{o.User, o.Role})
	case AddPermission:
		x.put(permissionsTable, []string{o.Role, o.Resource, o.Action})
	case RevokeTokens:
		x.put(revocationsTable, x.read(revocationsTable, "username = ? FOR UPDATE", o.User)...)
	case EndSession: // the expired rows that it deletes have no effect, and remain until the next read
		x.put(endedSessionsTable, x.read(endedSessionsTable, "id = ?", o.rowID())...)
	case CreateTenant:
		x.putTenant(o.ID)
	case UpdateTenant:
		x.putTenant(o.ID)
	case PutPolicy:
		if o.Policy != "" {
			x.put(policiesTable, []string{o.Tenant, o.Policy})
		}
	}
}

// boolText returns a boolean as smallTable.read does.
func (x *editor) boolText(b bool) string {
	switch {
	case x.tx.layout.dialect == postgresDialect:
		return strconv.FormatBool(b)
	case b:
		return "1"
	}
	return "0"
}

func (x *editor) putTenant(id string) {
	cond, args := x.tx.layout.tenantCondition(id)
	x.put(tenantsTable, x.read(tenantsTable, cond, args...)...)
}

// removeRoles adds the role assignments that have exactly the given name in a column; see txn.execOnNames.
func (x *editor) removeRoles(index int, column, name string) {
	for _, row := range x.read(rolesTable, column+" = ? FOR UPDATE", name) {
		if row[index] == name {
			x.remove(rolesTable, row...)
		}
	}
}

func (x *editor) remove(table string, key ...string) {
	x.edits = append(x.edits, Edit{Table: table, Key: key})
}

// put adds sorted rows. A table without a primary key can have several rows with one key.
func (x *editor) put(table string, rows ...[]string) {
	var previous []string
	for _, row := range rows {
		key := row[:smallTableNamed(table).keyColumns]
		if previous == nil || !slices.Equal(key, previous) {
			x.edits = append(x.edits, Edit{Table: table, Key: key})
		}
		last := &x.edits[len(x.edits)-1]
		last.Rows, previous = append(last.Rows, row), key
	}
}

func (x *editor) read(table, cond string, args ...any) (rows [][]string) {
	if x.err == nil {
		rows, x.err = smallTableNamed(table).read(x.tx.Statement.Context, x.tx.querier(), " WHERE "+cond, args...)
	}
	return rows
}

// areValidEdits reports whether edits fit their tables, and are text that JSON does not alter.
func areValidEdits(edits []Edit) bool {
	isBinary := func(row []string) bool {
		return slices.ContainsFunc(row, func(value string) bool { return !utf8.ValidString(value) })
	}
	return !slices.ContainsFunc(edits, func(e Edit) bool {
		table := smallTableNamed(e.Table)
		return table.name == "" || len(e.Key) != table.keyColumns || isBinary(e.Key) || !table.fits(e.Rows) ||
			slices.ContainsFunc(e.Rows, func(row []string) bool { return isBinary(row) || !slices.Equal(row[:len(e.Key)], e.Key) })
	})
}

// commitEdits serves a local write to the given small tables.
func (t *tracker) commitEdits(op Op, tables []string, edits []Edit) {
	if len(edits) == 0 || !t.CommitEdits(edits) {
		t.requestTables(tables)
	} else if _, ok := op.(RemoveUser); ok {
		t.requestTables([]string{preferencesTable})
	}
}

// ApplyReportedEdits serves the edits of a peer's writes, and tells the watchers. It performs no I/O. If it
// returns false, the caller must pass the tables to [DB.Sync].
func (x *External) ApplyReportedEdits(edits []Edit) bool {
	t := x.tracker()
	if t == nil || len(edits) == 0 || !areValidEdits(edits) {
		return false
	}
	isCertain := t.ApplyEdits(edits)
	var tables []string
	for i := range edits {
		tables = append(tables, edits[i].Table)
	}
	x.feed.emitTables(slices.Compact(tables), Reloaded, nil)
	return isCertain
}
