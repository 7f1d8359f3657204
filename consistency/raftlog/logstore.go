package raftlog

import (
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// Byte limits for log data in memory. The Raft library limits only entry counts, but a single
// command can be 24 MB.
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

	blobs blobStore
	path  string

	appendErr atomic.Pointer[error] // the result of the last StoreLogs; nil before the first

	mu           sync.Mutex           // guards the following fields
	commands     map[uint64]entryInfo // commands stored or read since startup, by index
	oldestCached uint64               // no entry below this index is cached
	cachedBytes  int                  // data size of the cached commands
	totalBytes   int                  // data size of all known commands
	ioBytes      int                  // file I/O since the pages were last released
}

// entryInfo is the in-memory metadata of a command entry.
type entryInfo struct {
	term   uint64
	size   int
	cached *raft.Log // the entry with its data; nil if not cached
}

var _ raft.LogStore = (*lazyLogStore)(nil)

func newLazyLogStore(disk raft.LogStore, blobs blobStore, file string) *lazyLogStore {
	return &lazyLogStore{LogStore: disk, blobs: blobs, path: file, commands: map[uint64]entryInfo{}}
}

// StoreLog implements raft.LogStore.
func (e *lazyLogStore) StoreLog(l *raft.Log) error { return e.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore.
func (e *lazyLogStore) StoreLogs(logs []*raft.Log) (err error) {
	defer func() { e.appendErr.Store(new(err)) }()
	stored, err := e.blobs.store(logs)
	if err != nil {
		return err
	}
	if err := e.LogStore.StoreLogs(stored); err != nil {
		return err
	}
	defer e.accountIO(sizeOf(stored))
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, l := range logs {
		if l.Type != raft.LogCommand {
			continue
		}
		full := *l
		e.forget(l.Index)
		e.commands[l.Index] = entryInfo{term: l.Term, size: len(l.Data), cached: &full}
		e.totalBytes += len(l.Data)
		if e.cachedBytes == 0 {
			e.oldestCached = l.Index
		}
		e.cachedBytes += len(l.Data)
		e.trimCache(l.Index)
	}
	return nil
}

// trimCache evicts the oldest cached entries below lastIndex until the cache fits maxCachedBytes.
// The caller must hold s.mu.
func (e *lazyLogStore) trimCache(last uint64) {
	for ; e.cachedBytes > maxCachedBytes && e.oldestCached < last; e.oldestCached++ {
		if k := e.commands[e.oldestCached]; k.cached != nil {
			e.cachedBytes -= k.size
			k.cached = nil
			e.commands[e.oldestCached] = k
		}
	}
}

// DeleteRange implements raft.LogStore.
func (e *lazyLogStore) DeleteRange(first, last uint64) error {
	err := e.LogStore.DeleteRange(first, last)
	if err == nil {
		e.blobs.remove(first, last)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	for i := range e.commands {
		if i >= first && i <= last {
			e.forget(i)
		}
	}
	return err
}

// forget drops an entry's metadata and cached data. The caller must hold s.mu.
func (e *lazyLogStore) forget(index uint64) {
	k := e.commands[index]
	if k.cached != nil {
		e.cachedBytes -= k.size
	}
	e.totalBytes -= k.size
	delete(e.commands, index)
}

// GetLog implements raft.LogStore. For a command, it sets only the index, term and type.
func (e *lazyLogStore) GetLog(index uint64, l *raft.Log) error {
	e.mu.Lock()
	k, ok := e.commands[index]
	e.mu.Unlock()
	if ok {
		*l = raft.Log{Index: index, Term: k.term, Type: raft.LogCommand}
		return nil
	}
	if err := e.LogStore.GetLog(index, l); err != nil || l.Type != raft.LogCommand {
		return err
	}
	e.accountIO(len(l.Data))
	size, ok := sizeOfStub(l)
	if !ok {
		size = len(l.Data)
	}
	e.mu.Lock()
	if _, ok := e.commands[index]; !ok {
		e.commands[index] = entryInfo{term: l.Term, size: size}
		e.totalBytes += size
	}
	e.mu.Unlock()
	*l = raft.Log{Index: index, Term: l.Term, Type: raft.LogCommand}
	return nil
}

// loadData returns l with its data. Commands are never empty, so empty data means that GetLog
// omitted it.
func (e *lazyLogStore) loadData(l *raft.Log) (*raft.Log, error) {
	if l.Type != raft.LogCommand || len(l.Data) > 0 {
		return l, nil
	}
	e.mu.Lock()
	full := e.commands[l.Index].cached
	e.mu.Unlock()
	if full == nil {
		full = new(raft.Log)
		err := e.LogStore.GetLog(l.Index, full)
		if err == nil {
			e.accountIO(len(full.Data))
			err = e.blobs.load(full)
		}
		if err != nil {
			e.mu.Lock() // GetLog may have cached the metadata just before the entry was deleted.
			e.forget(l.Index)
			e.mu.Unlock()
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
func (e *lazyLogStore) loadBatch(logs []*raft.Log, limit int) (full, rest []*raft.Log, err error) {
	size := 0
	for i, l := range logs {
		if size += e.size(l); i > 0 && size > limit {
			return full, logs[i:], nil
		}
		f, err := e.loadData(l)
		if err != nil {
			return nil, nil, err
		}
		full = append(full, f)
	}
	return full, nil, nil
}

func (e *lazyLogStore) size(l *raft.Log) int {
	if len(l.Data) > 0 {
		return len(l.Data)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.commands[l.Index].size
}

// accountIO counts bytes read from or written to the log file, and releases the file's mapped pages
// after every maxResidentBytes.
func (e *lazyLogStore) accountIO(bytes int) {
	e.mu.Lock()
	e.ioBytes += bytes
	overLimit := e.ioBytes >= maxResidentBytes
	if overLimit {
		e.ioBytes = 0
	}
	e.mu.Unlock()
	if overLimit {
		releasePages(e.path)
	}
}

// hasBytes reports whether the known commands total at least limit bytes.
func (e *lazyLogStore) hasBytes(limit int) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.totalBytes >= limit
}

// bytesAfter returns the total size of the known commands after index.
func (e *lazyLogStore) bytesAfter(index uint64) (bytes int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for i, k := range e.commands {
		if i > index {
			bytes += k.size
		}
	}
	return bytes
}

// trailingCount returns how many entries, counting back from lastIndex, fit in maxBytes. The result
// is between 1 and maxCount.
func (e *lazyLogStore) trailingCount(last, maxCount uint64, limit int) uint64 {
	e.mu.Lock()
	defer e.mu.Unlock()
	for n := uint64(0); n < min(maxCount, last); n++ {
		if limit -= e.commands[last-n].size; limit < 0 {
			return max(n, 1)
		}
	}
	return maxCount
}
