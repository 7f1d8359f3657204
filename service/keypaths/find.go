package keypaths

import (
	"cmp"
	"slices"
	"strings"
	"unicode"
)

// The values of Query.Match.
const (
	// MatchValue makes one hit of each value that contains Query.Value. Replacing the hit changes the
	// occurrences that are whole words, or all occurrences if none is.
	MatchValue = ""
	// MatchSubstring makes one hit of each occurrence, including percent-encoded ones in URLs.
	MatchSubstring = "substring"
	// MatchWord is like MatchSubstring, but skips occurrences inside a longer name or number.
	MatchWord = "word"
)

// Query finds values. With both Key and Value, it finds Value under the keys that match.
type Query struct {
	Key   string // a part of the path, in any spelling that Spring accepts
	Value string // a part of the value, exactly; "" is the whole value of the key
	Match string // MatchValue, MatchSubstring or MatchWord
}

// Hit is a place that a Query has found.
type Hit struct {
	From, To int
	Path     string // "" in a comment, and in a text without keys
	Fixed    bool   // it is no value, and so cannot be replaced

	node *node
	at   occurrence // in the value of node, or in the text if node is nil
}

// Find returns the first hits in a config's text, at most so many. It also finds a value that is
// written with escapes, or over several lines.
func Find(kind, name, text string, q Query, most int) []Hit {
	if !q.possible(text) {
		return nil
	}
	return q.find(parse(syntax(kind, name), text), text, most)
}

// possible spares most texts the parser.
func (q Query) possible(text string) bool {
	if q.Value != "" {
		return strings.Contains(text, q.Value) || strings.ContainsAny(text, `\&%`) || strings.ContainsAny(q.Value, " '")
	}
	folded := foldKey(text)
	words := strings.FieldsFunc(strings.ToLower(q.Key), func(c rune) bool { return !unicode.IsLetter(c) })
	return !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(folded, word) })
}

// foldKey removes the differences that Spring ignores in a key: case, hyphens and underscores.
func foldKey(s string) string {
	return strings.ReplaceAll(strings.ReplaceAll(strings.ToLower(s), "-", ""), "_", "")
}

// matchesKey reports whether s contains q.Key, and whether it does so only in another spelling.
func (q Query) matchesKey(s string) (matches, respelled bool) {
	if q.Key == "" || strings.Contains(strings.ToLower(s), strings.ToLower(q.Key)) {
		return true, false
	}
	key := foldKey(q.Key)
	return key != "" && strings.Contains(foldKey(s), key), true
}

// find returns hits in the order of the text. Keys in another spelling come last, so that the other
// hits have the same indexes as in version 0.3.0.
func (q Query) find(t *tree, text string, most int) []Hit {
	if t == nil && q.Key != "" {
		return q.inLines(text, most)
	}
	var hits, others []Hit
	for _, n := range cmp.Or(t, &tree{}).nodes {
		switch matches, respelled := q.matchesKey(n.path); {
		case !matches || len(n.members) > 0:
		case respelled:
			others = append(others, q.inNode(t, n, most-len(others))...)
		default:
			hits = append(hits, q.inNode(t, n, most-len(hits))...)
		}
	}
	if q.Key == "" {
		hits = append(hits, q.outside(t, text, hits, most)...)
		slices.SortStableFunc(hits, func(a, b Hit) int { return cmp.Compare(a.From, b.From) })
	}
	hits = append(hits, others...)
	return hits[:min(len(hits), most)]
}

func (q Query) inNode(t *tree, n *node, most int) (hits []Hit) {
	if most <= 0 {
		return nil
	}
	h, raw := Hit{From: n.from, To: n.to, Path: n.path, Fixed: !n.scalar(), node: n}, t.text[n.from:n.to]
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
	all = all[:min(len(all), most)]
	places := t.locate(n, all)
	for i, o := range all {
		if h.at = o; places != nil {
			h.From, h.To = places[i][0], places[i][1]
		}
		hits = append(hits, h)
	}
	return hits
}

// locate returns where occurrences in the value of a node are written in the text. It returns nil
// if escapes or line breaks make that uncertain.
func (t *tree) locate(n *node, all []occurrence) (places [][2]int) {
	raw := t.text[n.from:n.to]
	var part, spelled string
	var inValue, inRaw []int
	for _, o := range all {
		if next := n.value[o.from:o.to]; next != part {
			part, spelled, inValue, inRaw = next, next, indexes(n.value, next), indexes(raw, next)
			if len(inRaw) != len(inValue) {
				spelled = t.escaped(n.style, part)
				inRaw = indexes(raw, spelled)
			}
		}
		i, found := slices.BinarySearch(inValue, o.from)
		if !found || len(inRaw) != len(inValue) || len(places) > 0 && n.from+inRaw[i] < places[len(places)-1][1] {
			return nil
		}
		places = append(places, [2]int{n.from + inRaw[i], n.from + inRaw[i] + len(spelled)})
	}
	return places
}

// inLines finds the lines that name a key, in a text whose keys are not known.
func (q Query) inLines(text string, most int) []Hit {
	var hits, others []Hit
	at := 0
	for line := range strings.Lines(text) {
		switch matches, respelled := q.matchesKey(line); {
		case matches && respelled && len(others) < most:
			others = append(others, q.inLine(line, at)...)
		case matches && !respelled && len(hits) < most:
			hits = append(hits, q.inLine(line, at)...)
		}
		at += len(line)
	}
	hits = append(hits, others...)
	return hits[:min(len(hits), most)]
}

func (q Query) inLine(line string, at int) (hits []Hit) {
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

// outside finds the value where it is in none of the nodes that were found.
func (q Query) outside(t *tree, text string, found []Hit, most int) (hits []Hit) {
	for _, o := range q.occurrences(text) {
		for len(found) > 0 && found[0].node.to <= o.from {
			found = found[1:]
		}
		if len(hits) < most && (len(found) == 0 || found[0].node.from >= o.to) {
			hits = append(hits, Hit{From: o.from, To: o.to, Fixed: t != nil && !t.inComment(o.from), at: o})
		}
	}
	return hits
}

func (t *tree) inComment(at int) bool {
	if t.format == "json" {
		return t.bare[at] != t.text[at]
	}
	from := 0 // the end of the last value before it
	for _, n := range t.nodes {
		if n.start <= at && len(n.members) == 0 {
			from = n.to
		}
	}
	if from > at {
		return false
	}
	if t.format == "xml" {
		return strings.LastIndex(t.text[from:at], "<!--") > strings.LastIndex(t.text[from:at], "-->")
	}
	return strings.ContainsAny(t.text[max(from, t.lineStart(at)):at], map[string]string{"yaml": "#", "properties": "#!"}[t.format])
}
