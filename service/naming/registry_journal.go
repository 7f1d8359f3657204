package naming

import (
	"hash/maphash"
	"slices"
	"strings"
	"sync"
	"time"
)

// The kinds of instance events, for Happening.Kind.
const (
	Registered   = "registered"
	Deregistered = "deregistered" // removed by its client or an operator
	Disconnected = "disconnected" // removed because its connection closed
	Expired      = "expired"      // removed because its heartbeats stopped
	Unhealthy    = "unhealthy"
	Healthy      = "healthy"
	Altered      = "altered"  // registered again with different values
	Operated     = "operated" // overridden by an operator
)

// Happening is an instance event that originated on this node. Each node journals only its own
// events.
type Happening struct {
	At      int64 // Unix ms
	Kind    string
	Key     Key
	IP      string
	Port    uint16
	Cluster string
	By      string    // the requesting user, or "" if there is no authenticated user
	Set     *Operator // the fields that the operator changed; set only if Kind is Operated
}

// Operator lists the instance fields that an operator changed. A nil field was not changed.
type Operator struct {
	Weight   *float64
	Enabled  *bool
	Metadata bool
}

// maxRingEvents is the capacity of each of the 64 journal rings, about 5 MB in total. A noisy
// service displaces only the events of services that share its ring.
const maxRingEvents = 512

// journal holds recent instance events in memory. It records changes, not heartbeats.
type journal struct {
	since          time.Time // when recording started
	rings          [numShards]journalRing
	observers      []func(Key)
	operatorEvents func(Key) []Happening        // returns the operator events of a service; may be nil
	visibleSince   func(namespace string) int64 // returns the Unix ms before which events are hidden; may be nil
}

type journalRing struct {
	sync.Mutex // guards the following fields

	events          []Happening
	next            int   // the index to overwrite once events is full
	lastOverwritten int64 // time of the last overwritten event, in Unix ms, or 0
}

func (r *Registry) journalOf(k Key) *journalRing {
	return &r.journal.rings[maphash.Comparable(r.seed, k)%numShards]
}

// OnHappening registers fn to be called after each instance event, except those from KeptBy. fn
// must not block. Call OnHappening before Run.
func (r *Registry) OnHappening(fn func(Key)) { r.journal.observers = append(r.journal.observers, fn) }

// recordEvent journals an event for an instance of service k.
func (r *Registry) recordEvent(kind string, k Key, in *Instance, user string) {
	r.appendEvent(&Happening{Kind: kind, Key: k, IP: in.IP, Port: in.Port, Cluster: in.Cluster, By: user})
}

// appendEvent timestamps and stores h. The caller may hold any lock, because the ring's lock is a
// leaf lock.
func (r *Registry) appendEvent(h *Happening) {
	h.At, h.By = time.Now().UnixMilli(), strings.Clone(h.By)
	ring := r.journalOf(h.Key)
	ring.Lock()
	if len(ring.events) < maxRingEvents {
		ring.events = append(ring.events, *h)
	} else {
		ring.lastOverwritten = ring.events[ring.next].At
		ring.events[ring.next] = *h
		ring.next = (ring.next + 1) % maxRingEvents
	}
	ring.Unlock()
	for _, fn := range r.journal.observers {
		fn(h.Key)
	}
}

// recordPublish journals a registration or an update. old is the previous instance, or nil for a
// new one.
func (r *Registry) recordPublish(k Key, old, in *Instance, user string) {
	switch {
	case old == nil:
		r.recordEvent(Registered, k, in, user)
	case old.Healthy != in.Healthy && in.Healthy:
		r.recordEvent(Healthy, k, in, user)
	case old.Healthy != in.Healthy:
		r.recordEvent(Unhealthy, k, in, user)
	default:
		r.recordEvent(Altered, k, in, user)
	}
}

// publishedInstances returns the instances that c publishes for k, in slot order. c.mu must be
// held.
func (c *client) publishedInstances(k Key) (all []*Instance) {
	for i := 0; ; i++ {
		reg := c.registrationAt(slotKey{k, i})
		if reg == nil {
			return all
		}
		all = append(all, reg.reported)
	}
}

// recordBatchChanges journals the differences between two batches of a connection. Moving to
// another slot is not a change.
func (r *Registry) recordBatchChanges(k Key, before, after []*Instance, user string) {
	if e := r.entry(k); e != nil {
		k = e.key
	} else {
		k = k.clone()
	}
	gone := make(map[overlayKey]*Instance, len(before))
	for _, in := range before {
		gone[overlayKeyOf(in)] = in
	}
	for _, in := range after {
		at := overlayKeyOf(in)
		if old := gone[at]; old == nil || !old.equal(in) {
			r.recordPublish(k, old, in, user)
		}
		delete(gone, at)
	}
	for _, in := range before {
		if gone[overlayKeyOf(in)] != nil {
			r.recordDeregistration(k, in, user)
		}
	}
}

// KeptBy sets fn as the source of the operator events that Happenings returns. The change history
// stores those events for longer than the journal would. Call KeptBy before Run.
func (r *Registry) KeptBy(fn func(Key) []Happening) { r.journal.operatorEvents = fn }

// Happenings returns this node's instance events for k, oldest first, and the time since which the
// list is complete.
func (r *Registry) Happenings(k Key) (all []Happening, since time.Time) {
	var operated []Happening
	if r.journal.operatorEvents != nil {
		operated = r.journal.operatorEvents(k)
	}
	ring := r.journalOf(k)
	ring.Lock()
	defer ring.Unlock()
	since = r.journal.since
	if lost := time.UnixMilli(ring.lastOverwritten); ring.lastOverwritten != 0 && lost.After(since) {
		since = lost
	}
	for i := range ring.events {
		if h := &ring.events[(ring.next+i)%len(ring.events)]; h.Key == k {
			all = append(all, *h)
		}
	}
	all = append(all, operated...)
	if r.journal.visibleSince != nil {
		start := r.journal.visibleSince(k.Namespace)
		all = slices.DeleteFunc(all, func(h Happening) bool { return h.At < start })
	}
	// Concurrent events may have been stored out of order.
	slices.SortStableFunc(all, func(x, y Happening) int { return int(x.At - y.At) })
	return all, since
}

// EachHappening calls fn for this node's instance events of all services, except those from KeptBy, in
// no particular order. fn must not call the registry or retain the event.
func (r *Registry) EachHappening(fn func(*Happening)) {
	for i := range r.journal.rings {
		ring := &r.journal.rings[i]
		ring.Lock()
		for j := range ring.events {
			fn(&ring.events[j])
		}
		ring.Unlock()
	}
}
