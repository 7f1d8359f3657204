package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/pharos-registry/pharos/cmd/internal/repair"
	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/consistency/raftlog"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/atomicfile"
	"github.com/pharos-registry/pharos/service"
)

// A cluster node repairs damage by starting without the damaged files:
//
//   - It rebuilds a damaged database from its own snapshot and log, and keeps its vote.
//   - If the log or the snapshot is damaged, it may have forgotten a vote or an acknowledged entry.
//     It gives up its ID, and joins like a new node, which votes only after it has caught up.

// ErrRepair is returned by [Node.Run] if the node has found damage that a new Node will repair, or
// if its cluster was rebuilt, which a new Node will join.
var ErrRepair = errors.New("the node must restart to repair its data")

const (
	raftMarkFile = raftDir + raftlog.MarkSuffix
	checksumFile = databaseFile + persistence.ChecksumSuffix

	// rejoinMarker exists from the loss of the Raft log until the node has caught up again. It keeps
	// nodes that lost their logs from forming a new, empty cluster.
	rejoinMarker = "rejoin.pending"

	rejoinAdvice = `this node lost its Raft log and rejoins once the other nodes have a leader; if too few of them still have their logs, ` +
		`stop all nodes and run "pharos recover" on a node that does, or restore a backup`
)

// openVerified opens the embedded database, after repairing a cluster node's damage.
func (e *env) openVerified(ctx context.Context) (*persistence.DB, func() error, error) {
	for {
		db, release, err := OpenEmbedded(e.settings, e.log) //nolint:contextcheck // opening a local file is not cancelable
		if err == nil {
			if err = verifyRaftLog(&e.settings, db); err == nil { //nolint:contextcheck // nor is verifying one
				return db, release, nil
			}
			err = errors.Join(err, release())
		}
		if err = e.scheduleRepair(ctx, err); !errors.Is(err, ErrRepair) {
			return nil, nil, err
		}
	}
}

// verifyRaftLog checks the Raft log against db. It removes the remains of a log that is not in use.
func verifyRaftLog(set *settings.Settings, db *persistence.DB) error {
	dir := set.Data.Dir
	if set.Cluster.Standalone {
		return errors.Join(os.RemoveAll(filepath.Join(dir, raftMarkFile)), os.RemoveAll(filepath.Join(dir, rejoinMarker)))
	}
	applied, err := persistence.NewLog(db).Applied()
	if err != nil {
		return err
	}
	used, err := raftlog.Verify(filepath.Join(dir, raftDir), applied)
	if !used && applied > 0 { // the log was discarded, so this node must not vote under its old ID
		return os.RemoveAll(filepath.Join(dir, idFile))
	}
	return err
}

// canRebuild reports whether a Raft log has the data of the embedded database.
func canRebuild(set *settings.Settings) bool {
	return !set.Cluster.Standalone && (raftlog.PeekLog(filepath.Join(set.Data.Dir, raftDir)) || exists(filepath.Join(set.Data.Dir, raftMarkFile)))
}

// scheduleRepair returns ErrRepair if err is damage that this node can repair, and otherwise err.
func (e *env) scheduleRepair(ctx context.Context, err error) error {
	dir := e.settings.Data.Dir
	files, source := []string{databaseFile, databaseFile + "-wal", databaseFile + "-shm", checksumFile}, "its Raft log"
	switch {
	case errors.Is(err, errClusterEnded):
		kept, failed := repair.ScheduleReplaced(dir, append(files, idFile, raftDir, raftMarkFile)...)
		if failed != nil {
			return errors.Join(err, failed)
		}
		e.log.Warn("the cluster was rebuilt from the external database; this node sets its data aside and rejoins", "kept", kept)
		return ErrRepair
	case errors.Is(err, raftlog.ErrDamaged) && isOnlyMember(ctx, &e.settings):
		return fmt.Errorf(`%w; no other node has the data, so move %s and %s away to continue with the content of %s, or run "pharos storage restore" with a new data directory`,
			err, filepath.Join(dir, raftDir), raftMarkFile, databaseFile)
	case errors.Is(err, raftlog.ErrDamaged):
		files, source = append(files, idFile, raftDir, raftMarkFile), "the other nodes"
		if failed := atomicfile.Write(filepath.Join(dir, rejoinMarker), nil); failed != nil {
			return errors.Join(err, failed)
		}
	case !errors.Is(err, persistence.ErrDamaged) || !canRebuild(&e.settings):
		return err
	}
	kept, failed := repair.Schedule(dir, err, files...)
	if failed != nil {
		return errors.Join(err, failed)
	}
	e.log.Error("found damaged data; this node is rebuilding itself", "error", err, "from", source, "kept", kept)
	return ErrRepair
}

// withRestoreAdvice adds the operator's next step to damage that no repair will follow.
func withRestoreAdvice(set *settings.Settings, err error) error {
	if !errors.Is(err, persistence.ErrDamaged) || canRebuild(set) {
		return err
	}
	dir := service.ShellWord(set.Data.Dir, "DIR")
	advice := fmt.Sprintf(`move the directory %s away and run "pharos storage restore BACKUP --data %s"`, set.Data.Dir, dir)
	if set.Storage.External() {
		advice = fmt.Sprintf(`move the directory %s away and start the server, which restores it from the external database, `+
			`or run "pharos storage restore BACKUP --keep-database --data %s" with the same settings`, set.Data.Dir, dir)
	}
	if file := filepath.Join(set.Data.Dir, checksumFile); exists(file) {
		advice += "; if you changed the database on purpose or accept the loss, delete " + file + " instead"
	}
	return fmt.Errorf("%w; %s", err, advice)
}

// checkNotEmptied rejects an empty database file of a server that has run before. It covers the
// directories that have no checksums yet.
func checkNotEmptied(dir string) error {
	path := filepath.Join(dir, databaseFile)
	if info, err := os.Stat(path); err == nil && info.Size() == 0 && exists(filepath.Join(dir, checkpointFile)) {
		return fmt.Errorf("%s %w: it is empty", path, persistence.ErrDamaged)
	}
	return nil
}

// restoresFromCopy reports whether a standalone server has no database file, and will get its content
// from the external database.
func restoresFromCopy(set *settings.Settings) bool {
	return set.Cluster.Standalone && set.Storage.External() && !exists(filepath.Join(set.Data.Dir, databaseFile))
}

// checksumMarker is a file in the temporary directory. Releases up to 0.4.0 do not update checksums,
// but they empty that directory, which reveals that one of them has run.
const checksumMarker = ".checksums"

func hasOutdatedChecksums(dir string) bool {
	return exists(filepath.Join(dir, tempDir)) && !exists(filepath.Join(dir, tempDir, checksumMarker))
}

func dropOutdatedChecksums(dir string) (err error) {
	if hasOutdatedChecksums(dir) {
		for _, name := range []string{checksumFile, localCopyFile + persistence.ChecksumSuffix, raftMarkFile} {
			err = errors.Join(err, os.RemoveAll(filepath.Join(dir, name)))
		}
	}
	return err
}

func (p *clusterPart) withRejoinAdvice(err error) error {
	if p.rejoining.Load() {
		return fmt.Errorf("%w: %s", err, rejoinAdvice)
	}
	if p.recovery.lastWait.Load() != nil && !p.raft.HasLeader() {
		return fmt.Errorf("%w: %s", err, rebuildAdvice)
	}
	return err
}
