package naming

import (
	"cmp"
	"slices"
)

// Several clients can publish the same instance, for example when a provider reconnects or switches
// protocols while its old client still counts as alive. Only the latest registration is listed.

// nextRank returns the rank for a new write to g; later writes rank higher. In a cluster the rank
// is the record's revision, so that all nodes agree. client.mu must be held.
func (r *Registry) rankOf(g *registration) uint64 {
	if r.replicas == nil {
		return r.acts.Add(1)
	}
	return g.rev
}

// updateRank ranks g after a write by its client, and reports whether g's visibility changed.
// client.mu must be held, and entry.mu must not be.
func (r *Registry) rerank(g *registration) (changed bool) {
	e := g.entry
	e.mu.Lock()
	defer e.mu.Unlock()
	i, found := slices.BinarySearchFunc(e.regs, g, order)
	if !found || !e.beside(i, g.rivals) {
		g.rank = r.rankOf(g)
		return false
	}
	was := e.outdated(i)
	g.rank = r.rankOf(g)
	e.view.Store(nil)
	e.touch()
	return e.outdated(i) != was
}

// isDuplicate reports whether o, which has g's address, is the same instance from another client.
// Mirrors never count as duplicates, because their replicator must see them to remove them.
// entry.mu must be held.
func (g *registration) rivals(o *registration) bool {
	return o.client != g.client && o.sent.Cluster == g.sent.Cluster &&
		o.sent.Ephemeral && g.sent.Ephemeral && !isMirror(o.sent) && !isMirror(g.sent)
}

// hasMissedBeats reports whether g is an unhealthy instance of an HTTP client. entry.mu must be
// held.
func (g *registration) silent() bool { return !g.client.connected && !g.sent.Healthy }

// isSuperseded reports whether another client's registration hides e.regs[i]. e.mu must be held.
func (e *entry) outdated(i int) bool {
	g := e.regs[i]
	if g.client.former.Load() && e.succeeded(i) {
		return true
	}
	return e.beside(i, func(o *registration) bool {
		switch {
		case !g.rivals(o), o.client.former.Load() && !g.client.former.Load():
			return false
		case o.silent() != g.silent():
			return g.silent()
		default:
			return cmp.Or(cmp.Compare(o.rank, g.rank), cmp.Compare(o.client.id, g.client.id)) > 0
		}
	})
}
