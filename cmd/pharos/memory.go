package main

import (
	"context"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/persistence/sleep"
)

// smallHeapBytes is the heap size below which a garbage collection at startup takes only a few
// milliseconds.
const smallHeapBytes = 64 << 20

// These constants bound the garbage allowed on top of the live heap. A collection's cost is
// proportional to the live heap. A small heap can afford a high GOGC, but on a large heap that
// would waste memory.
const (
	minGarbageBytes = 16 << 20
	maxGarbageBytes = 48 << 20
	maxGCPercent    = 400
	minGCPercent    = 35
)

// tuneMemory releases startup memory if the heap is small, keeps GOGC adapted to the heap size,
// and, until ctx is canceled, releases memory after each allocation burst. It does not block. Call
// it once the instances are loaded. It does nothing if GOGC or GOMEMLIMIT is set.
func tuneMemory(ctx context.Context, environment []string) {
	isOverride := func(v string) bool { return strings.HasPrefix(v, "GOGC=") || strings.HasPrefix(v, "GOMEMLIMIT=") }
	if slices.ContainsFunc(environment, isOverride) {
		return
	}
	if readMetric("/memory/classes/heap/objects:bytes") < smallHeapBytes {
		debug.FreeOSMemory() // memory needed only during startup
		releaseStartupPages()
	}
	// Much of the startup heap may be live. Set GOGC from its size now, or too much garbage would
	// accumulate before the first collection.
	first := gcPercent(readMetric("/gc/heap/live:bytes"))
	debug.SetGCPercent(first)
	retuneAfterGC(new(gcTuner{percent: first, lastGC: time.Now()}))
	go releaseAfterBursts(ctx)
}

// gcTuner holds the GOGC value that was set last.
type gcTuner struct {
	percent int
	lastGC  time.Time
}

// GOGC is halved for a live heap of up to cheapGCBytes while collections are at least rareGCInterval apart.
// Such collections need little CPU time. If the load rises, the next collection restores the full GOGC.
const (
	cheapGCBytes   = 32 << 20
	rareGCInterval = 2 * time.Second
)

// nextPercent returns the GOGC value after a collection that ended at now.
func (t *gcTuner) nextPercent(live uint64, now time.Time) int {
	rare := now.Sub(t.lastGC) >= rareGCInterval
	t.lastGC = now
	if rare && live <= cheapGCBytes {
		return gcPercent(live) / 2
	}
	return gcPercent(live)
}

// retuneAfterGC arranges for GOGC to be adjusted after every garbage collection. It allocates a
// sentinel that is unreachable immediately, so the next collection runs the sentinel's cleanup,
// which adjusts GOGC and calls retuneAfterGC again.
func retuneAfterGC(t *gcTuner) {
	sentinel := new([16]byte)
	runtime.AddCleanup(sentinel, func(t *gcTuner) {
		// SetGCPercent briefly stops the world, so skip changes below about 10%.
		if p := t.nextPercent(readMetric("/gc/heap/live:bytes"), time.Now()); p*10 < t.percent*9 || p*9 > t.percent*10 {
			debug.SetGCPercent(p)
			t.percent = p
		}
		retuneAfterGC(t)
	}, t)
}

// gcPercent returns the GOGC value for a live heap of the given size in bytes.
func gcPercent(live uint64) int {
	if live == 0 {
		return maxGCPercent
	}
	garbage := min(max(live, minGarbageBytes), maxGarbageBytes)
	percent := garbage * 100 / live
	return int(max(min(percent, maxGCPercent), minGCPercent))
}

const (
	// burstCheckInterval is how long allocation must stay low for a burst to count as over.
	burstCheckInterval = 2 * time.Second
	// forcedGCInterval is the period of the runtime's forced collections.
	forcedGCInterval = 2 * time.Minute
	// minReleaseBytes is the heap size below which releasing memory is not worthwhile.
	minReleaseBytes = 3 * minGarbageBytes
)

// releaseAfterBursts returns memory to the operating system as soon as an allocation burst ends.
// The runtime alone would need up to two forced collections.
func releaseAfterBursts(ctx context.Context) {
	var b burstDetector
	sleep.Every(ctx, burstCheckInterval, func() {
		retained := readMetric("/memory/classes/heap/objects:bytes") + readMetric("/memory/classes/heap/free:bytes")
		if b.burstEnded(readMetric("/gc/heap/allocs:bytes"), readMetric("/gc/heap/live:bytes"), retained) {
			debug.FreeOSMemory()
		}
	})
}

// burstDetector records the cumulative allocated bytes at the last check and at the end of the last
// burst.
type burstDetector struct{ atLastCheck, atLastBurstEnd uint64 }

// burstEnded reports whether an allocation burst has just ended. It is called every
// burstCheckInterval with the total bytes allocated so far, and the current live and retained heap
// bytes. A burst allocates enough to justify a collection. It ends when allocation is so slow that
// the next collection would be a forced one. burstEnded returns false while less than
// minReleaseBytes is retained.
func (d *burstDetector) burstEnded(allocated, live, retained uint64) bool {
	garbageBudget := max(minGarbageBytes, live*minGCPercent/100)
	perForcedGC := (allocated - d.atLastCheck) * uint64(forcedGCInterval/burstCheckInterval) // bytes, at the current rate
	quiet := perForcedGC < garbageBudget
	hadBurst := allocated-d.atLastBurstEnd >= garbageBudget
	d.atLastCheck = allocated
	if !quiet || !hadBurst || retained < minReleaseBytes {
		return false
	}
	d.atLastBurstEnd = allocated
	return true
}

// readMetric returns a uint64 runtime metric, or 0 if it is unavailable.
func readMetric(name string) uint64 {
	sample := []metrics.Sample{{Name: name}}
	metrics.Read(sample)
	if sample[0].Value.Kind() != metrics.KindUint64 {
		return 0
	}
	return sample[0].Value.Uint64()
}
