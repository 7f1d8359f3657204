package keypaths

import (
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"
)

// yamlReader computes the byte offsets of YAML nodes, for which the parser reports only a line and
// a column.
type yamlReader struct {
	*tree

	at, line, column int  // the cursor; it only moves forward
	hasOnlyLineFeeds bool // the text has no other line breaks
	aliased          map[*yaml.Node]bool
	anchors          map[*yaml.Node]*Node
}

// readYAML adds the nodes of the text's documents. begin is the offset after any byte order mark.
func (t *tree) readYAML(documents []*yaml.Node, begin int) bool {
	r := &yamlReader{tree: t, at: begin, line: 1, column: 1, aliased: map[*yaml.Node]bool{}, anchors: map[*yaml.Node]*Node{}}
	r.hasOnlyLineFeeds = !slices.ContainsFunc([]string{"\r", "\u0085", "\u2028", "\u2029"}, func(s string) bool { return strings.Contains(t.text, s) })
	t.nodes = make([]*Node, 0, min(strings.Count(t.text, "\n")+1, MaxKeys))
	for i, y := range documents {
		root := &Node{}
		if i > 0 {
			root.path = "#" + strconv.Itoa(i+1)
		}
		if y.ShortTag() == "!!null" {
			continue
		}
		r.collectAliases(y)
		if !r.read(y, root, 0) || root.IsScalar() {
			return false
		}
	}
	return true
}

func (r *yamlReader) collectAliases(y *yaml.Node) {
	if y.Alias != nil {
		r.aliased[y.Alias] = true
	}
	for _, c := range y.Content {
		r.collectAliases(c)
	}
}

// seek advances the cursor to y and returns its byte offset.
func (r *yamlReader) seek(y *yaml.Node) int {
	for r.hasOnlyLineFeeds && r.line < y.Line {
		end := strings.IndexByte(r.text[r.at:], '\n')
		if end < 0 {
			break
		}
		r.at, r.line, r.column = r.at+end+1, r.line+1, 1
	}
	for r.at < len(r.text) && (r.line < y.Line || (r.line == y.Line && r.column < y.Column)) {
		if c := r.text[r.at]; ' ' <= c && c < utf8.RuneSelf {
			r.at, r.column = r.at+1, r.column+1
			continue
		}
		c, size := utf8.DecodeRuneInString(r.text[r.at:])
		r.at, r.column = r.at+size, r.column+1
		if strings.ContainsRune("\r\n\u0085\u2028\u2029", c) && (c != '\r' || !strings.HasPrefix(r.text[r.at:], "\n")) {
			r.line, r.column = r.line+1, 1
		}
	}
	return r.at
}

// skipTrivia advances from offset past comments, bytes in chars, and words that start with a byte
// in prefixes, such as anchors and tags. It returns the new offset.
func (r *yamlReader) skipTrivia(offset int, chars, prefixes string) int {
	for offset = r.skip(offset, chars); offset < len(r.text); offset = r.skip(offset, chars) {
		switch c := r.text[offset]; {
		case c == '#':
			offset = r.indexAny(offset, "\r\n")
		case strings.IndexByte(prefixes, c) >= 0:
			offset = r.indexAny(offset, spaces)
		default:
			return offset
		}
	}
	return offset
}

// skipPrefix moves n.from past an anchor and a tag.
func (r *yamlReader) skipPrefix(n *Node) {
	from := r.skipTrivia(n.from, spaces, "&!")
	n.from, n.prefixLength = from, from-n.from
}

// read fills n from y, and adds n and its descendants to the tree. It returns false if a limit is exceeded,
// or if a node is unsupported or cannot be located in the text.
func (r *yamlReader) read(y *yaml.Node, n *Node, depth int) bool {
	n.from = r.seek(y)
	if n.name == "" {
		n.start = n.from
	}
	n.pinned = n.pinned || r.aliased[y] || y.Style&yaml.TaggedStyle != 0 || (n.parent != nil && n.parent.pinned)
	if depth > maxDepth || !r.add(n) {
		return false
	}
	if y.Anchor != "" {
		r.anchors[y] = n
	}
	switch y.Kind {
	case yaml.AliasNode:
		n.anchor = r.anchors[y.Alias]
		n.style = styleAlias
		n.value = "*" + y.Value
		n.pinned = true
		n.to = n.from + len(n.value)
		return n.to <= len(r.text)
	case yaml.ScalarNode:
		return r.readScalar(y, n)
	default:
		return r.readMembers(y, n, depth)
	}
}

func (r *yamlReader) readMembers(y *yaml.Node, n *Node, depth int) bool {
	r.skipPrefix(n)
	n.style = styleList
	n.flow = y.Style&yaml.FlowStyle != 0
	n.to = n.from + 1 // extended below, past each member and any closing bracket
	n.column = len(strings.TrimPrefix(r.text[r.lineStart(n.from):n.from], bom))
	count := len(y.Content)
	if y.Kind == yaml.MappingNode {
		n.style, count = styleObject, count/2
	}
	if count > r.maxNodes {
		return false
	}
	members := make([]Node, count) // one allocation for all
	n.members = make([]*Node, 0, count)
	for i := 0; i < len(y.Content); i++ {
		m := &members[len(n.members)]
		m.parent = n
		if n.style == styleList {
			m.path = nextItemPath(n)
		} else {
			key, k := y.Content[i], &Node{}
			k.from = r.seek(key)
			if key.Kind != yaml.ScalarNode || !r.readScalar(key, k) || k.from == k.to {
				return false
			}
			isMergeKey := key.Value == "<<"
			m.path = joinPath(n.path, key.Value)
			m.key = key.Value
			m.name = r.text[k.from:k.to]
			m.start = k.from
			m.pinned = isMergeKey
			n.hasMergeKey = n.hasMergeKey || isMergeKey
			n.column = key.Column - 1
			i++ // the content of a mapping alternates between keys and values
		}
		if !r.read(y.Content[i], m, depth+1) {
			return false
		}
		n.to = m.to
	}
	if end := r.skipTrivia(min(n.to, len(r.text)), spaces+",", ""); n.flow && end < len(r.text) && strings.IndexByte("]}", r.text[end]) >= 0 {
		n.to = end + 1
	}
	return n.to <= len(r.text)
}

// readScalar sets the value, style and byte range of n. It returns false if it cannot locate the
// scalar in the text.
func (r *yamlReader) readScalar(y *yaml.Node, n *Node) bool {
	n.tag, n.value = y.ShortTag(), y.Value
	if y.Value == "" && y.Style&^yaml.TaggedStyle == 0 { // the value is omitted, as in "key:"
		n.to = n.from
		n.missingSeparator = " "
		n.pinned = n.pinned || y.Anchor != ""
		return true
	}
	if y.Style == 0 && y.Anchor == "" && strings.HasPrefix(r.text[n.from:], y.Value) { // the usual case
		n.to = n.from + len(y.Value)
		return true
	}
	r.skipPrefix(n)
	if n.from == len(r.text) {
		return false
	}
	n.to = n.from
	switch {
	case y.Style&yaml.DoubleQuotedStyle != 0:
		n.style = styleDoubleQuoted
		return r.scanQuoted(n, '"')
	case y.Style&yaml.SingleQuotedStyle != 0:
		n.style = styleSingleQuoted
		return r.scanQuoted(n, '\'')
	case y.Style&(yaml.LiteralStyle|yaml.FoldedStyle) != 0:
		n.style, n.to = styleBlock, r.indexAny(n.from, "\r\n")
		n.pinned = n.pinned || strings.Contains(r.text[n.from:n.to], "#") // replacing the value would drop the header's comment
	}
	// A plain or block scalar has no escapes, so its end is found by matching the words of its value in the text.
	for word := range strings.FieldsFuncSeq(y.Value, func(c rune) bool { return c <= ' ' && strings.ContainsRune(spaces, c) }) {
		at := r.skip(n.to, spaces)
		if !strings.HasPrefix(r.text[at:], word) {
			return false
		}
		n.to = at + len(word)
	}
	return true
}

// scanQuoted sets n.to to the end of a quoted scalar, and reports whether it found the closing
// quote.
func (r *yamlReader) scanQuoted(n *Node, quote byte) bool {
	for at := n.from + 1; r.text[n.from] == quote && at < len(r.text); at++ {
		switch {
		case quote == '"' && r.text[at] == '\\', quote == '\'' && strings.HasPrefix(r.text[at:], "''"):
			at++
		case r.text[at] == quote:
			n.to = at + 1
			return true
		}
	}
	return false
}
