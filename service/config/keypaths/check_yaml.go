package keypaths

import (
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
	return findMisplacedTab(text)
}

// checkNode reports the first duplicate mapping key, alias to another document, or value that is only
// a tag. Spring and Go reject duplicates, and other parsers disagree on which value wins. It adds to
// anchors the anchored nodes that it visits.
func checkNode(n *yaml.Node, anchors map[*yaml.Node]bool) *Fault {
	if n.Anchor != "" {
		anchors[n] = true
	}
	if n.Kind == yaml.AliasNode && !anchors[n.Alias] {
		return &Fault{n.Line, fmt.Sprintf("invalid YAML: the anchor %q is in another document; repeat its value after the ---", n.Value)}
	}
	seen := map[mappingKey]*yaml.Node{}
	for i, c := range n.Content {
		if n.Kind == yaml.MappingNode && i%2 == 0 && c.Kind == yaml.ScalarNode && c.Value != "<<" {
			key := resolveKey(c)
			if first := seen[key]; first != nil {
				return duplicateKeyFault(first, c)
			}
			seen[key] = c
			if value := n.Content[i+1]; hasUnknownTag(value) && value.Value == "" {
				return &Fault{value.Line, "invalid YAML: an unquoted value that starts with ! is a tag without a value; quote the value"}
			}
		}
		if f := checkNode(c, anchors); f != nil {
			return f
		}
	}
	return nil
}

func duplicateKeyFault(first, second *yaml.Node) *Fault {
	cause := fmt.Sprintf("invalid YAML: key %q is already defined on line %d", second.Value, first.Line)
	if first.Value != second.Value {
		cause += fmt.Sprintf(", because Spring reads %q as the same key; quote both keys", first.Value)
	}
	return &Fault{second.Line, cause}
}

// mappingKey is a key as YAML 1.1 resolves it. For example, 01 equals 1, but not "1".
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
	return mappingKey{n.Tag, n.Value}
}

// hasUnknownTag reports whether n is a scalar with a tag that YAML does not define, such as !secret.
func hasUnknownTag(n *yaml.Node) bool {
	return n.Kind == yaml.ScalarNode && n.Style&yaml.TaggedStyle != 0 &&
		!slices.Contains([]string{"!!str", "!!int", "!!float", "!!bool", "!!null", "!!binary", "!!timestamp", "!!merge"}, n.Tag)
}

// findTaggedScalar returns the line of the first scalar with an unknown tag, or 0.
// Other clients define such tags. Tagged mappings, as ShardingSphere uses them, are no typing error.
func findTaggedScalar(text string) int {
	if !strings.Contains(text, "!") {
		return 0
	}
	var find func([]*yaml.Node) int
	find = func(nodes []*yaml.Node) int {
		for _, n := range nodes {
			if hasUnknownTag(n) {
				return n.Line
			}
			if line := find(n.Content); line > 0 {
				return line
			}
		}
		return 0
	}
	roots, _ := decodeYAML(text) // Check reports the error
	return find(roots)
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
