package databases

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/pharos-registry/pharos/cmd/internal/datadir"
	"github.com/pharos-registry/pharos/cmd/internal/repair"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/consistency/raftlog"
	"github.com/pharos-registry/pharos/persistence"
)

// OpenEmbedded locks the data directory and opens its embedded database. The release function
// closes the database and unlocks the directory.
func OpenEmbedded(set settings.Settings, log *slog.Logger) (db *persistence.DB, release func() error, err error) {
	lock, err := datadir.Open(set.Data.Dir)
	if err != nil {
		return nil, nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(WithRestoreAdvice(&set, err), lock.Close())
		}
	}()
	if err = errors.Join(datadir.CheckNoPendingRestore(set.Data.Dir), repair.Complete(set.Data.Dir)); err != nil {
		return nil, nil, err
	}
	if fs := datadir.NetworkFSType(set.Data.Dir); fs != "" {
		log.Warn("data directory is on a network file system, where file locks and the write-ahead log are unreliable", "data", set.Data.Dir, "type", fs,
			"hint", "use a local disk, or a volume that is mounted by only one machine at a time")
	}
	path := filepath.Join(set.Data.Dir, datadir.Database)
	if err = recoverMisplacedDatabase(set.Data.Dir, path, log); err != nil {
		return nil, nil, err
	}
	if RestoresFromCopy(&set) {
		err = os.RemoveAll(path + persistence.ChecksumSuffix)
	}
	if err = errors.Join(err, CheckNotEmptied(set.Data.Dir)); err != nil {
		return nil, nil, err
	}
	keys, err := Keys(set.Config)
	if err != nil {
		return nil, nil, err
	}
	if db, err = persistence.OpenFile(path, persistence.Options{Log: log, Keys: keys, Replayed: !set.Cluster.Standalone, Checksums: true}); err != nil {
		return nil, nil, err
	}
	if err = datadir.RestrictPermissions(path); err != nil {
		return nil, nil, errors.Join(err, db.Close())
	}
	return db, func() error { return errors.Join(db.Close(), lock.Close()) }, nil
}

// recoverMisplacedDatabase recovers a database that an earlier version stored outside the data
// directory because a special character truncated the path. It skips cluster members: their data is
// in the Raft log, and the misplaced file may belong to another member.
func recoverMisplacedDatabase(dir, path string, log *slog.Logger) error {
	if member, err := raftlog.HasLog(filepath.Join(dir, datadir.Raft)); err != nil || member {
		return err
	}
	from, err := persistence.Reclaim(context.Background(), path)
	if err == nil && from != "" {
		log.Warn("recovered database that an earlier version stored outside the data directory because of a special character in the path",
			"data", dir, "from", from,
			"hint", "other servers may have shared the old file, so review the configs; delete the old file when no server needs it")
	}
	return err
}
