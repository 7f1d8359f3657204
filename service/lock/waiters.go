package lock

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
)

// renotifyInterval is how often the waiters of a free lock are notified again. Repeating is
// necessary because no op marks the expiry of a lease, and because the Java SDK drops a
// notification that arrives before the response to its request.
const remindEvery = 250 * time.Millisecond

// waiters tracks the callers on this node that are waiting for locks.
type waiters struct {
	max   int
	added chan struct{}

	mu     sync.Mutex // guards the following fields and every queue
	queues map[Key]*queue
	count  int
}

// queue holds the waiters of one lock in arrival order. It is never empty.
type queue struct {
	all    []waiter
	called int // the number of waiters notified since the lock was last acquired or released
}

type waiter struct {
	client, owner string
	until         time.Time
	notify        func()
}

func (r *Request) is(w waiter) bool { return w.client == r.Client && w.owner == r.Owner }

func newWaiters(most int) *waiters {
	return &waiters{max: most, added: make(chan struct{}, 1), queues: map[Key]*queue{}}
}

func (ws *waiters) any() bool {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	return ws.count > 0
}

// add enqueues the caller and returns its 1-based position. A caller that is already waiting keeps
// its position.
func (ws *waiters) add(r Request) (place int, err error) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	w, q := waiter{r.Client, r.Owner, time.Now().Add(r.Wait), r.Notify}, ws.queues[r.Key]
	if q == nil {
		q = &queue{}
	}
	if i := slices.IndexFunc(q.all, r.is); i >= 0 {
		q.all[i] = w
		return i + 1, nil
	}
	if ws.count >= ws.max {
		return 0, service.Errorf(service.TooMany, "too many clients are waiting for locks on this server (limit %d)", ws.max)
	}
	ws.queues[r.Key], q.all = q, append(q.all, w)
	ws.count++
	select {
	case ws.added <- struct{}{}:
	default:
	}
	return len(q.all), nil
}

func (ws *waiters) cancel(r Request) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	ws.remove(r.Key, r.is)
}

func (ws *waiters) removeAll(gone func(waiter) bool) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	for k := range ws.queues {
		ws.remove(k, gone)
	}
}

// remove removes the matching waiters of one lock. The caller must hold ws.mu.
func (ws *waiters) remove(k Key, gone func(waiter) bool) {
	q := ws.queues[k]
	if q == nil {
		return
	}
	before := len(q.all)
	q.all = slices.DeleteFunc(q.all, gone)
	ws.count -= before - len(q.all)
	if len(q.all) == 0 {
		delete(ws.queues, k)
	}
}

// appendToNotify appends the waiters to notify that the lock is free. Each call includes one more
// waiter than the last, which avoids a thundering herd and prevents an unresponsive waiter from
// blocking the others.
func (q *queue) call(into []waiter) []waiter {
	q.called = min(q.called+1, len(q.all))
	return append(into, q.all[:q.called]...)
}

// onCommit observes the committed ops of all nodes, and notifies the first waiter when a lock is
// released.
func (ws *waiters) committed(op persistence.Op, res persistence.Result) {
	var k Key
	switch op := op.(type) {
	case persistence.AcquireLock:
		k = op.LockKey
	case persistence.ReleaseLock:
		k = op.LockKey
	default:
		return
	}
	var called []waiter
	ws.mu.Lock()
	if q := ws.queues[k]; q != nil {
		if q.called = 0; res.N == 0 {
			called = q.call(nil)
		}
	}
	ws.mu.Unlock()
	for _, w := range called {
		w.notify()
	}
}

// renotify drops the waiters that have timed out, and notifies the waiters of free locks.
func (ws *waiters) remind(ctx context.Context, db *persistence.DB) error {
	now := time.Now()
	ws.removeAll(func(w waiter) bool { return now.After(w.until) })
	leases, err := db.Leases(ctx)
	if err != nil {
		return err
	}
	var called []waiter
	ws.mu.Lock()
	for k, q := range ws.queues {
		if !leases[k].After(now) {
			called = q.call(called)
		}
	}
	ws.mu.Unlock()
	for _, w := range called {
		w.notify()
	}
	return nil
}
