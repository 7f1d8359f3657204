package persistence

import "context"

// The Nacos 1.x and 2.0 schemas have no column for the data key of a client-encrypted config. With
// those schemas, the key is stored in pharos_data_keys.

// requiredTable returns pharos_data_keys if the op has a data key that config_info cannot store.
func (c PublishConfig) requiredTable(l *layout) string {
	if l.hasConfigDataKey || c.EncryptedDataKey == "" {
		return ""
	}
	return "pharos_data_keys"
}

// setDataKey replaces the data key old with key in pharos_data_keys; an empty key deletes the row.
// It does nothing if config_info has a column for the key.
func (t *txn) setDataKey(k ConfigKey, old, key string) error {
	if t.layout.hasConfigDataKey || old == key {
		return nil
	}
	args := []any{k.DataID, k.Group, k.Tenant}
	if _, err := t.exec("DELETE FROM pharos_data_keys WHERE data_id = ? AND group_id = ? AND tenant_id = ?", args...); err != nil || key == "" {
		return err
	}
	_, err := t.exec("INSERT INTO pharos_data_keys (data_id, group_id, tenant_id, data_key) VALUES (?,?,?,?)", append(args, key)...)
	return err
}

func (t *txn) dataKey(k ConfigKey) (key string, err error) {
	if !t.layout.hasPharosTable("pharos_data_keys") {
		return "", nil
	}
	_, err = t.queryRow("SELECT data_key FROM pharos_data_keys WHERE data_id = ? AND group_id = ? AND tenant_id = ?", []any{k.DataID, k.Group, k.Tenant}, &key)
	return key, err
}

// addDataKeys fills in the data keys that are stored in pharos_data_keys.
func (q querier) addDataKeys(ctx context.Context, rows []ConfigInfo) error {
	if q.layout.hasConfigDataKey || !q.layout.hasPharosTable("pharos_data_keys") {
		return nil
	}
	for i := range rows {
		k := rows[i].ConfigKey
		if _, err := q.queryRow(ctx, "SELECT data_key FROM pharos_data_keys WHERE data_id = ? AND group_id = ? AND tenant_id = ?",
			[]any{k.DataID, k.Group, k.Tenant}, &rows[i].EncryptedDataKey); err != nil {
			return err
		}
	}
	return nil
}
