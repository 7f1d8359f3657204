package dbhost

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/stdlib"
)

// postgresConnector creates the connections to one PostgreSQL host.
type postgresConnector struct {
	driver.Connector

	setup *hostSetup
}

// Connect implements driver.Connector.
func (p postgresConnector) Connect(ctx context.Context) (driver.Conn, error) {
	in, err := p.Connector.Connect(ctx)
	if err != nil {
		return nil, p.simplifyError(err)
	}
	pgxConn, ok := in.(*stdlib.Conn)
	if !ok {
		return nil, errors.Join(errUnsupportedDriver, in.Close())
	}
	c := &postgresConn{Conn: pgxConn, loc: p.setup.Loc}
	// Products that are derived from an old PostgreSQL may lack this setting.
	_, err = c.Conn.Conn().PgConn().Exec(ctx, "SHOW idle_in_transaction_session_timeout").ReadAll()
	c.hasIdleTimeout = err == nil
	if !c.IsValid() {
		return nil, errors.Join(err, c.Close())
	}
	if p.setup.zone != nil {
		if c.loc, err = p.setup.zone(ctx, (&conn{driverConn: c}).queryString); err != nil {
			return nil, errors.Join(err, c.Close())
		}
	}
	return c, nil
}

// simplifyError extracts the cause of a failed connection. The driver's error lists every attempt,
// for each address with and without TLS.
func (p postgresConnector) simplifyError(err error) error {
	if pgErr, ok := errors.AsType[*pgconn.PgError](err); ok {
		if ClassOf(pgErr) == Other { // for example, the database currently allows no connections
			return fmt.Errorf("%w: %w", ErrUnavailable, pgErr)
		}
		return pgErr
	}
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		return op
	}
	if len(p.setup.Postgres.Fallbacks) == 0 && strings.Contains(err.Error(), "server refused TLS") {
		return fmt.Errorf("%w: %w: %w", ErrUnavailable, ErrMisconfigured, errNoTLS)
	}
	return err
}

// postgresConn adapts a PostgreSQL connection to accept the same SQL and return the same value
// types as a MySQL connection.
type postgresConn struct {
	*stdlib.Conn

	loc            *time.Location // time zone of timestamp columns that store no zone
	hasIdleTimeout bool           // the server can abort idle transactions
}

// IsValid implements driver.Validator.
func (c *postgresConn) IsValid() bool { return !c.Conn.Conn().IsClosed() }

// BeginTx begins a transaction, by default at READ COMMITTED. Ops lock the rows that they check, so
// a stricter server default would only abort concurrent updates of a usage counter.
func (c *postgresConn) BeginTx(ctx context.Context, o driver.TxOptions) (driver.Tx, error) {
	if o.Isolation == driver.IsolationLevel(sql.LevelDefault) {
		if seconds := idleTimeoutSeconds(ctx); seconds > 0 && !o.ReadOnly {
			return c.beginWithIdleTimeout(ctx, seconds)
		}
		o.Isolation = driver.IsolationLevel(sql.LevelReadCommitted)
	}
	return c.Conn.BeginTx(ctx, o)
}

// CheckNamedValue converts integers, booleans and times to strings, which the server coerces to the
// column's type in any schema. For example, "1" is also true, and a timestamp without a zone
// ignores the offset.
func (c *postgresConn) CheckNamedValue(v *driver.NamedValue) (err error) {
	v.Value, err = driver.DefaultParameterConverter.ConvertValue(v.Value)
	switch value := v.Value.(type) {
	case int64:
		v.Value = strconv.FormatInt(value, 10)
	case bool:
		v.Value = strconv.FormatInt(boolToInt(value), 10)
	case time.Time:
		value = value.In(c.loc)
		if value.Year() < 1 {
			value = time.Time{} // PostgreSQL has no year 0
		}
		v.Value = value.Format("2006-01-02 15:04:05.999999-07:00")
	}
	return err
}

func boolToInt(b bool) int64 {
	if b {
		return 1
	}
	return 0
}

// ExecContext implements driver.ExecerContext.
func (c *postgresConn) ExecContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Result, error) {
	return c.Conn.ExecContext(ctx, rewriteForPostgres(query), args)
}

// QueryContext implements driver.QueryerContext. In a SELECT, it replaces strings that PostgreSQL
// cannot store with NULL, so that the query matches nothing instead of failing.
func (c *postgresConn) QueryContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Rows, error) {
	if strings.HasPrefix(strings.TrimPrefix(query, postgresPrimaryHint), "SELECT ") {
		for i := range args {
			if s, _ := args[i].Value.(string); !IsValidPostgresText(s) {
				args[i].Value = nil
			}
		}
	}
	rows, err := c.Conn.QueryContext(ctx, rewriteForPostgres(query), args)
	if err != nil {
		return nil, err
	}
	typedRows, ok := rows.(driver.RowsColumnTypeDatabaseTypeName)
	if !ok {
		return nil, errors.Join(errUnsupportedDriver, rows.Close())
	}
	return &postgresRows{RowsColumnTypeDatabaseTypeName: typedRows, loc: c.loc}, nil
}

// IsValidPostgresText reports whether PostgreSQL can store s.
func IsValidPostgresText(s string) bool { return strings.IndexByte(s, 0) < 0 && utf8.ValidString(s) }

// rewriteForPostgres replaces ? placeholders with $1, $2 and so on, and backquotes with double
// quotes. Statements must not contain either character in a literal.
func rewriteForPostgres(query string) string {
	out, n := make([]byte, 0, len(query)+len(query)/8), int64(0)
	for i := range len(query) {
		switch c := query[i]; c {
		case '?':
			n++
			out = strconv.AppendInt(append(out, '$'), n, 10)
		case '`':
			out = append(out, '"')
		default:
			out = append(out, c)
		}
	}
	return string(out)
}

// postgresRows converts result values to the types that the MySQL driver returns.
type postgresRows struct {
	driver.RowsColumnTypeDatabaseTypeName

	loc   *time.Location
	types []string // column types; set when the first row is read
}

// Next implements driver.Rows. It truncates times to milliseconds, the precision of the read cache.
func (r *postgresRows) Next(row []driver.Value) error {
	if err := r.RowsColumnTypeDatabaseTypeName.Next(row); err != nil {
		return err
	}
	if r.types == nil {
		r.types = make([]string, len(row))
		for i := range row {
			r.types[i] = r.ColumnTypeDatabaseTypeName(i)
		}
	}
	for i, v := range row {
		switch v := v.(type) {
		case bool:
			row[i] = boolToInt(v)
		case string:
			if r.types[i] == "BPCHAR" {
				row[i] = strings.TrimRight(v, " ")
			}
		case time.Time:
			if r.types[i] == "TIMESTAMP" {
				v = time.Date(v.Year(), v.Month(), v.Day(), v.Hour(), v.Minute(), v.Second(), v.Nanosecond(), r.loc)
			}
			row[i] = v.Truncate(time.Millisecond)
		}
	}
	return nil
}
