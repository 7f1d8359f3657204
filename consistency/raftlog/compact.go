package raftlog

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// snapshotBytes is the log growth that triggers a snapshot. It bounds the replay at startup and
	// the data that is on disk twice. If the last snapshot is larger, its size is the threshold
	// instead, so that snapshots write no more than the commands do.
	snapshotBytes = 64 << 20
	// trailingBytes limits the entries that are retained before a snapshot for lagging followers.
	trailingBytes = 32 << 20

	compactEvery = time.Second
)

// updateConfig applies change to Raft's reloadable configuration.
func (n *Node) tune(change func(*raft.ReloadableConfig)) error {
	n.tuning.Lock()
	defer n.tuning.Unlock()
	was := n.raft.ReloadableConfig()
	now := was
	if change(&now); now == was {
		return nil
	}
	return n.raft.ReloadConfig(now)
}

// runCompaction triggers snapshots by the log's size in bytes. The Raft library triggers them only
// by entry count.
func (n *Node) compact(ctx context.Context) {
	tick := time.NewTicker(compactEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if err := n.compactOnce(); err != nil && ctx.Err() == nil {
			n.opt.Logger.Warn("failed to compact Raft log; will retry", "error", err)
			sleep(ctx, n.opt.config().SnapshotInterval)
		}
	}
}

func (n *Node) compactOnce() error {
	keep := n.logs.trailing(n.raft.LastIndex(), n.opt.config().TrailingLogs, trailingBytes)
	if err := n.tune(func(c *raft.ReloadableConfig) { c.TrailingLogs = keep }); err != nil {
		return err
	}
	if !n.logs.large(snapshotBytes) {
		return nil
	}
	index, size, err := n.newest()
	if err != nil || int64(n.logs.since(index)) < max(snapshotBytes, size) {
		return err
	}
	if err := n.answered(func() raft.Future { return n.raft.Snapshot() }); err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return err
	}
	return nil
}

// latestSnapshot returns the last index and the size of the latest snapshot, or zeros if there is
// no snapshot.
func (n *Node) newest() (index uint64, size int64, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.store == nil {
		return 0, 0, ErrStopped
	}
	list, err := n.store.snaps.List()
	if err != nil || len(list) == 0 {
		return 0, 0, err
	}
	return list[0].Index, list[0].Size, nil
}
