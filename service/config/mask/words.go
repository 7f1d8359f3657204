package mask

import (
	"bytes"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// wordSet finds words regardless of case. Most texts have none of them, which a substring search shows
// many times faster than the regular expression.
type wordSet struct {
	*regexp.Regexp

	folded [][]byte // the words, as appendFolded returns them
}

// newWordSet returns the set for a pattern. Each match of the pattern must be one of words, except for case
// and separators.
func newWordSet(pattern string, words ...string) wordSet {
	s := wordSet{Regexp: regexp.MustCompile(pattern)}
	for _, word := range words {
		s.folded = append(s.folded, appendFolded(nil, word))
	}
	return s
}

// appendFolded appends text without separators, and with one spelling for all cases of a letter.
func appendFolded(b []byte, text string) []byte {
	for _, r := range text {
		switch {
		case strings.ContainsRune("-_. ", r):
		case r < utf8.RuneSelf:
			b = utf8.AppendRune(b, unicode.ToUpper(r))
		default:
			smallest := r
			for other := unicode.SimpleFold(r); other != r; other = unicode.SimpleFold(other) {
				smallest = min(smallest, other)
			}
			b = utf8.AppendRune(b, smallest)
		}
	}
	return b
}

// MatchString reports whether text contains one of the words.
func (s wordSet) MatchString(text string) bool {
	folded := appendFolded(make([]byte, 0, 256), text)
	return slices.ContainsFunc(s.folded, func(word []byte) bool { return bytes.Contains(folded, word) }) && s.Regexp.MatchString(text)
}
