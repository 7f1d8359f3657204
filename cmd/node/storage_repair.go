package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/pharos-registry/pharos/cmd/internal/datadir"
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

const rejoinAdvice = `this node lost its Raft log and rejoins once the other nodes have a leader; if too few of them still have their logs, ` +
	`stop all nodes and run "pharos recover" on a node that does, or restore a backup`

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

// canRebuild reports whether a Raft log has the data of the embedded database.
func canRebuild(set *settings.Settings) bool {
	return !set.Cluster.Standalone && (raftlog.PeekLog(filepath.Join(set.Data.Dir, datadir.Raft)) || datadir.Exists(filepath.Join(set.Data.Dir, datadir.RaftMark)))
}

// scheduleRepair returns ErrRepair if err is damage that this node can repair, and otherwise err.
func (e *env) scheduleRepair(ctx context.Context, err error) error {
	dir := e.settings.Data.Dir
	files, source := []string{datadir.Database, datadir.Database + "-wal", datadir.Database + "-shm", datadir.Checksums}, "its Raft log"
	switch {
	case errors.Is(err, errClusterEnded):
		kept, failed := repair.ScheduleReplaced(dir, append(files, datadir.NodeID, datadir.Raft, datadir.RaftMark)...)
		if failed != nil {
			return errors.Join(err, failed)
		}
		e.log.Warn("the cluster was rebuilt from the external database; this node sets its data aside and rejoins", "kept", kept)
		return ErrRepair
	case errors.Is(err, raftlog.ErrDamaged) && isOnlyMember(ctx, &e.settings):
		return fmt.Errorf(`%w; no other node has the data, so move %s and %s away to continue with the content of %s, or run "pharos storage restore" with a new data directory`,
			err, filepath.Join(dir, datadir.Raft), datadir.RaftMark, datadir.Database)
	case errors.Is(err, raftlog.ErrDamaged):
		files, source = append(files, datadir.NodeID, datadir.Raft, datadir.RaftMark), "the other nodes"
		if failed := atomicfile.Write(filepath.Join(dir, datadir.RejoinMarker), nil); failed != nil {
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
	if file := filepath.Join(set.Data.Dir, datadir.Checksums); datadir.Exists(file) {
		advice += "; if you changed the database on purpose or accept the loss, delete " + file + " instead"
	}
	return fmt.Errorf("%w; %s", err, advice)
}

// checkNotEmptied rejects an empty database file of a server that has run before. It covers the
// directories that have no checksums yet.
func checkNotEmptied(dir string) error {
	path := filepath.Join(dir, datadir.Database)
	if info, err := os.Stat(path); err == nil && info.Size() == 0 && datadir.Exists(filepath.Join(dir, datadir.Checkpoint)) {
		return fmt.Errorf("%s %w: it is empty", path, persistence.ErrDamaged)
	}
	return nil
}

// restoresFromCopy reports whether a standalone server has no database file, and will get its content
// from the external database.
func restoresFromCopy(set *settings.Settings) bool {
	return set.Cluster.Standalone && set.Storage.External() && !datadir.Exists(filepath.Join(set.Data.Dir, datadir.Database))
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
