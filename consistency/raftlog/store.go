package raftlog

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
)

// Default options and fixed settings.
const (
	// defaultElectionTimeout lets a write to a failing leader succeed within the SDKs' three-second
	// timeout: followers notice an unresponsive leader after 0.5 to 1.5 s. The library's default of
	// one second is meant for higher network latencies.
	defaultElectionTimeout = 500 * time.Millisecond

	defaultSnapshotInterval  = 30 * time.Second
	defaultSnapshotThreshold = 8192
	// defaultTrailingLogs is how many entries a follower may lag before it needs a snapshot. A
	// higher value would slow down each log truncation.
	defaultTrailingLogs = 10240

	maxSnapshots     = 2
	maxAppendEntries = 256         // entries per AppendEntries message
	openTimeout      = time.Second // for acquiring the log file's lock
	logFile          = "raft.db"
)

// store holds the on-disk log and snapshots.
type store struct {
	bolt  *checkedStore
	logs  *lazyLogStore
	snaps snapshotStore
}

func openStore(o Options) (*store, error) {
	if err := os.MkdirAll(o.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("failed to open the Raft log: %w", err)
	}
	if err := discardPartialBootstrap(o.Dir); err != nil {
		return nil, fmt.Errorf("failed to open the Raft log: %w", err)
	}
	// With NoFreelistSync, a truncation does not slow down later writes. bbolt rebuilds the
	// freelist when it opens the file.
	bolt, err := raftboltdb.New(raftboltdb.Options{
		Path:   filepath.Join(o.Dir, logFile),
		NoSync: o.NoSync,
		BoltOptions: &bbolt.Options{
			Timeout: openTimeout, NoFreelistSync: true, FreelistType: bbolt.FreelistMapType,
		},
	})
	if err != nil {
		return nil, fmt.Errorf("failed to open the Raft log %s: %w", filepath.Join(o.Dir, logFile), err)
	}
	if err := removePartialSnapshots(o.Dir); err != nil {
		return nil, errors.Join(fmt.Errorf("failed to open the Raft snapshot directory: %w", err), bolt.Close())
	}
	snaps, err := raft.NewFileSnapshotStoreWithLogger(o.Dir, maxSnapshots, newLogger(o.Logger))
	if err != nil {
		return nil, errors.Join(fmt.Errorf("failed to open the Raft snapshot directory: %w", err), bolt.Close())
	}
	blobs, err := openBlobStore(o, bolt)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("failed to open the Raft log: %w", err), bolt.Close())
	}
	disk := &checkedStore{BoltStore: bolt, path: filepath.Join(o.Dir, logFile), blobs: blobs}
	term, err := disk.currentTerm()
	if err != nil {
		return nil, errors.Join(err, bolt.Close())
	}
	disk.mark = openMarkFile(o.Dir, term)
	return &store{bolt: disk, logs: newLazyLogStore(disk), snaps: snapshotStore{snaps, o.Dir}}, nil
}

// removePartialSnapshots removes the snapshots that were being written or received when the process
// exited.
func removePartialSnapshots(dir string) error {
	partial, err := fs.Glob(os.DirFS(dir), "snapshots/*.tmp")
	for _, name := range partial {
		err = errors.Join(err, os.RemoveAll(filepath.Join(dir, name)))
	}
	return err
}

func (s *store) close() error {
	_ = s.bolt.mark.file.Close() // see markFile
	return s.bolt.Close()
}

// bootstrapMarker is a file that exists while this node bootstraps a cluster. If it is found later,
// the log may have the initial configuration but not the initial snapshot. No other node has used
// that log, so it is deleted and the bootstrap starts over.
const bootstrapMarker = "founding"

func createMarker(path string) error {
	f, err := os.Create(path) //nolint:gosec // the path is inside the log directory
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// discardPartialBootstrap deletes the log and snapshots if a bootstrap was interrupted.
func discardPartialBootstrap(dir string) error {
	mark := filepath.Join(dir, bootstrapMarker)
	if _, err := os.Stat(mark); err != nil {
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	}
	return errors.Join(os.RemoveAll(filepath.Join(dir, logFile)), os.RemoveAll(filepath.Join(dir, snapshotDir)), os.RemoveAll(markPath(dir)), os.Remove(mark))
}

// PeekLog reports what [HasLog] would report, but deletes nothing.
func PeekLog(dir string) bool {
	_, logErr := os.Stat(filepath.Join(dir, logFile))
	_, markerErr := os.Stat(filepath.Join(dir, bootstrapMarker))
	return logErr == nil && markerErr != nil
}

// HasLog reports whether dir contains a Raft log file, in which case the node may have been part of
// a cluster. It first deletes the log of an interrupted bootstrap.
func HasLog(dir string) (bool, error) {
	if err := discardPartialBootstrap(dir); err != nil {
		return false, err
	}
	_, err := os.Stat(filepath.Join(dir, logFile))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// isEmpty reports whether the store has no Raft state, meaning that this node was never part of a
// cluster.
func (s *store) isEmpty() (bool, error) {
	has, err := raft.HasExistingState(s.logs, s.bolt, s.snaps)
	return !has, err
}

// raftConfig returns the Raft library's configuration for this node.
func (o *Options) raftConfig() *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = raft.ServerID(o.Peer.Self().ID)
	c.Logger = newLogger(o.Logger)
	c.BatchApplyCh = true
	c.MaxAppendEntries = maxAppendEntries
	c.NoLegacyTelemetry = true
	c.ShutdownOnRemove = false // A removed node keeps running, so that it can report its removal.
	c.SnapshotInterval = cmp.Or(o.SnapshotEvery, defaultSnapshotInterval)
	c.SnapshotThreshold = cmp.Or(o.SnapshotThreshold, defaultSnapshotThreshold)
	c.TrailingLogs = cmp.Or(o.TrailingLogs, defaultTrailingLogs)
	c.CommitTimeout = cmp.Or(o.CommitTimeout, c.CommitTimeout)
	t := cmp.Or(o.ElectionTimeout, defaultElectionTimeout)
	c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLeaseTimeout = t, t, t/2
	return c
}

// isStateCurrent reports whether every Applier is at least as recent as the latest snapshot, or
// there is no snapshot. Only then may Raft skip restoring the snapshot at startup. Otherwise, a
// crash between receiving and restoring a snapshot would lose entries permanently.
func (n *Node) isStateCurrent(s *store, bootstrapped bool) (bool, error) {
	list, err := s.snaps.List()
	if err != nil || len(list) == 0 {
		return err == nil, err
	}
	_, r, err := s.snaps.Open(list[0].ID)
	if err != nil {
		return false, fmt.Errorf("failed to read the latest Raft snapshot: %w", err)
	}
	h, err := readHeader(r)
	if err := errors.Join(err, r.Close()); err != nil {
		return false, fmt.Errorf("failed to read the latest Raft snapshot: %w", err)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	for k, index := range h.Applied {
		// A cluster's first snapshot has data, but its applied index is 0. A node that has applied nothing must
		// therefore restore the snapshot, unless it has just created the snapshot from its own state.
		mayLackFirstSnapshot := !bootstrapped && n.appliedIndex == 0
		if n.appliedByKind[k] < index || mayLackFirstSnapshot {
			return false, nil
		}
	}
	return true, nil
}
