package raftlog

import (
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// Byte limits for log data in memory. The Raft library limits only entry counts, but a single
// command can be 24 MiB.
const (
	maxCachedBytes  = 8 << 20 // cache of the newest entries, which are about to be sent and applied
	maxMessageBytes = 1 << 20 // per AppendEntries message; a single entry may exceed it
	maxApplyBytes   = 4 << 20 // per applied batch; a single entry may exceed it

	// maxResidentBytes is how much of the log file is read or written before its mapped pages are
	// released.
	maxResidentBytes = 4 << 20
)

// lazyLogStore is a raft.LogStore that returns command entries without their data. The Raft library
// reads hundreds of entries ahead for each follower, and queues as many to be applied, so loading
// the data early could exhaust memory. The transport and the FSM load it with loadBatch when they
// need it.
type lazyLogStore struct {
	raft.LogStore

	disk *checkedStore // the same as LogStore

	appendErr atomic.Pointer[error] // the result of the last StoreLogs; nil before the first

	mu           sync.Mutex           // guards the following fields
	commands     map[uint64]entryInfo // commands stored or read since startup, by index
	oldestCached uint64               // no entry below this index is cached
	cachedBytes  int                  // data size of the cached commands
	totalBytes   int                  // data size of all known commands
	ioBytes      int                  // file I/O since the pages were last released
	stored       chan struct{}        // see nextStore; nil without waiters
}

// entryInfo is the in-memory metadata of a command entry.
type entryInfo struct {
	term   uint64
	size   int
	cached *raft.Log // the entry with its data; nil if not cached
}

var _ raft.LogStore = (*lazyLogStore)(nil)

func newLazyLogStore(disk *checkedStore) *lazyLogStore {
	return &lazyLogStore{LogStore: disk, disk: disk, commands: map[uint64]entryInfo{}}
}

// StoreLog implements raft.LogStore.
func (s *lazyLogStore) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore.
func (s *lazyLogStore) StoreLogs(logs []*raft.Log) (err error) {
	defer func() { s.appendErr.Store(new(err)) }()
	if logs, err = withChecksums(logs); err != nil {
		return err
	}
	if err := s.LogStore.StoreLogs(logs); err != nil {
		return err
	}
	defer s.accountIO(sizeOf(logs))
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stored != nil {
		close(s.stored)
		s.stored = nil
	}
	for _, l := range logs {
		if l.Type != raft.LogCommand {
			continue
		}
		s.forget(l.Index)
		s.commands[l.Index] = entryInfo{term: l.Term, size: len(l.Data), cached: l}
		s.totalBytes += len(l.Data)
		if s.cachedBytes == 0 {
			s.oldestCached = l.Index
		}
		s.cachedBytes += len(l.Data)
		s.trimCache(l.Index)
	}
	return nil
}

// nextStore returns a channel that is closed when the next entry has been stored.
func (s *lazyLogStore) nextStore() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stored == nil {
		s.stored = make(chan struct{})
	}
	return s.stored
}

// trimCache evicts the oldest cached entries below lastIndex until the cache fits maxCachedBytes.
// The caller must hold s.mu.
func (s *lazyLogStore) trimCache(lastIndex uint64) {
	for ; s.cachedBytes > maxCachedBytes && s.oldestCached < lastIndex; s.oldestCached++ {
		if k := s.commands[s.oldestCached]; k.cached != nil {
			s.cachedBytes -= k.size
			k.cached = nil
			s.commands[s.oldestCached] = k
		}
	}
}

// DeleteRange implements raft.LogStore.
func (s *lazyLogStore) DeleteRange(first, last uint64) error {
	err := s.LogStore.DeleteRange(first, last)
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range s.commands {
		if i >= first && i <= last {
			s.forget(i)
		}
	}
	return err
}

// forget drops an entry's metadata and cached data. The caller must hold s.mu.
func (s *lazyLogStore) forget(index uint64) {
	k := s.commands[index]
	if k.cached != nil {
		s.cachedBytes -= k.size
	}
	s.totalBytes -= k.size
	delete(s.commands, index)
}

// GetLog implements raft.LogStore. For a command, it sets only the index, term and type.
func (s *lazyLogStore) GetLog(index uint64, l *raft.Log) error {
	s.mu.Lock()
	k, ok := s.commands[index]
	s.mu.Unlock()
	if ok {
		*l = raft.Log{Index: index, Term: k.term, Type: raft.LogCommand}
		return nil
	}
	if err := s.LogStore.GetLog(index, l); err != nil || l.Type != raft.LogCommand {
		return err
	}
	s.accountIO(len(l.Data))
	size, ok := sizeOfStub(l)
	if !ok {
		size = len(l.Data)
	}
	s.mu.Lock()
	if _, ok := s.commands[index]; !ok {
		s.commands[index] = entryInfo{term: l.Term, size: size}
		s.totalBytes += size
	}
	s.mu.Unlock()
	*l = raft.Log{Index: index, Term: l.Term, Type: raft.LogCommand}
	return nil
}

// loadData returns l with its data. Commands are never empty, so empty data means that GetLog
// omitted it.
func (s *lazyLogStore) loadData(l *raft.Log) (*raft.Log, error) {
	if l.Type != raft.LogCommand || len(l.Data) > 0 {
		return l, nil
	}
	s.mu.Lock()
	full := s.commands[l.Index].cached
	s.mu.Unlock()
	if full == nil {
		full = new(raft.Log)
		err := s.disk.getFull(l.Index, full)
		s.accountIO(len(full.Data))
		if err != nil {
			s.mu.Lock() // GetLog may have cached the metadata just before the entry was deleted.
			s.forget(l.Index)
			s.mu.Unlock()
			return nil, err
		}
	}
	if full.Term != l.Term { // Another leader has overwritten the entry.
		return nil, fmt.Errorf("entry %d of term %d: %w", l.Index, l.Term, raft.ErrLogNotFound)
	}
	return full, nil
}

// loadBatch loads the longest prefix of logs that fits in limit bytes, but at least one entry. It
// also returns the remaining entries.
func (s *lazyLogStore) loadBatch(logs []*raft.Log, limit int) (full, rest []*raft.Log, err error) {
	size := 0
	for i, l := range logs {
		size += s.size(l)
		if i > 0 && size > limit {
			return full, logs[i:], nil
		}
		f, err := s.loadData(l)
		if err != nil {
			return nil, nil, err
		}
		full = append(full, f)
	}
	return full, nil, nil
}

func (s *lazyLogStore) size(l *raft.Log) int {
	if len(l.Data) > 0 {
		return len(l.Data)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.commands[l.Index].size
}

// accountIO counts bytes read from or written to the log file, and releases the file's mapped pages
// after every maxResidentBytes.
func (s *lazyLogStore) accountIO(bytes int) {
	s.mu.Lock()
	s.ioBytes += bytes
	overLimit := s.ioBytes >= maxResidentBytes
	if overLimit {
		s.ioBytes = 0
	}
	s.mu.Unlock()
	if overLimit {
		releasePages(s.disk.path)
	}
}

// hasBytes reports whether the known commands total at least limit bytes.
func (s *lazyLogStore) hasBytes(limit int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.totalBytes >= limit
}

// bytesAfter returns the total size of the known commands after index.
func (s *lazyLogStore) bytesAfter(index uint64) (bytes int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, k := range s.commands {
		if i > index {
			bytes += k.size
		}
	}
	return bytes
}

// trailingCount returns how many entries, counting back from lastIndex, fit in maxBytes. The result
// is between 1 and maxCount.
func (s *lazyLogStore) trailingCount(lastIndex, maxCount uint64, maxBytes int) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	for n := uint64(0); n < min(maxCount, lastIndex); n++ {
		maxBytes -= s.commands[lastIndex-n].size
		if maxBytes < 0 {
			return max(n, 1)
		}
	}
	return maxCount
}
