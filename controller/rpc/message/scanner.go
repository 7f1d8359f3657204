package message

import (
	"encoding/json"
	"unicode/utf8"
)

// scanner is the JSON tokenizer of the fast path. Its methods fail on invalid JSON and on some rare
// valid forms.
type scanner struct{ rest []byte }

// peek skips white space and returns the next byte, or 0 at the end of the input.
func (s *scanner) peek() byte {
	for i, c := range s.rest {
		if c != ' ' && c != '\n' && c != '\t' && c != '\r' {
			s.rest = s.rest[i:]
			return c
		}
	}
	return 0
}

// accept consumes the next byte if it is c, and reports whether it did.
func (s *scanner) accept(c byte) bool {
	if s.peek() != c {
		return false
	}
	s.rest = s.rest[1:]
	return true
}

// advance consumes and returns n bytes.
func (s *scanner) advance(n int) (text []byte) {
	text, s.rest = s.rest[:n], s.rest[n:]
	return text
}

// scanList consumes an object or array between the given delimiters. It calls scanItem to consume
// each element.
func (s *scanner) scanList(opening, closing byte, scanItem func() bool) bool {
	if !s.accept(opening) {
		return false
	}
	if s.accept(closing) {
		return true
	}
	for scanItem() {
		if !s.accept(',') {
			return s.accept(closing)
		}
	}
	return false
}

// scanKey consumes an object key and its colon. It accepts only ASCII keys without escapes.
func (s *scanner) scanKey() (name []byte, ok bool) {
	if !s.accept('"') {
		return nil, false
	}
	for i, c := range s.rest {
		if c == '"' {
			return s.advance(i + 1)[:i], s.accept(':')
		}
		if c < ' ' || c >= utf8.RuneSelf || c == '\\' {
			break
		}
	}
	return nil, false
}

// scanValue consumes any value and returns its raw bytes, or nil on failure.
func (s *scanner) scanValue(depth int) []byte {
	first := s.peek()
	from := s.rest // starts at the value, because peek has skipped white space
	ok := false
	switch {
	case depth > maxDepth: // too deep for the fast path
	case first == '"':
		return s.scanString()
	case first == '[':
		ok = s.scanList('[', ']', func() bool { return s.scanValue(depth+1) != nil })
	case first == '{':
		ok = s.scanList('{', '}', func() bool {
			_, named := s.scanKey()
			return named && s.scanValue(depth+1) != nil
		})
	default:
		return s.scanLiteral()
	}
	if !ok {
		return nil
	}
	return from[:len(from)-len(s.rest)]
}

// scanString consumes a string and returns it with its quotes, or nil on failure.
func (s *scanner) scanString() []byte {
	escapes := false
	for i, b := 1, s.rest; i < len(b) && b[i] >= ' '; i++ {
		switch b[i] {
		case '\\':
			escapes = true
			i++
		case '"':
			if escapes && !json.Valid(b[:i+1]) {
				return nil
			}
			return s.advance(i + 1)
		}
	}
	return nil
}

// scanLiteral consumes and returns a number, boolean or null. It returns nil on failure.
func (s *scanner) scanLiteral() []byte {
	digits := true
	for i, c := range s.rest {
		if c > ' ' && c != ',' && c != '}' && c != ']' {
			digits = digits && c >= '0' && c <= '9'
			continue
		}
		word := s.advance(i)
		// Recognize the common literals without the cost of json.Valid. JSON forbids leading zeros.
		isInteger := digits && i > 0 && (i == 1 || word[0] != '0')
		if isInteger || string(word) == "true" || string(word) == "false" || string(word) == "null" || json.Valid(word) {
			return word
		}
		break
	}
	return nil
}
