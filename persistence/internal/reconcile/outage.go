package reconcile

import (
	"cmp"
	"context"
	"slices"
)

// A node that cannot read the database, for example after it has started from its local copy, compares its
// configs with those of its peers. It adopts each config for which a peer has applied a later history row.

const (
	// bucketCount is the number of checksums by which two nodes find the configs that may differ.
	bucketCount = 256
	// maxListed is the number of configs above which a comparison leaves the remaining buckets to the next one.
	maxListed = 20_000
	// maxSavedRows limits the unread history rows in a checkpoint.
	maxSavedRows = 10_000
)

// Checksums summarizes the served configs, by the hash of their keys.
type Checksums [bucketCount]uint64

// Listing describes the configs in the buckets whose checksums differ. It is sent as JSON, so fields may only be
// added.
type Listing struct {
	Position Position `json:"position"`
	Unlogged bool     `json:"unlogged,omitempty"` // see Write
	Buckets  []int    `json:"buckets,omitempty"`
	Configs  []Listed `json:"configs,omitempty"`
}

// Listed describes a config that is served or has recently been deleted.
type Listed struct {
	Key      Key    `json:"key"`
	Content  uint64 `json:"content,omitempty"` // see Version.ContentHash
	Modified int64  `json:"modified,omitempty"`
	Row      Mark   `json:"row,omitzero"` // the newest history row that has been applied, if it is recent
	Held     bool   `json:"held,omitempty"`
}

// NewerPeer is another node, as a node without a database needs it.
type NewerPeer interface {
	// List returns the result of the peer's ListDifferences.
	List(ctx context.Context, own *Checksums) (*Listing, error)
	// Served returns the served configs for a prefix of keys, in order.
	Served(ctx context.Context, keys []Key) ([]Config, error)
}

// ContentHash is equal for two versions that give every client the same content. It is 0 if v does not exist.
func (v Version) ContentHash() uint64 {
	if !v.Exists() {
		return 0
	}
	parts := []string{v.MD5}
	for _, c := range v.Canaries {
		parts = append(parts, c.Name, c.Rule, c.MD5)
	}
	return Hash(parts...)
}

func (k Key) hash() uint64 { return Hash(k.Tenant, k.Group, k.DataID) }

func (k Key) bucket() int { return int(k.hash() % bucketCount) }

func (s *state) checksums() (sums Checksums) {
	for k, v := range s.Served {
		sums[k.bucket()] += (k.hash() | 1) * v.ContentHash()
	}
	return sums
}

// keysByBucket returns the configs that are served or have recently been deleted.
func (s *state) keysByBucket() (all [bucketCount][]Key) {
	for k := range s.Served {
		all[k.bucket()] = append(all[k.bucket()], k)
	}
	for k := range s.latest {
		if !s.Served[k].Exists() {
			all[k.bucket()] = append(all[k.bucket()], k)
		}
	}
	return all
}

// ListDifferences responds to a peer that has the given checksums. A node whose data may be from another
// database lists nothing.
func (t *Tracker) ListDifferences(theirs *Checksums) *Listing {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.state
	r, sums := &Listing{Position: s.Position}, s.checksums()
	if !s.Trusted || sums == *theirs {
		return r
	}
	for bucket, keys := range s.keysByBucket() {
		if sums[bucket] == theirs[bucket] || len(r.Configs) > maxListed {
			continue
		}
		r.Buckets = append(r.Buckets, bucket)
		for _, k := range keys {
			_, held := s.Held[k]
			r.Configs = append(r.Configs, Listed{k, s.Served[k].ContentHash(), s.Served[k].Modified, s.latest[k].Mark, held})
		}
	}
	return r
}

// AdoptNewer serves the configs that are newer on a peer.
func (t *Tracker) AdoptNewer(ctx context.Context, peer NewerPeer) error {
	var sums Checksums
	t.locked(func() { sums = t.state.checksums() })
	t.node.Schedule(SaveCheckpoint) // after a restart, the node must still know which rows it has applied
	listing, err := peer.List(ctx, &sums)
	if err != nil || len(listing.Buckets) == 0 {
		return err
	}
	var newer map[Key]Listed
	t.locked(func() { newer = t.state.newerIn(listing) })
	for keys := sortedKeys(newer); len(keys) > 0; {
		fetched, err := peer.Served(ctx, keys[:min(len(keys), batchSize)])
		if err != nil || len(fetched) == 0 {
			return err
		}
		for i := range fetched {
			t.adopt(listing, newer[keys[i]], &fetched[i])
		}
		keys = keys[len(fetched):]
	}
	return nil
}

// newerIn returns the configs that are newer on a peer, including those that the peer no longer has.
func (s *state) newerIn(listing *Listing) map[Key]Listed {
	theirs := map[Key]Listed{}
	for bucket, keys := range s.keysByBucket() {
		for i := 0; i < len(keys) && slices.Contains(listing.Buckets, bucket); i++ {
			theirs[keys[i]] = Listed{Key: keys[i]}
		}
	}
	for _, c := range listing.Configs {
		theirs[c.Key] = c
	}
	for k, c := range theirs {
		if !s.isOlderThan(&listing.Position, c) {
			delete(theirs, k)
		}
	}
	return theirs
}

// isOlderThan reports whether a peer at the position p has a later state of a config. Holds are exchanged
// separately.
func (s *state) isOlderThan(p *Position, theirs Listed) bool {
	_, held := s.Held[theirs.Key]
	own, end := s.latest[theirs.Key].NID, s.Position.End
	switch {
	case held || theirs.Held || theirs.Content == s.Served[theirs.Key].ContentHash():
		return false
	case own > theirs.Row.NID && p.isUnread(own):
		return false
	case theirs.Row.NID > own && s.Position.isUnread(theirs.Row.NID):
		return true
	}
	// The times must agree with the IDs: a restored table reuses IDs, and a crash can lose the row of a recent write.
	return p.End.NID > max(end.NID, own) && p.End.At >= end.At && s.Served[theirs.Key].Modified <= cmp.Or(theirs.Modified, p.End.At)
}

// adopt serves c, unless it has changed on either node since it was listed.
func (t *Tracker) adopt(listing *Listing, listed Listed, c *Config) {
	w := &Write{Key: listed.Key, Content: c.Content, Written: c.Stored, Unlogged: listing.Unlogged}
	row := listing.Position.End
	if listed.Row.NID > row.NID {
		row = listed.Row
	}
	t.replace(&w.Change, func() bool {
		s := t.state
		if c.Stored.ContentHash() != listed.Content || !s.isOlderThan(&listing.Position, listed) {
			return false
		}
		w.Records = s.recordsBefore(w, t.node.Now())
		s.Set(w.Key, w.Written)
		s.setLatest(w.Key, latestRow{Mark: row, isReported: true, applied: t.node.Now()})
		return true
	})
}

// unreadRows returns the rows that the node has applied, but has not read from the history.
func (s *state) unreadRows() (all []Entry) {
	for _, k := range sortedKeys(s.latest) {
		if l := s.latest[k]; s.Position.isUnread(l.NID) && len(all) < maxSavedRows {
			all = append(all, Entry{l.Mark, k})
		}
	}
	return all
}
