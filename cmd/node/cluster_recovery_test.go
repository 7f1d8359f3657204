package node

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/schedule"
)

func TestSchedules(t *testing.T) {
	t.Parallel()
	t.Run("changes", testChangeSchedules)
	t.Run("recovery", testRecoverySchedules)
	t.Run("overlaps", testOverlapSchedules)
	t.Run("succession", testSuccession)
	t.Run("twin log", testTwinLog)
}

// testRecoverySchedules replaces any subset of three or five nodes on an external database, during
// partitions and database outages. See writeLedger and deployment.settle for the invariants. A seed
// determines the faults, but not the node IDs or the election timeouts.
func testRecoverySchedules(t *testing.T) {
	t.Parallel()
	db := startSharedDatabase(t)
	schedule.Each(t, need.Size(2, 4), func(t *testing.T, seed uint64) {
		t.Helper()
		r := rand.New(rand.NewPCG(seed, 0))
		db.simulate(t, []int{3, 3, 5}[r.IntN(3)], r.IntN(4) > 0, func(d *deployment) {
			steps := 1 + r.IntN(5)
			certainLoss := r.IntN(steps)
			for step := range steps {
				if step == certainLoss || r.IntN(4) == 0 {
					d.replace(podFate(r.IntN(int(podFates))), time.Duration(r.IntN(3))*time.Second, randomSubset(r, len(d.pods))...)
				} else {
					d.injectFault(r)
				}
				time.Sleep(time.Duration(r.IntN([]int{1000, 6000, 20000}[r.IntN(3)])) * time.Millisecond)
			}
			d.heal()
			time.Sleep(time.Duration(r.IntN(8)) * time.Second) // the old pods meet their successors
		})
	})
}

func randomSubset(r *rand.Rand, n int) []int { return r.Perm(n)[:1+r.IntN(n)] }

func (d *deployment) injectFault(r *rand.Rand) {
	subset := randomSubset(r, len(d.pods))
	switch r.IntN(7) {
	case 0, 1:
		d.partition(subset[:min(len(subset), len(d.pods)-1)]...)
	case 2:
		d.cutDatabase(r.Int64N(40), subset[0])
	case 3:
		d.cutDatabase(r.Int64N(40), r.Perm(len(d.pods))...)
	case 4:
		d.restart(subset...)
	case 5:
		d.healDatabase()
	default:
		d.heal()
	}
}

// TestRecovery runs the orders of events that few seeds produce.
func TestRecovery(t *testing.T) {
	t.Parallel()
	db := startSharedDatabase(t)
	for _, tt := range []struct {
		name     string
		clusters int // how many clusters write, one after another
		faults   func(d *deployment)
	}{
		{"old pods reach the database again", 2, func(d *deployment) {
			d.replace(podIsolated, 0, 0, 1, 2)
			d.settle()
			d.healDatabase()
			time.Sleep(10 * time.Second)
		}},
		{"old pods send heartbeats", 1, func(d *deployment) {
			d.replace(podPartitioned, 0, 0, 1)
			time.Sleep(30 * time.Second)
			d.heal()
			time.Sleep(40 * time.Second)
		}},
		{"a fenced leader meets the empty nodes", 2, func(d *deployment) {
			survivor := d.pods[2].running.Load()
			d.replace(podIsolated, 3*time.Second, 0, 1) // by then, the survivor has no leader to join
			for end := time.Now().Add(time.Minute); d.pods[2].running.Load() == survivor && time.Now().Before(end); {
				time.Sleep(100 * time.Millisecond)
			}
			d.moveTo(0, d.lingering...)
			for range 15 {
				time.Sleep(time.Second)
				if n := d.lingering[0].running.Load(); len(n.cluster.raft.Stats().Servers) > 3 {
					d.t.Fatalf("the fenced cluster has grown to %v", n.cluster.raft.Stats().Servers)
				}
			}
		}},
		{"survivor is newer than the copy", 2, func(d *deployment) {
			d.cutDatabase(0, 0, 1, 2)
			time.Sleep(3 * time.Second)
			d.replace(podCrashed, 0, 0, 1)
		}},
		{"newer survivor reaches only the database", 2, func(d *deployment) {
			d.cutDatabase(0, 0, 1, 2)
			time.Sleep(3 * time.Second)
			d.ledger.require(d.pods[2].running.Load())
			d.partition(2)
			d.replace(podCrashed, 0, 0, 1)
			time.Sleep(5 * time.Second)
			d.healDatabase()
			time.Sleep(10 * time.Second)
			d.replace(podCrashed, 0, 2)
		}},
		{"survivor has missed a promotion", 2, func(d *deployment) {
			d.partition(0)
			d.replace(podLingering, 0, 1)
			time.Sleep(15 * time.Second)
			d.replace(podLingering, 0, 2)
			time.Sleep(15 * time.Second)
			d.stop(podCrashed, d.lingering...)
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := db.simulate(t, 3, true, tt.faults); got != tt.clusters {
				t.Errorf("%d clusters have written, want %d", got, tt.clusters)
			}
		})
	}
}
