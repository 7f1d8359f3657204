package persistence

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"gorm.io/gorm"

	"github.com/pharos-registry/pharos/persistence/internal/dbhost"
)

// nacosTables lists the Nacos tables, and the columns that they have in every version.
//
//nolint:gochecknoglobals // a table
var nacosTables = map[string]string{
	"config_info":          "id data_id group_id content md5 gmt_create gmt_modified src_user src_ip app_name tenant_id c_desc c_use effect type c_schema",
	"config_info_gray":     "id data_id group_id content md5 gmt_create gmt_modified src_user src_ip app_name tenant_id gray_name gray_rule encrypted_data_key",
	"config_tags_relation": "id tag_name tag_type data_id group_id tenant_id nid",
	"his_config_info":      "id nid data_id group_id app_name content md5 gmt_create gmt_modified src_user src_ip op_type tenant_id",
	"group_capacity":       "id group_id quota usage max_size max_aggr_count max_aggr_size gmt_create gmt_modified",
	"tenant_capacity":      "id tenant_id quota usage max_size max_aggr_count max_aggr_size gmt_create gmt_modified",
	"tenant_info":          "kp tenant_id tenant_name tenant_desc create_source gmt_create gmt_modified",
	"users":                "username password enabled",
	"roles":                "username role",
	"permissions":          "role resource action",
}

// isAccountTable reports whether a table stores accounts. Nacos 1.1 has no permissions table, and
// earlier versions have none of them. A missing account table reads as empty, and is created by the
// first write that needs it.
func isAccountTable(table string) bool {
	return table == "users" || table == "roles" || table == "permissions"
}

// checkSchema compares a database's columns with nacosTables. It returns the missing account tables,
// and an error with the statements that add anything else that is missing.
func (d *dialect) checkSchema(cols map[string][]string) (absent []string, _ error) {
	var missing, statements []string
	for _, table := range slices.Sorted(maps.Keys(nacosTables)) {
		switch {
		case cols[table] != nil:
			for column := range strings.FieldsSeq(nacosTables[table]) {
				if !slices.Contains(cols[table], column) {
					missing, statements = append(missing, table+"."+column), append(statements, d.addColumnSQL(table, column))
				}
			}
		case isAccountTable(table):
			absent = append(absent, table)
		case table != "config_info_gray": // added in Nacos 2.5
			missing, statements = append(missing, table), append(statements, d.createTableSQL(table))
		}
	}
	if len(missing) == 0 {
		return absent, nil
	}
	return nil, publicError(fmt.Sprintf("the schema does not match Nacos (missing: %s); check the database name and the privileges of db.user, or complete the schema with: %s;",
		strings.Join(missing, ", "), strings.Join(statements, "; ")))
}

// tableDefinition returns the lines of a table's CREATE TABLE statement in the schema file.
func (d *dialect) tableDefinition(table string) []string {
	text, _ := schemas.ReadFile(d.schemaFile) // the file is embedded
	head := "CREATE TABLE IF NOT EXISTS " + table + " ("
	_, rest, _ := strings.Cut(string(text), head)
	body, _, _ := strings.Cut(rest, ";\n")
	lines := strings.Split(head+body, "\n")
	for i := range lines {
		lines[i] = strings.TrimSpace(lines[i])
	}
	return lines
}

// createTableSQL returns the statement that creates a Nacos table. It omits PostgreSQL's quoted
// collation, which a log would escape, so that the statement can be copied from the log.
func (d *dialect) createTableSQL(table string) string {
	return withoutQuotedCollation(strings.Join(d.tableDefinition(table), " "))
}

// addColumnSQL returns the statement that adds a column to a Nacos table.
func (d *dialect) addColumnSQL(table, column string) string {
	lines := d.tableDefinition(table)
	i := slices.IndexFunc(lines, func(line string) bool { return strings.Trim(strings.Fields(line)[0], "`") == column })
	// MySQL requires a key on an auto-increment column, and the table may have another primary key.
	keyed := strings.NewReplacer("AUTO_INCREMENT", "AUTO_INCREMENT UNIQUE", "PRIMARY KEY", "UNIQUE")
	definition := keyed.Replace(strings.TrimSuffix(lines[i], ","))
	if d == postgresDialect && !strings.Contains(definition, "DEFAULT") { // existing rows have no value
		definition = strings.Replace(definition, " NOT NULL", "", 1)
	}
	return "ALTER TABLE " + table + " ADD COLUMN " + withoutQuotedCollation(definition)
}

func withoutQuotedCollation(ddl string) string { return strings.ReplaceAll(ddl, ` COLLATE "C"`, "") }

// lacksTableOf reports whether a query failed because it reads an account table that the database
// never had. A table that disappears later, or that db.user cannot read, is not treated as empty.
func (l *layout) lacksTableOf(query string, err error) bool {
	return dbhost.ClassOf(err) == dbhost.NoTable && slices.ContainsFunc(l.absentTables, func(table string) bool { return strings.Contains(query, " FROM "+table) })
}

// createAbsentTables creates the account tables that the database lacked at connection time. If the
// database user is not allowed to, it returns ErrUnsupported with the statements to run.
func (e *externalDB) createAbsentTables(ctx context.Context, c *primaryHost) error {
	if err := e.confirmNoDump(ctx, c); err != nil {
		return err
	}
	var denied []string
	for _, table := range c.layout.absentTables {
		statement := c.layout.createTableSQL(table)
		_, err := c.db.Statement.ConnPool.ExecContext(ctx, statement)
		switch {
		case isPermissionDenied(err):
			denied = append(denied, statement)
		case err != nil && dbhost.ClassOf(err) != dbhost.Duplicate: // another node may create it concurrently
			return translateExternal(err)
		default:
			e.db.log.Info("created missing Nacos table", "table", table)
		}
	}
	if len(denied) == 0 && e.rehearsal {
		return dbhost.ErrNotRehearsed // the write cannot be validated without its table
	}
	if len(denied) == 0 {
		return nil
	}
	return fmt.Errorf("%w: %w", ErrUnsupported, publicError("the database lacks a table for accounts, and db.user is not allowed to create it; run: "+strings.Join(denied, "; ")+";"))
}

// ensureSchema creates the Nacos tables unless they exist. The connection g must come from
// withSchemaLock.
func (e *externalDB) ensureSchema(ctx context.Context, g *gorm.DB, s *dataSource) (*layout, error) {
	if lay, hasTables, err := readLayout(ctx, g, s.Target.Loc); hasTables && err == nil {
		return lay, nil
	} else if err != nil && !isSchemaPartial(ctx, g) {
		if lay, _, again := readLayout(ctx, g, s.Target.Loc); lay != nil && again == nil { // without the lock, another node may just have finished
			return lay, nil
		}
		return nil, err
	}
	if err := createSchema(ctx, g); err != nil {
		return nil, err
	}
	if e.rehearsal {
		return nil, dbhost.ErrWouldCreate
	}
	e.createdSchema.Store(true)
	e.db.log.Info("created Nacos tables in empty database", "database", s.name)
	lay, hasTables, err := readLayout(ctx, g, s.Target.Loc)
	if !hasTables {
		return nil, firstErr(err, publicError("the database user cannot access the Nacos tables; grant it SELECT, INSERT, UPDATE and DELETE on them"))
	}
	return lay, err
}

// openSchema reads the layout of a host, after it has created the Nacos tables in a new database.
func (e *externalDB) openSchema(ctx context.Context, s *dataSource) (*layout, error) {
	lay, hasTables, err := readLayout(ctx, s.db, s.Target.Loc)
	switch {
	case hasTables && err == nil:
		if last := e.lastPrimary; last != nil { // an account table that has disappeared is neither empty nor created again
			lay.absentTables = slices.DeleteFunc(lay.absentTables, func(t string) bool { return !slices.Contains(last.layout.absentTables, t) })
		}
		return lay, nil
	case e.mayCreateSchema(s): // the database is empty, or another node may be creating the tables
		err = s.withSchemaLock(ctx, func(g *gorm.DB) error {
			lay, err = e.ensureSchema(ctx, g, s)
			return err
		})
		if err == nil {
			_, err = e.inspect(ctx, s, 0)
		}
		return lay, err
	case e.foreign:
		return nil, firstErr(err, publicError("no Nacos tables found; check the database name"))
	default:
		return nil, firstErr(err, errTablesMissing)
	}
}

// mayCreateSchema reports whether an empty database on s is new, rather than about to be restored.
// That is assumed at startup, and on a failover to a host that was never in use.
func (e *externalDB) mayCreateSchema(s *dataSource) bool {
	if e.lastPrimary == nil {
		return !e.foreign && !e.started
	}
	_, down := e.lastPrimary.Down()
	return !e.foreign && !s.wasUsed && down != nil
}
