package keypaths

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"html"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"

	"go.yaml.in/yaml/v3"

	"github.com/pharos-registry/pharos/service/base/properties"
)

// ErrUnsafe means that a change was rejected because clients would not read exactly the requested
// result.
var ErrUnsafe = errors.New("the change cannot be applied safely")

// Edit records that the bytes From..To of the old text became the bytes NewFrom..NewTo of the new
// text.
type Edit struct{ From, To, NewFrom, NewTo int }

// syntaxOf returns a config's syntax, based on its type or file extension: yaml, json, properties,
// xml, toml, html, or "" for any other.
func syntaxOf(kind, name string) string {
	kind = strings.ToLower(kind)
	if kind == "" || kind == "text" {
		kind = extension(name)
	}
	return map[string]string{"yaml": "yaml", "yml": "yaml", "json": "json", "properties": "properties", "xml": "xml", "toml": "toml", "html": "html"}[kind]
}

// safeUnquoted matches values that need no quoting in any format.
var safeUnquoted = regexp.MustCompile(`^[\pL\pN_][\pL\pN_./+=@-]*$`)

// Replace replaces the chosen hits of q with a new value. chosen holds ascending indexes into the
// result of Find. All other bytes are preserved, except for quotes that the value needs. Inside a
// URL, the value is percent-encoded if the URL's consumer decodes it.
//
// Replace returns ErrUnsafe if a chosen hit does not exist or cannot hold the value, or if
// reparsing the result shows that anything else changed.
func Replace(kind, name, text string, q Query, chosen []int, replacement string) (string, []Edit, error) {
	format := syntaxOf(kind, name)
	t := parseTree(format, text)
	if len(chosen) == 0 || (t == nil && format != "" && !safeUnquoted.MatchString(replacement)) {
		return "", nil, ErrUnsafe
	}
	groups := selectHits(q.find(t, text, slices.Max(chosen)+1), chosen)
	if groups == nil {
		return "", nil, ErrUnsafe
	}
	var b strings.Builder
	var edits []Edit
	at := 0
	for _, hits := range groups {
		s, ok := t.spliceForHits(hits, q, replacement)
		if !ok || s.from < at {
			return "", nil, ErrUnsafe
		}
		b.WriteString(text[at:s.from])
		edits = append(edits, Edit{s.from, s.to, b.Len(), b.Len() + len(s.raw)})
		b.WriteString(s.raw)
		at = s.to
	}
	b.WriteString(text[at:])
	if t != nil && !t.hasSameValues(parseTree(format, b.String())) {
		return "", nil, ErrUnsafe
	}
	return b.String(), edits, nil
}

// selectHits returns the chosen hits in text order, grouped by node. It returns nil if a chosen hit
// does not exist or cannot be replaced, or if the indexes are not strictly ascending.
func selectHits(hits []Hit, chosen []int) (groups [][]Hit) {
	for k, i := range chosen {
		switch {
		case i < 0 || i >= len(hits) || hits[i].Fixed || (k > 0 && i <= chosen[k-1]):
			return nil
		case k > 0 && hits[i].node != nil && hits[i].node == hits[chosen[k-1]].node:
			groups[len(groups)-1] = append(groups[len(groups)-1], hits[i])
		default:
			groups = append(groups, []Hit{hits[i]})
		}
	}
	slices.SortStableFunc(groups, func(a, b []Hit) int { return cmp.Compare(a[0].From, b[0].From) })
	return groups
}

// hasSameValues reports whether other has the nodes of t, and whether clients read the same values
// from both. Types are ignored, because a replacement can turn a number into a string.
func (t *tree) hasSameValues(other *tree) bool {
	same := func(a, b *Node) bool { return a != nil && b != nil && a.path == b.path && a.value == b.value }
	return other != nil && slices.EqualFunc(t.nodes, other.nodes, same) && changesOnly(t, other, func(a, b leaf) bool { return same(a.node, b.node) })
}

// spliceForHits returns the change to the text for the hits in one value, or for one hit outside
// the values. It also stores the new value in the node, for hasSameValues. t is nil if the text has
// no keys.
func (t *tree) spliceForHits(hits []Hit, q Query, replacement string) (splice, bool) {
	n := hits[0].node
	switch {
	case n == nil:
		raw, ok := hits[0].at.encodeReplacement(q.Value, replacement)
		return splice{hits[0].From, hits[0].To, raw}, ok
	case q.Value == "":
		n.value = replacement
		return splice{n.from, n.to, n.missingSeparator + t.formatValue(n)}, true
	case q.Match == MatchValue:
		return t.rewrite(n, q.preferWords(n.value, q.occurrences(n.value)), q.Value, replacement)
	}
	all := make([]occurrence, len(hits))
	for i, h := range hits {
		all[i] = h.at
	}
	return t.rewrite(n, all, q.Value, replacement)
}

// rewrite replaces occurrences in n.value, and returns the smallest change to the text. It returns
// false if a URL field cannot hold the replacement or the value grows too large.
func (t *tree) rewrite(n *Node, all []occurrence, old, replacement string) (splice, bool) {
	places := t.locate(n, all)
	var value, raw strings.Builder // the new decoded value, and its source text if places is known
	inValue, inText := 0, n.from   // the offsets up to which n.value and t.text have been copied
	escaped := map[string]string{}
	for i, o := range all {
		part, ok := o.encodeReplacement(old, replacement)
		if !ok || value.Len() > MaxText {
			return splice{}, false
		}
		value.WriteString(n.value[inValue:o.from] + part)
		inValue = o.to
		if places == nil {
			continue
		}
		if escaped[part] == "" {
			escaped[part] = t.escape(n.style, part)
		}
		raw.WriteString(t.text[inText:places[i][0]] + escaped[part])
		inText = places[i][1]
	}
	n.value = value.String() + n.value[inValue:]
	// Edit the text in place if the result reads back as the new value. Otherwise write the whole value again.
	if places != nil && t.decodesToValue(n, raw.String()+t.text[inText:n.to]) {
		return splice{places[0][0], inText, raw.String()[places[0][0]-n.from:]}, true
	}
	return splice{n.from, n.to, t.formatValue(n)}, true
}

// formatValue returns the source text for a node's value. It preserves the node's style if that
// style can represent the value, and otherwise uses double quotes.
func (t *tree) formatValue(n *Node) string {
	raw := t.escape(n.style, n.value)
	switch n.style {
	case styleProperty:
		if strings.IndexAny(raw, " =:") == 0 {
			return `\` + raw
		}
		return raw
	case styleMarkup, styleCDATA:
		return raw
	case styleSingleQuoted:
		raw = "'" + raw + "'"
	default:
	}
	if n.style <= styleSingleQuoted && t.decodesToValue(n, raw) { // plain or single-quoted
		return raw
	}
	return `"` + t.escape(styleDoubleQuoted, n.value) + `"`
}

var (
	// boolOrNumber matches booleans and decimal numbers.
	boolOrNumber = regexp.MustCompile(`^(?:true|false|-?(?:0|[1-9]\d{0,17})(?:\.\d+)?)$`)
	// yaml11NonString matches the scalars that are not strings in YAML 1.1, which Spring reads.
	yaml11NonString = regexp.MustCompile(`^(?i:y|n|yes|no|on|off|=|<<|\d{4}-\d\d?-\d\d?(?:[t ]+\d\d?:\d\d:\d\d.*)?|` +
		`[-+]?(?:0x[\da-f_]+|0b[01_]+|(?:\d[\d_]*(?::[0-5]?\d)*(?:\.[\d_]*)?|\.[\d_]+)(?:e[-+]?\d+)?))$`)
)

// printsAsTyped reports whether Java prints a literal unchanged after parsing it. For example, it
// prints 1.10 as 1.1, and 0.0001 as 1.0E-4.
func printsAsTyped(raw string) bool {
	if !strings.Contains(raw, ".") {
		return raw != "-0"
	}
	number, _ := strconv.ParseFloat(raw, 64) // raw matches boolOrNumber
	size := math.Abs(number)
	return strconv.FormatFloat(number, 'f', -1, 64) == strings.TrimSuffix(raw, ".0") && (size == 0 || (size >= 1e-3 && size < 1e7))
}

// decodesToValue reports whether raw, written at the position of n, would be parsed as n.value.
func (t *tree) decodesToValue(n *Node, raw string) bool {
	switch {
	case n.style == styleBlock || n.style == styleCDATA:
		return true // only reparsing the whole text can verify these
	case n.style == styleMarkup:
		return html.UnescapeString(raw) == n.value
	case n.style == styleProperty:
		return strings.IndexAny(raw, " =:") != 0 && properties.Unescape(raw) == n.value
	case n.style == stylePlain && n.tag != strTag && boolOrNumber.MatchString(raw):
		return t.format == "json" || printsAsTyped(raw)
	case t.format == "json":
		var value string
		return n.style == styleDoubleQuoted && json.Unmarshal([]byte(raw), &value) == nil && value == n.value
	case n.style == stylePlain && (yaml11NonString.MatchString(raw) || (n.parent.flow && strings.ContainsAny(raw, ",[]{}:?"))):
		return false
	}
	var doc yaml.Node
	return yaml.Unmarshal([]byte(raw), &doc) == nil && len(doc.Content) == 1 && doc.Content[0].ShortTag() == strTag && doc.Content[0].Value == n.value
}

// escape escapes a part of a value for the given style.
func (t *tree) escape(s style, value string) string {
	switch s {
	case styleSingleQuoted:
		return strings.ReplaceAll(value, "'", "''")
	case styleMarkup:
		return strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;", `"`, "&quot;", "'", "&apos;").Replace(value)
	case styleDoubleQuoted:
		return backslashEscape(value, `"\`, false)
	case styleProperty: // keep an ASCII file ASCII, because Java may read it as Latin-1
		isASCII := !strings.ContainsFunc(t.text, func(c rune) bool { return c > unicode.MaxASCII })
		return backslashEscape(value, `\`, isASCII)
	default:
		return value
	}
}

// backslashEscape puts a backslash before each character in special. It writes control characters and other
// unsafe characters as \n or \uXXXX, and also all non-ASCII characters if ascii is set.
func backslashEscape(value, special string, ascii bool) string {
	var b []byte
	for _, c := range value {
		switch {
		case strings.ContainsRune(special, c):
			b = append(b, '\\', byte(c)) //nolint:gosec // c is ASCII
		case c == '\n':
			b = append(b, `\n`...)
		case unicode.IsControl(c), strings.ContainsRune("\u2028\u2029\ufeff\ufffe\uffff", c), ascii && c > unicode.MaxASCII:
			for _, unit := range utf16.AppendRune(nil, c) {
				b = fmt.Appendf(b, `\u%04x`, unit)
			}
		default:
			b = append(b, string(c)...)
		}
	}
	return string(b)
}
