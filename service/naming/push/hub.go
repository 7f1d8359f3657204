package push

import (
	"context"
	"hash/maphash"
	"log/slog"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// Greeting is the initial push delay for a new subscriber. As in Nacos, that push covers any
	// change made just after the subscribe response.
	Greeting = 500 * time.Millisecond
	// perPushDelay and perByteDelay extend the batching window in proportion to a fan-out's size.
	// They limit one topic to 20,000 pushes or 100 MB per second.
	perPushDelay = 50 * time.Microsecond
	perByteDelay = 10 * time.Nanosecond
	// maxBatchWindow limits how far a large or slow fan-out extends the batching window.
	maxBatchWindow = 2 * time.Second
	// disabledPollInterval is how often the hub checks whether pushes were enabled again.
	disabledPollInterval = time.Second
)

// Options configures a Hub. Subscribers and Render are required, and the other functions may be
// nil. No function may block.
type Options struct {
	// Window is the minimum time for which a topic's changes are batched after a push. The first
	// change after an idle period is pushed immediately.
	Window time.Duration
	// Retry is the delay before a failed push is first retried. The retry carries the latest state.
	Retry time.Duration
	// Subscribers appends the subscribers of t to the given slice and returns the result.
	Subscribers func(t Topic, into []Subscriber) []Subscriber
	// Followed is a cheap check of whether t may have subscribers. If Followed is nil, every topic
	// may have them.
	Followed func(t Topic) bool
	// Render returns the payload type and body, in format f, for all subscribers that have the same
	// options as s. s.ID is not set. The body must not be modified afterward.
	Render func(t Topic, s Subscriber, f Form) (kind string, body []byte)
	// List replaces Render and Empty for the Stream format, unless it returns nil. It lets a push share
	// its body with responses. The hub sets the result's Seq and Change.
	List func(t Topic, s Subscriber) *Content
	// Empty reports whether a body lists no instances. Such pushes are counted separately.
	Empty func(body []byte) bool
	// Peer returns a connection for a subscriber ID that has no attached connection, or nil if it
	// has no way to reach the subscriber. The returned connection's Send method must not block, and
	// must be safe for concurrent use.
	Peer func(id string) Conn
	// Owner returns a query to the node that sends the datagrams of t first, or nil for this node. The
	// query may block. Owner is nil on a standalone server.
	Owner func(t Topic) OwnerQuery
	// Enabled reports whether pushes are enabled; nil means always. Changes made while pushes are
	// disabled are sent later.
	Enabled func() bool
	// Notified is called for each acknowledgment of a push that a change caused, with the time
	// since the change. It is not called for initial pushes or retries.
	Notified func(t Topic, took time.Duration)
	// Stats counts the pushes. Connections record the acknowledgments in it.
	Stats *Stats
	Log   *slog.Logger
}

// Hub pushes changes to subscribers. Changed, Subscribed, Tell and Attach never block on a
// subscriber.
//
// Lock order: topicShard.mu, then readyMu. An individual push locks only its outbox
// and its worker's Pacer.
type Hub struct {
	o       Options
	seq     sequence
	wake    chan struct{}
	senders Pacer // starts the goroutines that drain the outboxes after Tell
	stopped atomic.Bool
	seed    maphash.Seed
	shards  [topicShards]topicShard
	standby standby

	readyMu     sync.Mutex // guards readyTopics
	readyTopics []Topic    // topics that await a worker, without duplicates

	ackSets     sync.Map     // Topic to *ackSet; entries are replaced with the topic's shard locked
	ackSetCount atomic.Int64 // the number of ackSets, which spares most polls a lookup
	conns       sync.Map     // subscriber ID to *outbox
	largeLists  sync.Map     // Topic to largeList
}

// New returns a Hub. It pushes no changes until Run is called.
func New(o Options) *Hub {
	return &Hub{o: o, wake: make(chan struct{}, 1), seed: maphash.MakeSeed(), standby: standby{next: map[Topic]chan []datagram{}}}
}

// Run pushes changes until ctx is canceled, and then closes every connection.
func (h *Hub) Run(ctx context.Context) error {
	var workers sync.WaitGroup
	fanOuts := make([]fanOut, max(2, runtime.GOMAXPROCS(0)))
	for i := range fanOuts {
		workers.Go(func() { h.runWorker(ctx, &fanOuts[i]) })
	}
	workers.Wait()
	h.standby.running.Wait()
	h.shutdown()
	for i := range fanOuts {
		fanOuts[i].senders.Wait()
	}
	h.senders.Wait()
	return nil
}

// Attach registers c as the connection of subscriber id, and closes that subscriber's previous
// connection. If the hub has stopped, Attach closes c instead. The returned function detaches and
// closes c.
func (h *Hub) Attach(id string, c Conn) (detach func()) {
	l := &outbox{hub: h, id: id, conn: c}
	h.attach(l)
	return func() { h.detach(l) }
}

func (h *Hub) attach(l *outbox) {
	previous, _ := h.conns.Swap(l.id, l)
	if old, ok := previous.(*outbox); ok {
		old.close()
	}
	if h.stopped.Load() {
		h.detach(l)
	}
}

// outboxes yields the attached connections.
func (h *Hub) outboxes(yield func(*outbox) bool) {
	h.conns.Range(func(_, v any) bool {
		l, _ := v.(*outbox)
		return yield(l)
	})
}

// Backlog counts pending pushes.
type Backlog struct {
	Topics int // topics with a pending push
	Dirty  int // topics with a change that was not pushed yet
	Late   int // subscribers that await an initial push or a retry
}

// Backlog returns the current counts of pending pushes.
func (h *Hub) Backlog() (b Backlog) {
	h.eachTopic(func(t *topicState) {
		if t.dirty {
			b.Dirty++
		}
		if t.dirty || len(t.delayedSubscribers) > 0 {
			b.Topics++
		}
		b.Late += len(t.delayedSubscribers)
	})
	return b
}

// Content creates a payload for Tell, with a new sequence number.
func (h *Hub) Content(kind string, body []byte) *Content {
	return &Content{Type: kind, Body: body, Seq: h.seq.next()}
}

// Tell queues m for the connection of subscriber id. It returns false if id has no attached
// connection. If the connection is closed or its queue is full, Tell detaches and closes the
// connection and returns false.
func (h *Hub) Tell(id string, m Message) bool {
	l := h.outboxOf(id)
	if l == nil {
		return false
	}
	return h.enqueueOrDetach(l, m, &h.senders)
}

// enqueueOrDetach queues m on l. If l is full or closed, it detaches the connection and returns
// false.
func (h *Hub) enqueueOrDetach(l *outbox, m Message, senders *Pacer) bool {
	if l.enqueue(m, senders) {
		return true
	}
	h.detach(l)
	return false
}

func (h *Hub) outboxOf(id string) *outbox {
	v, _ := h.conns.Load(id)
	l, _ := v.(*outbox)
	return l
}

func (h *Hub) detach(l *outbox) {
	h.conns.CompareAndDelete(l.id, l)
	l.close()
}

// send writes m to c. If that fails and m is a topic push, send schedules a retry.
func (h *Hub) send(id string, c Conn, m Message) {
	if _, paced := c.(pacedConn); !paced {
		h.o.Stats.Sent(m.Empty)
	}
	err := c.Send(m)
	if err == nil {
		return
	}
	h.o.Stats.Failed()
	h.o.Log.Debug("push failed", "id", id, "error", err)
	h.Again(id, m)
}

// Again schedules a retry, with the latest state, for a subscriber that did not receive m. It
// ignores messages queued with Tell, which their sender must retry.
func (h *Hub) Again(id string, m Message) {
	if n, ok := m.Key.(topicKey); ok {
		h.schedulePush(n.topic, id, h.o.Retry)
	}
}

func (h *Hub) shutdown() {
	h.stopped.Store(true)
	h.eachTopic((*topicState).stop)
	for l := range h.outboxes {
		h.detach(l)
	}
}
