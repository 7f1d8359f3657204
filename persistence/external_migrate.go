package persistence

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"time"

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
	// Copy tables before configs, so that aggregate parts are skipped only for configs that the
	// target already had.
	for _, step := range []func(context.Context, *DB, *DB) error{m.copyTables, m.copyRevocations, m.copyConfigs, m.copyGrays, m.copyHistory} {
		if err := step(ctx, from, to); err != nil {
			return m, to.dialect().addValueAdvice(err)
		}
	}
	if _, err := to.Apply(ctx, CorrectUsage{now}); err != nil {
		return m, err
	}
	if err := m.ignoreDenied(marksTable, recordMigration(ctx, from, to, now)); err != nil {
		return m, err
	}
	_, err := from.Apply(ctx, markMoved{now})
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

// applyAndCount applies op and increments *copied, or *skipped if the row already exists.
func applyAndCount(ctx context.Context, to *DB, op Op, copied, skipped *int64) error {
	_, err := to.Apply(ctx, op)
	switch {
	case err == nil:
		*copied++
	case errors.Is(err, ErrExists):
		*skipped++
	default:
		return fmt.Errorf("%T: %w", op, err)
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
		op := EndSession{User: e.User, ID: e.ID, Before: e.Before, Kept: e.Kept, Expires: e.Expires, Max: maxRows}
		if _, err := to.Apply(ctx, op); m.ignoreDenied(endedSessionsTable, err) != nil {
			return err
		}
	}
	return nil
}

func (m *Moved) copyConfigs(ctx context.Context, from, to *DB) error {
	for after := int64(0); ; {
		rows, err := from.configs(ctx, true, true, "c.id > ?", []any{after, maxResealRows}, " ORDER BY c.id LIMIT ?")
		if err != nil || len(rows) == 0 {
			return err
		}
		for _, c := range rows {
			if c.Err != nil {
				return fmt.Errorf("config %s in group %s: %w", c.DataID, c.Group, c.Err)
			}
			after = c.ID
			if err := applyAndCount(ctx, to, moveConfig{c}, &m.Configs, &m.Kept.Configs); err != nil {
				return fmt.Errorf("config %s in group %s: %w", c.DataID, c.Group, err)
			}
		}
	}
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
			if err := applyAndCount(ctx, to, moveGray{g}, &m.Grays, &m.Kept.Grays); err != nil {
				return fmt.Errorf("canary version %s of config %s: %w", g.Name, g.DataID, err)
			}
		}
	}
}

// copyHistory copies the history of each config that has no history in the target.
func (m *Moved) copyHistory(ctx context.Context, from, to *DB) error {
	s, err := from.querier(liveOnly)
	if err != nil {
		return err
	}
	keys, err := queryAll(ctx, s, "SELECT DISTINCT data_id, group_id, tenant_id FROM his_config_info", nil, scanHistoryKey)
	if err != nil {
		return err
	}
	for _, k := range keys {
		existing, err := to.HistoryOf(ctx, k, 1, 1)
		if err != nil {
			return err
		}
		if existing.Total > 0 {
			continue
		}
		op := moveHistory{ConfigKey: k}
		if op.Rows, err = from.history(ctx, true, "h.data_id = ? AND h.group_id = ? AND h.tenant_id = ? ORDER BY h.nid", k.DataID, k.Group, k.Tenant); err != nil {
			return err
		}
		if c, err := from.LiveConfig(ctx, k); err != nil {
			return err
		} else if c != nil {
			op.ID = c.ID
		}
		if _, err := to.Apply(ctx, op); err != nil {
			return fmt.Errorf("history of config %s: %w", k.DataID, err)
		}
		m.History += int64(len(op.Rows))
	}
	return nil
}

// moveConfig inserts a migrated config under a new ID. Like the other migration ops, it has op code
// 0 because it is never written to the Raft log.
type moveConfig struct{ Row ConfigInfo }

func (moveConfig) code() opCode { return 0 }

func (c moveConfig) run(tx *txn) (Result, error) {
	old, err := tx.lockConfig(c.Row.ConfigKey)
	if err != nil || old != nil {
		return Result{}, firstErr(err, ErrExists)
	}
	op := PublishConfig{
		ConfigKey: c.Row.ConfigKey, Writer: Writer{SrcUser: c.Row.SrcUser, SrcIP: textutil.Deref(c.Row.SrcIP), Time: c.Row.Modified},
		Content: c.Row.Content, MD5: c.Row.MD5, EncryptedDataKey: c.Row.EncryptedDataKey, AppName: &c.Row.AppName, Tags: c.Row.Tags, Type: c.Row.Type,
		Desc: c.Row.Desc, Use: c.Row.Use, Effect: c.Row.Effect, Schema: c.Row.Schema,
	}
	sealed, err := tx.encrypt(op.ConfigKey, op.Content)
	if err != nil {
		return Result{}, err
	}
	id, err := op.insertRow(tx, tx.layout.storedTenant(op.Tenant), sealed)
	if err != nil {
		return Result{}, err
	}
	if _, err := tx.exec("UPDATE config_info SET gmt_create = ? WHERE id = ?", tx.layout.timeValue(tx.layout.truncateTime(c.Row.Created)), id); err != nil {
		return Result{}, err
	}
	return Result{ID: id}, tx.writeCompatRow(op, sealed)
}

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
		ConfigKey: g.ConfigKey, Writer: Writer{SrcUser: g.SrcUser, SrcIP: textutil.Deref(g.SrcIP), Time: g.Modified}, Name: g.Name, Rule: rule,
		Content: g.Content, MD5: g.MD5, EncryptedDataKey: g.EncryptedDataKey, AppName: g.AppName,
	}.upsert(tx, nil)
}

type moveHistory struct {
	ConfigKey

	ID   int64 // the config's ID in the source database
	Rows []History
}

func (moveHistory) code() opCode { return 0 }

func (m moveHistory) run(tx *txn) (Result, error) {
	var targetID int64
	if old, err := tx.lockConfig(m.ConfigKey); err != nil {
		return Result{}, err
	} else if old != nil {
		targetID = old.id
	}
	for _, h := range m.Rows {
		if h.Err != nil {
			return Result{}, h.Err
		}
		sealed, err := tx.encrypt(m.ConfigKey, h.Content)
		if err != nil {
			return Result{}, err
		}
		row := historyRow{
			key: m.ConfigKey, appName: h.AppName, storedContent: sealed, md5: h.MD5, dataKey: h.EncryptedDataKey,
			writer: Writer{SrcUser: h.SrcUser, SrcIP: textutil.Deref(h.SrcIP), Time: h.Modified}, op: strings.TrimSpace(h.Op), extInfo: h.ExtInfo,
		}
		if h.ID != 0 && h.ID == m.ID {
			row.id = targetID
		}
		if h.PublishType == "gray" {
			row.grayName = textutil.Deref(h.GrayName)
		}
		if err := tx.addHistory(row); err != nil {
			return Result{}, err
		}
	}
	return Result{N: int64(len(m.Rows))}, nil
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
