package persistence

import (
	"cmp"
	"database/sql"
	"maps"
	"strings"
	"time"
)

// graySource returns a subquery, aliased g, of all canary versions. It reads config_info_gray, or
// the beta and tag tables in schemas before Nacos 2.5. To keep IDs unique, beta rows get even IDs
// and tag rows get odd IDs.
func (l *layout) graySource() string {
	if l.hasGray {
		return "(SELECT id, data_id, group_id, tenant_id, gray_name, gray_rule, app_name, content, md5, encrypted_data_key, src_user, src_ip, gmt_create, gmt_modified FROM " +
			l.servedTable("config_info_gray", "gray_name") + ") g"
	}
	var parts []string
	if l.hasBeta {
		key := "''"
		if l.hasBetaDataKey {
			key = "encrypted_data_key"
		}
		parts = append(parts, "SELECT id * 2 AS id, "+l.legacyGrayCols("'beta'", "beta_ips", key)+" FROM "+l.servedTable("config_info_beta"))
	}
	if l.hasTag {
		parts = append(parts, "SELECT id * 2 + 1 AS id, "+l.legacyGrayCols("CONCAT('tag_', tag_id)", "tag_id", "''")+" FROM "+l.servedTable("config_info_tag", "tag_id"))
	}
	if len(parts) == 0 {
		return "(SELECT 0 AS id, '' AS data_id, '' AS group_id, '' AS tenant_id, '' AS gray_name, '' AS gray_rule, '' AS app_name, '' AS content, '' AS md5, '' AS encrypted_data_key, '' AS src_user, '' AS src_ip, gmt_create, gmt_modified FROM config_info WHERE 1 = 0) g"
	}
	return "(" + strings.Join(parts, " UNION ALL ") + ") g"
}

// legacyGrayCols returns the columns of graySource after the ID, for the beta or tag table. If their
// collations differ, it converts the strings, because MySQL rejects a UNION of such columns.
func (l *layout) legacyGrayCols(name, rule, dataKey string) string {
	mixed := !maps.Equal(l.traits["config_info_beta"].collations, l.traits["config_info_tag"].collations)
	sources := map[string]string{"gray_name": name, "gray_rule": rule, "encrypted_data_key": dataKey}
	var cols []string
	for column := range strings.FieldsSeq("data_id group_id tenant_id gray_name gray_rule app_name content md5 encrypted_data_key src_user src_ip") {
		source := cmp.Or(sources[column], column)
		if mixed {
			source = "CONVERT(" + source + " USING utf8mb4)"
		}
		cols = append(cols, source+" AS "+column)
	}
	return strings.Join(cols, ", ") + ", gmt_create, gmt_modified"
}

const grayCols = "g.id, g.data_id, g.group_id, g.tenant_id, g.gray_name, g.gray_rule, g.app_name, g.content, g.md5, g.encrypted_data_key, g.src_user, g.src_ip, g.gmt_create, g.gmt_modified"

// scanGray scans the columns in grayCols without decrypting the content.
func (l *layout) scanGray(r *sql.Rows, g *Gray) error {
	err := r.Scan(&g.ID, &g.DataID, &g.Group, stringScanner{&g.Tenant}, stringScanner{&g.Name}, stringScanner{&g.Rule}, stringScanner{&g.AppName}, stringScanner{&g.Content}, stringScanner{&g.MD5},
		stringScanner{&g.EncryptedDataKey}, &g.SrcUser, &g.SrcIP, timeScanner{&g.Created}, timeScanner{&g.Modified})
	g.Tenant = l.namespaceOf(g.Tenant)
	if err != nil || l.hasGray {
		return err
	}
	if g.Name == BetaName {
		g.Rule = BetaRule(g.Rule).String()
	} else {
		g.Rule = TagRule(g.Rule).String()
	}
	return nil
}

// lockGray returns a canary version without decrypting it, or nil if it does not exist. In an
// external database with config_info_gray, it locks the row until the transaction ends.
func (t *txn) lockGray(k ConfigKey, name string) (*Gray, error) {
	g, err := t.lockGrayRow(k, name)
	if err == nil {
		err = t.checkNoticed(k, name, cmp.Or(g, &Gray{}).MD5)
	}
	return g, err
}

func (t *txn) lockGrayRow(k ConfigKey, name string) (*Gray, error) {
	from := t.layout.graySource()
	where, args := t.layout.matchKey("g.", k, "g.gray_name", name)
	if t.layout.hasGray && t.layout.external { // avoid a gap lock on a missing row, as in lockConfig
		ids, err := t.rowIDs("config_info_gray", "", keyPairs("", k, t.layout.storedTenant(k.Tenant), "gray_name", name))
		if err != nil || len(ids) == 0 {
			return nil, err
		}
		from, where, args = "config_info_gray g", "g.id = ? FOR UPDATE", []any{ids[0]}
	}
	found, err := queryAll(t.Statement.Context, t.querier(), "SELECT "+grayCols+" FROM "+from+" WHERE "+where, args, t.layout.scanGray)
	if err != nil || len(found) == 0 {
		return nil, err
	}
	g := &found[0]
	if t.layout.external {
		_, g.MD5, _ = t.querier().open(k, g.Content, g.MD5) // content that cannot be decrypted can still be replaced
	}
	return g, nil
}

// removeGrays deletes all canary versions of a config.
func (t *txn) removeGrays(k ConfigKey, writer Writer) error {
	cond, args := k.grayCondition(t.layout)
	names, err := queryAll(t.Statement.Context, t.querier(), "SELECT g.gray_name FROM "+t.layout.graySource()+" WHERE "+cond, args, scanString)
	if err == nil {
		err = t.checkCanariesNoticed(k, names)
	}
	for _, name := range names {
		if _, err := (RemoveGray{ConfigKey: k, Writer: writer, Name: name}).run(t); err != nil {
			return err
		}
	}
	return err
}

func (t *txn) countGray(k ConfigKey) (n int, err error) {
	cond, args := t.layout.matchKey("g.", k)
	_, err = t.queryRow("SELECT COUNT(*) FROM "+t.layout.graySource()+" WHERE "+cond, args, &n)
	return n, err
}

// writeLegacy writes the canary version to the legacy beta or tag table. It returns ErrUnsupported
// if no such table can hold a version with this name.
func (g PublishGray) writeLegacy(tx *txn, sealed string) (int64, time.Time, error) {
	at := tx.layout.truncateTime(g.Time)
	tag, isTag := strings.CutPrefix(g.Name, TagPrefix)
	var cols string
	var args []any
	switch {
	case g.Name == BetaName && tx.layout.hasBeta:
		cols, args = "beta_ips", []any{g.Rule.Expr}
		if tx.layout.hasBetaDataKey {
			cols, args = cols+", encrypted_data_key", append(args, g.EncryptedDataKey)
		}
		id, err := g.upsertLegacy(tx, "config_info_beta", nil, cols, args, sealed, at)
		return id * 2, at, err
	case isTag && tx.layout.hasTag:
		id, err := g.upsertLegacy(tx, "config_info_tag", []string{"tag_id", tag}, "tag_id", []any{tag}, sealed, at)
		return id*2 + 1, at, err
	}
	return 0, at, ErrUnsupported
}

func (g PublishGray) upsertLegacy(tx *txn, table string, more []string, cols string, args []any, sealed string, at time.Time) (int64, error) {
	tenant := tx.layout.storedTenant(g.Tenant)
	name := keyPairs("", g.ConfigKey, tenant, more...)
	ids, err := tx.rowIDs(table, "", name)
	if err != nil {
		return 0, err
	}
	when := tx.layout.timeValue(at)
	if len(ids) > 0 {
		set := strings.ReplaceAll(cols, ",", " = ?,") + " = ?"
		_, err := tx.exec("UPDATE "+table+" SET "+set+", app_name = ?, content = ?, md5 = ?, src_ip = ?, src_user = ?, gmt_modified = ? WHERE id = ?",
			append(args, g.AppName, sealed, g.MD5, tx.layout.truncateAddress(g.SrcIP), g.SrcUser, when, ids[0])...)
		return ids[0], err
	}
	id, err := tx.insert("INSERT INTO "+table+" ("+cols+", data_id, group_id, tenant_id, app_name, content, md5, src_ip, src_user, gmt_create, gmt_modified) VALUES (?"+
		strings.Repeat(",?", len(args)+9)+")",
		append(args, g.DataID, g.Group, tenant, g.AppName, sealed, g.MD5, tx.layout.truncateAddress(g.SrcIP), g.SrcUser, when, when)...)
	return id, tx.explainDuplicate(err, table, name)
}

func (t *txn) removeLegacyGray(k ConfigKey, name string) error {
	tenant := t.layout.storedTenant(k.Tenant)
	if tag, ok := strings.CutPrefix(name, TagPrefix); ok && t.layout.hasTag {
		return t.deleteRows("config_info_tag", keyPairs("", k, tenant, "tag_id", tag))
	}
	if name == BetaName && t.layout.hasBeta {
		return t.deleteRows("config_info_beta", keyPairs("", k, tenant))
	}
	return nil
}
