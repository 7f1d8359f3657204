// Package datadir names the files in a server's data directory that both the settings and the
// server depend on.
package datadir

const (
	// Database is the embedded database.
	Database = "pharos.db"

	// Raft is the subdirectory for the Raft log and snapshots.
	Raft = "raft"
)
