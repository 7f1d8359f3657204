package naming

import (
	"cmp"
	"context"
	"log/slog"
	"math"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
)

// overrideService manages overlays. An Overlay is an operator's override of the weight, enabled state or
// metadata of one instance. Overlays are durable, and apply to ephemeral and persistent instances alike.
type overrideService struct {
	*Registry
	writer        durableWriter
	locks         *serviceLocks
	leads         func() bool
	retryInterval time.Duration // Options.CleanMetaInterval
	log           *slog.Logger
}

// row converts o to its database row.
func (o *Overlay) row(k overlayKey) persistence.Overlay {
	return persistence.Overlay{
		IP: k.ip, Port: k.port, Cluster: k.cluster,
		Weight: o.Weight, Enabled: o.Enabled, Metadata: o.Metadata.jsonText(),
	}
}

// putOverlays lets change edit the overlay of each given instance and stores the results. It skips
// addresses that have neither an instance nor an overlay. The striped lock makes the
// read-modify-write atomic on this node.
func (s *overrideService) putOverlays(ctx context.Context, k Key, keys []overlayKey, change func(reported *Instance, o *Overlay)) error {
	if err := s.writer.readBarrier(ctx); err != nil {
		return err
	}
	lock := s.locks.of(k)
	lock.Lock()
	defer lock.Unlock()
	op := persistence.PutOverlays{ServiceKey: rowKey(k)}
	for _, key := range keys {
		reported, o := s.instanceAndOverlay(k, key)
		if reported != nil {
			change(reported, &o)
			op.Overlays = append(op.Overlays, o.row(key))
		}
	}
	if len(op.Overlays) == 0 {
		return nil
	}
	return s.writer.write(ctx, op)
}

// instanceAndOverlay returns the baseline instance with which an edit is compared, and a copy of the
// overlay. The baseline is the instance as its client registered it, except that:
//   - it is enabled if a rollout enables it;
//   - it is not drained, so that an edit during a drain is stored and outlasts the drain.
//
// An overlay outlives a restarting instance, and must stay editable because the new process inherits
// it. If only the overlay exists, the baseline is the removed instance, or an instance with default
// values if this node never had it. If the address has neither an instance nor an overlay, the baseline is nil.
func (s *overrideService) instanceAndOverlay(k Key, key overlayKey) (baseline *Instance, o Overlay) {
	e := s.entry(k)
	if e == nil {
		return nil, o
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	baseline = e.reportedAt(key)
	if set := e.overlay(key); set != nil {
		o = *set
		baseline = cmp.Or(baseline, o.lastReported, &Instance{Weight: 1, Enabled: true})
	}
	return e.canary.forceEnable(baseline.undrained(), &o), o // both methods accept a nil instance
}

// isEditable reports whether an address has an instance or an overlay.
func (s *overrideService) isEditable(k Key, at overlayKey) bool {
	reported, _ := s.instanceAndOverlay(k, at)
	return reported != nil
}

// Said is a field mask: it records which fields an instance update request contains.
type Said struct{ Weight, Enabled, Metadata bool }

// Update stores the given fields of r in the instance's overlay. An empty mask selects all fields.
func (s *overrideService) Update(ctx context.Context, r *Registration, fields Said) error {
	in, err := s.buildInstance(r)
	if err != nil {
		return err
	}
	if !s.View(r.Key).Exists { // another node may have just created it
		if err := s.writer.readBarrier(ctx); err != nil {
			return err
		}
	}
	if !s.View(r.Key).Exists && !s.isEditable(r.Key, overlayKeyOf(&in)) {
		k := r.Key
		return service.Errorf(service.BadInstance, "service not found, namespace: %s, service: Service{namespace='%s', group='%s', name='%s', ephemeral=%t, revision=0}",
			k.Namespace, k.Namespace, k.Group, k.Service, r.Ephemeral).Because("service_missing")
	}
	if fields == (Said{}) {
		fields = Said{Weight: true, Enabled: true, Metadata: true}
	}
	c := overlayChange{metadata: in.Metadata, hasMetadata: fields.Metadata}
	if fields.Weight {
		c.weight = &in.Weight
	}
	if fields.Enabled {
		c.enabled = &in.Enabled
	}
	return s.updateOverlay(ctx, r.Key, overlayKeyOf(&in), c)
}

// Patch is a partial update of an instance's overlay. Nil fields are left unchanged.
type Patch struct {
	Key      Key
	IP       string
	Port     uint16
	Cluster  string
	Weight   *float64
	Enabled  *bool
	Metadata *string // the metadata parameter, not yet parsed; replaces the overlay's metadata
}

func (s *overrideService) Patch(ctx context.Context, p *Patch) error {
	if p.Weight != nil && (math.IsNaN(*p.Weight) || math.IsInf(*p.Weight, 0)) { // JSON cannot represent these
		return service.Errorf(service.BadWeight, "weight must be a finite number").Because("not_number").At("weight")
	}
	c := overlayChange{weight: p.Weight, enabled: p.Enabled, hasMetadata: p.Metadata != nil}
	if c.hasMetadata {
		var err error
		if c.metadata, err = s.interner.parse(*p.Metadata); err != nil {
			return err
		}
	}
	return s.updateOverlay(ctx, p.Key, overlayKey{p.IP, p.Port, p.Cluster}, c)
}

// overlayChange is an edit of an overlay. Nil fields are left unchanged, and metadata applies only
// if hasMetadata is set.
type overlayChange struct {
	weight      *float64
	enabled     *bool
	metadata    *Metadata
	hasMetadata bool
	inRollout   bool // the service has a rollout, which may send traffic to an instance that its client disabled
}

// updateOverlay applies c to the overlay of an instance. It fails if neither exists.
func (s *overrideService) updateOverlay(ctx context.Context, k Key, at overlayKey, c overlayChange) error {
	if _, err := s.View(k).lookup(at); err != nil { // another node may have just registered it
		if err := s.writer.readBarrier(ctx); err != nil {
			return err
		}
		if _, err := s.View(k).lookup(at); err != nil && !s.isEditable(k, at) {
			return err
		}
	}
	v := s.View(k)
	if in := v.find(at); in != nil && in.Drained() && c.enabled != nil && *c.enabled {
		return service.Errorf(service.BadInstance, `cannot enable a drained instance; if its process keeps running, run "%s"`, s.UndrainCommand(k.Namespace, in)).
			Because("instance_drained").At("enabled")
	}
	c.inRollout = v.served != nil // served is nil unless the service has a rollout
	return s.putOverlays(ctx, k, []overlayKey{at}, c.apply)
}

// apply edits o. A value that equals the client's own is not stored, so submitting an unchanged
// form does not mask the client's later updates. During a rollout, a zero weight or a disabled
// state is always stored, so that the rollout sends the instance no traffic.
func (c *overlayChange) apply(reported *Instance, o *Overlay) {
	if c.weight != nil {
		o.Weight = nilIfEqual(c.weight, reported.Weight)
		if c.inRollout && *c.weight <= 0 {
			o.Weight = c.weight
		}
	}
	if c.enabled != nil {
		o.Enabled = nilIfEqual(c.enabled, reported.Enabled)
		if c.inRollout && !*c.enabled {
			o.Enabled = c.enabled
		}
	}
	if c.hasMetadata {
		o.Metadata = c.metadata.diffFrom(reported.Metadata)
	}
}

// nilIfEqual returns nil if *v equals reported, and v otherwise.
func nilIfEqual[T comparable](v *T, reported T) *T {
	if *v == reported {
		return nil
	}
	return v
}

// Batch is a metadata change for several instances of a service.
type Batch struct {
	Key       Key
	Remove    bool   // remove the keys in Metadata instead of setting them
	Metadata  string // the metadata parameter, not yet parsed
	Instances []At   // empty means all instances of the service
}

// At identifies an instance within a service by address and cluster name.
type At struct {
	IP      string
	Port    uint16
	Cluster string
}

func (s *overrideService) Batch(ctx context.Context, b *Batch) ([]*Instance, error) {
	meta, err := s.interner.parse(b.Metadata)
	if err != nil {
		return nil, err
	}
	if err := s.writer.readBarrier(ctx); err != nil {
		return nil, err
	}
	v := s.View(b.Key)
	found := v.Instances
	if len(b.Instances) > 0 {
		found = nil
		seen := map[*Instance]bool{}
		for _, at := range b.Instances {
			if in := v.find(overlayKey{at.IP, at.Port, at.Cluster}); in != nil && !seen[in] {
				seen[in] = true
				found = append(found, in)
			}
		}
	}
	if len(found) == 0 {
		return nil, nil
	}
	keys := make([]overlayKey, len(found))
	for i, in := range found {
		keys[i] = overlayKeyOf(in)
	}
	return found, s.putOverlays(ctx, b.Key, keys, func(reported *Instance, o *Overlay) {
		if b.Remove {
			// Remove the keys from the overlay. A key that the overlay did not set comes from the client,
			// and the overlay can only hide it with a null.
			nulls := reported.Metadata.nullsFor(meta, o.Metadata)
			remaining := o.Metadata.without(meta).with(nulls)
			o.Metadata = remaining.diffFrom(reported.Metadata)
		} else {
			o.Metadata = o.Metadata.with(meta).diffFrom(reported.Metadata)
		}
	})
}

// Steer edits the overlays of several instances in one write. See [Service.Steer].
func (s *overrideService) Steer(ctx context.Context, k Key, targets []At, change func(i int, o *Overlay) bool) error {
	if err := s.writer.readBarrier(ctx); err != nil {
		return err
	}
	lock := s.locks.of(k)
	lock.Lock()
	defer lock.Unlock()
	op := persistence.PutOverlays{ServiceKey: rowKey(k)}
	for i, a := range targets {
		key := overlayKey{a.IP, a.Port, a.Cluster}
		reported, o := s.instanceAndOverlay(k, key)
		onlyEmptyOverlay := o.expiredAt != 0 && o.isEmpty() // the instance is gone, and nothing is overridden
		if reported != nil && !onlyEmptyOverlay && change(i, &o) {
			op.Overlays = append(op.Overlays, o.row(key))
		}
	}
	if err := ctx.Err(); err != nil || len(op.Overlays) == 0 {
		return err
	}
	return s.writer.write(ctx, op)
}

// Reset removes the overlays of the given instances.
func (s *overrideService) Reset(ctx context.Context, k Key, at []At) error {
	lock := s.locks.of(k)
	lock.Lock()
	defer lock.Unlock()
	op := persistence.RemoveOverlays{ServiceKey: rowKey(k)}
	for _, x := range at {
		op.Overlays = append(op.Overlays, persistence.Overlay{IP: x.IP, Port: x.Port, Cluster: x.Cluster})
	}
	return s.writer.write(ctx, op)
}

// PutBack restores an earlier overlay, or removes the overlay if previous is nil.
func (s *overrideService) PutBack(ctx context.Context, k Key, at At, previous *Overlay) error {
	if previous == nil {
		return s.Reset(ctx, k, []At{at})
	}
	return s.putOverlays(ctx, k, []overlayKey{{at.IP, at.Port, at.Cluster}}, func(_ *Instance, o *Overlay) {
		o.Weight, o.Enabled, o.Metadata = previous.Weight, previous.Enabled, previous.Metadata
	})
}
