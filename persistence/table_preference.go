package persistence

import (
	"context"
	"database/sql"

	"github.com/pharos-registry/pharos/persistence/internal/smalltable"
)

// opPutPreference is stored in the Raft log and must never change.
const opPutPreference opCode = 450

// PutPreference stores a user preference, or deletes it if Value is empty. It fails with ErrTooMany
// if it would exceed Bounds.
type PutPreference struct {
	User, Name string
	Value      string `json:",omitempty"`
	Bounds     PreferenceBounds
}

// PreferenceBounds limits the storage that preferences use.
type PreferenceBounds struct {
	Names int64 // preferences per user
	Bytes int64 // total size of one user's values
	Rows  int64 // preferences across all users
}

func (PutPreference) code() opCode { return opPutPreference }

func (PutPreference) requiredTable(*layout) string { return smalltable.Preferences }

func (p PutPreference) run(tx *txn) (Result, error) {
	if !fitsWidth(p.User, 255) || !fitsWidth(p.Name, 64) {
		return Result{}, ErrValue
	}
	n, err := tx.exec("DELETE FROM pharos_preferences WHERE username = ? AND name = ?", p.User, p.Name)
	if err != nil || p.Value == "" {
		return Result{N: n}, err
	}
	var names, bytes, rows int64
	if _, err := tx.queryRow("SELECT COUNT(*), COALESCE(SUM("+tx.layout.byteLength.apply("value")+"), 0) FROM pharos_preferences WHERE username = ?", []any{p.User}, &names, &bytes); err != nil {
		return Result{}, err
	}
	if _, err := tx.queryRow("SELECT COUNT(*) FROM pharos_preferences", nil, &rows); err != nil {
		return Result{}, err
	}
	if names >= p.Bounds.Names || bytes+int64(len(p.Value)) > p.Bounds.Bytes || rows >= p.Bounds.Rows {
		return Result{}, ErrTooMany
	}
	_, err = tx.exec("INSERT INTO pharos_preferences (username, name, value) VALUES (?,?,?)", p.User, p.Name, p.Value)
	return Result{N: 1}, err
}

// Preference is one preference of a user.
type Preference struct{ User, Name, Value string }

// Preferences lists the preferences of a user.
func (d *DB) Preferences(ctx context.Context, user string) ([]Preference, error) {
	return d.preferences(ctx, " WHERE username = ?", user)
}

func (d *DB) preferences(ctx context.Context, where string, args ...any) ([]Preference, error) {
	s, err := d.querier(allowCache)
	if err != nil {
		return nil, err
	}
	if err := s.layout.pharosTables.refresh(ctx, s.run); err != nil { // another node may have created the table
		return nil, err
	}
	if !s.layout.hasPharosTable(smalltable.Preferences) {
		return nil, nil
	}
	return queryAll(ctx, s, "SELECT username, name, value FROM pharos_preferences"+where+" ORDER BY username, name", args,
		func(r *sql.Rows, v *Preference) error { return r.Scan(&v.User, &v.Name, &v.Value) })
}

// deletePreferences deletes a user's preferences, so that a new user with the same name does not
// inherit them.
func (t *txn) deletePreferences(user string) error {
	if !t.layout.hasPharosTable(smalltable.Preferences) {
		return nil
	}
	_, err := t.execOnNames("DELETE FROM pharos_preferences", nil, columnValue{"username", user})
	return err
}
