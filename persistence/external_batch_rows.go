package persistence

import (
	"database/sql"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/persistence/internal/dbhost"
)

// This file holds the multi-row statements of a [ConfigBatch]. All keys of a call are in one namespace.

// rowIDsOf is rowIDs for several configs under a stored tenant. It locks nothing.
func (t *txn) rowIDsOf(tenant string, keys []ConfigKey) (map[ConfigKey][]int64, error) {
	cond, args := t.layout.matchStoredKeys("", keys, func(string) string { return tenant })
	ids := make(map[ConfigKey][]int64, len(keys))
	return ids, t.querier().eachRow(t.Statement.Context, "SELECT id, data_id, group_id FROM config_info WHERE "+cond+servedFirst, args, func(r *sql.Rows) error {
		var id int64
		k := ConfigKey{Tenant: keys[0].Tenant}
		err := r.Scan(&id, &k.DataID, stringScanner{&k.Group})
		ids[k] = append(ids[k], id)
		return err
	})
}

// lockFreeConfigs is lockConfigRow for several configs, but does not wait, and also reads their content. The result
// holds nil for a config that does not exist, and omits a config whose row it could not lock.
func (t *txn) lockFreeConfigs(keys []ConfigKey) (map[ConfigKey]*storedConfig, error) {
	if len(keys) == 0 {
		return nil, nil
	}
	ids, err := t.rowIDsOf(t.layout.storedTenant(keys[0].Tenant), keys)
	if err != nil {
		return nil, err
	}
	rows, keyOf := map[ConfigKey]*storedConfig{}, map[int64]ConfigKey{}
	for _, k := range keys {
		if len(ids[k]) == 0 {
			rows[k] = nil
		} else {
			keyOf[ids[k][0]] = k
		}
	}
	locked, err := t.lockFreeRows(slices.Sorted(maps.Keys(keyOf)))
	if err != nil || len(locked) == 0 {
		return rows, err
	}
	// On MySQL, only a locking read sees the changes since the transaction's first query.
	_, lock := t.layout.rowLocks()
	in, args := idPlaceholders(locked)
	query := "SELECT " + t.layout.storedConfigCols() + ", c.content, c.app_name IS NULL FROM config_info c" + t.layout.byPrimaryKey + " WHERE c.id IN " + in + " ORDER BY c.id" + lock
	err = t.querier().eachRow(t.Statement.Context, query, args, func(r *sql.Rows) error {
		c := &storedConfig{content: new("")}
		err := r.Scan(append(c.scanTargets(), stringScanner{c.content}, &c.lacksAppName)...)
		if k, ok := keyOf[c.id]; ok {
			rows[k], c.shadowed = c, ids[k][1:]
		}
		return err
	})
	for k, c := range rows {
		if err == nil && c != nil && !t.layout.hasConfigDataKey {
			c.dataKey, err = t.dataKey(k)
		}
	}
	return rows, err
}

// lockFreeRows locks those rows of config_info that no other transaction has locked, and returns their IDs. It locks
// none before MySQL 8.0 and MariaDB 10.6, which lack SKIP LOCKED.
func (t *txn) lockFreeRows(ids []int64) ([]int64, error) {
	if len(ids) == 0 {
		return nil, nil
	}
	cond, args := matchPrimaryKeys("id", ids)
	locked, err := queryAll(t.Statement.Context, t.querier(), "SELECT id FROM config_info"+t.layout.byPrimaryKey+" WHERE "+cond+" FOR UPDATE SKIP LOCKED", args, scanID)
	if dbhost.IsUnknownSyntax(err) {
		return nil, nil
	}
	return locked, err
}

// writeBatchRows makes the changes of entries in all tables other than the history and the usage counters.
func (t *txn) writeBatchRows(entries batchEntries) error {
	tenant := t.layout.storedTenant(entries[0].key.Tenant)
	if _, err := t.deleteByPrimaryKey("config_info", "id", entries.where((*batchEntry).isRemoval).ids()); err != nil {
		return err
	}
	if err := t.updateConfigs(entries.where((*batchEntry).isUpdate)); err != nil {
		return err
	}
	loseTags := entries.where(func(e *batchEntry) bool { return e.old != nil && e.old.tags != nil && (e.setTags || e.isRemoval()) })
	if isCurrent, err := t.deleteTags(loseTags.ids()); err != nil || !isCurrent {
		return firstErr(err, ErrConflict)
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

// matchPrimaryKeys returns the condition of a locking statement for the rows with the given primary keys. Its test of
// data_id is always true. Without a second column, MariaDB may scan and lock the whole table, despite an index hint.
func matchPrimaryKeys(column string, ids []int64) (cond string, args []any) {
	in, args := idPlaceholders(ids)
	return column + " IN " + in + " AND data_id IS NOT NULL", args
}

// deleteByPrimaryKey deletes the rows of a table whose primary key, the given column, is among ids. It locks no
// other rows, and returns the number of deleted rows.
func (t *txn) deleteByPrimaryKey(table, column string, ids []int64) (deleted int64, _ error) {
	const maxIDs = 1024
	for part := range slices.Chunk(ids, maxIDs) {
		cond, args := matchPrimaryKeys(column, part)
		n, err := t.exec(t.layout.deleteByPrimaryKeySQL(table)+" WHERE "+cond, args...)
		if err != nil {
			return 0, err
		}
		deleted += n
	}
	return deleted, nil
}

// deleteTags deletes the tags of the configs with the given IDs. A DELETE by config ID could scan the table, and
// MySQL would then lock every tag. isCurrent is false if another transaction has replaced some of the tags since
// this one began, in which case the new tags remain.
func (t *txn) deleteTags(configIDs []int64) (isCurrent bool, _ error) {
	if len(configIDs) == 0 {
		return true, nil
	}
	in, args := idPlaceholders(configIDs)
	nids, err := queryAll(t.Statement.Context, t.querier(), "SELECT nid FROM config_tags_relation WHERE id IN "+in, args, scanID)
	if err != nil {
		return false, err
	}
	deleted, err := t.deleteByPrimaryKey("config_tags_relation", "nid", nids)
	return deleted == int64(len(nids)), err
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
	ids, err := t.rowIDsOf(tenant, entries.keys())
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
	byKey, err := t.rowIDsOf("", entries.keys())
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
	if _, err := t.deleteByPrimaryKey("config_info", "id", outdated); err != nil {
		return err
	}
	if isCurrent, err := t.deleteTags(outdated); err != nil || !isCurrent {
		return firstErr(err, ErrConflict)
	}
	if err := t.insertConfigs("", copies); err != nil {
		return err
	}
	return t.insertTags("", copies)
}
