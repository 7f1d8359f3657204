package push

import (
	"context"
	"hash/maphash"
	"sync"
	"time"
)

const topicShards = 64

// topicShard holds a part of the topics, so that subscriptions to different topics rarely share a lock.
type topicShard struct {
	mu     sync.Mutex // guards topics and their states
	topics map[Topic]*topicState
}

func (h *Hub) shardOf(t Topic) *topicShard {
	return &h.shards[maphash.String(h.seed, t.Service)%topicShards]
}

// lock locks and returns the shard of t.
func (h *Hub) lock(t Topic) *topicShard {
	shard := h.shardOf(t)
	shard.mu.Lock()
	return shard
}

// eachTopic calls fn for each topic that has a state, with its shard locked.
func (h *Hub) eachTopic(fn func(*topicState)) {
	for i := range h.shards {
		shard := &h.shards[i]
		shard.mu.Lock()
		for _, s := range shard.topics {
			fn(s)
		}
		shard.mu.Unlock()
	}
}

// topicState is the state of a topic with a pending or recent push. Idle topics have no state.
type topicState struct {
	dirty              bool        // changed since the last fan-out started
	queued             bool        // in Hub.readyTopics
	busy               bool        // a fan-out is running or its batching window is open
	windowTimer        *time.Timer // ends the batching window
	delayedSubscribers map[string]struct{}
	due                bool        // the delay of delayedSubscribers has passed
	delayTimer         *time.Timer // sets due

	nextChange, currentChange *Change // the changes that caused the next and the running fan-out; may be nil
}

func (t *topicState) stop() {
	if t.windowTimer != nil {
		t.windowTimer.Stop()
	}
	if t.delayTimer != nil {
		t.delayTimer.Stop()
	}
}

// Changed schedules a push to all subscribers of t. It does nothing if Options.Followed rules out
// subscribers, or if the hub has stopped.
func (h *Hub) Changed(t Topic) {
	h.lastChange(t).Store(time.Now().Unix())
	if h.o.Followed != nil && !h.o.Followed(t) {
		return
	}
	defer h.lock(t).mu.Unlock()
	if s := h.ensureTopic(t); s != nil {
		if !s.dirty {
			s.nextChange = &Change{t, time.Now(), h.o.Notified}
		}
		s.dirty = true
		h.enqueueIfDue(t, s)
	}
}

// Subscribed schedules the initial push for a new subscriber after the Greeting delay, or together
// with a delayed push of t that is already pending. If a push to all subscribers of t happens
// first, the initial push is dropped. A cluster node also omits a redundant initial datagram.
func (h *Hub) Subscribed(t Topic, id string) {
	if h.needsInitialPush(t, id) {
		h.schedulePush(t, id, Greeting)
	}
}

// schedulePush schedules a push to one subscriber after delay. If another subscriber of t is
// already waiting for a delayed push, delay is ignored and both pushes are sent when the existing
// timer fires.
func (h *Hub) schedulePush(t Topic, id string, delay time.Duration) {
	defer h.lock(t).mu.Unlock()
	s := h.ensureTopic(t)
	if s == nil {
		return
	}
	if s.delayedSubscribers == nil {
		s.delayedSubscribers = map[string]struct{}{}
	}
	s.delayedSubscribers[id] = struct{}{}
	if s.delayTimer == nil {
		s.delayTimer = time.AfterFunc(delay, func() { h.markDue(t, s) })
	}
}

func (h *Hub) markDue(t Topic, s *topicState) {
	defer h.lock(t).mu.Unlock()
	if h.shardOf(t).topics[t] != s {
		return // the state was dropped meanwhile
	}
	s.delayTimer, s.due = nil, len(s.delayedSubscribers) > 0
	h.enqueueIfDue(t, s)
}

// ensureTopic returns the state of t, creating it if necessary. It returns nil after the hub has
// stopped. The shard of t must be locked.
func (h *Hub) ensureTopic(t Topic) *topicState {
	if h.stopped.Load() {
		return nil
	}
	shard := h.shardOf(t)
	if shard.topics == nil {
		shard.topics = map[Topic]*topicState{}
	}
	s := shard.topics[t]
	if s == nil {
		s = &topicState{}
		shard.topics[t] = s
	}
	return s
}

// enqueueIfDue queues t for a worker if a push is due and t is neither queued nor busy. It drops
// the state of an idle topic. The shard of t must be locked.
func (h *Hub) enqueueIfDue(t Topic, s *topicState) {
	switch {
	case h.stopped.Load() || s.queued || s.busy:
	case s.dirty || s.due:
		s.queued = true
		h.readyMu.Lock()
		h.readyTopics = append(h.readyTopics, t)
		h.readyMu.Unlock()
		h.wakeWorker()
	case s.delayTimer == nil:
		delete(h.shardOf(t).topics, t)
	}
}

func (h *Hub) wakeWorker() {
	select {
	case h.wake <- struct{}{}:
	default:
	}
}

// runWorker fans out ready topics until ctx is canceled.
func (h *Hub) runWorker(ctx context.Context, f *fanOut) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-h.wake:
		}
		for ctx.Err() == nil {
			t, s, recipients, ok := h.takeReady()
			if !ok {
				break
			}
			began := time.Now()
			var load time.Duration
			if recipients == nil || len(recipients) > 0 {
				f.change = s.currentChange
				load = f.run(ctx, h, t, recipients)
			}
			if recipients != nil { // initial pushes and retries must not delay the next change
				load = min(load, h.o.Window)
			}
			h.openWindow(t, s, h.batchWindow(load, time.Since(began)))
		}
	}
}

// takeReady dequeues the next ready topic; ok is false if there is none. recipients is the set of
// subscriber IDs to notify: nil means all subscribers, and the set is empty while pushes are
// disabled.
func (h *Hub) takeReady() (t Topic, s *topicState, recipients map[string]struct{}, ok bool) {
	on := h.o.Enabled == nil || h.o.Enabled()
	h.readyMu.Lock()
	if len(h.readyTopics) == 0 {
		h.readyMu.Unlock()
		return t, nil, nil, false
	}
	t = h.readyTopics[0]
	h.readyTopics = h.readyTopics[1:]
	if len(h.readyTopics) > 0 {
		h.wakeWorker() // wake another worker for the rest
	} else {
		h.readyTopics = nil
	}
	h.readyMu.Unlock()
	defer h.lock(t).mu.Unlock()
	s = h.shardOf(t).topics[t]
	s.queued, s.busy = false, true
	if !on {
		return t, s, map[string]struct{}{}, true
	}
	if !s.dirty {
		recipients = s.delayedSubscribers
	}
	if s.delayTimer != nil {
		s.delayTimer.Stop()
		s.delayTimer = nil
	}
	s.dirty, s.due, s.delayedSubscribers = false, false, nil
	s.currentChange, s.nextChange = s.nextChange, nil
	return t, s, recipients, true
}

// batchWindow returns how long to batch changes after a fan-out. The window is at least
// Options.Window. It grows, up to maxBatchWindow, to the fan-out's load, because connections are
// still sending when the fan-out returns, and to twice the time that the fan-out took, so that
// fan-outs use at most a third of the time. The window is 0 if nothing was pushed, and
// disabledPollInterval while pushes are disabled.
func (h *Hub) batchWindow(load, took time.Duration) time.Duration {
	switch {
	case h.o.Enabled != nil && !h.o.Enabled():
		return disabledPollInterval
	case load == 0:
		return 0
	default:
		return max(h.o.Window, min(max(load.Truncate(time.Millisecond), 2*took), maxBatchWindow))
	}
}

// openWindow keeps t busy for the batching window, and then queues it again if a push is due.
func (h *Hub) openWindow(t Topic, s *topicState, window time.Duration) {
	closeWindow := func() {
		defer h.lock(t).mu.Unlock()
		s.busy = false
		h.enqueueIfDue(t, s)
	}
	if window <= 0 {
		closeWindow()
		return
	}
	defer h.lock(t).mu.Unlock()
	if !h.stopped.Load() {
		s.windowTimer = time.AfterFunc(window, closeWindow)
	}
}

// fanOut holds a worker's reusable buffers.
type fanOut struct {
	senders  Pacer // starts the goroutines that drain the outboxes, a few at a time
	change   *Change
	subs     []Subscriber
	messages map[audience]Message
	acks     *ackSet
}

// audience identifies the subscribers of a topic that receive the same payload.
type audience struct {
	clusters, consumer   string
	omitClusters, hidden bool
	form                 Form
}

// topicKey is the Message.Key of a topic push. It includes the clusters, because a connection may
// subscribe to a topic with several cluster lists.
type topicKey struct {
	topic    Topic
	clusters string
}

// run pushes t to the subscribers in recipients, or to all subscribers if recipients is nil. It
// returns the load: the total time that the pushes add to the batching window.
func (f *fanOut) run(ctx context.Context, h *Hub, t Topic, recipients map[string]struct{}) (load time.Duration) {
	f.subs = h.o.Subscribers(t, f.subs[:0])
	if len(f.subs) == 0 {
		return 0
	}
	if f.messages == nil {
		f.messages = map[audience]Message{}
	}
	f.acks = h.ackSetOf(t) // before rendering, so that an acknowledgment implies the tracked state
	var datagrams []datagram
	for _, s := range f.subs {
		if _, ok := recipients[s.ID]; !ok && recipients != nil {
			continue
		}
		if l := h.outboxOf(s.ID); l != nil {
			m := f.message(h, t, audience{s.Clusters, s.Consumer, s.Unsaid, s.Hidden, Stream})
			h.enqueueOrDetach(l, m, &f.senders)
			load += m.load()
		} else if h.peerConn(s.ID) != nil {
			m := f.message(h, t, audience{s.Clusters, s.Consumer, false, s.Hidden, Datagram})
			datagrams = append(datagrams, datagram{s.ID, s.Clusters, m})
			load += m.load()
		}
	}
	if recipients != nil || f.acks != nil || !h.leaveToOwner(ctx, t, datagrams) { // Receipts needs this node's own pushes
		for _, d := range datagrams {
			h.sendDatagram(d)
		}
	}
	h.noteSizes(t, f.messages, recipients == nil || len(recipients) >= len(f.subs))
	clear(f.messages)
	clear(f.subs) // release the strings
	return load
}

// load returns how much one push of c adds to the batching window.
func (c *Content) load() time.Duration { return perPushDelay + time.Duration(len(c.Body))*perByteDelay }

// message returns the message for an audience, rendering it once per fan-out.
func (f *fanOut) message(h *Hub, t Topic, v audience) Message {
	m, ok := f.messages[v]
	if !ok {
		m = Message{Key: topicKey{t, v.clusters}, Content: h.render(t, v)}
		m.Seq, m.acks, m.Change = h.seq.next(), f.acks, f.change
		f.messages[v] = m
	}
	return m
}

func (h *Hub) render(t Topic, v audience) *Content {
	s := Subscriber{Clusters: v.clusters, Consumer: v.consumer, Unsaid: v.omitClusters, Hidden: v.hidden}
	if h.o.List != nil && v.form == Stream {
		if c := h.o.List(t, s); c != nil {
			return c
		}
	}
	kind, body := h.o.Render(t, s, v.form)
	return &Content{Type: kind, Body: body, Empty: h.o.Empty != nil && h.o.Empty(body), Checksum: listChecksum(body)}
}

func (h *Hub) peerConn(id string) Conn {
	if h.o.Peer == nil {
		return nil
	}
	return h.o.Peer(id)
}
