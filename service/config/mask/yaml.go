package mask

import (
	"cmp"
	"errors"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"
)

// maxYAMLBytes is the size of the largest text that is parsed as YAML. Only the other scanners
// search larger texts.
const maxYAMLBytes = 1 << 20

// findInYAML finds the YAML secrets that the line scanner misses: values behind an alias, values
// whose name entry comes later, and values under keys with unusual syntax.
func (m *Masker) findInYAML(text string, known []span) []span {
	if len(text) > maxYAMLBytes {
		return nil
	}
	w := yamlScanner{masker: m, text: text, lines: lineOffsets(text), knownSpans: mergeSpans(text, known), seen: map[*yaml.Node]bool{}}
	in := yaml.NewDecoder(strings.NewReader(text))
	var docs []*yaml.Node
	for {
		var doc yaml.Node
		if err := in.Decode(&doc); err != nil {
			if !errors.Is(err, io.EOF) {
				return nil // not YAML; rely on the line scanner
			}
			break
		}
		w.recordStarts(&doc)
		docs = append(docs, &doc)
	}
	slices.Sort(w.starts)
	for _, d := range docs {
		w.walk(d, "", false)
	}
	return w.spans
}

// lineOffsets returns the offset at which each line starts.
func lineOffsets(text string) []int {
	out := []int{0}
	for i := range len(text) {
		if text[i] == '\n' {
			out = append(out, i+1)
		}
	}
	return out
}

type yamlScanner struct {
	masker     *Masker
	text       string
	lines      []int
	knownSpans []span
	starts     []int // start offsets of all nodes, sorted
	seen       map[*yaml.Node]bool
	spans      []span
}

// recordStarts records the start offsets of n and its descendants.
func (s *yamlScanner) recordStarts(n *yaml.Node) {
	if n.Kind != yaml.DocumentNode {
		s.starts = append(s.starts, s.offset(n))
	}
	for _, c := range n.Content {
		s.recordStarts(c)
	}
}

// offset returns the byte offset at which n starts.
func (s *yamlScanner) offset(n *yaml.Node) int {
	if n.Line < 1 || n.Line > len(s.lines) {
		return len(s.text)
	}
	at := s.lines[n.Line-1]
	for c := 1; c < n.Column && at < len(s.text) && s.text[at] != '\n'; c++ {
		_, size := utf8.DecodeRuneInString(s.text[at:])
		at += size
	}
	return at
}

func (s *yamlScanner) walk(n *yaml.Node, path string, hidden bool) {
	switch n.Kind {
	case yaml.ScalarNode:
		if hidden && n.Value != "" && n.Tag != "!!null" {
			s.hide(n, path)
		}
	case yaml.AliasNode:
		if hidden && n.Alias != nil && !s.seen[n.Alias] { // visit once, because an alias can be cyclic
			s.seen[n.Alias] = true
			s.walk(n.Alias, path, true)
		}
	case yaml.MappingNode:
		s.walkMapping(n, path, hidden)
	default:
		for _, c := range n.Content {
			s.walk(c, path, hidden)
		}
	}
}

func (s *yamlScanner) walkMapping(n *yaml.Node, path string, hidden bool) {
	namesSecret := false
	for i := 0; i+1 < len(n.Content); i += 2 {
		k, v := n.Content[i], n.Content[i+1]
		namesSecret = namesSecret || (isNameKey(k.Value) && v.Kind == yaml.ScalarNode && s.masker.isSecret("", v.Value))
	}
	for i := 0; i+1 < len(n.Content); i += 2 {
		k, v := n.Content[i], n.Content[i+1]
		childPath := k.Value
		if path != "" {
			childPath = path + "." + childPath
		}
		s.walk(v, childPath, hidden || s.masker.isSecret(path, k.Value) || (namesSecret && isValueKey(k.Value)))
	}
}

// hide hides everything from n up to the next node, unless the other scanners already cover n.
func (s *yamlScanner) hide(n *yaml.Node, path string) {
	from := s.offset(n)
	i, _ := slices.BinarySearchFunc(s.knownSpans, from+1, func(s span, at int) int { return cmp.Compare(s.from, at) })
	if i > 0 && from < s.knownSpans[i-1].to {
		return
	}
	to := len(s.text)
	if i, _ := slices.BinarySearch(s.starts, from+1); i < len(s.starts) {
		to = s.starts[i]
	}
	if cut := strings.LastIndexByte(s.text[from:to], '\n'); cut >= 0 { // the next node is on a later line
		to = from + cut
	}
	s.spans = append(s.spans, span{from: from, to: to, path: path})
}
