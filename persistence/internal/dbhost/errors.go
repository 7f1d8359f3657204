package dbhost

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"syscall"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/pgconn"
)

var (
	// ErrUnavailable means that the database cannot serve a request now.
	ErrUnavailable = errors.New("the database is unavailable")
	// ErrBusy accompanies ErrUnavailable if no pooled connection became free in time.
	ErrBusy = errors.New("the database is busy")
)

// PublicError is an error message that is safe to show to API clients.
type PublicError string

// Error implements error.
func (e PublicError) Error() string { return string(e) }

// Reason returns the client-safe cause of a failure, or "" if the database is merely not responding.
func Reason(err error) string {
	if outage, ok := errors.AsType[outageError](err); ok {
		return outage.reason()
	}
	if r, ok := errors.AsType[PublicError](err); ok {
		return string(r)
	}
	return lookUpError(err).reason
}

// Class determines how an error from an external database is retried and reported.
type Class uint8

// The classes of errors.
const (
	Other         Class = iota // any other failure
	Duplicate                  // duplicate key, possibly from a concurrent insert
	BadValue                   // the column cannot hold the value
	Denied                     // the database user lacks a privilege
	NoTable                    // the table does not exist
	NoColumn                   // the column does not exist
	TooLarge                   // the statement exceeds the server's size limit
	Conflict                   // conflict with another transaction; a retry may succeed
	ReadOnly                   // the server is read-only, possibly after a failover
	Unavailable                // the server is temporarily unable to serve
	Misconfigured              // the settings do not match the server
)

// errorInfo describes an error code of a database server.
type errorInfo struct {
	class  Class
	reason string // client-safe explanation if an operator must act; otherwise ""
}

const (
	errUntrustedCertificate PublicError = "db.url requires certificate verification, but the database server's certificate is not trusted"
	errNoTLS                PublicError = "db.url requires TLS, but the database server does not support it"
)

// Explanations that several error codes share.
const (
	reasonDiskFull        = "the database server's disk is full"
	reasonReadOnly        = "the database server is read-only"
	reasonConnLimit       = "the database server has reached a connection limit"
	reasonLogin           = "authentication failed; check db.user and db.password"
	reasonClusterRejected = "the database cluster rejected the write on this database server"

	reasonNoDatabase = "the database named in db.url does not exist"
)

// ClassOf returns the class of a possibly wrapped error from an external database.
func ClassOf(err error) Class { return lookUpError(err).class }

// lookUpError describes a server error. It returns the zero value for unknown codes and other
// errors.
func lookUpError(err error) errorInfo {
	if m, ok := errors.AsType[*mysql.MySQLError](err); ok {
		return lookUpMySQLError(m)
	}
	if p, ok := errors.AsType[*pgconn.PgError](err); ok {
		return lookUpPostgresError(p.Code, p.Message)
	}
	return errorInfo{}
}

// ValueReason explains an error of class BadValue that a change to the schema fixes. It returns ""
// for other errors. The explanation contains no values.
func ValueReason(err error) string {
	const badNull, mixedCollations, noDefault, wrongValue, cannotConvert, impossibleConversion = 1048, 1267, 1364, 1366, 3854, 3988
	const notNullViolation, untranslatable = "23502", "22P05"
	const required = "a database column requires a value that Pharos does not write (%s); let the column accept NULL, or give it a default"
	if m, ok := errors.AsType[*mysql.MySQLError](err); ok {
		switch n := m.Number; {
		case n == badNull, n == noDefault:
			return fmt.Sprintf(required, m.Message)
		case n == mixedCollations, n == cannotConvert, n == impossibleConversion, n == wrongValue && strings.Contains(m.Message, `\x`):
			return "a value contains characters that the character set of its database table does not support, such as emoji in utf8 (utf8mb3); " +
				"remove them, or convert the tables to utf8mb4 with the collation utf8mb4_bin"
		}
	}
	switch p, ok := errors.AsType[*pgconn.PgError](err); {
	case ok && p.Code == notNullViolation:
		return fmt.Sprintf(required, p.Message)
	case ok && p.Code == untranslatable:
		return "a value contains characters that the character set of the database does not support; remove them, or use a database with the encoding UTF8"
	}
	return ""
}

// RequiresColumn reports whether a write failed because it gave no value for the named column.
func RequiresColumn(err error, column string) bool {
	const noDefault, notNullViolation = 1364, "23502"
	if p, ok := errors.AsType[*pgconn.PgError](err); ok {
		return p.Code == notNullViolation && p.ColumnName == column
	}
	return hasErrorNumber(err, noDefault) && strings.Contains(err.Error(), "'"+column+"'")
}

// IsKeyTooLong reports whether MySQL has rejected an index because of its length.
func IsKeyTooLong(err error) bool {
	const keyTooLong, columnTooLong = 1071, 1709 // ER_TOO_LONG_KEY, ER_INDEX_COLUMN_TOO_LONG
	return hasErrorNumber(err, keyTooLong) || hasErrorNumber(err, columnTooLong)
}

// isFromServer reports whether err wraps an error response of a database server.
func isFromServer(err error) bool {
	_, isMySQL := errors.AsType[*mysql.MySQLError](err)
	_, isPostgres := errors.AsType[*pgconn.PgError](err)
	return isMySQL || isPostgres
}

// isConnectionBroken reports whether err means that the connection was closed unexpectedly.
func isConnectionBroken(err error) bool {
	return errors.Is(err, mysql.ErrInvalidConn) || errors.Is(err, pgconn.ErrConnClosed) || errors.Is(err, io.EOF) ||
		errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.ECONNRESET)
}

// Translate wraps a driver error in ErrUnavailable if the database cannot serve the request now. The
// message contains no connection settings other than the user and host.
func Translate(err error) error {
	if err == nil || errors.Is(err, ErrUnavailable) {
		return err
	}
	info := lookUpError(err)
	if info.reason != "" {
		err = fmt.Errorf("%s: %w", info.reason, err)
	}
	switch info.class {
	case Conflict, ReadOnly, Unavailable:
		return fmt.Errorf("%w: %w", ErrUnavailable, err)
	case Misconfigured:
		return fmt.Errorf("%w: %w: %w", ErrUnavailable, ErrMisconfigured, err)
	default:
	}
	var n net.Error
	var c *pgconn.ConnectError
	switch {
	case errors.Is(err, context.Canceled):
		return err
	case errors.As(err, &n), errors.As(err, &c), errors.Is(err, driver.ErrBadConn), isConnectionBroken(err),
		errors.Is(err, context.DeadlineExceeded), errors.Is(err, net.ErrClosed):
		return fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	return err
}
