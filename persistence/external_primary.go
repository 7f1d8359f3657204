package persistence

import (
	"context"
	"database/sql"
	"fmt"
)

// Some proxies send even the reads of a transaction to a replica, unless they start with a hint.
const (
	mysqlPrimaryHint    = "/*FORCE_MASTER*/ "    // PolarDB and ApsaraDB RDS
	postgresPrimaryHint = "/*NO LOAD BALANCE*/ " // Pgpool-II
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
func (c *readCache) fallback() (querier, error) {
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
func (h *primaryHost) query(ctx context.Context, query string, args []any, fn func(*sql.Rows) error) error {
	if ctx.Value(primaryKey{}) == nil || h.connector.setup.rehearsal {
		return runQuery(ctx, h.db.Statement.ConnPool, query, args, fn)
	}
	pool, err := h.db.DB()
	if err != nil {
		return err
	}
	hint := postgresPrimaryHint
	if h.layout.dialect == mysqlDialect {
		// With the idle timeout of a write, the next write need not set it again.
		hint, ctx = mysqlPrimaryHint, context.WithValue(ctx, idleTimeoutKey{}, writeTimeout/2)
	}
	tx, err := pool.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }() // nothing was written
	return runQuery(ctx, tx, hint+query, args, fn)
}
