package keypaths

import (
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// mayMatch returns false if text certainly has no hit for q. It is a cheap prefilter that avoids
// parsing most texts.
func (q Query) mayMatch(format, text string) bool {
	if q.Value == "" {
		return containsAll(foldKey(text), strings.FieldsFunc(strings.ToLower(q.Key), func(c rune) bool { return !unicode.IsLetter(c) }))
	}
	// The text may have a line break or a plus sign for a space, and may double a quote.
	words := strings.FieldsFunc(q.Value, func(c rune) bool { return c == '\'' || unicode.IsSpace(c) })
	return containsAll(text, words) || mayEscape(text, q.Value) || (format == "xml" && strings.Contains(text, "&")) ||
		(q.Match != MatchValue && mayPercentEncode(text, q.Value))
}

func containsAll(text string, words []string) bool {
	return !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(text, word) })
}

// mayEscape reports whether text has a backslash escape that can be part of a spelling of value.
func mayEscape(text, value string) bool {
	escapes := "uUx%\r\n" + value // a character code, an escaped percent-encoding, a continued line, or the character itself
	if strings.ContainsFunc(value, func(c rune) bool { return !unicode.IsPrint(c) }) {
		escapes += "0abtnvfreN_LP\t"
	}
	for {
		_, text, _ = strings.Cut(text, `\`)
		if text == "" {
			return false
		}
		// YAML also continues a line at the Unicode line separators, which start with these bytes.
		if c := text[0]; strings.IndexByte(escapes, c) >= 0 || c == 0xc2 || c == 0xe2 {
			return true
		}
	}
}

// mayPercentEncode reports whether text has the percent-encoding of a byte of value.
func mayPercentEncode(text, value string) bool {
	for {
		_, text, _ = strings.Cut(text, "%")
		if len(text) < 2 {
			return false
		}
		c, err := strconv.ParseUint(text[:2], 16, 8)
		if (err == nil && strings.IndexByte(value, byte(c)) >= 0) || strings.Contains(text[:2], `\`) {
			return true
		}
	}
}
