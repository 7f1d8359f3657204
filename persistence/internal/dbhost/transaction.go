package dbhost

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"gorm.io/gorm"
)

const (
	// maxTxAttempts limits the attempts at a transaction that conflicts with other transactions.
	maxTxAttempts = 24
	// maxRetryDelay limits the backoff between two attempts.
	maxRetryDelay = 200 * time.Millisecond
)

const preconditionFailed = "the tables have changed"

// ErrPrecondition means that a transaction did not run, because its precondition was false.
var ErrPrecondition = fmt.Errorf("%w: %w", ErrUnavailable, PublicError(preconditionFailed))

type preconditionKey struct{}

// WithPrecondition returns a context whose PostgreSQL write transactions begin only if the SQL
// condition holds. The check costs no statement. ctx must have a deadline.
func WithPrecondition(ctx context.Context, cond string) context.Context {
	return context.WithValue(ctx, preconditionKey{}, cond)
}

// Transact runs fn in a transaction. It retries after a conflict with another transaction, and a
// few times after a duplicate key. If the server has become read-only, as a former primary does
// after a failover, it retries on a new connection.
func (h *Host) Transact(ctx context.Context, fn func(*gorm.DB) error) error {
	var level isolationFallback
	ctx = withIdleTimeout(ctx)
	for try := 1; ; try++ {
		generation := h.connector.generation.Load()
		err := Translate(h.DB.WithContext(ctx).Transaction(fn, &sql.TxOptions{Isolation: level.next}))
		ok := false
		switch level.classify(err) {
		case Duplicate: // a concurrent insert, or a real duplicate that no retry fixes
			ok = try < maxTxAttempts/3
		case Conflict:
			ok = try < maxTxAttempts && backOff(ctx, try)
		case ReadOnly: // a read-only table says nothing about the server behind a new connection
			ok = !hasErrorNumber(err, errorTableReadOnly) && h.connector.recycle(generation)
		default:
		}
		if !ok {
			return err
		}
	}
}

// backOff sleeps before the next attempt, with exponential backoff and full jitter. It returns
// false if ctx is canceled first.
func backOff(ctx context.Context, try int) bool {
	limit := min(time.Millisecond<<min(try, 10), maxRetryDelay)
	timer := time.NewTimer(time.Duration(rand.IntN(int(limit)))) //nolint:gosec // only jitter
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}

// RetryRead calls read again after a conflict, which is not an outage: Galera aborts even a read when
// a schema change needs its table.
func RetryRead(ctx context.Context, read func() error) error {
	for try := 1; ; try++ {
		if err := read(); ClassOf(err) != Conflict || try == maxTxAttempts/3 || !backOff(ctx, try) {
			return err
		}
	}
}

// Some proxies send even the reads of a transaction to a replica, unless they start with a hint.
const (
	mysqlPrimaryHint    = "/*FORCE_MASTER*/ "    // PolarDB and ApsaraDB RDS
	postgresPrimaryHint = "/*NO LOAD BALANCE*/ " // Pgpool-II
)

// OnPrimary calls read with a connection that reaches the primary even through a proxy that sends
// reads to replicas. Each query must start with hint.
func (h *Host) OnPrimary(ctx context.Context, level sql.IsolationLevel, read func(conn gorm.ConnPool, hint string) error) error {
	if h.connector.setup.rehearsal {
		return read(h.pool, "")
	}
	hint := postgresPrimaryHint
	if h.Target.Postgres == nil {
		// With the idle timeout of a write, the next write need not set it again.
		hint, ctx = mysqlPrimaryHint, context.WithValue(ctx, idleTimeoutKey{}, WriteTimeout/2)
	}
	if h.connector.fallbacks.pinsConnections.Load() { // a level needs a SET; MySQL defaults to REPEATABLE READ
		level = sql.LevelDefault
	}
	tx, err := h.pool.BeginTx(ctx, &sql.TxOptions{Isolation: level})
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }() // nothing was written
	return read(tx, hint)
}

// ErrLockTimeout means that another session still holds a named lock.
var ErrLockTimeout = errors.New("timed out waiting for a named lock")

// WithNamedLock runs fn on a MySQL connection that holds a lock. name is an SQL expression. If the
// server rejects GET_LOCK, fn runs without the lock.
func (h *Host) WithNamedLock(ctx context.Context, name string, waitSeconds int, fn func(*gorm.DB) error) error {
	return h.DB.WithContext(ctx).Connection(func(g *gorm.DB) error {
		var held sql.NullInt64
		switch err := g.Statement.ConnPool.QueryRowContext(ctx, "SELECT GET_LOCK("+name+", "+strconv.Itoa(waitSeconds)+")").Scan(&held); {
		case isRejectedByServer(err):
			h.connector.fallbacks.noSchemaLock.Store(true)
			h.connector.log.Warn("database rejects GET_LOCK; continuing without the schema lock", "database", h.Name, "error", err)
			return fn(g)
		case err != nil:
			return err
		case held.Int64 != 1:
			return ErrLockTimeout
		}
		err := fn(g)
		return errors.Join(err, g.Statement.ConnPool.QueryRowContext(ctx, "SELECT RELEASE_LOCK("+name+")").Scan(&held))
	})
}
