package textutil

import (
	"crypto/sha256"
	"encoding/binary"
	"io"
	"sync"
)

const (
	// memoGenerationBytes is the size at which a Memo starts a new generation, and forgets the previous one.
	memoGenerationBytes = 4 << 20
	memoEntryBytes      = 128 // the estimated overhead of an entry
)

// MemoKey identifies the inputs of an analysis.
type MemoKey [sha256.Size]byte

// NewMemoKey returns the key of a list of texts.
func NewMemoKey(texts ...string) MemoKey {
	h := sha256.New()
	for _, text := range texts { // a hash never returns an error
		_, _ = h.Write(binary.AppendUvarint(nil, uint64(len(text))))
		_, _ = io.WriteString(h, text)
	}
	return MemoKey(h.Sum(nil))
}

// Memo remembers the results of recent analyses, so that a preview and the write that follows it analyze
// each text once. It does not hold the texts. The zero value is ready to use.
type Memo[V any] struct {
	mu                sync.Mutex // guards the following fields
	current, previous map[MemoKey]V
	bytes             int // the size of current
}

// Get returns the result for key, if it is still remembered.
func (m *Memo[V]) Get(key MemoKey) (V, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	v, ok := m.current[key]
	if !ok {
		v, ok = m.previous[key]
	}
	return v, ok
}

// Put remembers a result that occupies the given number of bytes, unless it is too large.
func (m *Memo[V]) Put(key MemoKey, v V, bytes int) {
	bytes += memoEntryBytes
	if bytes > memoGenerationBytes {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.current == nil || m.bytes+bytes > memoGenerationBytes {
		m.previous, m.current, m.bytes = m.current, map[MemoKey]V{}, 0
	}
	m.current[key] = v
	m.bytes += bytes
}
