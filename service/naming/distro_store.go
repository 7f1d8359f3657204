package naming

import (
	"strings"
	"time"

	"github.com/pharos-registry/pharos/consistency/distro"
)

var _ distro.Store = (*Registry)(nil)

// Each implements distro.Store. It calls fn with the record of every ephemeral instance.
func (r *Registry) Each(fn func(distro.Entry) bool) {
	more := true
	r.eachClient(func(c *client) {
		if !more || !c.ephemeral {
			return
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		for _, g := range c.regs {
			if more = fn(r.distroEntry(g)); !more {
				return
			}
		}
	})
}

// distroEntry returns the Distro entry for g. client.mu must be held.
func (r *Registry) distroEntry(g *registration) distro.Entry {
	return distro.Entry{Version: g.version(), ID: g.recordID(), Tag: g.client.ownerTag(), Home: r.homeNode(g.client)}
}

// lookupDistroEntry is like distroEntry, but locks the client. It returns false if g was removed.
func (r *Registry) lookupDistroEntry(g *registration) (distro.Entry, bool) {
	g.client.mu.Lock()
	defer g.client.mu.Unlock()
	return r.distroEntry(g), !g.isRemoved()
}

// homeNode returns the address of the node that holds c's connection, or "" for an HTTP client.
func (r *Registry) homeNode(c *client) string {
	if c.connected && c.homeNode == "" && r.replicas != nil {
		return r.replicas.self
	}
	return c.homeNode
}

// Encode implements distro.Store. It returns the current state of a record.
func (r *Registry) Encode(id string) (rec distro.Record, ok bool) {
	name, p, ok := splitRecordID(id)
	if !ok {
		return rec, false
	}
	c := r.client([]byte(name))
	if c == nil {
		return rec, false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	g := c.registrationAt(p)
	if g == nil {
		return rec, false
	}
	return distro.Record{
		Version: g.version(), ID: id, Home: r.homeNode(c),
		Data: g.reported.appendRecord(make([]byte, 0, typicalRecordSize)),
	}, true
}

// typicalRecordSize is a buffer size, in bytes, that fits most records.
const typicalRecordSize = 160

// Merge implements distro.Store. It applies records from a peer and notifies the registry's
// observers. It returns the IDs of the records for which the local version wins.
func (r *Registry) Merge(from string, recs []distro.Record) (later []string) {
	now, parser := time.Now().UnixMilli(), recordParser{interner: r.interner}
	var batches map[publicationKey]bool // notify once per batch, not once per record
	for i := range recs {
		rec := &recs[i]
		name, p, ok := splitRecordID(rec.ID)
		if !ok || !strings.HasSuffix(name, "#true") && rec.Home == "" && !rec.Gone {
			r.replicas.log.Warn("received an invalid instance record from another node", "node", from)
			continue
		}
		var changed, localWins bool
		if rec.Gone {
			changed, localWins = r.mergeTombstone(name, p, rec, now)
		} else {
			changed, localWins = r.mergeRecord(name, p, rec, &parser, now)
		}
		switch {
		case localWins:
			later = append(later, rec.ID)
		case !changed:
		case p.slot == 0:
			r.notify(name, p.Key)
		case batches == nil:
			batches = map[publicationKey]bool{{name, p.Key}: true}
		default:
			batches[publicationKey{name, p.Key}] = true
		}
	}
	for b := range batches {
		r.notify(b.client, b.key)
	}
	return later
}

// mergeTombstone applies the removal in rec. localWins is true if the local instance is kept.
func (r *Registry) mergeTombstone(name string, p slotKey, rec *distro.Record, now int64) (changed, localWins bool) {
	c := r.client([]byte(name))
	if c == nil {
		return false, false
	}
	c.mu.Lock()
	g := c.registrationAt(p)
	remove := g != nil && rec.Ends(g.version())
	// The peer could not reach this node and assumed that the client was gone, but it is still
	// active. While this node shuts down, however, peers deregister instances on its behalf.
	if remove && c.isActive(now) && (r.replicas == nil || !r.replicas.Syncer.Leaving()) {
		r.replicateChange(g)
		remove = false
	}
	if remove && r.awaitsSuccessor(g) {
		remove = false
	}
	if remove && c.connected && r.replicas != nil { // a third node may learn of the removal from this node
		r.relayDuplicates(g)
	}
	if remove {
		r.removeRegistration(c, g, now)
	}
	r.releaseOrphan(c)
	return remove, g != nil && !remove
}

// mergeRecord stores rec if it is newer than the local record.
func (r *Registry) mergeRecord(name string, p slotKey, rec *distro.Record, parser *recordParser, now int64) (changed, localWins bool) {
	c := r.lockClient([]byte(name))
	if g := c.registrationAt(p); g != nil && !rec.Later(g.version()) {
		if localWins = rec.Rev != g.rev; !localWins {
			g.lastBeat.Store(max(g.lastBeat.Load(), millisFromTime(rec.Heard)))
			r.markConfirmed(g, now)
		}
		r.releaseClient(c)
		return false, localWins
	}
	in, err := parser.parse(rec.Data)
	if err != nil {
		r.releaseClient(c)
		r.replicas.log.Warn("failed to parse instance record from another node", "service", p.Grouped(), "client", name, "error", err)
		return false, false
	}
	if c.connected {
		r.setHomeNode(c, rec.Home)
		r.index.markStale(c)
		r.markOrphaned(c)
	}
	changed = r.storeReplica(c, p, &in, rec, now)
	r.wheel.scheduleClient(c, now+replicaCheckDelay.Milliseconds())
	r.releaseClient(c)
	return changed, false
}

// replicaCheckDelay is the time until the client of a replica is checked for idleness. This node
// may have become its owner by then.
const replicaCheckDelay = 3 * time.Minute

// storeReplica stores rec as c's instance at p and reports whether the visible list changed. c.mu
// must be held.
func (r *Registry) storeReplica(c *client, p slotKey, in *Instance, rec *distro.Record, now int64) (changed bool) {
	ip := in.IP
	if ip == c.ip { // share the string
		ip = c.ip
	}
	heard := millisFromTime(rec.Heard)
	c.lastActive.Store(max(c.lastActive.Load(), heard))
	if g := c.registrationAt(p); g != nil {
		g.rev = rec.Rev
		r.indexRecord(g)
		g.lastBeat.Store(max(g.lastBeat.Load(), heard))
		r.markConfirmed(g, now)
		if changed = !g.reported.equal(in); changed {
			g.entry.mu.Lock()
			r.replaceInstance(g, in.cloneWithIP(ip), now)
			g.entry.mu.Unlock()
		}
		return r.updateRank(g) || changed
	}
	e := r.lockEntry(p.Key)
	defer e.mu.Unlock()
	g := &registration{client: c, slot: p.slot, reported: in.cloneWithIP(ip), rev: rec.Rev, rank: rec.Rev}
	g.lastBeat.Store(heard)
	g.lastConfirmed.Store(now)
	r.addRegistration(g, e, now)
	r.indexRecord(g)
	return true
}

// markConfirmed records that a peer has sent reg. It does nothing on the owner of an HTTP client,
// which relies on the last heartbeat only. Otherwise a restarted owner would restart the timeout
// whenever a peer sent a slightly later time. client.mu must be held.
func (r *Registry) markConfirmed(g *registration, now int64) {
	if _, owned := r.ownedSince(g.client); !owned || g.client.connected {
		g.lastConfirmed.Store(now)
	}
}

// Renew implements distro.Store. It records that a peer has confirmed all matching records.
func (r *Registry) Renew(match func(distro.Entry) bool, at time.Time) {
	ms := at.UnixMilli()
	r.eachClient(func(c *client) {
		if !c.ephemeral {
			return
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		for _, g := range c.regs {
			if match(r.distroEntry(g)) {
				g.lastConfirmed.Store(ms)
			}
		}
	})
}
