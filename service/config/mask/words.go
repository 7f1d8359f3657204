package mask

import (
	"math"
	"math/bits"
	"strings"
	"unicode"
	"unicode/utf8"
)

// keywordSeparators are the characters that can stand between two letters of a keyword.
const keywordSeparators = "-_. "

// wordSet finds up to 64 words regardless of case, many times faster than a regular expression does.
type wordSet struct {
	words      [][]rune // as foldCase returns their letters
	separators string   // one of these can stand between two letters

	// Bit i is set for the bytes that can be the first and the second byte of word i.
	first, second [256]uint64
}

// newWordSet returns the set of words, each of which has at least two letters besides its separators.
func newWordSet(separators string, words ...string) *wordSet {
	s := &wordSet{separators: separators}
	for i, word := range words {
		var letters []rune
		for _, r := range word {
			if !strings.ContainsRune(separators, r) {
				letters = append(letters, foldCase(r))
			}
		}
		s.words = append(s.words, letters)
		markCases(&s.first, letters[0], 0, i)
		markCases(&s.second, letters[0], 1, i)
		markCases(&s.second, letters[1], 0, i)
	}
	for _, c := range separators {
		s.second[c] = math.MaxUint64
	}
	return s
}

// markCases sets a bit for the byte at an offset in each case of a letter that has such a byte.
func markCases(table *[256]uint64, letter rune, offset, bit int) {
	for other := unicode.SimpleFold(letter); ; other = unicode.SimpleFold(other) {
		if encoded := string(other); offset < len(encoded) {
			table[encoded[offset]] |= 1 << bit
		}
		if other == letter {
			return
		}
	}
}

// foldCase returns the same rune for all cases of a letter.
func foldCase(r rune) rune {
	if r < utf8.RuneSelf {
		return unicode.ToUpper(r)
	}
	smallest := r
	for other := unicode.SimpleFold(r); other != r; other = unicode.SimpleFold(other) {
		smallest = min(smallest, other)
	}
	return smallest
}

// index returns the range of the first word in text that starts at or after an offset, or -1 and -1. Of
// the words that start at the same place, the first in the set wins.
func (s *wordSet) index(text string, at int) (from, to int) {
	for ; at+1 < len(text); at++ {
		for candidates := s.first[text[at]] & s.second[text[at+1]]; candidates != 0; candidates &= candidates - 1 {
			if n := s.prefixLength(text[at:], s.words[bits.TrailingZeros64(candidates)]); n > 0 {
				return at, at + n
			}
		}
	}
	return -1, -1
}

// prefixLength returns the length of word at the start of text, or 0 if text does not start with it.
func (s *wordSet) prefixLength(text string, word []rune) (n int) {
	for _, letter := range word {
		r, size := utf8.DecodeRuneInString(text[n:])
		if foldCase(r) != letter && strings.ContainsRune(s.separators, r) {
			n += size
			r, size = utf8.DecodeRuneInString(text[n:])
		}
		if foldCase(r) != letter {
			return 0
		}
		n += size
	}
	return n
}

// MatchString reports whether text contains one of the words.
func (s *wordSet) MatchString(text string) bool {
	from, _ := s.index(text, 0)
	return from >= 0
}

// FindString returns the first word in text as it is written there, or "".
func (s *wordSet) FindString(text string) string {
	if from, to := s.index(text, 0); from >= 0 {
		return text[from:to]
	}
	return ""
}
