package databases

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/pharos-registry/pharos/cmd/internal/datadir"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/consistency/raftlog"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
)

// VerifyRaftLog checks the Raft log against db. It removes the remains of a log that is not in use.
func VerifyRaftLog(set *settings.Settings, db *persistence.DB) error {
	dir := set.Data.Dir
	if set.Cluster.Standalone {
		return errors.Join(os.RemoveAll(filepath.Join(dir, datadir.RaftMark)), os.RemoveAll(filepath.Join(dir, datadir.RejoinMarker)))
	}
	applied, err := persistence.NewLog(db).Applied()
	if err != nil {
		return err
	}
	used, err := raftlog.Verify(filepath.Join(dir, datadir.Raft), applied)
	if !used && applied > 0 { // the log was discarded, so this node must not vote under its old ID
		return os.RemoveAll(filepath.Join(dir, datadir.NodeID))
	}
	return err
}

// CanRebuild reports whether a Raft log has the data of the embedded database.
func CanRebuild(set *settings.Settings) bool {
	return !set.Cluster.Standalone && (raftlog.PeekLog(filepath.Join(set.Data.Dir, datadir.Raft)) || datadir.Exists(filepath.Join(set.Data.Dir, datadir.RaftMark)))
}

// WithRestoreAdvice adds the operator's next step to damage that no repair will follow.
func WithRestoreAdvice(set *settings.Settings, err error) error {
	if !errors.Is(err, persistence.ErrDamaged) || CanRebuild(set) {
		return err
	}
	dir := service.ShellWord(set.Data.Dir, "DIR")
	advice := fmt.Sprintf(`move the directory %s away and run "pharos storage restore BACKUP --data %s"`, set.Data.Dir, dir)
	if set.Storage.External() {
		advice = fmt.Sprintf(`move the directory %s away and start the server, which restores it from the external database, `+
			`or run "pharos storage restore BACKUP --keep-database --data %s" with the same settings`, set.Data.Dir, dir)
	}
	if file := filepath.Join(set.Data.Dir, datadir.Checksums); datadir.Exists(file) {
		advice += "; if you changed the database on purpose or accept the loss, delete " + file + " instead"
	}
	return fmt.Errorf("%w; %s", err, advice)
}

// CheckNotEmptied rejects an empty database file of a server that has run before. It covers the
// directories that have no checksums yet.
func CheckNotEmptied(dir string) error {
	path := filepath.Join(dir, datadir.Database)
	if info, err := os.Stat(path); err == nil && info.Size() == 0 && datadir.Exists(filepath.Join(dir, datadir.Checkpoint)) {
		return fmt.Errorf("%s %w: it is empty", path, persistence.ErrDamaged)
	}
	return nil
}

// RestoresFromCopy reports whether a standalone server has no database file, and will get its content
// from the external database.
func RestoresFromCopy(set *settings.Settings) bool {
	return set.Cluster.Standalone && set.Storage.External() && !datadir.Exists(filepath.Join(set.Data.Dir, datadir.Database))
}
