package naming

import (
	"cmp"
	"slices"
)

// Several clients can publish the same instance, for example when a provider reconnects or switches
// protocols while its old client still counts as alive. Only the latest registration is listed.

// nextRank returns the rank for a new write to g; later writes rank higher. In a cluster the rank
// is the record's revision, so that all nodes agree. client.mu must be held.
func (r *Registry) nextRank(g *registration) uint64 {
	if r.replicas == nil {
		return r.rankCounter.Add(1)
	}
	return g.rev
}

// updateRank ranks g after a write by its client, and reports whether g's visibility changed.
// client.mu must be held, and entry.mu must not be.
func (r *Registry) updateRank(g *registration) (changed bool) {
	e := g.entry
	e.mu.Lock()
	defer e.mu.Unlock()
	i, found := slices.BinarySearchFunc(e.regs, g, compareRegistrations)
	if !found || !e.anyAtSameAddress(i, g.isDuplicate) {
		g.rank = r.nextRank(g)
		return false
	}
	previous := e.isSuperseded(i)
	g.rank = r.nextRank(g)
	e.view.Store(nil)
	e.markChanged()
	return e.isSuperseded(i) != previous
}

// isDuplicate reports whether o, which has g's address, is the same instance from another client.
// Mirrors never count as duplicates, because their replicator must see them to remove them.
// entry.mu must be held.
func (g *registration) isDuplicate(o *registration) bool {
	return o.client != g.client && o.reported.Cluster == g.reported.Cluster &&
		o.reported.Ephemeral && g.reported.Ephemeral && !isMirror(o.reported) && !isMirror(g.reported)
}

// hasMissedBeats reports whether g is an unhealthy instance of an HTTP client. entry.mu must be
// held.
func (g *registration) hasMissedBeats() bool { return !g.client.connected && !g.reported.Healthy }

// isSuperseded reports whether another client's registration hides e.regs[i]. e.mu must be held.
func (e *entry) isSuperseded(i int) bool {
	g := e.regs[i]
	if g.client.orphaned.Load() && e.hasSuccessor(i) {
		return true
	}
	return e.anyAtSameAddress(i, func(o *registration) bool {
		switch {
		case !g.isDuplicate(o), o.client.orphaned.Load() && !g.client.orphaned.Load():
			return false
		case o.hasMissedBeats() != g.hasMissedBeats():
			return g.hasMissedBeats()
		default:
			return cmp.Or(cmp.Compare(o.rank, g.rank), cmp.Compare(o.client.id, g.client.id)) > 0
		}
	})
}
