package dbhost

import (
	"context"
	"database/sql/driver"
	"errors"
	"slices"
	"strings"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/pgconn"
)

var (
	// ErrWouldCreate ends a rehearsal that has found nothing to read, and nothing that prevents the
	// creation of the tables.
	ErrWouldCreate = errors.New("the tables would be created")
	// ErrNotRehearsed is returned for a write that cannot be validated, such as one that returns rows.
	ErrNotRehearsed = errors.New("the statement cannot be rehearsed")
)

// rehearsalConn is a connection that validates writes instead of executing them.
type rehearsalConn struct {
	driverConn

	setup *hostSetup
}

// rehearsed returns c, or in a rehearsal a connection that executes no writes.
func (h *hostSetup) rehearsed(c driverConn) driverConn {
	if h.rehearsal {
		return rehearsalConn{c, h}
	}
	return c
}

func hasVerb(statement string, verbs ...string) bool {
	for line := range strings.Lines(statement) {
		if words := strings.Fields(strings.TrimLeft(line, "(")); len(words) > 0 && !strings.HasPrefix(words[0], "--") {
			return slices.Contains(verbs, words[0])
		}
	}
	return false
}

// QueryContext implements driver.QueryerContext.
func (c rehearsalConn) QueryContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Rows, error) {
	if !hasVerb(query, "SELECT", "SHOW") {
		return nil, ErrNotRehearsed
	}
	return c.driverConn.QueryContext(ctx, query, args)
}

// PrepareContext implements driver.ConnPrepareContext.
func (c rehearsalConn) PrepareContext(ctx context.Context, query string) (driver.Stmt, error) {
	if !hasVerb(query, "SELECT", "SHOW") {
		return nil, ErrNotRehearsed
	}
	return c.driverConn.PrepareContext(ctx, query)
}

// ExecContext implements driver.ExecerContext.
func (c rehearsalConn) ExecContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Result, error) {
	switch {
	case hasVerb(query, "SET", "USE"): // changes only the session
		return c.driverConn.ExecContext(ctx, query, args)
	case hasVerb(query, "SELECT"): // takes a lock
		return rehearsedResult{}, nil
	case c.setup.Postgres != nil:
		return rehearsedResult{}, c.validatePostgres(ctx, query, args)
	default:
		return rehearsedResult{}, c.validateMySQL(ctx, query)
	}
}

// validateMySQL prepares a statement, which checks its privileges.
func (c rehearsalConn) validateMySQL(ctx context.Context, query string) error {
	stmt, err := c.driverConn.PrepareContext(ctx, query)
	if err != nil {
		return err
	}
	if c.setup.readOnly.Load() {
		const optionPreventsStatement = 1290
		err = &mysql.MySQLError{Number: optionPreventsStatement, Message: "the server runs with read_only"}
	}
	return errors.Join(err, stmt.Close())
}

// validatePostgres plans a statement, which checks its privileges. Statements that create tables
// have no plan.
func (c rehearsalConn) validatePostgres(ctx context.Context, query string, args []driver.NamedValue) error {
	if c.setup.readOnly.Load() {
		return &pgconn.PgError{Severity: "ERROR", Code: "25006", Message: "transactions are read-only"}
	}
	if hasVerb(query, "INSERT", "UPDATE", "DELETE") {
		_, err := c.driverConn.ExecContext(ctx, "EXPLAIN "+query, args)
		return err
	}
	switch allowed, err := (&conn{driverConn: c}).queryString(ctx, "SELECT has_schema_privilege(current_schema(), 'CREATE')"); {
	case err != nil || allowed == "1":
		return err
	case allowed == "":
		return &pgconn.PgError{Severity: "ERROR", Code: "3F000", Message: "no schema has been selected to create in"}
	default:
		return &pgconn.PgError{Severity: "ERROR", Code: "42501", Message: "permission denied for the current schema"}
	}
}

// rehearseCreateDatabase checks the privilege to create a MySQL database, which is also the
// privilege to create a table in it. It returns ErrWouldCreate if the database does not exist.
func rehearseCreateDatabase(ctx context.Context, c driverConn, quotedName string) error {
	if _, err := c.ExecContext(ctx, "CREATE TABLE "+quotedName+".pharos_rehearsal (id int)", nil); err != nil && lookUpError(err).reason != reasonNoDatabase {
		return err
	}
	_, err := c.ExecContext(ctx, "USE "+quotedName, nil)
	if lookUpError(err).reason == reasonNoDatabase {
		return ErrWouldCreate
	}
	return err
}

type rehearsedResult struct{}

func (rehearsedResult) LastInsertId() (int64, error) { return 1, nil }
func (rehearsedResult) RowsAffected() (int64, error) { return 1, nil }
