package udp

import (
	"net/netip"
	"time"

	"github.com/pharos-registry/pharos/service/push"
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

func (l *timeoutQueue) add(e *pendingPush, now time.Time) {
	e.queue, e.deadline = l, now.Add(l.timeout)
	e.prev, e.next = l.last, nil
	if l.last == nil {
		l.first = e
	} else {
		l.last.next = e
	}
	l.last = e
}

func (l *timeoutQueue) remove(e *pendingPush) {
	if e.prev == nil {
		l.first = e.next
	} else {
		e.prev.next = e.next
	}
	if e.next == nil {
		l.last = e.prev
	} else {
		e.next.prev = e.prev
	}
	e.queue, e.prev, e.next = nil, nil, nil
}

// popExpired removes and returns the first push if it has expired, and returns nil otherwise.
func (l *timeoutQueue) popExpired(now time.Time) *pendingPush {
	e := l.first
	if e == nil || e.deadline.After(now) {
		return nil
	}
	l.remove(e)
	return e
}
