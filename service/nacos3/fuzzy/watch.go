package fuzzy

import (
	"cmp"
	"slices"
	"time"
	"unique"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/naming"
)

const (
	maxDirty      = 64 // changed names that a watch tracks individually; at this limit it compares all names
	minRetryDelay = time.Second
	maxRetryDelay = 30 * time.Second
)

// Kind is the purpose of a Message.
type Kind uint8

// The kinds of messages.
const (
	// Changed carries one name that has appeared or disappeared.
	Changed Kind = iota
	// Initial is one batch of the response to an initial Request.
	Initial
	// Finished follows the last Initial message, and carries no names.
	Finished
	// Difference is one batch of the response to any other Request.
	Difference
)

// Change reports that a name has appeared or, if Gone is set, disappeared.
type Change struct {
	Name Name
	Gone bool
}

// Message is a notification to a client about one pattern.
type Message struct {
	Kind           Kind
	Pattern        string
	Changes        []Change
	Batch, Batches int // 1-based batch number and batch count, for Initial and Difference
}

// watch is one client's subscription to one pattern. Its goroutine runs only while there are
// messages to send.
type watch struct {
	hub     *Hub
	topic   *topic
	send    func(Message) error
	stopped chan struct{}

	viewer   auth.Viewer
	isHidden func(naming.Key) bool
	known    nameSet // the names that the client will have once in-flight messages arrive
	reported nameSet // the names in a Request that awaits its response; nil if there is none
	initial  bool    // the Initial flag of the Request that awaits its response
	dirty    nameSet // names changed since the last comparison; holds at most maxDirty names
	withheld bool    // a name was withheld because of Limits.Matches
	stale    bool    // permissions have changed, so all names must be compared
	running  bool
}

// markDirty records that a name has changed. The caller must hold hub.mu, as for all watch methods
// except run, deliver and nextMessages.
func (w *watch) markDirty(id unique.Handle[Name]) {
	if w.dirty == nil {
		w.dirty = nameSet{}
	}
	if len(w.dirty) < maxDirty {
		w.dirty[id] = true
	}
	w.start()
}

func (w *watch) start() {
	if !w.running {
		w.running = true
		go w.run() // exits when there is nothing left to send, or when the watch stops
	}
}

// run sends one message at a time, so that a retried message never arrives after a newer one.
func (w *watch) run() {
	for messages := w.nextMessages(); len(messages) > 0; messages = w.nextMessages() {
		for _, m := range messages {
			m.Pattern = w.topic.patternText
			if !w.deliver(m) {
				return
			}
		}
	}
}

// deliver sends m, and retries with backoff until it is acknowledged. It returns false if the watch
// stops first.
func (w *watch) deliver(m Message) bool {
	for delay := minRetryDelay; ; delay = min(2*delay, maxRetryDelay) {
		select {
		case <-w.stopped:
			return false
		default:
		}
		if w.send(m) == nil {
			return true
		}
		select {
		case <-w.stopped:
		case <-time.After(delay):
		}
	}
}

// nextMessages returns the messages that bring the client up to date.
func (w *watch) nextMessages() (messages []Message) {
	w.hub.mu.Lock()
	defer w.hub.mu.Unlock()
	if w.reported != nil {
		messages = w.buildResponse()
	} else {
		compareAll := w.stale || len(w.dirty) >= maxDirty
		for c := range slices.Chunk(w.reconcile(compareAll), 1) {
			messages = append(messages, Message{Kind: Changed, Changes: c})
		}
	}
	w.dirty = nil
	w.reported = nil
	w.initial = false
	w.stale = false
	w.running = len(messages) > 0 // run exits if there are no messages
	return messages
}

// buildResponse returns the messages that respond to a Request.
func (w *watch) buildResponse() (messages []Message) {
	// The client's report may have raced with an in-flight message. Where the report disagrees with
	// the messages sent, assume that the client is out of date, because a duplicate notification is
	// harmless.
	for id := range w.known {
		if !w.reported[id] && w.isVisible(id) {
			delete(w.known, id)
		}
	}
	for id := range w.reported {
		if !w.isVisible(id) {
			w.known[id] = true
		}
	}
	kind := Difference
	if w.initial {
		kind = Initial
	}
	batches := slices.Collect(slices.Chunk(w.reconcile(true), w.hub.limits.Batch))
	for i, b := range batches {
		messages = append(messages, Message{Kind: kind, Changes: b, Batch: i + 1, Batches: len(batches)})
	}
	if w.initial {
		messages = append(messages, Message{Kind: Finished})
	}
	return messages
}

// reconcile brings w.known up to date and returns the resulting changes. It compares only the dirty
// names unless compareAll is set.
func (w *watch) reconcile(compareAll bool) (changes []Change) {
	limit := w.hub.limits.Matches
	maybeGone := w.dirty
	if compareAll {
		maybeGone = w.known
	}
	for id := range maybeGone {
		// A client that has lost read permission for a name is not told that the name is gone,
		// unless the client is waiting for the response to a Request.
		if w.known[id] && !w.isVisible(id) && (w.reported != nil || w.viewer.Sees(id.Value().Resource(w.hub.kind))) {
			delete(w.known, id)
			changes = append(changes, Change{Name: id.Value(), Gone: true})
		}
	}
	maybeNew := w.dirty
	hasRoomForWithheld := w.withheld && len(w.known) < limit
	if compareAll || hasRoomForWithheld {
		maybeNew = w.topic.names
		w.withheld = false
	}
	for id := range maybeNew {
		if w.known[id] || !w.isVisible(id) {
			continue
		}
		if len(w.known) >= limit {
			w.withheld = true
			break
		}
		w.known[id] = true
		changes = append(changes, Change{Name: id.Value()})
	}
	slices.SortFunc(changes, func(a, b Change) int {
		return cmp.Or(cmp.Compare(a.Name.Group, b.Name.Group), cmp.Compare(a.Name.Name, b.Name.Name))
	})
	return changes
}

// isVisible reports whether a name exists and the client may see it.
func (w *watch) isVisible(id unique.Handle[Name]) bool {
	return w.topic.names[id] && w.viewer.Sees(id.Value().Resource(w.hub.kind)) && (w.isHidden == nil || !w.isHidden(id.Value().serviceKey()))
}

// exceedsLimit reports whether the client can see more names than Limits.Matches allows.
func (w *watch) exceedsLimit() bool {
	remaining := w.hub.limits.Matches
	for id := range w.topic.names {
		if w.isVisible(id) {
			remaining--
			if remaining < 0 {
				return true
			}
		}
	}
	return false
}
