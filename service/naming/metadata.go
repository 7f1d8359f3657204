package naming

import (
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/persistence/textutil"
)

// Metadata is an immutable list of key-value pairs, sorted by name. A nil *Metadata is empty.
// Instances share equal values, and the equal entries of large values.
type Metadata struct {
	entries []*metadataEntry
	raw     string // the string it was parsed from, if that is limited to maxSmallMetadata
}

// metadataEntry is an immutable pair that many Metadata values can share.
type metadataEntry struct {
	Pair

	plain bool // the name and value are known to be strings that need no escaping in JSON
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
	return len(m.entries)
}

// Get returns the value for name, and whether it is present and not null.
func (m *Metadata) Get(name string) (string, bool) {
	if m == nil {
		return "", false
	}
	for _, e := range m.entries {
		if e.Name == name {
			return e.Value, !e.Null
		}
	}
	return "", false
}

// Pairs returns a copy of the entries, sorted by name.
func (m *Metadata) Pairs() []Pair {
	if m.Len() == 0 {
		return nil
	}
	pairs := make([]Pair, len(m.entries))
	for i, e := range m.entries {
		pairs[i] = e.Pair
	}
	return pairs
}

// All yields the entries, sorted by name. Unlike Pairs, it does not allocate.
func (m *Metadata) All(yield func(Pair) bool) {
	for i := range m.Len() {
		if !yield(m.entries[i].Pair) {
			return
		}
	}
}

// NewMetadata builds a Metadata from pairs. If a name repeats, the last value wins.
func NewMetadata(pairs []Pair) *Metadata {
	values, entries := make([]metadataEntry, len(pairs)), make([]*metadataEntry, len(pairs))
	for i, p := range pairs {
		values[i].Pair = p
		entries[i] = &values[i]
	}
	return metadataFromEntries(entries)
}

// metadataFromEntries builds a Metadata from entries, which it reorders and retains. If a name
// repeats, the last value wins.
func metadataFromEntries(entries []*metadataEntry) *Metadata {
	if len(entries) == 0 {
		return nil
	}
	slices.SortStableFunc(entries, func(a, b *metadataEntry) int { return strings.Compare(a.Name, b.Name) })
	out := entries[:0]
	for i, e := range entries {
		if i+1 == len(entries) || entries[i+1].Name != e.Name {
			out = append(out, e)
		}
	}
	if len(out) < len(entries) { // free the dropped entries, which the limit on metadata does not count
		out = slices.Clone(out)
	}
	return &Metadata{entries: out}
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
	for p := range m.All {
		if !p.Null {
			out[p.Name] = p.Value
		}
	}
	return out
}

// Equal reports whether m and o have the same entries.
func (m *Metadata) Equal(o *Metadata) bool {
	return m == o || (m.Len() == o.Len() &&
		(m.Len() == 0 || slices.EqualFunc(m.entries, o.entries, func(a, b *metadataEntry) bool { return a == b || a.Pair == b.Pair })))
}

// with returns m with the entries of top added or replaced.
func (m *Metadata) with(top *Metadata) *Metadata {
	switch {
	case top.Len() == 0:
		return m
	case m.Len() == 0:
		return top
	}
	return metadataFromEntries(slices.Concat(m.entries, top.entries))
}

// without returns m without the names that occur in removed.
func (m *Metadata) without(removed *Metadata) *Metadata {
	if m.Len() == 0 || removed.Len() == 0 {
		return m
	}
	return metadataFromEntries(slices.DeleteFunc(slices.Clone(m.entries), func(p *metadataEntry) bool {
		return slices.ContainsFunc(removed.entries, func(other *metadataEntry) bool { return other.Name == p.Name })
	}))
}

// withOverlay returns m with the overlay top applied. A null in top hides the entry of that name.
func (m *Metadata) withOverlay(top *Metadata) *Metadata {
	null := func(p Pair) bool { return p.Null }
	if !slices.ContainsFunc(top.Pairs(), null) {
		return m.with(top)
	}
	set := slices.DeleteFunc(top.Pairs(), null)
	return m.without(top).with(NewMetadata(set))
}

// diffFrom returns the entries of m that differ from the client's reported metadata.
func (m *Metadata) diffFrom(reported *Metadata) *Metadata {
	return NewMetadata(slices.DeleteFunc(m.Pairs(), func(p Pair) bool {
		v, present := reported.Get(p.Name)
		// Drop p if it changes nothing: it equals the reported value, or it is a null that hides no value.
		return present == !p.Null && v == p.Value
	}))
}

// nullsFor returns the null entries that an overlay needs in order to hide the names in removed from m, the
// client's metadata. A name gets a null only if m has a value for it and overlay has none. In addition,
// either overlay must already hide the name, or its value in removed must be empty or equal the client's
// value.
func (m *Metadata) nullsFor(removed, overlay *Metadata) *Metadata {
	var out []Pair
	overrides := overlay.Pairs()
	for _, p := range removed.Pairs() {
		null := Pair{Name: p.Name, Null: true}
		value, reported := m.Get(p.Name)
		hide := p.Value == "" || p.Value == value || slices.Contains(overrides, null)
		if _, overridden := overlay.Get(p.Name); reported && !overridden && hide {
			out = append(out, null)
		}
	}
	return NewMetadata(out)
}

// AppendJSON appends m as a JSON object.
func (m *Metadata) AppendJSON(b []byte) []byte {
	b = append(b, '{')
	for i := range m.Len() {
		if i > 0 {
			b = append(b, ',')
		}
		p := m.entries[i]
		if p.plain {
			b = append(append(append(b, '"'), p.Name...), `":"`...)
			b = append(append(b, p.Value...), '"')
			continue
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

// MetadataLength parses a metadata parameter and returns the total length of its names and values
// in UTF-16 code units, as Java counts them.
func (s *Service) MetadataLength(raw string) (int, error) {
	m, err := s.interner.parse(raw)
	if err != nil {
		return 0, err
	}
	n := 0
	for p := range m.All {
		n += lengthUnlessBlank(p.Name) + lengthUnlessBlank(p.Value)
	}
	return n, nil
}

// lengthUnlessBlank returns the length of s in UTF-16 code units, or 0 if s is blank.
func lengthUnlessBlank(s string) int {
	if strings.TrimSpace(s) == "" {
		return 0
	}
	return textutil.UTF16Length(s)
}
