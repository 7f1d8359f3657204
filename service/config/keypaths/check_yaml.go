package keypaths

import (
	"strings"

	"github.com/pharos-registry/pharos/persistence/textutil"
)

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
		if n.isScalar() && n.from < n.to {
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
