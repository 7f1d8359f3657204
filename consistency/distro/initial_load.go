package distro

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
)

const (
	maxDumpBytes   = 4 << 20 // a dump response adds no more buckets once it is this large
	dumpTimeout    = 10 * time.Second
	warmUpInterval = 500 * time.Millisecond
	// warmUpRounds is how many times every reachable peer must report that it is also starting
	// before this node concludes that the cluster has no records.
	warmUpRounds = 3
	// warmUpTimeout limits the wait for unresponsive peers. If such a peer has records and is only
	// partitioned, anti-entropy transfers them later.
	warmUpTimeout = 10 * time.Second
)

// WarmUp performs the initial load: it copies all records from a peer before this node serves any.
// It marks this node as ready when a peer has sent the records, when it is clear that no peer has
// any, or after warmUpTimeout. It fails only if ctx is canceled. [Syncer.Run] must already be
// running, so that changes made during the load are not missed.
func (s *Syncer) WarmUp(ctx context.Context) error {
	start := time.Now()
	answeredRounds := 0 // rounds in which no peer was unresponsive
	for {
		peers, unresponsive, completeFor, ok := s.loadFromAnyPeer(ctx)
		if unresponsive == 0 {
			answeredRounds++
		}
		if ok || peers == 0 || answeredRounds >= warmUpRounds || time.Since(start) >= warmUpTimeout {
			s.markReady(completeFor)
			return nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(warmUpInterval):
		}
	}
}

// markReady restores the checkpoint through Options.Recall, and lets this node start serving
// records. completeFor is how long the peer that supplied the initial load has had a complete copy
// of the records, or 0 if no peer supplied it.
func (s *Syncer) markReady(completeFor time.Duration) {
	complete := s.opt.Recall == nil || s.opt.Recall(completeFor)
	s.completeSince = time.Now()
	if complete {
		s.completeSince = s.completeSince.Add(-completeFor)
	}
	if !s.ready.Swap(true) {
		close(s.readyCh)
	}
	if !complete { // The peers may have started first, with fewer records than this node restored.
		s.verifyAll()
	}
}

// loadFromAnyPeer loads all records from the first peer that is ready. It returns the number of
// peers, the number of peers that appear to be up but did not respond, and how long the source peer
// has had a complete copy.
func (s *Syncer) loadFromAnyPeer(ctx context.Context) (peers, unresponsive int, completeFor time.Duration, ok bool) {
	v := s.opt.Members.View()
	for _, m := range v.Members {
		if m.Addr == v.Self {
			continue
		}
		peers++
		if m.State == cluster.Down {
			continue
		}
		n, err := s.loadFromPeer(ctx, m)
		if err == nil {
			s.opt.Logger.Info("loaded ephemeral instances and recent deregistrations from node", "from", m.Addr, "count", n)
			return peers, unresponsive, s.fetchCompleteFor(ctx, m), true
		}
		if peer.CodeOf(err) != codeNotReady {
			unresponsive++
		}
	}
	return peers, unresponsive, 0, false
}

// Scopes of a dump.
const (
	dumpAll      = 0
	dumpRemovals = 1 // only tombstones and recent changes
)

// loadFromPeer loads all records and tombstones from m, and returns how many it received. The
// tombstones follow the snapshot, so that they cover the records that were replaced meanwhile. If m
// cannot supply a snapshot, the dump includes the live records.
func (s *Syncer) loadFromPeer(ctx context.Context, m cluster.Member) (int, error) {
	defer s.loading.Store(false)
	if s.snapshots == nil {
		return s.loadDump(ctx, m, dumpAll)
	}
	live, err := s.loadSnapshot(ctx, m)
	switch {
	case peer.CodeOf(err) == codeUnknownPass:
		return s.loadDump(ctx, m, dumpAll)
	case err != nil:
		return live, err
	}
	removed, err := s.loadDump(ctx, m, dumpRemovals)
	return live + removed, err
}

// loadDump loads a dump from m, a range of buckets at a time, and returns its record count.
func (s *Syncer) loadDump(ctx context.Context, m cluster.Member, scope uint64) (int, error) {
	var recs, spare []Record
	var from uint64
	return s.mergePages(m, func() ([]Record, bool, error) {
		r, err := s.fetchPage(ctx, m, rpcDump, from, scope)
		if err != nil {
			return nil, false, err
		}
		next := r.Uvarint()
		recs, spare = spare, recs // The previous page may still be merging, so decode into the other buffer.
		recs = r.records(recs)
		if r.Failed() || next <= from {
			return nil, false, fmt.Errorf("%s: %w", m.Addr, errMalformedMessage)
		}
		from = next
		return recs, next < numBuckets, nil
	})
}

// mergePages merges the pages that fetch returns, and returns their record count. It fetches the
// next page while it merges the previous one, so fetch must alternate between two buffers.
func (s *Syncer) mergePages(m cluster.Member, fetch func() (recs []Record, more bool, err error)) (n int, _ error) {
	var merging sync.WaitGroup
	defer merging.Wait()
	for {
		recs, more, err := fetch()
		if err != nil {
			return n, err
		}
		s.loading.Store(!s.Ready()) // A Pull on a ready node is not an initial load.
		merging.Wait()
		merging.Go(func() { s.mergeRecords(m.Addr, recs) })
		n += len(recs)
		if !more {
			return n, nil
		}
	}
}

// fetchPage requests a page of a dump or a snapshot.
func (s *Syncer) fetchPage(ctx context.Context, m cluster.Member, kind string, args ...uint64) (*messageReader, error) {
	ctx, cancel := context.WithTimeout(ctx, dumpTimeout)
	defer cancel()
	w := newWriter(32)
	for _, arg := range args {
		w.uvarint(arg)
	}
	b, err := s.opt.Peer.Call(ctx, m.PeerAddr(), kind, w.b)
	return newReader(b), err
}

// pageResponse returns a message with the next position to request, and a copy of page.
func pageResponse(next uint64, page []byte) []byte {
	w := newWriter(len(page) + 16)
	w.uvarint(next)
	return append(w.b, page...)
}

// fetchCompleteFor returns how long m has had a complete copy of the records. It returns 0 if the
// request fails.
func (s *Syncer) fetchCompleteFor(ctx context.Context, m cluster.Member) time.Duration {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	b, err := s.opt.Peer.Call(ctx, m.PeerAddr(), rpcCompleteFor, newWriter(1).b)
	if err != nil {
		return 0
	}
	r := newReader(b)
	ms := r.Uvarint()
	return time.Duration(min(ms, maxAgeMillis)) * time.Millisecond
}

// handleCompleteFor responds with the number of milliseconds for which this node has had a complete
// copy of the records.
func (s *Syncer) handleCompleteFor(context.Context, []byte) ([]byte, error) {
	if !s.Ready() {
		return nil, peer.Errorf(codeNotReady, "the node is still starting")
	}
	w := newWriter(16)
	w.uvarint(uint64(max(time.Since(s.completeSince).Milliseconds(), 0)))
	return w.b, nil
}

// Pull loads all records from the member at addr. Use it to repair a node whose records still
// differ after several rounds of anti-entropy. It does not overwrite newer local records or restore
// deleted ones.
func (s *Syncer) Pull(ctx context.Context, addr string) (records int, err error) {
	m, ok := s.opt.Members.View().Member(addr)
	if !ok {
		return 0, fmt.Errorf("%s is not a member of the cluster", addr)
	}
	return s.loadFromPeer(ctx, m)
}

// handleDump responds with the records and tombstones of a range of buckets. The response starts
// with the number of the next bucket to request.
func (s *Syncer) handleDump(_ context.Context, b []byte) ([]byte, error) {
	if !s.Ready() {
		return nil, peer.Errorf(codeNotReady, "the node is still starting")
	}
	r := newReader(b)
	from := r.Uvarint()
	withLive := r.Uvarint() != dumpRemovals
	if r.Failed() || from >= numBuckets {
		return nil, badRequestError(errMalformedMessage)
	}
	s.noteDump()
	next := int(from)
	to := min(next+s.bucketsPerMessage(withLive), numBuckets)
	removed := s.tombstones.idsInBuckets(next, to)
	recs, _ := s.dumpBuffers.Get().(*messageWriter)
	defer s.dumpBuffers.Put(recs)
	recs.b = recs.b[:0]
	for ; next < to && len(recs.b) < maxDumpBytes; next++ {
		s.dumpBucket(recs, next, removed[next], withLive)
	}
	if next == numBuckets {
		s.appendRecent(recs)
	}
	return pageResponse(uint64(next), recs.b), nil
}

// dumpBucket writes the records of a bucket if withLive is set, and the state of its removed IDs.
func (s *Syncer) dumpBucket(w *messageWriter, bucket int, removed []string, withLive bool) {
	slices.Sort(removed)
	if withLive {
		s.records.eachRecord(bucket, func(rec Record) {
			// An ID can have both a record and a tombstone. The loop below writes whichever is current.
			if _, hasTombstone := slices.BinarySearch(removed, rec.ID); !hasTombstone {
				s.writeRecord(w, rec)
			}
		})
	}
	for _, id := range slices.Compact(removed) {
		if rec, ok := s.resolveState(id); ok {
			s.writeRecord(w, rec)
		}
	}
}
