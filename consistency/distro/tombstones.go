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
	mu    sync.Mutex // guards the following fields
	byID  map[string]*tombstone
	queue []*tombstone // oldest first; an ID appears once per removal
}

// tombstone is a stored removal. It is immutable.
type tombstone struct {
	Version

	id, subject string
	addedAt     time.Time
	bucket      int
}

// supersedes returns x as a record, and reports whether it supersedes version v. x may be nil.
func (x *tombstone) supersedes(v Version) (Record, bool) {
	if x == nil {
		return Record{}, false
	}
	return Record{ID: x.id, Subject: x.subject, Version: x.Version, Gone: true}, x.Ends(v)
}

// add records that r was removed at its version, unless an existing tombstone supersedes it. If the
// set is full, it evicts the oldest tombstone.
func (t *tombstoneSet) add(r Record, now time.Time) {
	id, v := r.ID, r.Version
	t.mu.Lock()
	defer t.mu.Unlock()
	if old, ok := t.byID[id]; ok && old.Ends(v) {
		return
	}
	x := &tombstone{v, id, r.Subject, now, bucketOf(id)}
	t.byID[id], t.queue = x, append(t.queue, x)
	if len(t.queue) > maxTombstones {
		t.evictOldest()
	}
}

// superseding returns the tombstone for id, and reports whether it supersedes version v.
func (t *tombstoneSet) superseding(id string, v Version) (Record, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.byID[id].supersedes(v)
}

// admit returns the tombstone for id, and reports whether it supersedes version v. A tombstone that
// does not supersede v is obsolete, and admit deletes it.
func (t *tombstoneSet) admit(id string, v Version) (Record, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	gone, superseded := t.byID[id].supersedes(v)
	if !superseded {
		delete(t.byID, id)
	}
	return gone, superseded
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
	if x := t.queue[0]; t.byID[x.id] == x { // Otherwise, a newer tombstone has replaced it.
		delete(t.byID, x.id)
	}
	t.queue[0], t.queue = nil, t.queue[1:]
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
	for _, x := range t.queue {
		if x.bucket >= from && x.bucket < to {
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
