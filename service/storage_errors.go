package service

import (
	"context"
	"errors"

	"github.com/pharos-registry/pharos/persistence"
)

// Stored converts a database error to an Error for the caller. If err is nil or already wraps an
// Error, Stored returns it unchanged.
func Stored(err error) error {
	if _, ok := errors.AsType[*Error](err); err == nil || ok {
		return err
	}
	if size, ok := errors.AsType[persistence.SizeError](err); ok {
		return Wrap(TooLarge, err, "the content is too large: "+size.Error()).Because("database_rejected", "cause", size.Error())
	}
	switch why := persistence.Explanation(err); {
	case errors.Is(err, persistence.ErrValue) && why != "":
		return Wrap(BadValue, err, why).Because("database_rejected", "cause", why)
	case errors.Is(err, persistence.ErrUnsupported) && why != "":
		return Wrap(Unsupported, err, why).Because("database_rejected", "cause", why)
	case errors.Is(err, persistence.ErrValue):
		return Wrap(BadValue, err, "the database rejected a value that is too long, is a duplicate, or contains unsupported characters").
			Because("not_storable")
	case errors.Is(err, persistence.ErrUnsupported):
		return Wrap(Unsupported, err, "a required database table is missing; upgrade the schema or grant the database user permission to create tables").
			Because("table_missing")
	case errors.Is(err, persistence.ErrDenied):
		return Wrap(Unavailable, err, "the server does not have permission to write to the database").Because("database_read_only")
	case errors.Is(err, persistence.ErrUnavailable), errors.Is(err, persistence.ErrClosed), errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return Wrap(Unavailable, err, persistence.Advice(err))
	}
	return Wrap(Internal, err, "database operation failed")
}
