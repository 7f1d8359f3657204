package persistence

import "strings"

// storedConfig holds the columns of an existing config that ops need, which excludes the content.
type storedConfig struct {
	id      int64
	md5     string
	appName string
	dataKey string
	srcUser *string
	typ     *string
	desc    *string
	use     *string
	effect  *string
	schema  *string
	tags    *string
}

// dataKeyColumn returns the SQL expression for the encrypted data key of the table alias c.
func (l *layout) dataKeyColumn(c string) string {
	if l.hasConfigDataKey {
		return c + ".encrypted_data_key"
	}
	return "''"
}

// lockConfig reads a config's row without its content, and locks the row until the transaction
// ends. It returns nil if the config does not exist.
func (t *txn) lockConfig(k ConfigKey) (*storedConfig, error) {
	lock := ""
	where, args := " FROM config_info c WHERE c.data_id = ? AND c.group_id = ? AND c.tenant_id = ?", []any{k.DataID, k.Group, t.layout.storedTenant(k.Tenant)}
	if t.layout.external {
		// Look up the ID first, then read the row by ID. On MySQL, the second query takes the lock,
		// because locking a missing row would take a gap lock that blocks other inserts. On
		// PostgreSQL, the first query takes it, because a statement that waited for a lock would
		// see stale tags.
		early := ""
		if lock = " FOR UPDATE"; t.layout.dialect == postgresDialect {
			early, lock = lock, ""
		}
		var id int64
		if ok, err := t.queryRow("SELECT c.id"+where+early, args, &id); !ok {
			return nil, err
		}
		where, args = " FROM config_info c WHERE c.id = ?", []any{id}
	}
	var c storedConfig
	q := "SELECT c.id, c.md5, c.app_name, c.src_user, c.type, c.c_desc, c.c_use, c.effect, c.c_schema, " + t.layout.dataKeyColumn("c") + ", " + t.layout.tagsQuery
	ok, err := t.queryRow(q+where+lock, args, &c.id, stringScanner{&c.md5}, stringScanner{&c.appName}, &c.srcUser, &c.typ, &c.desc, &c.use, &c.effect, &c.schema, stringScanner{&c.dataKey}, &c.tags)
	if !ok {
		return nil, err
	}
	if !t.layout.hasConfigDataKey {
		c.dataKey, err = t.dataKey(k)
	}
	return &c, err
}

// configKeyByID returns the key of the config with the given ID, or nil if it does not exist.
func (t *txn) configKeyByID(id int64) (*ConfigKey, error) {
	var k ConfigKey
	ok, err := t.queryRow("SELECT data_id, group_id, tenant_id FROM config_info WHERE id = ?", []any{id}, &k.DataID, stringScanner{&k.Group}, stringScanner{&k.Tenant})
	if !ok || t.layout.publicTenantID != "" && k.Tenant == "" {
		return nil, err // a compatibility row does not count as a config
	}
	k.Tenant = t.layout.namespaceOf(k.Tenant)
	return &k, nil
}

func (t *txn) addTags(id int64, tenant string, k ConfigKey, tags *string) error {
	items := splitTags(tags)
	if len(items) == 0 {
		return nil
	}
	args := make([]any, 0, 6*len(items))
	for _, tag := range items {
		args = append(args, id, tag, "", k.DataID, k.Group, tenant)
	}
	_, err := t.exec("INSERT INTO config_tags_relation (id, tag_name, tag_type, data_id, group_id, tenant_id) VALUES (?,?,?,?,?,?)"+
		strings.Repeat(",(?,?,?,?,?,?)", len(items)-1), args...)
	return err
}

// removeConfig deletes a config with its tags, data key and compatibility row, adds a history row,
// and decrements the usage counters unless count is nil. If grays is set, it also deletes the
// canary versions.
func (t *txn) removeConfig(old *storedConfig, k ConfigKey, writer Writer, count *Quotas, grays bool) error {
	if err := t.copyToHistory(old, writer, "D"); err != nil {
		return err
	}
	if _, err := t.exec("DELETE FROM config_info WHERE id = ?", old.id); err != nil {
		return err
	}
	if old.tags != nil {
		if _, err := t.exec("DELETE FROM config_tags_relation WHERE id = ?", old.id); err != nil {
			return err
		}
	}
	if err := t.setDataKey(k, old.dataKey, ""); err != nil {
		return err
	}
	if err := t.removeCompatRow(k); err != nil {
		return err
	}
	if grays {
		if err := t.removeGrays(k, writer); err != nil {
			return err
		}
	}
	return count.adjustUsage(t, k, -1, writer.Time)
}

// writeCompatRow writes the compatibility row, the duplicate under tenant "" that Nacos 3 maintains
// for every public config. It does nothing in other layouts.
func (t *txn) writeCompatRow(o PublishConfig, sealed string) error {
	if t.layout.publicTenantID == "" || o.Tenant != "" {
		return nil
	}
	if err := t.removeCompatRow(o.ConfigKey); err != nil {
		return err
	}
	user := compatRowUser
	o.SrcUser = &user
	_, err := o.insertRow(t, "", sealed)
	return err
}

// compatRowUser is the src_user by which Nacos 3 marks compatibility rows.
const compatRowUser = "nacos_namespace_migrate"

func (t *txn) removeCompatRow(k ConfigKey) error {
	if t.layout.publicTenantID == "" || k.Tenant != "" {
		return nil
	}
	var id int64
	ok, err := t.queryRow("SELECT id FROM config_info WHERE data_id = ? AND group_id = ? AND tenant_id = ''", []any{k.DataID, k.Group}, &id)
	if !ok {
		return err
	}
	if _, err := t.exec("DELETE FROM config_info WHERE id = ?", id); err != nil {
		return err
	}
	_, err = t.exec("DELETE FROM config_tags_relation WHERE id = ?", id)
	return err
}
