package naming

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/consistency/lease"
	"github.com/pharos-registry/pharos/service"
)

// A drain disables the ephemeral instances of a process that is about to stop. Unlike an overlay,
// the drain is part of the registration: it is replicated in the Distro record and ends with that
// record, so the next process at the same address does not inherit it.
//
// While a drain is in progress, each node holds a lease that also drains new registrations at the
// address, because the process may reconnect. Afterward, only heartbeats and updates over the same
// connection preserve the drain. Any other registration is taken to come from a new process.
const (
	// drainLeaseTTL ends a lease if the node that runs the drain fails.
	drainLeaseTTL = 3 * time.Second
	// DrainTTL is how long an instance stays drained if its process does not stop.
	DrainTTL = 10 * time.Minute
)

// drainState records whether an instance is drained, and how to undo the drain.
type drainState uint8

const (
	notDrained      drainState = iota
	drainedEnabled             // its client registered it as enabled
	drainedDisabled            // its client registered it as disabled
	drainedKept                // by a kept drain; only an effective instance has this state
)

// Drained reports whether the instance is disabled by [Registry.Drain] or by a kept drain.
func (i *Instance) Drained() bool { return i.drain != notDrained }

// Drainable reports whether [Registry.Drain] applies to the instance. A persistent instance
// outlives its process, and a mirror follows its original.
func (i *Instance) Drainable() bool { return i.Ephemeral && !isMirror(i) }

// enabledByClient returns the value of Enabled that the client registered.
func (i *Instance) enabledByClient() bool { return i.Enabled || i.drain == drainedEnabled }

// setDrained drains i or undoes its drain. i must not be published yet.
func (i *Instance) setDrained(drained bool) {
	switch enabled := i.enabledByClient(); {
	case !drained:
		i.Enabled, i.drain = enabled, notDrained
	case enabled:
		i.Enabled, i.drain = false, drainedEnabled
	default:
		i.drain = drainedDisabled
	}
}

// undrained returns the reported instance i as its client registered it. i may be nil.
func (i *Instance) undrained() *Instance {
	if i == nil || !i.Drained() {
		return i
	}
	in := *i
	in.setDrained(false)
	return &in
}

// UndrainedView previews the View of a service after the drain of the selected instances has ended.
// A drain is temporary, so an operator's change must be compared with this View. selects is called
// with each effective instance, and with the service locked.
func (r *Registry) UndrainedView(k Key, selects func(*Instance) bool) *View {
	e := r.entry(k)
	if e == nil {
		return &View{Key: k, Grouped: k.Grouped()}
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.buildView(e.canary, e.overlay, func(reg *registration) *Instance {
		if in := reg.effective.Load(); !selects(in) {
			return in
		}
		return e.canary.apply(reg.reported.undrained(), e.overlay(reg.overlayKey()))
	})
}

// FindUndrained returns an instance with its overlay applied and without its drain, or nil if the
// instance does not exist.
func (r *Registry) FindUndrained(k Key, at At) *Instance {
	key := overlayKey{at.IP, at.Port, at.Cluster}
	if in := r.View(k).find(key); in == nil || !in.Drained() {
		return in
	}
	return r.UndrainedView(k, (*Instance).Drained).find(key)
}

// Host selects the instances at one IP address or host name.
type Host struct {
	IP   string
	Port uint16 // 0 selects all ports
}

// Has reports whether h selects the instance.
func (h Host) Has(in *Instance) bool {
	return (h.Port == 0 || h.Port == in.Port) &&
		service.SameIP(h.IP, in.IP)
}

type drainLease struct {
	key  Key
	host Host // with a canonical IP
}

func newDrainLease(k Key, ip string, port uint16) drainLease {
	return drainLease{k, Host{service.CanonicalIP(ip), port}}
}

// drainTable holds the expiry times of leases and of drained registrations.
type drainTable struct {
	hasLeases atomic.Bool // spares registrations the lock while no drain is in progress

	mu      sync.Mutex // guards the following fields; a leaf lock
	leases  map[drainLease]time.Time
	drained map[*registration]time.Time
}

// setLease makes a lease expire after ttl.
func (t *drainTable) setLease(k Key, h Host, ttl time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.leases == nil {
		t.leases = map[drainLease]time.Time{}
	}
	t.leases[newDrainLease(k, strings.Clone(h.IP), h.Port)] = time.Now().Add(ttl)
	t.hasLeases.Store(true)
}

// isLeased reports whether a drain in progress covers a new instance of k.
func (t *drainTable) isLeased(k Key, in *Instance) bool {
	if !t.hasLeases.Load() || !in.Drainable() {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	return now.Before(t.leases[newDrainLease(k, in.IP, 0)]) || now.Before(t.leases[newDrainLease(k, in.IP, in.Port)])
}

// scheduleExpiry makes the drain of reg expire after DrainTTL. Unless renew is set, it preserves an
// earlier expiry time.
func (t *drainTable) scheduleExpiry(reg *registration, renew bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.drained == nil {
		t.drained = map[*registration]time.Time{}
	}
	if _, scheduled := t.drained[reg]; renew || !scheduled {
		t.drained[reg] = time.Now().Add(DrainTTL)
	}
}

// cancelExpiry forgets a registration that was removed.
func (t *drainTable) cancelExpiry(reg *registration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.drained, reg)
}

// takeExpired drops the expired leases, and removes and returns the registrations whose drain has
// expired.
func (t *drainTable) takeExpired(now time.Time) (expired []*registration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.leases, func(_ drainLease, end time.Time) bool { return !now.Before(end) })
	t.hasLeases.Store(len(t.leases) > 0)
	for reg, end := range t.drained {
		if !now.Before(end) {
			expired = append(expired, reg)
			delete(t.drained, reg)
		}
	}
	return expired
}

// ServicesAt returns the services that satisfy inScope and have an instance at h. drainable lists
// those with a drainable instance, and others those with an instance that is not. It scans all
// instances in the scope.
func (r *Registry) ServicesAt(h Host, inScope func(Key) bool) (drainable, others []Key) {
	r.eachEntry(func(e *entry) {
		if !inScope(e.key) {
			return
		}
		e.mu.Lock()
		defer e.mu.Unlock()
		var hasDrainable, hasOther bool
		for _, reg := range e.regs {
			if in := reg.reported; h.Has(in) {
				hasDrainable, hasOther = hasDrainable || in.Drainable(), hasOther || !in.Drainable()
			}
		}
		if hasDrainable {
			drainable = append(drainable, e.key)
		}
		if hasOther {
			others = append(others, e.key)
		}
	})
	return drainable, others
}

// Drain drains the instances of k at h that this node owns, and takes or renews the lease for new
// registrations. The caller must call it on every node, at intervals well under three seconds,
// and finally call EndDrain.
func (r *Registry) Drain(k Key, h Host, user string) {
	r.drains.setLease(k, h, drainLeaseTTL)
	for _, reg := range r.drainableAt(k, h) {
		r.setDrained(reg, h, true, user)
		r.drains.scheduleExpiry(reg, true)
	}
}

// EndDrain releases the lease that Drain took. The drained instances stay drained.
func (r *Registry) EndDrain(k Key, h Host) { r.drains.setLease(k, h, 0) }

// Undrain restores the drained instances of k at h that this node owns.
func (r *Registry) Undrain(k Key, h Host, user string) {
	for _, reg := range r.drainableAt(k, h) {
		r.setDrained(reg, h, false, user)
	}
}

func (r *Registry) drainableAt(k Key, h Host) (all []*registration) {
	e := r.entry(k)
	if e == nil {
		return nil
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, reg := range e.regs {
		if h.Has(reg.reported) && reg.reported.Drainable() {
			all = append(all, reg)
		}
	}
	return all
}

// setDrained drains reg or undoes its drain, if this node owns reg and reg is still at h. No lock
// may be held.
func (r *Registry) setDrained(reg *registration, h Host, drained bool, user string) {
	c, e := reg.client, reg.entry
	if !r.ownsClient(c) {
		return
	}
	c.mu.Lock()
	in := *reg.reported
	if reg.isRemoved() || !h.Has(&in) || in.Drained() == drained {
		c.mu.Unlock()
		return
	}
	in.setDrained(drained)
	e.mu.Lock()
	r.replaceInstance(reg, &in, lease.Now())
	e.mu.Unlock()
	r.replicateChange(reg)
	r.updateRank(reg)
	r.appendEvent(&Happening{Kind: Operated, Key: e.key, IP: in.IP, Port: in.Port, Cluster: in.Cluster, By: user, Set: &Operator{Enabled: new(in.Enabled)}})
	c.mu.Unlock()
	r.notify(c.id, e.key)
}

// expireDrains restores the instances that have been drained for DrainTTL.
func (r *Registry) expireDrains(now time.Time) {
	for _, reg := range r.drains.takeExpired(now) {
		h := Host{IP: reg.effective.Load().IP}
		r.setDrained(reg, h, false, "")
		reg.client.mu.Lock()
		if !reg.isRemoved() && reg.reported.Drained() { // a replica; this node may become its owner
			r.drains.scheduleExpiry(reg, false)
		}
		reg.client.mu.Unlock()
	}
}

// preserveDrains drains the instances in a connection's new batch that were drained in its previous
// batch, or that a lease covers.
func (r *Registry) preserveDrains(k Key, previous []*Instance, batch []Instance) {
	var drained []Host
	for _, in := range previous {
		if in.Drained() {
			drained = append(drained, Host{in.IP, in.Port})
		}
	}
	for i := range batch {
		if in := &batch[i]; slices.Contains(drained, Host{in.IP, in.Port}) || r.drains.isLeased(k, in) {
			in.setDrained(true)
		}
	}
}
