package naming

import (
	"cmp"
	"hash/maphash"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"unique"

	"github.com/pharos-registry/pharos/consistency/distro"
)

// client is a publisher or subscriber. It is either an HTTP client, whose ID is ip:port#ephemeral,
// or a connection, whose ID contains no '#'. Its instances are replicated to the other nodes; its
// subscriptions are local to this node.
//
// Lock order: client.mu, entry.mu, timerWheel.mu.
//
// A server can hold millions of clients, registrations and entries, so their fields are ordered to
// avoid padding.
type client struct {
	id        string
	ip        string // a substring of id for an HTTP client
	port      uint16
	ephemeral bool
	connected bool // bound to a connection; heartbeat expiry does not apply

	former atomic.Bool  // the connection is gone, but its instances await a reconnect
	used   atomic.Int64 // time of the last activity, in Unix ms

	mu    sync.Mutex // guards the following fields
	home  string     // the node that holds the connection; "" means this node
	regs  []*registration
	one   [1]*registration // see compactRegs
	byKey *places          // index of regs; nil if there are few
	subs  []*subscription
	gone  bool // no longer in the registry; look the ID up again
	stale bool // queued for reindexing
	open  bool // the connection is open on this node

	due uint32 // Unix second of the next check, or 0; guarded by timerWheel.mu

	counted counted // the index's summary of this client; guarded by index.mu
}

// slotKey identifies an instance within a client by service and slot. The slot is 0 except in a
// batch, which only a connection can publish.
type place struct {
	Key

	slot int
}

// registration links a client to one instance that it publishes for a service.
type registration struct {
	client *client
	entry  *entry
	slot   int

	beat   atomic.Int64 // time of the last heartbeat, in Unix ms
	seen   atomic.Int64 // when a peer last confirmed the record, in Unix ms, or 0
	unsent atomic.Bool  // a heartbeat is queued for forwarding to the owner
	due    uint32       // Unix second of the next check, or 0; guarded by timerWheel.mu

	listed distro.Listing[*registration] // position in the Distro index; unused in standalone mode
	rev    uint64                        // record revision; guarded by client.mu

	said uint64                   // Sum of the last heartbeat; guarded by client.mu
	sent *Instance                // the client's values plus detected health; writes need client.mu and entry.mu
	rank uint64                   // see nextRank; guarded by entry.mu
	now  atomic.Pointer[Instance] // reported with the overlay applied; writes need entry.mu

	index  int32  // position in client.regs if byKey is set, -1 after removal; guarded by client.mu
	serial uint32 // insertion order in slotIndex
}

// isRemoved reports whether g was removed from its client. client.mu must be held.
func (g *registration) dead() bool { return g.index < 0 }

// newClient creates a client from its ID, which is ip:port#ephemeral or a connection ID.
func newClient(id string) *client {
	c := &client{id: id, ip: id}
	c.regs = c.one[:0]
	addr, kind, ok := strings.Cut(id, "#")
	if !ok {
		c.ephemeral, c.connected = true, true
		return c
	}
	c.ephemeral = kind == "true"
	if i := strings.LastIndexByte(addr, ':'); i >= 0 {
		c.ip = addr[:i]
		n, _ := strconv.ParseUint(addr[i+1:], 10, 16)
		c.port = uint16(n)
	}
	return c
}

// internIP returns a copy of ip that is safe to retain. It reuses c.ip if the two are equal.
func (c *client) own(ip string) string {
	if ip == c.ip {
		return c.ip
	}
	return strings.Clone(ip)
}

// internInstance returns a copy of in that is safe to retain. A provider that registers the same
// instance under many service names shares one copy. c.mu must be held.
func (c *client) keep(in *Instance) *Instance {
	if n := len(c.regs); n > 0 && *c.regs[n-1].sent == *in {
		return c.regs[n-1].sent
	}
	return in.keep(c.own(in.IP))
}

// minIndexedRegs is the number of registrations at which a client gets a slotIndex. A provider that
// registers each interface has thousands; most clients have one.
const many = 16

// slotIndex is a hash index of a client's registrations. It makes lookup and removal O(1), but
// removal reorders client.regs; see oldestFirst.
type places struct {
	table[registration]

	seed  maphash.Seed
	added uint32
	mixed bool // client.regs is no longer in insertion order
}

// insert indexes g, which is at position i in client.regs.
func (x *places) enter(g *registration, i int) {
	x.added++
	g.index, g.serial = int32(i), x.added //nolint:gosec // memory runs out before i overflows
	x.add(maphash.Comparable(x.seed, g.place()), g)
}

// oldestFirst sorts c.regs into insertion order and returns it. c.mu must be held.
func (c *client) oldestFirst() []*registration {
	if c.byKey != nil && c.byKey.mixed {
		c.byKey.mixed = false
		slices.SortFunc(c.regs, func(a, b *registration) int { return cmp.Compare(a.serial, b.serial) })
		for i, g := range c.regs {
			g.index = int32(i)
		}
	}
	return c.regs
}

// registration returns the client's registration for k in slot 0, or nil. c.mu must be held.
func (c *client) registration(k Key) *registration { return c.at(place{k, 0}) }

// registrationAt returns the client's registration at p, or nil. c.mu must be held.
func (c *client) at(p place) *registration {
	if c.byKey != nil {
		return c.byKey.find(maphash.Comparable(c.byKey.seed, p), func(g *registration) bool { return g.place() == p })
	}
	for _, g := range c.regs {
		if g.slot == p.slot && g.entry.key == p.Key {
			return g
		}
	}
	return nil
}

func (g *registration) place() place { return place{g.entry.key, g.slot} }

// add appends g to the client's registrations. c.mu must be held.
func (c *client) add(g *registration) {
	c.regs = fitted(append(c.regs, g), &c.one)
	switch {
	case c.byKey != nil:
		c.byKey.enter(g, len(c.regs)-1)
	case len(c.regs) == many:
		c.byKey = &places{seed: maphash.MakeSeed()}
		for i, g := range c.regs {
			c.byKey.enter(g, i)
		}
	}
}

// removeRegistration removes g, which must belong to c. c.mu must be held.
func (c *client) forget(g *registration) {
	i := len(c.regs) - 1
	if c.byKey == nil {
		i = slices.Index(c.regs, g)
	} else { // swap with the last element to avoid shifting
		c.byKey.remove(maphash.Comparable(c.byKey.seed, g.place()), g)
		last := c.regs[i]
		c.regs[g.index], last.index = last, g.index
		c.byKey.mixed = true
	}
	c.regs, g.index = fitted(slices.Delete(c.regs, i, i+1), &c.one), -1
	if len(c.regs) == 0 {
		c.byKey = nil
	}
}

// compactRegs releases excess capacity of regs. A single registration, the common case, is stored
// in the inline array one, which saves a heap object.
func fitted(regs []*registration, one *[1]*registration) []*registration {
	if len(regs) <= 1 {
		clear(one[copy(one[:], regs):])
		return one[:len(regs)]
	}
	if one[0] = nil; len(regs) < cap(regs)/4 {
		return slices.Clone(regs)
	}
	return regs
}

// entry holds the registry's state for one service name. Subscriptions, overlays or settings can
// keep an entry alive while the service does not exist; see the exists field.
type entry struct {
	key     Key
	grouped string
	feed    *Feed

	view atomic.Pointer[View] // nil if the View must be rebuilt
	used mark

	brief *Brief // guarded by index.mu; nil until the entry is indexed

	mu        sync.Mutex // guards the following fields
	gone      bool       // no longer in the registry; look the key up again
	exists    bool
	queued    bool // queued in the feed
	stale     bool // queued for reindexing
	ephemeral bool
	changed   int64            // time of the last registration change, in Unix ms
	regs      []*registration  // sorted by compareRegistrations
	one       [1]*registration // see compactRegs
	subs      []*subscription
	overlays  map[overlayKey]*Overlay
	meta      *Meta  // stored service settings, or nil
	split     *Split // traffic split of a rollout, or nil
	last      *View  // the most recent View, whose JSON the next View reuses
}

func newEntry(k Key, feed *Feed) *entry {
	grouped := k.Grouped() // the key's group and service share this string
	k = Key{unique.Make(k.Namespace).Value(), grouped[:len(k.Group)], grouped[len(grouped)-len(k.Service):]}
	e := &entry{key: k, grouped: grouped, feed: feed}
	e.regs = e.one[:0]
	return e
}

// compareRegistrations defines the order of every instance list: by IP, port, client and slot.
func order(a, b *registration) int {
	if c := strings.Compare(a.sent.IP, b.sent.IP); c != 0 {
		return c
	}
	if a.sent.Port != b.sent.Port {
		return int(a.sent.Port) - int(b.sent.Port)
	}
	if c := strings.Compare(a.client.id, b.client.id); c != 0 {
		return c
	}
	return a.slot - b.slot
}

// insert adds g in sorted position. e.mu must be held.
func (e *entry) insert(g *registration) {
	i, _ := slices.BinarySearchFunc(e.regs, g, order)
	e.regs = fitted(slices.Insert(e.regs, i, g), &e.one)
}

// removeRegistration removes g from e.regs. e.mu must be held.
func (e *entry) drop(g *registration) {
	if i, ok := slices.BinarySearchFunc(e.regs, g, order); ok {
		e.regs = fitted(slices.Delete(e.regs, i, i+1), &e.one)
	}
}

// refreshInstance recomputes the effective instance of g and invalidates the View. e.mu must be
// held.
func (e *entry) show(g *registration) {
	g.now.Store(e.shown(g, e.split))
	e.view.Store(nil)
	e.touch()
}
