package distro

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/consistency/lease"
	"github.com/pharos-registry/pharos/test/support/schedule"
)

// indexedStore is a Store with an Index. It holds only entries, without data.
type indexedStore struct {
	Store

	all       map[string]*indexedRecord
	index     *Index[*indexedRecord]
	described int
}

type indexedRecord struct {
	Entry

	listing Listing[*indexedRecord]
}

func newIndexedStore() *indexedStore {
	s := &indexedStore{all: map[string]*indexedRecord{}}
	s.index = NewIndex(&Syncer{}, func(x *indexedRecord) (Entry, bool) {
		s.described++
		return x.Entry, true
	})
	return s
}

func (s *indexedStore) put(e Entry) {
	x := s.all[e.ID]
	if x == nil {
		x = &indexedRecord{}
		s.all[e.ID] = x
	}
	x.Rev, x.ID, x.Tag, x.Home = e.Rev, e.ID, e.Tag, e.Home
	s.index.Put(&x.listing, x, e)
}

func (s *indexedStore) drop(id string) {
	if x := s.all[id]; x != nil {
		s.index.Drop(&x.listing, id)
		delete(s.all, id)
	}
}

func (s *indexedStore) Each(fn func(Entry) bool) {
	for _, x := range s.all {
		fn(x.Entry)
	}
}

func (s *indexedStore) Renew(match func(Entry) bool, at time.Time) {
	for _, x := range s.all {
		if match(x.Entry) {
			x.Seen = at
		}
	}
}

// Through random writes, confirmations and membership changes, an Index has the same checksums,
// records and confirmation times as a full scan.
func TestIndexMatchesFullScan(t *testing.T) {
	var ids []string // of three buckets, so that the records share groups
	for i := 0; len(ids) < 120; i++ {
		if id := fmt.Sprintf("10.0.0.1:%d", i); bucketOf(id) < 3 {
			ids = append(ids, id)
		}
	}
	schedule.Each(t, 5, func(t *testing.T, seed uint64) { //nolint:thelper // the body of a test
		synctest.Test(t, func(t *testing.T) { compareWithScan(t, rand.New(rand.NewPCG(seed, 2)), ids) })
	})
}

func compareWithScan(t *testing.T, r *rand.Rand, ids []string) {
	t.Helper()
	s, members := newIndexedStore(), []string{"a", "b", "c", "d", "e"}
	alive := members
	for step := range 500 {
		time.Sleep(time.Duration(r.IntN(2)) * time.Millisecond) // events can share a timestamp
		for range r.IntN(8) {
			if id := ids[r.IntN(len(ids))]; r.IntN(3) == 0 {
				s.drop(id)
			} else {
				s.put(Entry{ID: id, Tag: id, Home: []string{"", "", "", "a", "e"}[r.IntN(5)], Rev: r.Uint64()})
			}
		}
		if r.IntN(8) == 0 {
			alive = slices.DeleteFunc(slices.Clone(members), func(m string) bool { return m != "c" && r.IntN(2) == 0 })
		}
		owner, in, matched := members[r.IntN(len(members))], bucketRange(r.IntN(2), 2+r.IntN(2)), r.IntN(2) == 0
		of, found := ownedAmong(alive, owner), [2]map[string]uint64{{}, {}}
		for i, l := range []recordFinder{s.index, storeScanner{s}} {
			if matched {
				l.confirm(of, in, time.Now())
			}
			l.each(of, in, func(e Entry) bool { found[i][e.ID] = e.Rev; return e.Rev%5 == 0 })
		}
		var want checksums
		for id, x := range s.all {
			if x.Home == owner || (x.Home == "" && pickOwner(alive, "", x.Tag) == owner) {
				want.add(id, x.Rev)
			}
			if got := x.listing.Seen(); got != lease.At(x.Seen) {
				t.Fatalf("step %d: %s was confirmed at %d, want %d", step, id, got, lease.At(x.Seen))
			}
		}
		if !maps.Equal(found[0], found[1]) || *s.index.checksums(of) != want || s.index.size() != len(s.all) {
			t.Fatalf("step %d: the index differs from the scan; they found %d and %d records", step, len(found[0]), len(found[1]))
		}
	}
	for id := range s.all {
		s.drop(id)
	}
	for b := range s.index.buckets {
		if s.index.buckets[b].blocks != nil || len(s.index.buckets[b].groups) > 0 {
			t.Fatalf("the empty bucket %d keeps its memory", b)
		}
	}
}

// The work of an anti-entropy round without differences does not depend on the record count.
func TestIdleRoundReadsOnlyGroups(t *testing.T) {
	s, visits := newIndexedStore(), 0
	for i := range 20_000 {
		id := fmt.Sprintf("10.0.0.1:%d", i)
		s.put(Entry{ID: id, Tag: id})
	}
	const owners, operations = 3, 3
	none, all := ownerFilter{func(ownerKey) bool { visits++; return false }, owners}, bucketRange(0, numBuckets)
	s.index.checksums(none)
	s.index.confirm(none, all, time.Now())
	s.index.each(none, all, func(Entry) bool { return false })
	if limit := operations * owners * numBuckets; visits > limit {
		t.Errorf("%d visits, want at most %d", visits, limit)
	}
}

// A digest reads no records from the store, and a list reads only the records in its buckets.
func TestIndexReadsOnlyRequestedBuckets(t *testing.T) {
	s, want := newIndexedStore(), 0
	for i := range 10_000 {
		id := fmt.Sprintf("10.0.0.1:%d", i)
		s.put(Entry{ID: id, Tag: id})
		if bucketOf(id) == 7 {
			want++
		}
	}
	s.index.checksums(anyOwner())
	s.index.confirm(anyOwner(), bucketRange(0, numBuckets), time.Now())
	s.index.each(anyOwner(), bucketRange(7, 8), func(Entry) bool { return false })
	if s.described != want || want == 0 {
		t.Errorf("%d records were visited, not %d", s.described, want)
	}
}
