package keypaths

import (
	"encoding/json"
	"encoding/xml"
	"errors"
	"html"
	"io"
	"regexp"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/service/base/properties"
	"github.com/pharos-registry/pharos/service/base/textfile"
)

const (
	bom    = "\ufeff"
	spaces = " \t\r\n"
	strTag = "!!str"
)

// style is the syntax in which a node is written. The scalar styles come before styleAlias.
type style uint8

const (
	stylePlain style = iota
	styleSingleQuoted
	styleDoubleQuoted
	styleBlock
	styleProperty
	styleMarkup
	styleCDATA
	styleAlias
	styleObject
	styleList
)

// Node is a scalar, alias, object or list, with its byte offsets in the text.
type Node struct {
	path             string
	name             string // the key as written, including quotes
	key              string // the decoded key
	start            int    // offset of the key, or of the value if there is no key
	from, to         int    // byte range of the value
	prefixLength     int    // bytes of a YAML anchor and tag before from
	style            style
	tag              string // the value's YAML type tag, such as !!str
	value            string // the decoded value
	missingSeparator string // the separator to insert before a new value, if the key is not followed by one

	parent      *Node
	anchor      *Node // the value that an alias refers to
	members     []*Node
	flow        bool // the members are written in brackets
	column      int  // indentation of the members, unless flow is set
	hasMergeKey bool // the mapping has a YAML merge key (<<)
	pinned      bool // unsafe to copy or overwrite, such as an anchor, alias, tagged value or duplicate

	id        string // equal for corresponding nodes of a treePair; "" inside a list that is copied whole
	copyWhole bool   // the node is a list that is copied as one value
}

// tree holds the nodes of a text in source order. It records their offsets, so that
// one value can be edited without reformatting the rest.
type tree struct {
	format, text string
	uncommented  string // for JSON, the text with spaces instead of comments
	nodes        []*Node
	maxNodes     int
}

// parseTree returns the tree of a text, or nil if the text cannot be parsed into keys.
func parseTree(format, text string) *tree { return (&Content{format: format, text: text}).parse() }

func (c *Content) parse() *tree {
	if len(c.text) > MaxText {
		return nil
	}
	return c.parseAs(c.format, 2*MaxKeys)
}

func (c *Content) parseAs(format string, maxNodes int) *tree {
	t, ok := &tree{format: format, text: c.text, maxNodes: maxNodes}, false
	begin := len(c.text) - len(strings.TrimPrefix(c.text, bom))
	switch format {
	case "yaml":
		roots, err := c.yamlRoots()
		ok = err == nil && t.readYAML(roots, begin)
	case "json":
		ok = t.parseJSON(begin)
	case "properties":
		ok = t.parseProperties(begin)
	case "xml":
		ok = t.parseXML(begin)
	}
	if !ok {
		return nil
	}
	return t
}

// parseAsRead is like parseTree, but keeps the byte order mark of properties in the first key, as Java does.
func parseAsRead(format, text string) *tree {
	if format != "properties" || !losesFirstKey(text) {
		return parseTree(format, text)
	}
	t := &tree{format: format, text: text, maxNodes: 2 * MaxKeys}
	if len(text) > MaxText || !t.parseProperties(0) {
		return nil
	}
	return t
}

// add appends a node. It returns false if there are too many nodes or the path is too long.
func (t *tree) add(n *Node) bool {
	t.nodes = append(t.nodes, n)
	if n.parent != nil {
		n.parent.members = append(n.parent.members, n)
	}
	return len(t.nodes) <= t.maxNodes && len(n.path) <= maxPathBytes
}

// skip returns the offset of the first byte, starting at offset, that is not in chars.
func (t *tree) skip(offset int, chars string) int {
	return len(t.text) - len(strings.TrimLeft(t.text[offset:], chars))
}

// indexAny returns the offset of the first byte, starting at offset, that is in chars, or the
// text's length.
func (t *tree) indexAny(offset int, chars string) int {
	if i := strings.IndexAny(t.text[offset:], chars); i >= 0 {
		return offset + i
	}
	return len(t.text)
}

func (t *tree) lineStart(at int) int { return strings.LastIndexAny(t.text[:at], "\r\n") + 1 }

func nextItemPath(parent *Node) string {
	return parent.path + "[" + strconv.Itoa(len(parent.members)) + "]"
}

// skipUncommented returns the offset of the first byte, starting at offset at, that is not in set.
// It treats JSON comments as spaces.
func (t *tree) skipUncommented(at int, set string) int {
	return len(t.uncommented) - len(strings.TrimLeft(t.uncommented[at:], set))
}

func (t *tree) parseJSON(begin int) bool {
	t.uncommented = textfile.BlankJSONComments(t.text)
	if !json.Valid([]byte(t.uncommented[begin:])) {
		return false
	}
	in := json.NewDecoder(strings.NewReader(t.uncommented[begin:]))
	in.UseNumber()
	return t.parseJSONValue(func() (json.Token, int, int) {
		from := t.skipUncommented(begin+int(in.InputOffset()), spaces+",:")
		token, _ := in.Token() // the text was validated above
		return token, from, begin + int(in.InputOffset())
	}, &Node{}, 0)
}

// parseJSONValue reads one value into n, and adds n and its descendants to the tree. next returns the next
// token with its byte range. parseJSONValue returns false if a limit is exceeded.
func (t *tree) parseJSONValue(next func() (token json.Token, from, to int), n *Node, depth int) bool {
	var token json.Token
	token, n.from, n.to = next()
	if n.name == "" {
		n.start = n.from
	}
	if depth > maxDepth || !t.add(n) {
		return false
	}
	switch v := token.(type) {
	case string:
		n.style, n.tag, n.value = styleDoubleQuoted, strTag, v
		return true
	case json.Delim:
		n.style, n.flow = styleList, true
		if v == '{' {
			n.style = styleObject
		}
	default:
		n.value = t.text[n.from:n.to]
		return true
	}
	// Read members until the closing bracket follows.
	for end := n.to; !strings.ContainsRune("]}", rune(t.uncommented[t.skipUncommented(end, spaces)])); {
		m := &Node{parent: n, path: nextItemPath(n)}
		if n.style == styleObject {
			key, from, to := next()
			name, _ := key.(string)
			m.path = joinPath(n.path, name)
			m.key = name
			m.name = t.text[from:to]
			m.start = from
		}
		if !t.parseJSONValue(next, m, depth+1) {
			return false
		}
		end = m.to
	}
	_, _, n.to = next() // the closing bracket
	return true
}

func (t *tree) parseProperties(begin int) bool {
	for e := range properties.Entries(t.text[begin:]) {
		n := &Node{
			path: properties.Join(e.RawKey), name: e.RawKey, start: begin + e.Start, from: begin + e.ValueStart, to: begin + e.End,
			style: styleProperty, tag: strTag, key: properties.Unescape(e.RawKey), value: properties.Unescape(e.RawValue),
		}
		if e.ValueStart == e.Start+len(e.RawKey) {
			n.missingSeparator = "="
		}
		if !t.add(n) {
			return false
		}
	}
	return true
}

var xmlAttribute = regexp.MustCompile(`([^\s=]+)\s*=\s*("[^"]*"|'[^']*')`)

// parseXML adds element content under paths such as a.b, and attributes under paths such as a.b@c.
func (t *tree) parseXML(begin int) bool {
	in := xml.NewDecoder(strings.NewReader(t.text[begin:]))
	in.CharsetReader = func(_ string, r io.Reader) (io.Reader, error) { return r, nil } // the text is already decoded
	in.Strict = !strings.Contains(t.text, "<!DOCTYPE")
	open := []string{""} // the paths of the open elements, after the empty path of the document
	for ok := true; ok; {
		from := begin + int(in.InputOffset())
		token, err := in.Token()
		if err != nil {
			return errors.Is(err, io.EOF)
		}
		path, to := open[len(open)-1], begin+int(in.InputOffset())
		switch v := token.(type) {
		case xml.StartElement:
			path = joinPath(path, v.Name.Local)
			ok = len(open) <= maxDepth && len(path) <= maxPathBytes
			open = append(open, path)
			// m[2]:m[3] is the attribute's name, and m[4]:m[5] is its value with the quotes.
			for _, m := range xmlAttribute.FindAllStringSubmatchIndex(t.text[from:to], -1) {
				ok = ok && t.addMarkup(path+"@"+t.text[from+m[2]:from+m[3]], from+m[4]+1, from+m[5]-1)
			}
		case xml.EndElement:
			open = open[:len(open)-1]
		case xml.CharData:
			ok = t.addCharData(path, from, to)
		}
	}
	return false
}

func (t *tree) addCharData(path string, from, to int) bool {
	const opens, closes = "<![CDATA[", "]]>"
	raw := strings.Trim(t.text[from:to], spaces)
	if strings.HasPrefix(raw, opens) && strings.HasSuffix(raw, closes) {
		from, to = from+len(opens), to-len(closes)
		return t.add(&Node{path: path, start: from, from: from, to: to, style: styleCDATA, tag: strTag, value: t.text[from:to]})
	}
	from = t.skip(from, spaces)
	return raw == "" || t.addMarkup(path, from, from+len(raw))
}

func (t *tree) addMarkup(path string, from, to int) bool {
	return t.add(&Node{path: path, start: from, from: from, to: to, style: styleMarkup, tag: strTag, value: html.UnescapeString(t.text[from:to])})
}
