package distro

import (
	"maps"
	"slices"
	"sync"
	"time"
)

const (
	// tombstoneTTL is how long a tombstone is retained for nodes that missed the removal.
	tombLife = 3 * time.Minute
	// tombstoneExtraTTL is the minimum extension of tombstoneTTL while a member is down.
	tombExtension = 12 * time.Minute
	// offerWindow is how recently a replica must have been renewed to be offered back to an owner
	// that lacks it. It is shorter than tombstoneTTL, so that a removal after the renewal still has
	// its tombstone.
	offerWithin = 2 * time.Minute

	maxTombs = 1 << 19
)

// tombstoneSet holds the recent removals.
type tombs struct {
	mu    sync.Mutex         // guards the following fields
	by    map[string]Version // version of the removal, by record ID
	order []buried           // oldest first; an ID appears once per removal
}

// tombstone is an entry in the expiry queue.
type buried struct {
	id     string
	v      Version
	at     time.Time
	bucket int
}

// add records that id was removed at version v, unless an existing tombstone supersedes v. If the
// set is full, it evicts the oldest tombstone.
func (t *tombs) bury(id string, v Version, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if old, ok := t.by[id]; ok && old.Ends(v) {
		return
	}
	t.by[id] = v
	t.order = append(t.order, buried{id, v, now, bucketOf(id)})
	if len(t.order) > maxTombs {
		t.drop()
	}
}

// superseding returns the tombstone for id, and reports whether it supersedes version v.
func (t *tombs) ends(id string, v Version) (at Version, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	at, ok = t.by[id]
	return at, ok && at.Ends(v)
}

// admit is like superseding, but also deletes a tombstone that version v has outlived.
func (t *tombs) admit(id string, v Version) (at Version, dead bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	at, dead = t.by[id]
	if dead = dead && at.Ends(v); !dead {
		delete(t.by, id)
	}
	return at, dead
}

// sweep deletes the tombstones that are at least tombstoneTTL old.
func (t *tombs) sweep(now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for len(t.order) > 0 && now.Sub(t.order[0].at) >= tombLife {
		t.drop()
	}
}

// evictOldest deletes the oldest tombstone. The caller must hold t.mu.
func (t *tombs) drop() {
	if x := t.order[0]; t.by[x.id] == x.v { // Otherwise, a newer tombstone has replaced it.
		delete(t.by, x.id)
	}
	t.order = t.order[1:]
}

// ids returns the IDs that have a tombstone.
func (t *tombs) ids() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Collect(maps.Keys(t.by))
}

// idsInBuckets returns the removed IDs in buckets [from, to), grouped by bucket. The result can
// include duplicates, and IDs that have been registered again.
func (t *tombs) between(from, to int) map[int][]string {
	t.mu.Lock()
	defer t.mu.Unlock()
	by := map[int][]string{}
	for i := range t.order {
		if x := &t.order[i]; x.bucket >= from && x.bucket < to {
			by[x.bucket] = append(by[x.bucket], x.id)
		}
	}
	return by
}

func (t *tombs) len() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.by)
}
