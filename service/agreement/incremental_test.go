package agreement

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
)

// Incremental and computed checksums must match, because a cluster may have nodes of both kinds.
func TestIncrementalChecksumsMatchComputed(t *testing.T) {
	r, all, kept := rand.New(rand.NewPCG(5, 1)), map[string]uint64{}, &Kept{}
	for range 2000 {
		key, digest := strconv.Itoa(r.IntN(500)), r.Uint64N(4)
		kept.Change(key, all[key], digest)
		if all[key] = digest; digest == 0 {
			delete(all, key)
		}
	}
	if got, want := new(checksumCache).get(&Source{Kept: kept}), new(checksumCache).get(&Source{Each: maps.All(all)}); !slices.Equal(got, want) {
		t.Errorf("kept %v, computed %v", got, want)
	}
}
