// Package properties scans the syntax of java.util.Properties. It reports byte offsets, so that
// callers can edit or mask one value and preserve the rest of the text.
//
// The text must already be decoded. A byte order mark is an ordinary character. Lines end with LF,
// CRLF or CR.
package properties

import (
	"iter"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

const (
	blanks       = " \t\f"
	newlines     = "\r\n"
	escapeLength = len(`\u0000`)
)

// Entry is a key and its value as they are written, including escapes and line continuations.
type Entry struct {
	RawKey, RawValue string

	// The byte offsets of the key, the value and the end of the value. ValueStart is the end of the
	// key if no separator follows the key. End excludes the line ending.
	Start, ValueStart, End int
}

// Entries yields the entries of text in order, including those with duplicate keys. It skips
// comments and blank lines. It accepts any text; use InvalidEscape to detect what Java rejects.
func Entries(text string) iter.Seq[Entry] {
	return func(yield func(Entry) bool) {
		for at := skip(text, 0, blanks+newlines); at < len(text); at = skip(text, at, blanks+newlines) {
			if text[at] == '#' || text[at] == '!' { // a backslash does not continue a comment
				for at < len(text) && !contains(newlines, text[at]) {
					at++
				}
				continue
			}
			keyEnd := until(text, at, "=:"+blanks+newlines)
			valueStart := skip(text, keyEnd, blanks)
			if valueStart < len(text) && contains("=:", text[valueStart]) {
				valueStart = skip(text, valueStart+1, blanks)
			}
			end := until(text, valueStart, newlines)
			if !yield(Entry{text[at:keyEnd], text[valueStart:end], at, valueStart, end}) {
				return
			}
			at = end
		}
	}
}

// IsContinued reports whether a line ends with an unescaped backslash, which joins it to the next
// line. The line may include its line ending.
func IsContinued(line string) bool {
	line = strings.TrimRight(line, newlines)
	return (len(line)-len(strings.TrimRight(line, `\`)))%2 == 1
}

// Join removes the line continuations from a raw key or value. It does not decode escapes.
func Join(raw string) string {
	if !strings.Contains(raw, `\`) {
		return raw
	}
	var b strings.Builder
	for at := skip(raw, 0, ""); at < len(raw); at = skip(raw, at, "") {
		next := advance(raw, at)
		b.WriteString(raw[at:next])
		at = next
	}
	return b.String()
}

// Unescape decodes a raw key or value. A malformed \u escape decodes to "u", and an unpaired
// surrogate to U+FFFD.
func Unescape(raw string) string {
	if !strings.Contains(raw, `\`) {
		return raw
	}
	var b []byte
	for rest := Join(raw); rest != ""; {
		r, isUnicode := codeUnit(rest)
		size := advance(rest, 0)
		switch named := strings.IndexByte("tnrf", rest[size-1]); {
		case isUnicode:
			size = escapeLength
			if low, _ := codeUnit(rest[size:]); utf16.DecodeRune(r, low) != utf8.RuneError {
				r, size = utf16.DecodeRune(r, low), 2*escapeLength
			}
			b = utf8.AppendRune(b, r)
		case rest[0] == '\\' && named >= 0:
			b = append(b, "\t\n\r\f"[named])
		default:
			b = append(b, rest[size-1])
		}
		rest = rest[size:]
	}
	return string(b)
}

// InvalidEscape returns the offset of the first \u escape that lacks four hex digits, or -1. This
// is the only syntax that Java rejects. Comments are not checked.
func InvalidEscape(text string) int {
	for e := range Entries(text) {
		for at := e.Start; at < e.End; at = advance(text, at) {
			if strings.HasPrefix(text[at:], `\u`) && !hasHexDigits(text[:e.End], at+len(`\u`)) {
				return at
			}
		}
	}
	return -1
}

// hasHexDigits reports whether four hex digits start at offset at. Line continuations may separate
// them.
func hasHexDigits(text string, at int) bool {
	for range escapeLength - len(`\u`) {
		at = skip(text, at, "")
		if at == len(text) || !contains("0123456789abcdefABCDEF", text[at]) {
			return false
		}
		at++
	}
	return true
}

// codeUnit decodes the \u escape at the start of s, if there is a valid one.
func codeUnit(s string) (r rune, ok bool) {
	if len(s) < escapeLength || !strings.HasPrefix(s, `\u`) {
		return 0, false
	}
	unit, err := strconv.ParseUint(s[len(`\u`):escapeLength], 16, 16)
	return rune(uint16(unit)), err == nil
}

func contains(set string, c byte) bool { return strings.IndexByte(set, c) >= 0 }

// continuationLength returns the length of the line continuation at the start of s, or 0. A
// continuation is a backslash, a line ending or the end of s, and the next line's indentation.
func continuationLength(s string) int {
	rest, ok := strings.CutPrefix(s, `\`)
	if !ok || (rest != "" && !contains(newlines, rest[0])) {
		return 0
	}
	rest = strings.TrimPrefix(strings.TrimPrefix(rest, "\r"), "\n")
	return len(s) - len(strings.TrimLeft(rest, blanks))
}

// advance returns the offset after the continuation, escaped byte or plain byte at text[at].
func advance(text string, at int) int {
	if text[at] != '\\' {
		return at + 1
	}
	if n := continuationLength(text[at:]); n > 0 {
		return at + n
	}
	return at + 2
}

// skip returns the first offset, starting with at, that holds neither a line continuation nor a
// byte in set.
func skip(text string, at int, set string) int {
	for at < len(text) && (contains(set, text[at]) || continuationLength(text[at:]) > 0) {
		at = advance(text, at)
	}
	return at
}

// until returns the offset of the first unescaped byte of text[at:] that is in set, or len(text) if
// there is none. The offset is relative to text.
func until(text string, at int, set string) int {
	for at < len(text) && !contains(set, text[at]) {
		at = advance(text, at)
	}
	return at
}
