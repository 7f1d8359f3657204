package persistence

import (
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

// A walFlusher starts a flush after this many commits, and no more often than this.
const (
	minFlushCommits  = 8
	minFlushInterval = 100 * time.Millisecond
)

// walFlusher syncs the write-ahead log of a file whose commits are not synced. A checkpoint begins with
// a sync of that log, and would otherwise block all writes until megabytes have reached the disk. No
// guarantee depends on a flush. Only the writer goroutine calls the methods.
type walFlusher struct {
	commits int // since the last flush
	last    time.Time
	active  atomic.Bool
	wg      sync.WaitGroup
}

// noteCommit starts a flush of the log at path in the background, if one is due.
func (w *walFlusher) noteCommit(path string) {
	w.commits++
	if runtime.GOOS == "windows" { // an open file cannot be replaced by a snapshot
		return
	}
	if w.commits < minFlushCommits || time.Since(w.last) < minFlushInterval || w.active.Swap(true) {
		return
	}
	w.commits, w.last = 0, time.Now()
	w.wg.Go(func() {
		defer w.active.Store(false)
		f, err := os.Open(path) //nolint:gosec // the path is derived from the database's
		if err != nil {
			return
		}
		_ = f.Sync() // the sync of the checkpoint reports a failure too
		_ = f.Close()
	})
}
