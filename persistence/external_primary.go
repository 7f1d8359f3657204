package persistence

import (
	"context"
	"database/sql"
	"fmt"

	"gorm.io/gorm"

	"github.com/pharos-registry/pharos/persistence/internal/dbhost"
)

type primaryKey struct{}

// OnPrimary returns a context whose reads of an external database reach the primary, even through a
// proxy that sends reads to replicas. Each such read costs a transaction.
func OnPrimary(ctx context.Context) context.Context {
	return context.WithValue(ctx, primaryKey{}, true)
}

type withoutFallbackKey struct{}

// ErrNoFallback is the error of a read with [WithoutFallback] during an outage.
var ErrNoFallback = fmt.Errorf("%w, and its local copy may be outdated", ErrUnavailable)

// WithoutFallback returns a context whose reads fail during an outage instead of using the read
// cache. Use it to replace data in memory, which may be newer than the cache.
func WithoutFallback(ctx context.Context) context.Context {
	return context.WithValue(ctx, withoutFallbackKey{}, true)
}

// fallback returns the querier for reads during an outage.
func (c *LocalCopy) fallback() (querier, error) {
	q, err := c.db.querier(allowCache)
	run := q.run
	q.run = func(ctx context.Context, query string, args []any, fn func(*sql.Rows) error) error {
		if ctx.Value(withoutFallbackKey{}) != nil {
			return ErrNoFallback
		}
		return run(ctx, query, args, fn)
	}
	return q, err
}

// query runs a read on the host, and honors OnPrimary.
func (s *dataSource) query(ctx context.Context, query string, args []any, fn func(*sql.Rows) error) error {
	if ctx.Value(primaryKey{}) == nil {
		return runQuery(ctx, s.db.Statement.ConnPool, query, args, fn)
	}
	return s.OnPrimary(ctx, sql.LevelDefault, func(conn gorm.ConnPool, hint string) error { return runQuery(ctx, conn, hint+query, args, fn) })
}

type snapshotKey struct{}

// snapshot calls read with a context whose queries all see one state of the primary. It calls read
// again if a table was rebuilt meanwhile.
func (e *externalDB) snapshot(ctx context.Context, read func(context.Context) error) error {
	c := e.primary.Load()
	if c == nil {
		return e.unavailableError()
	}
	return e.readInTransaction(ctx, c, sql.LevelRepeatableRead, read)
}

// ReadOnPrimary calls read with an [OnPrimary] context, whose queries share a transaction
// where possible. read must only query, one statement at a time, and may be called again.
func (d *DB) ReadOnPrimary(ctx context.Context, read func(context.Context) error) error {
	ctx = OnPrimary(ctx)
	if d.external != nil {
		// On PostgreSQL, a transaction that reads several tables could deadlock with a restore and abort it.
		if c := d.external.primary.Load(); c != nil && c.layout.dialect == mysqlDialect && len(c.layout.absentTables) == 0 {
			return d.external.readInTransaction(ctx, c, sql.LevelDefault, read)
		}
	}
	return read(ctx)
}

func (e *externalDB) readInTransaction(ctx context.Context, c *primaryHost, level sql.IsolationLevel, read func(context.Context) error) error {
	free, err := e.hosts.Acquire(ctx)
	if err != nil {
		return err
	}
	defer free()
	return e.diagnose(ctx, c, c.readTogether(ctx, level, func(run queryFunc) error { return read(context.WithValue(ctx, snapshotKey{}, run)) }))
}

// readTogether runs the queries of read in one transaction on the primary, and again after a conflict.
func (s *dataSource) readTogether(ctx context.Context, level sql.IsolationLevel, read func(queryFunc) error) error {
	run := func(conn gorm.ConnPool, hint string) error {
		return read(func(ctx context.Context, query string, args []any, fn func(*sql.Rows) error) error {
			return runQuery(ctx, conn, hint+query, args, fn)
		})
	}
	return translateExternal(dbhost.RetryRead(ctx, func() error { return s.OnPrimary(ctx, level, run) }))
}

// probeQuery runs a query of a probe, which needs no connection slot.
func (s *dataSource) probeQuery(ctx context.Context, query string, args []any, fn func(*sql.Rows) error) error {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	return translateExternal(dbhost.RetryRead(ctx, func() error { return s.query(ctx, query, args, fn) }))
}

// hasRow reports whether a query of a probe returns a row.
func (s *dataSource) hasRow(ctx context.Context, query string) (found bool, _ error) {
	err := s.probeQuery(ctx, query, nil, func(*sql.Rows) error {
		found = true
		return nil
	})
	return found, err
}
