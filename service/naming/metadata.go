package naming

import (
	"hash/maphash"
	"maps"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode/utf16"
	"weak"
)

// Metadata is an immutable list of key-value pairs, sorted by name. A nil *Metadata is empty.
// Instances that were registered with the same metadata string share one value.
type Metadata struct {
	pairs []Pair
	raw   string // the string it was parsed from, if any
}

// Pair is one entry of a Metadata.
type Pair struct {
	Name, Value string
	Null        bool // the value is a JSON null
}

// Metadata keys that the server interprets. They are returned to clients like any other key.
const (
	metaBeatInterval  = "preserved.heart.beat.interval"
	metaBeatTimeout   = "preserved.heart.beat.timeout"
	metaDeleteTimeout = "preserved.ip.delete.timeout"
	metaGenerator     = "preserved.instance.id.generator"
	metaClientBeats   = "enableClientBeat"
)

// Len returns the number of entries.
func (m *Metadata) Len() int {
	if m == nil {
		return 0
	}
	return len(m.pairs)
}

// Get returns the value for name, and whether it is present and not null.
func (m *Metadata) Get(name string) (string, bool) {
	if m == nil {
		return "", false
	}
	for i := range m.pairs {
		if m.pairs[i].Name == name {
			return m.pairs[i].Value, !m.pairs[i].Null
		}
	}
	return "", false
}

// Pairs returns the entries, sorted by name. Callers must not change them.
func (m *Metadata) Pairs() []Pair {
	if m == nil {
		return nil
	}
	return m.pairs
}

// NewMetadata builds a Metadata from pairs, which it reorders. If a name repeats, the last value
// wins.
func NewMetadata(pairs []Pair) *Metadata {
	if len(pairs) == 0 {
		return nil
	}
	slices.SortStableFunc(pairs, func(a, b Pair) int { return strings.Compare(a.Name, b.Name) })
	out := pairs[:0]
	for i, p := range pairs {
		if i+1 < len(pairs) && pairs[i+1].Name == p.Name {
			continue
		}
		out = append(out, p)
	}
	return &Metadata{pairs: slices.Clip(out)}
}

// MetadataOf returns the Metadata of a map.
func MetadataOf(kv map[string]string) *Metadata {
	pairs := make([]Pair, 0, len(kv))
	for k, v := range kv {
		pairs = append(pairs, Pair{Name: k, Value: v})
	}
	return NewMetadata(pairs)
}

// Map returns the non-null entries as a map.
func (m *Metadata) Map() map[string]string {
	out := make(map[string]string, m.Len())
	for _, p := range m.Pairs() {
		if !p.Null {
			out[p.Name] = p.Value
		}
	}
	return out
}

// Equal reports whether m and o have the same entries.
func (m *Metadata) Equal(o *Metadata) bool {
	return m == o || slices.Equal(m.Pairs(), o.Pairs())
}

// with returns m with the entries of top added or replaced.
func (m *Metadata) with(top *Metadata) *Metadata {
	switch {
	case top.Len() == 0:
		return m
	case m.Len() == 0:
		return top
	}
	return NewMetadata(slices.Concat(m.pairs, top.pairs))
}

// without returns m without the names that occur in removed.
func (m *Metadata) without(removed *Metadata) *Metadata {
	if m.Len() == 0 || removed.Len() == 0 {
		return m
	}
	return NewMetadata(slices.DeleteFunc(slices.Clone(m.pairs), func(p Pair) bool {
		return slices.ContainsFunc(removed.pairs, func(other Pair) bool { return other.Name == p.Name })
	}))
}

// withOverlay returns m with the overlay top applied. A null in top hides the entry of that name.
func (m *Metadata) withOverlay(top *Metadata) *Metadata {
	null := func(p Pair) bool { return p.Null }
	if !slices.ContainsFunc(top.Pairs(), null) {
		return m.with(top)
	}
	set := slices.DeleteFunc(slices.Clone(top.pairs), null)
	return m.without(top).with(NewMetadata(set))
}

// diffFrom returns the entries of m that differ from the client's reported metadata.
func (m *Metadata) diffFrom(reported *Metadata) *Metadata {
	return NewMetadata(slices.DeleteFunc(slices.Clone(m.Pairs()), func(p Pair) bool {
		v, present := reported.Get(p.Name)
		return present == !p.Null && v == p.Value
	}))
}

// nullsFor returns the null entries that hide the client's values of the names in removed. m is the
// client's metadata. A name gets an entry if it has a value in m but not in overlay.
func (m *Metadata) nullsFor(removed, overlay *Metadata) *Metadata {
	var out []Pair
	for _, p := range removed.Pairs() {
		_, reported := m.Get(p.Name)
		if _, over := overlay.Get(p.Name); reported && !over {
			out = append(out, Pair{Name: p.Name, Null: true})
		}
	}
	return NewMetadata(out)
}

// AppendJSON appends m as a JSON object.
func (m *Metadata) AppendJSON(b []byte) []byte {
	b = append(b, '{')
	for i, p := range m.Pairs() {
		if i > 0 {
			b = append(b, ',')
		}
		b = appendString(b, p.Name)
		b = append(b, ':')
		if p.Null {
			b = append(b, "null"...)
		} else {
			b = appendString(b, p.Value)
		}
	}
	return append(b, '}')
}

// MarshalJSON implements json.Marshaler.
func (m *Metadata) MarshalJSON() ([]byte, error) { return m.AppendJSON(nil), nil }

// displayedMillis returns the duration that instance lists show for a key: its value if it is all
// digits, otherwise def.
func (m *Metadata) displayedMillis(name string, def int64) int64 {
	if v, ok := m.Get(name); ok && isDigits(v) {
		if n, err := strconv.ParseInt(v, 10, 64); err == nil {
			return n
		}
	}
	return def
}

// effectiveMillis returns the duration that the server uses for a key. It is def if the key is
// missing, and 0 if the value is not a number.
func (m *Metadata) effectiveMillis(name string, def int64) int64 {
	v, ok := m.Get(name)
	if !ok {
		return def
	}
	n, err := strconv.ParseInt(v, 10, 64)
	if err != nil {
		return 0
	}
	return n
}

func isDigits(s string) bool {
	for i := range len(s) {
		if s[i] < '0' || s[i] > '9' {
			return false
		}
	}
	return s != ""
}

// interner shares one Metadata per distinct input string. Thousands of instances of the same
// framework send identical metadata.
type interner struct {
	seed   maphash.Seed
	shards [numShards]internShard
}

type internShard struct {
	mu      sync.Mutex // guards the following fields
	m       map[string]weak.Pointer[Metadata]
	dropped int // deletions since m was last rebuilt
}

func newInterner() *interner {
	in := &interner{seed: maphash.MakeSeed()}
	for i := range in.shards {
		in.shards[i].m = map[string]weak.Pointer[Metadata]{}
	}
	return in
}

// parse parses a metadata parameter, which is a JSON object of scalars or k=v,k2=v2. It returns a
// shared value that is safe to retain, or nil for blank input.
func (in *interner) parse(raw string) (*Metadata, error) {
	if strings.TrimSpace(raw) == "" {
		return nil, nil //nolint:nilnil // nil is the empty Metadata
	}
	s := &in.shards[maphash.String(in.seed, raw)%numShards]
	s.mu.Lock()
	m := s.m[raw].Value()
	s.mu.Unlock()
	if m != nil {
		return m, nil
	}
	raw = strings.Clone(raw)
	m, err := ParseMetadata(raw)
	if err != nil || m == nil {
		return nil, err
	}
	if m.isPadded(raw) {
		return m.clone(), nil
	}
	m.raw = raw
	s.mu.Lock()
	defer s.mu.Unlock()
	s.m[raw] = weak.Make(m)
	runtime.AddCleanup(m, s.forget, raw)
	return m, nil
}

// isPadded reports whether most of raw, from which m was parsed, is white space or repeated names.
// The limit on metadata counts neither, so raw must not be retained.
func (m *Metadata) isPadded(raw string) bool {
	const slack, perPair, perByte = 256, 16, 6 // a JSON escape has six bytes
	size := slack
	for _, p := range m.pairs {
		size += perPair + perByte*(len(p.Name)+len(p.Value))
	}
	return len(raw) > size
}

// clone returns a copy of m's entries that shares no memory with m.
func (m *Metadata) clone() *Metadata {
	pairs := make([]Pair, len(m.pairs))
	for i, p := range m.pairs {
		pairs[i] = Pair{strings.Clone(p.Name), strings.Clone(p.Value), p.Null}
	}
	return &Metadata{pairs: pairs}
}

// MetadataLength parses a metadata parameter and returns the total length of its names and values
// in UTF-16 code units, as Java counts them.
func (s *Service) MetadataLength(raw string) (int, error) {
	m, err := s.interner.parse(raw)
	if err != nil {
		return 0, err
	}
	n := 0
	for _, p := range m.Pairs() {
		n += utf16Length(p.Name) + utf16Length(p.Value)
	}
	return n, nil
}

// utf16Length returns the length of s in UTF-16 code units, or 0 if s is blank.
func utf16Length(s string) int {
	if strings.TrimSpace(s) == "" {
		return 0
	}
	n := 0
	for _, r := range s {
		n += utf16.RuneLen(r)
	}
	return n
}

// forget deletes the entry for raw after its Metadata was garbage collected.
func (s *internShard) forget(raw string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.m[raw].Value() != nil {
		return
	}
	delete(s.m, raw)
	if s.dropped++; s.dropped > 3*len(s.m)+minSlots { // Go maps never shrink
		s.m, s.dropped = maps.Collect(maps.All(s.m)), 0
	}
}
