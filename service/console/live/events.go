package live

import (
	"context"
	"crypto/rand"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/persistence/sleep"
)

// Topic identifies data that the console displays. The namespace, group and name are set only for
// kinds that need them.
type Topic struct {
	Kind      string // one of the topic kind constants
	Namespace string
	Group     string
	Name      string
}

// Topic kinds. Configs and Services refer to a namespace's lists; Config and Service refer to a
// single item.
const (
	Everything = "*"
	Overview   = "overview"
	Metrics    = "metrics"
	Namespaces = "namespaces"
	Access     = "access"
	Nodes      = "nodes"
	Changes    = "changes"
	Configs    = "configs"
	Config     = "config"
	Services   = "services"
	Service    = "service"

	topicAlarms = "alarms"
)

// Event lists the topics that have changed, or carries a metrics sample.
type Event struct {
	Seq    uint64
	Topics []Topic
	Tick   map[string]float64 // metrics sample; set instead of Topics
	At     time.Time
}

const (
	// batchInterval is how long changes are collected into one event.
	batchInterval = time.Second
	// maxTopics limits the topics in an event. Beyond the limit, the event reports Everything.
	maxTopics = 200
	// maxRetainedEvents is the number of events retained for Since.
	maxRetainedEvents = 256
	// readerBufferSize is the number of events queued for a slow reader. After an overflow, the
	// reader receives Everything.
	readerBufferSize = 16
	// idleTimeout is how long events are still retained after the last reader has closed or the
	// last call to Since.
	idleTimeout = 2 * time.Minute
)

// Events batches change notifications and sends them to readers. Changed is cheap and never waits
// for a reader.
type Events struct {
	epoch string

	mu          sync.Mutex // guards the following fields
	seq         uint64
	pending     map[Topic]struct{}
	overflowed  bool // pending overflowed, so everything counts as changed
	history     []Event
	readers     map[*Reader]struct{}
	lastRequest time.Time     // time of the last request for events
	wake        chan struct{} // closed when a new event is published
}

// Reader is a subscription to Events.
type Reader struct {
	events *Events
	c      chan Event
	missed bool // a change event was dropped; guarded by events.mu
}

// NewEvents returns an Events with no readers. The caller must start Run.
func NewEvents() *Events {
	return &Events{epoch: rand.Text(), pending: map[Topic]struct{}{}, readers: map[*Reader]struct{}{}, wake: make(chan struct{})}
}

// Epoch identifies this server process. Sequence numbers are comparable only within one epoch.
func (e *Events) Epoch() string { return e.epoch }

// Changed adds topics to the next event.
func (e *Events) Changed(topics ...Topic) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, t := range topics {
		if e.overflowed {
			return
		}
		if len(e.pending) >= maxTopics {
			e.overflowed = true
			clear(e.pending)
			return
		}
		e.pending[t] = struct{}{}
	}
}

// Tick sends a metrics sample to all readers.
func (e *Events) Tick(at time.Time, values map[string]float64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for r := range e.readers {
		r.enqueue(Event{Tick: values, At: at})
	}
}

// Run publishes batches of changes until ctx is canceled.
func (e *Events) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case at := <-sleep.Tick(batchInterval):
			e.flush(at)
		}
	}
}

func (e *Events) flush(at time.Time) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(e.pending) == 0 && !e.overflowed {
		return
	}
	if len(e.readers) == 0 && at.Sub(e.lastRequest) > idleTimeout { // nobody is reading, and a later reader reloads everything
		clear(e.pending)
		e.overflowed, e.history = false, nil
		e.seq++
		return
	}
	e.seq++
	ev := Event{Seq: e.seq, At: at}
	if e.overflowed {
		ev.Topics = []Topic{{Kind: Everything}}
	} else {
		for t := range e.pending {
			ev.Topics = append(ev.Topics, t)
		}
	}
	clear(e.pending)
	e.overflowed = false
	if len(e.history) == maxRetainedEvents {
		e.history = append(e.history[:0], e.history[1:]...)
	}
	e.history = append(e.history, ev)
	for r := range e.readers {
		r.enqueue(ev)
	}
	close(e.wake)
	e.wake = make(chan struct{})
}

// enqueue queues ev without blocking. If a change event is dropped because the buffer is full, the
// next change event reports Everything. The caller must hold events.mu.
func (r *Reader) enqueue(ev Event) {
	if r.missed && ev.Tick == nil {
		ev.Topics = []Topic{{Kind: Everything}}
	}
	select {
	case r.c <- ev:
		if ev.Tick == nil {
			r.missed = false
		}
	default:
		if ev.Tick == nil {
			r.missed = true
		}
	}
}

// Follow subscribes to future events, and returns the reader and the latest sequence number. The
// reader is nil if there are already maxReaders readers.
func (e *Events) Follow(maxReaders int) (*Reader, uint64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(e.readers) >= maxReaders {
		return nil, 0
	}
	r := &Reader{events: e, c: make(chan Event, readerBufferSize)}
	e.readers[r] = struct{}{}
	e.lastRequest = time.Now()
	return r, e.seq
}

// Last returns the latest sequence number. Data read after this call may be stale once a higher
// number is published.
func (e *Events) Last() uint64 {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.seq
}

// C returns the channel on which events are delivered.
func (r *Reader) C() <-chan Event { return r.c }

// Close unsubscribes the reader.
func (r *Reader) Close() {
	r.events.mu.Lock()
	defer r.events.mu.Unlock()
	delete(r.events.readers, r)
	r.events.lastRequest = time.Now()
}

// Since returns the events after seq, and the latest sequence number. If some of those events are
// no longer retained, complete is false and the caller must assume that everything changed. The
// wake channel is closed when the next event is published.
func (e *Events) Since(seq uint64) (all []Event, last uint64, complete bool, wake <-chan struct{}) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.lastRequest = time.Now()
	if seq == e.seq {
		return nil, e.seq, true, e.wake
	}
	if seq > e.seq || len(e.history) == 0 || e.history[0].Seq > seq+1 {
		return nil, e.seq, false, e.wake
	}
	for _, ev := range e.history {
		if ev.Seq > seq {
			all = append(all, ev)
		}
	}
	return all, e.seq, true, e.wake
}
