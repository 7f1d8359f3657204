package raftlog

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pharos-registry/pharos/persistence/sleep"
)

const (
	// snapshotThresholdBytes is the log growth that triggers a snapshot. It bounds the replay at startup and
	// the data that is on disk twice. If the last snapshot is larger, its size is the threshold
	// instead, so that snapshots write no more than the commands do.
	snapshotThresholdBytes = 64 << 20
	// maxTrailingBytes limits the entries that are retained before a snapshot for lagging followers.
	maxTrailingBytes = 32 << 20

	compactInterval = time.Second
)

// updateConfig applies change to Raft's reloadable configuration.
func (n *Node) updateConfig(change func(*raft.ReloadableConfig)) error {
	n.configMu.Lock()
	defer n.configMu.Unlock()
	current := n.raft.ReloadableConfig()
	updated := current
	change(&updated)
	if updated == current {
		return nil
	}
	return n.raft.ReloadConfig(updated)
}

// runCompaction triggers snapshots by the log's size in bytes. The Raft library triggers them only
// by entry count.
func (n *Node) runCompaction(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-sleep.Tick(compactInterval):
		}
		if err := n.compactOnce(); err != nil && ctx.Err() == nil {
			n.opt.Logger.Warn("failed to compact Raft log; will retry", "error", err)
			sleep.For(ctx, n.opt.raftConfig().SnapshotInterval)
		}
	}
}

// compactOnce limits the trailing entries to maxTrailingBytes, and takes a snapshot if the log has
// grown enough since the last one.
func (n *Node) compactOnce() error {
	keep := n.logs.trailingCount(n.raft.LastIndex(), n.opt.raftConfig().TrailingLogs, maxTrailingBytes)
	if err := n.updateConfig(func(c *raft.ReloadableConfig) { c.TrailingLogs = keep }); err != nil {
		return err
	}
	if !n.logs.hasBytes(snapshotThresholdBytes) {
		return nil
	}
	index, size, err := n.latestSnapshot()
	if err != nil || int64(n.logs.bytesAfter(index)) < max(snapshotThresholdBytes, size) {
		return err
	}
	if err := n.submit(func() raft.Future { return n.raft.Snapshot() }); err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return err
	}
	return nil
}

// latestSnapshot returns the last index and the size of the latest snapshot, or zeros if there is
// no snapshot.
func (n *Node) latestSnapshot() (index uint64, size int64, err error) {
	s := n.currentStore()
	if s == nil {
		return 0, 0, ErrStopped
	}
	list, err := s.snaps.List()
	if err != nil || len(list) == 0 {
		return 0, 0, err
	}
	return list[0].Index, list[0].Size, nil
}
