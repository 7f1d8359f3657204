package main

import (
	"context"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"slices"
	"strings"
	"time"
)

// smallHeapBytes is the heap size below which a garbage collection at startup takes only a few
// milliseconds.
const smallHeap = 64 << 20

// These constants bound the garbage allowed on top of the live heap. A collection's cost is
// proportional to the live heap. A small heap can afford a high GOGC, but on a large heap that
// would waste memory.
const (
	mostGarbage  = 16 << 20
	firstPercent = 400
	leastPercent = 35
)

// tuneMemory releases startup memory, adapts GOGC to the heap size, and releases memory after each
// allocation burst until ctx is canceled. Call it once the server is built. It does nothing if GOGC
// or GOMEMLIMIT is set.
func tuneMemory(ctx context.Context, environment []string) {
	said := func(v string) bool { return strings.HasPrefix(v, "GOGC=") || strings.HasPrefix(v, "GOMEMLIMIT=") }
	if slices.ContainsFunc(environment, said) {
		return
	}
	if heap("/memory/classes/heap/objects:bytes") < smallHeap {
		debug.FreeOSMemory() // memory needed only during startup
		unmapStart()
	}
	// Much of the startup heap may be live. Set GOGC from its size now, or too much garbage would
	// accumulate before the first collection.
	first := percent(heap("/gc/heap/live:bytes"))
	debug.SetGCPercent(first)
	afterCollection(new(tuner{percent: first}))
	go releaseAfterBursts(ctx)
}

// gcTuner holds the GOGC value that was set last.
type tuner struct{ percent int }

// retuneAfterGC adjusts GOGC after every collection. The sentinel is unreachable immediately, so
// the next collection runs its cleanup.
func afterCollection(t *tuner) {
	sentinel := new([16]byte)
	runtime.AddCleanup(sentinel, func(t *tuner) {
		// SetGCPercent briefly stops the world, so skip changes below about 10%.
		if p := percent(heap("/gc/heap/live:bytes")); p*10 < t.percent*9 || p*9 > t.percent*10 {
			debug.SetGCPercent(p)
			t.percent = p
		}
		afterCollection(t)
	}, t)
}

// gcPercent returns the GOGC value for a live heap of the given size in bytes.
func percent(live uint64) int {
	if live == 0 {
		return firstPercent
	}
	return int(max(min(mostGarbage*100/live, firstPercent), leastPercent))
}

const (
	// burstCheckInterval is how long allocation must stay low for a burst to count as over.
	quietEvery = 2 * time.Second
	// forcedGCInterval is the period of the runtime's forced collections.
	forcedEvery = 2 * time.Minute
	// minReleaseBytes is the heap size below which releasing memory is not worthwhile.
	leastHeld = 3 * mostGarbage
)

// releaseAfterBursts returns memory to the operating system as soon as an allocation burst ends.
// The runtime alone would need up to two forced collections.
func releaseAfterBursts(ctx context.Context) {
	tick := time.NewTicker(quietEvery)
	defer tick.Stop()
	var b bursts
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		held := heap("/memory/classes/heap/objects:bytes") + heap("/memory/classes/heap/free:bytes")
		if b.over(heap("/gc/heap/allocs:bytes"), heap("/gc/heap/live:bytes"), held) {
			debug.FreeOSMemory()
		}
	}
}

// burstDetector records the cumulative allocated bytes at the last check and at the end of the last
// burst.
type bursts struct{ seen, ended uint64 }

// burstEnded reports whether an allocation burst has just ended. It is called every
// burstCheckInterval with the cumulative allocated, live and retained heap bytes. A burst allocates
// enough to justify a collection. It ends when allocation is so slow that the next collection would
// be a forced one.
func (b *bursts) over(allocated, live, held uint64) bool {
	room := max(mostGarbage, live*leastPercent/100)
	quiet := (allocated-b.seen)*uint64(forcedEvery/quietEvery) < room
	b.seen = allocated
	if !quiet || allocated-b.ended < room || held < leastHeld {
		return false
	}
	b.ended = allocated
	return true
}

// readMetric returns a uint64 runtime metric, or 0 if it is unavailable.
func heap(figure string) uint64 {
	sample := []metrics.Sample{{Name: figure}}
	metrics.Read(sample)
	if sample[0].Value.Kind() != metrics.KindUint64 {
		return 0
	}
	return sample[0].Value.Uint64()
}
