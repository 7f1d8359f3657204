package dbhost

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"net"
	"strconv"

	"github.com/go-sql-driver/mysql"
)

// initMySQL sets up c's MySQL connectors, without connecting.
func (c *connector) initMySQL() (err error) {
	t := c.setup.Target
	t.Logger = discardLogger{}
	if err := t.Apply(mysql.BeforeConnect(c.setup.prepare)); err != nil {
		return err
	}
	if c.Connector, err = mysql.NewConnector(t.Config); err == nil && t.TLS != nil && t.AllowFallbackToPlaintext {
		p := t.Clone()
		p.TLS = nil
		c.plaintext, err = mysql.NewConnector(p)
	}
	return err
}

// discardLogger suppresses the MySQL driver's log output.
type discardLogger struct{}

// Print does nothing, because relevant failures are also returned as errors.
func (discardLogger) Print(...any) {}

// isHandshakeFailure reports whether a connection probably failed in the TLS handshake, meaning
// that err is not a dial error, a timeout or a server error.
func isHandshakeFailure(ctx context.Context, err error) bool {
	if err == nil || ctx.Err() != nil {
		return false
	}
	if _, ok := errors.AsType[*mysql.MySQLError](err); ok {
		return false
	}
	if n, ok := errors.AsType[net.Error](err); ok && n.Timeout() {
		return false
	}
	op, ok := errors.AsType[*net.OpError](err)
	return !ok || op.Op != "dial"
}

// ExecContext implements driver.ExecerContext. A statement that exceeds one packet is sent in
// several, but a single value that exceeds the limit causes a SizeError.
func (c *conn) ExecContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Result, error) {
	res, err := c.driverConn.ExecContext(ctx, query, args)
	if errors.Is(err, driver.ErrSkip) {
		if e := c.checkValueSizes(ctx, args); e != nil {
			return nil, e
		}
	}
	return res, c.checkPinned(err)
}

// SizeError is returned for a value that exceeds MySQL's max_allowed_packet.
type SizeError struct {
	Limit string // in bytes
}

// Error implements error.
func (e SizeError) Error() string {
	return fmt.Sprintf("the database accepts only values smaller than %s bytes (max_allowed_packet)", e.Limit)
}

// checkValueSizes returns a SizeError if an argument does not fit in max_allowed_packet.
func (c *conn) checkValueSizes(ctx context.Context, args []driver.NamedValue) error {
	largest := 0
	for _, a := range args {
		switch v := a.Value.(type) {
		case string:
			largest = max(largest, len(v))
		case []byte:
			largest = max(largest, len(v))
		}
	}
	text, err := c.queryString(ctx, "SELECT @@max_allowed_packet")
	if err != nil {
		return err
	}
	if limit, err := strconv.Atoi(text); err != nil || largest < limit {
		return err
	}
	return SizeError{text}
}
