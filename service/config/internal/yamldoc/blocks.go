package yamldoc

import (
	"slices"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"
)

// The library reads texts that exceed these limits, because it has its own.
const (
	maxIndent   = 200
	maxKeyBytes = 1000
)

// noContent is the indentation at a document separator and at the end of the text.
const noContent = -1

// cursor is a position in a line that is neither blank nor a comment.
type cursor struct {
	number     int    // the 1-based line number
	start, end int    // the byte range of the line, with its line ending
	indent     int    // the column of content, from 0
	content    string // the line after the indentation and after any dash that was read
}

// parser reads block mappings and lists. Its methods return nil or false if the library must read the whole text.
type parser struct {
	cursor

	text    string
	free    []yaml.Node  // nodes are allocated in batches
	members []*yaml.Node // the members of all open mappings and lists
}

func parseBlocks(text string) (roots []*yaml.Node, ok bool) {
	if !hasOnlyOrdinaryCharacters(text) {
		return nil, false
	}
	p := parser{text: text}
	for p.advance(); p.start < len(text); {
		if p.indent == noContent {
			p.advance()
		}
		root := p.block()
		if root == nil || p.indent != noContent {
			return nil, false
		}
		roots = append(roots, root)
	}
	return roots, true
}

// advance moves to the next line that has content.
func (p *parser) advance() {
	for p.end < len(p.text) {
		line, _, _ := strings.Cut(p.text[p.end:], "\n")
		p.number++
		p.start, p.end = p.end, min(p.end+len(line)+1, len(p.text))
		line = strings.TrimSuffix(line, "\r")
		p.content = strings.TrimLeft(line, " ")
		p.indent = len(line) - len(p.content)
		if rest, ok := strings.CutPrefix(line, "---"); ok && endsLine(rest) {
			p.indent = noContent
		}
		if p.content != "" && p.content[0] != '#' {
			return
		}
	}
	p.start, p.indent, p.content = p.end, noContent, ""
}

// node returns a node that starts where rest starts in the current line.
func (p *parser) node(kind yaml.Kind, rest string) *yaml.Node {
	const batchSize = 64
	if len(p.free) == 0 {
		p.free = make([]yaml.Node, batchSize)
	}
	n := &p.free[0]
	p.free = p.free[1:]
	n.Kind, n.Line = kind, p.number
	n.Column = 1 + p.indent + utf8.RuneCountInString(p.content[:len(p.content)-len(rest)])
	return n
}

// scalar reads the scalar at the start of s, which is the rest of the current line.
func (p *parser) scalar(s string) (_ *yaml.Node, rest string) {
	value, style, rest, ok := cutScalar(s)
	if !ok {
		return nil, s
	}
	n := p.node(yaml.ScalarNode, s)
	n.Value, n.Style = value, style
	if style != 0 || !mayHaveOtherType(value) {
		n.Tag = "!!str" // spares ShortTag the resolution
	}
	return n, rest
}

// mayHaveOtherType returns false if a plain scalar is certainly a string.
func mayHaveOtherType(value string) bool { return len(value) <= len("false") || value[0] <= '9' }

// block reads the mapping or list at the cursor.
func (p *parser) block() *yaml.Node {
	if p.indent == noContent || p.indent > maxIndent {
		return nil
	}
	isList, indent, first := isItem(p.content), p.indent, len(p.members)
	n, read := p.node(yaml.MappingNode, p.content), (*parser).entry
	if isList {
		n.Kind, read = yaml.SequenceNode, (*parser).item
	}
	for p.indent == indent && isItem(p.content) == isList {
		if !read(p) {
			return nil
		}
	}
	n.Content = slices.Clone(p.members[first:])
	p.members = p.members[:first]
	return n
}

// entry reads a key and its value.
func (p *parser) entry() bool {
	start := p.cursor
	key, rest := p.scalar(p.content)
	if key == nil || !startsWithColon(rest) || len(key.Value) > maxKeyBytes {
		return false
	}
	rest = rest[1:]
	if endsLine(rest) {
		value := p.node(yaml.ScalarNode, rest) // null, unless a block follows
		p.advance()
		if p.indent > start.indent || (p.indent == start.indent && isItem(p.content)) {
			value = p.block()
		}
		p.members = append(p.members, key, value)
		return value != nil
	}
	value, rest := p.scalar(strings.TrimLeft(rest, " "))
	p.advance()
	if value == nil || !endsLine(rest) || p.indent > start.indent {
		return p.delegate(start, 2)
	}
	p.members = append(p.members, key, value)
	return true
}

// item reads a list item.
func (p *parser) item() bool {
	start := p.cursor
	var value *yaml.Node
	content, rest := strings.TrimLeft(p.content[1:], " "), ""
	if content != "" {
		value, rest = p.scalar(content)
	}
	if value != nil && startsWithColon(rest) {
		p.indent, p.content = p.indent+len(p.content)-len(content), content
		value = p.block()
		p.members = append(p.members, value)
		return value != nil
	}
	p.advance()
	if value == nil || !endsLine(rest) || p.indent > start.indent {
		return p.delegate(start, 1)
	}
	p.members = append(p.members, value)
	return true
}

// delegate lets the library read the entry or item at start, which consists of count nodes.
func (p *parser) delegate(start cursor, count int) bool {
	for p.indent > start.indent {
		p.advance()
	}
	roots, err := decode(strings.Repeat(" ", start.indent) + p.text[start.start+start.indent:p.start])
	if err != nil || len(roots) != 1 || len(roots[0].Content) != count || !moveDown(roots[0], start.number-1) {
		return false
	}
	p.members = append(p.members, roots[0].Content...)
	return true
}

// moveDown adds to the line numbers of n and its descendants. It returns false if a node has a relation
// to the surrounding text: an anchor can be used there, and an omitted value can have its position there.
func moveDown(n *yaml.Node, lines int) bool {
	n.Line += lines
	if n.Anchor != "" || (n.Kind == yaml.ScalarNode && n.Value == "" && n.Style&^yaml.TaggedStyle == 0) {
		return false
	}
	return !slices.ContainsFunc(n.Content, func(member *yaml.Node) bool { return !moveDown(member, lines) })
}
