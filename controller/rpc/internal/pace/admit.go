package pace

import (
	"runtime"
	"time"
)

// After a network outage all clients reconnect together, and each sends several requests. While the
// server is busy, new connections are left in the kernel's accept backlog so that they do not delay
// connected clients.
const (
	// acceptBatchSize is the number of connections accepted between two load checks.
	acceptBatchSize = 16
	// minBatchInterval is the minimum time per batch on one CPU. Requests arrive shortly after
	// their connections, so without a pause the load would look low until all were accepted.
	minBatchInterval = 8 * time.Millisecond
	// clusterSlowdown multiplies minBatchInterval in a cluster, where each node also replicates the
	// registrations that the others accept. Overloaded nodes would consider each other down.
	clusterSlowdown = 8
	// maxSchedulerDelay is the scheduling delay above which the server counts as busy.
	maxSchedulerDelay = 2 * time.Millisecond
	// maxAcceptDelay limits the wait per batch, including the backoff, so that a busy server accepts
	// its clients again before their instances expire.
	maxAcceptDelay = 100 * time.Millisecond
	// More than stormSize connections within stormWindow are a storm.
	stormSize   = 128
	stormWindow = 2 * time.Second
)

// Admission throttles the goroutine that accepts connections.
type Admission struct {
	Clustered bool  // the server has peers
	Lane      *Lane // where the requests of new connections wait; its delay measures the load

	// backoff is the time per batch in a cluster. It grows quickly under load and shrinks slowly,
	// because replication and pushes cause most of a connection's work later, on every node.
	backoff    time.Duration
	count      int
	batchStart time.Time            // start of the current batch
	recent     [stormSize]time.Time // a ring of the latest accept times
	next       int                  // index of the oldest time in recent
}

// Await blocks until the next connection may be accepted.
func (a *Admission) Await() {
	a.await(func() time.Duration {
		start := time.Now()
		a.Lane.Yield()
		return time.Since(start)
	})
}

// Accepted records a new connection, and reports whether it is part of a storm.
func (a *Admission) Accepted(now time.Time) (inStorm bool) {
	oldest := &a.recent[a.next]
	inStorm = now.Sub(*oldest) < stormWindow
	*oldest = now
	a.next = (a.next + 1) % stormSize
	return inStorm
}

// await implements Await. measure yields the CPU once and returns the scheduling delay.
func (a *Admission) await(measure func() time.Duration) {
	a.count++
	if a.count%acceptBatchSize != 0 {
		return
	}
	interval := minBatchInterval / time.Duration(runtime.GOMAXPROCS(0))
	if a.Clustered {
		interval = max(interval*clusterSlowdown, a.backoff)
	}
	start := time.Now()
	pause := max(interval-start.Sub(a.batchStart), 0)
	time.Sleep(pause) //nolint:forbidigo // rate limiting, not polling
	// Keep yielding while the server is busy. The backoff counts toward the limit of this wait.
	for total := a.backoff; total < maxAcceptDelay; {
		waited := measure()
		if waited <= maxSchedulerDelay {
			break
		}
		total += waited
	}
	a.batchStart = time.Now()
	// Shrink the next interval by a sixteenth, or grow it by half if the wait took longer than the pause.
	a.backoff = interval - interval/16
	if late := a.batchStart.Sub(start) - pause; late > maxSchedulerDelay { // includes waiting for other processes
		a.backoff = min(interval+interval/2, maxAcceptDelay/2)
	}
}

// measureSchedulerDelay yields to other runnable goroutines and returns how long that took.
func measureSchedulerDelay() time.Duration {
	start := time.Now()
	runtime.Gosched()
	return time.Since(start)
}
