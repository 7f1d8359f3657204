package raftlog

import (
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// timedStore reports the writes of the Raft library to the disk monitor.
type timedStore struct {
	raft.LogStore
	raft.StableStore

	n    *Node
	term chan uint64 // holds the last stored term, except during a write

	truncated *atomic.Bool // the end of the log was deleted, and the next append replaces it
}

func (n *Node) newTimedStore(logs raft.LogStore, stable raft.StableStore) timedStore {
	s := timedStore{logs, stable, n, make(chan uint64, 1), new(atomic.Bool)}
	s.term <- 0
	s.cacheFirstIndex()
	return s
}

// cacheFirstIndex spares Stats a read of the log file, which a stalled write can block.
func (s timedStore) cacheFirstIndex() {
	if first, err := s.FirstIndex(); err == nil {
		s.n.firstIndex.Store(first)
	}
}

// StoreLog implements raft.LogStore.
func (s timedStore) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore. After a truncation, it retries until it succeeds or the node stops.
// If it failed, the library would still count the deleted entries, and would reject all further appends.
func (s timedStore) StoreLogs(logs []*raft.Log) error {
	defer s.n.opt.Disk.Begin("log append")()
	if s.n.firstIndex.Load() == 0 {
		defer s.cacheFirstIndex()
	}
	for mustSucceed := s.truncated.Swap(false); ; {
		err := s.LogStore.StoreLogs(logs)
		if err == nil || !mustSucceed {
			return err
		}
		select {
		case <-s.n.stopped:
			return err
		case <-time.After(storeRetryInterval):
		}
	}
}

// DeleteRange implements raft.LogStore.
func (s timedStore) DeleteRange(first, last uint64) error {
	defer s.n.opt.Disk.Begin("log truncation")()
	defer s.cacheFirstIndex()
	end, err := s.LastIndex()
	if err == nil {
		err = s.LogStore.DeleteRange(first, last)
	}
	if err == nil && last >= end {
		s.truncated.Store(true)
	}
	return err
}

const voteWrite = "vote or term write"

// Set implements raft.StableStore.
func (s timedStore) Set(key, value []byte) error {
	defer s.n.opt.Disk.Begin(voteWrite)()
	return s.StableStore.Set(key, value)
}

// SetUint64 implements raft.StableStore. It stores each term only once. The library stores a new
// term again for every heartbeat that arrives during the write, which would swamp a slow disk.
func (s timedStore) SetUint64(key []byte, value uint64) error {
	var stored uint64
	if string(key) == keyCurrentTerm {
		stored = <-s.term
		defer func() { s.term <- stored }()
		if value <= stored {
			return nil
		}
	}
	defer s.n.opt.Disk.Begin(voteWrite)()
	err := s.StableStore.SetUint64(key, value)
	if err == nil {
		stored = value
	}
	return err
}
