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
	recentBytes  = 8 << 20 // cache of the newest entries, which are about to be sent and applied
	messageBytes = 1 << 20 // per AppendEntries message; a single entry may exceed it
	applyBytes   = 4 << 20 // per applied batch; a single entry may exceed it

	// maxResidentBytes is how much of the log file is read or written before its mapped pages are
	// released.
	residentBytes = 4 << 20
)

// lazyLogStore is a raft.LogStore that returns command entries without their data. The Raft library
// reads hundreds of entries ahead for each follower, and queues as many to be applied, so loading
// the data early could exhaust memory. The transport and the FSM load it with loadBatch when they
// need it.
type entries struct {
	raft.LogStore

	files files
	file  string

	appendErr atomic.Pointer[error] // the result of the last StoreLogs; nil before the first

	mu     sync.Mutex       // guards the following fields
	known  map[uint64]entry // commands stored or read since startup, by index
	oldest uint64           // no entry below this index is cached
	bytes  int              // data size of the cached commands
	total  int              // data size of all known commands
	read   int              // file I/O since the pages were last released
}

// entryInfo is the in-memory metadata of a command entry.
type entry struct {
	term  uint64
	size  int
	whole *raft.Log // the entry with its data; nil if not cached
}

var _ raft.LogStore = (*entries)(nil)

func newEntries(disk raft.LogStore, large files, file string) *entries {
	return &entries{LogStore: disk, files: large, file: file, known: map[uint64]entry{}}
}

// StoreLog implements raft.LogStore.
func (e *entries) StoreLog(l *raft.Log) error { return e.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore.
func (e *entries) StoreLogs(logs []*raft.Log) (err error) {
	defer func() { e.appendErr.Store(new(err)) }()
	stored, err := e.files.store(logs)
	if err != nil {
		return err
	}
	if err := e.LogStore.StoreLogs(stored); err != nil {
		return err
	}
	defer e.touch(sizeOf(stored))
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, l := range logs {
		if l.Type != raft.LogCommand {
			continue
		}
		whole := *l
		e.forget(l.Index)
		e.known[l.Index] = entry{term: l.Term, size: len(l.Data), whole: &whole}
		e.total += len(l.Data)
		if e.bytes == 0 {
			e.oldest = l.Index
		}
		e.bytes += len(l.Data)
		e.trim(l.Index)
	}
	return nil
}

// trimCache evicts the oldest cached entries below index last until the cache fits maxCachedBytes.
// The caller must hold e.mu.
func (e *entries) trim(last uint64) {
	for ; e.bytes > recentBytes && e.oldest < last; e.oldest++ {
		if k := e.known[e.oldest]; k.whole != nil {
			e.bytes -= k.size
			k.whole = nil
			e.known[e.oldest] = k
		}
	}
}

// DeleteRange implements raft.LogStore.
func (e *entries) DeleteRange(first, last uint64) error {
	err := e.LogStore.DeleteRange(first, last)
	if err == nil {
		e.files.remove(first, last)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	for i := range e.known {
		if i >= first && i <= last {
			e.forget(i)
		}
	}
	return err
}

// forget drops an entry's metadata and cached data. The caller must hold e.mu.
func (e *entries) forget(index uint64) {
	k := e.known[index]
	if k.whole != nil {
		e.bytes -= k.size
	}
	e.total -= k.size
	delete(e.known, index)
}

// GetLog implements raft.LogStore. For a command, it sets only the index, term and type.
func (e *entries) GetLog(index uint64, l *raft.Log) error {
	e.mu.Lock()
	k, ok := e.known[index]
	e.mu.Unlock()
	if ok {
		*l = raft.Log{Index: index, Term: k.term, Type: raft.LogCommand}
		return nil
	}
	if err := e.LogStore.GetLog(index, l); err != nil || l.Type != raft.LogCommand {
		return err
	}
	e.touch(len(l.Data))
	size, ok := sizeOfStub(l)
	if !ok {
		size = len(l.Data)
	}
	e.mu.Lock()
	if _, ok := e.known[index]; !ok {
		e.known[index] = entry{term: l.Term, size: size}
		e.total += size
	}
	e.mu.Unlock()
	*l = raft.Log{Index: index, Term: l.Term, Type: raft.LogCommand}
	return nil
}

// loadData returns l with its data. Commands are never empty, so empty data means that GetLog
// omitted it.
func (e *entries) fill(l *raft.Log) (*raft.Log, error) {
	if l.Type != raft.LogCommand || len(l.Data) > 0 {
		return l, nil
	}
	e.mu.Lock()
	whole := e.known[l.Index].whole
	e.mu.Unlock()
	if whole == nil {
		whole = new(raft.Log)
		err := e.LogStore.GetLog(l.Index, whole)
		if err == nil {
			e.touch(len(whole.Data))
			err = e.files.load(whole)
		}
		if err != nil {
			e.mu.Lock() // GetLog may have cached the metadata just before the entry was deleted.
			e.forget(l.Index)
			e.mu.Unlock()
			return nil, err
		}
	}
	if whole.Term != l.Term { // Another leader has overwritten the entry.
		return nil, fmt.Errorf("entry %d of term %d: %w", l.Index, l.Term, raft.ErrLogNotFound)
	}
	return whole, nil
}

// loadBatch loads the longest prefix of logs that fits in limit bytes, but at least one entry. It
// also returns the remaining entries.
func (e *entries) portion(logs []*raft.Log, limit int) (whole, rest []*raft.Log, err error) {
	size := 0
	for i, l := range logs {
		if size += e.size(l); i > 0 && size > limit {
			return whole, logs[i:], nil
		}
		f, err := e.fill(l)
		if err != nil {
			return nil, nil, err
		}
		whole = append(whole, f)
	}
	return whole, nil, nil
}

func (e *entries) size(l *raft.Log) int {
	if len(l.Data) > 0 {
		return len(l.Data)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.known[l.Index].size
}

// accountIO counts bytes read from or written to the log file, and releases the file's mapped pages
// after every maxResidentBytes.
func (e *entries) touch(bytes int) {
	e.mu.Lock()
	e.read += bytes
	many := e.read >= residentBytes
	if many {
		e.read = 0
	}
	e.mu.Unlock()
	if many {
		release(e.file)
	}
}

// hasBytes reports whether the known commands total at least limit bytes.
func (e *entries) large(limit int) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.total >= limit
}

// bytesAfter returns the total size of the known commands after index.
func (e *entries) since(index uint64) (bytes int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for i, k := range e.known {
		if i > index {
			bytes += k.size
		}
	}
	return bytes
}

// trailingCount returns how many entries, counting back from index last, fit in limit bytes. The
// result is between 1 and maxCount.
func (e *entries) trailing(last, most uint64, limit int) uint64 {
	e.mu.Lock()
	defer e.mu.Unlock()
	for n := uint64(0); n < min(most, last); n++ {
		if limit -= e.known[last-n].size; limit < 0 {
			return max(n, 1)
		}
	}
	return most
}
