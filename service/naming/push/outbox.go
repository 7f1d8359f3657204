package push

import "sync"

// maxQueuedMessages limits the queued messages per connection. Messages are merged by key, so a
// client that reaches the limit has stopped reading. Its connection is closed, and the client
// reconnects and subscribes again.
const maxQueuedMessages = 20_000

// outbox is an attached connection with its message queue, which holds at most one message per key.
// A sender goroutine runs only while there are messages.
type outbox struct {
	hub  *Hub
	id   string
	conn Conn
	link *Link // nil if the client acknowledges nothing

	mu            sync.Mutex // guards the following fields
	first         Message    // head of the queue; usually the only message, which avoids the map
	queuedKeys    []any
	queuedContent map[any]*Content
	draining      bool
	closed        bool
}

// enqueue queues m, replacing any queued message with the same key. It returns false if the
// connection is closed or its queue is full.
func (o *outbox) enqueue(m Message, senders *Pacer) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case o.closed, len(o.queuedKeys) >= maxQueuedMessages && o.queuedContent[m.Key] == nil:
		return false
	case o.link != nil && len(o.link.pending) >= 2*maxQueuedMessages:
		return false
	case o.link != nil && o.link.holdBack(m): // the link queues m after the previous push has completed
	case o.add(m):
		senders.Go(o.drain)
	}
	return true
}

// add queues m, and reports whether the caller must start drain. o.mu must be held.
func (o *outbox) add(m Message) (wasIdle bool) {
	wasIdle = !o.draining
	if wasIdle || (o.first.Content != nil && o.first.Key == m.Key) {
		o.first, o.draining = m, true
		return wasIdle
	}
	if _, ok := o.queuedContent[m.Key]; !ok {
		o.queuedKeys = append(o.queuedKeys, m.Key)
	}
	if o.queuedContent == nil {
		o.queuedContent = map[any]*Content{}
	}
	o.queuedContent[m.Key] = m.Content
	return false
}

// drain sends messages until the queue is empty.
func (o *outbox) drain() {
	for {
		var d *delivery
		o.mu.Lock()
		m, ok := o.next()
		if ok && o.link != nil {
			d = o.link.track(m)
		}
		o.mu.Unlock()
		switch {
		case !ok:
			return
		case d != nil:
			o.link.write(d, m.Content)
		default:
			o.hub.send(o.id, o.conn, m)
		}
	}
}

// next removes the first message from the queue. o.mu must be held.
func (o *outbox) next() (Message, bool) {
	if m := o.first; m.Content != nil && !o.closed {
		o.first = Message{}
		return m, true
	}
	if len(o.queuedKeys) == 0 || o.closed {
		o.draining, o.queuedKeys, o.queuedContent = false, nil, nil // an idle connection holds no buffers
		return Message{}, false
	}
	key := o.queuedKeys[0]
	o.queuedKeys[0] = nil
	o.queuedKeys = o.queuedKeys[1:]
	c := o.queuedContent[key]
	delete(o.queuedContent, key)
	return Message{Key: key, Content: c}, true
}

func (o *outbox) close() {
	o.mu.Lock()
	o.closed = true
	o.mu.Unlock()
	o.conn.Close()
}
