package raftlog

import "github.com/hashicorp/raft"

// timedStore reports the writes of the Raft library to the disk monitor.
type timedStore struct {
	raft.LogStore
	raft.StableStore

	n    *Node
	term chan uint64 // holds the last stored term, except during a write
}

func (n *Node) newTimedStore(logs raft.LogStore, stable raft.StableStore) timedStore {
	s := timedStore{logs, stable, n, make(chan uint64, 1)}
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

// StoreLogs implements raft.LogStore.
func (s timedStore) StoreLogs(logs []*raft.Log) error {
	defer s.n.opt.Disk.Begin("log append")()
	if s.n.firstIndex.Load() == 0 {
		defer s.cacheFirstIndex()
	}
	return s.LogStore.StoreLogs(logs)
}

// DeleteRange implements raft.LogStore.
func (s timedStore) DeleteRange(first, last uint64) error {
	defer s.n.opt.Disk.Begin("log truncation")()
	defer s.cacheFirstIndex()
	return s.LogStore.DeleteRange(first, last)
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
