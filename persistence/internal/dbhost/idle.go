package dbhost

import (
	"context"
	"database/sql/driver"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
)

// idleTimeoutKey is the context key for a transaction's idle timeout.
//
// A node that loses power leaves its transactions open, and they keep their row locks until the
// database notices, which can take hours. Each write transaction therefore sets an idle timeout. It
// also limits lock waits, or the dead node's transactions would acquire a contended lock one after
// another.

type idleTimeoutKey struct{}

// withIdleTimeout returns a context whose transactions the database aborts when they stay idle too
// long. The timeout is half of the time that ctx has left, or half of WriteTimeout if that is
// longer. If ctx has no deadline, it is returned unchanged.
func withIdleTimeout(ctx context.Context) context.Context {
	deadline, ok := ctx.Deadline()
	if !ok {
		return ctx
	}
	return context.WithValue(ctx, idleTimeoutKey{}, max(time.Until(deadline), WriteTimeout)/2)
}

// idleTimeoutSeconds returns the timeout that withIdleTimeout set, or 0 if ctx has none.
func idleTimeoutSeconds(ctx context.Context) int {
	limit, _ := ctx.Value(idleTimeoutKey{}).(time.Duration)
	return int(limit.Round(time.Second).Seconds())
}

// BeginTx begins a transaction with the idle timeout of ctx.
func (c *conn) BeginTx(ctx context.Context, o driver.TxOptions) (driver.Tx, error) {
	if c.connector.setup.Postgres != nil {
		if p, ok := c.driverConn.(*postgresConn); ok {
			c.connector.fallbacks.noIdleTimeout.Store(!p.hasIdleTimeout)
		}
		return c.driverConn.BeginTx(ctx, o)
	}
	if err := c.setMySQLTimeouts(ctx, idleTimeoutSeconds(ctx)); err != nil {
		return nil, err
	}
	return c.beginMySQL(ctx, o)
}

// discard prevents the pool from reusing c.
func (c *conn) discard() { c.generation = -1 }

// setMySQLTimeouts sets the idle timeout of the next transaction, and caps lock waits at five
// seconds. MariaDB has a variable for idle transactions, which can stay set. MySQL only has
// wait_timeout, which would also close the connection while it is idle in the pool; see scheduleRestore.
func (c *conn) setMySQLTimeouts(ctx context.Context, seconds int) error {
	c.lastBegin = time.Now()
	if seconds == c.idleTimeoutSeconds || c.connector.fallbacks.pinsConnections.Load() {
		return nil
	}
	c.hasSetTimeouts = true
	n := strconv.Itoa(seconds)
	// MySQL rejects the whole statement without the cast.
	const lockWait = ", SESSION innodb_lock_wait_timeout = CAST(LEAST(@@session.innodb_lock_wait_timeout, 5) AS UNSIGNED)"
	if !c.connector.lacksIdleVariable.Load() {
		_, err := c.ExecContext(ctx, "SET SESSION idle_transaction_timeout = "+n+lockWait, nil)
		if err == nil {
			c.idleTimeoutSeconds = seconds
		}
		if !isRejectedByServer(err) {
			return err
		}
		c.connector.lacksIdleVariable.Store(true)
	}
	if err := c.restoreWaitTimeout(ctx); err != nil || seconds == 0 {
		return err
	}
	_, err := c.ExecContext(ctx, "SET @pharos_wait_timeout = @@session.wait_timeout, SESSION wait_timeout = "+n+lockWait, nil)
	c.connector.fallbacks.noIdleTimeout.Store(isRejectedByServer(err))
	if isRejectedByServer(err) { // a proxy or another product; continue without the limit
		return nil
	}
	if err == nil {
		c.idleTimeoutSeconds, c.hasShortWait = seconds, true
	}
	return err
}

func (c *conn) restoreWaitTimeout(ctx context.Context) error {
	if !c.hasShortWait {
		return nil
	}
	c.idleTimeoutSeconds, c.hasShortWait = 0, false
	_, err := c.ExecContext(ctx, "SET SESSION wait_timeout = @pharos_wait_timeout", nil)
	if err != nil {
		c.discard()
	}
	return err
}

// scheduleRestore restores wait_timeout while c is in the pool, unless another transaction follows soon.
// A series of writes therefore sets the timeout only once. Call stopRestore before using c again.
func (c *conn) scheduleRestore() {
	const (
		delay   = WriteTimeout / 5 // well before the shortest idle timeout
		timeout = time.Second      // the next user of the connection may have to wait this long
	)
	if !c.hasShortWait {
		return
	}
	c.restoring.Add(1)
	c.restoreTimer = time.AfterFunc(delay-time.Since(c.lastBegin), func() {
		defer c.restoring.Done()
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		defer cancel()
		_ = c.restoreWaitTimeout(ctx) // an error discards the connection
	})
}

// stopRestore cancels the work of scheduleRestore, or waits for it.
func (c *conn) stopRestore() {
	if c.restoreTimer != nil && c.restoreTimer.Stop() {
		c.restoring.Done()
	}
	c.restoring.Wait()
}

// beginWithIdleTimeout begins a READ COMMITTED transaction with an idle timeout, if the server
// supports one, and a statement timeout that is twice as long. The settings are local to the
// transaction, so that they also work through a connection pooler.
func (c *postgresConn) beginWithIdleTimeout(ctx context.Context, seconds int) (driver.Tx, error) {
	conn := c.Conn.Conn()
	if conn.IsClosed() {
		return nil, driver.ErrBadConn
	}
	timeout := fmt.Sprintf("'%ds'", 2*seconds)
	if cond, ok := ctx.Value(preconditionKey{}).(string); ok { // an invalid value fails the statement
		timeout = "CASE WHEN " + cond + " THEN " + timeout + " ELSE '" + preconditionFailed + "' END"
	}
	begin := "BEGIN ISOLATION LEVEL READ COMMITTED; SELECT set_config('statement_timeout', " + timeout + ", true)"
	if c.hasIdleTimeout {
		begin += fmt.Sprintf(", set_config('idle_in_transaction_session_timeout', '%ds', true)", seconds)
	}
	tx, err := conn.BeginTx(ctx, pgx.TxOptions{BeginQuery: begin})
	if err != nil {
		_ = conn.Close(ctx) // it may be in an aborted transaction
		if strings.Contains(err.Error(), preconditionFailed) {
			err = ErrPrecondition
		}
		return nil, err
	}
	return &postgresTx{ctx: ctx, tx: tx}, nil
}

// postgresTx adapts a transaction of pgx to database/sql.
type postgresTx struct {
	ctx context.Context //nolint:containedctx // driver.Tx has no context argument
	tx  pgx.Tx
}

// Commit implements driver.Tx. It closes the connection after a failure, because Pgpool-II would
// treat the next transaction on it as aborted.
func (t *postgresTx) Commit() error {
	err := t.tx.Commit(t.ctx)
	if err != nil {
		_ = t.tx.Conn().Close(t.ctx)
	}
	return err
}

// Rollback implements driver.Tx.
func (t *postgresTx) Rollback() error { return t.tx.Rollback(t.ctx) }
