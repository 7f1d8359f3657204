// Package schedule runs randomized tests by seed. Every test run covers a few seeds, a make target
// covers thousands, and any failure can be reproduced from its seed.
package schedule

import (
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"testing"

	"github.com/pharos-registry/pharos/test/support/need"
)

// Each calls run in a subtest for each of few consecutive seeds, and stops at the first failure.
// The default seeds are fixed, so that a random search cannot fail an unrelated change.
// PHAROS_SCHEDULES sets the number of seeds and selects a random first seed. PHAROS_SEED sets the
// first seed. Under make test without FULL, few is 1.
//
// Add each seed that has failed to regressions. These seeds run unless PHAROS_SEED is set.
func Each(t *testing.T, few int, run func(t *testing.T, seed uint64), regressions ...uint64) {
	t.Helper()
	runSeeds(t, Seeds(few), regressions, run)
}

// EachCheap is like Each, for schedules that are so fast that make test runs all of them.
func EachCheap(t *testing.T, count int, run func(t *testing.T, seed uint64), regressions ...uint64) {
	t.Helper()
	runSeeds(t, consecutiveSeeds(count), regressions, run)
}

// Seeds returns the consecutive seeds that Each would run, for a test that distributes them itself.
func Seeds(few int) []uint64 {
	if need.Quick() {
		few = 1
	}
	return consecutiveSeeds(few)
}

func consecutiveSeeds(count int) []uint64 {
	count, first := max(count/seedDivisor, 1), uint64(1)
	if n, err := strconv.Atoi(os.Getenv("PHAROS_SCHEDULES")); err == nil {
		count, first = n, rand.Uint64N(1<<32)
	}
	if s, err := strconv.ParseUint(os.Getenv("PHAROS_SEED"), 10, 64); err == nil {
		first = s
	}
	var seeds []uint64
	for i := range count {
		seeds = append(seeds, first+uint64(i))
	}
	return seeds
}

func runSeeds(t *testing.T, seeds, regressions []uint64, run func(t *testing.T, seed uint64)) {
	t.Helper()
	if os.Getenv("PHAROS_SEED") == "" {
		seeds = slices.Concat(regressions, seeds)
	}
	for _, seed := range seeds {
		if !t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) { run(t, seed) }) {
			t.Fatalf("run it again with PHAROS_SEED=%d PHAROS_SCHEDULES=1", seed)
		}
	}
}
