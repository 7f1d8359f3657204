package hashset

import (
	"hash/maphash"
	"math/rand/v2"
	"testing"
)

func TestSetAgreesWithAMap(t *testing.T) {
	seed := maphash.MakeSeed()
	for name, hash := range map[string]func(int) uint64{
		"spread":    func(k int) uint64 { return maphash.Comparable(seed, k) },
		"colliding": func(k int) uint64 { return uint64(k%7) << 33 },
	} {
		rnd := rand.New(rand.NewPCG(1, 2))
		var got Set[int]
		want := map[int]*int{}
		for step := range 20_000 {
			k, grows := rnd.IntN(300), step/2000%2 == 0
			item := got.Find(hash(k), func(x *int) bool { return *x == k })
			switch {
			case item != want[k] || got.Len() != len(want):
				t.Fatalf("%s, step %d: found %v for %d among %d, want %v among %d", name, step, item, k, got.Len(), want[k], len(want))
			case item == nil && (grows || rnd.IntN(20) == 0):
				want[k] = &k
				got.Add(hash(k), &k)
			case !grows || rnd.IntN(20) == 0:
				delete(want, k)
				got.Remove(hash(k), new(k)) // a different item with the same key
				got.Remove(hash(k), item)
			}
			if len(got.items) > 5*got.Len()+2*minSlots {
				t.Fatalf("%s, step %d: %d slots for %d items", name, step, len(got.items), got.Len())
			}
		}
	}
}
