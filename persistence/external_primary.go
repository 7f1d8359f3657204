package persistence

import (
	"context"
	"database/sql"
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
