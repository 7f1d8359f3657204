package persistence

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"time"

	"gorm.io/gorm"

	"github.com/pharos-registry/pharos/persistence/internal/limits"
	"github.com/pharos-registry/pharos/persistence/seal"
)

// txn is the transaction in which an op runs. Ops use plain SQL; GORM supplies only the connection
// and the context.
type txn struct {
	*gorm.DB

	layout  *layout
	keyring *seal.Keyring // encrypts content at rest; may be nil
}

func (t *txn) exec(query string, args ...any) (n int64, err error) {
	res, err := t.Statement.ConnPool.ExecContext(t.Statement.Context, query, args...)
	if err != nil {
		return 0, t.layout.translate(err)
	}
	return res.RowsAffected()
}

// insert runs an INSERT and returns the generated row ID.
func (t *txn) insert(query string, args ...any) (id int64, err error) {
	if t.layout.returning != "" {
		_, err = t.queryRow(query+t.layout.returning, args, &id)
		return id, err
	}
	res, err := t.Statement.ConnPool.ExecContext(t.Statement.Context, query, args...)
	if err != nil {
		return 0, t.layout.translate(err)
	}
	return res.LastInsertId()
}

// queryRow scans the first row of a query into dest, and reports whether there was a row.
func (t *txn) queryRow(query string, args []any, dest ...any) (found bool, err error) {
	return t.querier().queryRow(t.Statement.Context, query, args, dest...)
}

// querier returns a querier that reads within the transaction.
func (t *txn) querier() querier {
	return querier{
		run: func(ctx context.Context, query string, args []any, fn func(*sql.Rows) error) error {
			return runQuery(ctx, t.Statement.ConnPool, query, args, fn)
		},
		layout: t.layout, keyring: t.keyring,
	}
}

// querier runs queries against a database, the local copy or a transaction.
type querier struct {
	run     func(ctx context.Context, query string, args []any, fn func(*sql.Rows) error) error
	layout  *layout
	keyring *seal.Keyring
}

func (q querier) queryRow(ctx context.Context, query string, args []any, dest ...any) (found bool, err error) {
	err = q.eachRow(ctx, query, args, func(r *sql.Rows) error {
		if found {
			return nil
		}
		found = true
		return r.Scan(dest...)
	})
	return found && err == nil, err
}

func (q querier) eachRow(ctx context.Context, query string, args []any, scan func(*sql.Rows) error) error {
	return q.layout.translate(q.run(ctx, query, args, scan))
}

// queryAll runs a query and returns all rows, each converted by scan.
func queryAll[T any](ctx context.Context, s querier, query string, args []any, scan func(*sql.Rows, *T) error) ([]T, error) {
	out := []T{}
	err := s.eachRow(ctx, query, args, func(r *sql.Rows) error {
		var v T
		if err := scan(r, &v); err != nil {
			return err
		}
		out = append(out, v)
		return nil
	})
	return out, err
}

// queryPage returns one page of a query's rows and the total row count. pageNo starts at 1.
func queryPage[T any](ctx context.Context, s querier, cols, rest string, args []any, order string, pageNo, size int, scan func(*sql.Rows, *T) error) (Page[T], error) {
	var p Page[T]
	if _, err := s.queryRow(ctx, "SELECT COUNT(*)"+rest, args, &p.Total); err != nil {
		return p, err
	}
	offset := int64(pageNo-1) * int64(size)
	if pageNo < 1 || size < 1 || offset >= p.Total {
		p.Items = []T{}
		return p, nil
	}
	var err error
	args = append(slices.Clip(args), min(size, limits.Rows), offset)
	p.Items, err = queryAll(ctx, s, "SELECT "+cols+rest+order+" LIMIT ? OFFSET ?", args, scan)
	return p, err
}

// timeScanner scans a timestamp or Unix milliseconds into a UTC time. NULL and zero dates become the
// Unix epoch; see knownTime.
type timeScanner struct{ t *time.Time }

// Scan implements sql.Scanner.
func (s timeScanner) Scan(v any) error {
	switch v := v.(type) {
	case nil:
		*s.t = knownTime(time.Time{})
	case int64:
		*s.t = time.UnixMilli(v).UTC()
	case time.Time:
		*s.t = knownTime(v)
	default: // such as an unsigned number
		var ms sql.NullInt64
		if ms.Scan(v) != nil {
			return fmt.Errorf("cannot convert %T to a timestamp", v)
		}
		*s.t = time.UnixMilli(ms.Int64).UTC()
	}
	return nil
}

// stringScanner scans a nullable string. NULL becomes "".
type stringScanner struct{ s *string }

// Scan implements sql.Scanner.
func (s stringScanner) Scan(v any) error {
	switch v := v.(type) {
	case nil:
		*s.s = ""
	case string:
		*s.s = v
	case []byte:
		*s.s = string(v)
	default:
		var n sql.NullString // allocates
		err := n.Scan(v)
		*s.s = n.String
		return err
	}
	return nil
}
