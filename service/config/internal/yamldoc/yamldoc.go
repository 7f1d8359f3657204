// Package yamldoc parses YAML into the nodes of the YAML library, several times faster than the library
// does. It reads the block mappings, lists and one-line scalars that make up most configs, and passes every
// other entry to the library. The library also reads any text that has anchors, tabs or errors.
package yamldoc

import (
	"errors"
	"io"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"
)

// Parse returns the root node of each document in text. The nodes may lack their comments, and only
// their ShortTag method gives their tag. With an error, it returns the documents before the error.
func Parse(text string) ([]*yaml.Node, error) {
	if roots, ok := parseBlocks(strings.TrimPrefix(text, "\ufeff")); ok {
		return roots, nil
	}
	return decode(text)
}

// decode parses text with the library.
func decode(text string) (roots []*yaml.Node, _ error) {
	in := yaml.NewDecoder(strings.NewReader(text))
	for {
		var doc yaml.Node
		switch err := in.Decode(&doc); {
		case errors.Is(err, io.EOF):
			return roots, nil
		case err != nil:
			return roots, err
		}
		roots = append(roots, doc.Content...)
	}
}

// hasOnlyOrdinaryCharacters reports whether text consists of printable characters, LF and CRLF.
func hasOnlyOrdinaryCharacters(text string) bool {
	for i, c := range text {
		switch {
		case ' ' <= c && c <= '~', c == '\n':
		case c == '\r' && strings.HasPrefix(text[i:], "\r\n"):
		case c < '\u00a0', c == '\u2028', c == '\u2029', c == '\ufeff', utf8.RuneError <= c && c <= '\uffff':
			return false
		}
	}
	return true
}

// cutScalar reads the scalar at the start of a line, and returns the rest of the line. It returns false
// unless the scalar is plain, or is quoted and has no escapes.
func cutScalar(line string) (value string, style yaml.Style, rest string, ok bool) {
	switch line[0] {
	case '"':
		value, rest, ok = strings.Cut(line[1:], `"`)
		return value, yaml.DoubleQuotedStyle, rest, ok && !strings.Contains(value, `\`)
	case '\'':
		value, rest, ok = strings.Cut(line[1:], "'")
		return value, yaml.SingleQuotedStyle, rest, ok
	case '?', ':', ',', '[', ']', '{', '}', '#', '&', '*', '!', '|', '>', '%', '@', '`':
		return "", 0, "", false
	}
	if isItem(line) || strings.HasPrefix(line, "---") || strings.HasPrefix(line, "...") {
		return "", 0, "", false
	}
	end := 1
	for end < len(line) && !startsWithColon(line[end:]) && (line[end] != '#' || line[end-1] != ' ') {
		end++
	}
	value = strings.TrimRight(line[:end], " ")
	return value, 0, line[len(value):], value != "<<" // the merge key has its own tag
}

// isItem reports whether s starts with the dash of a list item.
func isItem(s string) bool { return s != "" && s[0] == '-' && (len(s) == 1 || s[1] == ' ') }

// startsWithColon reports whether s starts with the colon that ends a key.
func startsWithColon(s string) bool { return s != "" && s[0] == ':' && (len(s) == 1 || s[1] == ' ') }

// endsLine reports whether the rest of a line has only spaces and a comment.
func endsLine(rest string) bool {
	trimmed := strings.TrimLeft(rest, " ")
	return trimmed == "" || (trimmed[0] == '#' && len(trimmed) < len(rest))
}
