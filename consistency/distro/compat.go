package distro

import (
	"sync"
	"time"
)

// This file holds what a cluster with nodes of version 0.4.0 or earlier needs. Those nodes read the
// current messages, but their own tombstones have no subject and travel without a successor.

// assumedCompleteFor is used for a peer of an earlier version, which cannot report how long its
// copy has been complete. It exceeds every timeout that it is compared with.
const assumedCompleteFor = time.Hour

// successorWindow is how long peers need to notice that a node is back, and to send it the records
// that it missed.
const successorWindow = 5 * time.Second

// deferredRemovals holds the time at which each deferred tombstone first arrived.
type deferredRemovals struct {
	mu    sync.Mutex
	since map[string]time.Time
}

// completeTombstone fills in the missing subject of the tombstone r from the local record, and reports
// whether to apply the tombstone now. If this node may have missed the record's successor, the tombstone is
// deferred until the successor has arrived or successorWindow has passed. The caller ignores a deferred
// tombstone, and anti-entropy sends it again.
func (s *Syncer) completeTombstone(sender string, r *Record) bool {
	if s.subjects == nil || r.Subject != "" {
		return true
	}
	r.Subject = s.subjects.Of(r.ID)
	if r.Subject == "" || sender == s.opt.Members.Self() {
		return true
	}
	_, replaced := s.subjects.Successor(r.ID, r.Subject)
	behind := s.loading.Load() || s.subjects.MayBeStale()
	d := &s.deferred
	d.mu.Lock()
	defer d.mu.Unlock()
	firstArrival, deferred := d.since[r.ID]
	switch {
	case !behind:
		d.since = nil // No tombstone needs to wait any longer.
		return true
	case replaced, deferred && time.Since(firstArrival) >= successorWindow:
		delete(d.since, r.ID)
		return true
	case d.since == nil:
		d.since = map[string]time.Time{r.ID: time.Now()}
	case !deferred:
		d.since[r.ID] = time.Now()
	}
	return false
}

// Alive restarts all ownership periods if more than five seconds have passed since the previous
// call. The server does not call it, because its lease clock omits pauses.
func (r *Ring) Alive(now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.lastCheck.IsZero() && now.Sub(r.lastCheck) > 5*time.Second {
		r.epochs = append(r.epochs[:0], ringEpoch{now, r.epochs[len(r.epochs)-1].alive})
	}
	r.lastCheck = now
}
