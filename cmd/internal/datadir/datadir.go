// Package datadir names the files in a server's data directory that both the settings and the
// server depend on.
package datadir

const (
	// Database is the embedded database.
	Database = "pharos.db"

	// Raft is the subdirectory for the Raft log and snapshots.
	Raft = "raft"

	// TakeoverMarker is an empty file that is created before the database. A directory that has a
	// database and no marker was created by a release before 0.5.0, or follows that release's rules.
	TakeoverMarker = "pharos.takeover"
)
