package persistence

import (
	"context"
	"database/sql"
	"errors"
	"strings"

	"gorm.io/gorm"
)

// maxCachedStatements limits the number of prepared statements in one cache.
const maxCachedStatements = 512

// writeConn is the single connection that writes to an SQLite file, adapted to gorm.ConnPool.
// Unlike sql.Tx, it reuses prepared statements across transactions. It is not safe for concurrent
// use.
type writeConn struct {
	pool  *sql.DB
	conn  *sql.Conn
	stmts map[string]*sql.Stmt
}

var (
	_ gorm.ConnPool         = (*writeConn)(nil)
	_ gorm.ConnPoolBeginner = (*writeConn)(nil)
	_ gorm.TxCommitter      = (*writeTx)(nil)
)

func newWriteConn(pool *sql.DB) (*writeConn, error) {
	conn, err := pool.Conn(context.Background())
	if err != nil {
		return nil, err
	}
	return &writeConn{pool: pool, conn: conn, stmts: map[string]*sql.Stmt{}}, nil
}

// PrepareContext returns the cached prepared statement for query. The caller must not close it.
func (w *writeConn) PrepareContext(ctx context.Context, query string) (*sql.Stmt, error) {
	if s, ok := w.stmts[query]; ok {
		return s, nil
	}
	if len(w.stmts) >= maxCachedStatements {
		w.closeStatements()
	}
	s, err := w.conn.PrepareContext(ctx, query)
	if err != nil {
		return nil, err
	}
	w.stmts[query] = s
	return s, nil
}

// ExecContext implements gorm.ConnPool.
func (w *writeConn) ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error) {
	if isSavepoint(query) {
		return w.conn.ExecContext(ctx, query, args...)
	}
	s, err := w.PrepareContext(ctx, query) //nolint:sqlclosecheck // the statement is cached
	if err != nil {
		return nil, err
	}
	return s.ExecContext(ctx, args...)
}

// isSavepoint reports whether query creates, rolls back or releases a savepoint. GORM gives each
// savepoint a new name, so these statements are not worth caching.
func isSavepoint(query string) bool {
	return strings.HasPrefix(query, "SAVEPOINT ") || strings.HasPrefix(query, "ROLLBACK TO ") || strings.HasPrefix(query, "RELEASE ")
}

// QueryContext implements gorm.ConnPool.
func (w *writeConn) QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error) {
	s, err := w.PrepareContext(ctx, query) //nolint:sqlclosecheck // the statement is cached
	if err != nil {
		return nil, err
	}
	return s.QueryContext(ctx, args...)
}

// QueryRowContext implements gorm.ConnPool.
func (w *writeConn) QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row {
	s, err := w.PrepareContext(ctx, query) //nolint:sqlclosecheck // the statement is cached
	if err != nil {
		return w.conn.QueryRowContext(ctx, query, args...) // only database/sql can create a Row that carries the error
	}
	return s.QueryRowContext(ctx, args...)
}

// BeginTx begins a write transaction.
func (w *writeConn) BeginTx(ctx context.Context, _ *sql.TxOptions) (gorm.ConnPool, error) {
	_, err := w.ExecContext(ctx, "BEGIN IMMEDIATE")
	return &writeTx{w}, err
}

// writeTx is a writeConn with an open transaction.
type writeTx struct{ *writeConn }

// Commit commits the transaction, and rolls it back if the commit fails.
func (w *writeTx) Commit() error {
	_, err := w.ExecContext(context.Background(), "COMMIT")
	if err != nil {
		err = errors.Join(err, w.Rollback())
	}
	return err
}

// Rollback aborts the transaction. It succeeds if SQLite has already rolled back, as happens when
// the disk is full.
func (w *writeTx) Rollback() error {
	_, err := w.ExecContext(context.Background(), "ROLLBACK")
	if err != nil && strings.Contains(err.Error(), "no transaction is active") {
		return nil
	}
	return err
}

func (w *writeConn) closeStatements() {
	for q, s := range w.stmts {
		_ = s.Close() // a failure loses no data
		delete(w.stmts, q)
	}
}

// Close closes the connection and its pool.
func (w *writeConn) Close() error {
	w.closeStatements()
	return errors.Join(w.conn.Close(), w.pool.Close())
}
