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
const renotifyInterval = 250 * time.Millisecond

// waiters tracks the callers on this node that are waiting for locks.
type waiters struct {
	maxWaiters int
	added      chan struct{}

	mu     sync.Mutex // guards the following fields and every queue
	queues map[Key]*queue
	count  int
}

// queue holds the waiters of one lock in arrival order. It is never empty.
type queue struct {
	waiters       []waiter
	notifiedCount int // the number of waiters notified since the lock was last acquired or released
}

type waiter struct {
	client, owner string
	deadline      time.Time
	notify        func()
}

func (r *Request) matchesWaiter(w waiter) bool { return w.client == r.Client && w.owner == r.Owner }

func newWaiters(limit int) *waiters {
	return &waiters{maxWaiters: limit, added: make(chan struct{}, 1), queues: map[Key]*queue{}}
}

func (ws *waiters) hasWaiters() bool {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	return ws.count > 0
}

// add enqueues the caller and returns its 1-based position. A caller that is already waiting keeps
// its position.
func (ws *waiters) add(r Request) (position int, err error) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	w, q := waiter{r.Client, r.Owner, time.Now().Add(r.Wait), r.Notify}, ws.queues[r.Key]
	if q == nil {
		q = &queue{}
	}
	if i := slices.IndexFunc(q.waiters, r.matchesWaiter); i >= 0 {
		q.waiters[i] = w
		return i + 1, nil
	}
	if ws.count >= ws.maxWaiters {
		return 0, service.Errorf(service.TooMany, "too many clients are waiting for locks on this server (limit %d)", ws.maxWaiters)
	}
	ws.queues[r.Key], q.waiters = q, append(q.waiters, w)
	ws.count++
	select {
	case ws.added <- struct{}{}:
	default:
	}
	return len(q.waiters), nil
}

func (ws *waiters) cancel(r Request) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	ws.remove(r.Key, r.matchesWaiter)
}

func (ws *waiters) removeAll(match func(waiter) bool) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	for k := range ws.queues {
		ws.remove(k, match)
	}
}

// remove removes the matching waiters of one lock. The caller must hold ws.mu.
func (ws *waiters) remove(k Key, match func(waiter) bool) {
	q := ws.queues[k]
	if q == nil {
		return
	}
	before := len(q.waiters)
	q.waiters = slices.DeleteFunc(q.waiters, match)
	ws.count -= before - len(q.waiters)
	if len(q.waiters) == 0 {
		delete(ws.queues, k)
	}
}

// appendToNotify appends to into the waiters that must be notified that the lock is free. Each call
// includes one more waiter than the previous call, which avoids a thundering herd and prevents an
// unresponsive waiter from blocking the others.
func (q *queue) appendToNotify(into []waiter) []waiter {
	q.notifiedCount = min(q.notifiedCount+1, len(q.waiters))
	return append(into, q.waiters[:q.notifiedCount]...)
}

// onCommit observes the committed ops of all nodes. When the last hold on a lock is released, it
// notifies the caller on this node that has waited longest for the lock.
func (ws *waiters) onCommit(op persistence.Op, res persistence.Result) {
	var k Key
	switch op := op.(type) {
	case persistence.AcquireLock:
		k = op.LockKey
	case persistence.ReleaseLock:
		k = op.LockKey
	default:
		return
	}
	var toNotify []waiter
	ws.mu.Lock()
	if q := ws.queues[k]; q != nil {
		q.notifiedCount = 0
		if res.N == 0 {
			toNotify = q.appendToNotify(nil)
		}
	}
	ws.mu.Unlock()
	for _, w := range toNotify {
		w.notify()
	}
}

// renotify drops the waiters that have timed out, and notifies the waiters of free locks.
func (ws *waiters) renotify(ctx context.Context, db *persistence.DB) error {
	now := time.Now()
	ws.removeAll(func(w waiter) bool { return now.After(w.deadline) })
	leases, err := db.Leases(ctx)
	if err != nil {
		return err
	}
	var toNotify []waiter
	ws.mu.Lock()
	for k, q := range ws.queues {
		if !leases[k].After(now) {
			toNotify = q.appendToNotify(toNotify)
		}
	}
	ws.mu.Unlock()
	for _, w := range toNotify {
		w.notify()
	}
	return nil
}
