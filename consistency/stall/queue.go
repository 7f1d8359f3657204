package stall

import (
	"bytes"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"
)

const (
	maxQueuedBytes = 4 << 20
	jobBytes       = 256 // the approximate memory of a job without its data

	writeTimeout = 50 * time.Millisecond
	flushTimeout = 5 * time.Second
)

// ErrDropped means that data was discarded because too much is waiting for the disk.
var ErrDropped = errors.New("the write was dropped because the disk is not keeping up")

// Queue runs disk operations in order on another goroutine. While the disk keeps up, callers wait
// for their operations. Once a wait has timed out, no caller waits until the queue is empty again.
// The zero value is ready to use.
type Queue struct {
	mu     sync.Mutex // guards the following fields
	jobs   []job      // the first one is running
	bytes  int
	behind bool
}

type job struct {
	run   func()
	bytes int
	done  chan struct{}
}

// Do queues run, and reports whether it has completed within limit. A full queue drops it.
func (q *Queue) Do(limit time.Duration, run func()) bool {
	done := q.add(0, run)
	return done != nil && q.await(done, limit)
}

// Go queues run without waiting for it. A full queue drops it.
func (q *Queue) Go(run func()) { q.add(0, run) }

// add queues run, which retains size bytes. It returns nil if the queue is full.
func (q *Queue) add(size int, run func()) (done <-chan struct{}) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.bytes >= maxQueuedBytes {
		return nil
	}
	j := job{run, size + jobBytes, make(chan struct{})}
	q.jobs = append(q.jobs, j)
	q.bytes += j.bytes
	if len(q.jobs) == 1 {
		go q.work(j) // exits when the queue is empty
	}
	return j.done
}

func (q *Queue) work(j job) {
	for more := true; more; {
		j.run()
		q.mu.Lock()
		close(j.done)
		q.jobs[0] = job{} // lets the job's data be collected
		q.jobs = q.jobs[1:]
		q.bytes -= j.bytes
		more = len(q.jobs) > 0
		if more {
			j = q.jobs[0]
		} else {
			q.behind = false
		}
		q.mu.Unlock()
	}
}

// await reports whether done is closed within limit. It returns false immediately if the queue is behind.
func (q *Queue) await(done <-chan struct{}, limit time.Duration) bool {
	if q.IsBehind() {
		return false
	}
	if waitFor(done, limit) {
		return true
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.behind = len(q.jobs) > 0
	return false
}

// IsBehind reports whether a wait has timed out since the queue was last empty.
func (q *Queue) IsBehind() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.behind
}

// Flush waits for the queued operations. It returns ErrStalled after five seconds.
func (q *Queue) Flush() error {
	if done := q.add(0, func() {}); done == nil || !waitFor(done, flushTimeout) {
		return ErrStalled
	}
	return nil
}

// Fetch returns the result of read, which runs in q. It returns false if q is behind, or if read
// takes longer than limit.
func Fetch[T any](q *Queue, limit time.Duration, read func() T) (result T, ok bool) {
	var value T // separate from result, because read may finish after Fetch has returned
	if q.IsBehind() || !q.Do(limit, func() { value = read() }) {
		return result, false
	}
	return value, true
}

// Writer writes to Out through a Queue. It is safe for concurrent use.
type Writer struct {
	Queue

	Out    io.Writer
	OnDrop func(count int64) // if not nil, called in the queue before the first write after a gap

	dropped atomic.Int64
	err     atomic.Pointer[error]
}

// Write implements io.Writer. If a write fails after Write has returned, a later call returns the
// error.
func (w *Writer) Write(p []byte) (int, error) {
	data := bytes.Clone(p)
	dropped := w.dropped.Swap(0) // writes dropped since the last queued write
	done := w.add(len(data), func() {
		if dropped > 0 && w.OnDrop != nil {
			w.OnDrop(dropped)
		}
		if _, err := w.Out.Write(data); err != nil {
			w.err.Store(&err)
		}
	})
	if done == nil {
		w.dropped.Add(dropped + 1)
		return 0, ErrDropped
	}
	w.await(done, writeTimeout)
	if err := w.err.Swap(nil); err != nil {
		return 0, *err
	}
	return len(p), nil
}
