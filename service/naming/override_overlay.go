package naming

import "time"

// overlayKey identifies an instance within a service.
type overlayKey struct {
	ip      string
	port    uint16
	cluster string
}

func overlayKeyOf(in *Instance) overlayKey { return overlayKey{in.IP, in.Port, in.Cluster} }

func (reg *registration) overlayKey() overlayKey { return overlayKeyOf(reg.reported) }

// Overlay is an operator's override of an instance. It is stored separately from the registration,
// and unset fields keep the client's values. A null in Metadata hides the client's entry of that
// name. A stored Overlay is immutable.
type Overlay struct {
	Weight   *float64
	Enabled  *bool
	Metadata *Metadata

	expiredAt    int64 // when the instance was removed; 0 while it exists
	deregistered bool  // the instance was deregistered explicitly
	obsolete     bool  // a new instance has the address; the row awaits deletion

	lastReported *Instance // the removed instance; nil while it exists, or if this node never had it
}

// overlayGraceWindow is how long an overlay survives the deregistration of its instance, because
// some clients deregister and immediately register again. An instance that appears later counts as
// new and does not inherit the overlay.
const overlayGraceWindow = 2 * time.Second

// apply returns a copy of the instance with the overlay applied.
func (o *Overlay) apply(in *Instance) *Instance {
	out := *in
	if o.Weight != nil {
		out.Weight = *o.Weight
	}
	if o.Enabled != nil {
		out.Enabled = *o.Enabled && !in.Drained()
	}
	out.Metadata = in.Metadata.withOverlay(withoutOrigin(o.Metadata))
	return &out
}

// isEmpty reports whether o is nil or overrides nothing.
func (o *Overlay) isEmpty() bool {
	return o == nil || (o.Weight == nil && o.Enabled == nil && o.Metadata.Len() == 0)
}

// isDue reports whether o should be deleted. limit is the retention, in ms, after an instance has
// expired. owned is true if o is obsolete, or if the instance was deregistered on this node and the
// grace period has passed. This node deletes an owned overlay, and the leader deletes the others.
func (o *Overlay) isDue(now, limit int64) (due, owned bool) {
	owned = o.obsolete || (o.deregistered && now-o.expiredAt >= overlayGraceWindow.Milliseconds())
	return owned || (o.expiredAt != 0 && now-o.expiredAt >= limit), owned
}

// overlay returns the overlay of an instance, or nil. e.mu must be held.
func (e *entry) overlay(k overlayKey) *Overlay {
	if o := e.overlays[k]; o != nil && !o.obsolete {
		return o
	}
	return nil
}

// reportedAt returns the instance at k as its client registered it, or nil. e.mu must be held.
func (e *entry) reportedAt(k overlayKey) (reported *Instance) {
	for i, reg := range e.regs {
		if reg.overlayKey() == k {
			reported = reg.reported
			if !e.isSuperseded(i) {
				break
			}
		}
	}
	return reported
}

// reviveOverlay cancels the expiry of an overlay whose instance has returned. If the grace period
// after a deregistration has passed, it marks the overlay obsolete instead. e.mu must be held.
func (e *entry) reviveOverlay(k overlayKey, now int64) {
	o := e.overlays[k]
	if o == nil || o.expiredAt == 0 {
		return
	}
	updated := *o
	_, updated.obsolete = o.isDue(now, now) // the limit does not affect the second result
	if !updated.obsolete {
		updated.expiredAt, updated.deregistered, updated.lastReported = 0, false, nil
	}
	e.overlays[k] = &updated
}

// expireOverlay schedules the deletion of an overlay whose instance is gone. last is that instance,
// or nil if it is unknown. e.mu must be held.
func (r *Registry) expireOverlay(e *entry, k overlayKey, last *Instance, now int64) {
	o := e.overlays[k]
	if o == nil || o.expiredAt != 0 || e.reportedAt(k) != nil { // two connections may publish one address
		return
	}
	gone := *o
	gone.expiredAt, gone.lastReported = now, last
	e.overlays[k] = &gone
	r.wheel.scheduleCleanup(e.key, now+r.cleanMetaAfter)
}

// expireOverlays calls expireOverlay for each overlay of e. e.mu must be held.
func (r *Registry) expireOverlays(e *entry, now int64) {
	for k := range e.overlays {
		r.expireOverlay(e, k, nil, now)
	}
}

// recordDeregistration journals that user has deregistered an instance. It schedules the deletion
// of the instance's overlay, unless another client still publishes the instance. The caller may
// hold a client's lock.
func (r *Registry) recordDeregistration(k Key, in *Instance, user string) {
	r.recordEvent(Deregistered, k, in, user)
	e := r.entry(k)
	if e == nil {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	o := e.overlays[overlayKeyOf(in)]
	if o == nil || o.expiredAt == 0 {
		return
	}
	gone := *o
	gone.deregistered = true
	e.overlays[overlayKeyOf(in)] = &gone
	r.wheel.scheduleCleanup(k, o.expiredAt+overlayGraceWindow.Milliseconds())
}
