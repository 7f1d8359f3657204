package persistence

import (
	"fmt"
	"time"
)

// Op codes for users, roles and permissions. They are stored in the Raft log and must never change.
const (
	opCreateUser         opCode = 400
	opUpdatePassword     opCode = 401
	opRemoveUser         opCode = 402
	opCreateDisabledUser opCode = 403
	opUpdateUser         opCode = 404
	opAddRole            opCode = 410
	opRemoveRole         opCode = 411
	opAddPermission      opCode = 420
	opRemovePermission   opCode = 421
	opRevokeTokens       opCode = 430
	opAccountBatch       opCode = 490
)

// columnValue is a name in a column of an account table.
type columnValue struct{ column, value string }

// execOnNames runs an UPDATE or DELETE on the rows that have exactly the given names. A MySQL
// comparison alone would also match names that differ in case, accents or trailing spaces, which
// are different accounts in memory.
func (t *txn) execOnNames(statement string, args []any, names ...columnValue) (int64, error) {
	var clauses []string
	for _, n := range names {
		clauses, args = append(clauses, n.column+" = ?"), append(args, n.value) // uses the index
		if t.layout.dialect == mysqlDialect {
			clauses, args = append(clauses, "HEX(CONVERT("+n.column+" USING utf8mb4)) = ?"), append(args, fmt.Sprintf("%X", n.value))
		}
	}
	return t.exec(statement+whereClause(clauses), args...)
}

// CreateUser creates a user. It fails with ErrExists if the name is taken.
type CreateUser struct {
	Name     string
	Password string // a bcrypt hash
	// First is an optional role to grant to the new user. The op fails with ErrConflict if any user
	// already has that role, which ensures that the first administrator is created only once.
	First string `json:",omitempty"`

	Disabled bool `json:",omitempty"` // requires log version 9
}

func (u CreateUser) code() opCode {
	if u.Disabled {
		return opCreateDisabledUser
	}
	return opCreateUser
}

func (CreateUser) rejectsEarly() {}

func (u CreateUser) run(tx *txn) (Result, error) {
	if !fitsColumns(u) {
		return Result{}, ErrValue
	}
	if err := tx.lockUsers(); err != nil {
		return Result{}, err
	}
	var n int64
	if u.First != "" {
		if _, err := tx.queryRow("SELECT COUNT(*) FROM roles WHERE role = ?", []any{u.First}, &n); err != nil || n > 0 {
			return Result{}, firstErr(err, ErrConflict)
		}
	}
	if _, err := tx.queryRow("SELECT COUNT(*) FROM users WHERE username = ?", []any{u.Name}, &n); err != nil || n > 0 {
		return Result{}, firstErr(err, ErrExists)
	}
	if _, err := tx.exec("INSERT INTO users (username, password, enabled) VALUES (?,?,?)", u.Name, u.Password, !u.Disabled); err != nil {
		return Result{}, err
	}
	if u.First != "" {
		if _, err := (AddRole{Role: u.First, User: u.Name}).run(tx); err != nil {
			return Result{}, err
		}
	}
	return Result{N: 1}, nil
}

// UpdatePassword sets a user's password. Result.N is 0 if the user does not exist.
type UpdatePassword struct {
	Name     string
	Password string // a bcrypt hash

	Enabled *bool `json:",omitempty"` // if not nil, also enables or disables the user; requires log version 9
}

func (p UpdatePassword) code() opCode {
	if p.Enabled != nil {
		return opUpdateUser
	}
	return opUpdatePassword
}

func (UpdatePassword) rejectsEarly() {}

func (p UpdatePassword) run(tx *txn) (Result, error) {
	if !fitsWidth(p.Password, 500) {
		return Result{}, ErrValue
	}
	statement, args := "UPDATE users SET password = ?", []any{p.Password}
	if p.Enabled != nil {
		statement, args = statement+", enabled = ?", append(args, *p.Enabled)
	}
	n, err := tx.execOnNames(statement, args, columnValue{"username", p.Name})
	return Result{N: n}, err
}

// RemoveUser deletes a user and their preferences. As in Nacos, role assignments remain, unless
// Roles is set. Result.N is 0 if the user does not exist.
type RemoveUser struct {
	Name  string
	Roles bool `json:",omitempty"` // also delete the user's role assignments
}

func (RemoveUser) code() opCode  { return opRemoveUser }
func (RemoveUser) rejectsEarly() {}

func (u RemoveUser) run(tx *txn) (Result, error) {
	n, err := tx.execOnNames("DELETE FROM users", nil, columnValue{"username", u.Name})
	if err == nil && u.Roles {
		_, err = tx.execOnNames("DELETE FROM roles", nil, columnValue{"username", u.Name})
	}
	if err == nil {
		err = tx.deletePreferences(u.Name)
	}
	return Result{N: n}, err
}

// AddRole grants a role to a user. It fails with ErrExists if the user already has the role.
type AddRole struct{ Role, User string }

func (AddRole) code() opCode  { return opAddRole }
func (AddRole) rejectsEarly() {}

func (r AddRole) run(tx *txn) (Result, error) {
	if !fitsColumns(r) {
		return Result{}, ErrValue
	}
	var n int64
	if _, err := tx.queryRow("SELECT COUNT(*) FROM roles WHERE username = ? AND role = ?", []any{r.User, r.Role}, &n); err != nil || n > 0 {
		return Result{}, firstErr(err, ErrExists)
	}
	_, err := tx.exec("INSERT INTO roles (username, role) VALUES (?,?)", r.User, r.Role)
	return Result{N: 1}, err
}

// RemoveRole revokes a role from a user, or from all users if User is empty.
type RemoveRole struct{ Role, User string }

func (RemoveRole) code() opCode  { return opRemoveRole }
func (RemoveRole) rejectsEarly() {}

func (r RemoveRole) run(tx *txn) (Result, error) {
	names := []columnValue{{"role", r.Role}}
	if r.User != "" {
		names = append(names, columnValue{"username", r.User})
	}
	n, err := tx.execOnNames("DELETE FROM roles", nil, names...)
	return Result{N: n}, err
}

// AddPermission grants a permission to a role. It fails with ErrExists if the role already has the
// permission.
type AddPermission struct{ Role, Resource, Action string }

func (AddPermission) code() opCode  { return opAddPermission }
func (AddPermission) rejectsEarly() {}

func (p AddPermission) run(tx *txn) (Result, error) {
	if !fitsColumns(p) {
		return Result{}, ErrValue
	}
	if err := tx.checkResourceWidth(p.Resource); err != nil {
		return Result{}, err
	}
	var n int64
	if _, err := tx.queryRow("SELECT COUNT(*) FROM permissions WHERE role = ? AND resource = ? AND action = ?", []any{p.Role, p.Resource, p.Action}, &n); err != nil || n > 0 {
		return Result{}, firstErr(err, ErrExists)
	}
	_, err := tx.exec("INSERT INTO permissions (role, resource, action) VALUES (?,?,?)", p.Role, p.Resource, p.Action)
	return Result{N: 1}, err
}

// ErrNarrow is the ErrValue for a permission resource that requires the wider column of a newer
// Nacos schema.
var ErrNarrow = fmt.Errorf("%w: the resource does not fit in the column permissions.resource", ErrValue)

// checkResourceWidth returns ErrNarrow if a resource does not fit its column. Without strict mode,
// MySQL would truncate it and so grant a different permission.
func (t *txn) checkResourceWidth(resource string) error {
	const narrowest = 128 // the width in Nacos 2.5
	if !t.layout.external || fitsWidth(resource, narrowest) {
		return nil
	}
	var limit int
	_, err := t.queryRow("SELECT COALESCE(character_maximum_length, 512) FROM information_schema.columns WHERE "+t.layout.schemaFilter+" AND table_name = 'permissions' AND column_name = 'resource'", nil, &limit)
	if err == nil && !fitsWidth(resource, limit) {
		return ErrNarrow
	}
	return err
}

// RemovePermission revokes a permission from a role.
type RemovePermission struct{ Role, Resource, Action string }

func (RemovePermission) code() opCode  { return opRemovePermission }
func (RemovePermission) rejectsEarly() {}

func (p RemovePermission) run(tx *txn) (Result, error) {
	n, err := tx.execOnNames("DELETE FROM permissions", nil, columnValue{"role", p.Role}, columnValue{"resource", p.Resource}, columnValue{"action", p.Action})
	return Result{N: n}, err
}

// RevokeTokens invalidates a user's tokens that were issued before the given time. An empty User
// means all users. The stored cutoff time only ever moves forward.
type RevokeTokens struct {
	User   string
	Before time.Time
}

func (RevokeTokens) code() opCode  { return opRevokeTokens }
func (RevokeTokens) rejectsEarly() {}

func (RevokeTokens) requiredTable(*layout) string { return "pharos_revocations" }

func (t RevokeTokens) run(tx *txn) (Result, error) {
	at := t.Before.UnixMilli()
	const raise = "UPDATE pharos_revocations SET issued_before = CASE WHEN issued_before < ? THEN ? ELSE issued_before END WHERE username = ?"
	n, err := tx.exec(raise, at, at, t.User)
	if err == nil && n == 0 {
		_, err = tx.exec("INSERT INTO pharos_revocations (username, issued_before) VALUES (?,?)"+tx.layout.ignoreDuplicates("username"), t.User, at)
	}
	if err == nil && n == 0 { // another node may have inserted an earlier time meanwhile
		_, err = tx.exec(raise, at, at, t.User)
	}
	return Result{N: 1}, err
}
