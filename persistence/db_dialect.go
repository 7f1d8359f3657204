package persistence

import (
	"strings"

	"gorm.io/gorm"

	"github.com/pharos-registry/pharos/persistence/textutil"
)

// dialect holds the SQL fragments that differ between database products. All other SQL is written
// once, with ? placeholders and backquoted identifiers, which postgresConn rewrites.
type dialect struct {
	name       string // product name for messages
	schemaFile string // embedded file that creates the Nacos tables

	ddlReplacer *strings.Replacer // translates the DDL of the Pharos tables, which is written for MySQL

	schemaFilter string // condition that restricts information_schema to this database
	returning    string // INSERT suffix that returns the ID; "" if LastInsertId works
	insertSelect string // start of an INSERT that selects one row
	byPrimaryKey string // follows a table name, so that a statement with a list of IDs locks no other rows
	tagsQuery    string // subquery for the tags of config c, in their original order
	unixTime     string // the server's time in Unix seconds
	valueAdvice  string // advice for a value that a table cannot store

	keyedTablesQuery string // query for the tables with a unique key on the name of a config

	byteLength     sqlTemplate // length of a string in UTF-8 bytes
	padInsensitive sqlTemplate // a string that compares equal regardless of trailing spaces
	sortableTime   sqlTemplate // a timestamp as a sortable string
	joinWithCommas sqlTemplate // aggregate that joins strings with commas
	numericTime    sqlTemplate // a timestamp as an exact number

	hashes []contentHash // the hash functions that a server may have, in order of preference
}

// sqlTemplate is an SQL expression in which % stands for the operand.
type sqlTemplate string

func (t sqlTemplate) apply(operand string) string { return strings.Replace(string(t), "%", operand, 1) }

//nolint:gochecknoglobals // constant tables
var (
	sqliteDialect = &dialect{
		name: "SQLite", byteLength: "octet_length(%)", padInsensitive: "%",
		// By default, SQLite copies every page that the statement changes, so that it can undo earlier
		// rows if a later row violates a constraint. OR FAIL skips that, and one row needs no undo.
		insertSelect: "INSERT OR FAIL INTO",
		// EXISTS avoids setting up a sorter for a config without tags.
		tagsQuery: "CASE WHEN EXISTS (SELECT 1 FROM config_tags_relation t WHERE t.id = c.id) THEN " +
			"(SELECT group_concat(tag_name, ',') FROM (SELECT t.tag_name FROM config_tags_relation t WHERE t.id = c.id ORDER BY t.nid)) END",
		valueAdvice: "shorten or remove the value",
	}
	mysqlDialect = &dialect{
		name: "MySQL", schemaFile: "schema/mysql-001-nacos.sql", ddlReplacer: strings.NewReplacer(), schemaFilter: "table_schema = DATABASE()",
		byteLength: "LENGTH(CONVERT(% USING utf8mb4))", padInsensitive: "%", sortableTime: "CAST(% AS CHAR)", joinWithCommas: "GROUP_CONCAT(%)",
		numericTime: "(% + 0)", unixTime: "UNIX_TIMESTAMP()",
		hashes: []contentHash{
			{"MD5(CONVERT(% USING utf8mb4))", textutil.MD5, true},
			{"SHA2(CONVERT(% USING utf8mb4), 256)", sha256Hex, false},
		},
		insertSelect:     "INSERT INTO",
		byPrimaryKey:     " FORCE INDEX (PRIMARY)", // a small table would otherwise be scanned
		tagsQuery:        "(SELECT GROUP_CONCAT(t.tag_name ORDER BY t.nid) FROM config_tags_relation t WHERE t.id = c.id)",
		keyedTablesQuery: "SELECT table_name FROM information_schema.statistics WHERE table_schema = DATABASE() AND non_unique = 0 AND column_name = 'data_id'",
		valueAdvice: "tables with the utf8 character set cannot store emoji; use a database that has no tables yet, " +
			"or run ALTER TABLE … CONVERT TO CHARACTER SET utf8mb4 COLLATE utf8mb4_bin on the table",
	}
	postgresDialect = &dialect{
		name: "PostgreSQL", schemaFile: "schema/postgresql-001-nacos.sql", schemaFilter: "table_schema = ANY (current_schemas(false))", returning: " RETURNING id",
		byteLength: "octet_length(convert_to(%, 'UTF8'))", padInsensitive: "CAST(% AS bpchar)", sortableTime: "to_char(%, 'YYYY-MM-DD HH24:MI:SS.US')", joinWithCommas: "string_agg(%, ',')",
		numericTime: "CAST(extract(epoch FROM %) AS numeric)", unixTime: "CAST(extract(epoch FROM clock_timestamp()) AS bigint)",
		hashes: []contentHash{
			{"md5(convert_to(%, 'UTF8'))", textutil.MD5, true},
			{"encode(sha256(convert_to(%, 'UTF8')), 'hex')", sha256Hex, false},
		},
		insertSelect: "INSERT INTO",
		tagsQuery:    "(SELECT string_agg(t.tag_name, ',' ORDER BY t.nid) FROM config_tags_relation t WHERE t.id = c.id)",
		ddlReplacer: strings.NewReplacer("mediumblob", "bytea", "mediumtext", "text", " datetime ", " timestamp ", "username(191)", "username",
			" ENGINE=InnoDB DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin", "", " ENGINE=InnoDB DEFAULT CHARSET=utf8 COLLATE=utf8_bin", ""),
		keyedTablesQuery: "SELECT c.relname FROM pg_index i JOIN pg_class c ON c.oid = i.indrelid WHERE i.indisunique AND i.indnatts >= 3 AND pg_table_is_visible(c.oid)",
		valueAdvice: "PostgreSQL cannot store NUL characters or characters outside the database encoding; use a UTF8 database, " +
			"and if a config contains NUL, first encrypt it by running the source server with pharos.config.encryption.key",
	}
)

// dialectOf returns the dialect of an external database.
func dialectOf(g *gorm.DB) *dialect {
	if g.Name() == "postgres" {
		return postgresDialect
	}
	return mysqlDialect
}

// ignoreDuplicates returns the INSERT suffix that skips rows whose key exists. column may be any
// column of the table.
func (d *dialect) ignoreDuplicates(column string) string {
	if d == mysqlDialect {
		return " ON DUPLICATE KEY UPDATE " + column + " = " + column
	}
	return " ON CONFLICT DO NOTHING"
}

// deleteByPrimaryKeySQL returns the start of a statement that deletes rows by a list of primary keys.
func (d *dialect) deleteByPrimaryKeySQL(table string) string {
	if d == mysqlDialect { // only the syntax for several tables accepts an index hint
		return "DELETE " + table + " FROM " + table + d.byPrimaryKey
	}
	return "DELETE FROM " + table
}

// purgeHistorySQL returns a statement that deletes the history rows that match cond, in the given
// order. Its last placeholder is the maximum number of rows to delete.
func (d *dialect) purgeHistorySQL(cond, order string) string {
	rows := " FROM his_config_info WHERE " + cond + " ORDER BY " + order + " LIMIT ?"
	if d == mysqlDialect { // only MySQL allows LIMIT in a DELETE, and it forbids LIMIT in this subquery
		return "DELETE" + rows
	}
	return "DELETE FROM his_config_info WHERE nid IN (SELECT nid" + rows + ")"
}

// copyColumnsSQL returns an UPDATE that copies columns from config_info row c to row p, for each
// pair of rows that matches cond.
func (d *dialect) copyColumnsSQL(cols []string, cond string) string {
	tables, targetPrefix, from := "config_info p, config_info c", "p.", ""
	if d == postgresDialect { // the source table goes in a FROM clause, and the target columns are unqualified
		tables, targetPrefix, from = "config_info p", "", " FROM config_info c"
	}
	set := make([]string, len(cols))
	for i, col := range cols {
		set[i] = targetPrefix + col + " = c." + col
	}
	return "UPDATE " + tables + " SET " + strings.Join(set, ", ") + from + " WHERE " + cond
}
