package node

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/pharos-registry/pharos/cmd/internal/databases"
	"github.com/pharos-registry/pharos/cmd/internal/datadir"
	"github.com/pharos-registry/pharos/cmd/internal/peering"
	"github.com/pharos-registry/pharos/cmd/internal/repair"
	"github.com/pharos-registry/pharos/consistency/raftlog"
	"github.com/pharos-registry/pharos/consistency/recovery"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/atomicfile"
)

// A cluster node repairs damage by starting without the damaged files:
//
//   - It rebuilds a damaged database from its own snapshot and log, and keeps its vote.
//   - If the log or the snapshot is damaged, it may have forgotten a vote or an acknowledged entry.
//     It gives up its ID, and joins like a new node, which votes only after it has caught up.

// ErrRepair is returned by [Node.Run] if the node has found damage that a new Node will repair, or
// if its cluster was rebuilt, which a new Node will join.
var ErrRepair = errors.New("the node must restart to repair its data")

// openVerified opens the embedded database, after repairing a cluster node's damage.
func (e *env) openVerified(ctx context.Context) (*persistence.DB, func() error, error) {
	for {
		db, release, err := databases.OpenEmbedded(e.settings, e.log) //nolint:contextcheck // opening a local file is not cancelable
		if err == nil {
			if err = databases.VerifyRaftLog(&e.settings, db); err == nil { //nolint:contextcheck // nor is verifying one
				return db, release, nil
			}
			err = errors.Join(err, release())
		}
		if err = e.scheduleRepair(ctx, err); !errors.Is(err, ErrRepair) {
			return nil, nil, err
		}
	}
}

// scheduleRepair returns ErrRepair if err is damage that this node can repair, and otherwise err.
func (e *env) scheduleRepair(ctx context.Context, err error) error {
	dir := e.settings.Data.Dir
	files, source := []string{datadir.Database, datadir.Database + "-wal", datadir.Database + "-shm", datadir.Checksums}, "its Raft log"
	switch {
	case errors.Is(err, recovery.ErrClusterEnded):
		kept, failed := repair.ScheduleReplaced(dir, append(files, datadir.NodeID, datadir.Raft, datadir.RaftMark)...)
		if failed != nil {
			return errors.Join(err, failed)
		}
		e.log.Warn("the cluster was rebuilt from the external database; this node sets its data aside and rejoins", "kept", kept)
		return ErrRepair
	case errors.Is(err, raftlog.ErrDamaged) && peering.IsOnlyMember(ctx, &e.settings):
		return fmt.Errorf(`%w; no other node has the data, so move %s and %s away to continue with the content of %s, or run "pharos storage restore" with a new data directory`,
			err, filepath.Join(dir, datadir.Raft), datadir.RaftMark, datadir.Database)
	case errors.Is(err, raftlog.ErrDamaged):
		files, source = append(files, datadir.NodeID, datadir.Raft, datadir.RaftMark), "the other nodes"
		if failed := atomicfile.Write(filepath.Join(dir, datadir.RejoinMarker), nil); failed != nil {
			return errors.Join(err, failed)
		}
	case !errors.Is(err, persistence.ErrDamaged) || !databases.CanRebuild(&e.settings):
		return err
	}
	kept, failed := repair.Schedule(dir, err, files...)
	if failed != nil {
		return errors.Join(err, failed)
	}
	e.log.Error("found damaged data; this node is rebuilding itself", "error", err, "from", source, "kept", kept)
	return ErrRepair
}
