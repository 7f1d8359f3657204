package keypaths

import (
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"
)

// maxSimpleKey limits the bytes of a key in simple YAML. The YAML library has a limit of its own, which is higher.
const maxSimpleKey = 256

// simpleYAML reads the YAML that most configs consist of: one document of block mappings and lists, with
// unquoted ASCII keys, and scalars that fit on one line and have no escapes. It is several times as fast as the
// YAML library, and returns the same nodes without comments. The library reads every other text, and reports
// every error.
type simpleYAML struct {
	rest   string // the text after the current line
	line   string // the unread part of the current line; empty at the end of the text
	row    int    // the 1-based number of the current line
	indent int    // the offset of line in the current line

	nodes   []yaml.Node  // allocated, but not used yet
	pending []*yaml.Node // the members of the open mappings and lists
}

// parseSimpleYAML returns the root node of text, or nil if text is not simple YAML.
func parseSimpleYAML(text string) *yaml.Node {
	if !hasOnlySimpleCharacters(text) {
		return nil
	}
	p := &simpleYAML{rest: text}
	p.nextLine()
	if p.line == "" {
		return nil
	}
	root := p.readBlock(0)
	if p.line != "" {
		return nil
	}
	return root
}

// hasOnlySimpleCharacters reports whether text is printable, and has no tab and no line break other than \n.
func hasOnlySimpleCharacters(text string) bool {
	const byteOrderMark, noBreakSpace, lastSpecial = 0xfeff, 0xa0, 0xffff
	for _, c := range text {
		switch {
		case ' ' <= c && c <= '~', c == '\n':
		case c < noBreakSpace, c == '\u2028', c == '\u2029', c == byteOrderMark, utf8.RuneError <= c && c <= lastSpecial:
			return false
		}
	}
	return true
}

// nextLine moves to the next line that is neither blank nor a comment.
func (p *simpleYAML) nextLine() {
	for p.rest != "" {
		p.line, p.rest, _ = strings.Cut(p.rest, "\n")
		p.row, p.indent = p.row+1, 0
		p.skip(0)
		if !p.isAtLineEnd() {
			return
		}
	}
	p.line, p.indent = "", -1
}

// skip moves past n bytes and the spaces that follow them.
func (p *simpleYAML) skip(n int) {
	for n < len(p.line) && p.line[n] == ' ' {
		n++
	}
	p.line, p.indent = p.line[n:], p.indent+n
}

func (p *simpleYAML) isAtLineEnd() bool { return p.line == "" || p.line[0] == '#' }

func (p *simpleYAML) isAtItem() bool { return strings.HasPrefix(p.line, "- ") }

// newNode returns a node at the current position. Only ASCII precedes a node in its line.
func (p *simpleYAML) newNode(kind yaml.Kind, tag, value string) *yaml.Node {
	const nodesPerAllocation = 48
	if len(p.nodes) == 0 {
		p.nodes = make([]yaml.Node, nodesPerAllocation)
	}
	n := &p.nodes[0]
	p.nodes = p.nodes[1:]
	n.Kind, n.Tag, n.Value, n.Line, n.Column = kind, tag, value, p.row, p.indent+1
	return n
}

// readBlock reads a mapping or a list. Like the other read methods, it returns nil if the text is not simple.
func (p *simpleYAML) readBlock(depth int) *yaml.Node {
	n, isList := p.newNode(yaml.MappingNode, "!!map", ""), p.isAtItem()
	read := (*simpleYAML).readEntry
	if isList {
		n.Kind, n.Tag, read = yaml.SequenceNode, "!!seq", (*simpleYAML).readItem
	}
	indent, first := p.indent, len(p.pending)
	for p.indent == indent && p.isAtItem() == isList {
		value := read(p, depth)
		if value == nil || depth > maxDepth {
			return nil
		}
		p.pending = append(p.pending, value)
	}
	if p.indent > indent { // a scalar continues, or the indentation is wrong
		return nil
	}
	n.Content = append(n.Content, p.pending[first:]...)
	p.pending = p.pending[:first]
	return n
}

func (p *simpleYAML) readItem(depth int) *yaml.Node {
	p.skip(len("-"))
	switch {
	case p.isAtLineEnd():
		return nil
	case p.keyLength() > 0:
		return p.readBlock(depth + 1)
	}
	return p.readScalar()
}

// readEntry adds the key of a mapping entry to p.pending, and returns its value.
func (p *simpleYAML) readEntry(depth int) *yaml.Node {
	length := p.keyLength()
	if length == 0 || depth > maxDepth {
		return nil
	}
	key := p.newPlain(p.line[:length])
	p.pending = append(p.pending, key)
	indent := p.indent
	p.skip(length + len(":"))
	if !p.isAtLineEnd() {
		return p.readScalar()
	}
	p.nextLine()
	if p.indent > indent || (p.indent == indent && p.isAtItem()) {
		return p.readBlock(depth + 1)
	}
	omitted := p.newNode(yaml.ScalarNode, "!!null", "")
	omitted.Line, omitted.Column = key.Line, key.Column+length+len(":")
	return omitted
}

// keyLength returns the length of the key at the current position, or 0 if there is no simple key.
func (p *simpleYAML) keyLength() int {
	for i := range min(len(p.line), maxSimpleKey) {
		switch c := p.line[i]; {
		case isLetter(c), '0' <= c && c <= '9', c == '_', i > 0 && (c == '-' || c == '.' || c == '/'):
		case c == ':' && (i+1 == len(p.line) || p.line[i+1] == ' '):
			return i
		default:
			return 0
		}
	}
	return 0
}

// readScalar reads the scalar that ends the current line.
func (p *simpleYAML) readScalar() (n *yaml.Node) {
	if quote := p.line[:1]; quote == `"` || quote == "'" {
		n = p.readQuoted(quote)
	} else {
		n = p.readPlain()
	}
	p.nextLine()
	return n
}

func (p *simpleYAML) readQuoted(quote string) *yaml.Node {
	value, after, isClosed := strings.Cut(p.line[1:], quote)
	after, _, _ = strings.Cut(after, " #")
	if !isClosed || strings.Contains(value, `\`) || strings.Trim(after, " ") != "" {
		return nil
	}
	n := p.newNode(yaml.ScalarNode, strTag, value)
	n.Style = yaml.SingleQuotedStyle
	if quote == `"` {
		n.Style = yaml.DoubleQuotedStyle
	}
	return n
}

func (p *simpleYAML) readPlain() *yaml.Node {
	const indicators = "?:,[]{}&*!|>%@`"
	value, _, _ := strings.Cut(p.line, " #")
	value = strings.TrimRight(value, " ")
	isSyntax := strings.IndexByte(indicators, value[0]) >= 0 || value == "-" || value == "<<" || p.isAtItem()
	if isSyntax || strings.HasSuffix(value, ":") || strings.Contains(value, ": ") {
		return nil
	}
	return p.newPlain(value)
}

// newPlain returns the node of an unquoted scalar that is not empty.
func (p *simpleYAML) newPlain(value string) *yaml.Node {
	n := p.newNode(yaml.ScalarNode, strTag, value)
	const maxIntDigits = 9
	switch c := value[0]; {
	case value == "true", value == "false":
		n.Tag = "!!bool"
	case isLetter(c) && !isKeyword(value), strings.HasSuffix(value, "s"): // a word, or a duration such as 10ms
	case c != '0' && len(value) <= maxIntDigits && !strings.ContainsFunc(value, func(r rune) bool { return r < '0' || r > '9' }):
		n.Tag = "!!int"
	default:
		n.Tag = "" // ShortTag then derives the tag from the value, which is slow
		n.Tag = n.ShortTag()
	}
	return n
}

// isKeyword reports whether a word may be a Boolean or null.
func isKeyword(word string) bool {
	return len(word) <= len("false") && (strings.EqualFold(word, "true") || strings.EqualFold(word, "false") || strings.EqualFold(word, "null"))
}

func isLetter(c byte) bool { return 'a' <= c|0x20 && c|0x20 <= 'z' }
