package udp

import (
	"net/netip"
	"time"

	"github.com/pharos-registry/pharos/service/naming/push"
)

// pendingPush is a datagram that was sent but not yet acknowledged.
type pendingPush struct {
	peer       *peer
	seq        int64
	msg        push.Message
	packet     []byte
	sent       time.Time // time of the first send
	deadline   time.Time // when to resend it or give up
	superseded bool      // a newer push with the same key was sent

	queue      *timeoutQueue // the queue that holds it, or nil
	prev, next *pendingPush
}

// ackID matches an acknowledgment to its datagram.
type ackID struct {
	addr netip.AddrPort
	seq  int64
}

// timeoutQueue is a linked FIFO of pending pushes. They all have the same timeout, so the first one
// expires first. Any element can be removed in constant time.
type timeoutQueue struct {
	timeout     time.Duration
	first, last *pendingPush
}

func (q *timeoutQueue) add(e *pendingPush, now time.Time) {
	e.queue, e.deadline = q, now.Add(q.timeout)
	e.prev, e.next = q.last, nil
	if q.last == nil {
		q.first = e
	} else {
		q.last.next = e
	}
	q.last = e
}

func (q *timeoutQueue) remove(e *pendingPush) {
	if e.prev == nil {
		q.first = e.next
	} else {
		e.prev.next = e.next
	}
	if e.next == nil {
		q.last = e.prev
	} else {
		e.next.prev = e.prev
	}
	e.queue, e.prev, e.next = nil, nil, nil
}

// popExpired removes and returns the first push if it has expired, and returns nil otherwise.
func (q *timeoutQueue) popExpired(now time.Time) *pendingPush {
	e := q.first
	if e == nil || e.deadline.After(now) {
		return nil
	}
	q.remove(e)
	return e
}
