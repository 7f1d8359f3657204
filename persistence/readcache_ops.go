package persistence

import (
	"errors"
	"strings"
)

// mirrorRows replaces rows in the read cache with rows from the external database. Its op code is
// 0, because it is never written to the Raft log.
type mirrorRows struct {
	Park     []ConfigKey // configs to park; see firstParkedID
	Keys     []ConfigKey // keys of the configs to remove
	Configs  []ConfigInfo
	GrayKeys []ConfigKey // configs whose canary versions are removed
	Grays    []Gray
}

func (mirrorRows) code() opCode { return 0 }

func (r mirrorRows) run(tx *txn) (Result, error) {
	for _, k := range r.Park {
		if err := tx.parkConfig("data_id = ? AND group_id = ? AND tenant_id = ?", k.DataID, k.Group, k.Tenant); err != nil {
			return Result{}, err
		}
	}
	for _, k := range r.Keys {
		var id int64
		ok, err := tx.queryRow("SELECT id FROM config_info WHERE data_id = ? AND group_id = ? AND tenant_id = ?", []any{k.DataID, k.Group, k.Tenant}, &id)
		if err != nil {
			return Result{}, err
		}
		if ok {
			if err := tx.deleteConfigByID(id); err != nil {
				return Result{}, err
			}
		}
	}
	for _, c := range r.Configs {
		if err := tx.parkConfig("id = ?", c.ID); err != nil { // the ID was reused, or the row was renamed with SQL
			return Result{}, err
		}
		// A name from a widened column does not fit. That config is read from the external database.
		if err := tx.insertConfigWithID(c); err != nil && !errors.Is(err, ErrValue) {
			return Result{}, err
		}
	}
	return Result{N: int64(len(r.Configs))}, r.runGrays(tx)
}

// mirrorPublished stores main versions that were just published in the read cache. It is never
// written to the Raft log.
type mirrorPublished []*ConfigInfo

func (mirrorPublished) code() opCode { return 0 }

func (p mirrorPublished) run(tx *txn) (Result, error) {
	var rest mirrorRows
	for _, c := range p {
		updated, err := tx.updateConfigInPlace(c)
		if err != nil && !errors.Is(err, ErrValue) {
			return Result{}, err
		}
		if !updated {
			rest.Keys, rest.Configs = append(rest.Keys, c.ConfigKey), append(rest.Configs, *c)
		}
	}
	return rest.run(tx)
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

func (r mirrorRows) runGrays(tx *txn) error {
	for _, k := range r.GrayKeys {
		if _, err := tx.exec("DELETE FROM config_info_gray WHERE data_id = ? AND group_id = ? AND tenant_id = ?", k.DataID, k.Group, k.Tenant); err != nil {
			return err
		}
	}
	for _, g := range r.Grays {
		if err := tx.parkGray(g.ID); err != nil {
			return err
		}
		if err := tx.putGray(g); err != nil {
			return err
		}
	}
	return nil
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

// mirrorTable replaces all rows of a table in the read cache. It is never written to the Raft log.
type mirrorTable struct {
	Table, Columns string
	Rows           [][]string
}

func (mirrorTable) code() opCode { return 0 }

func (t mirrorTable) run(tx *txn) (Result, error) {
	if _, err := tx.exec("DELETE FROM " + t.Table); err != nil {
		return Result{}, err
	}
	marks := "?" + strings.Repeat(",?", strings.Count(t.Columns, ","))
	for _, row := range t.Rows {
		args := make([]any, len(row))
		for i, v := range row {
			if v != nullMarker {
				args[i] = v
			}
		}
		if _, err := tx.exec("INSERT INTO "+t.Table+" ("+t.Columns+") VALUES ("+marks+")"+ignoreRepeatedRows(t.Table), args...); err != nil {
			return Result{}, err
		}
	}
	return Result{N: int64(len(t.Rows))}, nil
}
