package textfile

import (
	"bytes"
	"context"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/pharos-registry/pharos/persistence/textutil"
)

const spaces = " \t\r\n"

// IsJSON reports whether text starts like JSON: with a comment, or with opening brackets that are
// followed by a double quote or a comment. It returns false for flow-style YAML such as [{a: 1}].
func IsJSON(text string) bool {
	text = strings.TrimLeft(strings.TrimPrefix(text, bomUTF8), spaces)
	rest := strings.TrimLeft(text, "[]{},"+spaces)
	return strings.HasPrefix(rest, "//") || strings.HasPrefix(rest, "/*") || (rest != text && strings.HasPrefix(rest, `"`))
}

// JSON converts JSON that may have comments, trailing commas or a byte order mark to strict JSON.
// Line numbers are preserved.
func JSON(name, text string) ([]byte, error) {
	text = strings.TrimPrefix(text, bomUTF8)
	b := []byte(text)
	if open := blankCommentsAndCommas(b); open >= 0 {
		return nil, Fault{name, textutil.LineAt(text, open), "invalid JSON: the comment that starts here is missing its closing */"}
	}
	e, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(b, new(json.RawMessage)))
	if !ok {
		return b, nil
	}
	at, cause := max(int(e.Offset)-1, 0), JSONCause(e)
	switch {
	case strings.Contains(cause, "unexpected end"):
		at, cause = len(bytes.TrimRight(b, spaces)), "unexpected end of input; check for an unclosed bracket or quote"
	case strings.Contains(cause, "exceeded max depth"):
		cause = "the content is nested too deeply"
	case at >= len(b):
	case b[at] == '\n' || b[at] == '\r':
		at, cause = len(bytes.TrimRight(b[:at], spaces)), "unexpected line break inside a value; check for an unclosed quote"
	case b[at] > '~':
		last, _ := utf8.DecodeLastRune(b[:at+1])
		cause = "unexpected character" + quotePunctuation(last) + "; use ASCII quotes, commas and spaces"
	case b[at] == '#':
		cause = "comments must start with //, not #"
	case strings.Contains(cause, "after object key:value pair"), strings.Contains(cause, "after array element"):
		cause = "a comma or a closing bracket is missing"
	case b[at] == '\'', strings.Contains(cause, "beginning of object key"):
		cause = "keys and strings must be in double quotes"
	}
	return nil, Fault{name, textutil.LineAt(text, at), "invalid JSON: " + cause}
}

// quotedJSONInput matches the input in a syntax error, unless it is a bracket or a separator. It also matches
// the literal that the input resembles.
var quotedJSONInput = regexp.MustCompile(` '(?:\\'|[^][{},:][^']*)'| in literal .*| [\x60"].*[\x60"]`)

// JSONCause returns the message of a syntax error without the input that it quotes, which may be part of a secret.
func JSONCause(e *json.SyntaxError) string { return quotedJSONInput.ReplaceAllString(e.Error(), "") }

// quotePunctuation returns a space and the quoted character, or "" for a letter or a digit.
func quotePunctuation(r rune) string {
	if unicode.IsLetter(r) || unicode.IsNumber(r) {
		return ""
	}
	return " " + strconv.QuoteRune(r)
}

// BlankJSONComments replaces the // and /* */ comments of JSON with spaces. Offsets and line numbers
// do not change. A comment that is not closed stays, so that a JSON parser rejects it.
func BlankJSONComments(text string) string {
	b := []byte(text)
	for i := 0; i < len(b); i++ {
		switch size := commentSize(b[i:]); {
		case size < 0:
			return string(b)
		case size > 0:
			blankOut(b[i : i+size])
			i += size - 1
		case b[i] == '"':
			i = endOfString(b, i)
		}
	}
	return string(b)
}

// blankCommentsAndCommas overwrites comments and trailing commas with spaces. It leaves validation,
// including the depth limit, to encoding/json. It returns the offset of an unclosed comment, or -1.
// The hujson library does not fit: it has no depth limit, and rejects a final comment without a line break.
func blankCommentsAndCommas(b []byte) int {
	comma, last := -1, byte('[') // offset of a comma after a value, and the last significant byte
	for i := 0; i < len(b); i++ {
		c := b[i]
		switch size := commentSize(b[i:]); {
		case size < 0:
			return i
		case size > 0:
			blankOut(b[i : i+size])
			i += size - 1
			continue
		case strings.IndexByte(spaces, c) >= 0:
			continue
		case c == '"':
			i = endOfString(b, i)
		case comma >= 0 && (c == ']' || c == '}'):
			b[comma] = ' '
		}
		comma = -1
		if c == ',' && strings.IndexByte("[{,:", last) < 0 {
			comma = i
		}
		last = c
	}
	return -1
}

// commentSize returns the length of the comment at the start of b: 0 if there is none, or -1 if it
// is an unclosed /* comment.
func commentSize(b []byte) int {
	switch {
	case bytes.HasPrefix(b, []byte("//")):
		if end := bytes.IndexAny(b, "\r\n"); end >= 0 {
			return end
		}
		return len(b)
	case bytes.HasPrefix(b, []byte("/*")):
		if end := bytes.Index(b[2:], []byte("*/")); end >= 0 {
			return end + len("/**/")
		}
		return -1
	}
	return 0
}

func blankOut(b []byte) {
	for i, c := range b {
		if c != '\n' && c != '\r' {
			b[i] = ' '
		}
	}
}

func endOfString(b []byte, start int) int {
	i := start + 1
	for ; i < len(b) && b[i] != '"'; i++ {
		if b[i] == '\\' {
			i++
		}
	}
	return i
}

// JSONTree parses what [JSON] accepts into YAML nodes, which preserve line numbers, the order of keys and the
// spelling of numbers. Only strings have a style.
func JSONTree(ctx context.Context, name, text string) (*yaml.Node, error) {
	b, err := JSON(name, text)
	if err != nil {
		return nil, err
	}
	t := jsonTree{text: string(b), line: 1}
	t.tokens = jsontext.NewDecoder(contextReader(ctx, t.text), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	return t.next()
}

// jsonTree builds a yaml.Node tree from strict JSON. The YAML parser cannot be used, because it
// rejects some JSON, such as long keys.
type jsonTree struct {
	tokens       *jsontext.Decoder
	text         string
	offset, line int
}

func (t *jsonTree) next() (*yaml.Node, error) {
	token, err := t.tokens.ReadToken()
	if err != nil {
		return nil, err
	}
	end := int(t.tokens.InputOffset())
	t.line += textutil.LineAt(t.text[t.offset:], end-t.offset) - 1
	t.offset = end
	n := &yaml.Node{Kind: yaml.ScalarNode, Line: t.line}
	switch kind := token.Kind(); kind {
	case '"':
		n.Value, n.Style = token.String(), yaml.DoubleQuotedStyle
	case '[', '{':
		n.Kind = yaml.SequenceNode
		if kind == '{' {
			n.Kind = yaml.MappingNode
		}
		for t.tokens.PeekKind() != ']' && t.tokens.PeekKind() != '}' {
			child, childErr := t.next()
			if childErr != nil {
				return nil, childErr
			}
			n.Content = append(n.Content, child)
		}
		_, err = t.tokens.ReadToken()
	default: // a number or a literal, as it is spelled
		n.Value = token.String()
	}
	n.Tag = n.ShortTag()
	return n, err
}
