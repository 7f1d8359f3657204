package push

import (
	"sync"
)

// maxPending limits the queued messages per connection. Messages are merged by key, so a connection
// with this many has stopped reading. It is closed, and its client reconnects and subscribes again.
const maxPending = 20_000

// outbox is an attached connection with its message queue, which holds at most one message per key.
// A sender goroutine runs only while there are messages.
type outbox struct {
	hub  *Hub
	id   string
	conn Conn

	mu       sync.Mutex // guards the following fields
	first    Message    // head of the queue; usually the only message, which avoids the map
	order    []any
	waiting  map[any]*Content
	draining bool
	closed   bool
}

// enqueue queues m, replacing any queued message with the same key. It returns false if the
// connection is closed or its queue is full.
func (l *outbox) enqueue(m Message) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return false
	}
	if !l.draining {
		l.first, l.draining = m, true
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

// drain sends messages until the queue is empty.
func (l *outbox) drain() {
	for {
		m, ok := l.next()
		if !ok {
			return
		}
		l.hub.send(l.id, l.conn, m)
	}
}

func (l *outbox) next() (Message, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if m := l.first; m.Content != nil && !l.closed {
		l.first = Message{}
		return m, true
	}
	if len(l.order) == 0 || l.closed {
		l.draining, l.order, l.waiting = false, nil, nil // an idle connection holds no buffers
		return Message{}, false
	}
	key := l.order[0]
	l.order[0] = nil
	l.order = l.order[1:]
	c := l.waiting[key]
	delete(l.waiting, key)
	return Message{Key: key, Content: c}, true
}

func (l *outbox) close() {
	l.mu.Lock()
	l.closed = true
	l.mu.Unlock()
	l.conn.Close()
}
