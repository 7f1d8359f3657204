package naming

import (
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/consistency/distro"
	"github.com/pharos-registry/pharos/consistency/lease"
)

var _ distro.Store = (*Registry)(nil)

// Each implements distro.Store. It calls fn with the record of every ephemeral instance.
func (r *Registry) Each(fn func(distro.Entry) bool) {
	more := true
	r.eachEphemeral(func(reg *registration) { more = more && fn(r.distroEntry(reg)) })
}

// eachEphemeral calls fn for every ephemeral registration, with client.mu held.
func (r *Registry) eachEphemeral(fn func(*registration)) {
	r.eachClient(func(c *client) {
		c.mu.Lock()
		defer c.mu.Unlock()
		for i := 0; c.ephemeral && i < len(c.regs); i++ {
			fn(c.regs[i])
		}
	})
}

// distroEntry returns the Distro entry for reg. client.mu must be held.
func (r *Registry) distroEntry(reg *registration) distro.Entry {
	return distro.Entry{Version: reg.version(), ID: reg.recordID(), Tag: reg.client.ownerTag(), Home: r.homeNode(reg.client), Allowance: reg.client.allowance()}
}

// lookupDistroEntry locks reg's client and returns the Distro entry for reg. It returns false if
// reg was removed.
func (r *Registry) lookupDistroEntry(reg *registration) (distro.Entry, bool) {
	reg.client.mu.Lock()
	defer reg.client.mu.Unlock()
	return r.distroEntry(reg), !reg.isRemoved()
}

// homeNode returns the address of the node that holds c's connection, or "" for an HTTP client.
func (r *Registry) homeNode(c *client) string {
	if c.connected && c.homeNode == "" && r.replicas != nil {
		return r.replicas.self
	}
	return c.homeNode
}

// Encode implements distro.Store. It returns the current state of a record, or false if this node
// does not have the record.
func (r *Registry) Encode(id string) (rec distro.Record, ok bool) {
	r.withRecord(id, func(reg *registration) { rec, ok = r.encode(reg, id, make([]byte, 0, typicalRecordSize)), true })
	return rec, ok
}

// withRecord calls fn with client.mu held if a registration has the given record ID.
func (r *Registry) withRecord(id string, fn func(*registration)) {
	name, p, ok := splitRecordID(id)
	if c := r.client([]byte(name)); ok && c != nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		if reg := c.registrationAt(p); reg != nil {
			fn(reg)
		}
	}
}

// lookupRecord locks reg's client and returns the record of reg, with its data appended to buf. It
// returns false if reg was removed.
func (r *Registry) lookupRecord(reg *registration, buf []byte) (distro.Record, bool) {
	reg.client.mu.Lock()
	defer reg.client.mu.Unlock()
	return r.encode(reg, reg.recordID(), buf), !reg.isRemoved()
}

// encode returns the record of reg, which has the given ID, with its data appended to buf.
// client.mu must be held.
func (r *Registry) encode(reg *registration, id string, buf []byte) distro.Record {
	return distro.Record{Version: reg.version(), ID: id, Home: r.homeNode(reg.client), Data: reg.appendRecord(buf)}
}

// typicalRecordSize is a buffer size, in bytes, that fits most records.
const typicalRecordSize = 160

// Merge implements distro.Store. It applies records from a peer and notifies the registry's
// observers. It returns the IDs of the records for which the local version wins.
func (r *Registry) Merge(from string, recs []distro.Record) (later []string) {
	changes := mergeNotifier{r: r}
	defer changes.flush()
	return r.mergeAll(from, recs, &changes)
}

// mergeMessage is like Merge, for the records and then the tombstones of one message. Subscribers are
// not notified of the state in between, which may be half of a connection's batch.
func (r *Registry) mergeMessage(from string, live []distro.Record, removals func() []distro.Record) (later []string) {
	changes := mergeNotifier{r: r}
	defer changes.flush()
	later = r.mergeAll(from, live, &changes)
	return append(later, r.mergeAll(from, removals(), &changes)...)
}

// mergeAll merges recs, adds the resulting changes to changes, and returns the IDs of the records for which
// the local version wins.
func (r *Registry) mergeAll(from string, recs []distro.Record, changes *mergeNotifier) (later []string) {
	now := lease.Now()
	parser := recordParser{interner: r.interner}
	for i := range recs {
		rec := &recs[i]
		name, p, ok := splitRecordID(rec.ID)
		// The ID of an ephemeral HTTP client ends in "#true". Any other live record belongs to a connection,
		// and must name the node that holds the connection.
		if !ok || (!strings.HasSuffix(name, "#true") && rec.Home == "" && !rec.Gone) {
			r.replicas.log.Warn("received an invalid instance record from another node", "node", from)
			continue
		}
		var changed, localWins bool
		if rec.Gone {
			changed, localWins = r.mergeTombstone(name, p, rec, now)
		} else {
			changed, localWins = r.mergeRecord(name, p, rec, &parser, now, r.confirmationTime(from, rec, now))
		}
		if localWins {
			later = append(later, rec.ID)
		} else if changed {
			changes.add(name, p)
		}
	}
	return later
}

// mergeNotifier combines the notifications for one message. All instances that a connection has in a service
// cause one notification, at the end of the message. During the initial load, consecutive records of one
// service also cause one notification, which names only the last client. That is enough, because only the
// checkpoint needs every client's ID, and it is rewritten after the load.
type mergeNotifier struct {
	r       *Registry
	batches map[publicationKey]bool // changes by connections, whose notifications are pending
	loaded  publicationKey          // the last change of the initial load, whose notification is pending
}

func (n *mergeNotifier) add(client string, p slotKey) {
	switch change := (publicationKey{client, p.Key}); {
	case n.r.replicas != nil && !n.r.replicas.Syncer.Ready(): // the initial load
		if n.loaded.key != p.Key {
			n.notifyLoaded()
		}
		n.loaded = change
	case strings.HasSuffix(client, "#true"): // an HTTP client has one instance per service
		n.r.notify(client, p.Key)
	case n.batches == nil:
		n.batches = map[publicationKey]bool{change: true}
	default:
		n.batches[change] = true
	}
}

func (n *mergeNotifier) notifyLoaded() {
	if n.loaded != (publicationKey{}) {
		n.r.notify(n.loaded.client, n.loaded.key)
	}
}

func (n *mergeNotifier) flush() {
	n.notifyLoaded()
	for b := range n.batches {
		n.r.notify(b.client, b.key)
	}
}

// mergeTombstone applies the removal in rec. localWins is true if the local instance is kept.
func (r *Registry) mergeTombstone(name string, p slotKey, rec *distro.Record, now int64) (changed, localWins bool) {
	c := r.client([]byte(name))
	if c == nil {
		return false, false
	}
	c.mu.Lock()
	reg := c.registrationAt(p)
	remove := reg != nil && rec.Ends(reg.version())
	// The peer could not reach this node and assumed that the client was gone. The client is still
	// active, so keep the instance, unless this node is shutting down: peers then deregister
	// instances on its behalf.
	if remove && c.isActive(now) && (r.replicas == nil || !r.replicas.Syncer.Leaving()) {
		r.replicateChange(reg)
		remove = false
	}
	if remove {
		r.removeRegistration(c, reg, now)
	}
	r.releaseClient(c)
	return remove, reg != nil && !remove
}

// confirmationTime returns when rec counts as confirmed. While a connection's node is unreachable, its
// replicas must not renew each other, or each repair would extend the lease.
func (r *Registry) confirmationTime(from string, rec *distro.Record, now int64) int64 {
	if from != rec.Home && slices.Contains(r.unreachableMembers(), rec.Home) && r.replicas.Syncer.Ready() {
		return min(lease.At(rec.Seen), now)
	}
	return now
}

// mergeRecord stores rec if it is newer than the local record. If the revisions are equal, it only
// updates the heartbeat and confirmation times. localWins is true if the local revision is newer.
func (r *Registry) mergeRecord(name string, p slotKey, rec *distro.Record, parser *recordParser, now, confirmed int64) (changed, localWins bool) {
	c := r.lockClient([]byte(name))
	if reg := c.registrationAt(p); reg != nil && !rec.Later(reg.version()) {
		localWins = rec.Rev != reg.rev
		if !localWins {
			reg.lastBeat.Store(max(reg.lastBeat.Load(), lease.At(rec.Heard)))
			r.markConfirmed(reg, confirmed)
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
		c.slowSDK = parser.slowSDK
		r.setHomeNode(c, rec.Home)
		r.index.markStale(c)
		r.markOrphaned(c, 0)
	}
	changed = r.storeReplica(c, p, &in, rec, now, confirmed)
	r.wheel.scheduleClient(c, now+replicaCheckDelay.Milliseconds())
	r.releaseClient(c)
	return changed, false
}

// replicaCheckDelay is the time until the client of a replica is checked for idleness. This node
// may have become its owner by then.
const replicaCheckDelay = 3 * time.Minute

// storeReplica stores rec as c's instance at p and reports whether the visible list changed. c.mu
// must be held.
func (r *Registry) storeReplica(c *client, p slotKey, in *Instance, rec *distro.Record, now, confirmed int64) (changed bool) {
	ip := in.IP
	if ip == c.ip { // share the string
		ip = c.ip
	}
	heard := lease.At(rec.Heard)
	c.lastActive.Store(max(c.lastActive.Load(), heard))
	if reg := c.registrationAt(p); reg != nil {
		reg.rev = rec.Rev
		r.indexRecordAs(reg, rec.ID)
		reg.lastBeat.Store(max(reg.lastBeat.Load(), heard))
		r.markConfirmed(reg, confirmed)
		changed = !reg.reported.equal(in)
		if changed {
			reg.entry.mu.Lock()
			r.replaceInstance(reg, in.cloneWithIP(ip), now)
			reg.entry.mu.Unlock()
		}
		return r.updateRank(reg) || changed
	}
	e := r.lockEntry(p.Key)
	defer e.mu.Unlock()
	reg := &registration{client: c, slot: p.slot, reported: in.cloneWithIP(ip), rev: rec.Rev, rank: rec.Rev}
	reg.lastBeat.Store(heard)
	reg.lastConfirmed.Store(confirmed)
	r.addRegistration(reg, e, now)
	r.indexRecordAs(reg, rec.ID)
	return true
}

// markConfirmed records that a peer has sent reg. It does nothing if this node owns reg's HTTP
// client, because the owner relies only on heartbeats; otherwise a restarted owner would reset the
// timeout whenever a peer sent a slightly later time. client.mu must be held.
func (r *Registry) markConfirmed(reg *registration, at int64) {
	if _, owned := r.ownedSince(reg.client); !owned || reg.client.connected {
		reg.lastConfirmed.Store(max(reg.lastConfirmed.Load(), at))
	}
}

// Renew implements distro.Store. It records that a peer has confirmed all matching records.
func (r *Registry) Renew(match func(distro.Entry) bool, at time.Time) {
	r.eachEphemeral(func(reg *registration) {
		if match(r.distroEntry(reg)) {
			reg.lastConfirmed.Store(lease.At(at))
		}
	})
}
