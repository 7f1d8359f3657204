package distro

import (
	"context"
	"time"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
)

// codeNotReady is the error code of a node that has not finished its own initial load.
const codeNotReady = peer.FirstFree + 11

// handleSync merges a peer's changes, and responds with the local state of the records that it
// rejected.
func (s *Syncer) handleSync(ctx context.Context, b []byte) ([]byte, error) {
	from, err := callerAddr(ctx)
	if err != nil {
		return nil, err
	}
	recs, err := readRecords(b)
	if err != nil {
		return nil, badRequestError(err)
	}
	w := newWriter(64)
	for _, r := range s.mergeRecords(from, recs) {
		s.writeRecord(w, r)
	}
	return w.b, nil
}

// handleDigest compares the caller's bucket checksums with those of the local replicas of the
// caller's records. It confirms the replicas in matching buckets, and responds with the buckets
// that differ. During the initial load, it compares nothing and reports no differences.
func (s *Syncer) handleDigest(ctx context.Context, b []byte) ([]byte, error) {
	from, err := callerAddr(ctx)
	if err != nil {
		return nil, err
	}
	r := newReader(b)
	s.clock.See(r.Uvarint())
	remote := r.checksums()
	if r.Failed() {
		return nil, badRequestError(r.err())
	}
	var mismatched, same bucketSet
	if !s.loading.Load() { // During the initial load, a repair would only duplicate the dump.
		match := ownedBy(s.opt.Members.View(), from)
		for i, sum := range s.records.checksums(match) {
			if sum == remote[i] {
				same.add(i)
			} else {
				mismatched.add(i)
			}
		}
		s.records.confirm(match, &same, time.Now())
	}
	w := newWriter(8 * len(mismatched))
	w.bucketSet(mismatched)
	return w.b, nil
}

// handleList compares the caller's record versions in a set of buckets with the local ones, and
// responds with a repairPlan.
func (s *Syncer) handleList(ctx context.Context, b []byte) ([]byte, error) {
	from, err := callerAddr(ctx)
	if err != nil {
		return nil, err
	}
	r := newReader(b)
	roundStart := r.Uvarint()
	buckets := r.bucketSet()
	listed := map[string]recordHeader{}
	for r.More() {
		m := r.header()
		listed[m.id] = m
	}
	if r.Failed() {
		return nil, badRequestError(r.err())
	}
	if s.loading.Load() { // The digest preceded the dump, which a repair would only duplicate.
		return nil, peer.Errorf(codeNotReady, "the node is still starting")
	}
	plan := s.planRepair(s.opt.Members.View(), from, roundStart, &buckets, listed)
	return plan.encode(s), nil
}

// planRepair compares the local records in the given buckets with ownerRecords, the versions that
// their owner has listed. It modifies ownerRecords.
//
// An unlisted replica is offered back to its owner only if two conditions hold. Its revision
// predates roundStart, the owner's clock when the round began; and it is bound to the owner or was
// renewed recently.
func (s *Syncer) planRepair(v *cluster.View, owner string, roundStart uint64, buckets *bucketSet, ownerRecords map[string]recordHeader) (plan repairPlan) {
	now := time.Now()
	owned := ownedBy(v, owner)
	s.records.each(anyOwner(), buckets, func(e Entry) (confirmed bool) {
		m, listed := ownerRecords[e.ID]
		delete(ownerRecords, e.ID)
		switch {
		case listed && m.Rev == e.Rev:
			return true
		case listed && m.Later(e.Version):
			plan.needed = append(plan.needed, e.ID)
		case listed: // The replica is newer than the owner's record.
			plan.offers = append(plan.offers, recordHeader{id: e.ID, home: e.Home, Version: e.Version})
		case e.Rev >= roundStart || !owned.match(ownerKeyOf(e)):
			// The replica is too new to be listed, or has another owner.
		case e.Home == owner || now.Sub(e.lastRenewed()) < offerWindow+s.opt.Hold:
			plan.offers = append(plan.offers, recordHeader{id: e.ID, home: e.Home, Version: e.Version})
		}
		return false
	})
	for id, m := range ownerRecords { // This node has no replica of the remaining records.
		if gone, superseded := s.tombstones.superseding(id, m.Version); superseded {
			plan.tombstones = append(plan.tombstones, gone)
		} else {
			plan.needed = append(plan.needed, id)
		}
	}
	return plan
}

// handleFetch responds with as many of the requested records as fit in one chunk. The response
// starts with the number of requested IDs that it covers.
func (s *Syncer) handleFetch(_ context.Context, b []byte) ([]byte, error) {
	r := newReader(b)
	recs := newWriter(initialMessageBytes)
	done := uint64(0)
	for r.More() && len(recs.b) < maxChunkBytes {
		if rec, ok := s.resolveState(r.Text()); ok {
			s.writeRecord(recs, rec)
		}
		done++
	}
	if r.Failed() {
		return nil, badRequestError(r.err())
	}
	w := newWriter(len(recs.b) + 16)
	w.uvarint(done)
	w.b = append(w.b, recs.b[1:]...) // without the version byte of recs
	return w.b, nil
}
