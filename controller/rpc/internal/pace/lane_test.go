package pace

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestOtherWorkOvertakesTheLane(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	synctest.Test(t, func(t *testing.T) {
		var all sync.WaitGroup
		var served atomic.Int32
		l := NewLane()
		for range 1000 {
			all.Go(func() {
				l.Yield()
				served.Add(1)
			})
		}
		for range 5 { // each time behind all runnable goroutines
			runtime.Gosched()
		}
		if n := served.Load(); n > 100 {
			t.Errorf("%d low-priority goroutines ran first", n)
		}
		all.Wait()
		l.slots <- struct{}{}
		l.Yield() // returns although the lane is stuck
	})
}

func TestStormDetection(t *testing.T) {
	var a Admission
	now := time.Now()
	for i := range 2 * stormSize {
		if got := a.Accepted(now); got != (i >= stormSize) {
			t.Fatalf("connection %d is part of a storm: %v", i, got)
		}
	}
	if a.Accepted(now.Add(stormWindow)) {
		t.Error("the storm did not end")
	}
}

func TestClusterAdmissionBacksOffAndRecovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := Admission{Clustered: true}
		for _, delay := range []time.Duration{5 * time.Millisecond, 0} {
			for range 30 * acceptBatchSize {
				a.await(func() time.Duration { time.Sleep(delay); return 0 })
			}
			if (a.backoff == maxAcceptDelay/2) != (delay > 0) {
				t.Errorf("with a delay of %v, a batch takes %v", delay, a.backoff)
			}
		}
	})
}
