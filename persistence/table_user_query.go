package persistence

import (
	"context"
	"database/sql"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/persistence/internal/smalltable"
)

// Match is a search filter on a name. An empty Text matches every name.
type Match struct {
	Text string
	Blur bool // treat "*" in Text as a wildcard instead of matching exactly
}

// where appends the filter's condition on column to clauses, and its argument to args.
func (m Match) where(l *layout, column string, clauses []string, args []any) ([]string, []any) {
	if m.Text == "" {
		return clauses, args
	}
	if !m.Blur {
		return append(clauses, column+" = ?"), append(args, m.Text)
	}
	c, a := l.like(column, m.Text, true, false)
	return append(clauses, c), append(args, a)
}

func whereClause(clauses []string) string {
	if len(clauses) == 0 {
		return ""
	}
	return " WHERE " + strings.Join(clauses, " AND ")
}

const userColumns = "username, password, enabled"

// scanners returns the scan destinations for userColumns.
func (u *User) scanners() []any {
	return []any{stringScanner{&u.Name}, stringScanner{&u.Password}, disabledScanner{&u.Disabled}}
}

// disabledScanner reads the column enabled, which is a number in MySQL, a boolean in PostgreSQL, and
// the text of either in the local copy. NULL counts as enabled.
type disabledScanner struct{ disabled *bool }

// Scan implements sql.Scanner.
func (s disabledScanner) Scan(v any) error {
	var text string
	err := stringScanner{&text}.Scan(v)
	*s.disabled = meansDisabled(text)
	return err
}

func meansDisabled(enabled string) bool { return enabled == "0" || enabled == "false" }

// User returns a user, or nil if it does not exist.
func (d *DB) User(ctx context.Context, name string) (*User, error) {
	s, err := d.tableQuerier(smalltable.Users)
	if err != nil {
		return nil, err
	}
	var u User
	ok, err := s.queryRow(ctx, "SELECT "+userColumns+" FROM users WHERE username = ?", []any{name}, u.scanners()...)
	if !ok {
		return nil, err
	}
	return &u, nil
}

// Users returns one page of matching users, ordered by name.
func (d *DB) Users(ctx context.Context, name Match, pageNo, size int) (Page[User], error) {
	s, err := d.tableQuerier(smalltable.Users)
	if err != nil {
		return Page[User]{}, err
	}
	w, args := name.where(s.layout, "username", nil, nil)
	return queryPage(ctx, s, userColumns, " FROM users"+whereClause(w), args, " ORDER BY username", pageNo, size,
		func(r *sql.Rows, u *User) error { return r.Scan(u.scanners()...) })
}

// Roles returns one page of matching role assignments.
func (d *DB) Roles(ctx context.Context, user, role Match, pageNo, size int) (Page[Role], error) {
	s, err := d.tableQuerier(smalltable.Roles)
	if err != nil {
		return Page[Role]{}, err
	}
	w, args := user.where(s.layout, "username", nil, nil)
	w, args = role.where(s.layout, "role", w, args)
	return queryPage(ctx, s, "role, username", " FROM roles"+whereClause(w), args, " ORDER BY role, username", pageNo, size,
		func(r *sql.Rows, v *Role) error { return r.Scan(stringScanner{&v.Role}, stringScanner{&v.User}) })
}

// Permissions returns one page of the permissions of matching roles.
func (d *DB) Permissions(ctx context.Context, role Match, pageNo, size int) (Page[Permission], error) {
	s, err := d.tableQuerier(smalltable.Permissions)
	if err != nil {
		return Page[Permission]{}, err
	}
	w, args := role.where(s.layout, "role", nil, nil)
	return queryPage(ctx, s, "role, resource, action", " FROM permissions"+whereClause(w), args, " ORDER BY role, resource, action", pageNo, size,
		func(r *sql.Rows, v *Permission) error {
			return r.Scan(stringScanner{&v.Role}, stringScanner{&v.Resource}, stringScanner{&v.Action})
		})
}

// Revocations lists the token revocations, ordered by user.
func (d *DB) Revocations(ctx context.Context) ([]Revocation, error) {
	s, err := d.tableQuerier(smalltable.Revocations)
	if err != nil {
		return nil, err
	}
	if err := s.layout.pharosTables.refresh(ctx, s.run); err != nil { // another node may have created the table
		return nil, err
	}
	if !s.layout.hasPharosTable("pharos_revocations") {
		return nil, nil
	}
	return queryAll(ctx, s, "SELECT username, issued_before FROM pharos_revocations ORDER BY username", nil, func(r *sql.Rows, v *Revocation) error {
		var at int64
		err := r.Scan(&v.User, &at)
		v.Before = time.UnixMilli(at).UTC()
		return err
	})
}
