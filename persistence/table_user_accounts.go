package persistence

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/persistence/internal/reconcile"
	"github.com/pharos-registry/pharos/persistence/internal/smalltable"
)

// Accounts is an immutable state of the users, roles, permissions and revocations.
type Accounts struct{ rows map[string][][]string }

// Accounts returns the accounts that this node serves. With an external database that the node follows, it
// performs no I/O; see [External.SyncAccounts].
func (d *DB) Accounts(ctx context.Context) (Accounts, error) {
	if t := d.tracker(); t != nil && t.ServesAccounts() {
		return Accounts{t.state.Tables(smalltable.AccountNames())}, nil
	}
	if t := d.tracker(); t != nil && t.cache != nil && d.external.primary.Load() == nil && ctx.Value(withoutFallbackKey{}) == nil {
		return Accounts{t.state.Tables(smalltable.AccountNames())}, nil // the outage began before the first read
	}
	rows, err := d.readAccountTables(ctx)
	return Accounts{rows}, err
}

// SyncAccounts is [DB.Sync] for the accounts alone. It returns ErrNoFallback during an outage, and does nothing
// unless the node follows the database.
func (x *External) SyncAccounts(ctx context.Context) error {
	switch t := x.tracker(); {
	case t == nil:
		return nil
	case x.external.primary.Load() == nil:
		return ErrNoFallback
	default:
		return t.SyncAccounts(ctx)
	}
}

// readAccountTables reads from the primary, because a lagging replica must not bring back revoked access.
func (d *DB) readAccountTables(ctx context.Context) (all map[string][][]string, _ error) {
	q, err := d.querier(liveOnly)
	if err != nil {
		return nil, err
	}
	err = d.ReadOnPrimary(ctx, func(ctx context.Context) error {
		all = map[string][][]string{}
		names, err := q.existingTables(ctx, smalltable.AccountNames())
		for i := 0; i < len(names) && err == nil; i++ {
			all[names[i]], err = q.readTableRows(ctx, smalltable.Named(names[i]), "")
		}
		return err
	})
	return all, err
}

// existingTables omits the Pharos tables that no node has created yet. It modifies names.
func (q querier) existingTables(ctx context.Context, names []string) (_ []string, err error) {
	if slices.ContainsFunc(names, q.layout.lacksPharosTable) {
		err = q.layout.pharosTables.refresh(ctx, q.run)
	}
	return slices.DeleteFunc(names, q.layout.lacksPharosTable), err
}

func (l *layout) lacksPharosTable(name string) bool {
	return strings.HasPrefix(name, "pharos_") && !l.hasPharosTable(name)
}

func convertRows[T any](rows [][]string, convert func(row []string) T) []T {
	all := make([]T, len(rows))
	for i, row := range rows {
		all[i] = convert(row)
	}
	return all
}

func millisOf(text string) time.Time {
	ms, _ := strconv.ParseInt(text, 10, 64) // an invalid time becomes the epoch
	return time.UnixMilli(ms).UTC()
}

// Users returns all users.
func (a Accounts) Users() []User {
	return convertRows(a.rows[smalltable.Users], func(row []string) User {
		return User{Name: row[0], Password: row[1], Disabled: meansDisabled(row[2])}
	})
}

// Roles returns all role assignments.
func (a Accounts) Roles() []Role {
	return convertRows(a.rows[smalltable.Roles], func(row []string) Role { return Role{User: row[0], Role: row[1]} })
}

// Revocations returns all token revocations.
func (a Accounts) Revocations() []Revocation {
	return convertRows(a.rows[smalltable.Revocations], func(row []string) Revocation { return Revocation{User: row[0], Before: millisOf(row[1])} })
}

// EndedSessions returns all revoked console sessions.
func (a Accounts) EndedSessions() []EndedSession {
	return convertRows(a.rows[smalltable.EndedSessions], func(row []string) EndedSession {
		s := EndedSession{ID: row[0], User: row[1], Kept: row[2], Expires: millisOf(row[4])}
		if row[3] != "0" {
			s.ID, s.Before = "", millisOf(row[3])
		}
		return s
	})
}

// PermissionsSince returns all permissions of each role whose permissions differ from those in old, which may be
// the zero value. The list is empty for a role that has lost its last permission.
func (a Accounts) PermissionsSince(old Accounts) map[string][]Permission {
	changed := map[string][]Permission{}
	rows, previous := a.rows[smalltable.Permissions], old.rows[smalltable.Permissions]
	for i, j := 0, 0; i < len(rows) || j < len(previous); {
		switch order := compareRowsAt(rows, previous, i, j); {
		case order < 0:
			changed[rows[i][0]], i = nil, i+1
		case order > 0:
			changed[previous[j][0]], j = nil, j+1
		default:
			i, j = i+1, j+1
		}
	}
	for role := range changed {
		i, _ := slices.BinarySearchFunc(rows, role, func(row []string, role string) int { return strings.Compare(row[0], role) })
		for ; i < len(rows) && rows[i][0] == role; i++ {
			changed[role] = append(changed[role], Permission{Role: role, Resource: rows[i][1], Action: rows[i][2]})
		}
	}
	return changed
}

// compareRowsAt compares a[i] with b[j]. The end of a list follows all rows.
func compareRowsAt(a, b [][]string, i, j int) int {
	switch {
	case i == len(a):
		return 1
	case j == len(b):
		return -1
	case &a[i][0] == &b[j][0]: // an edit keeps the other rows
		return 0
	}
	return slices.Compare(a[i], b[j])
}

// AccountKeys selects rows of the accounts by key.
type AccountKeys struct {
	Users    []string // the rows of these users
	Holders  []string // the roles of these users and groups, and the permissions of those roles
	Roles    []string // the permissions and the holders of these roles
	Tokens   []string // the token revocations of these users
	Sessions []string // the revocations of all sessions of these users

	OnlyIfUsersDiffer bool // select the other rows only if a row of Users has changed
}

// LookUpAccounts serves the changes to the selected rows of an external database. If there are any, it calls
// onChange one round trip before it returns. If needsSync is true, only [External.SyncAccounts] can apply the changes.
func (x *External) LookUpAccounts(ctx context.Context, k AccountKeys, onChange func()) (needsSync bool, _ error) {
	t := x.tracker()
	if t == nil || !t.ServesAccounts() {
		return true, nil
	}
	q, err := x.querier(liveOnly)
	if err != nil {
		return false, err
	}
	err = x.ReadOnPrimary(ctx, func(ctx context.Context) error {
		l := accountLookup{state: t.state, q: q, start: t.state.BeginRead()}
		l.run(ctx, &k)
		if l.err != nil {
			return l.err
		}
		var changed []string
		changed, needsSync = t.state.ApplyLookups(l.differing, l.start)
		if len(changed) > 0 {
			x.feed.emitTables(changed, Reloaded, nil)
			onChange()
		}
		return nil
	})
	return needsSync, err
}

// accountLookup compares rows with the served rows, until it fails.
type accountLookup struct {
	state *reconcile.Tracker
	q     querier
	start reconcile.ReadStart // precedes the first query, whose snapshot the later ones share

	differing []reconcile.Lookup
	err       error
}

func (l *accountLookup) run(ctx context.Context, k *AccountKeys) {
	l.compare(ctx, smalltable.Users, k.Users)
	if k.OnlyIfUsersDiffer && len(l.differing) == 0 {
		return
	}
	holders, roles, sessions := slices.Clone(k.Holders), slices.Clone(k.Roles), make([]string, len(k.Sessions))
	for _, row := range l.read(ctx, smalltable.Roles, "role", k.Roles) {
		holders = append(holders, row[0])
	}
	for _, row := range l.compare(ctx, smalltable.Roles, holders) {
		roles = append(roles, row[1])
	}
	l.compare(ctx, smalltable.Permissions, roles)
	l.compare(ctx, smalltable.Revocations, k.Tokens)
	for i, user := range k.Sessions {
		sessions[i] = EndSession{User: user}.rowID()
	}
	l.compare(ctx, smalltable.EndedSessions, sessions)
}

// compare returns the rows whose first column matches one of the values.
func (l *accountLookup) compare(ctx context.Context, table string, values []string) [][]string {
	const maxValues = 1000
	values = values[:min(len(values), maxValues)]
	rows := l.read(ctx, table, smalltable.Named(table).Columns()[0], values)
	found := reconcile.Lookup{Table: table, Values: values, Rows: rows}
	if len(values) > 0 && l.err == nil && l.state.DiffersFrom(found, l.start) {
		l.differing = append(l.differing, found)
	}
	return rows
}

func (l *accountLookup) read(ctx context.Context, table, column string, values []string) (rows [][]string) {
	if len(values) == 0 || l.err != nil {
		return nil
	}
	var existing []string
	existing, l.err = l.q.existingTables(ctx, []string{table})
	if len(existing) == 0 || l.err != nil {
		return nil
	}
	args := make([]any, len(values))
	for i, v := range values {
		args[i] = v
	}
	rows, l.err = l.q.readTableRows(ctx, smalltable.Named(table), " WHERE "+column+" IN (?"+strings.Repeat(",?", len(args)-1)+")", args...)
	return rows
}
