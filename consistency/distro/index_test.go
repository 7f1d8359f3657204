package distro

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
	"time"
)

// indexedStore is a Store with an Index. It holds only entries, without data.
type shelf struct {
	Store

	all       map[string]*shelved
	index     *Index[*shelved]
	described int
}

type shelved struct {
	Entry

	listing Listing[*shelved]
}

func newShelf() *shelf {
	s := &shelf{all: map[string]*shelved{}}
	s.index = NewIndex(&Syncer{}, func(x *shelved) (Entry, bool) {
		s.described++
		return x.Entry, true
	})
	return s
}

func (s *shelf) put(e Entry) {
	x := s.all[e.ID]
	if x == nil {
		x = &shelved{}
		s.all[e.ID] = x
	}
	x.Rev, x.ID, x.Tag, x.Home = e.Rev, e.ID, e.Tag, e.Home
	s.index.Put(&x.listing, x, e)
}

func (s *shelf) drop(id string) {
	if x := s.all[id]; x != nil {
		s.index.Drop(&x.listing, id)
		delete(s.all, id)
	}
}

func (s *shelf) Each(fn func(Entry) bool) {
	for _, x := range s.all {
		fn(x.Entry)
	}
}

func (s *shelf) Renew(match func(Entry) bool, at time.Time) {
	for _, x := range s.all {
		if match(x.Entry) {
			x.Seen = at
		}
	}
}

// After random changes, an Index returns the same results as a full scan.
func TestIndexEqualsPasses(t *testing.T) {
	r, s := rand.New(rand.NewPCG(1, 2)), newShelf()
	for round := range int64(20) {
		for range 5000 {
			id := fmt.Sprintf("10.0.0.1:%d", r.IntN(40_000))
			if r.IntN(3) == 0 {
				s.drop(id)
			} else {
				s.put(Entry{ID: id, Tag: id, Home: []string{"", "", "a", "b"}[r.IntN(4)], Version: Version{Rev: r.Uint64()}})
			}
		}
		of := func(h holder) bool { return h == boundTo("a") || h > 0 && int64(h)%3 == round%3 }
		in, at := span(r.IntN(buckets/2), buckets-r.IntN(buckets/2)), time.UnixMilli(1+round)
		found := [2]map[string]uint64{{}, {}}
		for i, l := range []lookup{s.index, passes{s}} {
			l.confirm(of, in, at)
			l.each(of, in, func(e Entry) bool { found[i][e.ID] = e.Rev; return false })
		}
		if !maps.Equal(found[0], found[1]) || *s.index.sums(of) != *(passes{s}).sums(of) || s.index.size() != len(s.all) {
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
	for b := range s.index.parts {
		if s.index.parts[b].blocks != nil {
			t.Fatalf("the empty bucket %d keeps its memory", b)
		}
	}
}

// A digest reads no records from the store, and a list reads only the records in its buckets.
func TestIndexVisitsFew(t *testing.T) {
	s, want := newShelf(), 0
	for i := range 10_000 {
		id := fmt.Sprintf("10.0.0.1:%d", i)
		if s.put(Entry{ID: id, Tag: id}); bucketOf(id) == 7 {
			want++
		}
	}
	s.index.sums(anyHolder)
	s.index.confirm(anyHolder, span(0, buckets), time.Now())
	s.index.each(anyHolder, span(7, 8), func(Entry) bool { return false })
	if s.described != want || want == 0 {
		t.Errorf("%d records were visited, not %d", s.described, want)
	}
}
