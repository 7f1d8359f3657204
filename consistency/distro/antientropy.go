package distro

import (
	"context"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/lease"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/persistence/sleep"
)

// runAntiEntropy periodically compares this node's records with each peer's replicas. It also
// expires tombstones and the records of unreachable nodes.
func (s *Syncer) runAntiEntropy(ctx context.Context) {
	var degraded time.Time // when a member was last seen down
	sleep.Every(ctx, s.opt.Verify, func() {
		now := time.Now()
		if v := s.opt.Members.View(); len(v.Peers()) < len(v.Members)-1 {
			degraded = now
		}
		sweepTime := now
		if now.Sub(degraded) < tombstoneTTL { // An earlier sweep time retains the tombstones for the member that was down.
			sweepTime = now.Add(-max(tombstoneExtraTTL, s.opt.Hold))
		}
		s.tombstones.sweep(sweepTime)
		s.rotateRecent()
		s.expirePasses()
		s.expireUnreachable()
		s.verifyAll()
	})
}

// verifyAll runs an anti-entropy round with all peers concurrently.
func (s *Syncer) verifyAll() {
	s.mu.Lock()
	links := make([]*link, 0, len(s.links))
	for _, l := range s.links {
		links = append(links, l)
	}
	s.mu.Unlock()
	var wg sync.WaitGroup
	for _, l := range links {
		wg.Go(func() { s.verifyPeer(l.ctx, l) })
	}
	wg.Wait()
}

// expireUnreachable removes the records whose home node has left, has shut down or has been down for
// Options.Hold, once nothing has renewed them for Options.Lost. It creates no tombstones, because a
// node that was only partitioned still has valid records.
func (s *Syncer) expireUnreachable() {
	v := s.opt.Members.View()
	var gone []Record
	s.records.each(s.unreachable(v), bucketRange(0, numBuckets), func(e Entry) bool {
		if s.since(e.lastRenewed()) >= s.opt.Lost+e.Allowance {
			gone = append(gone, Record{ID: e.ID, Home: e.Home, Version: e.Version, Gone: true})
		}
		return false
	})
	if len(gone) > 0 {
		s.opt.Logger.Info("removing ephemeral instances owned by nodes that are down", "count", len(gone))
		s.opt.Store.Merge(v.Self, gone)
	}
}

// since returns the listening time since t.
func (s *Syncer) since(t time.Time) time.Duration { return s.opt.Leases.Since(lease.At(t)) }

// maxDigestAttempts limits the digests sent to one peer in an anti-entropy round.
const maxDigestAttempts = 4

// verifyPeer runs an anti-entropy round with one peer. It does nothing until this node is ready.
func (s *Syncer) verifyPeer(ctx context.Context, l *link) {
	if !s.Ready() { // This node's records may be incomplete.
		return
	}
	mismatched := bucketRange(0, numBuckets)
	for attempt := 1; ; attempt++ {
		v := s.opt.Members.View()
		roundStart := s.clock.Next(0) // a new revision, which is later than any that this node has seen
		if !s.exchangeDigest(ctx, l, v, roundStart, mismatched) || mismatched.count() == 0 {
			return
		}
		// A change in flight makes its bucket differ briefly. With many records, sending another
		// digest is cheaper than listing those buckets.
		recordsToList := mismatched.count() * s.records.size() / numBuckets // an estimate
		if attempt == maxDigestAttempts || recordsToList <= recordsPerMessage {
			s.counters.mismatches.Add(uint64(mismatched.count())) //nolint:gosec // never negative
			s.repairBuckets(ctx, l, v, roundStart, mismatched)
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(2 * s.opt.Batch):
		}
	}
}

// exchangeDigest sends the checksums of the records that this node owns, and removes the buckets
// that match from the mismatched set. It returns false if the call fails.
func (s *Syncer) exchangeDigest(ctx context.Context, l *link, v *cluster.View, roundStart uint64, mismatched *bucketSet) bool {
	w := newWriter(8 * (numBuckets + 2))
	w.uvarint(roundStart)
	w.checksums(s.records.checksums(ownedBy(v, v.Self)))
	out, err := s.call(ctx, l, rpcDigest, w.b)
	if err != nil {
		return false
	}
	s.counters.digests.Add(1)
	r := newReader(out)
	mismatched.intersect(new(r.bucketSet()))
	return !r.Failed()
}

func (s *Syncer) call(ctx context.Context, l *link, kind string, body []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	out, err := s.opt.Peer.Call(ctx, l.peerAddr, kind, body)
	if err != nil && ctx.Err() == nil && peer.CodeOf(err) != codeNotReady {
		s.counters.errors.Add(1)
		s.opt.Logger.Debug("digest request failed", "by", l.member, "call", kind, "error", err)
	}
	return out, err
}

// repairBuckets reconciles the buckets that differ, several per message. A message always lists
// whole buckets, because the peer concludes that this node lacks any unlisted record.
func (s *Syncer) repairBuckets(ctx context.Context, l *link, v *cluster.View, roundStart uint64, mismatched *bucketSet) {
	var buckets bucketSet
	const withLive = true
	step := s.bucketsPerMessage(withLive)
	remaining := mismatched.count()
	for b := range mismatched.all() {
		buckets.add(b)
		remaining--
		if buckets.count() < step && remaining > 0 {
			continue
		}
		if !s.exchangeVersions(ctx, l, v, roundStart, &buckets) {
			return
		}
		buckets = bucketSet{}
	}
}

const maxBucketsPerMessage = 64

// bucketsPerMessage returns the number of buckets that hold about recordsPerMessage items. It counts
// the tombstones and, if withLive is set, the live records.
func (s *Syncer) bucketsPerMessage(withLive bool) int {
	count := s.tombstones.len() + 1 // never 0, because it is a divisor
	if withLive {
		count += s.records.size()
	}
	return min(max(recordsPerMessage*numBuckets/count, 1), maxBucketsPerMessage)
}

// exchangeVersions sends the versions of this node's records in the given buckets, and executes the
// peer's repairPlan. It returns false if the call fails.
func (s *Syncer) exchangeVersions(ctx context.Context, l *link, v *cluster.View, roundStart uint64, buckets *bucketSet) bool {
	w := newWriter(initialMessageBytes)
	w.uvarint(roundStart)
	w.bucketSet(*buckets)
	s.records.each(ownedBy(v, v.Self), buckets, func(e Entry) bool {
		w.header(recordHeader{id: e.ID, home: e.Home, Version: e.Version})
		return false
	})
	out, err := s.call(ctx, l, rpcList, w.b)
	if err != nil {
		return false
	}
	plan, err := readRepairPlan(out)
	if err != nil {
		return false
	}
	l.enqueue(plan.needed...)
	s.counters.repaired.Add(uint64(len(plan.needed)))
	if len(plan.tombstones) > 0 {
		s.mergeRecords(l.member, plan.tombstones)
	}
	s.handleOffers(ctx, l, plan.offers)
	return true
}

// repairPlan is a peer's response to a list of record versions.
type repairPlan struct {
	needed     []string       // IDs that are missing or outdated on the peer
	tombstones []Record       // the peer's tombstones that supersede listed records; once decoded, also their successors
	offers     []recordHeader // the peer's records that are unlisted or newer
}

func (p *repairPlan) encode(s *Syncer) []byte {
	w := newWriter(initialMessageBytes)
	w.uvarint(uint64(len(p.needed)))
	for _, id := range p.needed {
		w.str(id)
	}
	var records messageWriter
	var count uint64
	for _, r := range p.tombstones {
		count += s.writeRecord(&records, r)
	}
	w.uvarint(count)
	w.b = append(w.b, records.b...)
	for _, m := range p.offers {
		w.header(m)
	}
	return w.b
}

func readRepairPlan(b []byte) (a repairPlan, err error) {
	r := newReader(b)
	for n := r.Uvarint(); n > 0 && !r.Failed(); n-- {
		a.needed = append(a.needed, r.Text())
	}
	for n := r.Uvarint(); n > 0 && !r.Failed(); n-- {
		a.tombstones = append(a.tombstones, r.record())
	}
	for r.More() {
		a.offers = append(a.offers, r.header())
	}
	return a, r.err()
}

// handleOffers resolves the records that a peer offered. If this node has a newer record or a
// superseding tombstone, it sends that state to the peer. If it lacks the record or has an older
// one, it fetches and adopts the peer's record. A record that is bound to this node is never
// adopted; it gets a tombstone once this node has run for Options.Lost.
func (s *Syncer) handleOffers(ctx context.Context, l *link, offers []recordHeader) {
	var want []string
	for _, m := range offers {
		s.clock.See(m.Rev)
		rec, have := s.opt.Store.Encode(m.id)
		_, superseded := s.tombstones.superseding(m.id, m.Version)
		switch {
		case superseded, have && rec.Later(m.Version):
			l.enqueue(m.id) // The peer is behind.
		case have && rec.Rev == m.Rev: // The nodes already agree.
		case m.home == s.opt.Members.Self():
			// The record belongs to a connection that closed without the peer noticing, or to this
			// node's previous run. Shortly after a restart, its client may still be reconnecting.
			if s.since(s.startedAt) >= s.opt.Lost {
				now := time.Now()
				s.tombstones.add(Record{ID: m.id, Rev: m.Rev, Heard: now, Seen: now}, now)
				l.enqueue(m.id)
			}
		default:
			want = append(want, m.id)
		}
	}
	if len(want) == 0 {
		return
	}
	recs, err := s.fetchRecords(ctx, l, want)
	if err != nil {
		return
	}
	s.counters.adopted.Add(uint64(len(recs)))
	s.mergeRecords(l.member, recs)
	for _, r := range recs { // As the owner, replicate the adopted records.
		s.Changed(r.ID)
	}
}

// fetchRecords requests records by ID. An ID that has been removed meanwhile yields its tombstone,
// or nothing.
func (s *Syncer) fetchRecords(ctx context.Context, l *link, ids []string) (out []Record, err error) {
	for len(ids) > 0 {
		w := newWriter(initialMessageBytes)
		for _, id := range ids {
			w.str(id)
		}
		b, err := s.call(ctx, l, rpcFetch, w.b)
		if err != nil {
			return out, err
		}
		r := newReader(b)
		done := r.Uvarint()
		for r.More() {
			out = append(out, r.record())
		}
		if r.Failed() || done == 0 || done > uint64(len(ids)) {
			return out, errMalformedMessage
		}
		ids = ids[done:]
	}
	return out, nil
}

func (s *Syncer) registerHandlers() {
	n := s.opt.Peer
	n.Handle(rpcSync, s.handleSync)
	n.Handle(rpcDigest, s.handleDigest)
	n.Handle(rpcList, s.handleList)
	n.Handle(rpcFetch, s.handleFetch)
	n.Handle(rpcDump, s.handleDump)
	n.Handle(rpcFlush, s.handleFlush)
	n.Handle(rpcCompleteFor, s.handleCompleteFor)
}

// callerAddr returns the member address of the node that made the RPC.
func callerAddr(ctx context.Context) (string, error) {
	id, ok := peer.From(ctx)
	if !ok || id.Member == "" {
		return "", peer.Errorf(peer.BadRequest, "caller has no member address")
	}
	return id.Member, nil
}

func badRequestError(err error) error { return peer.Errorf(peer.BadRequest, "%v", err) }
