package dbhost

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/go-sql-driver/mysql"
)

// errorPinned is ProxySQL's error for a statement that a rule routes to another host group than the
// one that the connection is pinned to. It pins a connection after a SET that it cannot track.
const errorPinned = 9006

// fallbacks records the optional features that a host, or its proxy, has rejected. Pharos continues
// without them.
type fallbacks struct {
	pinsConnections atomic.Bool // session variables break later statements, so none are set
	noIdleTimeout   atomic.Bool
	noSchemaLock    atomic.Bool
	noReadOnly      atomic.Bool
}

func hasErrorNumber(err error, number uint16) bool {
	m, ok := errors.AsType[*mysql.MySQLError](err)
	return ok && m.Number == number
}

// IsUnknownSyntax reports whether a MySQL server does not support a statement. The transaction can continue.
func IsUnknownSyntax(err error) bool {
	const parseError, notSupportedYet = 1064, 1235 // ER_PARSE_ERROR, ER_NOT_SUPPORTED_YET
	return hasErrorNumber(err, parseError) || hasErrorNumber(err, notSupportedYet)
}

// isRejectedByServer reports whether a MySQL server has rejected a statement for a lasting reason.
func isRejectedByServer(err error) bool {
	_, ok := errors.AsType[*mysql.MySQLError](err)
	return ok && ClassOf(err) != Unavailable && ClassOf(err) != Conflict
}

// checkPinned handles errorPinned on a connection that has set timeouts: it stops their use and
// replaces all connections. The statement was not run, so the returned error makes database/sql, or
// Transact, repeat it. Other errors are returned unchanged.
func (c *conn) checkPinned(err error) error {
	if !c.hasSetTimeouts || !hasErrorNumber(err, errorPinned) {
		return err
	}
	if !c.connector.fallbacks.pinsConnections.Swap(true) {
		c.connector.generation.Add(1)
		c.connector.log.Warn("database proxy cannot track session variables; continuing without transaction timeouts", "database", c.connector.name, "error", err)
	}
	c.discard()
	return fmt.Errorf("%w: %w", driver.ErrBadConn, err)
}

// QueryContext implements driver.QueryerContext.
func (c *conn) QueryContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Rows, error) {
	rows, err := c.driverConn.QueryContext(ctx, query, args)
	return rows, c.checkPinned(err)
}

// beginMySQL begins a transaction. If the server has no read-only transactions, it begins an ordinary
// one with the same isolation level.
func (c *conn) beginMySQL(ctx context.Context, o driver.TxOptions) (driver.Tx, error) {
	tx, err := c.driverConn.BeginTx(ctx, o)
	if o.ReadOnly {
		if isRejectedByServer(err) {
			o.ReadOnly = false
			tx, err = c.driverConn.BeginTx(ctx, o)
		}
		if err == nil {
			c.connector.fallbacks.noReadOnly.Store(!o.ReadOnly)
		}
	}
	return tx, c.checkPinned(err)
}

// Fallbacks reports the optional features that the host, or its proxy, has rejected.
func (h *Host) Fallbacks() (noIdleTimeout, noNamedLock, noReadOnly bool) {
	f := &h.connector.fallbacks
	return f.pinsConnections.Load() || f.noIdleTimeout.Load(), f.noSchemaLock.Load(), f.noReadOnly.Load()
}
