// Package datadir describes a server's data directory, for the server and for the commands that
// work on it: the names of its files, its lock, its temporary directory and the node ID.
package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/pharos-registry/pharos/consistency/raftlog"
	"github.com/pharos-registry/pharos/persistence"
)

const (
	// Database is the embedded database.
	Database = "pharos.db"

	// Raft is the subdirectory for the Raft log and snapshots.
	Raft = "raft"
)

// LocalCopy is the name of the external database's local copy in the data directory.
const LocalCopy = "mysql-copy.db"

// Checkpoint is the checkpoint of ephemeral instances in the data directory.
const Checkpoint = "instances.bin"

// Secrets is the subdirectory of the data directory that stores generated keys.
const Secrets = "secrets"

// Roster records the members that joined or left at run time.
const Roster = "members.json"

// RestoreMarker is a file in the data directory that exists while a restore may have filled only
// one of the two databases. It contains the backup's checksum.
const RestoreMarker = "restore.pending"

// RejoinMarker exists from the loss of the Raft log until the node has caught up again. It keeps
// nodes that lost their logs from forming a new, empty cluster.
const RejoinMarker = "rejoin.pending"

// RaftMark is the file that accompanies the Raft log.
const RaftMark = Raft + raftlog.MarkSuffix

// Checksums holds the checksums of the embedded database.
const Checksums = Database + persistence.ChecksumSuffix

// Exists reports whether path exists. A path that cannot be examined counts as existing.
func Exists(path string) bool {
	_, err := os.Stat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// CheckNoPendingRestore returns an error if a restore into dir was interrupted, so that a server
// does not start with partial data.
func CheckNoPendingRestore(dir string) error {
	if Exists(filepath.Join(dir, RestoreMarker)) {
		return fmt.Errorf("a restore into %s did not finish; run the same \"pharos storage restore\" command again", dir)
	}
	return nil
}
