package service

import (
	"strings"
	"unsafe"
)

// Pattern is a wildcard pattern in which "*" matches any string and every other character matches
// itself. The zero value matches nothing.
type Pattern struct {
	literals   []string // the literal parts between the wildcards
	matchesAll bool
}

// NewPattern compiles text into a Pattern.
func NewPattern(text string) Pattern {
	return Pattern{strings.Split(text, "*"), text != "" && strings.Trim(text, "*") == ""}
}

// MatchesAll reports whether the pattern consists only of wildcards.
func (p Pattern) MatchesAll() bool { return p.matchesAll }

// Match reports whether the pattern matches all of s.
func (p Pattern) Match(s string) bool {
	if p.matchesAll || len(p.literals) == 0 {
		return p.matchesAll
	}
	first, last := p.literals[0], p.literals[len(p.literals)-1]
	if len(p.literals) == 1 {
		return s == first
	}
	if len(s) < len(first)+len(last) || !strings.HasPrefix(s, first) || !strings.HasSuffix(s, last) {
		return false
	}
	s = s[len(first) : len(s)-len(last)]
	for _, piece := range p.literals[1 : len(p.literals)-1] { // the leftmost match is always sufficient
		i := strings.Index(s, piece)
		if i < 0 {
			return false
		}
		s = s[i+len(piece):]
	}
	return true
}

// MatchBytes reports whether the pattern matches all of b. It does not copy b.
func (p Pattern) MatchBytes(b []byte) bool {
	return p.Match(unsafe.String(unsafe.SliceData(b), len(b))) //nolint:gosec // Match does not retain the string
}
