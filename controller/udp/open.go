package udp

import (
	"net/netip"
	"time"

	"github.com/pharos-registry/pharos/service/push"
)

// pendingPush is a datagram that was sent but not yet acknowledged.
type entry struct {
	peer   *peer
	seq    int64
	about  push.Message
	packet []byte
	sent   time.Time // time of the first send
	due    time.Time // when to resend it or give up
	stale  bool      // a newer push with the same key was sent

	line       *line // the queue that holds it, or nil
	prev, next *entry
}

// ackID matches an acknowledgment to its datagram.
type ackID struct {
	addr netip.AddrPort
	seq  int64
}

// timeoutQueue is a linked FIFO of pending pushes. They all have the same timeout, so the first one
// expires first. Any element can be removed in constant time.
type line struct {
	wait        time.Duration
	first, last *entry
}

func (l *line) add(e *entry, now time.Time) {
	e.line, e.due = l, now.Add(l.wait)
	e.prev, e.next = l.last, nil
	if l.last == nil {
		l.first = e
	} else {
		l.last.next = e
	}
	l.last = e
}

func (l *line) remove(e *entry) {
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
	e.line, e.prev, e.next = nil, nil, nil
}

// popExpired removes and returns the first push if it has expired, and returns nil otherwise.
func (l *line) pop(now time.Time) *entry {
	e := l.first
	if e == nil || e.due.After(now) {
		return nil
	}
	l.remove(e)
	return e
}
