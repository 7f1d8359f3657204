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

// maxYAMLBytes is the size of the largest text that is parsed as YAML. Larger texts are masked by
// indentation only.
const maxYAML = 1 << 20

// findInYAML finds the YAML secrets that the line scanner misses: values behind an alias, values
// whose name entry comes later, and values under keys with unusual syntax.
func (m *Masker) findInYAML(text string, known []span) []span {
	if len(text) > maxYAML {
		return nil
	}
	w := yamlScanner{m: m, text: text, lines: lineOffsets(text), known: mergeSpans(text, known), seen: map[*yaml.Node]bool{}}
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
	m      *Masker
	text   string
	lines  []int
	known  []span
	starts []int // start offsets of all nodes, sorted
	seen   map[*yaml.Node]bool
	spans  []span
}

// recordStarts records the start offsets of n and its descendants.
func (w *yamlScanner) recordStarts(n *yaml.Node) {
	if n.Kind != yaml.DocumentNode {
		w.starts = append(w.starts, w.offset(n))
	}
	for _, c := range n.Content {
		w.recordStarts(c)
	}
}

// offset returns the byte offset at which n starts.
func (w *yamlScanner) offset(n *yaml.Node) int {
	if n.Line < 1 || n.Line > len(w.lines) {
		return len(w.text)
	}
	at := w.lines[n.Line-1]
	for c := 1; c < n.Column && at < len(w.text) && w.text[at] != '\n'; c++ {
		_, size := utf8.DecodeRuneInString(w.text[at:])
		at += size
	}
	return at
}

func (w *yamlScanner) walk(n *yaml.Node, path string, hidden bool) {
	switch n.Kind {
	case yaml.ScalarNode:
		if hidden && n.Value != "" && n.Tag != "!!null" {
			w.hide(n, path)
		}
	case yaml.AliasNode:
		if hidden && n.Alias != nil && !w.seen[n.Alias] { // visit once, because an alias can be cyclic
			w.seen[n.Alias] = true
			w.walk(n.Alias, path, true)
		}
	case yaml.MappingNode:
		w.walkMapping(n, path, hidden)
	default:
		for _, c := range n.Content {
			w.walk(c, path, hidden)
		}
	}
}

func (w *yamlScanner) walkMapping(n *yaml.Node, path string, hidden bool) {
	namesSecret := false
	for i := 0; i+1 < len(n.Content); i += 2 {
		k, v := n.Content[i], n.Content[i+1]
		namesSecret = namesSecret || isNameKey(k.Value) && v.Kind == yaml.ScalarNode && w.m.isSecret("", v.Value)
	}
	for i := 0; i+1 < len(n.Content); i += 2 {
		k, v := n.Content[i], n.Content[i+1]
		to := k.Value
		if path != "" {
			to = path + "." + to
		}
		w.walk(v, to, hidden || w.m.isSecret(path, k.Value) || namesSecret && isValueKey(k.Value))
	}
}

// hide hides everything from n up to the next node, unless the other scanners already cover n.
func (w *yamlScanner) hide(n *yaml.Node, path string) {
	from := w.offset(n)
	i, _ := slices.BinarySearchFunc(w.known, from+1, func(s span, at int) int { return cmp.Compare(s.from, at) })
	if i > 0 && from < w.known[i-1].to {
		return
	}
	to := len(w.text)
	if i, _ := slices.BinarySearch(w.starts, from+1); i < len(w.starts) {
		to = w.starts[i]
	}
	if cut := strings.LastIndexByte(w.text[from:to], '\n'); cut >= 0 { // the next node is on a later line
		to = from + cut
	}
	w.spans = append(w.spans, span{from: from, to: to, path: path})
}
