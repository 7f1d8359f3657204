package persistence

import (
	"context"
	"crypto/tls"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/stdlib"

	"github.com/pharos-registry/pharos/persistence/jdbc"
)

// connector creates the connections to one host of an external database.
type connector struct {
	driver.Connector                  // uses TLS if the URL allows it
	plain            driver.Connector // MySQL fallback without TLS; nil unless TLS is optional

	first  *firstTime
	name   string
	log    *slog.Logger
	warned atomic.Bool // the fallback to plaintext has been logged

	sockets           sockets
	lacksIdleVariable atomic.Bool // the server is MySQL, not MariaDB

	age     atomic.Int64 // incremented to replace all pooled connections
	renewed atomic.Int64 // time of the last recycle, in Unix nanoseconds
	moved   atomic.Bool  // connections were recycled, and monitorPrimary has not handled that yet
}

// minRecycleInterval is the minimum time between two replacements of all connections.
const renewEvery = time.Second

func newConnector(t *jdbc.Target, name string, log *slog.Logger) (*connector, error) {
	c := &connector{first: &firstTime{Target: t}, name: name, log: log}
	c.sockets.open = map[*socket]struct{}{}
	if t.ReadTimeout == 0 {
		c.sockets.limit = stallLimit
	}
	if t.Postgres == nil {
		t.DialFunc = c.sockets.tracking(t.DialFunc)
		return c, c.dialMySQL()
	}
	t.Postgres.DialFunc = c.sockets.tracking(t.Postgres.DialFunc)
	c.Connector = postgresConnector{stdlib.GetConnector(*t.Postgres), c.first}
	return c, nil
}

// Connect implements driver.Connector.
func (c *connector) Connect(ctx context.Context) (driver.Conn, error) {
	age := c.age.Load()
	in, err := c.Connector.Connect(ctx)
	if c.plain != nil && noHandshake(ctx, err) {
		why := err
		if in, err = c.plain.Connect(ctx); err == nil && !c.warned.Swap(true) {
			c.log.Warn("TLS handshake with database failed; using unencrypted connections, as sslMode=PREFERRED allows", "database", c.name, "error", why)
		}
	}
	if err != nil {
		return nil, unfitting(err)
	}
	m, ok := in.(driverConn)
	if !ok {
		return nil, errors.Join(errDriver, in.Close())
	}
	return &conn{driverConn: m, of: c, age: age}, nil
}

// explainMisconfiguration replaces driver errors that indicate wrong connection settings with
// messages for the operator.
func unfitting(err error) error {
	for of, why := range driverErrors {
		if errors.Is(err, of) {
			return fmt.Errorf("%w: %w: %w", ErrUnavailable, errUnfit, why)
		}
	}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return fmt.Errorf("%w: %w: %w: %w", ErrUnavailable, errUnfit, errCertificate, err)
	}
	return err
}

// errMisconfigured marks errors that persist until the settings of Pharos or of the database server
// change.
var errUnfit = errors.New("the db.* settings do not match the database server")

var errDriver = errors.New("the database driver does not implement a required interface")

// recycle makes the pool discard all existing connections, because the host name may now resolve to
// another server. The caller passes the generation that it saw before its failure, so concurrent
// failures recycle only once. recycle reports whether a retry will get a new connection.
func (c *connector) renew(age int64) bool {
	now, last := time.Now().UnixNano(), c.renewed.Load()
	switch {
	case c.age.Load() != age:
		return true
	case now-last < int64(renewEvery) || !c.renewed.CompareAndSwap(last, now):
		return false
	}
	c.moved.Store(true)
	return c.age.CompareAndSwap(age, age+1)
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

	of        *connector
	age       int64
	idleLimit int // the session's idle_transaction_timeout, in seconds
}

// ResetSession implements driver.SessionResetter.
func (c *conn) ResetSession(ctx context.Context) error {
	if c.age != c.of.age.Load() {
		return driver.ErrBadConn
	}
	return c.driverConn.ResetSession(ctx)
}

// IsValid implements driver.Validator.
func (c *conn) IsValid() bool { return c.age == c.of.age.Load() && c.driverConn.IsValid() }

// queryString returns the first column of a query's first row, or "" if it is NULL.
func (c *conn) one(ctx context.Context, query string) (string, error) {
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
