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
type class uint8

const (
	other     class = iota // any other failure
	exists                 // duplicate key, possibly from a concurrent insert
	misfit                 // the column cannot hold the value
	forbidden              // the database user lacks a privilege
	oversize               // the statement exceeds the server's size limit
	again                  // conflict with another transaction; a retry may succeed
	readOnly               // the server is read-only, possibly after a failover
	away                   // the server is temporarily unable to serve
	unfit                  // the settings do not match the server
)

// errorInfo describes an error code of a database server.
type serverError struct {
	class class
	why   string // client-safe explanation if an operator must act; otherwise ""
}

const (
	errCertificate reason = "db.url requires certificate verification, but the database server's certificate is not trusted"
	errNoTLS       reason = "db.url requires TLS, but the database server does not support it"
)

// Explanations that several error codes share.
const (
	whyFull     = "the database server's disk is full"
	whyReadOnly = "the database server is read-only"
	whyLimit    = "the database server has reached a connection limit"
	whyLogin    = "authentication failed; check db.user and db.password"
	whyGroup    = "the database cluster rejected the write on this database server"

	whyNoDatabase = "the database named in db.url does not exist"
)

// classOf returns the class of a possibly wrapped error from an external database.
func classOf(err error) class { return described(err).class }

// lookUpError describes a server error. It returns the zero value for unknown codes and other
// errors.
func described(err error) serverError {
	if m, ok := errors.AsType[*mysql.MySQLError](err); ok {
		return errorNumbers[m.Number]
	}
	if p, ok := errors.AsType[*pgconn.PgError](err); ok {
		return ofState(p.Code)
	}
	return serverError{}
}

// isConnectionBroken reports whether err means that the connection was closed unexpectedly.
func broken(err error) bool {
	return errors.Is(err, mysql.ErrInvalidConn) || errors.Is(err, pgconn.ErrConnClosed) || errors.Is(err, io.EOF) ||
		errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.ECONNRESET)
}

// isPermissionDenied reports whether err means that the database user lacks a privilege.
func denied(err error) bool { return classOf(err) == forbidden }

// translateExternal wraps a MySQL or PostgreSQL driver error in the corresponding error of this
// package. The message contains no connection settings other than the user and host.
func translateExternal(err error) error {
	if err == nil || known(err) {
		return err
	}
	said := described(err)
	if said.why != "" {
		err = fmt.Errorf("%s: %w", said.why, err)
	}
	switch said.class {
	case exists:
		return fmt.Errorf("%w: %w", ErrExists, err)
	case misfit:
		return fmt.Errorf("%w: %w", ErrValue, err)
	case forbidden:
		return fmt.Errorf("%w: %w", ErrDenied, err)
	case again, readOnly, away:
		return fmt.Errorf("%w: %w", ErrUnavailable, err)
	case unfit:
		return fmt.Errorf("%w: %w: %w", ErrUnavailable, errUnfit, err)
	case oversize, other:
	}
	var n net.Error
	var c *pgconn.ConnectError
	switch {
	case errors.Is(err, context.Canceled):
		return err
	case errors.As(err, &n), errors.As(err, &c), errors.Is(err, driver.ErrBadConn), broken(err),
		errors.Is(err, context.DeadlineExceeded), errors.Is(err, net.ErrClosed):
		return fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	return err
}
