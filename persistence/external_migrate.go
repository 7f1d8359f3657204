package persistence

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/persistence/internal/limits"
	"github.com/pharos-registry/pharos/persistence/internal/smalltable"
	"github.com/pharos-registry/pharos/persistence/textutil"
)

// Moved is the result of a migration. It counts the copied rows and, in Kept, the rows that were
// skipped because the target already had them.
type Moved struct {
	Contents

	Roles, Permissions, History int64

	Kept Contents // rows skipped because the target already had them

	// Earlier is the time of a previous migration from this file or a replica of it. If it is not
	// zero, nothing was copied.
	Earlier time.Time
	// Denied lists the Pharos tables that were skipped because the database user cannot create
	// them.
	Denied string
}

// Move migrates the shared tables from an embedded database to another database. Rows that already
// exist in the target are preserved, so an interrupted migration can be rerun. A completed
// migration is recorded in the target and not repeated, because that would resurrect deleted rows.
func Move(ctx context.Context, from, to *DB, now time.Time) (Moved, error) {
	if at, err := MovedTo(ctx, from, to); err != nil || !at.IsZero() {
		return Moved{Earlier: at}, err
	}
	return MoveAgain(ctx, from, to, now)
}

// MoveAgain migrates the shared tables from an embedded database to another database, even if they
// were migrated before. Rows that already exist in the target are preserved.
func MoveAgain(ctx context.Context, from, to *DB, now time.Time) (Moved, error) {
	var m Moved
	// Clear the record of any earlier migration, so that this one does not look complete if it is
	// interrupted.
	if _, err := from.Apply(ctx, markMoved{time.UnixMilli(0)}); err != nil {
		return m, err
	}
	rows, err := Image{from}.querier().countRows(ctx, []string{"config_info", "config_info_gray", "his_config_info"})
	if err != nil {
		return m, err
	}
	copyProgressOf(ctx).expect(rows)
	// Copy tables before configs, so that aggregate parts are skipped only for configs that the
	// target already had.
	for _, step := range []func(context.Context, *DB, *DB) error{m.copyTables, m.copyRevocations, m.copyConfigs, m.copyGrays, m.copyHistory} {
		if err := step(ctx, from, to); err != nil {
			return m, to.backend().dialect().addValueAdvice(err)
		}
	}
	if _, err := to.Apply(ctx, CorrectUsage{now}); err != nil {
		return m, err
	}
	if err := m.ignoreDenied(marksTable, recordMigration(ctx, from, to, now)); err != nil {
		return m, err
	}
	_, err = from.Apply(ctx, markMoved{now})
	return m, err
}

// ignoreDenied adds table to m.Denied and returns nil if err means that the table cannot be
// created. It returns any other error unchanged.
func (m *Moved) ignoreDenied(table string, err error) error {
	if !errors.Is(err, ErrUnsupported) {
		return err
	}
	if !strings.Contains(m.Denied, table) {
		m.Denied = strings.TrimPrefix(m.Denied+", "+table, ", ")
	}
	return nil
}

// copyRevocations copies token revocations and ended console sessions.
func (m *Moved) copyRevocations(ctx context.Context, from, to *DB) error {
	revoked, err := from.Revocations(ctx)
	if err != nil {
		return err
	}
	for _, r := range revoked {
		if _, err := to.Apply(ctx, RevokeTokens(r)); m.ignoreDenied("pharos_revocations", err) != nil {
			return err
		}
	}
	ended, err := from.EndedSessions(ctx)
	if err != nil {
		return err
	}
	for _, e := range ended {
		op := EndSession{User: e.User, ID: e.ID, Before: e.Before, Kept: e.Kept, Expires: e.Expires, Max: limits.Rows}
		if _, err := to.Apply(ctx, op); m.ignoreDenied(smalltable.EndedSessions, err) != nil {
			return err
		}
	}
	return nil
}

func (m *Moved) copyGrays(ctx context.Context, from, to *DB) error {
	for after := int64(0); ; {
		rows, err := from.GrayPage(ctx, after, maxResealRows)
		if err != nil || len(rows) == 0 {
			return err
		}
		for _, g := range rows {
			if g.Err != nil {
				return fmt.Errorf("canary version %s of config %s: %w", g.Name, g.DataID, g.Err)
			}
			after = g.ID
			switch _, err := to.Apply(ctx, moveGray{g}); {
			case err == nil:
				m.Grays++
			case errors.Is(err, ErrExists):
				m.Kept.Grays++
			default:
				return fmt.Errorf("canary version %s of config %s: %w", g.Name, g.DataID, err)
			}
			copyProgressOf(ctx).add(1, 0)
		}
	}
}

// moveGray inserts a migrated canary version. Like the other migration ops, it has op code 0 because it is never
// written to the Raft log.
type moveGray struct{ Row Gray }

func (moveGray) code() opCode { return 0 }

func (m moveGray) run(tx *txn) (Result, error) {
	g := m.Row
	old, err := tx.lockGray(g.ConfigKey, g.Name)
	if err != nil || old != nil {
		return Result{}, firstErr(err, ErrExists)
	}
	rule, err := ParseGrayRule(g.Rule)
	if err != nil {
		return Result{}, err
	}
	return PublishGray{
		ConfigKey: g.ConfigKey, SrcUser: g.SrcUser, SrcIP: textutil.Deref(g.SrcIP), Time: g.Modified, Name: g.Name, Rule: rule,
		Content: g.Content, MD5: g.MD5, EncryptedDataKey: g.EncryptedDataKey, AppName: g.AppName,
	}.upsert(tx, nil)
}

// markMoved records the time of a completed migration in an SQLite file.
type markMoved struct{ Time time.Time }

func (markMoved) code() opCode { return 0 }

func (m markMoved) run(tx *txn) (Result, error) {
	n, err := tx.exec("UPDATE pharos_meta SET moved = ? WHERE id = 1", m.Time.UnixMilli())
	return Result{N: n}, err
}

// MovedAt returns when an embedded database's rows were migrated, or the zero time if they never
// were.
func (d *DB) MovedAt(ctx context.Context) (time.Time, error) {
	s, err := d.querier(liveOnly)
	if err != nil {
		return time.Time{}, err
	}
	var at sql.NullInt64
	if _, err := s.queryRow(ctx, "SELECT moved FROM pharos_meta WHERE id = 1", nil, &at); err != nil || at.Int64 == 0 {
		return time.Time{}, err
	}
	return time.UnixMilli(at.Int64).UTC(), nil
}
