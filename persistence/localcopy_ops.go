package persistence

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"strings"

	"github.com/pharos-registry/pharos/persistence/internal/reconcile"
)

// The ops in this file write to the local copy. Their op code is 0, because they are never written to
// the Raft log.

// localCopyBatch applies several ops in one transaction.
type localCopyBatch []Op

func (localCopyBatch) code() opCode { return 0 }

func (b localCopyBatch) run(tx *txn) (Result, error) {
	for _, op := range b {
		// Skip a row that the cache's schema rejects, such as a value from a column that was widened in the
		// external database. That config is read from the external database.
		if _, err := op.run(tx); err != nil && !errors.Is(err, ErrValue) && !errors.Is(err, ErrExists) {
			return Result{}, err
		}
	}
	return Result{}, nil
}

// ConfigUpdate applies an event to the local copy. It first saves its records, with the content that the event
// replaces, in the outbox of history rows that have yet to be added.
type ConfigUpdate struct {
	Event   *Event // if nil, only the records are saved
	Records []reconcile.Record
}

func (*ConfigUpdate) code() opCode { return 0 }

func (m *ConfigUpdate) run(tx *txn) (_ Result, err error) {
	e := m.Event
	if err := tx.saveRecords(m.Records); err != nil || e == nil {
		return Result{}, err
	}
	cond, args := tx.layout.matchKey("", e.Key)
	switch e.Kind {
	case MetadataChanged: // only parking is applied here; the tracker reads any other change from the database
		if IsParked(e.Main.ID) {
			err = tx.parkConfig(cond, args...)
		}
		return Result{}, err
	case MainChanged:
		return Result{}, tx.replaceMain(e.Key, e.Main)
	case ConfigChanged:
		err = tx.replaceMain(e.Key, e.Main)
	default: // GrayChanged or GrayRemoved, which affect one canary version
		cond, args = tx.layout.matchKey("", e.Key, "gray_name", e.Grays[0].Name)
	}
	// Replace the canary versions that match cond with the event's versions.
	if err == nil {
		_, err = tx.exec("DELETE FROM config_info_gray WHERE "+cond, args...)
	}
	for _, g := range e.Grays {
		g.ID = cmp.Or(g.ID, ParkedID(e.Key, g.Name))
		if err == nil && g.Err == nil && e.Kind != GrayRemoved {
			// Another version may still have this ID, so park that version first.
			err = firstErr(tx.parkGray(g.ID), tx.putGray(g))
		}
	}
	return Result{}, err
}

// replaceMain stores a main version, or deletes it if c is nil. Unreadable content replaces nothing.
func (t *txn) replaceMain(k ConfigKey, c *ConfigInfo) error {
	if c != nil && c.Err != nil {
		return nil //nolint:nilerr // clients keep the previous version too
	}
	if c != nil {
		if updated, err := t.updateConfigInPlace(c); updated || (err != nil && !errors.Is(err, ErrValue)) {
			return err
		}
	}
	var id int64
	found, err := t.queryRow("SELECT id FROM config_info WHERE data_id = ? AND group_id = ? AND tenant_id = ?", []any{k.DataID, k.Group, k.Tenant}, &id)
	if found {
		err = t.deleteConfigByID(id)
	}
	if err != nil || c == nil {
		return err
	}
	if err := t.parkConfig("id = ?", c.ID); err != nil { // the ID was reused, or the row was renamed with SQL
		return err
	}
	return t.insertConfigWithID(*c)
}

// updateConfigInPlace overwrites the row that has the ID, key and tags of c, and reports whether there
// is one. Unlike a replacement, it writes to no index.
func (t *txn) updateConfigInPlace(c *ConfigInfo) (bool, error) {
	sealed, err := t.encrypt(c.ConfigKey, c.Content)
	if err != nil {
		return false, err
	}
	n, err := t.exec("UPDATE config_info AS c SET app_name = ?, content = ?, md5 = ?, src_ip = ?, src_user = ?, gmt_create = ?, gmt_modified = ?, "+
		"c_desc = ?, c_use = ?, effect = ?, type = ?, c_schema = ?, encrypted_data_key = ? "+
		"WHERE id = ? AND data_id = ? AND group_id = ? AND tenant_id = ? AND "+t.layout.tagsQuery+" IS ?",
		c.AppName, sealed, c.MD5, c.SrcIP, c.SrcUser, t.layout.timeValue(c.Created), t.layout.timeValue(c.Modified),
		c.Desc, c.Use, c.Effect, c.Type, c.Schema, c.EncryptedDataKey, c.ID, c.DataID, c.Group, c.Tenant, c.Tags)
	return n > 0, err
}

func (t *txn) deleteConfigByID(id int64) error {
	if _, err := t.exec("DELETE FROM config_info WHERE id = ?", id); err != nil {
		return err
	}
	_, err := t.exec("DELETE FROM config_tags_relation WHERE id = ?", id)
	return err
}

// insertConfigWithID inserts a config unchanged, including its ID.
func (t *txn) insertConfigWithID(c ConfigInfo) error {
	if c.Err != nil {
		return c.Err
	}
	sealed, err := t.encrypt(c.ConfigKey, c.Content)
	if err != nil {
		return err
	}
	tenant := t.layout.storedTenant(c.Tenant)
	_, err = t.exec("INSERT INTO config_info (id, data_id, group_id, tenant_id, app_name, content, md5, src_ip, src_user, gmt_create, gmt_modified, c_desc, c_use, effect, type, c_schema, encrypted_data_key) VALUES (?,?,?,?,?,?,?,?,?,?,?,?,?,?,?,?,?)",
		c.ID, c.DataID, c.Group, tenant, c.AppName, sealed, c.MD5, c.SrcIP, c.SrcUser, t.layout.timeValue(c.Created), t.layout.timeValue(c.Modified), c.Desc, c.Use, c.Effect, c.Type, c.Schema, c.EncryptedDataKey)
	if err != nil {
		return err
	}
	return t.addTags(c.ID, tenant, c.ConfigKey, c.Tags)
}

// putGray inserts a canary version unchanged, including its ID.
func (t *txn) putGray(g Gray) error {
	if g.Err != nil {
		return g.Err
	}
	sealed, err := t.encrypt(g.ConfigKey, g.Content)
	if err != nil {
		return err
	}
	_, err = t.exec("INSERT INTO config_info_gray (id, data_id, group_id, tenant_id, gray_name, gray_rule, app_name, content, md5, encrypted_data_key, src_ip, src_user, gmt_create, gmt_modified) VALUES (?,?,?,?,?,?,?,?,?,?,?,?,?,?)",
		g.ID, g.DataID, g.Group, t.layout.storedTenant(g.Tenant), g.Name, g.Rule, g.AppName, sealed, g.MD5, g.EncryptedDataKey, g.SrcIP, g.SrcUser, t.layout.timeValue(g.Created), t.layout.timeValue(g.Modified))
	return err
}

// TableRows replaces all rows of a table.
type TableRows struct {
	Table, Columns string
	Rows           [][]string
}

func (TableRows) code() opCode { return 0 }

func (t TableRows) run(tx *txn) (Result, error) {
	if _, err := tx.exec("DELETE FROM " + t.Table); err != nil {
		return Result{}, err
	}
	return Result{N: int64(len(t.Rows))}, t.insert(tx, t.Rows)
}

func (t TableRows) insert(tx *txn, rows [][]string) error {
	marks := "?" + strings.Repeat(",?", strings.Count(t.Columns, ","))
	for _, row := range rows {
		args := make([]any, len(row))
		for i, v := range row {
			if v != nullMarker {
				args[i] = v
			}
		}
		if _, err := tx.exec("INSERT INTO "+t.Table+" ("+t.Columns+") VALUES ("+marks+")"+ignoreRepeatedRows(t.Table), args...); err != nil {
			return err
		}
	}
	return nil
}

// TableUpdate brings a table up to date: with its edits if it has any, and otherwise as a whole.
type TableUpdate struct {
	TableRows

	Edits []Edit
}

func (t TableUpdate) run(tx *txn) (Result, error) {
	if t.Edits == nil {
		return t.TableRows.run(tx)
	}
	columns := strings.Split(t.Columns, ", ")
	for _, e := range t.Edits {
		args := make([]any, len(e.Key))
		for i, v := range e.Key {
			args[i] = v
		}
		if _, err := tx.exec("DELETE FROM "+t.Table+" WHERE "+strings.Join(columns[:len(e.Key)], " = ? AND ")+" = ?", args...); err != nil {
			return Result{}, err
		}
		if err := t.insert(tx, e.Rows); err != nil {
			return Result{}, err
		}
	}
	return Result{}, nil
}

// firstParkedID is the lowest ID of a parked row. A restored database reuses IDs, so the local copy
// parks a vanished row under an ID that no database reaches, but that JavaScript can still represent.
const firstParkedID = 1 << 52

// IsParked reports whether id is the ID of a parked row.
func IsParked(id int64) bool { return id >= firstParkedID && id < 2*firstParkedID }

// ParkedID returns the ID under which every node parks a version.
func ParkedID(k ConfigKey, gray string) int64 {
	sum := sha256.Sum256(append(k.associatedData(), gray...))
	return firstParkedID + int64(binary.BigEndian.Uint64(sum[:])%firstParkedID)
}

// parkConfig parks the config that matches cond, if there is one.
func (t *txn) parkConfig(cond string, args ...any) error {
	var id int64
	var k ConfigKey
	found, err := t.queryRow("SELECT id, data_id, group_id, tenant_id FROM config_info WHERE "+cond, args, &id, &k.DataID, &k.Group, &k.Tenant)
	if !found {
		return err
	}
	for _, table := range []string{"config_info", "config_tags_relation"} {
		if _, err := t.exec("UPDATE "+table+" SET id = ? WHERE id = ?", ParkedID(k, ""), id); err != nil {
			return err
		}
	}
	return nil
}

// parkGray parks the canary version with the given ID, if there is one.
func (t *txn) parkGray(id int64) error {
	var k ConfigKey
	var name string
	found, err := t.queryRow("SELECT data_id, group_id, tenant_id, gray_name FROM config_info_gray WHERE id = ?", []any{id}, &k.DataID, &k.Group, &k.Tenant, &name)
	if found {
		_, err = t.exec("UPDATE config_info_gray SET id = ? WHERE id = ?", ParkedID(k, name), id)
	}
	return err
}
