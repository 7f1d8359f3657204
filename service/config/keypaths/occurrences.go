package keypaths

import (
	"cmp"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// occurrence is one place where a string contains the value of a Query.
type occurrence struct {
	from, to int
	field    urlField // the part of a URL that contains it, if any
}

// urlField is a user name, password or parameter value in a URL.
type urlField struct {
	from, to  int
	encoded   bool   // the consumer percent-decodes it
	safe      string // if encoded, the punctuation that needs no encoding
	separator string // if not encoded, the character that would end the field
}

// maxEncodedField is the size in bytes of the longest URL field that is searched in decoded form.
const maxEncodedField = 1024

// unreserved is the punctuation that needs no encoding in any part of a URL.
const unreserved = "-._~"

var (
	urlScheme     = regexp.MustCompile(`(?i)[a-z][a-z0-9+.:-]*://`)
	urlParameter  = regexp.MustCompile(`[?&][^=&#]+=([^&#]*)`)
	jdbcProperty  = regexp.MustCompile(`;[^=;]+=([^;]*)`)
	percentEscape = regexp.MustCompile(`%[0-9a-fA-F]{2}`)
	// urlToken matches a Spring placeholder, a percent escape, or else one character.
	urlToken = regexp.MustCompile(`(?s)\$\{[\w.-]+(?::[^{}]*)?\}|%[0-9a-fA-F]{2}|.`)
)

// urlFields returns the fields of all URLs in a string, in order.
func urlFields(s string) (fields []urlField) {
	schemes := findSchemes(s)
	for i, m := range schemes {
		rest := s[m[1]:]
		if i+1 < len(schemes) {
			rest = s[m[1]:schemes[i+1][0]]
		}
		for _, f := range fieldsAfterScheme(strings.ToLower(s[m[0]:m[1]]), prefixBefore(rest, spaces+`"<>`)) {
			f.from, f.to = f.from+m[1], f.to+m[1]
			fields = append(fields, f)
		}
	}
	return fields
}

// findSchemes returns the matches of urlScheme. It applies the pattern only to the word before each "://".
func findSchemes(s string) (all [][2]int) {
	for _, colon := range allIndexes(s, "://") {
		start := strings.LastIndexAny(s[:colon], " \n/") + 1
		if m := urlScheme.FindStringIndex(s[start : colon+len("://")]); m != nil {
			all = append(all, [2]int{start + m[0], start + m[1]})
		}
	}
	return all
}

func prefixBefore(s, chars string) string {
	if i := strings.IndexAny(s, chars); i >= 0 {
		return s[:i]
	}
	return s
}

// fieldsAfterScheme returns the user name, password and parameter values of one URL, as offsets in
// rest, the part after the scheme.
func fieldsAfterScheme(scheme, rest string) []urlField {
	queryStart := len(prefixBefore(rest, "?")) // len(rest) if there is no query
	// The JDBC drivers of MySQL and PostgreSQL percent-decode their parameters. Other drivers, such as
	// the MariaDB and SQL Server drivers, read them literally.
	isLiteral := strings.Contains(scheme, "jdbc:") && !strings.Contains(scheme, ":mysql") && !strings.Contains(scheme, ":postgresql")
	if !isLiteral {
		encodedValue := urlField{encoded: true, safe: unreserved + "/:,"}
		return append(credentialFields(rest), parameterFields(rest, queryStart, urlParameter, encodedValue)...)
	}
	if firstSemicolon := len(prefixBefore(rest, ";")); firstSemicolon < queryStart { // host;name=value;name=value
		return parameterFields(rest, 0, jdbcProperty, urlField{separator: ";"})
	}
	return parameterFields(rest, queryStart, urlParameter, urlField{separator: "&"})
}

// credentialFields returns the user name and the password at the start of "user:password@host", or
// nil if there is no "@". A missing password is an empty field.
func credentialFields(rest string) []urlField {
	at := strings.LastIndexByte(prefixBefore(rest, "/?"), '@')
	if at < 0 {
		return nil
	}
	userEnd := len(prefixBefore(rest[:at], ":"))
	user := urlField{from: 0, to: userEnd, encoded: true, safe: unreserved}
	password := urlField{from: min(userEnd+1, at), to: at, encoded: true, safe: unreserved}
	return []urlField{user, password}
}

// parameterFields returns a copy of field for each value that the first group of pattern matches in
// rest[start:].
func parameterFields(rest string, start int, pattern *regexp.Regexp, field urlField) (fields []urlField) {
	for _, m := range pattern.FindAllStringSubmatchIndex(rest[start:], -1) {
		field.from, field.to = start+m[2], start+m[3]
		fields = append(fields, field)
	}
	return fields
}

// encodeReplacement returns the replacement as it must be written at this occurrence of oldValue.
// It returns false if the URL field cannot hold the replacement.
func (o occurrence) encodeReplacement(oldValue, replacement string) (string, bool) {
	f := o.field
	if !f.encoded {
		return replacement, !strings.ContainsAny(replacement, f.separator)
	}
	// If the user's old value has percent escapes, and was found without decoding, the user has typed it
	// in encoded form. The escapes in the replacement then stay as they are.
	typedEncoded := percentEscape.MatchString(oldValue) && o.to-o.from == len(oldValue)
	return urlToken.ReplaceAllStringFunc(replacement, func(token string) string {
		c := token[0]
		switch {
		case len(token) > 1 && (c == '$' || (c == '%' && typedEncoded)):
			return token
		case c == '%':
			return "%25" + token[1:]
		case c < utf8.RuneSelf && (isWordChar(rune(c)) || strings.Contains(f.safe, token)):
			return token
		}
		return percentEncode(token)
	}), true
}

func percentEncode(s string) string {
	var b []byte
	for i := range len(s) {
		b = fmt.Appendf(b, "%%%02X", s[i])
	}
	return string(b)
}

// encodedLength returns the length of the prefix of s that percent-decodes to value, or 0.
func encodedLength(s, value string) int {
	const digits, lowerCase = "0123456789abcdef", 0x20
	at := 0
	for i := range len(value) {
		switch c := value[i]; {
		case at == len(s):
			return 0
		case s[at] == '%' && at+2 < len(s) && s[at+1]|lowerCase == digits[c>>4] && s[at+2]|lowerCase == digits[c&0xf]:
			at += 3
		case s[at] == c, s[at] == '+' && c == ' ':
			at++
		default:
			return 0
		}
	}
	return at
}

// allIndexes returns the offsets of the non-overlapping instances of substr in s. The substring
// must not be empty.
func allIndexes(s, substr string) (all []int) {
	for at := 0; ; at += len(substr) {
		i := strings.Index(s[at:], substr)
		if i < 0 {
			return all
		}
		at += i
		all = append(all, at)
	}
}

// occurrences returns the places where s contains q.Value, in order. Of overlapping places, it
// returns the first. With MatchWord, it returns only whole words.
func (q Query) occurrences(s string) []occurrence {
	mayBeEncoded := q.Match != MatchValue && (strings.Contains(s, "+") || mayPercentEncode(s, q.Value))
	if q.Value == "" || (!mayBeEncoded && !strings.Contains(s, q.Value)) {
		return nil
	}
	var all []occurrence
	fields := urlFields(s)
	if mayBeEncoded {
		all = encodedOccurrences(s, q.Value, fields)
	}
	for _, from := range allIndexes(s, q.Value) {
		o := occurrence{from: from, to: from + len(q.Value)}
		for len(fields) > 0 && fields[0].to < o.to {
			fields = fields[1:]
		}
		if len(fields) > 0 && fields[0].from <= from {
			o.field = fields[0]
		}
		all = append(all, o)
	}
	slices.SortStableFunc(all, func(a, b occurrence) int { return cmp.Compare(a.from, b.from) })
	inWord := wordCharFunc(q.Value)
	kept := all[:0]
	for _, o := range all {
		overlaps := len(kept) > 0 && o.from < kept[len(kept)-1].to
		if !overlaps && (q.Match != MatchWord || o.isWord(s, inWord)) {
			kept = append(kept, o)
		}
	}
	return kept
}

// encodedOccurrences returns the places where a URL field contains value in percent-encoded form.
func encodedOccurrences(s, value string, fields []urlField) (all []occurrence) {
	for _, f := range fields {
		if !f.encoded || f.to-f.from > maxEncodedField || !strings.ContainsAny(s[f.from:f.to], "%+") {
			continue
		}
		for at := f.from; at < f.to; at++ {
			if n := encodedLength(s[at:f.to], value); n > 0 && s[at:at+n] != value {
				all = append(all, occurrence{at, at + n, f})
			}
		}
	}
	return all
}

// isWordChar reports whether c can be part of a word. Chinese characters are excluded, because
// Chinese has no spaces between words.
func isWordChar(c rune) bool {
	return c == '_' || unicode.IsDigit(c) || (unicode.IsLetter(c) && !unicode.Is(unicode.Han, c))
}

// wordCharFunc returns the predicate for characters that extend value into a longer word. A colon
// extends an IPv6 address.
func wordCharFunc(value string) func(rune) bool {
	if addr, err := netip.ParseAddr(value); err == nil && addr.Is6() {
		return func(c rune) bool { return c == ':' || isWordChar(c) }
	}
	return isWordChar
}

// isWord reports whether the occurrence is not part of a longer name or number. A dot or hyphen
// between word characters continues a word, as in 10.0.0.1, 1.9.2 and db-replica.example.com.
func (o occurrence) isWord(s string, inWord func(rune) bool) bool {
	continues := func(edge, next, afterNext rune) bool {
		return inWord(edge) && (inWord(next) || ((next == '.' || next == '-') && inWord(afterNext)))
	}
	first, _ := utf8.DecodeRuneInString(s[o.from:])
	left, size := utf8.DecodeLastRuneInString(s[:o.from])
	beforeLeft, _ := utf8.DecodeLastRuneInString(s[:o.from-size])
	last, _ := utf8.DecodeLastRuneInString(s[:o.to])
	right, size := utf8.DecodeRuneInString(s[o.to:])
	afterRight, _ := utf8.DecodeRuneInString(s[o.to+size:])
	return !continues(first, left, beforeLeft) && !continues(last, right, afterRight)
}

// preferWords returns the occurrences that are whole words, or all of them if none is.
func (q Query) preferWords(s string, all []occurrence) []occurrence {
	inWord := wordCharFunc(q.Value)
	if words := slices.DeleteFunc(slices.Clone(all), func(o occurrence) bool { return !o.isWord(s, inWord) }); len(words) > 0 {
		return words
	}
	return all
}
