package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/pharos-registry/pharos/service"
)

// upload is a stored backup with its expected SHA-256.
type upload struct {
	File

	sum string
}

// verifyUpload reads an upload back and compares its checksum. It deletes the backup only on a
// mismatch, because a read error does not prove corruption. A scheduled backup that exists but
// cannot be read is remembered, so that the next attempt verifies it again.
func (s *Service) verifyUpload(ctx context.Context, u upload) error {
	sum, err := download(ctx, io.Discard, s.o.Store, u.Name)
	if u.Scheduled {
		s.unverified.Store(nil)
	}
	switch {
	case service.Is(err, service.NotFound):
		return fmt.Errorf("failed to verify the uploaded backup: %w", err)
	case err != nil:
		if u.Scheduled {
			s.unverified.Store(&u)
		}
		return fmt.Errorf("backup %s was uploaded but could not be read back for verification: %w", u.Name, err)
	case sum != u.sum:
		return errors.Join(errors.New("failed to verify the uploaded backup: checksum mismatch"), s.o.Store.Delete(ctx, u.Name))
	}
	s.o.Log.Info("backup created", "name", u.Name, "bytes", u.Size, "target", s.o.Store.String())
	return nil
}

// unverifiedUpload returns the scheduled backup of the current interval if it was uploaded but could
// not be verified, and nil otherwise.
func (s *Service) unverifiedUpload() *upload {
	if u := s.unverified.Load(); u != nil && u.Created.Truncate(s.o.Interval).Equal(time.Now().Truncate(s.o.Interval)) {
		return u
	}
	return nil
}
