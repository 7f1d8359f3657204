package recoverycopy

import (
	"fmt"
	"log/slog"
)

// EmbeddedOnlyData is message text. It names the data that exists only in the data directory
// if there is no recovery copy.
const EmbeddedOnlyData = "approval policies, change requests, intentions, alarm receivers, DNS zones, persistent instances and locks"

// LogRestored logs that an empty data directory was restored from the copy.
func LogRestored(log *slog.Logger, attributes ...any) {
	log.Warn("restored empty data directory from its copy in the external database; the last second of changes may be missing", attributes...)
}

// RestoreError returns the error for the operator if err has prevented such a restore.
func RestoreError(err error) error {
	return fmt.Errorf("failed to restore the empty data directory from its copy in the external database: %w; "+
		"fix the cause and start again; as a last resort, to start without "+EmbeddedOnlyData+", back up the database and empty its table pharos_copy", err)
}
