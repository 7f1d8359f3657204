package raftlog

import (
	"sync/atomic"
	"time"
)

// appendWatch lets the replication of an idle log sleep until the next entry. The library would
// otherwise wake it after every CommitTimeout. The zero value is ready to use.
type appendWatch struct {
	lastIndex atomic.Uint64                 // the last entry whose append has begun
	next      atomic.Pointer[chan struct{}] // closed when the next append begins; nil if nobody waits
}

// begin announces an append of the entries up to index. It precedes the write, so that replication
// is awake by the time that the entries can be sent.
func (w *appendWatch) begin(index uint64) {
	w.lastIndex.Store(index)
	if next := w.next.Swap(nil); next != nil {
		close(*next)
	}
}

// await waits until the append of an entry after index has begun, stopped is closed, or limit has passed.
func (w *appendWatch) await(index uint64, limit time.Duration, stopped <-chan struct{}) {
	w.next.CompareAndSwap(nil, new(make(chan struct{})))
	next := w.next.Load()
	if next == nil || w.lastIndex.Load() > index {
		return
	}
	select {
	case <-*next:
	case <-stopped:
	case <-time.After(limit):
	}
}
