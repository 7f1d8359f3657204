package persistence

import (
	"context"
	"crypto/sha256"
	"database/sql"
	"encoding/hex"
	"time"

	"github.com/pharos-registry/pharos/persistence/internal/smalltable"
)

// opEndSession is stored in the Raft log and must never change.
const opEndSession opCode = 440

// EndSession revokes one console session, or all of a user's sessions if ID is empty. It also
// deletes expired revocations. Revoking a single session fails with ErrTooMany if the user already
// has Max revocations.
type EndSession struct {
	User    string
	ID      string    `json:",omitempty"` // "" revokes all sessions issued up to Before
	Before  time.Time `json:",omitzero"`  // latest issue time to revoke, in whole seconds
	Kept    string    `json:",omitempty"` // if ID is "", the ID of a session to exempt unless it is already revoked
	Since   time.Time `json:",omitzero"`  // issue time of the exempt session
	Expires time.Time // when the last revoked session would have expired
	Now     time.Time // revocations that expired before this time are deleted
	Max     int64     // maximum number of revocations per user
}

func (EndSession) code() opCode { return opEndSession }

func (EndSession) requiredTable(*layout) string { return smalltable.EndedSessions }

// rowID returns the primary key of the op's row. The key that revokes all of a user's sessions has
// a fixed length and cannot collide with a session ID.
func (o EndSession) rowID() string {
	if o.ID != "" {
		return o.ID
	}
	sum := sha256.Sum256([]byte(o.User))
	return "all of " + hex.EncodeToString(sum[:])
}

func (o EndSession) run(tx *txn) (Result, error) {
	if !fitsWidth(o.User, 255) || !fitsWidth(o.ID, 128) || !fitsWidth(o.Kept, 128) {
		return Result{}, ErrValue
	}
	kept, err := o.survivingSession(tx)
	if err != nil {
		return Result{}, err
	}
	if _, err := tx.exec("DELETE FROM pharos_ended_sessions WHERE expires < ? OR id = ?", o.Now.UnixMilli(), o.rowID()); err != nil {
		return Result{}, err
	}
	var n int64
	if _, err := tx.queryRow("SELECT COUNT(*) FROM pharos_ended_sessions WHERE username = ?", []any{o.User}, &n); err != nil {
		return Result{}, err
	}
	before := int64(0)
	switch {
	case o.ID == "": // one row covers all sessions
		before = max(o.Before.UnixMilli(), 1)
	case n >= o.Max:
		return Result{}, ErrTooMany
	}
	_, err = tx.exec("INSERT INTO pharos_ended_sessions (id, username, kept, issued_before, expires) VALUES (?,?,?,?,?)",
		o.rowID(), o.User, kept, before, o.Expires.UnixMilli())
	return Result{N: 1}, err
}

// survivingSession returns o.Kept, the session to exempt, or "" if o revokes a single session or an
// earlier revocation of all the user's sessions covers o.Kept. If two sessions concurrently revoke
// all others, the second op thus cannot revive its own session.
func (o EndSession) survivingSession(tx *txn) (string, error) {
	if o.ID != "" || o.Kept == "" {
		return "", nil
	}
	var kept string
	var before int64
	found, err := tx.queryRow("SELECT kept, issued_before FROM pharos_ended_sessions WHERE id = ?", []any{o.rowID()}, &kept, &before)
	if err != nil || (found && kept != o.Kept && o.Since.Unix() <= before/1000) {
		return "", err
	}
	return o.Kept, nil
}

// EndedSession is a row of pharos_ended_sessions.
type EndedSession struct {
	ID      string // "" means all of the user's sessions issued up to Before, except Kept
	User    string
	Kept    string    // ID of the session that is exempt from the revocation
	Before  time.Time // latest issue time that is revoked; zero if ID is set
	Expires time.Time // the row has no effect after this time
}

// EndedSessions lists the revoked console sessions.
func (d *DB) EndedSessions(ctx context.Context) ([]EndedSession, error) {
	s, err := d.tableQuerier(smalltable.EndedSessions)
	if err != nil {
		return nil, err
	}
	if err := s.layout.pharosTables.refresh(ctx, s.run); err != nil { // another node may have created the table
		return nil, err
	}
	if !s.layout.hasPharosTable(smalltable.EndedSessions) {
		return nil, nil
	}
	return queryAll(ctx, s, "SELECT id, username, kept, issued_before, expires FROM pharos_ended_sessions ORDER BY id", nil, func(r *sql.Rows, v *EndedSession) error {
		var before, expires int64
		err := r.Scan(&v.ID, &v.User, &v.Kept, &before, &expires)
		if before != 0 {
			v.ID, v.Before = "", time.UnixMilli(before).UTC()
		}
		v.Expires = time.UnixMilli(expires).UTC()
		return err
	})
}
