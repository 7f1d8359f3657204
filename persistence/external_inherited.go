package persistence

import (
	"context"
	"database/sql"
	"slices"
	"strconv"
	"strings"
	"time"
)

// An external database may have been created by any Nacos version and edited by hand. This file
// defines how Pharos reads the rows that no current server would write. It never repairs them.

// tableTraits describes how a table of an external database constrains the names of its rows.
type tableTraits struct {
	collations map[string]string // by name column; empty for PostgreSQL
	nullable   []string          // the name columns that allow NULL
	hasKey     bool              // a unique key covers the name
}

// readTraits detects the column definitions and keys that vary among installations.
func (l *layout) readTraits(ctx context.Context, s querier) error {
	l.traits = map[string]tableTraits{}
	query := "SELECT table_name, column_name, data_type, COALESCE(character_maximum_length, 0), is_nullable, collation_name FROM information_schema.columns WHERE " +
		l.schemaFilter + " AND column_name IN ('data_id', 'group_id', 'tenant_id', 'src_ip', 'gmt_create')"
	err := s.eachRow(ctx, query, nil, func(r *sql.Rows) error {
		var table, column, kind, nullable, collation string
		var width int64
		err := r.Scan(&table, &column, &kind, &width, &nullable, stringScanner{&collation})
		table, column = strings.ToLower(table), strings.ToLower(column)
		switch {
		case serialColumns[table] == "": // not a Nacos table
		case column == "src_ip":
			if width > 0 && width < maxAddressLength && (l.srcIPWidth == 0 || int(width) < l.srcIPWidth) {
				l.srcIPWidth = int(width)
			}
		case column != "gmt_create": // data_id, group_id or tenant_id
			l.addNameColumn(table, column, collation, nullable == "YES")
		case table == "tenant_info": // its gmt_create column
			l.hasTenantTimestamps = strings.Contains(kind, "time")
		}
		return err
	})
	if err != nil {
		return err
	}
	keyed, err := queryAll(ctx, s, l.keyedTablesQuery, nil, scanString)
	for _, table := range keyed {
		t := l.traits[strings.ToLower(table)]
		t.hasKey = true
		l.traits[strings.ToLower(table)] = t
	}
	return err
}

func (l *layout) addNameColumn(table, column, collation string, nullable bool) {
	t, ok := l.traits[table]
	if !ok {
		t.collations = map[string]string{}
	}
	if l.dialect == mysqlDialect {
		t.collations[column] = collation
	}
	if nullable {
		t.nullable = append(t.nullable, column)
	}
	l.traits[table] = t
}

// servedRows returns the SQL condition that selects one row for each name in a table of configs or
// canary versions, or "" if all rows qualify. more lists the columns that extend a config's key.
//
// A row without a data ID or group has no name. A NULL tenant_id means the same as "", and no unique
// key prevents such rows from repeating a name. Among the rows of a name, those with a tenant_id take
// precedence, and then the highest ID, which Nacos loads last.
func (l *layout) servedRows(table, alias string, more ...string) string {
	if !l.external {
		return ""
	}
	t := l.traits[table]
	key := append([]string{"data_id", "group_id"}, more...)
	// The subquery below calls its table "d". sameKey compares d's key with the outer row's, and groups lists d's
	// key columns.
	var conds, sameKey, groups []string
	for _, column := range key {
		own, other := alias+"."+column, "d."+column
		if slices.Contains(t.nullable, column) {
			conds = append(conds, own+" IS NOT NULL")
		}
		sameKey = append(sameKey, l.sameName(other, own))
		groups = append(groups, l.exact(other))
	}
	// served selects the ID of the row that takes precedence.
	served := "SELECT COALESCE(MAX(CASE WHEN d.tenant_id IS NOT NULL THEN d.id END), MAX(d.id)) FROM " + table + " d"
	tenant := l.exact("COALESCE(d.tenant_id, '')")
	switch {
	case !t.hasKey: // any name may repeat
		conds = append(conds, alias+".id IN ("+served+" GROUP BY "+strings.Join(groups, ", ")+", "+tenant+")")
	case slices.Contains(t.nullable, "tenant_id"): // only a row with a NULL tenant_id may repeat a name
		conds = append(conds, "("+alias+".tenant_id IS NOT NULL OR "+alias+".id = ("+served+" WHERE "+strings.Join(sameKey, " AND ")+" AND "+tenant+" = ''))")
	}
	return strings.Join(conds, " AND ")
}

// servedTable returns the FROM operand and WHERE clause that select the served rows of a table.
func (l *layout) servedTable(table string, more ...string) string {
	if cond := l.servedRows(table, "s", more...); cond != "" {
		return table + " s WHERE " + cond
	}
	return table
}

// unservedConfigs lists the IDs of the first few config_info rows that servedRows excludes.
func (q querier) unservedConfigs(ctx context.Context) (string, error) {
	const limit = 10
	cond := q.layout.servedRows("config_info", "c")
	if cond == "" {
		return "", nil
	}
	ids, err := queryAll(ctx, q, "SELECT c.id FROM config_info c WHERE NOT ("+cond+") ORDER BY c.id LIMIT "+strconv.Itoa(limit+1), nil, scanString)
	if len(ids) > limit {
		ids[limit] = "…"
	}
	return strings.Join(ids, ", "), err
}

// caseInsensitiveTables lists the tables of configs and namespaces whose names ignore case, with
// their collations. It omits config_info_gray, which ignores case in the stock schema.
func (l *layout) caseInsensitiveTables() string {
	var found []string
	for _, table := range []string{"config_info", "tenant_info"} {
		for _, column := range []string{"data_id", "group_id", "tenant_id"} {
			if collation := l.traits[table].collations[column]; strings.HasSuffix(collation, "_ci") {
				found = append(found, table+" ("+collation+")")
				break
			}
		}
	}
	return strings.Join(found, ", ")
}

// knownTime returns t, or the Unix epoch if t is earlier. The epoch thus stands for an unknown time,
// such as NULL or MySQL's zero date, and every database and client can represent it.
func knownTime(t time.Time) time.Time {
	if t.Unix() < 0 {
		return time.Unix(0, 0).UTC()
	}
	return t.UTC()
}

// replaceNull returns the value that the embedded schema stores for NULL in a column of an external
// database. It returns nil if the embedded column allows NULL.
func replaceNull(column string) any {
	switch column {
	case "data_id", "group_id", "tenant_id", "content", "encrypted_data_key", "gray_rule", "tag_name", "kp", "username", "password", "role", "resource", "action":
		return ""
	case "id", "gmt_create", "gmt_modified", "quota", "usage", "max_size", "max_aggr_count", "max_aggr_size", "max_history_count":
		return int64(0)
	case "enabled":
		return int64(1)
	}
	return nil
}

// distinctTags removes repeated tags from a comma-separated list. The unique key of
// config_tags_relation allows them if tag_type is NULL.
func distinctTags(tags string) string {
	if !strings.Contains(tags, ",") {
		return tags
	}
	seen := map[string]bool{}
	return strings.Join(slices.DeleteFunc(strings.Split(tags, ","), func(tag string) bool {
		tag = strings.TrimRight(tag, " ")
		repeated := seen[tag]
		seen[tag] = true
		return repeated
	}), ",")
}

// normalize gives Op and PublishType their documented values. PostgreSQL pads op_type with spaces,
// and both columns may be NULL. A row of an unknown operation counts as an update, because it holds
// an earlier content.
func (h *History) normalize() {
	h.Op = strings.ToUpper(strings.TrimSpace(h.Op))
	if h.Op != "I" && h.Op != "D" {
		h.Op = "U"
	}
	if h.PublishType == "" {
		h.PublishType = "formal"
	}
}
