package persistence

import (
	"errors"
	"fmt"

	"github.com/ncruces/go-sqlite3"

	"github.com/pharos-registry/pharos/persistence/internal/dbhost"
)

// ErrUnavailable means that the database is unreachable or cannot accept writes, and that the
// caller may retry later. The write did not happen, unless the connection was lost during the
// commit.
var ErrUnavailable = dbhost.ErrUnavailable

// Advice returns a description of a database failure that is safe to show to API clients. It omits
// host and user names.
func Advice(err error) string {
	if errors.Is(err, dbhost.ErrBusy) {
		return "the database is busy: " + dbhost.Reason(err) + "; try again later"
	}
	if reason := dbhost.Reason(err); reason != "" {
		return "the database is unavailable: " + reason
	}
	return "the database is not responding; try again later"
}

// Explanation returns a message for API clients that says why the database rejected a write and
// what to do, or "" if there is nothing to add to the [Refusal].
func Explanation(err error) string { return dbhost.Reason(err) }

// publicError is an error message that is safe to show to API clients.
type publicError = dbhost.PublicError

// SizeError is returned for a value that exceeds MySQL's max_allowed_packet.
type SizeError struct {
	Limit string // in bytes
}

// Error implements error.
func (e SizeError) Error() string { return dbhost.SizeError(e).Error() }

// ErrDenied is returned if the database user lacks the privilege for a write.
var ErrDenied = errors.New("the database user lacks the required privilege")

// translate wraps a driver error in the corresponding error of this package.
func (l *layout) translate(err error) error {
	if l.external {
		return translateExternal(err)
	}
	return translateSQLite(err)
}

// translateExternal wraps a MySQL or PostgreSQL driver error in the corresponding error of this
// package.
func translateExternal(err error) error {
	if err == nil || isTranslated(err) {
		return err
	}
	if size, ok := errors.AsType[dbhost.SizeError](err); ok {
		return SizeError(size)
	}
	switch dbhost.ClassOf(err) {
	case dbhost.Duplicate:
		return fmt.Errorf("%w: %w", ErrExists, err)
	case dbhost.BadValue:
		if reason := dbhost.ValueReason(err); reason != "" {
			return fmt.Errorf("%w: %w: %w", ErrValue, publicError(reason), err)
		}
		return fmt.Errorf("%w: %w", ErrValue, err)
	case dbhost.Denied:
		return fmt.Errorf("%w: %w", ErrDenied, err)
	default:
		return dbhost.Translate(err)
	}
}

// isPermissionDenied reports whether err means that the database user lacks a privilege.
func isPermissionDenied(err error) bool { return dbhost.ClassOf(err) == dbhost.Denied }

func translateSQLite(err error) error {
	switch {
	case err == nil, isTranslated(err):
		return err
	case errors.Is(err, sqlite3.CONSTRAINT_UNIQUE), errors.Is(err, sqlite3.CONSTRAINT_PRIMARYKEY):
		return fmt.Errorf("%w: %w", ErrExists, err)
	case errors.Is(err, sqlite3.CONSTRAINT), errors.Is(err, sqlite3.TOOBIG):
		return fmt.Errorf("%w: %w", ErrValue, err)
	case errors.Is(err, sqlite3.IOERR_DATA):
		return fmt.Errorf("%w: %w: %w", ErrUnavailable, errPublicDamage, err)
	case errors.Is(err, sqlite3.FULL):
		return fmt.Errorf("%w: %w: %w", ErrUnavailable, publicError("the disk is full"), err)
	case errors.Is(err, sqlite3.READONLY), errors.Is(err, sqlite3.PERM), errors.Is(err, sqlite3.CANTOPEN):
		return fmt.Errorf("%w: %w: %w", ErrUnavailable, publicError("the database file is not writable"), err)
	case errors.Is(err, sqlite3.IOERR), errors.Is(err, sqlite3.BUSY), errors.Is(err, sqlite3.LOCKED), errors.Is(err, sqlite3.NOMEM):
		return fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	return err
}

// isTranslated reports whether err already wraps a Refusal, ErrUnavailable or ErrClosed.
func isTranslated(err error) bool {
	r := Refusal(0)
	return errors.As(err, &r) || errors.Is(err, ErrUnavailable) || errors.Is(err, ErrClosed)
}
