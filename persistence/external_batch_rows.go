package persistence

import (
	"database/sql"
	"reflect"
	"slices"
	"strings"
)

// This file holds the multi-row statements of a [ConfigBatch]. All keys of a call are in one namespace.

// rowIDsOf is rowIDs for several configs under a stored tenant.
func (t *txn) rowIDsOf(tenant, lock string, keys []ConfigKey) (map[ConfigKey][]int64, error) {
	cond, args := t.layout.matchStoredKeys("", keys, func(string) string { return tenant })
	ids := make(map[ConfigKey][]int64, len(keys))
	return ids, t.querier().eachRow(t.Statement.Context, "SELECT id, data_id, group_id FROM config_info WHERE "+cond+servedFirst+lock, args, func(r *sql.Rows) error {
		var id int64
		k := ConfigKey{Tenant: keys[0].Tenant}
		err := r.Scan(&id, &k.DataID, stringScanner{&k.Group})
		ids[k] = append(ids[k], id)
		return err
	})
}

// lockConfigs is lockConfigRow for several configs. It also reads their content.
func (t *txn) lockConfigs(keys []ConfigKey) (map[ConfigKey]*storedConfig, error) {
	earlyLock, lateLock := t.layout.rowLocks()
	ids, err := t.rowIDsOf(t.layout.storedTenant(keys[0].Tenant), earlyLock, keys)
	if err != nil || len(ids) == 0 {
		return nil, err
	}
	var served []int64
	keyOf := map[int64]ConfigKey{}
	for k, all := range ids {
		served, keyOf[all[0]] = append(served, all[0]), k
	}
	in, args := idPlaceholders(served)
	rows := map[ConfigKey]*storedConfig{}
	query := "SELECT " + t.layout.storedConfigCols() + ", c.content, c.app_name IS NULL FROM config_info c" + t.layout.byPrimaryKey + " WHERE c.id IN " + in + " ORDER BY c.id" + lateLock
	err = t.querier().eachRow(t.Statement.Context, query, args, func(r *sql.Rows) error {
		c := &storedConfig{content: new("")}
		err := r.Scan(append(c.scanTargets(), stringScanner{c.content}, &c.lacksAppName)...)
		if k, ok := keyOf[c.id]; ok {
			rows[k], c.shadowed = c, ids[k][1:]
		}
		return err
	})
	for k, c := range rows {
		if err == nil && !t.layout.hasConfigDataKey {
			c.dataKey, err = t.dataKey(k)
		}
	}
	return rows, err
}

// writeBatchRows makes the changes of entries in all tables other than the history and the usage counters.
func (t *txn) writeBatchRows(entries batchEntries) error {
	tenant := t.layout.storedTenant(entries[0].key.Tenant)
	if err := t.deleteByIDs(t.layout.deleteConfigsSQL(), entries.where((*batchEntry).isRemoval).ids()); err != nil {
		return err
	}
	if err := t.updateConfigs(entries.where((*batchEntry).isUpdate)); err != nil {
		return err
	}
	loseTags := entries.where(func(e *batchEntry) bool { return e.old != nil && e.old.tags != nil && (e.setTags || e.isRemoval()) })
	if err := t.deleteByIDs(deleteTagsSQL, loseTags.ids()); err != nil {
		return err
	}
	if err := t.insertConfigs(tenant, entries.where((*batchEntry).isCreation)); err != nil {
		return err
	}
	if err := t.insertTags(tenant, entries.where(func(e *batchEntry) bool { return e.setTags })); err != nil {
		return err
	}
	for _, e := range entries {
		if e.old == nil {
			continue
		}
		// No entry brings a data key that needs its own table; see batchEntry.prepare.
		if err := t.setDataKey(e.key, e.old.dataKey, ""); err != nil {
			return err
		}
	}
	return t.writeCompatRows(entries)
}

const deleteTagsSQL = "DELETE FROM config_tags_relation"

// deleteByIDs runs a DELETE, which lacks its WHERE clause, for the given config IDs.
func (t *txn) deleteByIDs(statement string, ids []int64) error {
	if len(ids) == 0 {
		return nil
	}
	in, args := idPlaceholders(ids)
	_, err := t.exec(statement+" WHERE id IN "+in, args...)
	return err
}

// updateConfigs replaces the rows of entries with one statement.
func (t *txn) updateConfigs(entries batchEntries) error {
	if len(entries) == 0 {
		return nil
	}
	rows := make([][]any, len(entries))
	for i, e := range entries {
		rows[i] = e.publish.updatedValues(t.layout, e.sealed)
	}
	var set []string
	var args []any
	for i, column := range t.layout.updatedColumns() {
		// This case includes the timestamp, whose type PostgreSQL could not infer in a CASE.
		if !slices.ContainsFunc(rows, func(row []any) bool { return !reflect.DeepEqual(row[i], rows[0][i]) }) {
			set, args = append(set, column+" = ?"), append(args, rows[0][i])
			continue
		}
		set = append(set, column+" = CASE id"+strings.Repeat(" WHEN ? THEN ?", len(rows))+" END")
		for j, e := range entries {
			args = append(args, e.id, rows[j][i])
		}
	}
	in, ids := idPlaceholders(entries.ids())
	_, err := t.exec("UPDATE config_info"+t.layout.byPrimaryKey+" SET "+strings.Join(set, ", ")+" WHERE id IN "+in, append(args, ids...)...)
	return err
}

// insertConfigs inserts the rows of entries under a stored tenant, without their tags, and sets each entry's ID.
func (t *txn) insertConfigs(tenant string, entries batchEntries) error {
	if len(entries) == 0 {
		return nil
	}
	var args []any
	for _, e := range entries {
		args = append(args, e.publish.insertedValues(t.layout, tenant, e.sealed)...)
	}
	if _, err := t.exec(t.layout.configInsert(len(entries)), args...); err != nil {
		return err
	}
	ids, err := t.rowIDsOf(tenant, "", entries.keys())
	if err != nil {
		return err
	}
	for _, e := range entries {
		if len(ids[e.key]) == 0 { // the table has altered the name
			return ErrValue
		}
		e.id = slices.Max(ids[e.key])
	}
	return t.removeOrphanedTags(entries.ids()...)
}

func (t *txn) insertTags(tenant string, entries batchEntries) error {
	var args []any
	for _, e := range entries {
		args = append(args, tagValues(e.id, tenant, e.key, e.publish.Tags)...)
	}
	return t.insertTagValues(args)
}

// writeCompatRows is writeCompatRow for each publish, and removeCompatRow for each removal.
func (t *txn) writeCompatRows(entries batchEntries) error {
	if t.layout.publicTenantID == "" || entries[0].key.Tenant != "" {
		return nil
	}
	byKey, err := t.rowIDsOf("", "", entries.keys())
	if err != nil {
		return err
	}
	var outdated []int64
	var copies batchEntries
	for _, e := range entries {
		outdated = append(outdated, byKey[e.key]...)
		if !e.isRemoval() {
			copies = append(copies, &batchEntry{key: e.key, publish: new(e.publish.asCompatRow()), sealed: e.sealed})
		}
	}
	for _, statement := range []string{t.layout.deleteConfigsSQL(), deleteTagsSQL} {
		if err := t.deleteByIDs(statement, outdated); err != nil {
			return err
		}
	}
	if err := t.insertConfigs("", copies); err != nil {
		return err
	}
	return t.insertTags("", copies)
}
