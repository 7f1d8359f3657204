package persistence

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/pgconn"
)

// errorClass determines how an error from an external database is retried and reported.
type errorClass uint8

const (
	classOther         errorClass = iota // any other failure
	classDuplicate                       // duplicate key, possibly from a concurrent insert
	classBadValue                        // the column cannot hold the value
	classDenied                          // the database user lacks a privilege
	classNoTable                         // the table does not exist
	classTooLarge                        // the statement exceeds the server's size limit
	classConflict                        // conflict with another transaction; a retry may succeed
	classReadOnly                        // the server is read-only, possibly after a failover
	classUnavailable                     // the server is temporarily unable to serve
	classMisconfigured                   // the settings do not match the server
)

// errorInfo describes an error code of a database server.
type errorInfo struct {
	class  errorClass
	reason string // client-safe explanation if an operator must act; otherwise ""
}

const (
	errUntrustedCertificate publicError = "db.url requires certificate verification, but the database server's certificate is not trusted"
	errNoTLS                publicError = "db.url requires TLS, but the database server does not support it"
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

// classOf returns the class of a possibly wrapped error from an external database.
func classOf(err error) errorClass { return lookUpError(err).class }

// lookUpError describes a server error. It returns the zero value for unknown codes and other
// errors.
func lookUpError(err error) errorInfo {
	if m, ok := errors.AsType[*mysql.MySQLError](err); ok {
		return mysqlErrors[m.Number]
	}
	if p, ok := errors.AsType[*pgconn.PgError](err); ok {
		return lookUpPostgresError(p.Code, p.Message)
	}
	return errorInfo{}
}

// missingValueMessage returns the server's message if err is the violation of a NOT NULL constraint,
// and "" otherwise. The message names the column and contains no values.
func missingValueMessage(err error) string {
	const badNull, noDefault, notNullViolation = 1048, 1364, "23502"
	if m, ok := errors.AsType[*mysql.MySQLError](err); ok && (m.Number == badNull || m.Number == noDefault) {
		return m.Message
	}
	if p, ok := errors.AsType[*pgconn.PgError](err); ok && p.Code == notNullViolation {
		return p.Message
	}
	return ""
}

// isConnectionBroken reports whether err means that the connection was closed unexpectedly.
func isConnectionBroken(err error) bool {
	return errors.Is(err, mysql.ErrInvalidConn) || errors.Is(err, pgconn.ErrConnClosed) || errors.Is(err, io.EOF) ||
		errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.ECONNRESET)
}

// isPermissionDenied reports whether err means that the database user lacks a privilege.
func isPermissionDenied(err error) bool { return classOf(err) == classDenied }

// translateExternal wraps a MySQL or PostgreSQL driver error in the corresponding error of this
// package. The message contains no connection settings other than the user and host.
func translateExternal(err error) error {
	if err == nil || isTranslated(err) {
		return err
	}
	info := lookUpError(err)
	if info.reason != "" {
		err = fmt.Errorf("%s: %w", info.reason, err)
	}
	switch info.class {
	case classDuplicate:
		return fmt.Errorf("%w: %w", ErrExists, err)
	case classBadValue:
		if message := missingValueMessage(err); message != "" {
			return fmt.Errorf("%w: %w", ErrValue, publicError("a database column requires a value that Pharos does not write ("+message+"); let the column accept NULL, or give it a default"))
		}
		return fmt.Errorf("%w: %w", ErrValue, err)
	case classDenied:
		return fmt.Errorf("%w: %w", ErrDenied, err)
	case classConflict, classReadOnly, classUnavailable:
		return fmt.Errorf("%w: %w", ErrUnavailable, err)
	case classMisconfigured:
		return fmt.Errorf("%w: %w: %w", ErrUnavailable, errMisconfigured, err)
	case classNoTable, classTooLarge, classOther:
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
