package naming

import (
	"hash/maphash"
	"strings"
	"sync"
	"unicode/utf8"
	"weak"
)

const (
	// maxSmallMetadata is the size in bytes up to which a Metadata retains its input. Small metadata
	// is often identical, and is then recognized without parsing.
	maxSmallMetadata = 256
	// maxSharedPairs limits how many cached entries a single Metadata can displace.
	maxSharedPairs = 256
)

// interner shares metadata between instances. Many frameworks send identical metadata. Dubbo sends
// about 20 entries, of which only the process ID and a timestamp differ between providers.
type interner struct {
	seed    maphash.Seed
	values  weakCache[Metadata]
	entries weakCache[metadataEntry]
}

func newInterner() *interner { return &interner{seed: maphash.MakeSeed()} }

// parse parses a metadata parameter, which is a JSON object of scalars or k=v,k2=v2. It returns a
// shared value that is safe to retain, or nil for blank input.
func (in *interner) parse(raw string) (m *Metadata, err error) {
	if strings.TrimSpace(raw) == "" {
		return nil, nil //nolint:nilnil // nil is the empty Metadata
	}
	hash := maphash.String(in.seed, raw)
	cached := in.values.get(hash)
	switch {
	case cached != nil && cached.raw == raw:
		return cached, nil
	case len(raw) <= maxSmallMetadata:
		raw = strings.Clone(raw)
		if m, err = ParseMetadata(raw); m != nil {
			m.raw = raw
		}
	default:
		m, err = in.parseLarge(raw)
	}
	if m == nil {
		return nil, err
	}
	if m.Equal(cached) {
		return cached, nil
	}
	in.values.put(hash, m)
	return m, nil
}

// parseLarge builds a Metadata from shared entries. The result shares no memory with raw.
func (in *interner) parseLarge(raw string) (*Metadata, error) {
	pairs, err := parsePairs(make([]Pair, 0, typicalPairs), raw)
	entries := make([]*metadataEntry, len(pairs))
	for i, p := range pairs {
		hash := 31*maphash.String(in.seed, p.Name) + maphash.String(in.seed, p.Value)
		e := in.entries.get(hash)
		if e == nil || e.Pair != p {
			e = newMetadataEntry(p)
			if i < maxSharedPairs {
				in.entries.put(hash, e)
			}
		}
		entries[i] = e
	}
	return metadataFromEntries(entries), err
}

// newMetadataEntry returns an entry that shares no memory with p.
func newMetadataEntry(p Pair) *metadataEntry {
	var b strings.Builder
	b.Grow(len(p.Name) + len(p.Value))
	b.WriteString(p.Name)
	b.WriteString(p.Value)
	text := b.String()
	special := strings.ContainsFunc(text, func(r rune) bool { return r < ' ' || r == '"' || r == '\\' || r >= utf8.RuneSelf })
	return &metadataEntry{Pair{text[:len(p.Name)], text[len(p.Name):], p.Null}, !special && !p.Null}
}

// A weakCache has up to 65,536 slots, which use 1 MB.
const (
	setsPerShard = 256
	slotsPerSet  = 4
)

// weakCache finds recently used values by hash. Its size is fixed, and it does not keep values
// alive. A displaced value remains valid, so a miss costs only another copy. The zero value is an
// empty cache.
type weakCache[T any] [numShards]struct {
	mu   sync.Mutex                              // guards the following field
	sets *[setsPerShard][slotsPerSet]weakSlot[T] // most recently used first; nil until the first put
}

type weakSlot[T any] struct {
	hash  uint64
	value weak.Pointer[T]
}

// get returns the latest value with the given hash, or nil. The caller must check for a collision.
func (c *weakCache[T]) get(hash uint64) *T {
	s := &c[hash%numShards]
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sets == nil {
		return nil
	}
	set := s.sets[hash/numShards%setsPerShard][:]
	for i, slot := range set {
		if slot.hash != hash {
			continue
		}
		if i > 0 {
			copy(set[1:], set[:i])
			set[0] = slot
		}
		return slot.value.Value()
	}
	return nil
}

// put stores value, and evicts the least recently used value in the same set.
func (c *weakCache[T]) put(hash uint64, value *T) {
	s, slot := &c[hash%numShards], weakSlot[T]{hash, weak.Make(value)}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sets == nil {
		s.sets = new([setsPerShard][slotsPerSet]weakSlot[T])
	}
	set := s.sets[hash/numShards%setsPerShard][:]
	copy(set[1:], set)
	set[0] = slot
}
