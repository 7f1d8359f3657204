package service

import (
	"strings"
	"unsafe"
)

// Pattern is a wildcard pattern in which "*" matches any string and every other character matches
// itself. The zero value matches nothing.
type Pattern struct {
	pieces []string // the literal parts between the wildcards
	all    bool
}

// NewPattern compiles text into a Pattern.
func NewPattern(text string) Pattern {
	return Pattern{strings.Split(text, "*"), text != "" && strings.Trim(text, "*") == ""}
}

// MatchesAll reports whether the pattern consists only of wildcards.
func (p Pattern) MatchesAll() bool { return p.all }

// Match reports whether the pattern matches all of s.
func (p Pattern) Match(s string) bool {
	if p.all || len(p.pieces) == 0 {
		return p.all
	}
	first, last := p.pieces[0], p.pieces[len(p.pieces)-1]
	if len(p.pieces) == 1 {
		return s == first
	}
	if len(s) < len(first)+len(last) || !strings.HasPrefix(s, first) || !strings.HasSuffix(s, last) {
		return false
	}
	s = s[len(first) : len(s)-len(last)]
	for _, piece := range p.pieces[1 : len(p.pieces)-1] { // the leftmost match is always sufficient
		i := strings.Index(s, piece)
		if i < 0 {
			return false
		}
		s = s[i+len(piece):]
	}
	return true
}

// MatchBytes is like Match for a byte slice, which it does not copy.
func (p Pattern) MatchBytes(b []byte) bool {
	return p.Match(unsafe.String(unsafe.SliceData(b), len(b))) //nolint:gosec // Match does not retain the string
}
