package dbhost

import (
	"context"
	"crypto/tls"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/stdlib"

	"github.com/pharos-registry/pharos/persistence/jdbc"
	"github.com/pharos-registry/pharos/persistence/panics"
)

// connector creates the connections to one host of an external database.
type connector struct {
	driver.Connector                  // uses TLS if the URL allows it
	plaintext        driver.Connector // MySQL fallback without TLS; nil unless TLS is optional

	setup           *hostSetup
	name            string
	log             *slog.Logger
	warnedPlaintext atomic.Bool // the fallback to plaintext has been logged

	sockets           socketTracker
	lacksIdleVariable atomic.Bool // the server is MySQL, not MariaDB
	fallbacks         fallbacks

	generation  atomic.Int64 // incremented to replace all pooled connections
	lastRecycle atomic.Int64 // time of the last recycle, in Unix nanoseconds
	recycled    atomic.Bool  // set by recycle; cleared by Group.Probe once the host is writable
}

// minRecycleInterval is the minimum time between two replacements of all connections.
const minRecycleInterval = time.Second

func newConnector(t *jdbc.Target, name string, log *slog.Logger) (*connector, error) {
	c := &connector{setup: &hostSetup{Target: t}, name: name, log: log}
	c.sockets.open = map[*socket]struct{}{}
	if t.ReadTimeout == 0 {
		c.sockets.stallTimeout = stallTimeout
	}
	if t.Postgres == nil {
		t.DialFunc = c.sockets.wrapDial(t.DialFunc)
		return c, c.initMySQL()
	}
	t.Postgres.DialFunc = c.sockets.wrapDial(t.Postgres.DialFunc)
	c.Connector = postgresConnector{stdlib.GetConnector(*t.Postgres), c.setup}
	return c, nil
}

// Connect implements driver.Connector.
func (c *connector) Connect(ctx context.Context) (driver.Conn, error) {
	generation := c.generation.Load()
	in, err := panics.Connector{Connector: c.Connector}.Connect(ctx)
	if c.plaintext != nil && isHandshakeFailure(ctx, err) {
		tlsErr := err
		in, err = panics.Connector{Connector: c.plaintext}.Connect(ctx)
		if err == nil && !c.warnedPlaintext.Swap(true) {
			c.log.Warn("TLS handshake with database failed; using unencrypted connections, as sslMode=PREFERRED allows", "database", c.name, "error", tlsErr)
		}
	}
	if err != nil {
		return nil, connectError{explainMisconfiguration(err)}
	}
	m, ok := in.(driverConn)
	if !ok {
		return nil, errors.Join(errUnsupportedDriver, in.Close())
	}
	if c.setup.Postgres == nil && !c.setup.rehearsal {
		// As with Connector/J, a statement outside a transaction commits, whatever the server's default is.
		if _, err := m.ExecContext(ctx, "SET autocommit=1", nil); err != nil && !isRejectedByServer(err) {
			_ = m.Close()
			return nil, err
		}
	}
	return &conn{driverConn: c.setup.rehearsed(m), connector: c, generation: generation}, nil
}

// connectError wraps the error of a failed attempt to connect, and keeps its message.
type connectError struct{ err error }

func (e connectError) Error() string { return e.err.Error() }
func (e connectError) Unwrap() error { return e.err }

// IsConnectError reports whether a statement was not sent, because no connection could be opened.
func IsConnectError(err error) bool {
	_, ok := errors.AsType[connectError](err)
	return ok
}

// explainMisconfiguration replaces driver errors that indicate wrong connection settings with
// messages for the operator.
func explainMisconfiguration(err error) error {
	for driverErr, reason := range driverErrors {
		if errors.Is(err, driverErr) {
			return fmt.Errorf("%w: %w: %w", ErrUnavailable, ErrMisconfigured, reason)
		}
	}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return fmt.Errorf("%w: %w: %w: %w", ErrUnavailable, ErrMisconfigured, errUntrustedCertificate, err)
	}
	return err
}

// ErrMisconfigured marks errors that persist until the settings of Pharos or of the database server
// change.
var ErrMisconfigured = errors.New("the db.* settings do not match the database server")

var errUnsupportedDriver = errors.New("the database driver does not implement a required interface")

// recycle makes the pool discard all existing connections, because the host name may now resolve to
// another server. The caller passes the generation that it saw before its failure, so concurrent
// failures recycle only once. recycle reports whether a retry will get a new connection.
func (c *connector) recycle(generation int64) bool {
	now, last := time.Now().UnixNano(), c.lastRecycle.Load()
	switch {
	case c.generation.Load() != generation:
		return true
	case now-last < int64(minRecycleInterval) || !c.lastRecycle.CompareAndSwap(last, now):
		return false
	}
	c.recycled.Store(true)
	return c.generation.CompareAndSwap(generation, generation+1)
}

// driverConn is the set of interfaces that both MySQL and PostgreSQL connections implement.
type driverConn interface {
	driver.Conn
	driver.ConnBeginTx
	driver.ConnPrepareContext
	driver.ExecerContext
	driver.QueryerContext
	driver.NamedValueChecker
	driver.Pinger
	driver.SessionResetter
	driver.Validator
}

// conn is a driver connection that becomes invalid when its connector's generation changes.
type conn struct {
	driverConn

	connector          *connector
	generation         int64
	idleTimeoutSeconds int  // the session's idle_transaction_timeout, or its wait_timeout if hasShortWait
	hasSetTimeouts     bool // setMySQLTimeouts has sent a SET

	hasShortWait bool
	lastBegin    time.Time // of a transaction
	restoreTimer *time.Timer
	restoring    sync.WaitGroup
}

// ResetSession implements driver.SessionResetter.
func (c *conn) ResetSession(ctx context.Context) error {
	c.stopRestore()
	if c.generation != c.connector.generation.Load() {
		return driver.ErrBadConn
	}
	return c.driverConn.ResetSession(ctx)
}

// IsValid implements driver.Validator. The pool calls it whenever it takes the connection back.
func (c *conn) IsValid() bool {
	c.stopRestore()
	valid := c.generation == c.connector.generation.Load() && c.driverConn.IsValid()
	if valid {
		c.scheduleRestore()
	}
	return valid
}

// Close implements driver.Conn.
func (c *conn) Close() error {
	c.stopRestore()
	return c.driverConn.Close()
}

// queryString returns the first column of a query's first row, or "" if it is NULL.
func (c *conn) queryString(ctx context.Context, query string) (string, error) {
	rows, err := c.QueryContext(ctx, query, nil)
	if err != nil {
		return "", err
	}
	row := make([]driver.Value, len(rows.Columns()))
	if err = errors.Join(rows.Next(row), rows.Close()); err != nil {
		return "", err
	}
	var v sql.NullString
	err = v.Scan(row[0])
	return v.String, err
}
