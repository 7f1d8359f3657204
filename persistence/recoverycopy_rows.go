package persistence

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/persistence/seal"
)

// A row of the recovery copy is encoded as tab-separated fields: the table name, then each column's
// name and value. A value is NULL, a number or a quoted string. Because some tables are created on
// first use, table and index definitions are copied too, as rows of schemaTable.
const (
	schemaTable = "sqlite_master"
	metaTable   = "pharos_meta"
)

var (
	identifierPattern = regexp.MustCompile(`^\w+$`)
	createPattern     = regexp.MustCompile(`^CREATE (TABLE|INDEX|UNIQUE INDEX) [^;]+$`)

	errCorruptCopyRow = errors.New("the copy in the external database contains a corrupt row")
	errCopySealed     = errors.New("set the original key in pharos.config.encryption.key or pharos.config.encryption.old-keys")
)

func (c *RecoveryCopy) encryptRow(row []byte) (string, error) {
	if !c.embedded.keyring.Seals() {
		return string(row), nil
	}
	return c.embedded.keyring.Seal([]byte(copyTable), row)
}

func (c *RecoveryCopy) decryptRow(stored string) (string, error) {
	if !strings.HasPrefix(stored, seal.Prefix) {
		return stored, nil
	}
	row, err := c.embedded.keyring.Open([]byte(copyTable), stored)
	return string(row), err
}

// embeddedOnlyColumns returns the columns of each SQLite table that stays embedded when an external
// database is used.
func (q querier) embeddedOnlyColumns(ctx context.Context) (map[string][]string, error) {
	all, shared := map[string][]string{}, sharedTables()
	const tables = "(SELECT m.name AS t, p.name AS c FROM sqlite_master m, pragma_table_info(m.name) p " +
		"WHERE m.type = 'table' AND m.name NOT GLOB 'sqlite_*' AND m.name NOT GLOB '*[^a-z0-9_]*') ORDER BY t, c"
	err := q.eachRawRow(ctx, []string{"t", "c"}, tables, func(row []any) error {
		table, _ := row[0].(string)
		col, _ := row[1].(string)
		if table != metaTable && !slices.Contains(shared, table) {
			all[table] = append(all[table], col)
		}
		return nil
	})
	return all, err
}

func (t *txn) clearEmbeddedOnlyTables(ctx context.Context) error {
	tables, err := t.querier().embeddedOnlyColumns(ctx)
	for table := range tables {
		if err == nil {
			_, err = t.exec("DELETE FROM " + table)
		}
	}
	return err
}

// eachEmbeddedOnlyRow calls fn with each encoded row of the embedded-only tables, and returns the
// applied log index. A single statement reads everything, so the result is a consistent snapshot.
// fn must not retain the slice.
func (q querier) eachEmbeddedOnlyRow(ctx context.Context, fn func([]byte) error) (index uint64, _ error) {
	tables, err := q.embeddedOnlyColumns(ctx)
	if err != nil {
		return 0, err
	}
	tables[schemaTable], tables[metaTable] = []string{"name", "tbl_name", "sql"}, []string{"applied"}
	cols, query := unionOf(tables)
	var text []byte
	err = q.eachRawRow(ctx, cols, query, func(row []any) error {
		table, _ := row[0].(string)
		switch table {
		case metaTable:
			applied, _ := row[1].(int64)
			index = uint64(max(applied, 0))
			return nil
		case schemaTable:
			// Skip the definitions that belong to other tables, and automatic indexes, which have no SQL.
			tableName, _ := row[2].(string)
			definition := row[3]
			if tables[tableName] == nil || definition == nil {
				return nil
			}
		}
		text = append(text[:0], table...)
		for i, col := range tables[table] {
			text = appendValue(append(append(append(text, '\t'), col...), '\t'), row[i+1])
		}
		return fn(text)
	})
	return index, err
}

// unionOf returns a subquery that selects the rows of all tables, each preceded by its table name.
// It also returns the subquery's column names.
func unionOf(tables map[string][]string) (names []string, query string) {
	for _, cols := range tables {
		for len(names) <= len(cols) {
			names = append(names, "c"+strconv.Itoa(len(names)))
		}
	}
	selects := make([]string, 0, len(tables))
	for _, table := range slices.Sorted(maps.Keys(tables)) { // each order would be cached as another statement
		cols, fields := tables[table], []string{"'" + table + "' AS c0"}
		for i, name := range names[1:] {
			value := "NULL"
			if i < len(cols) {
				value = "+`" + cols[i] + "`" // unary plus stops SQLite from applying another table's column affinity
			}
			fields = append(fields, value+" AS "+name)
		}
		selects = append(selects, "SELECT "+strings.Join(fields, ", ")+" FROM "+table)
	}
	return names, "(" + strings.Join(selects, " UNION ALL ") + ")"
}

func appendValue(text []byte, v any) []byte {
	switch v := v.(type) {
	case int64:
		return strconv.AppendInt(text, v, 10)
	case float64:
		return strconv.AppendFloat(text, v, 'e', -1, 64)
	case string:
		return strconv.AppendQuote(text, v)
	default:
		return append(text, "NULL"...)
	}
}

func parseCopyRow(row string) (table string, cols []string, values []any, _ error) {
	fields := strings.Split(row, "\t")
	if len(fields) < 3 || len(fields)%2 == 0 || !identifierPattern.MatchString(fields[0]) {
		return "", nil, nil, errCorruptCopyRow
	}
	for pair := range slices.Chunk(fields[1:], 2) {
		var v any
		var err error
		switch text := pair[1]; {
		case text == "NULL": // v stays nil
		case strings.HasPrefix(text, `"`):
			v, err = strconv.Unquote(text)
		case strings.ContainsAny(text, "eI"): // an exponent, or "Inf"
			v, err = strconv.ParseFloat(text, 64)
		default:
			v, err = strconv.ParseInt(text, 10, 64)
		}
		if err != nil || !identifierPattern.MatchString(pair[0]) {
			return "", nil, nil, errCorruptCopyRow
		}
		cols, values = append(cols, pair[0]), append(values, v)
	}
	return fields[0], cols, values, nil
}

// sortCopyRows moves table definitions before indexes and data.
func sortCopyRows(rows []string) {
	rank := func(row string) int {
		if strings.HasPrefix(row, schemaTable+"\t") && strings.Contains(row, "\tsql\t\"CREATE TABLE ") {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(rows, func(a, b string) int { return rank(a) - rank(b) })
}

// insertCopyRows inserts rows that eachEmbeddedOnlyRow encoded.
func (t *txn) insertCopyRows(rows []string) error {
	sortCopyRows(rows)
	for _, row := range rows {
		table, cols, values, err := parseCopyRow(row)
		if err != nil {
			return err
		}
		if table == schemaTable {
			err = t.createIfMissing(values[0], values[len(values)-1]) // the columns name and sql
		} else {
			_, err = t.exec("REPLACE"+strings.TrimPrefix(insertInto(table, cols, 1), "INSERT"), values...)
		}
		if err != nil {
			return fmt.Errorf("table %s: %w", table, err)
		}
	}
	return nil
}

// createIfMissing runs the CREATE statement of a table or index, unless the name already exists.
func (t *txn) createIfMissing(name, statement any) error {
	if found, err := t.queryRow("SELECT 1 FROM sqlite_master WHERE name = ?", []any{name}, new(int)); err != nil || found {
		return err
	}
	create, _ := statement.(string)
	if !createPattern.MatchString(create) {
		return errCorruptCopyRow
	}
	_, err := t.exec(create)
	return err
}
