// Package smalltable lists the tables of accounts and namespaces. A node keeps each of them in memory, and
// compares it as a whole. A row is a list of strings.
package smalltable

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/pharos-registry/pharos/persistence/internal/reconcile"
)

// The names of the tables.
const (
	Users         = "users"
	Roles         = "roles"
	Permissions   = "permissions"
	Revocations   = "pharos_revocations"
	EndedSessions = "pharos_ended_sessions"
	Preferences   = "pharos_preferences"
	Tenants       = "tenant_info"
	Policies      = "pharos_namespace_policies"
)

// Kind is the kind of data in a table. Changes to a table of the zero kind yield no event.
type Kind uint8

// The kinds of data.
const (
	Accounts Kind = iota + 1
	Namespaces
)

// Table describes a small table.
type Table struct {
	Name, Cols string
	KeyColumns int // the number of leading columns that identify a row
	Kind       Kind
}

// All lists the small tables. It must not be modified.
//
//nolint:gochecknoglobals // a table
var All = []Table{
	{Tenants, "id, kp, tenant_id, tenant_name, tenant_desc, create_source, gmt_create, gmt_modified", 1, Namespaces},
	{Users, "username, password, enabled", 1, Accounts},
	{Roles, "username, role", 2, Accounts},
	{Permissions, "role, resource, action", 3, Accounts},
	{Revocations, "username, issued_before", 1, Accounts},
	{EndedSessions, "id, username, kept, issued_before, expires", 1, Accounts},
	{Name: Preferences, Cols: "username, name, value", KeyColumns: 2},
	{Policies, "tenant_id, policy", 1, Namespaces},
}

// Named returns the zero value for an unknown table.
func Named(name string) Table {
	if i := slices.IndexFunc(All, func(t Table) bool { return t.Name == name }); i >= 0 {
		return All[i]
	}
	return Table{}
}

// Names returns the names of all tables.
func Names() (names []string) {
	for _, table := range All {
		names = append(names, table.Name)
	}
	return names
}

// IsInAccounts reports whether the named table is part of the accounts.
func IsInAccounts(name string) bool { return Named(name).Kind == Accounts }

// AccountNames returns the names of the tables of the accounts.
func AccountNames() []string {
	return slices.DeleteFunc(Names(), func(name string) bool { return !IsInAccounts(name) })
}

// Columns returns the elements of Cols.
func (t Table) Columns() []string { return strings.Split(t.Cols, ", ") }

// Fits reports whether rows from a peer are sorted and have the columns of a known table.
func (t Table) Fits(rows [][]string) bool {
	width := len(t.Columns())
	return t.Name != "" && slices.IsSortedFunc(rows, slices.Compare) && !slices.ContainsFunc(rows, func(row []string) bool { return len(row) != width })
}

// AreValidEdits reports whether edits fit their tables, and are text that JSON does not alter.
func AreValidEdits(edits []reconcile.Edit) bool {
	isBinary := func(row []string) bool {
		return slices.ContainsFunc(row, func(value string) bool { return !utf8.ValidString(value) })
	}
	return !slices.ContainsFunc(edits, func(e reconcile.Edit) bool {
		table := Named(e.Table)
		return table.Name == "" || len(e.Key) != table.KeyColumns || isBinary(e.Key) || !table.Fits(e.Rows) ||
			slices.ContainsFunc(e.Rows, func(row []string) bool { return isBinary(row) || !slices.Equal(row[:len(e.Key)], e.Key) })
	})
}
