package mask

import (
	"cmp"
	"slices"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/pharos-registry/pharos/service/config/keypaths"
)

// maxYAMLBytes is the size of the largest text that is parsed as YAML. Only the other scanners
// search larger texts.
const maxYAMLBytes = 1 << 20

// findInYAML finds the YAML secrets that the line scanner misses: values behind an alias, values
// whose name entry comes later, and values under keys with unusual syntax.
func (m *Masker) findInYAML(content *keypaths.Content, known []span) []span {
	text := content.Text()
	if len(text) > maxYAMLBytes {
		return nil
	}
	roots, err := content.YAML()
	if err != nil {
		return nil // not YAML; rely on the line scanner
	}
	w := yamlScanner{masker: m, text: text, roots: roots, lines: lineOffsets(text), knownSpans: mergeSpans(text, known), seen: map[*yaml.Node]bool{}}
	for _, root := range roots {
		w.walk(root, "", false)
	}
	return w.spans
}

// lineOffsets returns the offset at which each line starts.
func lineOffsets(text string) []int {
	out := make([]int, 1, strings.Count(text, "\n")+2)
	for line := range strings.Lines(text) {
		if strings.HasSuffix(line, "\n") {
			out = append(out, out[len(out)-1]+len(line))
		}
	}
	return out
}

type yamlScanner struct {
	masker     *Masker
	text       string
	roots      []*yaml.Node
	lines      []int
	knownSpans []span
	starts     []int // start offsets of all nodes, sorted; nil until they are needed
	seen       map[*yaml.Node]bool
	spans      []span
}

// recordStarts records the start offsets of nodes and their descendants.
func (s *yamlScanner) recordStarts(nodes []*yaml.Node) {
	for _, n := range nodes {
		s.starts = append(s.starts, s.offset(n))
		s.recordStarts(n.Content)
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
		if hidden && n.Value != "" && n.ShortTag() != "!!null" {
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
		isHidden := hidden || s.masker.isSecret(path, k.Value) || (namesSecret && isValueKey(k.Value))
		if !isHidden && v.Kind == yaml.ScalarNode {
			continue
		}
		childPath := k.Value
		if path != "" {
			childPath = path + "." + childPath
		}
		s.walk(v, childPath, isHidden)
	}
}

// hide hides everything from n up to the next node, unless the other scanners already cover n.
func (s *yamlScanner) hide(n *yaml.Node, path string) {
	from := s.offset(n)
	i, _ := slices.BinarySearchFunc(s.knownSpans, from+1, func(s span, at int) int { return cmp.Compare(s.from, at) })
	if i > 0 && from < s.knownSpans[i-1].to {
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
	s.spans = append(s.spans, span{from: from, to: to, path: path})
}
