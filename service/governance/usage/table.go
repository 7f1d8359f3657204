package usage

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/service/base/inventory"
)

const (
	// maxNamedEdges and maxNamedBytes limit a node's edges with named callers, and the total size of
	// their keys. They suffice for 1,000 applications with 100 subscriptions each.
	maxNamedEdges = 100_000
	maxNamedBytes = MaxEdges * 2 * maxTargetLength
	// MaxEdges limits the additional edges that record that a target is used by "others", so that a
	// full table does not make the target look unused. It also limits the recorded config reads
	// and service lookups.
	MaxEdges = 20_000
	// MaxDays is how long an edge is kept after it was last seen.
	MaxDays = 90

	day = 24 * time.Hour
)

// Seen holds usage statistics: when and how often a target was used.
type Seen struct {
	First    int64 `json:"firstSeen"` // time of the first use, in Unix ms
	Last     int64 `json:"lastSeen"`
	Queries  int64 `json:"queries"`  // number of queries since First
	Clients  int32 `json:"clients"`  // current subscribers or listeners
	Inferred bool  `json:"inferred"` // the caller was inferred as the only service at its address
}

func (s *Seen) add(o Seen) {
	*s = Seen{min(s.First, o.First), max(s.Last, o.Last), s.Queries + o.Queries, s.Clients + o.Clients, s.Inferred && o.Inferred}
}

// table holds the edges of one node, indexed by edge key.
type table struct {
	named, others  map[string]*Seen
	reads          map[string]*Seen // config reads per address and application
	lookups        map[string]*Seen // service lookups per address and application
	recordingSince int64            // Unix ms when recording began
	lastLoss       int64            // Unix ms of the latest use that was dropped
	namedBytes     int              // total size of the keys in named
	keyBuffer      []byte
	pollers        []polledEdge // the HTTP subscribers in the last sample
}

// polledEdge is an HTTP subscriber among the Clients of an edge. Other nodes may count it too.
type polledEdge struct {
	edge *Seen
	id   uint64 // identifies the client
}

// add merges s into the edge from caller to target, which are both key fragments. If the edge
// cannot be stored, the use is attributed to "others".
func (t *table) add(target, caller []byte, s Seen) {
	t.keyBuffer = append(append(t.keyBuffer[:0], target...), caller...)
	if !t.upsertNamed(t.keyBuffer, s) {
		t.addOthers(target, s)
	}
}

// markPoller records that the client of the last call to add is the HTTP subscriber with the given ID.
// It does nothing if the ID is empty.
func (t *table) markPoller(clientID string) {
	if clientID == "" || len(t.pollers) >= inventory.MaxIDs {
		return
	}
	if edge := cmp.Or(t.named[string(t.keyBuffer)], t.others[string(t.keyBuffer)]); edge != nil {
		t.pollers = append(t.pollers, polledEdge{edge, inventory.ID(clientID)})
	}
}

// namedLimit returns the number of named edges at which the table is full.
func (t *table) namedLimit() int {
	if t.namedBytes >= maxNamedBytes {
		return len(t.named)
	}
	return maxNamedEdges
}

func (t *table) upsertNamed(key []byte, s Seen) bool {
	before := len(t.named)
	ok := upsertEdge(t.named, t.namedLimit(), key, s, keyFields)
	t.namedBytes += (len(t.named) - before) * len(key)
	return ok
}

func (t *table) addOthers(target []byte, s Seen) {
	t.keyBuffer, s.Inferred = append(append(t.keyBuffer[:0], target...), othersKey...), false
	if !upsertEdge(t.others, MaxEdges, t.keyBuffer, s, keyFields) && len(t.others) >= MaxEdges {
		t.lastLoss = max(t.lastLoss, s.Last)
	}
}

// upsertEdge merges s into the edge with the given key, creating the edge if necessary. It reports
// false if the edge is new and cannot be created, because edges is full, the key is too long, or a
// name in the key contains a line break.
func upsertEdge(edges map[string]*Seen, limit int, key []byte, s Seen, fields int) bool {
	if known := edges[string(key)]; known != nil {
		known.add(s)
		return true
	}
	if len(edges) >= limit || len(key) > 2*maxTargetLength || bytes.Count(key, []byte{'\n'}) != fields {
		return false
	}
	edges[string(key)] = new(s)
	return true
}

func (t *table) all(yield func(string, *Seen) bool) {
	for _, edges := range []map[string]*Seen{t.named, t.others} {
		for key, s := range edges {
			if !yield(key, s) {
				return
			}
		}
	}
}

// remove deletes an edge.
func (t *table) remove(key string) {
	if t.named[key] != nil {
		t.namedBytes -= len(key)
	}
	delete(t.named, key)
	delete(t.others, key)
}

// trim removes expired entries, and evicts idle ones from maps that are full.
func (t *table) trim(now, retentionTime time.Time) {
	expiryCutoff, idleCutoff := retentionTime.Add(-MaxDays*day).UnixMilli(), now.Add(-time.Hour).UnixMilli()
	for key, s := range t.all {
		if s.Last < expiryCutoff {
			t.remove(key)
		}
	}
	for _, byClient := range []map[string]*Seen{t.reads, t.lookups} {
		maps.DeleteFunc(byClient, func(_ string, s *Seen) bool { return s.Last < expiryCutoff })
		for _, key := range evictable(byClient, MaxEdges, idleCutoff) {
			delete(byClient, key)
		}
	}
	for _, key := range evictable(t.others, MaxEdges, idleCutoff) {
		t.lastLoss = max(t.lastLoss, t.others[key].Last)
		delete(t.others, key)
	}
	for _, key := range evictable(t.named, t.namedLimit(), idleCutoff) {
		via, _, to := parseKey(key)
		t.addOthers(appendTarget(nil, via, to), *t.named[key])
		t.remove(key)
	}
}

// evictable returns up to a tenth of the keys of a full map, oldest first. Only keys last seen
// before idleCutoff, in Unix ms, qualify.
func evictable(edges map[string]*Seen, limit int, idleCutoff int64) (keys []string) {
	if len(edges) < limit {
		return nil
	}
	for key, s := range edges {
		if s.Last < idleCutoff {
			keys = append(keys, key)
		}
	}
	slices.SortFunc(keys, func(a, b string) int { return cmp.Compare(edges[a].Last, edges[b].Last) })
	return keys[:min(len(keys), limit/10)]
}
