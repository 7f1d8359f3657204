package keypaths

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/pharos-registry/pharos/persistence/textutil"
	"github.com/pharos-registry/pharos/service/base/textfile"
)

// checkYAML follows SnakeYAML, Spring's parser, where it is stricter than the Go parser.
func checkYAML(text string) *Fault {
	roots, err := decodeYAML(text) // it does not expand aliases
	for _, root := range roots {
		if f := checkNode(root, map[*yaml.Node]bool{}); f != nil {
			return f
		}
	}
	if err != nil {
		f := textfile.YAMLFault(text, err)
		return &Fault{f.Line, f.Cause}
	}
	return cmp.Or(findEscapedApostrophe(text), findMisplacedTab(text))
}

// checkNode reports the first alias to another document, or mapping entry that Spring cannot load. It adds to
// anchors the anchored nodes that it visits.
func checkNode(n *yaml.Node, anchors map[*yaml.Node]bool) *Fault {
	if n.Anchor != "" {
		anchors[n] = true
	}
	if n.Kind == yaml.AliasNode && !anchors[n.Alias] {
		return &Fault{n.Line, "invalid YAML: the anchor of this alias is in another document; repeat its value after the ---"}
	}
	if len(n.Content) == 0 {
		return nil
	}
	seen := map[mappingKey]*yaml.Node{}
	for i, c := range n.Content {
		if n.Kind == yaml.MappingNode && i%2 == 0 && c.Kind == yaml.ScalarNode {
			if f := checkEntry(c, n.Content[i+1], seen); f != nil {
				return f
			}
		}
		if f := checkNode(c, anchors); f != nil {
			return f
		}
	}
	return nil
}

// checkEntry checks one entry of a mapping, and adds its key to the earlier keys in seen. Spring and Go reject
// duplicate keys, and other parsers disagree on which value wins.
func checkEntry(key, value *yaml.Node, seen map[mappingKey]*yaml.Node) *Fault {
	resolved := resolveKey(key)
	switch {
	case key.Tag == "!!merge" && !isMergeable(value):
		return &Fault{key.Line, "invalid YAML: << merges only a mapping or a list of mappings; change the value, or use an ordinary key"}
	case key.Tag == "!!merge": // a mapping may have several
		return nil
	case key.Tag == "!!null":
		return &Fault{key.Line, "invalid YAML: Spring cannot load a key that is null, ~ or empty; quote the key"}
	case seen[resolved] != nil:
		return duplicateKeyFault(seen[resolved], key)
	case value.Kind == yaml.ScalarNode && hasUnknownTag(value) && value.Value == "":
		return &Fault{value.Line, "invalid YAML: an unquoted value that starts with ! is a tag without a value; quote the value"}
	}
	seen[resolved] = key
	return nil
}

// isMergeable reports whether n is a mapping or a list of mappings. Each may be an alias.
func isMergeable(n *yaml.Node) bool {
	isOther := func(n *yaml.Node) bool { return cmp.Or(n.Alias, n).Kind != yaml.MappingNode }
	if list := cmp.Or(n.Alias, n); list.Kind == yaml.SequenceNode {
		return !slices.ContainsFunc(list.Content, isOther)
	}
	return !isOther(n)
}

func duplicateKeyFault(first, second *yaml.Node) *Fault {
	cause := fmt.Sprintf("invalid YAML: this key is already defined on line %d", first.Line)
	if first.Value != second.Value {
		cause += ", because Spring reads both spellings as the same key; quote both keys"
	}
	return &Fault{second.Line, cause}
}

// mappingKey is a key as YAML 1.1 resolves it. For example, 01 equals 1 but not "1", and 1.10 equals 1.1.
type mappingKey struct{ tag, value string }

func resolveKey(n *yaml.Node) mappingKey {
	if n.Style == 0 { // neither quoted nor tagged
		switch n.Value {
		case "true", "True", "TRUE", "yes", "Yes", "YES", "on", "On", "ON":
			return mappingKey{"!!bool", "true"}
		case "false", "False", "FALSE", "no", "No", "NO", "off", "Off", "OFF":
			return mappingKey{"!!bool", "false"}
		}
	}
	if n.Tag == "!!int" {
		if number, err := strconv.ParseInt(strings.ReplaceAll(n.Value, "_", ""), 0, 64); err == nil {
			return mappingKey{n.Tag, strconv.FormatInt(number, 10)}
		}
	}
	if n.Tag == "!!float" && strings.ContainsAny(n.Value, ".eE") { // only Go reads 08 or a very large integer as a float
		if number, err := strconv.ParseFloat(strings.ReplaceAll(n.Value, "_", ""), 64); err == nil {
			return mappingKey{n.Tag, strconv.FormatFloat(number, 'g', -1, 64)}
		}
	}
	return mappingKey{n.Tag, n.Value}
}

// hasUnknownTag reports whether n has a tag that YAML does not define, such as !secret. On a mapping or a list,
// it ignores the tags that ShardingSphere requires, such as !SHARDING and !!org.example.DataSource.
func hasUnknownTag(n *yaml.Node) bool {
	switch {
	case n.Style&yaml.TaggedStyle == 0:
		return false
	case n.Kind != yaml.ScalarNode:
		return !strings.HasPrefix(n.Tag, "!!") && n.Tag != strings.ToUpper(n.Tag)
	}
	return !slices.Contains([]string{"!!str", "!!int", "!!float", "!!bool", "!!null", "!!binary", "!!timestamp", "!!merge"}, n.Tag)
}

// findUnknownTag returns a warning about the first unknown tag, or nil. Other clients define such tags.
func findUnknownTag(text string) *Fault {
	if !strings.Contains(text, "!") {
		return nil
	}
	roots, _ := decodeYAML(text) // Check reports the error
	return findUnknownTagIn(roots)
}

func findUnknownTagIn(nodes []*yaml.Node) *Fault {
	for _, n := range nodes {
		switch {
		case hasUnknownTag(n) && n.Kind == yaml.ScalarNode:
			return &Fault{n.Line, "Spring reads an unquoted value that starts with ! as an unknown tag, and cannot load this config; quote the value"}
		case hasUnknownTag(n):
			return &Fault{n.Line, "this mapping or list has a tag that Spring cannot load; remove the word that starts with !, unless your client defines it"}
		}
		if f := findUnknownTagIn(n.Content); f != nil {
			return f
		}
	}
	return nil
}

// findEscapedApostrophe finds \' in double quotes. YAML has no such escape, and only the Go parser accepts it.
func findEscapedApostrophe(text string) *Fault {
	if !strings.Contains(text, `\'`) {
		return nil
	}
	t := (&Content{text: text}).parseAs("yaml", maxWalkedNodes)
	if t == nil {
		return nil
	}
	for _, n := range t.nodes {
		at := escapedApostrophe(text, n.start, n.start+len(n.name))
		if at < 0 && n.style == styleDoubleQuoted {
			at = escapedApostrophe(text, n.from, n.to)
		}
		if at >= 0 {
			return &Fault{textutil.LineAt(text, at), `invalid YAML: Spring cannot read the escape \'; inside double quotes, write ' without a backslash`}
		}
	}
	return nil
}

// escapedApostrophe returns the offset of the first \' in text[from:to] if that scalar is in double quotes, or -1.
func escapedApostrophe(text string, from, to int) int {
	if !strings.HasPrefix(text[from:to], `"`) {
		return -1
	}
	if i := strings.Index(strings.ReplaceAll(text[from:to], `\\`, "  "), `\'`); i >= 0 {
		return from + i
	}
	return -1
}

// findMisplacedTab finds a tab that YAML allows but SnakeYAML, Spring's parser, rejects. SnakeYAML
// accepts tabs only in comments, inside scalars, and at the end of an unquoted scalar.
func findMisplacedTab(text string) *Fault {
	if !strings.Contains(text, "\t") {
		return nil
	}
	t := parseTree("yaml", text)
	if t == nil {
		return nil
	}
	s := tabScanner{tree: t, tabOffset: -1}
	for _, n := range t.nodes {
		switch {
		case n.name == "": // a list item or a root has no key to scan
		case n.name[0] == '"' || n.name[0] == '\'':
			s.scanScalar(n.start, n.start+len(n.name), styleDoubleQuoted)
		default:
			s.scanScalar(n.start, n.start+len(n.name), stylePlain)
		}
		if n.IsScalar() && n.from < n.to {
			s.scanScalar(n.from, n.to, n.style)
		}
	}
	s.scanSyntax(len(text))
	if s.tabOffset < 0 {
		return nil
	}
	return &Fault{textutil.LineAt(text, s.tabOffset), "invalid YAML: Spring cannot read a tab here; replace it with a space"}
}

// tabScanner moves through a YAML text and records the offset of the first misplaced tab.
type tabScanner struct {
	*tree

	at        int // the current offset
	tabOffset int // -1 until a misplaced tab is found
}

// scanSyntax advances to end through text that contains no scalars.
func (s *tabScanner) scanSyntax(end int) {
	for ; s.at < end && s.tabOffset < 0; s.at++ {
		switch s.text[s.at] {
		case '#':
			s.at = s.indexAny(s.at, "\r\n") - 1
		case '\t':
			s.tabOffset = s.at
		}
	}
}

// scanScalar scans the syntax before the scalar in the byte range [from, to), and advances past the scalar.
func (s *tabScanner) scanScalar(from, to int, scalarStyle style) {
	s.scanSyntax(from)
	switch scalarStyle {
	case styleBlock:
		s.scanSyntax(s.indexAny(from, "\r\n")) // the block scalar's header line
		to = s.skip(to, spaces)
	case stylePlain: // a tab must not be part of a continuation line's indentation
		for at := from; at < to && s.tabOffset < 0; at++ {
			if s.text[at] == '\n' && strings.HasPrefix(s.text[s.skip(at+1, " "):], "\t") {
				s.tabOffset = at + 1
			}
		}
		to = s.skip(to, " \t")
	default: // a quoted scalar may contain tabs anywhere
	}
	s.at = max(s.at, to)
}
