package naming

import (
	"cmp"
	"slices"
)

// Several clients can publish the same instance, for example when a provider reconnects or switches
// protocols while its old client still counts as alive. Only the latest registration is listed.

// nextRank returns the rank for a new write to reg; later writes rank higher. In a cluster the rank
// is the record's revision, so that all nodes agree. client.mu must be held.
func (r *Registry) nextRank(reg *registration) uint64 {
	if r.replicas == nil {
		return r.rankCounter.Add(1)
	}
	return reg.rev
}

// updateRank ranks reg after a write by its client, and reports whether reg's visibility changed.
// client.mu must be held, and entry.mu must not be.
func (r *Registry) updateRank(reg *registration) (changed bool) {
	e := reg.entry
	e.mu.Lock()
	defer e.mu.Unlock()
	i, found := slices.BinarySearchFunc(e.regs, reg, compareRegistrations)
	if !found || !e.anyAtSameAddress(i, reg.isDuplicate) {
		reg.rank = r.nextRank(reg)
		return false
	}
	wasSuperseded := e.isSuperseded(i)
	reg.rank = r.nextRank(reg)
	e.view.Store(nil)
	e.markChanged()
	return e.isSuperseded(i) != wasSuperseded
}

// isDuplicate reports whether o, which has reg's address, is the same ephemeral instance from
// another client. Mirrors never count as duplicates, because their replicator must see them to
// remove them. entry.mu must be held.
func (reg *registration) isDuplicate(o *registration) bool {
	return o.client != reg.client && o.reported.Cluster == reg.reported.Cluster &&
		o.reported.Ephemeral && reg.reported.Ephemeral && !isMirror(o.reported) && !isMirror(reg.reported)
}

// hasMissedBeats reports whether reg is an unhealthy instance of an HTTP client. entry.mu must be
// held.
func (reg *registration) hasMissedBeats() bool { return !reg.client.connected && !reg.reported.Healthy }

// isSuperseded reports whether another client's registration hides e.regs[i]. An orphan's registration is
// hidden by any registration at its address whose client is not an orphan, and never hides such a
// registration. Otherwise only duplicates hide each other: a registration that has missed heartbeats loses,
// and then the higher rank and the higher client ID win. e.mu must be held.
func (e *entry) isSuperseded(i int) bool {
	reg := e.regs[i]
	return e.anyAtSameAddress(i, func(o *registration) bool {
		switch {
		case reg.client.orphaned.Load() && !o.client.orphaned.Load():
			return true
		case !reg.isDuplicate(o), o.client.orphaned.Load() && !reg.client.orphaned.Load():
			return false
		case o.hasMissedBeats() != reg.hasMissedBeats():
			return reg.hasMissedBeats()
		default:
			return cmp.Or(cmp.Compare(o.rank, reg.rank), cmp.Compare(o.client.id, reg.client.id)) > 0
		}
	})
}
