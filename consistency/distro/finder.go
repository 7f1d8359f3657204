package distro

import (
	"slices"
	"time"

	"github.com/pharos-registry/pharos/consistency/cluster"
)

// recordFinder selects a Store's records by owner and bucket. Index and storeScanner implement it.
type recordFinder interface {
	// size returns the number of records, or 0 if the number is unknown.
	size() int
	checksums(of ownerFilter) *checksums
	// confirm marks the selected records as confirmed by another node at the given time.
	confirm(of ownerFilter, in *bucketSet, at time.Time)
	// each calls fn for each selected record, and confirms the record if fn returns true. fn must
	// not call the Store.
	each(of ownerFilter, in *bucketSet, fn func(Entry) (confirmed bool))
	// eachRecord calls fn with each record of a bucket. fn must not retain the record's Data.
	eachRecord(bucket int, fn func(Record))
}

// ownerKey is the input from which a record's owner is computed, independent of the current
// membership. A positive key is a tag hash plus one, and a negative key identifies a home node.
type ownerKey int64

func ownerKeyOf(e Entry) ownerKey {
	if e.Home != "" {
		return homeKey(e.Home)
	}
	return ownerKey(tagHash(e.Tag)) + 1
}

func homeKey(addr string) ownerKey { return -ownerKey(fnv(addr)>>2) - 1 }

// reduce returns the lowest key that has the same owner as k among ringSize live members.
func (k ownerKey) reduce(ringSize uint32) ownerKey {
	if k < 0 {
		return k
	}
	return ownerKey(uint32(k-1)%max(ringSize, 1)) + 1 //nolint:gosec // a 31-bit hash
}

// ownerFilter selects records by their owner key.
type ownerFilter struct {
	match    func(ownerKey) bool
	ringSize uint32 // the live member count that match assumes; 0 if it treats all tags alike
}

func anyOwner() ownerFilter { return ownerFilter{match: func(ownerKey) bool { return true }} }

// ownedBy selects the records that the member at addr owns in v: those bound to it, and the unbound
// records whose tag hashes to it. For tags, the result must agree with the function Owner.
func ownedBy(v *cluster.View, addr string) ownerFilter {
	alive := v.Alive()
	if len(alive) == 0 {
		alive = []string{v.Self}
	}
	return ownedAmong(alive, addr)
}

// ownedAmong is like ownedBy, for a sorted, nonempty list of live members.
func ownedAmong(alive []string, addr string) ownerFilter {
	home := homeKey(addr)
	// position is the reduced key of the tags that addr owns. If addr is not alive, it is 0, which no key matches.
	position := ownerKey(slices.Index(alive, addr) + 1)
	ringSize := uint32(len(alive)) //nolint:gosec // a member count
	return ownerFilter{func(k ownerKey) bool { return k == home || k.reduce(ringSize) == position }, ringSize}
}

// unreachable selects the records whose home node has left the cluster, has shut down, or is down
// and has not responded for Options.Hold. Time before this node started does not count.
func (s *Syncer) unreachable(v *cluster.View) ownerFilter {
	retained := []ownerKey{homeKey(v.Self)}
	for i := range v.Members {
		m := &v.Members[i]
		withinHold := m.State == cluster.Down && !m.Stopped && min(s.since(m.Refresh), s.since(s.startedAt)) < s.opt.Hold
		if m.State != cluster.Down || withinHold {
			retained = append(retained, homeKey(m.Addr))
		}
	}
	return ownerFilter{match: func(k ownerKey) bool { return k < 0 && !slices.Contains(retained, k) }} // Only home keys are negative.
}

// storeScanner is the recordFinder for a Store without an Index. Each call scans all records.
type storeScanner struct{ store Store }

func (storeScanner) size() int { return 0 }

func (s storeScanner) checksums(of ownerFilter) *checksums {
	out := new(checksums)
	s.store.Each(func(e Entry) bool {
		if of.match(ownerKeyOf(e)) {
			out.add(e.ID, e.Rev)
		}
		return true
	})
	return out
}

func (s storeScanner) confirm(of ownerFilter, in *bucketSet, at time.Time) {
	s.store.Renew(func(e Entry) bool { return of.match(ownerKeyOf(e)) && in.has(bucketOf(e.ID)) }, at)
}

func (s storeScanner) eachRecord(bucket int, fn func(Record)) { encodeByID(s, s.store, bucket, fn) }

// encodeByID implements eachRecord by looking up each record in the Store.
func encodeByID(f recordFinder, store Store, bucket int, fn func(Record)) {
	var ids []string
	f.each(anyOwner(), bucketRange(bucket, bucket+1), func(e Entry) bool {
		ids = append(ids, e.ID)
		return false
	})
	for _, id := range ids {
		if rec, ok := store.Encode(id); ok {
			fn(rec)
		}
	}
}

func (s storeScanner) each(of ownerFilter, in *bucketSet, fn func(Entry) (confirmed bool)) {
	confirmed := map[string]bool{}
	s.store.Each(func(e Entry) bool {
		if of.match(ownerKeyOf(e)) && in.has(bucketOf(e.ID)) && fn(e) {
			confirmed[e.ID] = true
		}
		return true
	})
	if len(confirmed) > 0 {
		s.store.Renew(func(e Entry) bool { return confirmed[e.ID] }, time.Now())
	}
}
