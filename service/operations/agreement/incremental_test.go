package agreement

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// Incremental and computed checksums must match, because a cluster may have nodes of both kinds.
func TestIncrementalChecksumsMatchComputed(t *testing.T) {
	r, all, kept := rand.New(rand.NewPCG(5, 1)), map[string]uint64{}, &Kept{}
	for range 2000 {
		key, digest := strconv.Itoa(r.IntN(500)), r.Uint64N(4)
		kept.Change(key, all[key], digest)
		all[key] = digest
		if digest == 0 {
			delete(all, key)
		}
	}
	if got, want := new(checksumCache).get(&Source{Kept: kept}), new(checksumCache).get(&Source{Each: maps.All(all)}); !slices.Equal(got, want) {
		t.Errorf("kept %v, computed %v", got, want)
	}
}

func TestUnchangedSourceIsNotScanned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var cache checksumCache
		var changed atomic.Bool
		scans := 0
		s := &Source{Each: func(func(string, uint64) bool) { scans++ }, Changed: func() bool { return changed.Swap(false) }}
		for _, step := range []struct {
			name   string
			wait   time.Duration
			change bool
			scans  int
		}{
			{"first use", 0, false, 1},
			{"change within the TTL", 0, true, 1},
			{"after the TTL", checksumTTL, false, 2},
			{"idle", time.Hour, false, 2},
			{"later change", 0, true, 3},
		} {
			time.Sleep(step.wait)
			changed.CompareAndSwap(false, step.change)
			cache.get(s)
			if scans != step.scans {
				t.Errorf("%s: %d scans, want %d", step.name, scans, step.scans)
			}
		}
	})
}
