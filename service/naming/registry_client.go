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
	"github.com/pharos-registry/pharos/service/internal/hashset"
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

	orphaned   atomic.Bool  // the connection is gone, but its instances await a reconnect
	lastActive atomic.Int64 // time of the last activity

	mu         sync.Mutex // guards the following fields
	homeNode   string     // the node that holds the connection; "" means this node
	regs       []*registration
	inlineReg  [1]*registration // backing array of regs for a single registration
	regIndex   *slotIndex       // index of regs; nil if there are few
	subs       []*subscription
	registrant registrant
	removed    bool // no longer in the registry; look the ID up again
	stale      bool // queued for reindexing
	open       bool // the connection is open on this node

	sentBeat     bool  // this node has received a heartbeat, directly or from a peer
	slowSDK      bool  // every grace period is longer by slowSDKAllowance
	graceSeconds uint8 // the grace period of an orphan, which starts at lastActive

	mixedRegs bool // regs may belong to more than one namespace

	checkDue uint32 // second of the next check, or 0; guarded by timerWheel.mu

	reconnectingUntil atomic.Uint32 // last second in which a close counts as a second reconnect, or 0

	indexed summaryHandle // the index's summary of this client; guarded by index.mu
}

// slotKey identifies an instance within a client by service and slot. The slot is 0 except in a
// batch, which only a connection can publish.
type slotKey struct {
	Key

	slot int
}

// registration links a client to one instance that it publishes for a service.
type registration struct {
	client *client
	entry  *entry
	slot   int

	lastBeat       atomic.Int64 // time of the last heartbeat
	lastConfirmed  atomic.Int64 // when a peer last confirmed the record, or 0
	forwardPending atomic.Bool  // a heartbeat is queued for forwarding to the owner
	checkDue       uint32       // second of the next check, or 0; guarded by timerWheel.mu

	listing distro.Listing[*registration] // position in the Distro index; unused in standalone mode
	rev     uint64                        // record revision; guarded by client.mu

	beatSum   uint64                   // Sum of the last heartbeat; guarded by client.mu
	reported  *Instance                // the client's values plus detected health; writes need client.mu and entry.mu
	rank      uint64                   // write order; among duplicates, the highest normally wins; guarded by entry.mu
	effective atomic.Pointer[Instance] // reported with the overlay applied; writes need entry.mu

	index  int32  // position in client.regs if regIndex is set, -1 after removal; guarded by client.mu
	serial uint32 // insertion order in slotIndex
}

// isRemoved reports whether reg was removed from its client. client.mu must be held.
func (reg *registration) isRemoved() bool { return reg.index < 0 }

// newClient creates a client from its ID, which is ip:port#ephemeral or a connection ID.
func newClient(id string) *client {
	c := &client{id: id, ip: id}
	c.regs = c.inlineReg[:0]
	addr, kind, ok := strings.Cut(id, "#")
	if !ok {
		c.ephemeral, c.connected = true, true
		return c
	}
	c.ephemeral = kind == "true"
	if ip, port, ok := strings.CutLast(addr, ":"); ok {
		c.ip = ip
		n, _ := strconv.ParseUint(port, 10, 16)
		c.port = uint16(n)
	}
	return c
}

// internIP returns a copy of ip that is safe to retain. It reuses c.ip if the two are equal.
func (c *client) internIP(ip string) string {
	if ip == c.ip {
		return c.ip
	}
	return strings.Clone(ip)
}

// internInstance returns a copy of the instance that is safe to retain. A provider that registers
// the same instance under many service names shares one copy. c.mu must be held.
func (c *client) internInstance(in *Instance) *Instance {
	if n := len(c.regs); n > 0 && *c.regs[n-1].reported == *in {
		return c.regs[n-1].reported
	}
	return in.cloneWithIP(c.internIP(in.IP))
}

// minIndexedRegs is the number of registrations at which a client gets a slotIndex. A provider that
// registers each interface has thousands; most clients have one.
const minIndexedRegs = 16

// slotIndex is a hash index of a client's registrations. It makes lookup and removal O(1), but
// removal reorders client.regs; see oldestFirst.
type slotIndex struct {
	hashset.Set[registration]

	seed      maphash.Seed
	added     uint32
	unordered bool // client.regs is no longer in insertion order
}

// insert indexes reg, which is at position i in client.regs.
func (s *slotIndex) insert(reg *registration, i int) {
	s.added++
	reg.index, reg.serial = int32(i), s.added //nolint:gosec // memory runs out before i overflows
	s.Add(maphash.Comparable(s.seed, reg.slotKey()), reg)
}

// oldestFirst sorts c.regs into insertion order and returns it. c.mu must be held.
func (c *client) oldestFirst() []*registration {
	if c.regIndex != nil && c.regIndex.unordered {
		c.regIndex.unordered = false
		slices.SortFunc(c.regs, func(a, b *registration) int { return cmp.Compare(a.serial, b.serial) })
		for i, reg := range c.regs {
			reg.index = int32(i)
		}
	}
	return c.regs
}

// registration returns the client's registration for k in slot 0, or nil. c.mu must be held.
func (c *client) registration(k Key) *registration { return c.registrationAt(slotKey{k, 0}) }

// registrationAt returns the client's registration at p, or nil. c.mu must be held.
func (c *client) registrationAt(p slotKey) *registration {
	if c.regIndex != nil {
		return c.regIndex.Find(maphash.Comparable(c.regIndex.seed, p), func(reg *registration) bool { return reg.slotKey() == p })
	}
	for _, reg := range c.regs {
		if reg.slot == p.slot && reg.entry.key == p.Key {
			return reg
		}
	}
	return nil
}

func (reg *registration) slotKey() slotKey { return slotKey{reg.entry.key, reg.slot} }

// add appends reg to the client's registrations. c.mu must be held.
func (c *client) add(reg *registration) {
	c.mixedRegs = len(c.regs) > 0 && (c.mixedRegs || c.regs[0].entry.key.Namespace != reg.entry.key.Namespace)
	c.regs = compactRegs(append(c.regs, reg), &c.inlineReg)
	switch {
	case c.regIndex != nil:
		c.regIndex.insert(reg, len(c.regs)-1)
	case len(c.regs) == minIndexedRegs:
		c.regIndex = &slotIndex{seed: maphash.MakeSeed()}
		for i, reg := range c.regs {
			c.regIndex.insert(reg, i)
		}
	}
}

// removeRegistration removes reg, which must belong to c. c.mu must be held.
func (c *client) removeRegistration(reg *registration) {
	i := len(c.regs) - 1 // the position to delete
	if c.regIndex == nil {
		i = slices.Index(c.regs, reg)
	} else { // move the last element to reg's position, to avoid shifting
		c.regIndex.Remove(maphash.Comparable(c.regIndex.seed, reg.slotKey()), reg)
		last := c.regs[i]
		c.regs[reg.index] = last
		last.index = reg.index
		c.regIndex.unordered = true
	}
	c.regs = compactRegs(slices.Delete(c.regs, i, i+1), &c.inlineReg)
	reg.index = -1 // marks reg as removed
	if len(c.regs) == 0 {
		c.regIndex = nil
	}
}

// compactRegs releases excess capacity of regs. A single registration, the common case, is stored
// in the array inline, which saves a heap object.
func compactRegs(regs []*registration, inline *[1]*registration) []*registration {
	if len(regs) <= 1 {
		n := copy(inline[:], regs)
		clear(inline[n:]) // if regs is empty, drop the old pointer
		return inline[:len(regs)]
	}
	inline[0] = nil
	if len(regs) < cap(regs)/4 {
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

	view      atomic.Pointer[View] // nil if the View must be rebuilt
	viewUsage usageMark
	attended  atomic.Bool // see Service.Unattended

	brief *Brief // guarded by index.mu; nil until the entry is indexed

	mu          sync.Mutex // guards the following fields
	removed     bool       // no longer in the registry; look the key up again
	exists      bool
	queued      bool // queued in the feed
	stale       bool // queued for reindexing
	ephemeral   bool
	lastChanged int64            // time of the last registration change
	regs        []*registration  // sorted by compareRegistrations
	inlineReg   [1]*registration // backing array of regs for a single registration
	subs        []*subscription
	overlays    map[overlayKey]*Overlay
	meta        *Meta    // stored service settings, or nil
	canary      *Rollout // traffic split of a rollout, or nil
	lastView    *View    // the most recent View, whose JSON the next View reuses
}

func newEntry(k Key, feed *Feed) *entry {
	grouped := k.Grouped() // the key's group and service share this string
	k = Key{unique.Make(k.Namespace).Value(), grouped[:len(k.Group)], grouped[len(grouped)-len(k.Service):]}
	e := &entry{key: k, grouped: grouped, feed: feed}
	e.regs = e.inlineReg[:0]
	return e
}

// compareRegistrations defines the order of every instance list: by IP, port, client and slot.
func compareRegistrations(a, b *registration) int {
	if c := strings.Compare(a.reported.IP, b.reported.IP); c != 0 {
		return c
	}
	if a.reported.Port != b.reported.Port {
		return int(a.reported.Port) - int(b.reported.Port)
	}
	if c := strings.Compare(a.client.id, b.client.id); c != 0 {
		return c
	}
	return a.slot - b.slot
}

// insert adds reg in sorted position. e.mu must be held.
func (e *entry) insert(reg *registration) {
	i, _ := slices.BinarySearchFunc(e.regs, reg, compareRegistrations)
	e.regs = compactRegs(slices.Insert(e.regs, i, reg), &e.inlineReg)
}

// removeRegistration removes reg from e.regs. e.mu must be held.
func (e *entry) removeRegistration(reg *registration) {
	if i, ok := slices.BinarySearchFunc(e.regs, reg, compareRegistrations); ok {
		e.regs = compactRegs(slices.Delete(e.regs, i, i+1), &e.inlineReg)
	}
}

// refreshInstance recomputes the effective instance of reg and invalidates the View. entry.mu
// must be held.
func (r *Registry) refreshInstance(reg *registration) {
	e := reg.entry
	reg.effective.Store(e.canary.apply(r.kept.apply(e.key.Namespace, reg.reported), e.overlay(reg.overlayKey())))
	e.view.Store(nil)
	e.markChanged()
}
