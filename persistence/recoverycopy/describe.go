package recoverycopy

import (
	"errors"

	"github.com/pharos-registry/pharos/persistence"
)

// DescribeError says why an update of the recovery copy failed, for the log and the doctor.
func DescribeError(err error) string {
	if errors.Is(err, persistence.ErrUnsupported) {
		return "the database user lacks permission to create tables"
	}
	return err.Error()
}
