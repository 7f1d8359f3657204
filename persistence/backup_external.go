package persistence

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"gorm.io/gorm"

	"github.com/pharos-registry/pharos/persistence/internal/dbhost"
	"github.com/pharos-registry/pharos/persistence/internal/smalltable"
)

// aggregatesTable holds the parts of Nacos 1.x aggregated configs.
const aggregatesTable = "config_info_aggr"

// sharedTables lists the tables whose rows are in the external database when one is configured.
func sharedTables() []string {
	return []string{
		"config_info", "config_info_gray", aggregatesTable, "config_tags_relation", "his_config_info", "group_capacity", "tenant_capacity",
		"tenant_info", "users", "roles", "permissions", "pharos_revocations", "pharos_ended_sessions", "pharos_preferences", smalltable.Policies,
	}
}

// writeImage copies the embedded file to path, then adds the external database's rows from one
// snapshot transaction.
func (e *externalDB) writeImage(ctx context.Context, path string, embedded *sqliteDB) error {
	c := e.primary.Load()
	if c == nil {
		return e.unavailableError()
	}
	free, err := e.hosts.Acquire(ctx)
	if err != nil {
		return err
	}
	defer free()
	columnsByTable, err := listColumns(ctx, c.db) // inside the transaction, this would take PostgreSQL's snapshot too early
	if err != nil {
		return err
	}
	return c.db.WithContext(ctx).Transaction(func(g *gorm.DB) error {
		from := (&txn{g, c.layout, nil}).querier()
		if err := embedded.copyAtSnapshot(ctx, path, from); err != nil {
			return err
		}
		db, err := Open(path) //nolint:contextcheck // opening a file cannot be canceled
		if err != nil {
			return err
		}
		return errors.Join(Image{db}.importSharedTables(ctx, from, columnsByTable), db.Close())
	}, &sql.TxOptions{Isolation: sql.LevelRepeatableRead, ReadOnly: true})
}

// copyAtSnapshot makes tx's first read, which establishes tx's snapshot, and copies the SQLite file
// to path as of that moment. The copy and the snapshot must be consistent, because the file holds
// journals of writes to the external database.
func (d *sqliteDB) copyAtSnapshot(ctx context.Context, path string, tx querier) error {
	var copyErr error
	done := make(chan struct{})
	err := d.runExclusive(func() error {
		ctx, cancel := context.WithTimeout(ctx, writeTimeout/2) // writes to the file are blocked meanwhile
		defer cancel()
		if _, err := tx.queryRow(ctx, "SELECT id FROM config_info LIMIT 1", nil, new(int64)); err != nil {
			return err
		}
		go func() {
			defer close(done)
			copyErr = d.vacuumInto(path)
		}()
		awaitCopyStart(path, done)
		return nil
	})
	if err != nil {
		return err
	}
	<-done
	return copyErr
}

// importSharedTables replaces the image's shared tables with those of an external database.
// columnsByTable describes that database's schema.
func (img Image) importSharedTables(ctx context.Context, from querier, columnsByTable map[string][]string) error {
	if err := img.DropShared(ctx); err != nil { // a migration leaves its source rows in the file
		return err
	}
	columnsByTable["config_info_gray"] = strings.Split(strings.ReplaceAll(grayCols, "g.", ""), ", ") // the columns of graySource
	for _, table := range append(sharedTables(), "pharos_data_keys") {
		err := img.transact(func(to *txn) error {
			switch {
			case columnsByTable[table] == nil:
				return nil
			case table == "pharos_data_keys":
				return dumpDataKeys(ctx, from, to)
			}
			return dumpTable(ctx, from, to, table, columnsByTable[table])
		})
		if err != nil {
			return fmt.Errorf("table %s: %w", table, err)
		}
	}
	return nil
}

// dumpDataKeys copies the keys in pharos_data_keys to the image's config_info rows, if the source's
// config_info has no column for them.
func dumpDataKeys(ctx context.Context, from querier, to *txn) error {
	if from.layout.hasConfigDataKey {
		return nil
	}
	return from.eachRawRow(ctx, []string{"data_key", "data_id", "group_id", "tenant_id"}, "pharos_data_keys", func(row []any) error {
		_, err := to.exec("UPDATE config_info SET encrypted_data_key = ? WHERE data_id = ? AND group_id = ? AND tenant_id = ?", row...)
		return err
	})
}

// dumpTable copies a table into the image, normalizing the differences between Nacos versions.
func dumpTable(ctx context.Context, from querier, to *txn, table string, sourceCols []string) error {
	cols, err := to.querier().commonColumns(ctx, table, sourceCols)
	if err != nil {
		return err
	}
	// If the layout stores public configs under their own tenant ID, rows with the tenant "" are skipped, and the
	// stored tenant IDs are converted to namespaces.
	hasCompat := from.layout.publicTenantID != "" && slices.Contains(cols, "data_id")
	rows := from.layout.dumpSource(table, hasCompat)
	hasNotes := table == "his_config_info" && from.layout.hasNotesTable()
	if hasNotes {
		rows = strings.Replace(rows, table, table+" h LEFT JOIN "+historyNotesTable+" ON "+isNoteOfRow, 1)
	}
	if table == "his_config_info" && from.layout.isHistoryByTime() { // renumber the rows, because the image is ordered by ID
		cols = slices.DeleteFunc(cols, func(c string) bool { return c == "nid" })
		rows += " ORDER BY " + from.layout.oldestFirst()
	}
	selected := cols
	if hasNotes {
		selected = append(slices.Clip(cols), "info")
		if !slices.Contains(cols, "ext_info") {
			cols = append(cols, "ext_info")
		}
	}
	insert := insertInto(table, cols, 1) + ignoreRepeatedRows(table)
	return from.eachRawRow(ctx, selected, rows, func(row []any) error {
		if note := row[len(row)-1]; hasNotes && note != nil {
			row[slices.Index(cols, "ext_info")] = note
		}
		for i, col := range cols {
			s, _ := row[i].(string)
			switch {
			case col == "tenant_id" && hasCompat:
				row[i] = from.layout.namespaceOf(s)
			case col == "op_type":
				row[i] = strings.TrimSpace(s)
			case col != "gray_rule" || from.layout.hasGray:
				// The value is copied unchanged. The cases below convert the rule of a legacy beta or tag row.
			case row[slices.Index(cols, "gray_name")] == BetaName:
				row[i] = BetaRule(s).String()
			default:
				row[i] = TagRule(s).String()
			}
		}
		_, err := to.exec(insert, row[:len(cols)]...)
		return err
	})
}

// dumpSource returns the FROM operand and WHERE clause that select the rows for dumpTable.
func (l *layout) dumpSource(table string, hasCompat bool) string {
	switch table {
	case "config_info":
		source, _ := l.configSource()
		return strings.TrimPrefix(source, " FROM ")
	case "config_info_gray":
		table = l.graySource()
	}
	if hasCompat {
		return table + " WHERE tenant_id <> ''"
	}
	return table
}

// ignoreRepeatedRows returns the suffix for inserting external rows into an SQLite table. Several
// Nacos tables have no unique key in some versions, and a repeated row must not fail every backup and
// cache sync. Queries for configs and canary versions return each name once.
func ignoreRepeatedRows(table string) string {
	if table == "config_info" || table == "config_info_gray" {
		return ""
	}
	return sqliteDialect.ignoreDuplicates("")
}

// commonColumns returns the columns of an SQLite table that also appear in others.
func (q querier) commonColumns(ctx context.Context, table string, others []string) ([]string, error) {
	cols, err := queryAll(ctx, q, "SELECT name FROM pragma_table_info(?)", []any{table}, scanString)
	return slices.DeleteFunc(cols, func(c string) bool { return !slices.Contains(others, c) }), err
}

// eachRawRow calls fn with the values of each row, converted to the types of the embedded schema.
// fn must not retain the slice.
func (q querier) eachRawRow(ctx context.Context, cols []string, from string, fn func([]any) error, args ...any) error {
	row, into := make([]any, len(cols)), make([]any, len(cols))
	for i := range row {
		into[i] = &row[i]
	}
	return q.run(ctx, "SELECT `"+strings.Join(cols, "`, `")+"` FROM "+from, args, func(r *sql.Rows) error {
		if err := r.Scan(into...); err != nil {
			return err
		}
		for i, v := range row {
			switch v := v.(type) {
			case nil:
				if q.layout.external {
					row[i] = replaceNull(cols[i])
				}
			case []byte:
				row[i] = string(v)
			case time.Time:
				row[i] = knownTime(v).UnixMilli()
				if !q.layout.external { // the SQLite driver parses strings in this format as times; undo that
					row[i] = v.Format(time.RFC3339Nano)
				}
			}
		}
		return fn(row)
	})
}

func insertInto(table string, cols []string, rows int) string {
	marks := ",(?" + strings.Repeat(",?", len(cols)-1) + ")"
	return "INSERT INTO " + table + " (`" + strings.Join(cols, "`, `") + "`) VALUES " + strings.Repeat(marks, rows)[1:]
}

// Load restores the shared tables into an empty external database in one transaction, and calls
// begin before it writes the rows. It returns ErrExists if the database has rows. If resumed is set
// and the row counts already match the image, an earlier call committed, and Load returns nil
// without writing.
func (img Image) Load(ctx context.Context, to *External, resumed bool, begin func() error) error {
	c := to.external.primary.Load()
	if c == nil {
		return to.external.unavailableError()
	}
	want, err := img.prepareLoad(ctx, to.external, c)
	if err != nil {
		return err
	}
	// Taking the lock also waits for a killed process's transaction to end.
	return c.withSchemaLock(ctx, func(g *gorm.DB) error {
		tables := slices.Sorted(maps.Keys(want))
		have, err := (&txn{g, c.layout, nil}).querier().countRows(ctx, tables)
		switch {
		case err != nil:
			return err
		case resumed && maps.Equal(have, want):
			return nil
		case slices.ContainsFunc(tables, func(t string) bool { return have[t] > 0 }):
			return ErrExists
		case !c.layout.hasGray || !c.layout.hasHistoryExt || !c.layout.hasConfigDataKey || !c.layout.hasHistoryDataKey:
			return publicError("the schema is older than Nacos 2.5; use a database that has no tables yet")
		}
		if err := begin(); err != nil {
			return err
		}
		copyProgressOf(ctx).expect(want)
		return g.Transaction(func(g *gorm.DB) error { return img.loadTables(ctx, &txn{g, c.layout, nil}, tables) })
	})
}

// prepareLoad creates the Pharos tables that the image has rows for. It returns the row count of
// each table to load.
func (img Image) prepareLoad(ctx context.Context, e *externalDB, c *primaryHost) (map[string]int64, error) {
	want, err := img.querier().countRows(ctx, sharedTables())
	for table, rows := range want {
		switch isPharosTable := strings.HasPrefix(table, "pharos_"); {
		case isPharosTable && rows > 0:
			err = errors.Join(err, e.ensurePharosTable(ctx, c, table))
		case slices.Contains(c.layout.absentTables, table) && rows > 0:
			err = errors.Join(err, e.createAbsentTables(ctx, c))
		case isPharosTable, slices.Contains(c.layout.absentTables, table), // no rows, and the table may not exist
			table == "config_info_gray" && !c.layout.hasGray,
			table == aggregatesTable && !c.layout.hasAggr: // aggregate parts are optional: config_info has the merged content
			delete(want, table)
		}
	}
	return want, err
}

func (img Image) loadTables(ctx context.Context, to *txn, tables []string) error {
	columnsByTable, err := listColumns(ctx, to.DB)
	if err != nil {
		return err
	}
	for _, table := range tables {
		if err := img.loadTable(ctx, to, table, columnsByTable[table], false); err != nil {
			return fmt.Errorf("table %s: %w", table, to.layout.addValueAdvice(err))
		}
	}
	return to.querier().advanceSequences(ctx)
}

// loadTable inserts a table's rows, limited to targetCols. If merge is set, existing rows are
// preserved and the inserted rows get new IDs.
func (img Image) loadTable(ctx context.Context, to *txn, table string, targetCols []string, merge bool) error {
	cols, err := img.querier().commonColumns(ctx, table, targetCols)
	if err != nil {
		return err
	}
	loader := &rowLoader{to: to, table: table, cols: cols, progress: copyProgressOf(ctx)}
	if merge {
		cols = slices.DeleteFunc(cols, func(c string) bool { return c == "id" })
		loader = &rowLoader{to: to, table: table, cols: cols, suffix: to.layout.ignoreDuplicates(cols[0])}
	}
	accept, err := to.rowFilter(ctx, table, cols, merge)
	if err != nil {
		return err
	}
	err = img.querier().eachRawRow(ctx, cols, table, func(row []any) error {
		rowBytes := to.layout.convertRow(table, cols, row)
		if ok, err := accept(row); err != nil || !ok {
			return err
		}
		return loader.add(row, rowBytes)
	})
	if err != nil {
		return err
	}
	return loader.flush()
}

// rowFilter returns a function that reports whether to insert a converted row. It covers the rules
// that the table's keys do not enforce.
func (t *txn) rowFilter(ctx context.Context, table string, cols []string, merge bool) (func(row []any) (bool, error), error) {
	field := func(row []any, col string) string {
		s, _ := row[slices.Index(cols, col)].(string)
		return s
	}
	switch {
	case table == "permissions":
		return func(row []any) (bool, error) { return true, t.checkResourceWidth(field(row, "resource")) }, nil
	case table == "users" && merge && t.layout.dialect == postgresDialect: // the table may have no unique key
		return func(row []any) (bool, error) {
			found, err := t.queryRow("SELECT 1 FROM users WHERE username = ?", []any{field(row, "username")}, new(int))
			return !found, err
		}, t.lockUsers()
	case table == aggregatesTable && merge:
		kept, err := t.existingConfigs(ctx)
		return func(row []any) (bool, error) {
			return !kept[ConfigKey{DataID: field(row, "data_id"), Group: field(row, "group_id"), Tenant: field(row, "tenant_id")}], nil
		}, err
	}
	return func([]any) (bool, error) { return true, nil }, nil
}

// checkPostgresRow returns an error that names the config if PostgreSQL would reject a row.
// PostgreSQL's own error does not identify the row.
func (l *layout) checkPostgresRow(cols []string, row []any) error {
	name := slices.Index(cols, "data_id")
	if l.dialect != postgresDialect || name < 0 {
		return nil
	}
	for i, v := range row {
		if s, _ := v.(string); !dbhost.IsValidPostgresText(s) {
			return fmt.Errorf("column %s of config %q: %w", cols[i], row[name], ErrValue)
		}
	}
	return nil
}

// convertRow converts an embedded row in place to the external database's format. It returns the
// total size of the row's strings in bytes.
func (l *layout) convertRow(table string, cols []string, row []any) (size int) {
	for i, v := range row {
		s, _ := v.(string)
		size += len(s)
		switch ms, _ := v.(int64); {
		case cols[i] == "tenant_id" && slices.Contains(cols, "data_id"):
			row[i] = l.storedTenant(s)
		case cols[i] == "src_ip" && v != nil:
			row[i] = l.truncateAddress(s)
		case !strings.HasPrefix(cols[i], "gmt_"): // unchanged; the cases below convert timestamps
		case table == "tenant_info":
			row[i] = l.tenantTimeValue(time.UnixMilli(ms))
		case table == "config_info_gray":
			row[i] = l.timeValue(time.UnixMilli(ms))
		default:
			row[i] = l.timeValue(l.truncateTime(time.UnixMilli(ms)))
		}
	}
	return size
}
