package naming

import (
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/distro"
	"github.com/pharos-registry/pharos/consistency/lease"
	"github.com/pharos-registry/pharos/consistency/peer"
)

// In a cluster, each ephemeral instance is a Distro record. The client's address determines the
// record's owner. Only the owner expires the instance; the other nodes hold replicas. Subscriptions
// are not replicated, but a stopping node hands over its UDP subscriptions.

// Spread holds the replication options: the cluster components that the registry needs for Distro.
type Spread struct {
	Syncer  *distro.Syncer // must use this Registry as its store
	Ring    *distro.Ring
	Members *cluster.Membership
	Peer    *peer.Node
	Ready   func() bool // reports whether the initial load has finished
	// Outdated returns an error if the sender of a request has stopped waiting for it. It may be
	// nil.
	Outdated func(context.Context) error
	// Reachable reports whether a load balancer would send clients to this node. It may be nil.
	Reachable func() bool
	// OnChange is called after this node has queued a change that clients can see, except for a
	// deregistration that waits for the peers itself. It must not block, and may be nil.
	OnChange func()
}

// replication is the registry's cluster state.
type replication struct {
	Spread

	self  string
	log   *slog.Logger
	index *distro.Index[*registration]
	beats *workQueue[*registration] // registrations with a heartbeat to forward to the owner

	ownerChanges *workQueue[bool] // for each change of the live members, whether their count grew

	unreachable     atomic.Pointer[[]string] // addresses of the unreachable members
	lastPartitioned atomic.Int64             // the last time that a partition from a member silent for more than minPartition was suspected
	lastIncomplete  atomic.Int64             // the last time that a partition from a member silent for less than maxIncompleteWindow was suspected
	lastIsolated    atomic.Int64             // the last time that a partition from all members was suspected
}

// DistroOptions returns o with the options that make a Syncer replicate the instances of s. Pass that
// Syncer to Replicate.
func (s *Service) DistroOptions(o distro.Options) distro.Options {
	o.Store, o.MergeMessage = s.Registry, s.mergeMessage
	o.Subjects, o.Snapshots = subjects{s.ephemeral}, snapshots{s.Registry}
	return o
}

func (s *ephemeralService) Replicate(o Spread) {
	s.replicas = &replication{Spread: o, self: o.Members.Self(), log: s.log, beats: newWorkQueue[*registration]()}
	s.replicas.index = distro.NewIndex(o.Syncer, s.lookupDistroEntry)
	s.replicas.index.SetEncoder(s.lookupRecord)
	s.replicas.ownerChanges = newWorkQueue[bool]()
	o.Members.OnChange(s.replicas.queueOwnerChange)
	if o.Ready == nil {
		s.replicas.Ready = o.Syncer.Ready
	}
	s.serveBeats()
	s.serveWithdrawals()
	s.serveLostInstances()
}

// ownerTag returns the ip:port or connection ID that determines the owner of c's records.
func (c *client) ownerTag() string {
	addr, _, _ := strings.Cut(c.id, "#")
	return addr
}

// ownsClient reports whether this node owns c. c.mu must not be held.
func (r *Registry) ownsClient(c *client) bool {
	switch {
	case r.replicas == nil:
		return true
	case c.connected:
		c.mu.Lock()
		defer c.mu.Unlock()
		return c.homeNode == "" || c.homeNode == r.replicas.self
	default:
		return distro.Responsible(r.replicas.Members.View(), c.ownerTag())
	}
}

// ownedSince reports whether this node is responsible for expiring c, and since when. A
// suspected partition resets that time. In standalone mode, it is the time when the server began
// serving.
func (r *Registry) ownedSince(c *client) (since int64, owned bool) {
	if r.replicas == nil {
		return r.servingSince, true
	}
	at, owned := r.replicas.Ring.Since(c.ownerTag())
	return max(lease.At(at), r.replicas.lastPartitioned.Load()), owned
}

// replicateChange replicates a change that reg's client made. This and the other replicate methods
// require client.mu, which keeps changes in order.
func (r *Registry) replicateChange(reg *registration) {
	r.replicateRevision(reg)
	if reg.client.ephemeral {
		r.reportChange()
	}
}

// replicateRevision gives reg a new revision and replicates it. By itself, that only renews the lease.
func (r *Registry) replicateRevision(reg *registration) {
	if r.replicas == nil || !reg.client.ephemeral {
		return
	}
	reg.rev = r.replicas.Syncer.Clock().Next(reg.rev)
	r.replicas.Syncer.Changed(r.indexRecord(reg))
}

// replicateTogether calls change, which writes up to slots instances of one batch, and sends those
// instances to each peer in one message.
func (r *Registry) replicateTogether(slots int, change func()) {
	if r.replicas == nil || slots <= 1 {
		change()
		return
	}
	r.replicas.Syncer.Together(change)
}

// reportChange calls Spread.OnChange.
func (r *Registry) reportChange() {
	if r.replicas != nil && r.replicas.OnChange != nil {
		r.replicas.OnChange()
	}
}

// replicateChangeAt replicates a change to reg that happened at the earlier time ms. It
// must not be called in standalone mode.
func (r *Registry) replicateChangeAt(reg *registration, ms int64) {
	reg.rev = r.replicas.Syncer.Clock().At(reg.rev, lease.Time(ms))
	r.replicas.Syncer.Changed(r.indexRecord(reg))
}

// stallTimeout is the duration after which a registration counts as stalled. It is shorter than any
// client's request timeout.
const stallTimeout = 500 * time.Millisecond

// backdate gives a stalled registration a revision based on startMillis, the timestamp at which the
// request started. The client may have timed out and deregistered on another node meanwhile, and
// that removal must win. rev is the revision before the registration. backdate does nothing in
// standalone mode or within stallTimeout.
func (r *Registry) backdate(c *client, k Key, rev uint64, startMillis int64) {
	if r.replicas != nil && lease.Now()-startMillis > stallTimeout.Milliseconds() {
		reg := c.registration(k)
		reg.rev = rev
		r.replicateChangeAt(reg, startMillis)
		r.updateRank(reg)
	}
}

// replicateUnhealthy replicates that this node marked reg unhealthy after missed heartbeats.
func (r *Registry) replicateUnhealthy(reg *registration) {
	if r.replicas == nil {
		return
	}
	reg.rev = r.replicas.Syncer.Clock().Quiet(reg.rev)
	r.replicas.Syncer.Changed(r.indexRecord(reg))
}

// replicateExpiry replicates the removal of reg after missed heartbeats.
func (r *Registry) replicateExpiry(reg *registration) {
	if r.replicas != nil && reg.client.ephemeral {
		r.replicas.Syncer.Removed(reg.recordID(), reg.version())
	}
}

// replicateDeregistration replicates that c has deregistered from k. reg is nil if this node did
// not have the instance.
func (r *Registry) replicateDeregistration(c *client, k Key, reg *registration) {
	if r.replicas == nil {
		return
	}
	id, rev := recordID(c.id, slotKey{k, 0}), uint64(0)
	if reg != nil {
		rev = reg.rev
	}
	r.replicas.Syncer.Removed(id, distro.Version{Rev: r.replicas.Syncer.Clock().Next(rev), Heard: time.Now()})
}

// replicateWithdrawal replicates the removal of reg because its connection deregistered it or
// closed.
func (r *Registry) replicateWithdrawal(reg *registration) {
	if r.replicas != nil && reg.client.ephemeral {
		r.replicas.Syncer.RemovedSubject(reg.recordID(), subjectOf(reg.reported), distro.Version{Rev: r.replicas.Syncer.Clock().Next(reg.rev), Heard: time.Now()})
	}
}

// version returns the Distro version of reg's record. client.mu must be held.
func (reg *registration) version() distro.Version {
	return distro.Version{Rev: reg.rev, Heard: lease.Time(reg.lastBeat.Load()), Seen: lease.Time(reg.confirmedAt())}
}

// confirmedAt returns when a peer last sent or confirmed reg, or 0 if no peer has.
func (reg *registration) confirmedAt() int64 {
	return max(reg.lastConfirmed.Load(), reg.listing.Seen())
}

// recordID builds the ID of reg's record. Not storing it saves 70 bytes per instance.
func (reg *registration) recordID() string { return recordID(reg.client.id, reg.slotKey()) }

// indexRecord adds or updates reg in the Distro index and returns its record ID. client.mu must be
// held.
func (r *Registry) indexRecord(reg *registration) string {
	id := reg.recordID()
	r.indexRecordAs(reg, id)
	return id
}

// indexRecordAs is like indexRecord, for a caller that already has the record ID.
func (r *Registry) indexRecordAs(reg *registration, id string) {
	r.replicas.index.Put(&reg.listing, reg, distro.Entry{Rev: reg.rev, ID: id, Tag: reg.client.ownerTag(), Home: r.homeNode(reg.client)})
}

// unindexRecord removes reg from the Distro index. client.mu must be held.
func (r *Registry) unindexRecord(reg *registration) {
	if r.replicas != nil {
		r.replicas.index.Drop(&reg.listing, reg.recordID())
	}
}

// setHomeNode assigns a connection's records to a node; "" means this node. c.mu must be held.
func (r *Registry) setHomeNode(c *client, home string) {
	if c.homeNode == home {
		return
	}
	c.homeNode = home
	for _, reg := range c.regs {
		r.indexRecord(reg)
	}
}

func (s *ephemeralService) Ready() bool { return s.replicas == nil || s.replicas.Ready() }
