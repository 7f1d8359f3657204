package distro

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
	"time"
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

// After random changes, an Index returns the same results as a full scan.
func TestIndexMatchesFullScan(t *testing.T) {
	r, s := rand.New(rand.NewPCG(1, 2)), newIndexedStore()
	for round := range int64(20) {
		for range 5000 {
			id := fmt.Sprintf("10.0.0.1:%d", r.IntN(40_000))
			if r.IntN(3) == 0 {
				s.drop(id)
			} else {
				s.put(Entry{ID: id, Tag: id, Home: []string{"", "", "a", "b"}[r.IntN(4)], Version: Version{Rev: r.Uint64()}})
			}
		}
		match := func(h ownerKey) bool { return h == homeKey("a") || h > 0 && int64(h)%3 == round%3 }
		in, at := bucketRange(r.IntN(numBuckets/2), numBuckets-r.IntN(numBuckets/2)), time.UnixMilli(1+round)
		found := [2]map[string]uint64{{}, {}}
		for i, l := range []recordFinder{s.index, storeScanner{s}} {
			l.confirm(match, in, at)
			l.each(match, in, func(e Entry) bool { found[i][e.ID] = e.Rev; return false })
		}
		if !maps.Equal(found[0], found[1]) || *s.index.checksums(match) != *(storeScanner{s}).checksums(match) || s.index.size() != len(s.all) {
			t.Fatalf("round %d: they differ; %d and %d were found", round, len(found[0]), len(found[1]))
		}
		for id, x := range s.all {
			if got := x.listing.Seen(); got != max(x.Seen.UnixMilli(), 0) {
				t.Fatalf("round %d: %s was confirmed at %d, not %v", round, id, got, x.Seen)
			}
		}
	}
	for id := range s.all {
		s.drop(id)
	}
	for b := range s.index.buckets {
		if s.index.buckets[b].blocks != nil {
			t.Fatalf("the empty bucket %d keeps its memory", b)
		}
	}
}

// A digest reads no records from the store, and a list reads only the records in its buckets.
func TestIndexReadsOnlyRequestedBuckets(t *testing.T) {
	s, want := newIndexedStore(), 0
	for i := range 10_000 {
		id := fmt.Sprintf("10.0.0.1:%d", i)
		if s.put(Entry{ID: id, Tag: id}); bucketOf(id) == 7 {
			want++
		}
	}
	s.index.checksums(anyOwner)
	s.index.confirm(anyOwner, bucketRange(0, numBuckets), time.Now())
	s.index.each(anyOwner, bucketRange(7, 8), func(Entry) bool { return false })
	if s.described != want || want == 0 {
		t.Errorf("%d records were visited, not %d", s.described, want)
	}
}
