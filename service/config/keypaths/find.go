package keypaths

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// The values of Query.Match.
const (
	// MatchValue makes one hit of each value that contains Query.Value. Replacing the hit changes the
	// occurrences that are whole words, or all occurrences if none is.
	MatchValue = ""
	// MatchSubstring makes one hit of each occurrence, including percent-encoded ones in URLs.
	MatchSubstring = "substring"
	// MatchWord makes one hit of each occurrence that is not part of a longer name or number,
	// including percent-encoded occurrences in URLs.
	MatchWord = "word"
)

// Query searches a config by key, by value, or both. With both, it finds Value under the keys that
// match Key.
type Query struct {
	Key   string // a substring of the path, in any spelling that Spring accepts
	Value string // an exact substring of the value; "" selects the key's whole value
	Match string // MatchValue, MatchSubstring or MatchWord
}

// Hit is one match of a Query. From and To are byte offsets in the text.
type Hit struct {
	From, To int
	Path     string // empty in a comment, or if the text has no keys
	Fixed    bool   // not replaceable, because the match is neither a scalar value nor in a comment

	node *Node
	at   occurrence // offsets in node's value, or in the text if node is nil
}

// Find is [Content.Find] for content that is searched only once.
func Find(kind, name, text string, q Query, limit int) []Hit {
	return NewContent(kind, name, text).Find(q, limit)
}

// foldKey removes the differences that Spring ignores in a key: case, hyphens and underscores.
func foldKey(s string) string { return string(appendFoldedKey(make([]byte, 0, len(s)), s)) }

func appendFoldedKey(b []byte, s string) []byte {
	for _, c := range s {
		switch {
		case c == '-', c == '_':
		case c >= utf8.RuneSelf:
			b = utf8.AppendRune(b, unicode.ToLower(c))
		case 'A' <= c && c <= 'Z':
			b = append(b, byte(c-'A'+'a'))
		default:
			b = utf8.AppendRune(b, c)
		}
	}
	return b
}

// keyMatcher compares paths or lines with the key of a Query.
type keyMatcher struct {
	lower          string
	folded, buffer []byte
}

func newKeyMatcher(key string) *keyMatcher {
	return &keyMatcher{lower: strings.ToLower(key), folded: appendFoldedKey(nil, key)}
}

// match reports whether s contains the key, ignoring case. If it matches, respelled reports
// whether hyphens and underscores also had to be ignored. An empty key matches any s.
func (k *keyMatcher) match(s string) (matches, respelled bool) {
	if len(k.folded) == 0 {
		return strings.Contains(s, k.lower), false
	}
	k.buffer = appendFoldedKey(k.buffer[:0], s)
	if !bytes.Contains(k.buffer, k.folded) {
		return false, false
	}
	return true, !strings.Contains(strings.ToLower(s), k.lower)
}

// find returns up to limit hits in text order, except that keys that match only when hyphens and
// underscores are ignored come last. t is nil if the text cannot be parsed into keys.
func (q Query) find(t *tree, text string, limit int) []Hit {
	if t == nil && q.Key != "" {
		return q.findInLines(text, limit)
	}
	var hits, others []Hit
	key := newKeyMatcher(q.Key)
	for _, n := range cmp.Or(t, &tree{}).nodes {
		switch matches, respelled := key.match(n.path); {
		case !matches || len(n.members) > 0: // a container's members are searched as nodes of their own
		case respelled:
			others = append(others, q.findInNode(t, n, limit-len(others))...)
		default:
			hits = append(hits, q.findInNode(t, n, limit-len(hits))...)
		}
	}
	if q.Key == "" {
		hits = append(hits, q.findOutsideNodes(t, text, hits, limit)...)
		slices.SortStableFunc(hits, func(a, b Hit) int { return cmp.Compare(a.From, b.From) })
	}
	hits = append(hits, others...)
	return hits[:min(len(hits), limit)]
}

func (q Query) findInNode(t *tree, n *Node, limit int) (hits []Hit) {
	if limit <= 0 {
		return nil
	}
	h := Hit{From: n.from, To: n.to, Path: n.path, Fixed: !n.IsScalar(), node: n}
	raw := t.text[n.from:n.to]
	if q.Match == MatchValue || q.Value == "" {
		if !strings.Contains(n.value, q.Value) {
			return nil
		}
		if i := strings.Index(raw, q.Value); i >= 0 {
			h.From, h.To = n.from+i, n.from+strings.LastIndex(raw, q.Value)+len(q.Value)
		}
		return []Hit{h}
	}
	all := q.occurrences(n.value)
	all = all[:min(len(all), limit)]
	places := t.locate(n, all)
	for i, o := range all {
		h.at = o
		if places != nil {
			h.From, h.To = places[i][0], places[i][1]
		}
		hits = append(hits, h)
	}
	return hits
}

// locate maps occurrences in a node's decoded value to byte ranges in the text. It returns nil if
// escapes or line breaks make the mapping uncertain.
//
// If a string occurs equally often in the value and in the raw text, as is or else escaped, its i-th
// occurrence in the value is taken to be its i-th occurrence in the raw text.
func (t *tree) locate(n *Node, all []occurrence) (places [][2]int) {
	raw := t.text[n.from:n.to]
	var part, spelled string // the current occurrence's string in the value, and its spelling in raw
	var inValue, inRaw []int // the offsets of part in the value, and of spelled in raw
	for _, o := range all {
		if next := n.value[o.from:o.to]; next != part {
			part, spelled = next, next
			inValue = allIndexes(n.value, part)
			inRaw = allIndexes(raw, spelled)
			if len(inRaw) != len(inValue) {
				spelled = t.escape(n.style, part)
				inRaw = allIndexes(raw, spelled)
			}
		}
		i, found := slices.BinarySearch(inValue, o.from)
		if !found || len(inRaw) != len(inValue) {
			return nil
		}
		start := n.from + inRaw[i]
		if len(places) > 0 && start < places[len(places)-1][1] { // starts before the previous range ends
			return nil
		}
		places = append(places, [2]int{start, start + len(spelled)})
	}
	return places
}

// findInLines finds the lines that contain q.Key, for a text that cannot be parsed into keys.
func (q Query) findInLines(text string, limit int) []Hit {
	var hits, others []Hit
	at, key := 0, newKeyMatcher(q.Key)
	for line := range strings.Lines(text) {
		switch matches, respelled := key.match(line); {
		case matches && respelled && len(others) < limit:
			others = append(others, q.findInLine(line, at)...)
		case matches && !respelled && len(hits) < limit:
			hits = append(hits, q.findInLine(line, at)...)
		}
		at += len(line)
	}
	hits = append(hits, others...)
	return hits[:min(len(hits), limit)]
}

func (q Query) findInLine(line string, at int) (hits []Hit) {
	if q.Value == "" {
		return []Hit{{From: at, To: at, Fixed: true}}
	}
	all := q.occurrences(line)
	if q.Match == MatchValue && len(all) > 0 {
		all = q.preferWords(line, all)[:1]
	}
	for _, o := range all {
		hits = append(hits, Hit{From: at + o.from, To: at + o.to, at: o})
	}
	return hits
}

// findOutsideNodes finds the occurrences of q.Value outside the nodes of nodeHits, such as in
// comments and keys.
func (q Query) findOutsideNodes(t *tree, text string, nodeHits []Hit, limit int) (hits []Hit) {
	for _, o := range q.occurrences(text) {
		for len(nodeHits) > 0 && nodeHits[0].node.to <= o.from {
			nodeHits = nodeHits[1:]
		}
		if len(hits) < limit && (len(nodeHits) == 0 || nodeHits[0].node.from >= o.to) {
			hits = append(hits, Hit{From: o.from, To: o.to, Fixed: t != nil && !t.inComment(o.from), at: o})
		}
	}
	return hits
}

func (t *tree) inComment(offset int) bool {
	if t.format == "json" {
		return t.uncommented[offset] != t.text[offset]
	}
	from := 0 // the end of the last value before the offset
	for _, n := range t.nodes {
		if n.start <= offset && len(n.members) == 0 {
			from = n.to
		}
	}
	if from > offset {
		return false
	}
	if t.format == "xml" {
		return strings.LastIndex(t.text[from:offset], "<!--") > strings.LastIndex(t.text[from:offset], "-->")
	}
	return strings.ContainsAny(t.text[max(from, t.lineStart(offset)):offset], map[string]string{"yaml": "#", "properties": "#!"}[t.format])
}
