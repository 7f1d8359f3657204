package naming

import (
	"cmp"
	"context"
	"encoding/binary"
	"maps"
	"math"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/service"
)

// The background indexer waits indexDelayFactor times as long as its last pass took, within these
// bounds. During a burst, many changes to a large service then cost a single pass.
const (
	indexDelayFactor = 20
	minIndexDelay    = 200 * time.Millisecond
	maxIndexDelay    = 2 * time.Second
)

// index maintains the registry's totals and sort orders, so that list pages and timers need no full
// scan. A write only marks its entry and client stale. The index catches up before each read, so
// callers see their own writes, and also in the background, so the backlog stays small.
//
// Lock order: index.mu, client.mu, entry.mu. Writes never acquire index.mu.
type index struct {
	r            *Registry
	staleEntries *workQueue[*entry]
	staleClients *workQueue[*client]
	observers    []func(Key)

	mu         sync.Mutex // guards the following fields
	namespaces map[string]*namespaceIndex
	sums       Sums // totals over all namespaces

	subscribed, persistent, empty map[*entry]struct{} // entries with subscribers, with persistent instances, and without instances

	clientIndex
}

// namespaceIndex is the part of the index that covers one namespace.
type namespaceIndex struct {
	sums   Sums
	groups map[string]int      // number of services per group
	faulty map[*entry]struct{} // services with an instance that is unhealthy, disabled or has no weight

	byName, byGroupedName sortedSet[*entry]     // existing services
	byLowestAddress       sortedSet[addressKey] // services with instances, by lowest address

	clients, addresses int // listed clients in this namespace, and distinct IPs of the HTTP clients among them
}

func (x *index) init(r *Registry) {
	x.r = r
	r.feed.r = r
	x.staleEntries, x.staleClients = newWorkQueue[*entry](), newWorkQueue[*client]()
	x.staleClients.wake = x.staleEntries.wake // either queue wakes run
	x.namespaces = map[string]*namespaceIndex{}
	x.subscribed, x.persistent, x.empty = map[*entry]struct{}{}, map[*entry]struct{}{}, map[*entry]struct{}{}
	x.clientIndex = newClientIndex()
}

// ObserveNames registers fn to be called soon after a service is created or removed. It may also be
// called for a service that does not exist. fn must not block or use the registry. Call
// ObserveNames before Run.
func (r *Registry) ObserveNames(fn func(Key)) {
	r.index.mu.Lock()
	defer r.index.mu.Unlock()
	r.index.observers = append(r.index.observers, fn)
}

// markStale queues e for reindexing. e.mu must be held unless e is new.
func (e *entry) markStale() {
	if changed := &e.feed.digestsChanged; !changed.Load() { // avoid contention between writers
		changed.Store(true)
	}
	if !e.stale {
		e.stale = true
		e.feed.r.index.staleEntries.add(e)
	}
}

// run updates the index in the background until ctx is canceled.
func (x *index) run(ctx context.Context) {
	if x.r.replicas != nil { // The initial load changes each service many times.
		x.r.replicas.Syncer.WaitReady(ctx)
	}
	var took time.Duration
	for {
		select {
		case <-ctx.Done():
			return
		case <-x.staleEntries.wake:
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(min(max(indexDelayFactor*took, minIndexDelay), maxIndexDelay)):
			began := time.Now()
			x.lock().unlock() // lock brings the index up to date
			took = time.Since(began)
		}
	}
}

// lock locks the index, brings it up to date and returns it.
func (x *index) lock() *index {
	x.mu.Lock()
	if x.r.replicas != nil {
		x.updateRing(x.r.replicas.Members.View())
	}
	// A removed entry is queued before its replacement of the same name, so no sorted set ever
	// holds both.
	for _, e := range x.staleEntries.takeAll() {
		x.indexEntry(e)
	}
	for _, c := range x.staleClients.takeAll() {
		x.indexClient(c)
	}
	return x
}

func (x *index) unlock() { x.mu.Unlock() }

// updateRing marks the clients stale that this node has gained or lost, if the set of live nodes
// has changed. It queues them in the order of the client list, so that consecutive updates of that
// list read the same memory.
func (x *index) updateRing(ring *cluster.View) {
	if x.ring != nil && slices.Equal(x.ring.Alive(), ring.Alive()) {
		return
	}
	x.ring = ring
	type movedClient struct {
		id string
		c  *client
	}
	var moved []movedClient
	x.r.eachClient(func(c *client) {
		c.mu.Lock()
		defer c.mu.Unlock()
		if !c.stale && x.owns(c) != c.isIndexedAsOwned() {
			moved = append(moved, movedClient{c.id, c})
		}
	})
	slices.SortFunc(moved, func(a, b movedClient) int { return strings.Compare(a.id, b.id) })
	for _, m := range moved {
		m.c.mu.Lock()
		x.markStale(m.c)
		m.c.mu.Unlock()
	}
}

// ensureNamespace returns the index of a namespace, creating it if necessary.
func (x *index) ensureNamespace(namespace string) *namespaceIndex {
	sp := x.namespaces[namespace]
	if sp == nil {
		sp = &namespaceIndex{groups: map[string]int{}, faulty: map[*entry]struct{}{}}
		sp.byName, sp.byGroupedName = newSortedSet(compareNames), newSortedSet(compareGrouped)
		sp.byLowestAddress = newSortedSet(addressKey.compare)
		x.namespaces[namespace] = sp
	}
	return sp
}

// dropIfEmpty removes the index of a namespace that has no services or clients.
func (x *index) dropIfEmpty(namespace string, sp *namespaceIndex) {
	if sp.sums == (Sums{}) && sp.clients == 0 {
		delete(x.namespaces, namespace)
	}
}

func compareNames(a, b *entry) int {
	if c := strings.Compare(a.key.Service, b.key.Service); c != 0 {
		return c
	}
	return cmp.Or(strings.Compare(a.key.Group, b.key.Group), strings.Compare(a.key.Namespace, b.key.Namespace))
}

func compareGrouped(a, b *entry) int {
	if c := strings.Compare(a.grouped, b.grouped); c != 0 {
		return c
	}
	return strings.Compare(a.key.Group, b.key.Group)
}

func compareLowest(a, b *entry) int {
	if c := compareAddresses(a.brief.lowestAddress, b.brief.lowestAddress); c != 0 {
		return c
	}
	return compareNames(a, b)
}

// addressKey is a service's sort key by lowest address. It caches the numeric IPv4 address so that
// most comparisons follow no pointer.
type addressKey struct {
	ipv4 uint64 // MaxUint64 if the address is not IPv4
	e    *entry
}

func addressKeyOf(b *Brief) addressKey {
	ip, _ := netip.ParseAddr(b.lowestAddress.IP) // a host name yields the zero Addr
	if !ip.Is4() {
		return addressKey{math.MaxUint64, b.e}
	}
	return addressKey{uint64(binary.BigEndian.Uint32(ip.AsSlice())), b.e}
}

func (a addressKey) compare(b addressKey) int {
	if a.ipv4 != b.ipv4 {
		return cmp.Compare(a.ipv4, b.ipv4)
	}
	return compareLowest(a.e, b.e)
}

// compareAddresses orders instances numerically by IP, and then by port.
func compareAddresses(a, b *Instance) int {
	return cmp.Or(service.CompareAddresses(a.IP, b.IP), cmp.Compare(a.Port, b.Port))
}

// indexEntry recomputes the Brief of e and updates the totals and sets.
func (x *index) indexEntry(e *entry) {
	e.mu.Lock()
	e.stale = false
	current, gone := e.buildBrief(), e.removed
	e.mu.Unlock()
	previous := cmp.Or(e.brief, &Brief{})
	sp := x.ensureNamespace(e.key.Namespace)
	x.sums.addTimes(previous, -1)
	x.sums.addTimes(current, 1)
	sp.sums.addTimes(previous, -1)
	sp.sums.addTimes(current, 1)
	sp.replace(e, previous, current)
	setMembership(x.subscribed, e, current.subscriberCount > 0)
	setMembership(x.persistent, e, !current.Ephemeral && current.registeredCount > 0)
	setMembership(x.empty, e, current.registeredCount == 0 && !gone)
	x.dropIfEmpty(e.key.Namespace, sp)
	if !previous.Exists || !current.Exists {
		for _, fn := range x.observers {
			fn(e.key)
		}
	}
}

// replace sets the Brief of e and updates its position in the sorted sets.
func (n *namespaceIndex) replace(e *entry, previous, current *Brief) {
	oldLowest, newLowest := previous.lowestAddress, current.lowestAddress
	sameLowest := oldLowest == newLowest || (oldLowest != nil && newLowest != nil && compareAddresses(oldLowest, newLowest) == 0)
	// The set compares entries by e.brief, so remove e before its Brief changes, and add it afterward.
	if !sameLowest && oldLowest != nil {
		n.byLowestAddress.remove(addressKeyOf(previous))
	}
	e.brief = current
	if !sameLowest && newLowest != nil {
		n.byLowestAddress.add(addressKeyOf(current))
	}
	n.byName.set(e, previous.Exists, current.Exists)
	n.byGroupedName.set(e, previous.Exists, current.Exists)
	setMembership(n.faulty, e, current.faultyCount > 0)
	n.groups[e.key.Group] += oneIf(current.Exists) - oneIf(previous.Exists)
	if n.groups[e.key.Group] == 0 {
		delete(n.groups, e.key.Group)
	}
}

// setMembership adds item to set if isMember is true, and removes it otherwise.
func setMembership[T comparable](set map[T]struct{}, item T, isMember bool) {
	if isMember {
		set[item] = struct{}{}
	} else {
		delete(set, item)
	}
}

// oneIf returns 1 if cond is true, and 0 otherwise.
func oneIf(cond bool) int {
	if cond {
		return 1
	}
	return 0
}

// snapshotSet updates the index and returns a copy of the items in one of its sets.
func snapshotSet[T comparable](x *index, set map[T]struct{}) []T {
	defer x.lock().unlock()
	return slices.AppendSeq(make([]T, 0, len(set)), maps.Keys(set))
}

// eachEntryIn calls fn with every entry in one of the index's sets. No lock is held during the
// call.
func (r *Registry) eachEntryIn(set map[*entry]struct{}, fn func(*entry)) {
	for _, e := range snapshotSet(&r.index, set) {
		fn(e)
	}
}
