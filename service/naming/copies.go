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
	r.each(func(c *client) {
		if !more || !c.ephemeral {
			return
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		for _, g := range c.regs {
			if more = fn(r.recordOf(g)); !more {
				return
			}
		}
	})
}

// distroEntry returns the Distro entry for g. client.mu must be held.
func (r *Registry) recordOf(g *registration) distro.Entry {
	return distro.Entry{Version: g.version(), ID: g.recordID(), Tag: g.client.tag(), Home: r.home(g.client)}
}

// lookupDistroEntry is like distroEntry, but locks the client. It returns false if g was removed.
func (r *Registry) entryOf(g *registration) (distro.Entry, bool) {
	g.client.mu.Lock()
	defer g.client.mu.Unlock()
	return r.recordOf(g), !g.dead()
}

// homeNode returns the address of the node that holds c's connection, or "" for an HTTP client.
func (r *Registry) home(c *client) string {
	if c.connected && c.home == "" && r.replicas != nil {
		return r.replicas.self
	}
	return c.home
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
	g := c.at(p)
	if g == nil {
		return rec, false
	}
	return distro.Record{
		Version: g.version(), ID: id, Home: r.home(c),
		Data: g.sent.appendRecord(make([]byte, 0, recordSize)),
	}, true
}

// typicalRecordSize is a buffer size, in bytes, that fits most records.
const recordSize = 160

// Merge implements distro.Store. It applies records from a peer and notifies the registry's
// observers. It returns the IDs of the records for which the local version wins.
func (r *Registry) Merge(from string, recs []distro.Record) (later []string) {
	now, parser := time.Now().UnixMilli(), recordParser{interner: r.interner}
	var batches map[published]bool // notify once per batch, not once per record
	for i := range recs {
		rec := &recs[i]
		name, p, ok := splitRecordID(rec.ID)
		if !ok || !strings.HasSuffix(name, "#true") && rec.Home == "" && !rec.Gone {
			r.replicas.log.Warn("received an invalid instance record from another node", "node", from)
			continue
		}
		var changed, stays bool
		if rec.Gone {
			changed, stays = r.mergeGone(name, p, rec, now)
		} else {
			changed, stays = r.mergeOne(name, p, rec, &parser, now)
		}
		switch {
		case stays:
			later = append(later, rec.ID)
		case !changed:
		case p.slot == 0:
			r.notify(name, p.Key)
		case batches == nil:
			batches = map[published]bool{{name, p.Key}: true}
		default:
			batches[published{name, p.Key}] = true
		}
	}
	for b := range batches {
		r.notify(b.client, b.key)
	}
	return later
}

// mergeTombstone applies the removal in rec. localWins is true if the local instance is kept.
func (r *Registry) mergeGone(name string, p place, rec *distro.Record, now int64) (changed, stays bool) {
	c := r.client([]byte(name))
	if c == nil {
		return false, false
	}
	c.mu.Lock()
	g := c.at(p)
	ends := g != nil && rec.Ends(g.version())
	// The peer could not reach this node and assumed that the client was gone, but it is still
	// active. While this node shuts down, however, peers deregister instances on its behalf.
	if ends && c.active(now) && (r.replicas == nil || !r.replicas.Syncer.Leaving()) {
		r.acted(g)
		ends = false
	}
	if ends && r.awaitsSuccessor(g) {
		ends = false
	}
	if ends && c.connected && r.replicas != nil { // a third node may learn of the removal from this node
		r.relayRivals(g)
	}
	if ends {
		r.remove(c, g, now)
	}
	r.releaseFormer(c)
	return ends, g != nil && !ends
}

// mergeRecord stores rec if it is newer than the local record.
func (r *Registry) mergeOne(name string, p place, rec *distro.Record, parser *recordParser, now int64) (changed, stays bool) {
	c := r.lockClient([]byte(name))
	if g := c.at(p); g != nil && !rec.Later(g.version()) {
		if stays = rec.Rev != g.rev; !stays {
			g.beat.Store(max(g.beat.Load(), millis(rec.Heard)))
			r.spokenFor(g, now)
		}
		r.releaseClient(c)
		return false, stays
	}
	in, err := parser.parse(rec.Data)
	if err != nil {
		r.releaseClient(c)
		r.replicas.log.Warn("failed to parse instance record from another node", "service", p.Grouped(), "client", name, "error", err)
		return false, false
	}
	if c.connected {
		r.rehome(c, rec.Home)
		r.index.outdate(c)
		r.recognize(c)
	}
	changed = r.copyIn(c, p, &in, rec, now)
	r.wheel.scheduleClient(c, now+copyClient.Milliseconds())
	r.releaseClient(c)
	return changed, false
}

// replicaCheckDelay is the time until the client of a replica is checked for idleness. This node
// may have become its owner by then.
const copyClient = 3 * time.Minute

// storeReplica stores rec as c's instance at p and reports whether the visible list changed. c.mu
// must be held.
func (r *Registry) copyIn(c *client, p place, in *Instance, rec *distro.Record, now int64) (changed bool) {
	ip := in.IP
	if ip == c.ip { // share the string
		ip = c.ip
	}
	heard := millis(rec.Heard)
	c.used.Store(max(c.used.Load(), heard))
	if g := c.at(p); g != nil {
		g.rev = rec.Rev
		r.list(g)
		g.beat.Store(max(g.beat.Load(), heard))
		r.spokenFor(g, now)
		if changed = !g.sent.same(in); changed {
			g.entry.mu.Lock()
			r.set(g, in.keep(ip), now)
			g.entry.mu.Unlock()
		}
		return r.rerank(g) || changed
	}
	e := r.lockEntry(p.Key)
	defer e.mu.Unlock()
	g := &registration{client: c, slot: p.slot, sent: in.keep(ip), rev: rec.Rev, rank: rec.Rev}
	g.beat.Store(heard)
	g.seen.Store(now)
	r.enter(g, e, now)
	r.list(g)
	return true
}

// markConfirmed records that a peer has sent g. The owner of an HTTP client ignores this and goes
// by the last heartbeat only. Otherwise a restarted owner would restart the timeout whenever a peer
// sent a slightly later time. client.mu must be held.
func (r *Registry) spokenFor(g *registration, now int64) {
	if _, mine := r.owned(g.client); !mine || g.client.connected {
		g.seen.Store(now)
	}
}

// Renew implements distro.Store. It records that a peer has confirmed all matching records.
func (r *Registry) Renew(match func(distro.Entry) bool, at time.Time) {
	ms := at.UnixMilli()
	r.each(func(c *client) {
		if !c.ephemeral {
			return
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		for _, g := range c.regs {
			if match(r.recordOf(g)) {
				g.seen.Store(ms)
			}
		}
	})
}
