package push

import (
	"sync"
)

// maxPending limits the messages that wait for one connection. A connection subscribes to
// each topic once, so one with this many waiting does not read any more: it is closed,
// and its client reconnects and asks again.
const maxPending = 20_000

// link is an attached connection with its waiting messages: at most one per key. A
// goroutine runs only while there is something to send.
type link struct {
	hub  *Hub
	id   string
	conn Conn

	mu      sync.Mutex // guards the following fields
	first   Message    // waits before all in order; mostly the only one, which then needs no map
	order   []any
	waiting map[any]*Content
	busy    bool
	closed  bool
}

// put queues m. It returns false if the connection is closed, or has to be because it is
// too far behind.
func (l *link) put(m Message) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return false
	}
	if !l.busy {
		l.first, l.busy = m, true
		l.hub.tasks.Go(l.drain)
		return true
	}
	if l.first.Content != nil && l.first.Key == m.Key {
		l.first = m
		return true
	}
	if _, ok := l.waiting[m.Key]; !ok {
		if len(l.order) >= maxPending {
			return false
		}
		l.order = append(l.order, m.Key)
	}
	if l.waiting == nil {
		l.waiting = map[any]*Content{}
	}
	l.waiting[m.Key] = m.Content
	return true
}

// drain sends until no message waits.
func (l *link) drain() {
	for {
		m, ok := l.next()
		if !ok {
			return
		}
		l.hub.send(l.id, l.conn, m)
	}
}

func (l *link) next() (Message, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if m := l.first; m.Content != nil && !l.closed {
		l.first = Message{}
		return m, true
	}
	if len(l.order) == 0 || l.closed {
		l.busy, l.order, l.waiting = false, nil, nil // an idle connection holds no buffers
		return Message{}, false
	}
	key := l.order[0]
	l.order[0] = nil
	l.order = l.order[1:]
	c := l.waiting[key]
	delete(l.waiting, key)
	return Message{Key: key, Content: c}, true
}

func (l *link) close() {
	l.mu.Lock()
	l.closed = true
	l.mu.Unlock()
	l.conn.Close()
}
