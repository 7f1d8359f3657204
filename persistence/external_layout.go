package persistence

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"gorm.io/gorm"

	"github.com/pharos-registry/pharos/persistence/internal/dbhost"
	"github.com/pharos-registry/pharos/persistence/textutil"
)

// maxPharosTables is the number of Pharos tables that can exist in an external database.
const maxPharosTables = 10

// pharosTables tracks which Pharos tables exist in an external database. They are created on first
// use.
type pharosTables struct {
	schemaFilter string // SQL condition that restricts information_schema to this database

	createMu sync.Mutex      // held while a table is created; guards denied
	denied   map[string]bool // tables that the database user is not allowed to create

	mu     sync.Mutex // guards tables; open transactions take it, so it is never held during a statement
	tables map[string]bool
}

func (p *pharosTables) has(table string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.tables[table]
}

// forgetIfDropped records that the tables may no longer exist, if err says that a table is missing.
func (p *pharosTables) forgetIfDropped(err error, tables ...string) {
	if dbhost.ClassOf(err) != dbhost.NoTable {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, table := range tables {
		delete(p.tables, table)
	}
}

// addFrom records the tables that other nodes have created.
func (p *pharosTables) addFrom(c catalog) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for table := range c.tables {
		if strings.HasPrefix(table, "pharos_") {
			p.tables[table] = true
		}
	}
}

// hasAny reports whether the database has any Pharos table.
func (p *pharosTables) hasAny() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.tables) > 0
}

// refresh discovers tables that other nodes have created. It does nothing once all tables exist, or
// if p is nil.
func (p *pharosTables) refresh(ctx context.Context, run queryFunc) error {
	if p == nil {
		return nil
	}
	p.mu.Lock()
	complete := len(p.tables) >= maxPharosTables
	p.mu.Unlock()
	if complete {
		return nil
	}
	var found []string
	err := run(ctx, "SELECT table_name FROM information_schema.tables WHERE "+p.schemaFilter+" AND table_name LIKE 'pharos!_%' ESCAPE '!'", nil, func(r *sql.Rows) error {
		var t string
		err := r.Scan(&t)
		found = append(found, strings.ToLower(t))
		return err
	})
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, t := range found {
		p.tables[t] = true
	}
	return err
}

// listColumns returns the column names of every table, with all names in lowercase.
func listColumns(ctx context.Context, g *gorm.DB) (map[string][]string, error) {
	all, err := queryColumnsWhere(ctx, g, dialectOf(g).schemaFilter)
	if err == nil && all["config_info"] == nil && dialectOf(g) == postgresDialect {
		// Tables such as "users" later in the search path belong to another application.
		return queryColumnsWhere(ctx, g, "table_schema = current_schema()")
	}
	return all, err
}

func queryColumnsWhere(ctx context.Context, g *gorm.DB, condition string) (map[string][]string, error) {
	out := map[string][]string{}
	err := runQuery(ctx, g.Statement.ConnPool, "SELECT table_name, column_name FROM information_schema.columns WHERE "+condition, nil,
		func(r *sql.Rows) error {
			var t, c string
			if err := r.Scan(&t, &c); err != nil {
				return err
			}
			t = strings.ToLower(t)
			out[t] = append(out[t], strings.ToLower(c))
			return nil
		})
	return out, err
}

// readLayout inspects the Nacos schema of an external database. The caller sets layout.publicTenantID
// from detectPublicTenant. hasTables is false if the database has no Nacos tables.
func readLayout(ctx context.Context, g *gorm.DB, loc *time.Location) (lay *layout, hasTables bool, err error) {
	cols, err := listColumns(ctx, g)
	if err != nil {
		return nil, false, err
	}
	for table := range nacosTables {
		hasTables = hasTables || cols[table] != nil
	}
	if !hasTables {
		return nil, false, nil
	}
	absent, err := dialectOf(g).checkSchema(cols)
	if err != nil {
		return nil, true, err
	}
	has := func(table, column string) bool { return slices.Contains(cols[table], column) }
	lay = &layout{
		dialect: dialectOf(g), external: true, loc: loc, absentTables: absent,
		hasConfigDataKey:  has("config_info", "encrypted_data_key"),
		hasHistoryDataKey: has("his_config_info", "encrypted_data_key"),
		hasHistoryExt:     has("his_config_info", "publish_type") && has("his_config_info", "gray_name") && has("his_config_info", "ext_info"),
		hasGray:           cols["config_info_gray"] != nil,
		hasBeta:           cols["config_info_beta"] != nil,
		hasBetaDataKey:    has("config_info_beta", "encrypted_data_key"),
		hasTag:            cols["config_info_tag"] != nil,
		hasAggr:           cols["config_info_aggr"] != nil,
		hasAIResource:     cols["ai_resource"] != nil,
		hasMaxHistory:     has("group_capacity", "max_history_count") && has("tenant_capacity", "max_history_count"),
		pharosTables:      &pharosTables{schemaFilter: dialectOf(g).schemaFilter, tables: map[string]bool{}, denied: map[string]bool{}},
	}
	for t := range cols {
		if strings.HasPrefix(t, "pharos_") {
			lay.pharosTables.tables[t] = true
		}
	}
	s := (&txn{g, lay, nil}).querier()
	if err = lay.readTraits(ctx, s); err == nil && lay.dialect == postgresDialect {
		err = lay.readSerials(ctx, s)
	}
	return lay, true, err
}

// schemaLockSeconds is how long a node waits while another node creates the tables.
const schemaLockSeconds = 20

func errSchemaLocked() error {
	return fmt.Errorf("%w: %w", ErrUnavailable, publicError(fmt.Sprintf("timed out after %d seconds waiting for another node to create the tables", schemaLockSeconds)))
}

// withSchemaLock runs fn on a connection that holds the database-wide schema lock, which serializes
// nodes that start together. If the server rejects GET_LOCK, fn runs without the lock.
func (s *dataSource) withSchemaLock(ctx context.Context, fn func(g *gorm.DB) error) error {
	if dialectOf(s.db) == postgresDialect {
		return withPostgresSchemaLock(ctx, s.db, fn)
	}
	const name = "LEFT(CONCAT('pharos schema ', DATABASE()), 64)" // lock names are limited to 64 characters
	if err := s.WithNamedLock(ctx, name, schemaLockSeconds, fn); !errors.Is(err, dbhost.ErrLockTimeout) {
		return err
	}
	return errSchemaLocked()
}

// createSchema creates the tables in an empty database.
func createSchema(ctx context.Context, g *gorm.DB) error {
	err := execSchemaFile(ctx, g, dialectOf(g).schemaFile)
	if isPermissionDenied(err) {
		return fmt.Errorf("the database user cannot access or create the Nacos tables; grant it CREATE, or load the Nacos schema manually: %w", err)
	}
	return err
}

func execSchemaFile(ctx context.Context, g *gorm.DB, name string) error {
	text, err := schemas.ReadFile(name)
	if err != nil {
		return err
	}
	for stmt := range strings.SplitSeq(dialectOf(g).ddlReplacer.Replace(string(text)), ";\n") {
		if strings.TrimSpace(stmt) == "" {
			continue
		}
		_, err := g.Statement.ConnPool.ExecContext(ctx, stmt)
		if dbhost.IsKeyTooLong(err) {
			return fmt.Errorf("%w: %w", publicError("the database server limits the length of index keys; set innodb_large_prefix=ON, innodb_file_format=Barracuda and innodb_default_row_format=DYNAMIC"), err)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// ensurePharosTable creates a Pharos table unless it exists. It returns ErrUnsupported if the
// database user lacks the privilege.
func (e *externalDB) ensurePharosTable(ctx context.Context, c *primaryHost, table string) error {
	o := c.layout.pharosTables
	if o.has(table) {
		return nil
	}
	o.createMu.Lock()
	defer o.createMu.Unlock()
	if o.has(table) { // another writer created it meanwhile
		return nil
	}
	if o.denied[table] {
		return ErrUnsupported
	}
	if err := e.confirmNoDump(ctx, c); err != nil {
		return err
	}
	err := execSchemaFile(ctx, c.db, "schema/own-"+table+".sql")
	if dbhost.ClassOf(err) == dbhost.Duplicate { // another node created it concurrently
		err = nil
	}
	switch {
	case isPermissionDenied(err):
		o.denied[table] = true
		e.db.log.Warn("database user lacks permission to create a Pharos table; its data cannot be stored", "table", table,
			"grant", "CREATE", "error", err)
		return fmt.Errorf("%w: %w", ErrUnsupported, err)
	case err != nil:
		return c.layout.translate(err)
	case e.rehearsal:
		return dbhost.ErrNotRehearsed // the table still does not exist
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.tables[table] = true
	return nil
}

// migrateLegacyGrays copies rows from the legacy beta and tag tables to config_info_gray if they
// are missing or older there, as Nacos 2.5 does at startup. It writes no history.
func (e *externalDB) migrateLegacyGrays(ctx context.Context, s *dataSource, lay *layout) error {
	old := *lay
	old.hasGray = false
	src := querier{
		run: func(ctx context.Context, query string, args []any, fn func(*sql.Rows) error) error {
			return runQuery(ctx, s.db.Statement.ConnPool, query, args, fn)
		},
		layout: &old, keyring: e.db.keyring,
	}
	rows, err := queryAll(ctx, src, "SELECT "+grayCols+" FROM "+old.graySource(), nil, src.scanGray)
	if err != nil {
		return err
	}
	for _, g := range rows {
		if g.Err != nil {
			return fmt.Errorf("canary version %s of config %s: %w", g.Name, g.DataID, g.Err)
		}
		err := s.transact(ctx, func(t *gorm.DB) error {
			tx := &txn{t, lay, e.db.keyring}
			have, err := tx.lockGray(g.ConfigKey, g.Name)
			if err != nil || (have != nil && !have.Modified.Before(g.Modified)) {
				return err
			}
			rule, err := ParseGrayRule(g.Rule)
			if err != nil {
				return err
			}
			_, err = PublishGray{
				ConfigKey: g.ConfigKey, SrcUser: new("nacos_auto_migrate"), SrcIP: textutil.Deref(g.SrcIP), Time: g.Modified, Name: g.Name, Rule: rule,
				Content: g.Content, MD5: g.MD5, EncryptedDataKey: g.EncryptedDataKey, AppName: g.AppName,
			}.upsertSkippingLegacy(tx, have)
			return err
		})
		if errors.Is(err, ErrValue) {
			e.db.log.Warn("ignoring a row of the legacy beta or tag table that config_info_gray cannot store",
				"data_id", g.DataID, "group", g.Group, "namespace", g.Tenant, "gray", g.Name, "error", err)
		} else if err != nil {
			return err
		}
	}
	return nil
}

var errNoDatabase = errors.New("no external database is configured; set db.num and db.url.0")

// isSchemaPartial reports whether createSchema was interrupted: the database has no configs, and
// only the tables at the start of the schema file. This can happen because MySQL has no
// transactional DDL.
func isSchemaPartial(ctx context.Context, g *gorm.DB) bool {
	text, _ := schemas.ReadFile(dialectOf(g).schemaFile) // the file is embedded
	tables := strings.Split(string(text), "CREATE TABLE IF NOT EXISTS ")[1:]
	columnsByTable, err := listColumns(ctx, g)
	if err != nil || len(columnsByTable) >= len(tables) {
		return false
	}
	// Each element of tables is a table definition, whose first word is the table's name.
	isMissing := func(definition string) bool { return columnsByTable[strings.Fields(definition)[0]] == nil }
	if slices.ContainsFunc(tables[:len(columnsByTable)], isMissing) {
		return false
	}
	// The query succeeds only if config_info has this column and no rows, because the callback fails on any row.
	return runQuery(ctx, g.Statement.ConnPool, "SELECT encrypted_data_key FROM config_info LIMIT 1", nil, func(*sql.Rows) error { return errBatchFull }) == nil
}
