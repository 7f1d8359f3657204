// Package fuzzy implements Nacos fuzzy watches, which notify clients when configs or services that
// match a pattern appear or disappear.
//
// It queues no events. Each watch tracks the names that its client has, and sends the difference
// from the names that exist, so a slow client uses no more memory than a fast one.
package fuzzy

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"unique"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/naming"
)

// The errors that Watch returns when a limit is exceeded. Their messages match those of Nacos.
var (
	// ErrPatterns means that the node already watches the maximum number of patterns. The new
	// pattern is not watched.
	ErrPatterns = errors.New("fuzzy watch pattern over limit")
	// ErrMatches means that the pattern matches too many names. The pattern is still watched, and
	// the client receives as many names as the limit allows.
	ErrMatches = errors.New("fuzzy watch pattern matched count over limit")
)

// maxTextBytes limits the length of a pattern, and of a name that a client reports.
const maxTextBytes = 1024

// Limits configures the limits of a Hub.
type Limits struct {
	Patterns int // the maximum number of distinct patterns on this node
	Matches  int // the maximum number of names per client and pattern
	Batch    int // the maximum number of names per message
}

// nameSet is a set of interned names, so all patterns and watches share one copy of each name.
type nameSet map[unique.Handle[Name]]bool

// Hub manages one node's fuzzy watches on either configs or services.
//
// The lock order is mu, then the source's locks, then pendingMu.
type Hub struct {
	source source
	kind   string // the auth resource kind of the names
	limits Limits

	watched atomic.Pointer[[]*topic] // lock-free snapshot of topics; nil if there are none
	wake    chan struct{}

	pendingMu sync.Mutex // guards the following field
	pending   map[Name]bool

	mu     sync.Mutex // guards the following field, and every topic and watch
	topics map[string]*topic
}

// topic is a watched pattern.
type topic struct {
	Pattern

	patternText string
	names       nameSet           // the existing names that match
	watches     map[string]*watch // the watches on this pattern, by client ID
}

func newHub(s source, kind string, l Limits) *Hub {
	return &Hub{source: s, kind: kind, limits: l, wake: make(chan struct{}, 1), topics: map[string]*topic{}}
}

// onChange queues n for Run if a watched pattern matches it. It runs on every write, and costs only
// one atomic load when no pattern is watched.
func (h *Hub) onChange(n Name) {
	all := h.watched.Load()
	if all == nil || !slices.ContainsFunc(*all, func(t *topic) bool { return t.Match(n) }) {
		return
	}
	h.pendingMu.Lock()
	if h.pending == nil {
		h.pending = map[Name]bool{}
	}
	h.pending[n] = true
	h.pendingMu.Unlock()
	select {
	case h.wake <- struct{}{}:
	default:
	}
}

// Run processes changes from the source until ctx is canceled.
func (h *Hub) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-h.wake:
		}
		h.pendingMu.Lock()
		pending := h.pending
		h.pending = nil
		h.pendingMu.Unlock()
		for n := range pending {
			h.update(n)
		}
	}
}

// update checks whether n has appeared or disappeared and, if so, wakes the watches whose patterns
// match n.
func (h *Hub) update(n Name) {
	h.mu.Lock()
	defer h.mu.Unlock()
	id, exists := unique.Make(n), h.source.exists(n)
	for _, t := range h.topics {
		if !t.Match(n) || t.names[id] == exists {
			continue
		}
		if exists {
			t.names[id] = true
		} else {
			delete(t.names, id)
		}
		for _, w := range t.watches {
			w.markDirty(id)
		}
	}
}

// Request starts a watch, or resynchronizes an existing one.
type Request struct {
	Client  string
	Pattern string
	Viewer  auth.Viewer           // the client is never sent names that Viewer may not read
	Hidden  func(naming.Key) bool // reports services to hide from the client; may be nil
	Known   []Name                // the names that the client already has, possibly from another node
	Initial bool                  // the client is waiting for a Finished message

	// Send sends a message, and returns nil once the client has acknowledged it. After an error,
	// Send is called again until it succeeds or the watch ends.
	Send func(Message) error
}

// Watch starts sending the client the difference between r.Known and the existing names, and then
// each change, until Cancel or Disconnect is called. It does not wait for the messages. If it
// returns ErrMatches, the watch is active; after any other error, no watch was started.
func (h *Hub) Watch(r Request) error {
	if len(r.Pattern) > maxTextBytes {
		return service.Errorf(service.BadParam, "fuzzy watch pattern is limited to %d bytes", maxTextBytes)
	}
	known, err := h.reportedNames(r)
	if err != nil {
		return err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	t := h.topics[r.Pattern]
	if t == nil {
		if len(h.topics) >= h.limits.Patterns {
			return ErrPatterns
		}
		t = h.addTopic(r.Pattern)
	}
	w := t.watches[r.Client]
	if w == nil {
		w = &watch{hub: h, topic: t, send: r.Send, stopped: make(chan struct{}), known: maps.Clone(known)}
		t.watches[r.Client] = w
	}
	w.isHidden = r.Hidden
	w.viewer, w.reported, w.initial = r.Viewer, known, w.initial || r.Initial
	w.start()
	if w.exceedsLimit() {
		return ErrMatches
	}
	return nil
}

// Reauthorize sends clients the changes that they missed while they had no permission. Call it
// after permissions have changed. Removing a permission takes effect even without this call.
func (h *Hub) Reauthorize() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, t := range h.topics {
		for _, w := range t.watches {
			w.stale = true
			w.start()
		}
	}
}

// reportedNames returns the names in r.Known that match the pattern. Of the names that do not exist
// or that the client may not see, it retains at most Limits.Matches; the client reports the rest
// again later. It fails if the source's data for a visible name is still incomplete.
func (h *Hub) reportedNames(r Request) (nameSet, error) {
	p, known, missingCount := Parse(r.Pattern), nameSet{}, 0
	for _, n := range r.Known {
		if !p.Match(n) {
			continue
		}
		visible := r.Viewer.Sees(n.Resource(h.kind)) && (r.Hidden == nil || !r.Hidden(n.serviceKey()))
		if err := h.source.checkComplete(n); visible && err != nil {
			return nil, err
		}
		if !visible || !h.source.exists(n) {
			missingCount++
			if missingCount > h.limits.Matches || len(n.Group)+len(n.Name) > maxTextBytes {
				continue
			}
		}
		known[unique.Make(n)] = true
	}
	return known, nil
}

// addTopic starts tracking a pattern. The caller must hold h.mu.
func (h *Hub) addTopic(text string) *topic {
	t := &topic{Pattern: Parse(text), patternText: text, names: nameSet{}, watches: map[string]*watch{}}
	h.topics[text] = t
	h.publishTopics() // before listing the names, so that no change is missed in between
	for _, n := range h.source.list(t.Pattern) {
		t.names[unique.Make(n)] = true
	}
	return t
}

// publishTopics updates the snapshot that onChange reads. The caller must hold h.mu.
func (h *Hub) publishTopics() {
	if len(h.topics) == 0 {
		h.watched.Store(nil)
		return
	}
	h.watched.Store(new(slices.Collect(maps.Values(h.topics))))
}

// Cancel stops a client's watch on a pattern, if it has one.
func (h *Hub) Cancel(client, pattern string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if t := h.topics[pattern]; t != nil {
		h.removeWatch(t, client)
	}
}

// Disconnect stops all watches of a client.
func (h *Hub) Disconnect(client string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, t := range h.topics {
		h.removeWatch(t, client)
	}
}

// removeWatch stops a client's watch, and removes the topic if no watches remain. The caller must
// hold h.mu.
func (h *Hub) removeWatch(t *topic, client string) {
	if w := t.watches[client]; w != nil {
		close(w.stopped)
		delete(t.watches, client)
	}
	if len(t.watches) == 0 {
		delete(h.topics, t.patternText)
		h.publishTopics()
	}
}
