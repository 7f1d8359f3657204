package push

import (
	"context"
	"time"
)

// topicState is the state of a topic with a pending or recent push. Idle topics have no state.
type topic struct {
	dirty   bool        // changed since the last fan-out started
	queued  bool        // in Hub.ready
	busy    bool        // a fan-out is running or its batching window is open
	window  *time.Timer // ends the batching window
	late    map[string]struct{}
	due     bool        // the delay of the subscribers in delayed has passed
	waiting *time.Timer // sets due

	next, current *Change // the changes behind the next and the running fan-out; may be nil
}

func (t *topic) stop() {
	if t.window != nil {
		t.window.Stop()
	}
	if t.waiting != nil {
		t.waiting.Stop()
	}
}

// Changed schedules a push to all subscribers of t.
func (h *Hub) Changed(t Topic) {
	if h.o.Followed != nil && !h.o.Followed(t) {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if s := h.topic(t); s != nil {
		if !s.dirty {
			s.next = &Change{t, time.Now(), h.o.Notified}
		}
		s.dirty = true
		h.offer(t, s)
	}
}

// Subscribed schedules the initial push for a new subscriber after the Greeting delay. An earlier
// push to all subscribers replaces it.
func (h *Hub) Subscribed(t Topic, id string) { h.later(t, id, Greeting) }

// schedulePush schedules a push to one subscriber after delay. Subscribers that wait for the same
// topic share the earliest subscriber's timer.
func (h *Hub) later(t Topic, id string, delay time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := h.topic(t)
	if s == nil {
		return
	}
	if s.late == nil {
		s.late = map[string]struct{}{}
	}
	s.late[id] = struct{}{}
	if s.waiting == nil {
		s.waiting = time.AfterFunc(delay, func() { h.fallDue(t, s) })
	}
}

func (h *Hub) fallDue(t Topic, s *topic) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.topics[t] != s {
		return // the state was dropped meanwhile
	}
	s.waiting, s.due = nil, len(s.late) > 0
	h.offer(t, s)
}

// ensureTopic returns the state of t, creating it if necessary. It returns nil after the hub has
// stopped. h.mu must be held.
func (h *Hub) topic(t Topic) *topic {
	if h.ended {
		return nil
	}
	s := h.topics[t]
	if s == nil {
		s = &topic{}
		h.topics[t] = s
	}
	return s
}

// enqueueIfDue queues t for a worker if a push is due and t is not busy. It drops the state of an
// idle topic. h.mu must be held.
func (h *Hub) offer(t Topic, s *topic) {
	switch {
	case h.ended || s.queued || s.busy:
	case s.dirty || s.due:
		s.queued = true
		h.ready = append(h.ready, t)
		h.signal()
	case s.waiting == nil:
		delete(h.topics, t)
	}
}

func (h *Hub) signal() {
	select {
	case h.wake <- struct{}{}:
	default:
	}
}

// runWorker fans out ready topics until ctx is canceled.
func (h *Hub) work(ctx context.Context) {
	var f fan
	for {
		select {
		case <-ctx.Done():
			return
		case <-h.wake:
		}
		for ctx.Err() == nil {
			t, s, only, ok := h.take()
			if !ok {
				break
			}
			began := time.Now()
			var load time.Duration
			if only == nil || len(only) > 0 {
				f.change = s.current
				load = f.out(h, t, only)
			}
			if only != nil { // initial pushes and retries must not delay the next change
				load = min(load, h.o.Window)
			}
			h.settle(t, s, h.window(load, time.Since(began)))
		}
	}
}

// takeReady dequeues the next ready topic. only is the set of subscribers to notify: nil means all,
// and it is empty while pushes are disabled.
func (h *Hub) take() (t Topic, s *topic, only map[string]struct{}, ok bool) {
	on := h.o.Enabled == nil || h.o.Enabled()
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.ready) == 0 {
		return t, nil, nil, false
	}
	t = h.ready[0]
	if h.ready = h.ready[1:]; len(h.ready) > 0 {
		h.signal() // wake another worker for the rest
	} else {
		h.ready = nil
	}
	s = h.topics[t]
	s.queued, s.busy = false, true
	if !on {
		return t, s, map[string]struct{}{}, true
	}
	if !s.dirty {
		only = s.late
	}
	if s.waiting != nil {
		s.waiting.Stop()
		s.waiting = nil
	}
	s.dirty, s.due, s.late = false, false, nil
	s.current, s.next = s.next, nil
	return t, s, only, true
}

// batchWindow returns how long to batch changes after a fan-out. Connections send after the fan-out
// returns, so its load extends the window. A slow fan-out also extends it, up to maxWindow, so that
// fan-outs use at most a third of the time.
func (h *Hub) window(load, took time.Duration) time.Duration {
	switch {
	case h.o.Enabled != nil && !h.o.Enabled():
		return paused
	case load == 0:
		return 0
	default:
		return max(h.o.Window, min(max(load.Truncate(time.Millisecond), 2*took), longestWindow))
	}
}

// openWindow keeps t busy for the batching window, and then queues it again if a push is due.
func (h *Hub) settle(t Topic, s *topic, window time.Duration) {
	cooled := func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		s.busy = false
		h.offer(t, s)
	}
	if window <= 0 {
		cooled()
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.ended {
		s.window = time.AfterFunc(window, cooled)
	}
}

// fanOut holds a worker's reusable buffers.
type fan struct {
	change   *Change
	subs     []Subscriber
	messages map[view]Message
	receipts *receipts
}

// audience identifies the subscribers of a topic that receive the same payload.
type view struct {
	clusters, consumer string
	unsaid, hidden     bool
	form               Form
}

// topicKey is the Message.Key of a topic push. It includes the clusters, because a connection may
// subscribe to a topic with several cluster lists.
type news struct {
	topic    Topic
	clusters string
}

// run pushes t to its subscribers, restricted to only unless that is nil. It returns the total load
// of the pushes.
func (f *fan) out(h *Hub, t Topic, only map[string]struct{}) (load time.Duration) {
	f.subs = h.o.Subscribers(t, f.subs[:0])
	if len(f.subs) == 0 {
		return 0
	}
	if f.messages == nil {
		f.messages = map[view]Message{}
	}
	f.receipts = h.receiptsOf(t) // before rendering, so that an acknowledgment implies the tracked state
	for _, s := range f.subs {
		if only != nil {
			if _, ok := only[s.ID]; !ok {
				continue
			}
		}
		if l := h.link(s.ID); l != nil {
			m := f.message(h, t, view{s.Clusters, s.Consumer, s.Unsaid, s.Hidden, Stream})
			h.put(l, m)
			load += m.load()
		} else if c := h.peer(s.ID); c != nil {
			m := f.message(h, t, view{s.Clusters, s.Consumer, false, s.Hidden, Datagram})
			h.send(s.ID, c, m)
			load += m.load()
		}
	}
	clear(f.messages)
	clear(f.subs) // release the strings
	return load
}

// load returns how much one push of c adds to the batching window.
func (c *Content) load() time.Duration { return perPush + time.Duration(len(c.Body))*perByte }

// message returns the message for an audience, rendering it once per fan-out.
func (f *fan) message(h *Hub, t Topic, v view) Message {
	m, ok := f.messages[v]
	if !ok {
		kind, body := h.o.Render(t, Subscriber{Clusters: v.clusters, Consumer: v.consumer, Unsaid: v.unsaid, Hidden: v.hidden}, v.form)
		m = Message{Key: news{t, v.clusters}, Content: h.Content(kind, body)}
		m.receipts = f.receipts
		m.Empty = h.o.Empty != nil && h.o.Empty(body)
		m.Change = f.change
		f.messages[v] = m
	}
	return m
}

func (h *Hub) peer(id string) Conn {
	if h.o.Peer == nil {
		return nil
	}
	return h.o.Peer(id)
}
