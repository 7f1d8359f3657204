package raftlog

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
)

// ErrDamaged means that this node has lost Raft state, or that its state has diverged from the
// cluster's. It must not vote under its ID again. The error that wraps it names the file.
var ErrDamaged = errors.New("is damaged")

func damaged(file, format string, args ...any) error {
	return fmt.Errorf("%s %w: %s", file, ErrDamaged, fmt.Sprintf(format, args...))
}

// Verify checks the log and the snapshots in dir against their checksums, against each other, and
// against the applied index of the state. Call it before Run. used is false if the node has never
// taken part in a cluster, in which case its empty log is deleted.
func Verify(dir string, applied uint64) (used bool, _ error) {
	if err := discardPartialBootstrap(dir); err != nil {
		return true, err
	}
	reached := readMark(dir) // how far the log had come; zero if there is no valid mark file
	path := filepath.Join(dir, logFile)
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) && reached == (mark{}) { // the log was discarded on purpose
		return false, nil
	}
	snapshot, err := verifySnapshots(dir)
	if err != nil {
		return true, err
	}
	found, err := verifyLogFile(dir, snapshot)
	neverUsed := applied == 0 && snapshot == 0 && reached == (mark{}) && found == (mark{})
	switch {
	case neverUsed && (err == nil || errors.Is(err, ErrDamaged)): // even a damaged log has lost nothing
		return false, os.RemoveAll(path)
	case err != nil:
		return true, err
	case found.index < applied:
		return true, damaged(path, "it ends at entry %d, but entry %d was already applied", found.index, applied)
	case found.isBefore(reached):
		return true, damaged(path, "it ends at entry %d in term %d, but had reached entry %d in term %d", found.index, found.term, reached.index, reached.term)
	}
	return true, nil
}

// verifyLogFile reads the whole log, and returns its current term and last index. snapshot is the
// index of the newest snapshot, or 0. If it is greater than the log's last index, it is returned instead.
func verifyLogFile(dir string, snapshot uint64) (found mark, err error) {
	path := filepath.Join(dir, logFile)
	if err := verifyBoltPages(path); err != nil {
		return found, err
	}
	bolt, err := raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: &bbolt.Options{Timeout: openTimeout, ReadOnly: true}})
	if err != nil {
		return found, fmt.Errorf("failed to open the Raft log %s: %w", path, err)
	}
	defer func() { err = errors.Join(err, bolt.Close()) }()
	disk := &checkedStore{BoltStore: bolt, path: path, blobs: blobStore{dir: filepath.Join(dir, blobDir)}}
	if found.term, err = disk.currentTerm(); err != nil {
		return found, err
	}
	first, last, err := disk.bounds()
	found.index = max(last, snapshot)
	// Start at the first stored entry (first is 0 if the log is empty), but no later than the entry after
	// the snapshot, so that a gap between the snapshot and the log is found.
	start := min(max(first, 1), snapshot+1)
	for i := start; i <= last && err == nil; i++ {
		if i%scrubBatch == 0 {
			releasePages(path)
		}
		if err = disk.getFull(i, new(raft.Log)); !errors.Is(err, raft.ErrLogNotFound) {
			continue
		}
		// A snapshot received from the leader leaves a gap in the log, so the entries that it covers
		// may be missing.
		err = nil
		if i > snapshot {
			err = damaged(path, "entry %d is in neither the log nor a snapshot", i)
		}
	}
	return found, err
}

// scrubBatch is the number of entries that are verified before their pages are released.
const scrubBatch = 256

// Scrub verifies the log and the snapshots of a running node. Damage stops the node, and Run then
// returns ErrDamaged.
func (n *Node) Scrub(ctx context.Context) error {
	if err := n.waitStarted(ctx); err != nil {
		return err
	}
	disk := n.logs.disk
	first, last, err := disk.bounds()
	for i := first; i <= last && err == nil && ctx.Err() == nil; i++ {
		var l raft.Log
		if err = disk.getFull(i, &l); errors.Is(err, raft.ErrLogNotFound) { // compacted meanwhile
			err = nil
		}
		n.logs.accountIO(len(l.Data))
	}
	if _, statErr := os.Stat(disk.path); errors.Is(statErr, fs.ErrNotExist) {
		err = damaged(disk.path, "it was deleted")
	}
	if err == nil {
		_, err = verifySnapshots(n.opt.Dir)
	}
	return disk.check(err)
}

// stopDamaged stops the node, so that it no longer votes or acknowledges entries.
func (n *Node) stopDamaged(err error) {
	n.failure.CompareAndSwap(nil, &err)
	n.stop()
}
