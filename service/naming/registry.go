package naming

import (
	"fmt"
	"hash/maphash"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/consistency/lease"
	"github.com/pharos-registry/pharos/service"
)

// Registry is the in-memory store of all clients and services known to this node. It is the primary
// store for ephemeral instances, and a read cache for durable data.
type Registry struct {
	seed         maphash.Seed
	clients      sharded[client]
	entries      sharded[entry]
	wheel        timerWheel
	observers    []func(clientID string, keys []Key)
	interner     *interner
	replicas     *replication // nil in standalone mode
	journal      journal
	feed         Feed
	index        index
	orphanCount  atomic.Int64
	ids          snowflakeGenerator
	drains       drainTable
	kept         keptTable
	synced       sync.Map      // the set of each *entry that may have instances with MetaSyncCurrent
	rankCounter  atomic.Uint64 // the last rank issued in standalone mode
	servingSince int64         // lease timestamp; used only by Run

	cleanMetaAfter int64 // retention, in ms, of the settings and overlays of removed services and instances
}

func newRegistry() *Registry {
	r := &Registry{
		seed: maphash.MakeSeed(), interner: newInterner(),
	}
	r.index.init(r)
	r.journal.since = time.Now()
	r.wheel.buckets = map[int64]*bucket{}
	r.wheel.lastSweptSecond = lease.Now()/1000 - 1
	return r
}

// Observe registers fn to be called after a client's instances change, or with an empty client ID
// after the service itself changes. fn receives only identifiers and must not block; it should read
// the state later. Call Observe before Run.
func (r *Registry) Observe(fn func(clientID string, keys []Key)) {
	r.observers = append(r.observers, fn)
}

func (r *Registry) notify(id string, keys ...Key) {
	for _, fn := range r.observers {
		fn(id, keys)
	}
}

// client returns the client with the given ID, or nil.
func (r *Registry) client(id []byte) *client {
	return r.clients.find(maphash.Bytes(r.seed, id), func(c *client) bool { return c.id == string(id) })
}

// lockClient locks and returns the client with the given ID, creating it if necessary.
func (r *Registry) lockClient(id []byte) *client {
	for {
		c := r.clients.ensure(maphash.Bytes(r.seed, id), func(c *client) bool { return c.id == string(id) }, func() *client {
			c := newClient(string(id))
			r.index.markStale(c)
			return c
		})
		c.mu.Lock()
		if !c.removed {
			return c
		}
		c.mu.Unlock()
	}
}

// entry returns the entry for k, or nil.
func (r *Registry) entry(k Key) *entry {
	return r.entries.find(maphash.Comparable(r.seed, k), func(e *entry) bool { return e.key == k })
}

// lockEntry locks and returns the entry for k, creating it if necessary.
func (r *Registry) lockEntry(k Key) *entry {
	for {
		e := r.entries.ensure(maphash.Comparable(r.seed, k), func(e *entry) bool { return e.key == k }, func() *entry {
			e := newEntry(k, &r.feed)
			e.markStale()
			return e
		})
		e.mu.Lock()
		if !e.removed {
			return e
		}
		e.mu.Unlock()
	}
}

// releaseEntry unlocks e. It removes e from the registry if the service does not exist and has no
// instances, subscriptions, overlays, settings or split.
func (r *Registry) releaseEntry(e *entry) {
	if !e.removed && !e.exists && len(e.regs)+len(e.subs)+len(e.overlays) == 0 && e.meta == nil && e.canary == nil {
		e.removed = true
		e.markStale()
		r.entries.remove(maphash.Comparable(r.seed, e.key), e)
	}
	e.mu.Unlock()
}

// releaseClient unlocks c. It removes c from the registry if c has no instances, subscriptions,
// open connection or scheduled check.
func (r *Registry) releaseClient(c *client) {
	if len(c.regs)+len(c.subs) == 0 && !c.open && (c.connected || !r.wheel.isScheduled(c)) {
		r.dropClient(c)
	}
	c.mu.Unlock()
}

// dropClient removes c from the registry. c.mu must be held.
func (r *Registry) dropClient(c *client) {
	if c.orphaned.Swap(false) {
		r.orphanCount.Add(-1)
	}
	c.removed = true
	r.index.markStale(c)
	r.clients.remove(maphash.String(r.seed, c.id), c)
}

// eachClient calls fn with every client. No lock is held during the call.
func (r *Registry) eachClient(fn func(*client)) { r.clients.each(fn) }

// eachEntry calls fn with every entry. No lock is held during the call.
func (r *Registry) eachEntry(fn func(*entry)) { r.entries.each(fn) }

// wrongKindError returns Nacos's error for mixing ephemeral and persistent instances. ephemeral is
// the kind of the service.
func wrongKindError(grouped string, ephemeral bool) error {
	serviceKind, instanceKind := "persistent", "ephemeral"
	if ephemeral {
		serviceKind, instanceKind = instanceKind, serviceKind
	}
	return service.Errorf(service.WrongKind, "errCode: 400, errMsg: Current service %s is %s service, can't register %s instance. ", grouped, serviceKind, instanceKind).
		Because("wrong_kind").At("ephemeral")
}

// publish adds or replaces c's instance of k and reports whether the visible list changed. mixed
// allows ephemeral and persistent instances in one service. c.mu must be held.
func (r *Registry) publish(c *client, k Key, in *Instance, now int64, mixed bool) (bool, error) {
	return r.publishAt(c, slotKey{k, 0}, in, now, mixed)
}

// publishAt adds or replaces c's instance at p and reports whether the visible list changed. mixed
// allows ephemeral and persistent instances in one service. c.mu must be held.
func (r *Registry) publishAt(c *client, p slotKey, in *Instance, now int64, mixed bool) (bool, error) {
	if reg := c.registrationAt(p); reg != nil {
		reg.lastBeat.Store(now)
		changed := !reg.reported.equal(in)
		if changed {
			e := reg.entry
			e.mu.Lock()
			r.replaceInstance(reg, in.cloneWithIP(c.internIP(in.IP)), now)
			e.lastChanged = now
			e.mu.Unlock()
		}
		r.replicateRevision(reg)
		changed = r.updateRank(reg) || changed
		if changed && c.ephemeral {
			r.reportChange()
		}
		return changed, nil
	}
	e := r.lockEntry(p.Key)
	defer e.mu.Unlock()
	if len(e.regs) > 0 && e.ephemeral != in.Ephemeral && !mixed {
		return false, wrongKindError(e.grouped, e.ephemeral)
	}
	reg := &registration{client: c, slot: p.slot, reported: c.internInstance(in)}
	reg.lastBeat.Store(now)
	r.addRegistration(reg, e, now)
	r.replicateChange(reg)
	reg.rank = r.nextRank(reg)
	return true, nil
}

// addRegistration adds reg to its client and to e. client.mu and e.mu must be held.
func (r *Registry) addRegistration(reg *registration, e *entry, now int64) {
	e.revive()
	if len(e.regs) == 0 { // the first instance decides the kind of an empty service
		e.ephemeral = reg.reported.Ephemeral
	}
	e.lastChanged = now
	reg.entry = e
	// These instances need no heartbeats, so the service is not unattended; see Service.Unattended.
	if reg.client.connected || !reg.client.ephemeral || isMirror(reg.reported) {
		e.attended.Store(true)
	}
	reg.client.add(reg)
	r.index.markStale(reg.client)
	e.insert(reg)
	r.trackSync(reg)
	e.reviveOverlay(reg.overlayKey(), now)
	r.refreshInstance(reg)
	r.wheel.schedule(reg)
	if reg.reported.Drained() {
		r.drains.scheduleExpiry(reg, true)
	}
}

// revive marks the service as existing and cancels the expiry of its settings. e.mu must be held.
func (e *entry) revive() {
	if !e.exists && e.meta != nil {
		m := *e.meta
		m.expiredAt = 0
		e.meta = &m
	}
	e.exists = true
}

// replaceInstance sets the reported instance of reg to inst. client.mu and entry.mu must be held.
func (r *Registry) replaceInstance(reg *registration, inst *Instance, now int64) {
	old := reg.reported
	if moved := old.IP != inst.IP || old.Port != inst.Port; moved { // only a connection can change the address
		reg.entry.removeRegistration(reg)
		defer reg.entry.insert(reg) // entry.regs is sorted by address, so insert reg after reg.reported has changed
	}
	// An instance is self-disabled if its client disabled it after it was enabled, and its metadata is
	// unchanged. The mark persists while the instance stays disabled with that metadata.
	inst.selfDisabled = !inst.enabledByClient() && (old.enabledByClient() || old.selfDisabled) && inst.Metadata.Equal(old.Metadata)
	if inst.Drained() {
		r.drains.scheduleExpiry(reg, !old.Drained())
	}
	reg.reported = inst
	r.trackSync(reg)
	if overlayKeyOf(old) != overlayKeyOf(inst) {
		r.expireOverlay(reg.entry, overlayKeyOf(old), old, now)
		reg.entry.reviveOverlay(reg.overlayKey(), now)
	}
	r.refreshInstance(reg)
	r.wheel.schedule(reg)
}

// removeRegistration removes reg from its client and its service. c.mu must be held, and entry.mu
// must not be.
func (r *Registry) removeRegistration(c *client, reg *registration, now int64) {
	e := reg.entry
	// A removal before the timeout shows that the service is not unattended; see Service.Unattended.
	if !e.attended.Load() && !reg.isOverdue(now) {
		e.attended.Store(true)
	}
	c.removeRegistration(reg)
	r.index.markStale(c)
	r.unindexRecord(reg)
	if reg.reported.Drained() {
		r.drains.cancelExpiry(reg)
	}
	e.mu.Lock()
	e.removeRegistration(reg)
	e.lastChanged = now
	r.expireOverlay(e, reg.overlayKey(), reg.reported, now)
	e.view.Store(nil)
	e.markChanged()
	e.mu.Unlock()
}

// Clients returns the IDs of all clients.
func (r *Registry) Clients() []string {
	var ids []string
	r.eachClient(func(c *client) { ids = append(ids, c.id) })
	return ids
}

// String returns the sizes of the registry, for logs.
func (r *Registry) String() string {
	return fmt.Sprintf("%d clients, %d services", r.clients.count(), r.entries.count())
}

// lockConnection locks and returns the client of an open connection, and records activity on it.
func (r *Registry) lockConnection(id string) (*client, error) {
	c := r.client([]byte(id))
	if c == nil {
		return nil, ErrDisconnected
	}
	c.mu.Lock()
	if !c.open {
		c.mu.Unlock()
		return nil, ErrDisconnected
	}
	c.lastActive.Store(lease.Now())
	return c, nil
}

// exists reports whether service k exists. It avoids building a View, whose cost grows with the
// service.
func (r *Registry) exists(k Key) bool {
	e := r.entry(k)
	if e == nil {
		return false
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.exists
}
