package persistence

import (
	"slices"
	"strconv"

	"github.com/pharos-registry/pharos/persistence/internal/reconcile"
	"github.com/pharos-registry/pharos/persistence/internal/smalltable"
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
func (t *tracking) runEditing(tx *txn, op Op) (Result, error) {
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
	if x.err == nil && !missedRows && smalltable.AreValidEdits(x.edits) {
		res.Edits = x.edits
		t.state.StampEdits(res.Edits)
	}
	return res, x.err
}

// addRemoved adds the rows that op is about to delete.
func (x *editor) addRemoved(op Op) {
	l := x.tx.layout
	switch o := op.(type) {
	case RemoveUser:
		x.remove(smalltable.Users, o.Name)
		if o.Roles {
			x.removeRoles(0, "username", o.Name)
		}
	case RemoveRole:
		if o.User == "" {
			x.removeRoles(1, "role", o.Role)
		} else {
			x.remove(smalltable.Roles, o.User, o.Role)
		}
	case RemovePermission:
		x.remove(smalltable.Permissions, o.Role, o.Resource, o.Action)
	case RemoveTenant:
		cond, args := l.tenantCondition(o.ID)
		for _, row := range x.read(smalltable.Tenants, cond+" FOR UPDATE", args...) {
			x.remove(smalltable.Tenants, row[0])
		}
		x.remove(smalltable.Policies, o.ID)
	case PutPolicy:
		if o.Policy == "" {
			x.remove(smalltable.Policies, o.Tenant)
		}
	}
}

// addWritten adds the rows that op has inserted or updated. It reads those that op does not determine.
func (x *editor) addWritten(op Op) {
	switch o := op.(type) {
	case CreateUser:
		x.put(smalltable.Users, []string{o.Name, o.Password, x.boolText(!o.Disabled)})
		if o.First != "" {
			x.put(smalltable.Roles, []string{o.Name, o.First})
		}
	case UpdatePassword:
		rows := x.read(smalltable.Users, "username = ?", o.Name)
		x.put(smalltable.Users, slices.DeleteFunc(rows, func(row []string) bool { return row[0] != o.Name })...)
	case AddRole:
		x.put(smalltable.Roles, []string{o.User, o.Role})
	case AddPermission:
		x.put(smalltable.Permissions, []string{o.Role, o.Resource, o.Action})
	case RevokeTokens:
		x.put(smalltable.Revocations, x.read(smalltable.Revocations, "username = ? FOR UPDATE", o.User)...)
	case EndSession: // the expired rows that it deletes have no effect, and remain until the next read
		x.put(smalltable.EndedSessions, x.read(smalltable.EndedSessions, "id = ?", o.rowID())...)
	case CreateTenant:
		x.putTenant(o.ID)
	case UpdateTenant:
		x.putTenant(o.ID)
	case PutPolicy:
		if o.Policy != "" {
			x.put(smalltable.Policies, []string{o.Tenant, o.Policy})
		}
	}
}

// boolText returns a boolean as readTableRows does.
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
	x.put(smalltable.Tenants, x.read(smalltable.Tenants, cond, args...)...)
}

// removeRoles adds the role assignments that have exactly the given name in a column; see txn.execOnNames.
func (x *editor) removeRoles(index int, column, name string) {
	for _, row := range x.read(smalltable.Roles, column+" = ? FOR UPDATE", name) {
		if row[index] == name {
			x.remove(smalltable.Roles, row...)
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
		key := row[:smalltable.Named(table).KeyColumns]
		if previous == nil || !slices.Equal(key, previous) {
			x.edits = append(x.edits, Edit{Table: table, Key: key})
		}
		last := &x.edits[len(x.edits)-1]
		last.Rows, previous = append(last.Rows, row), key
	}
}

func (x *editor) read(table, cond string, args ...any) (rows [][]string) {
	if x.err == nil {
		rows, x.err = x.tx.querier().readTableRows(x.tx.Statement.Context, smalltable.Named(table), " WHERE "+cond, args...)
	}
	return rows
}
