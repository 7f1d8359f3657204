package distro

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/lease"
	"github.com/pharos-registry/pharos/consistency/peer"
)

// Names of the peer RPCs, each described as request -> response.
const (
	rpcSync        = "distro.sync"     // records -> records that are newer on the receiver
	rpcDigest      = "distro.digest"   // bucket checksums -> buckets that differ
	rpcList        = "distro.list"     // record versions in those buckets -> repairPlan
	rpcFetch       = "distro.fetch"    // IDs -> records
	rpcDump        = "distro.dump"     // first bucket and scope -> next bucket and records
	rpcSnapshot    = "distro.snapshot" // pass ID and page number -> next page number and page
	rpcFlush       = "distro.flush"    // returns once the caller has all pending changes
	rpcCompleteFor = "distro.known"    // returns the age in ms of the receiver's complete copy
)

// Default options and replication limits.
const (
	// DefaultBatch is the delay between messages to a peer, during which changes are batched. A
	// change on an idle link is sent immediately.
	DefaultBatch = 20 * time.Millisecond
	// DefaultVerify is the anti-entropy interval, the same as in Nacos.
	DefaultVerify = 5 * time.Second
	// DefaultLost is the grace period for the records bound to a failed node, measured from their
	// last renewal. It gives the clients time to reconnect elsewhere, or the node time to recover.
	DefaultLost = 15 * time.Second

	callTimeout   = 3 * time.Second
	minRetryDelay = 200 * time.Millisecond
	maxRetryDelay = 3 * time.Second
	maxChunkBytes = 512 << 10 // record bytes per message; a single record may exceed it
	// recordsPerMessage is the target size of a list or dump message; a single bucket may exceed
	// it. It amounts to about a megabyte, which delays other calls to the node by a few
	// milliseconds.
	recordsPerMessage = 4096
)

// Options configures a Syncer. Peer, Members, Store and Logger are required.
type Options struct {
	Peer    *peer.Node
	Members *cluster.Membership
	Store   Store
	Logger  *slog.Logger
	Leases  *lease.Clock // measures Lost and Hold; may be nil
	// Recall, if not nil, restores the checkpoint of the previous run by passing its records to
	// [Syncer.Take]. It is called once, before this node becomes ready. Its argument is how long
	// the source of the initial load has had a complete copy, or 0 if there was no source. Recall
	// reports whether the loaded records were complete without the checkpoint.
	Recall func(known time.Duration) (complete bool)
	// Subjects, if not nil, makes each tombstone travel with the record that replaces it.
	Subjects Subjects
	// Snapshots, if not nil, makes initial loads use snapshots.
	Snapshots Snapshots
	// MergeMessage, if not nil, applies a message instead of [Store.Merge], so that the Store can notify
	// its observers after the whole message. It must apply live, and then the result of removals. It
	// returns the same IDs as Merge.
	MergeMessage func(from string, live []Record, removals func() []Record) []string

	Batch  time.Duration // batching delay; 0 selects DefaultBatch
	Verify time.Duration // anti-entropy interval; 0 selects DefaultVerify
	Lost   time.Duration // grace period for a failed node's records; 0 selects DefaultLost
	// Hold is the partition grace period: how long records bound to a member are retained after its
	// last response, because it may still be serving clients. It does not apply to a member that
	// announced its shutdown. The Lost grace period applies in either case.
	Hold time.Duration
}

// Syncer replicates this node's records to the other nodes and maintains replicas of theirs. It is
// level-triggered: it queues the ID of a changed record, and reads the record's state only when it
// sends it.
type Syncer struct {
	opt           Options
	records       recordFinder
	subjects      Subjects  // may be nil
	snapshots     Snapshots // may be nil
	mergeMessage  func(from string, live []Record, removals func() []Record) []string
	clock         Clock
	tombstones    tombstoneSet
	startedAt     time.Time
	completeSince time.Time // when this node first had all records; written before ready is set
	ready         atomic.Bool
	readyCh       chan struct{} // closed when ready is set
	loading       atomic.Bool   // the initial load is receiving records from a peer
	leaving       atomic.Bool
	counters      counters
	dumpBuffers   sync.Pool // of *messageWriter
	// together is read-locked during Together, and locked by a link while it begins a batch.
	together sync.RWMutex

	mu     sync.Mutex              // guards the following fields
	passes map[string]snapshotPass // by member address
	links  map[string]*link
	// allLinked reports whether every other member has a link. While it is false, changes are also
	// recorded in recent, and a new link starts by sending them. A restarted member needs those
	// changes, because it loads the records and serves clients before this node notices it.
	allLinked bool
	recent    recentChanges
}

type counters struct {
	sent, received, rejected, errors, digests, mismatches, repaired, adopted atomic.Uint64
}

// Stats describes a Syncer's state. The counters are cumulative since startup.
type Stats struct {
	Ready      bool
	Sent       uint64         // records sent, counted once per peer
	Received   uint64         // records passed to the Store
	Refused    uint64         // records rejected as removed or outdated
	Errors     uint64         // failed messages
	Digests    uint64         // digests that a peer responded to
	Mismatches uint64         // buckets that differed in a digest
	Repaired   uint64         // records that a peer requested after a digest
	Adopted    uint64         // this node's own records that a peer sent back
	Tombs      int            // current number of tombstones
	Pending    map[string]int // unsent changes by member address
	Lag        time.Duration  // age of the oldest unsent change
}

// New returns a Syncer for o.Store, and registers its RPC handlers with o.Peer.
func New(o Options) (*Syncer, error) {
	if o.Peer == nil || o.Members == nil || o.Store == nil || o.Logger == nil {
		return nil, errors.New("distro: a required option is missing")
	}
	o.Batch = cmp.Or(o.Batch, DefaultBatch)
	o.Verify = cmp.Or(o.Verify, DefaultVerify)
	o.Lost = cmp.Or(o.Lost, DefaultLost)
	s := &Syncer{opt: o, records: storeScanner{o.Store}, startedAt: time.Now(), readyCh: make(chan struct{}), links: map[string]*link{}, tombstones: tombstoneSet{byID: map[string]*tombstone{}}}
	s.clock.node = fnv(o.Peer.Self().ID) & (1<<nodeBits - 1)
	s.subjects, s.snapshots, s.mergeMessage = o.Subjects, o.Snapshots, o.MergeMessage
	if s.mergeMessage == nil {
		s.mergeMessage = s.mergeInTwoSteps
	}
	s.passes = map[string]snapshotPass{}
	s.dumpBuffers.New = func() any { return new(messageWriter) }
	s.registerHandlers()
	if s.snapshots != nil {
		o.Peer.Handle(rpcSnapshot, s.handleSnapshot)
	}
	return s, nil
}

// Clock returns the clock that issues revisions for this node's records.
func (s *Syncer) Clock() *Clock { return &s.clock }

// Ready reports whether the initial load has finished. Until then, a record that is missing locally
// may exist on other nodes.
func (s *Syncer) Ready() bool { return s.ready.Load() }

// WaitReady blocks until Ready is true. It returns false if ctx is canceled first.
func (s *Syncer) WaitReady(ctx context.Context) bool {
	select {
	case <-s.readyCh:
	case <-ctx.Done():
	}
	return s.Ready()
}

// Changed queues a changed record for replication to all peers. It never waits for the network.
func (s *Syncer) Changed(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.links {
		l.enqueue(id)
	}
	if !s.allLinked || s.recent.dumpIntervalsLeft > 0 {
		s.recent.add(id)
	}
}

// Together calls change, and sends the records that it changes or removes in the same batch. change
// must not wait for the network, or call Together.
func (s *Syncer) Together(change func()) {
	s.together.RLock()
	defer s.together.RUnlock()
	change()
}

// Removed creates a tombstone for a record and queues it for replication. It never waits for the
// network.
//
// For a deregistration, v has a new revision from Clock. For an expiry, v is the record's own
// version, so that a node with a later heartbeat retains the record and sends it back.
//
// After Handover, Removed does nothing, because connections closed by a shutdown must not remove
// their records.
func (s *Syncer) Removed(id string, v Version) { s.RemovedSubject(id, "", v) }

// RemovedSubject is like Removed, for a record that another may replace; see [Subjects].
func (s *Syncer) RemovedSubject(id, subject string, v Version) {
	if s.leaving.Load() {
		return
	}
	s.clock.See(v.Rev)
	v.Seen = time.Now()
	s.tombstones.add(Record{ID: id, Subject: subject, Version: v}, v.Seen)
	s.Changed(id)
}

// Run performs replication and anti-entropy until ctx is canceled.
func (s *Syncer) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { s.maintainLinks(ctx); return nil })
	g.Go(func() error { s.runAntiEntropy(ctx); return nil })
	return g.Wait()
}

// maintainLinks creates and cancels links as peers come and go, until ctx is canceled.
func (s *Syncer) maintainLinks(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	for {
		v := s.opt.Members.View()
		peerAddrs := map[string]string{}
		for _, m := range v.Peers() {
			peerAddrs[m.Addr] = m.PeerAddr()
		}
		s.mu.Lock()
		for addr, l := range s.links {
			if peerAddrs[addr] == "" {
				l.cancel()
				delete(s.links, addr)
			}
		}
		for addr, peerAddr := range peerAddrs {
			if s.links[addr] == nil {
				l := newLink(ctx, s, addr, peerAddr)
				s.links[addr] = l
				l.enqueue(s.recent.ids()...)
				wg.Go(l.run)
				wg.Go(func() { s.verifyPeer(l.ctx, l) }) // The peer may have missed changes while it had no link.
			}
		}
		s.allLinked = len(s.links) >= len(v.Members)-1
		s.mu.Unlock()
		select {
		case <-ctx.Done():
			return
		case <-v.Changed():
		}
	}
}

// Handover prepares for shutdown: it stops replicating removals, and waits until all pending
// changes are sent or ctx is canceled. Call Membership.Leave next, so that the peers take over this
// node's records.
func (s *Syncer) Handover(ctx context.Context) {
	s.leaving.Store(true)
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for s.pending() > 0 {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// Leaving reports whether Handover was called.
func (s *Syncer) Leaving() bool { return s.leaving.Load() }

func (s *Syncer) pending() (n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.links {
		n += l.pending()
	}
	return n
}

// Stats returns the current statistics.
func (s *Syncer) Stats() Stats {
	c := &s.counters
	out := Stats{
		Ready: s.Ready(), Sent: c.sent.Load(), Received: c.received.Load(), Refused: c.rejected.Load(), Errors: c.errors.Load(),
		Digests: c.digests.Load(), Mismatches: c.mismatches.Load(), Repaired: c.repaired.Load(), Adopted: c.adopted.Load(),
		Tombs: s.tombstones.len(), Pending: map[string]int{},
	}
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	for addr, l := range s.links {
		out.Pending[addr] = l.pending()
		out.Lag = max(out.Lag, l.lag(now))
	}
	return out
}

// Take merges records restored from this node's checkpoint.
func (s *Syncer) Take(recs []Record) { s.mergeRecords(s.opt.Members.Self(), recs) }

// Gone returns the version of the tombstone for id, if any node removed the record recently.
func (s *Syncer) Gone(id string) (at Version, ok bool) {
	r, _ := s.tombstones.superseding(id, Version{})
	return r.Version, r.Gone
}

// EachGone calls fn for each tombstone until fn returns false.
func (s *Syncer) EachGone(fn func(id string, at Version) bool) {
	for _, id := range s.tombstones.ids() {
		if at, ok := s.Gone(id); ok && !fn(id, at) {
			return
		}
	}
}
