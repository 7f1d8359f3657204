package settings

import (
	"errors"
	"fmt"
	"strings"
)

// Limits on placeholder expansion. Only malicious or mistaken input exceeds them.
const (
	maxExpandDepth   = 32
	maxExpandedBytes = 64 << 10
)

// Placeholder expansion errors.
var (
	errUnresolved = errors.New("undefined placeholder")
	errTooDeep    = errors.New("placeholders are circular or expand to too much text")
)

// expand replaces the Spring placeholders ${name} and ${name:default}, which may be nested. lookup
// returns the unexpanded value of a name.
func expand(s string, lookup func(name string) (string, bool)) (string, error) {
	e := expander{lookup: lookup, budget: maxExpandedBytes}
	return e.expand(s, 0)
}

type expander struct {
	lookup func(string) (string, bool)
	budget int // remaining output bytes, shared by all nesting levels
}

func (e *expander) expand(s string, depth int) (string, error) {
	if depth > maxExpandDepth {
		return "", errTooDeep
	}
	var b strings.Builder
	for {
		open := strings.Index(s, "${")
		end := -1
		if open >= 0 {
			end = closingBrace(s[open:])
		}
		if end < 0 { // no placeholder, or an unterminated one, which is plain text
			return b.String() + s, e.spend(len(s))
		}
		value, err := e.resolve(s[open+2:open+end], depth+1)
		if err != nil {
			return "", err
		}
		if err := e.spend(open + len(value)); err != nil {
			return "", err
		}
		b.WriteString(s[:open])
		b.WriteString(value)
		s = s[open+end+1:]
	}
}

// resolve returns the expanded value of a placeholder, given the text between its braces.
func (e *expander) resolve(body string, depth int) (string, error) {
	if err := e.spend(1); err != nil { // so that empty placeholders also count toward the limit
		return "", err
	}
	body, fallback, hasFallback := cutDefault(body)
	name, err := e.expand(body, depth)
	if err != nil {
		return "", err
	}
	if raw, found := e.lookup(name); found {
		return e.expand(raw, depth)
	}
	if hasFallback {
		return e.expand(fallback, depth)
	}
	return "", fmt.Errorf("%w: ${%s}", errUnresolved, name)
}

func (e *expander) spend(n int) error {
	e.budget -= n
	if e.budget < 0 {
		return errTooDeep
	}
	return nil
}

// closingBrace returns the index of the brace that closes the placeholder at the start of s, or -1.
func closingBrace(s string) int {
	depth := 0
	for i := 0; i < len(s); i++ {
		switch {
		case strings.HasPrefix(s[i:], "${"):
			depth++
			i++
		case s[i] == '{' && depth > 0: // Spring also balances plain braces inside a placeholder
			depth++
		case s[i] == '}':
			depth--
			if depth == 0 {
				return i
			}
		}
	}
	return -1
}

// cutDefault splits body at the first colon that is not inside a nested placeholder.
func cutDefault(body string) (name, fallback string, found bool) {
	depth := 0
	for i := 0; i < len(body); i++ {
		switch body[i] {
		case '{':
			depth++
		case '}':
			depth--
		case ':':
			if depth == 0 {
				return body[:i], body[i+1:], true
			}
		}
	}
	return body, "", false
}
