package persistence

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/persistence/internal/dbhost"
	"github.com/pharos-registry/pharos/persistence/textutil"
)

// storedConfig holds the columns of an existing config that ops need, which usually excludes the content.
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

	created, modified time.Time

	shadowed []int64 // IDs of other rows with the same name, which are not served

	content      *string // as stored; nil unless a batch or hasDigest has read it
	lacksAppName bool    // app_name is NULL; only a batch reads this
}

// isModifiedSince reports whether the row no longer has the modification time seen, unless that is zero.
// Writers' clocks and time zones differ, so any other time counts.
func (c *storedConfig) isModifiedSince(seen time.Time) bool {
	return !seen.IsZero() && !seen.Equal(c.modified)
}

// storedConfigCols returns the select list for storedConfig.scanTargets, under the table alias c.
func (l *layout) storedConfigCols() string {
	return "c.id, c.gmt_create, c.gmt_modified, " + l.copiedDigest() + ", c.app_name, c.src_user, c.type, c.c_desc, c.c_use, c.effect, c.c_schema, " + l.dataKeyColumn("c") + ", " + l.tagsQuery
}

func (c *storedConfig) scanTargets() []any {
	return []any{
		&c.id,
		timeScanner{&c.created},
		timeScanner{&c.modified},
		stringScanner{&c.md5},
		stringScanner{&c.appName},
		&c.srcUser, &c.typ, &c.desc, &c.use, &c.effect, &c.schema,
		stringScanner{&c.dataKey},
		&c.tags,
	}
}

// updatedColumns returns the columns of config_info that a publish replaces.
func (l *layout) updatedColumns() []string {
	columns := []string{"content", "md5", "src_ip", "src_user", "gmt_modified", "app_name", "c_desc", "c_use", "effect", "type", "c_schema", "encrypted_data_key"}
	if !l.hasConfigDataKey {
		return columns[:len(columns)-1]
	}
	return columns
}

// updatedValues returns the values of updatedColumns.
func (c PublishConfig) updatedValues(l *layout, sealed string) []any {
	values := append(make([]any, 0, 16), sealed, c.MD5, l.truncateAddress(c.SrcIP), c.SrcUser, l.timeValue(l.truncateTime(c.Time)),
		textutil.Deref(c.AppName), c.Desc, c.Use, c.Effect, c.Type, c.Schema)
	if l.hasConfigDataKey {
		values = append(values, c.EncryptedDataKey)
	}
	return values
}

// configInsert returns the INSERT for the given number of configs.
func (l *layout) configInsert(rows int) string {
	columns := append(l.updatedColumns(), "data_id", "group_id", "tenant_id", "gmt_create")
	values := "(?" + strings.Repeat(",?", len(columns)-1) + ")"
	return "INSERT INTO config_info (" + strings.Join(columns, ", ") + ") VALUES " + values + strings.Repeat(","+values, rows-1)
}

// insertedValues returns the values of one row of configInsert.
func (c PublishConfig) insertedValues(l *layout, tenant, sealed string) []any {
	return append(c.updatedValues(l, sealed), c.DataID, c.Group, tenant, l.timeValue(l.truncateTime(c.Time)))
}

// rowLocks returns the locking clauses for a query that finds the ID of a config in an external database, and
// for the query that then reads the row by ID. On MySQL, the second query takes the lock, because locking a
// missing row would take a gap lock that blocks other inserts. On PostgreSQL, the first query takes it, because
// a statement that waited for a lock would see stale tags.
func (l *layout) rowLocks() (early, late string) {
	if l.dialect == postgresDialect {
		return " FOR UPDATE", ""
	}
	return "", " FOR UPDATE"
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
	c, err := t.lockConfigRow(k)
	if err == nil && t.layout.external {
		err = t.checkNoticed(k, "", cmp.Or(c, &storedConfig{}).md5)
	}
	return c, err
}

func (t *txn) lockConfigRow(k ConfigKey) (*storedConfig, error) {
	lock := ""
	where, args := "c.data_id = ? AND c.group_id = ? AND c.tenant_id = ?", []any{k.DataID, k.Group, k.Tenant}
	var c storedConfig
	if t.layout.external {
		var early string
		early, lock = t.layout.rowLocks()
		ids, err := t.rowIDs("config_info", early, keyPairs("", k, t.layout.storedTenant(k.Tenant)))
		if err != nil || len(ids) == 0 {
			return nil, err
		}
		where, args, c.shadowed = "c.id = ?", []any{ids[0]}, ids[1:]
	}
	ok, err := t.queryRow("SELECT "+t.layout.storedConfigCols()+" FROM config_info c WHERE "+where+lock, args, c.scanTargets()...)
	if !ok {
		return nil, err
	}
	if !t.layout.hasConfigDataKey {
		c.dataKey, err = t.dataKey(k)
	}
	return &c, err
}

// writtenRow returns the row that c has just written, which saves the local copy a query. It returns
// nil for an embedded database.
func (c *PublishConfig) writtenRow(tx *txn, res *Result, created time.Time) *ConfigInfo {
	if !tx.layout.external {
		return nil
	}
	return &ConfigInfo{
		ConfigKey: c.ConfigKey, ID: res.ID, Content: c.Content, MD5: c.MD5, EncryptedDataKey: c.EncryptedDataKey, AppName: res.AppName,
		Type: c.Type, SrcUser: c.SrcUser, SrcIP: new(tx.layout.truncateAddress(c.SrcIP)), Desc: c.Desc, Use: c.Use, Effect: c.Effect, Schema: c.Schema,
		Created: created, Modified: res.Time, Tags: res.Tags,
	}
}

// configKeyByID returns the key of the config with the given ID, or nil if it does not exist.
func (t *txn) configKeyByID(id int64) (*ConfigKey, error) {
	var k ConfigKey
	from, and := t.layout.configSource()
	ok, err := t.queryRow("SELECT data_id, group_id, tenant_id"+from+and+"c.id = ?", []any{id}, &k.DataID, stringScanner{&k.Group}, stringScanner{&k.Tenant})
	if !ok {
		return nil, err
	}
	k.Tenant = t.layout.namespaceOf(k.Tenant)
	return &k, nil
}

func (t *txn) addTags(id int64, tenant string, k ConfigKey, tags *string) error {
	err := t.insertTagValues(tagValues(id, tenant, k, tags))
	if t.layout.dialect == mysqlDialect && dbhost.ClassOf(err) == dbhost.Duplicate {
		return collisionError("config_tags_relation", "two of the tags "+strconv.Quote(*tags))
	}
	return err
}

// tagValues returns the arguments of insertTagValues for one config.
func tagValues(id int64, tenant string, k ConfigKey, tags *string) (args []any) {
	for _, tag := range splitTags(tags) {
		args = append(args, id, tag, "", k.DataID, k.Group, tenant)
	}
	return args
}

func (t *txn) insertTagValues(args []any) error {
	const columns = 6
	for part := range slices.Chunk(args, columns*maxTagRows) {
		_, err := t.exec("INSERT INTO config_tags_relation (id, tag_name, tag_type, data_id, group_id, tenant_id) VALUES (?,?,?,?,?,?)"+
			strings.Repeat(",(?,?,?,?,?,?)", len(part)/columns-1), part...)
		if err != nil {
			return err
		}
	}
	return nil
}

// maxTagRows limits the tags in one INSERT.
const maxTagRows = 1000

// removeOrphanedTags deletes the tags that configs with the same IDs left in an external database
// when their rows were deleted by hand.
func (t *txn) removeOrphanedTags(ids ...int64) error {
	if !t.layout.external {
		return nil
	}
	_, err := t.deleteTags(ids)
	return err
}

// removeConfig deletes a config with its tags, data key and compatibility row, adds a history row,
// and decrements the usage counters unless count is nil. If grays is set, it also deletes the
// canary versions.
func (t *txn) removeConfig(old *storedConfig, k ConfigKey, writer Writer, count *Quotas, grays bool) error {
	for _, id := range old.shadowed { // one of them would be served next
		if err := t.copyToHistory(&storedConfig{id: id}, writer, "U"); err != nil {
			return err
		}
		if err := t.deleteConfigByID(id); err != nil {
			return err
		}
	}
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
	_, err := o.asCompatRow().insertRow(t, "", sealed)
	return err
}

func (c PublishConfig) asCompatRow() PublishConfig {
	c.SrcUser = new(compatRowUser)
	return c
}

// compatRowUser is the src_user by which Nacos 3 marks compatibility rows.
const compatRowUser = "nacos_namespace_migrate"

func (t *txn) removeCompatRow(k ConfigKey) error {
	if t.layout.publicTenantID == "" || k.Tenant != "" {
		return nil
	}
	ids, err := t.rowIDs("config_info", "", keyPairs("", k, ""))
	for _, id := range ids {
		if err := t.deleteConfigByID(id); err != nil {
			return err
		}
	}
	return err
}
