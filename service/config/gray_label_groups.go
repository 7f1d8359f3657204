package config

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/service"
)

// Metadata provides access to the metadata of a service instance.
type Metadata interface {
	Get(key string) (string, bool)
}

// Places is the label source for client addresses, for rollouts that target a label or a zone. Any
// field may be nil.
type Places struct {
	// Machines returns the CMDB labels of each address.
	Machines func() map[string]map[string]string
	// Instances calls its callback for every service instance in a namespace.
	Instances func(namespace string, each func(ip, cluster string, metadata Metadata))
	// Observe registers a function to be called after machines or instances change.
	Observe func(changed func())
}

const (
	// labelGracePeriod is how long an address retains its labels after its last instance is
	// deregistered, so that a reconnecting or restarting client does not briefly receive the main
	// version.
	labelGracePeriod = time.Minute
	// minRescanInterval is the minimum time between two scans of the instances.
	minRescanInterval = 100 * time.Millisecond
)

type labelGroupKey struct {
	tenant string
	label
}

// addressSet is an immutable set of IP addresses.
type addressSet map[netip.Addr]struct{}

// labelGroup is the set of addresses that have one label in one namespace.
type labelGroup struct {
	labelGroupKey

	addresses atomic.Pointer[addressSet]
	// registered holds the addresses that have the label from an instance. The value is when the
	// address's last instance disappeared, or zero if it still has an instance. Once the group is
	// part of an Item, only FollowPlaces accesses this map.
	registered map[netip.Addr]time.Time
}

func (g *labelGroup) has(ip netip.Addr) bool {
	_, ok := (*g.addresses.Load())[ip]
	return ok
}

// labelResolver maintains the label groups of the active rollouts.
type labelResolver struct {
	Places

	activeGroups    atomic.Pointer[map[labelGroupKey]*labelGroup] // nil while no rollout targets a label
	rescanRequested chan struct{}                                 // requests a rescan; capacity 1
}

// groupFor returns the label group for k, reusing the group of an active rollout if possible.
func (r *labelResolver) groupFor(k labelGroupKey) *labelGroup {
	if used := r.activeGroups.Load(); used != nil && (*used)[k] != nil {
		return (*used)[k]
	}
	p := &labelGroup{labelGroupKey: k}
	p.addresses.Store(new(r.resolve(p)))
	return p
}

// resolve returns the addresses that currently have p's label, including those in their grace
// period. It also updates p.registered.
func (r *labelResolver) resolve(p *labelGroup) addressSet {
	addresses := addressSet{}
	if r.Machines != nil {
		for ip, labels := range r.Machines() {
			if labels[p.key] == p.value {
				addresses[canonicalAddress(ip)] = struct{}{}
			}
		}
	}
	if r.Instances != nil {
		p.registered = r.scanInstances(p)
	}
	for ip := range p.registered {
		addresses[ip] = struct{}{}
	}
	delete(addresses, netip.Addr{}) // canonicalAddress returns the zero Addr for every host name
	return addresses
}

// scanInstances returns the new value of p.registered: the addresses whose instances have p's
// label, and those in their grace period. It scans only the config's namespace, so that other
// namespaces can neither influence the rollout nor be probed through it.
func (r *labelResolver) scanInstances(p *labelGroup) map[netip.Addr]time.Time {
	found := map[netip.Addr]time.Time{}
	missing := maps.Clone(p.registered) // after the scan, the known addresses that have no instance at all
	r.Instances(service.NamespaceID(p.tenant), func(ip, cluster string, metadata Metadata) {
		if value, _ := metadata.Get(p.key); value == p.value || (p.zone && cluster == p.value) {
			found[canonicalAddress(ip)] = time.Time{}
		}
		if len(missing) > 0 {
			delete(missing, canonicalAddress(ip))
		}
	})
	for ip, since := range missing {
		if since.IsZero() {
			found[ip] = time.Now() // the grace period starts
		} else if time.Since(since) < labelGracePeriod {
			found[ip] = since
		}
	}
	return found
}

func (g *labelGroup) hasAddressInGrace() bool {
	for _, since := range g.registered {
		if !since.IsZero() {
			return true
		}
	}
	return false
}

func (r *labelResolver) requestRescan() {
	select {
	case r.rescanRequested <- struct{}{}:
	default: // a rescan is already pending
	}
}

// handleChange requests a rescan after an instance or machine changed, if any rollout targets a
// label.
func (r *labelResolver) handleChange() {
	if r.activeGroups.Load() != nil {
		r.requestRescan()
	}
}

// FollowPlaces notifies listeners that enter or leave a rollout because the labels of their address
// change. It runs until ctx is canceled, and is idle while no rollout targets a label or a zone.
func (s *Service) FollowPlaces(ctx context.Context) error {
	const rescans, pauseFactor = 12, 20 // rescans per grace period; pause as a multiple of the scan time
	var again <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-s.cache.labels.rescanRequested:
		case <-again:
		}
		began := time.Now()
		again = nil
		if s.cache.refreshLabelGroups() {
			again = time.After(labelGracePeriod / rescans)
		}
		select {
		case <-ctx.Done():
		case <-time.After(max(minRescanInterval, pauseFactor*time.Since(began))):
		}
	}
}

// refreshLabelGroups resolves all label groups again and notifies the affected listeners. It
// reports whether any address is in its grace period.
func (c *Cache) refreshLabelGroups() (lingers bool) {
	all := c.syncActiveGroups()
	former := map[*labelGroup]*addressSet{}
	for p := range all {
		if now := c.labels.resolve(p); !maps.Equal(now, *p.addresses.Load()) {
			former[p] = p.addresses.Swap(&now)
		}
		lingers = lingers || p.hasAddressInGrace()
	}
	if len(former) > 0 {
		for _, k := range c.Grayed() {
			c.notifyRelabeled(k, former)
		}
	}
	return lingers
}

// syncActiveGroups returns the label groups of the active rollouts, and drops all other groups from
// the resolver.
func (c *Cache) syncActiveGroups() map[*labelGroup]bool {
	groups, used := map[*labelGroup]bool{}, map[labelGroupKey]*labelGroup{}
	for _, k := range c.Grayed() {
		if a := c.Get(k).selectors(); a != nil {
			for _, p := range a.groups {
				groups[p] = true
				used[p.labelGroupKey] = p
			}
		}
	}
	if len(used) == 0 {
		c.labels.activeGroups.Store(nil)
	} else {
		c.labels.activeGroups.Store(&used)
	}
	return groups
}

// notifyRelabeled notifies the listeners of k whose content changed with the label groups. former
// holds the previous addresses of the changed groups.
func (c *Cache) notifyRelabeled(k Key, former map[*labelGroup]*addressSet) {
	s, hash := c.shard(k)
	s.mu.Lock()
	var woken []Listener
	e := s.find(hash, k)
	if e != nil {
		if old := e.item.withAddresses(former); old != e.item {
			woken = c.listenersToNotify(e, old)
		}
	}
	s.mu.Unlock()
	for _, l := range woken {
		l.Changed(&e.key)
	}
}

// withAddresses returns a copy of the item in which each label group that is a key of replacements has the
// corresponding addresses. It returns the item itself if the item uses none of those groups.
func (it *Item) withAddresses(replacements map[*labelGroup]*addressSet) *Item {
	original := it.selectors()
	if original == nil || !slices.ContainsFunc(original.groups, func(p *labelGroup) bool { return replacements[p] != nil }) {
		return it
	}
	changed := *original
	changed.groups = slices.Clone(original.groups)
	for i, p := range original.groups {
		if replacements[p] != nil {
			changed.groups[i] = &labelGroup{labelGroupKey: p.labelGroupKey}
			changed.groups[i].addresses.Store(replacements[p])
		}
	}
	n := &Item{Formal: it.Formal, grays: slices.Clone(it.grays)}
	beta := slices.IndexFunc(n.grays, func(g grayEntry) bool { return g.selectors == original })
	n.grays[beta].selectors = &changed
	return n
}
