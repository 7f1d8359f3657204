package distro

import (
	"maps"
	"slices"
	"sync"
	"time"
)

const (
	// tombstoneTTL is how long a tombstone is retained for nodes that missed the removal.
	tombstoneTTL = 3 * time.Minute
	// tombstoneExtraTTL is the minimum extension of tombstoneTTL while a member is down.
	tombstoneExtraTTL = 12 * time.Minute
	// offerWindow is how recently a replica must have been renewed to be offered back to an owner
	// that lacks it. It is shorter than tombstoneTTL, so that a removal after the renewal still has
	// its tombstone.
	offerWindow = 2 * time.Minute

	maxTombstones = 1 << 19
)

// tombstoneSet holds the recent removals.
type tombstoneSet struct {
	mu    sync.Mutex         // guards the following fields
	byID  map[string]Version // version of the removal, by record ID
	queue []tombstone        // oldest first; an ID appears once per removal
}

// tombstone is an entry in the expiry queue.
type tombstone struct {
	id      string
	version Version
	addedAt time.Time
	bucket  int
}

// add records that id was removed at version v, unless an existing tombstone supersedes v. If the
// set is full, it evicts the oldest tombstone.
func (t *tombstoneSet) add(id string, v Version, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if old, ok := t.byID[id]; ok && old.Ends(v) {
		return
	}
	t.byID[id] = v
	t.queue = append(t.queue, tombstone{id, v, now, bucketOf(id)})
	if len(t.queue) > maxTombstones {
		t.evictOldest()
	}
}

// superseding returns the tombstone for id, and reports whether it supersedes version v.
func (t *tombstoneSet) superseding(id string, v Version) (at Version, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	at, ok = t.byID[id]
	return at, ok && at.Ends(v)
}

// admit returns the tombstone for id, and reports whether it supersedes version v. A tombstone that
// does not supersede v is obsolete, and admit deletes it.
func (t *tombstoneSet) admit(id string, v Version) (at Version, superseded bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	at, superseded = t.byID[id]
	if superseded = superseded && at.Ends(v); !superseded {
		delete(t.byID, id)
	}
	return at, superseded
}

// sweep deletes the tombstones that are at least tombstoneTTL old.
func (t *tombstoneSet) sweep(now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for len(t.queue) > 0 && now.Sub(t.queue[0].addedAt) >= tombstoneTTL {
		t.evictOldest()
	}
}

// evictOldest deletes the oldest tombstone. The caller must hold t.mu.
func (t *tombstoneSet) evictOldest() {
	if x := t.queue[0]; t.byID[x.id] == x.version { // Otherwise, a newer tombstone has replaced it.
		delete(t.byID, x.id)
	}
	t.queue = t.queue[1:]
}

// ids returns the IDs that have a tombstone.
func (t *tombstoneSet) ids() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Collect(maps.Keys(t.byID))
}

// idsInBuckets returns the removed IDs in buckets [from, to), grouped by bucket. The result can
// include duplicates, and IDs that have been registered again.
func (t *tombstoneSet) idsInBuckets(from, to int) map[int][]string {
	t.mu.Lock()
	defer t.mu.Unlock()
	byBucket := map[int][]string{}
	for i := range t.queue {
		if x := &t.queue[i]; x.bucket >= from && x.bucket < to {
			byBucket[x.bucket] = append(byBucket[x.bucket], x.id)
		}
	}
	return byBucket
}

func (t *tombstoneSet) len() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.byID)
}
