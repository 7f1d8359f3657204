package naming

import (
	"context"
	"strings"

	"github.com/pharos-registry/pharos/consistency/lease"
	"github.com/pharos-registry/pharos/persistence"
)

// applyOverlays applies committed overlay rows to memory.
func (s *overrideService) applyOverlays(k Key, rows []persistence.Overlay) {
	e := s.lockEntry(k)
	for _, row := range rows {
		meta, err := s.interner.parse(row.Metadata)
		if err != nil {
			s.log.Error("failed to parse metadata of instance override", "ip", row.IP, "port", row.Port, "error", err)
		}
		key := overlayKey{strings.Clone(row.IP), row.Port, strings.Clone(row.Cluster)}
		o := &Overlay{Weight: row.Weight, Enabled: row.Enabled, Metadata: meta}
		if old := e.overlay(key); old != nil && old.expiredAt != 0 {
			// The instance is gone. Restart the overlay's expiry, because a restore writes the override just
			// before its instance.
			o.expiredAt = lease.Now()
			o.deregistered = old.deregistered
			o.lastReported = old.lastReported
			s.wheel.scheduleCleanup(k, o.expiredAt+overlayGraceWindow.Milliseconds())
		}
		if e.overlays == nil {
			e.overlays = map[overlayKey]*Overlay{}
		}
		e.overlays[key] = o
		s.expireOverlay(e, key, nil, lease.Now()) // no effect if the instance exists
	}
	changed := s.refreshInstances(e, rows)
	s.releaseEntry(e)
	for _, id := range changed {
		s.notify(id, k)
	}
}

func (s *overrideService) applyRemoveOverlays(k Key, rows []persistence.Overlay) {
	e := s.entry(k)
	if e == nil {
		return
	}
	e.mu.Lock()
	for _, row := range rows {
		delete(e.overlays, overlayKey{row.IP, row.Port, row.Cluster})
	}
	changed := s.refreshInstances(e, rows)
	s.releaseEntry(e)
	for _, id := range changed {
		s.notify(id, k)
	}
}

// refreshInstances recomputes the effective instances for rows, and returns the IDs of the clients
// whose instances changed. e.mu must be held.
func (s *overrideService) refreshInstances(e *entry, rows []persistence.Overlay) (changed []string) {
	touched := make(map[overlayKey]bool, len(rows))
	for _, row := range rows {
		touched[overlayKey{row.IP, row.Port, row.Cluster}] = true
	}
	for _, reg := range e.regs {
		if !touched[reg.overlayKey()] {
			continue
		}
		before := reg.effective.Load()
		s.refreshInstance(reg)
		if !before.equal(reg.effective.Load()) {
			changed = append(changed, reg.client.id)
		}
		s.wheel.schedule(reg)
	}
	return changed
}

// pruneOverlays removes the overlays that have no row.
func (s *overrideService) pruneOverlays(rows *persistence.Naming) {
	kept := make(map[Key]map[overlayKey]bool, len(rows.Overlays))
	for i := range rows.Overlays {
		o := &rows.Overlays[i]
		k := keyOf(o.ServiceKey)
		if kept[k] == nil {
			kept[k] = map[overlayKey]bool{}
		}
		kept[k][overlayKey{o.IP, o.Port, o.Cluster}] = true
	}
	gone := map[Key][]persistence.Overlay{}
	s.eachEntry(func(e *entry) {
		e.mu.Lock()
		defer e.mu.Unlock()
		for key, o := range e.overlays {
			if !kept[e.key][key] {
				gone[e.key] = append(gone[e.key], o.row(key))
			}
		}
	})
	for k, all := range gone {
		s.applyRemoveOverlays(k, all)
	}
}

func (s *overrideService) cleanOverlays(ctx context.Context, k Key, now int64) error {
	lock := s.locks.of(k)
	lock.Lock()
	defer lock.Unlock()
	op := persistence.RemoveOverlays{ServiceKey: rowKey(k), Overlays: s.dueOverlays(k, now)}
	if len(op.Overlays) == 0 {
		return nil
	}
	return s.writer.write(ctx, op)
}

// dueOverlays returns the overlays that this node must delete, and schedules the next check for the
// rest.
func (s *overrideService) dueOverlays(k Key, now int64) (rows []persistence.Overlay) {
	e := s.entry(k)
	if e == nil {
		return nil
	}
	next := int64(0) // time of the next check, or 0 if none is needed
	leads := s.leads()
	e.mu.Lock()
	for key, o := range e.overlays {
		switch due, owned := o.isDue(now, s.cleanMetaAfter); {
		case due && (owned || leads):
			rows = append(rows, o.row(key))
		case due: // only the leader deletes it; check again, because this node may become the leader
			next = now + s.retryInterval.Milliseconds()
		case o.expiredAt != 0 && next == 0: // not expired yet; check again when it is
			next = o.expiredAt + s.cleanMetaAfter
		}
	}
	e.mu.Unlock()
	if next != 0 {
		s.wheel.scheduleCleanup(k, next)
	}
	return rows
}
