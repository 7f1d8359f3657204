package service

import (
	"context"
	"errors"

	"github.com/pharos-registry/pharos/persistence"
)

// Stored translates an error of the database for the caller. It returns nil and an
// Error as they are.
func Stored(err error) error {
	if _, ok := errors.AsType[*Error](err); err == nil || ok {
		return err
	}
	if size, ok := errors.AsType[persistence.SizeError](err); ok {
		return Wrap(TooLarge, err, "the content is too large: "+size.Error())
	}
	switch {
	case errors.Is(err, persistence.ErrValue):
		return Wrap(BadValue, err, "a value is too long, a duplicate, or has unsupported characters")
	case errors.Is(err, persistence.ErrUnsupported):
		return Wrap(Unsupported, err, "the database has no table for this: upgrade its schema, or let its user create tables")
	case errors.Is(err, persistence.ErrDenied):
		return Wrap(Unavailable, err, "the server may not write to the database")
	case errors.Is(err, persistence.ErrUnavailable), errors.Is(err, persistence.ErrClosed), errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return Wrap(Unavailable, err, persistence.Advice(err))
	}
	return Wrap(Internal, err, "the database failed")
}
