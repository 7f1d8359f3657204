package distro

import (
	"context"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
)

// runAntiEntropy periodically compares this node's records with each peer's replicas. It also
// expires tombstones and orphaned records.
func (s *Syncer) verify(ctx context.Context) {
	tick := time.NewTicker(s.opt.Verify)
	defer tick.Stop()
	var degraded time.Time // when a member was last seen down
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		now := time.Now()
		if v := s.opt.Members.View(); len(v.Peers()) < len(v.Members)-1 {
			degraded = now
		}
		if now.Sub(degraded) < tombLife { // Extend the tombstones for the member that was down.
			now = now.Add(-max(tombExtension, s.opt.Hold))
		}
		s.tombs.sweep(now)
		s.ageRecent()
		s.expire()
		s.verifyAll()
	}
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
		wg.Go(func() { s.verifyOne(l.ctx, l) })
	}
	wg.Wait()
}

// expireOrphans removes the records bound to a node that has been down for too long. It creates no
// tombstones, because a node that was only partitioned still has valid records.
func (s *Syncer) expire() {
	v := s.opt.Members.View()
	now := time.Now()
	var gone []Record
	s.records.each(orphaned(v, s.began, now.Add(-s.opt.Hold)), span(0, buckets), func(e Entry) bool {
		if now.Sub(e.last()) >= s.opt.Lost {
			gone = append(gone, Record{ID: e.ID, Home: e.Home, Version: e.Version, Gone: true})
		}
		return false
	})
	if len(gone) > 0 {
		s.opt.Logger.Info("removing ephemeral instances owned by nodes that are down", "count", len(gone))
		s.opt.Store.Merge(v.Self, gone)
	}
}

// maxDigestAttempts limits the digests sent in one anti-entropy round.
const looks = 4

// verifyPeer runs an anti-entropy round with one peer.
func (s *Syncer) verifyOne(ctx context.Context, l *link) {
	if !s.Ready() { // This node's records may be incomplete.
		return
	}
	differ := span(0, buckets)
	for look := 1; ; look++ {
		v, stamp := s.opt.Members.View(), s.clock.Next(0)
		if !s.digest(ctx, l, v, stamp, differ) || differ.count() == 0 {
			return
		}
		// A change in flight makes its bucket differ briefly. With many records, sending another
		// digest is cheaper than listing those buckets.
		if look == looks || differ.count()*s.records.size()/buckets <= pieceRecords {
			s.count.mismatches.Add(uint64(differ.count())) //nolint:gosec // never negative
			s.mend(ctx, l, v, stamp, differ)
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(2 * s.opt.Batch):
		}
	}
}

// exchangeDigest sends the checksums of this node's records, and removes the matching buckets from
// differ. It returns false if the call fails.
func (s *Syncer) digest(ctx context.Context, l *link, v *cluster.View, stamp uint64, differ *bucketSet) bool {
	w := newWriter(8 * (buckets + 2))
	w.num(stamp)
	w.sums(s.records.sums(ownedBy(v, v.Self)))
	out, err := s.call(ctx, l, callDigest, w.b)
	if err != nil {
		return false
	}
	s.count.digests.Add(1)
	r := newReader(out)
	differ.keep(new(r.set()))
	return r.err == nil
}

func (s *Syncer) call(ctx context.Context, l *link, kind string, body []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	out, err := s.opt.Peer.Call(ctx, l.peerAddr, kind, body)
	if err != nil && ctx.Err() == nil {
		s.count.errors.Add(1)
		s.opt.Logger.Debug("digest request failed", "by", l.member, "call", kind, "error", err)
	}
	return out, err
}

// repairBuckets reconciles the buckets that differ, several per message. A message always lists
// whole buckets, because the peer concludes that this node lacks any unlisted record.
func (s *Syncer) mend(ctx context.Context, l *link, v *cluster.View, stamp uint64, differ *bucketSet) {
	var part bucketSet
	step, left := s.step(), differ.count()
	for b := range differ.all() {
		part.add(b)
		if left--; part.count() < step && left > 0 {
			continue
		}
		if !s.list(ctx, l, v, stamp, &part) {
			return
		}
		part = bucketSet{}
	}
}

const maxStep = 64

// bucketsPerMessage returns the number of buckets that hold about recordsPerMessage records.
func (s *Syncer) step() int {
	return min(max(pieceRecords*buckets/(s.records.size()+s.tombs.len()+1), 1), maxStep)
}

// exchangeList sends the versions of this node's records in the buckets of part, and executes the
// peer's repairPlan. It returns false if the call fails.
func (s *Syncer) list(ctx context.Context, l *link, v *cluster.View, stamp uint64, part *bucketSet) bool {
	w := newWriter(writerBytes)
	w.num(stamp)
	w.set(*part)
	s.records.each(ownedBy(v, v.Self), part, func(e Entry) bool {
		w.mention(mention{id: e.ID, home: e.Home, Version: e.Version})
		return false
	})
	out, err := s.call(ctx, l, callList, w.b)
	if err != nil {
		return false
	}
	a, err := readVerdict(out)
	if err != nil {
		return false
	}
	l.add(a.need...)
	s.count.repaired.Add(uint64(len(a.need)))
	if len(a.gone) > 0 {
		s.take(l.member, a.gone)
	}
	s.consider(ctx, l, a.offer)
	return true
}

// repairPlan is a peer's response to a list of record versions.
type verdict struct {
	need  []string  // IDs that are missing or outdated on the peer
	gone  []Record  // the peer's tombstones that supersede listed records
	offer []mention // the peer's records that are unlisted or newer
}

func (a *verdict) write() []byte {
	w := newWriter(writerBytes)
	w.num(uint64(len(a.need)))
	for _, id := range a.need {
		w.str(id)
	}
	w.num(uint64(len(a.gone)))
	for _, r := range a.gone {
		w.record(r)
	}
	for _, m := range a.offer {
		w.mention(m)
	}
	return w.b
}

func readVerdict(b []byte) (a verdict, err error) {
	r := newReader(b)
	for n := r.num(); n > 0 && r.err == nil; n-- {
		a.need = append(a.need, r.str())
	}
	for n := r.num(); n > 0 && r.err == nil; n-- {
		a.gone = append(a.gone, r.record())
	}
	for r.more() {
		a.offer = append(a.offer, r.mention())
	}
	return a, r.err
}

// handleOffers resolves the records that a peer offered. If this node has a newer record or a
// tombstone, it sends that to the peer. Otherwise, it fetches and adopts the peer's record, unless
// the record is bound to this node.
func (s *Syncer) consider(ctx context.Context, l *link, offers []mention) {
	var want []string
	for _, m := range offers {
		s.clock.See(m.Rev)
		rec, have := s.opt.Store.Encode(m.id)
		_, dead := s.tombs.ends(m.id, m.Version)
		switch {
		case dead, have && rec.Later(m.Version):
			l.add(m.id) // The peer is behind.
		case have && rec.Rev == m.Rev:
		case m.home == s.opt.Members.Self():
			// The record belongs to a connection that closed without the peer noticing, or to this
			// node's previous run. Shortly after a restart, its client may still be reconnecting.
			if time.Since(s.began) >= s.opt.Lost {
				now := time.Now()
				s.tombs.bury(m.id, Version{Rev: m.Rev, Heard: now, Seen: now}, now)
				l.add(m.id)
			}
		default:
			want = append(want, m.id)
		}
	}
	if len(want) == 0 {
		return
	}
	recs, err := s.fetch(ctx, l, want)
	if err != nil {
		return
	}
	s.count.adopted.Add(uint64(len(recs)))
	s.take(l.member, recs)
	for _, r := range recs { // As the owner, replicate the adopted records.
		s.Changed(r.ID)
	}
}

// fetchRecords requests records by ID. An ID that has been removed meanwhile yields its tombstone,
// or nothing.
func (s *Syncer) fetch(ctx context.Context, l *link, ids []string) (out []Record, err error) {
	for len(ids) > 0 {
		w := newWriter(writerBytes)
		for _, id := range ids {
			w.str(id)
		}
		b, err := s.call(ctx, l, callFetch, w.b)
		if err != nil {
			return out, err
		}
		r := newReader(b)
		done := r.num()
		for r.more() {
			out = append(out, r.record())
		}
		if r.err != nil || done == 0 || done > uint64(len(ids)) {
			return out, errWire
		}
		ids = ids[done:]
	}
	return out, nil
}

func (s *Syncer) serve() {
	n := s.opt.Peer
	n.Handle(callSync, s.servedSync)
	n.Handle(callDigest, s.servedDigest)
	n.Handle(callList, s.servedList)
	n.Handle(callFetch, s.servedFetch)
	n.Handle(callDump, s.handleDump)
	n.Handle(callFlush, s.servedFlush)
	n.Handle(callKnown, s.handleCompleteFor)
}

// callerAddr returns the member address of the node that made the RPC.
func sender(ctx context.Context) (string, error) {
	id, ok := peer.From(ctx)
	if !ok || id.Member == "" {
		return "", peer.Errorf(peer.BadRequest, "caller has no member address")
	}
	return id.Member, nil
}

func badMessage(err error) error { return peer.Errorf(peer.BadRequest, "%v", err) }
