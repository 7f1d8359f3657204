package naming

import "time"

// overlayKey identifies the instance of an overlay.
type overlayKey struct {
	ip      string
	port    uint16
	cluster string
}

func overlayKeyOf(in *Instance) overlayKey { return overlayKey{in.IP, in.Port, in.Cluster} }

func (g *registration) overlayKey() overlayKey { return overlayKeyOf(g.sent) }

// Overlay is what an operator has set for an instance. It is stored apart from what the
// client sends: a field that is not set follows the client. A null in Metadata hides what
// the client sends under that name. An Overlay is never changed once set.
type Overlay struct {
	Weight   *float64
	Enabled  *bool
	Metadata *Metadata

	expired int64 // unix ms since when the instance is gone; 0 if it exists, or never did
	left    bool  // the instance was deregistered, which ends the overlay
	over    bool  // another instance has its address; the row is still to be removed
}

// again is for how long an overlay outlives the deregistration of its instance: some
// clients deregister and register again at once. An instance that appears at the address
// later is another one, enabled and with a weight of its own.
const again = 2 * time.Second

// shown returns in as it is shown.
func (o *Overlay) shown(in *Instance) *Instance {
	out := *in
	if o.Weight != nil {
		out.Weight = *o.Weight
	}
	if o.Enabled != nil {
		out.Enabled = *o.Enabled
	}
	out.Metadata = in.Metadata.under(withoutOrigin(o.Metadata))
	return &out
}

// none reports whether nothing is set.
func (o *Overlay) none() bool {
	return o == nil || o.Weight == nil && o.Enabled == nil && o.Metadata.Len() == 0
}

// due reports whether o is to be removed, if the overlay of an instance that fell silent
// is kept for limit ms. mine is true for an instance that was deregistered here, whose
// overlay this node removes; the leader removes the others.
func (o *Overlay) due(now, limit int64) (yes, mine bool) {
	mine = o.over || o.left && now-o.expired >= again.Milliseconds()
	return mine || o.expired != 0 && now-o.expired >= limit, mine
}

// overlay returns the overlay of an instance, nil if there is none. e.mu is held.
func (e *entry) overlay(k overlayKey) *Overlay {
	if o := e.overlays[k]; o != nil && !o.over {
		return o
	}
	return nil
}

// sentAt returns what the client of an instance sends, nil if there is no instance. e.mu
// is held.
func (e *entry) sentAt(k overlayKey) (sent *Instance) {
	for i, g := range e.regs {
		if g.overlayKey() == k {
			if sent = g.sent; !e.outdated(i) {
				break
			}
		}
	}
	return sent
}

// reviveOverlay keeps the overlay of an instance that had been gone and is back. e.mu is
// held.
func (e *entry) reviveOverlay(k overlayKey, now int64) {
	o := e.overlays[k]
	if o == nil || o.expired == 0 {
		return
	}
	back := *o
	if _, back.over = o.due(now, now); !back.over {
		back.expired, back.left = 0, false
	}
	e.overlays[k] = &back
}

// expireOverlay starts the time after which the overlay of an instance that is gone is
// removed. e.mu is held.
func (r *Registry) expireOverlay(e *entry, k overlayKey, now int64) {
	o := e.overlays[k]
	if o == nil || o.expired != 0 || e.sentAt(k) != nil { // two connections may publish one address
		return
	}
	gone := *o
	gone.expired = now
	e.overlays[k] = &gone
	r.wheel.cleanAt(e.key, now+r.cleanMetaAfter)
}

// expireOverlays calls expireOverlay for all overlays of a service. e.mu is held.
func (r *Registry) expireOverlays(e *entry, now int64) {
	for k := range e.overlays {
		r.expireOverlay(e, k, now)
	}
}

// left records that an instance was deregistered, and by whom. That ends its overlay. A
// client's lock may be held.
func (r *Registry) left(k Key, in *Instance, by string) {
	r.happened(Deregistered, k, in, by)
	e := r.entry(k)
	if e == nil {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	o := e.overlays[overlayKeyOf(in)]
	if o == nil || o.expired == 0 {
		return
	}
	gone := *o
	gone.left = true
	e.overlays[overlayKeyOf(in)] = &gone
	r.wheel.cleanAt(k, o.expired+again.Milliseconds())
}
