package keypaths

import "strings"

// findMisplacedTab finds a tab that YAML allows but SnakeYAML, Spring's parser, rejects. SnakeYAML
// accepts tabs only in comments, inside scalars, and at the end of an unquoted scalar.
func findMisplacedTab(text string) *Fault {
	if !strings.Contains(text, "\t") {
		return nil
	}
	t := parse("yaml", text)
	if t == nil {
		return nil
	}
	s := tabScanner{tree: t, found: -1}
	for _, n := range t.nodes {
		switch {
		case n.name == "":
		case n.name[0] == '"' || n.name[0] == '\'':
			s.scanScalar(n.start, n.start+len(n.name), doubleQuoted)
		default:
			s.scanScalar(n.start, n.start+len(n.name), plain)
		}
		if n.isScalar() && n.from < n.to {
			s.scanScalar(n.from, n.to, n.style)
		}
	}
	if s.scanSyntax(len(text)); s.found < 0 {
		return nil
	}
	return &Fault{lineAt(text, s.found), "invalid YAML: Spring cannot read a tab here; replace it with a space"}
}

// tabScanner moves through a YAML text and records the offset of the first misplaced tab.
type tabScanner struct {
	*tree

	at, found int
}

// scanSyntax advances to end through text that contains no scalars.
func (s *tabScanner) scanSyntax(end int) {
	for ; s.at < end && s.found < 0; s.at++ {
		switch s.text[s.at] {
		case '#':
			s.at = s.until(s.at, "\r\n") - 1
		case '\t':
			s.found = s.at
		}
	}
}

func (s *tabScanner) scanScalar(from, to int, how style) {
	s.scanSyntax(from)
	switch how {
	case block:
		s.scanSyntax(s.until(from, "\r\n")) // the block scalar's header line
		to = s.skip(to, spaces)
	case plain:
		for at := from; at < to && s.found < 0; at++ {
			if s.text[at] == '\n' && strings.HasPrefix(s.text[s.skip(at+1, " "):], "\t") {
				s.found = at + 1
			}
		}
		to = s.skip(to, " \t")
	default:
	}
	s.at = max(s.at, to)
}
