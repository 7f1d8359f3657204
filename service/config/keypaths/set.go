package keypaths

import (
	"cmp"
	"errors"
	"regexp"
	"slices"
	"strings"
)

// ErrSeveralDocuments means that a key exists in more than one document of a text.
var ErrSeveralDocuments = errors.New("the key exists in several documents")

// keySegment matches one step of a key path: a list index or a name.
var keySegment = regexp.MustCompile(`\[\d+\]|[^.\[\]]+`)

// Set returns text with the string value at key. It adds the key if it is missing, and preserves all other bytes.
// An empty text becomes a new document. In YAML, a prefix such as "#2." selects a document.
//
// Set returns ErrUnread if the text cannot be parsed into keys, and ErrUnsafe if the key cannot hold the value.
func Set(format, text, key, value string) (string, error) {
	if strings.TrimSpace(text) == "" && format == "json" {
		text = "{}\n"
	}
	t := parseTree(format, text)
	if t == nil || format == "xml" {
		return "", ErrUnread
	}
	found := t.nodesAt(key)
	if t.spanDocuments(found) {
		return "", ErrSeveralDocuments
	}
	if len(found) == 0 {
		return t.insertKey(strings.TrimPrefix(key, "#1."), value)
	}
	for _, n := range slices.Backward(found) { // properties can repeat a key
		if !n.IsScalar() {
			return "", ErrUnsafe
		}
		n.value, n.tag = value, strTag
		text = text[:n.from] + n.missingSeparator + t.formatValue(n) + text[n.to:]
	}
	if !t.hasSameValues(parseTree(format, text)) {
		return "", ErrUnsafe
	}
	return text, nil
}

// Has reports whether Set would find key in text.
func Has(format, text, key string) bool {
	t := parseTree(format, text)
	return t != nil && len(t.nodesAt(key)) > 0
}

// EndingWith returns the longer paths that end with key, and whose value contains part.
func EndingWith(format, text, key, part string) (paths []string) {
	t := parseTree(format, text)
	if t == nil {
		return nil
	}
	for _, n := range t.nodes {
		if n.IsScalar() && strings.Contains(n.value, part) && strings.HasSuffix(relaxedPath(n.path), "."+relaxedPath(key)) {
			paths = append(paths, n.path)
		}
	}
	return paths
}

// samePath reports whether two paths name the same key.
func (t *tree) samePath(a, b string) bool {
	return a == b || (t.format != "json" && relaxedPath(a) == relaxedPath(b))
}

// nodesAt returns the nodes of a key in the document that its prefix selects, or else in all documents. It
// prefers the exact spelling.
func (t *tree) nodesAt(key string) []*Node {
	var exact, relaxed []*Node
	document := documentPrefix.FindString(key)
	for _, n := range t.nodes {
		own := documentPrefix.FindString(n.path)
		switch path, wanted := n.path[len(own):], key[len(document):]; {
		case document != "" && document != cmp.Or(own, "#1."):
		case path == wanted:
			exact = append(exact, n)
		case t.samePath(path, wanted):
			relaxed = append(relaxed, n)
		}
	}
	if len(exact) > 0 {
		return exact
	}
	return relaxed
}

// spanDocuments reports whether nodes belong to different documents.
func (t *tree) spanDocuments(nodes []*Node) bool {
	if len(nodes) < 2 {
		return false
	}
	first, last := nodes[0], nodes[len(nodes)-1]
	return documentPrefix.FindString(first.path) != documentPrefix.FindString(last.path) ||
		(t.format == "properties" && propertyDocumentSeparator.MatchString(t.text[first.to:last.start]))
}

// insertKey returns the text with a new key.
func (t *tree) insertKey(key, value string) (string, error) {
	container, rest := t.containerOf(key)
	leaf := &Node{value: value, tag: strTag, parent: cmp.Or(container, &Node{})}
	var s splice
	switch missing := t.missingNodes(rest); {
	case len(missing) == 0:
		return "", ErrUnsafe
	case t.format == "properties":
		leaf.style = styleProperty
		s = t.insertProperty(backslashEscape(key, `\ =:#!`, false) + "=" + t.formatValue(leaf))
	case container == nil && len(t.nodes) == 0: // the text has at most comments
		s = t.insertMember(&Node{from: len(t.text)}, 0, missing, t.formatValue(leaf))
		if t.lineStart(len(t.text)) < len(t.text) {
			s.raw = t.eol() + s.raw
		}
	case container == nil || (container.style == styleList) != (missing[0].name == ""):
		return "", ErrUnsafe
	default:
		s = t.insertMember(container, len(container.members), missing, t.formatValue(leaf))
	}
	text := t.text[:s.from] + s.raw + t.text[s.to:]
	if !t.onlyGains(parseTree(t.format, text), key, value) {
		return "", ErrUnsafe
	}
	return text, nil
}

// insertProperty adds a line to the first document of properties, which applies to all profiles.
func (t *tree) insertProperty(line string) splice {
	end := len(t.text)
	if at := propertyDocumentSeparator.FindStringIndex(t.text); at != nil {
		end = t.skip(at[0], "\r\n")
	}
	if t.lineStart(end) < end { // no final line ending
		return splice{end, end, t.eol() + line}
	}
	return splice{end, end, line + t.eol()}
}

// containerOf returns the deepest object or list on the path of key, or nil, and the rest of the path.
func (t *tree) containerOf(key string) (container *Node, rest string) {
	rest = key
	ends := []int{0}
	for _, at := range keySegment.FindAllStringIndex(key, maxDepth) {
		ends = append(ends, at[1])
	}
	for _, end := range ends {
		if i := slices.IndexFunc(t.nodes, func(n *Node) bool { return n.style >= styleObject && t.samePath(n.path, key[:end]) }); i >= 0 {
			container, rest = t.nodes[i], key[end:]
		}
	}
	return container, rest
}

// missingNodes returns a node with a name as written, or a list item, for each step of a path.
func (t *tree) missingNodes(path string) (all []*Node) {
	for _, segment := range keySegment.FindAllString(path, maxDepth) {
		n := &Node{}
		if segment[0] != '[' {
			n.name = t.formatValue(&Node{value: segment, tag: strTag, parent: &Node{flow: true}})
		}
		all = append(all, n)
	}
	return all
}

// onlyGains reports whether other has the values of t, and one more: value at key.
func (t *tree) onlyGains(other *tree, key, value string) bool {
	if other == nil {
		return false
	}
	isNew := func(n *Node) bool { return t.samePath(n.path, key) && n.value == value }
	values := func(x *tree) []*Node {
		return slices.DeleteFunc(slices.Clone(x.nodes), func(n *Node) bool { return n.style >= styleObject || isNew(n) })
	}
	hidesScalar := slices.ContainsFunc(t.nodes, func(n *Node) bool { // the key would be defined twice
		return t.format != "properties" && n.style < styleObject && strings.HasPrefix(key, n.path+".")
	})
	return !hidesScalar && slices.ContainsFunc(other.nodes, isNew) &&
		slices.EqualFunc(values(t), values(other), func(a, b *Node) bool { return a.path == b.path && a.value == b.value })
}
