package mask

import (
	"regexp"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service/config/keypaths"
)

// findInYAML finds the YAML secrets that the line scanner misses: values behind an alias, values
// whose name entry comes later, and values under keys with unusual syntax.
func (m *Masker) findInYAML(d *document, known []span) []span {
	s := yamlScanner{masker: m, document: d, knownSpans: mergeSpans(d.text, known), seen: map[*keypaths.Node]bool{}}
	for _, root := range d.roots {
		s.walk(root, "", false)
	}
	return s.spans
}

type yamlScanner struct {
	*document

	masker     *Masker
	knownSpans []span
	starts     []int // start offsets of all keys and values, sorted; nil until they are needed
	seen       map[*keypaths.Node]bool
	spans      []span
}

// recordStarts records the start offsets of nodes and their descendants.
func (s *yamlScanner) recordStarts(nodes []*keypaths.Node) {
	for _, n := range nodes {
		s.starts = append(s.starts, n.Start(), n.ValueStart())
		s.recordStarts(n.Members())
	}
}

func (s *yamlScanner) walk(n *keypaths.Node, path string, hidden bool) {
	if n.IsScalar() && hidden && n.Value() != "" && !n.IsNull() {
		s.hide(n, path)
	}
	if anchor := n.Anchor(); hidden && anchor != nil && !s.seen[anchor] { // visit once, because an alias can be cyclic
		s.seen[anchor] = true
		s.walk(anchor, path, true)
	}
	namesSecret := s.masker.namesSecret(n)
	for _, member := range n.Members() {
		isHidden := hidden || s.masker.isSecret(path, member.Key()) || (namesSecret && isValueKey(member.Key()))
		if isHidden || !member.IsScalar() {
			s.walk(member, childPath(path, member), isHidden)
		}
	}
}

// hide hides everything from n up to the next node, unless the other scanners already cover n.
func (s *yamlScanner) hide(n *keypaths.Node, path string) {
	from := n.ValueStart()
	if spanAt(s.knownSpans, from).to > 0 {
		return
	}
	if s.starts == nil {
		s.recordStarts(s.roots)
		slices.Sort(s.starts)
	}
	to := len(s.text)
	if i, _ := slices.BinarySearch(s.starts, from+1); i < len(s.starts) {
		to = s.starts[i]
	}
	if cut := strings.LastIndexByte(s.text[from:to], '\n'); cut >= 0 { // the next node is on a later line
		to = from + cut
	}
	_, end := n.Range()
	s.spans = append(s.spans, span{from: from, to: max(to, end), path: path})
}

var (
	alias  = regexp.MustCompile(`(?:^|[\s\[{,:])\*[\w-]`)
	anchor = regexp.MustCompile(`[:\[{,-][ \t]+(?:!\S*[ \t]+)?(&[\w-])`)
)

// findInUnparsed finds what findInYAML and findInJSON might find if the text could be parsed. Without a tree,
// it hides every value that could belong to a secret name, and every anchored value if a secret has an alias.
func (m *Masker) findInUnparsed(text string, known []span) (spans []span) {
	if strings.Contains(text, "&") && slices.ContainsFunc(known, func(s span) bool { return alias.MatchString(text[s.from:s.to]) }) {
		l := lineScanner{masker: m, text: text, lines: splitLines(text)}
		for i := 0; i < len(l.lines); i++ {
			if at := anchor.FindStringSubmatchIndex(text[l.lines[i].from:l.lines[i].to]); at != nil {
				from := l.lines[i].from + at[2]
				i = l.hide(i, from, l.lastValueLine(i, from), "anchor")
			}
		}
		spans = l.spans
	}
	if mayHaveNameEntry(text) && valueEntry.MatchString(text) {
		_, rest := m.findInConnections(text, false)
		spans = append(spans, m.withoutOptions(text, m.findInLines(rest, true))...)
	}
	return spans
}
