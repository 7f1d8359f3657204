package zones

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"math"
	"regexp"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/service"
)

// statement is a record or directive in a zone file. This package splits files itself, because the
// DNS library stops at the first error, lets a quote span lines, and assigns TTLs differently from
// BIND.
type statement struct {
	line     int      // the number of the statement's first line
	indented bool     // the statement inherits the previous record's owner
	words    []string // the words, including their quotes and escapes
	comments []string
	err      error

	openParens int // number of unclosed parentheses
}

// splitStatements splits a zone file as specified in RFC 1035, section 5.1.
func splitStatements(text string) iter.Seq[statement] {
	return func(yield func(statement) bool) {
		s, n := statement{}, 0
		for line := range strings.SplitSeq(text, "\n") {
			n++
			if s.openParens == 0 {
				s = statement{line: n, indented: strings.IndexAny(line, " \t") == 0}
			}
			s.scan(line)
			if s.openParens == 0 && (len(s.words) > 0 || s.err != nil) && !yield(s) {
				return
			}
		}
		if s.openParens > 0 {
			s.err = cmp.Or[error](s.err, service.Errorf(service.BadParam, "missing closing parenthesis; add it, or check whether the file is truncated").
				Because("unclosed", "character", "("))
			yield(s)
		}
	}
}

// scan appends the words and the comment of one line to s.
func (s *statement) scan(line string) {
	for line != "" {
		n := 1
		switch line[0] {
		case ' ', '\t':
		case ';':
			s.comments = append(s.comments, line)
			return
		case '(':
			s.openParens++
		case ')':
			s.openParens--
			if s.openParens < 0 {
				s.openParens, s.err = 0, errors.New("closing parenthesis has no matching opening parenthesis")
			}
		case '"':
			n = 2 + indexUnescaped(line[1:], `"`)
			if n > len(line) {
				s.openParens, s.err = max(0, s.openParens-strings.Count(line, ")")), service.Errorf(service.BadParam, "missing closing quotation mark on this line").
					Because("unclosed", "character", `"`)
				return
			}
			s.words = append(s.words, line[:n])
		default:
			n = indexUnescaped(line, " \t;()\"")
			if n > len(line) {
				s.err = errors.New("a backslash cannot continue a line; enclose a multi-line record in parentheses")
				return
			}
			s.words = append(s.words, line[:n])
		}
		line = line[n:]
	}
}

// indexUnescaped returns the index of the first unescaped byte of text that is in stops. If there
// is none, it returns len(text), or len(text)+1 if text ends inside an escape.
func indexUnescaped(text, stops string) (i int) {
	for ; i < len(text) && strings.IndexByte(stops, text[i]) < 0; i++ {
		if text[i] == '\\' {
			i++
		}
	}
	return i
}

// parseTTL converts a TTL such as 300 or 1h30m to seconds.
func parseTTL(word string) (total int, err error) {
	units := map[byte]float64{'s': 1, 'm': 60, 'h': 3600, 'd': 86400, 'w': 604800}
	sum := 0.0
	for rest := strings.ToLower(word); rest != ""; {
		digits := len(rest) - len(strings.TrimLeft(rest, "0123456789"))
		n, err := strconv.ParseUint(rest[:digits], 10, 32)
		unit := 1.0
		rest = rest[digits:]
		if rest != "" {
			unit, rest = units[rest[0]], rest[1:]
		}
		if err != nil || unit == 0 {
			return 0, service.Errorf(service.BadParam, "invalid TTL %.40q; use a value such as 300 or 1h", word).Because("zone_ttl", "value", word)
		}
		sum += float64(n) * unit
	}
	return int(min(sum, math.MaxInt32)), nil
}

var (
	generateRange       = regexp.MustCompile(`^(\d{1,9})-(\d{1,9})(?:/(\d{1,9}))?$`)
	generatePlaceholder = regexp.MustCompile(`\\.|\$\$|\$\{[^}]*\}?|\$`)
	generateModifier    = regexp.MustCompile(`^\$(?:\{([-+]?\d{1,9})(?:,(\d{1,2})(?:,([doxXnN]))?)?\})?$`)
)

// parseRange parses the range of a $GENERATE directive.
func parseRange(word string) (first, last, step int, err error) {
	if m := generateRange.FindStringSubmatch(word); m != nil {
		first, _ = strconv.Atoi(m[1]) // the regexp has validated the numbers
		last, _ = strconv.Atoi(m[2])
		step, _ = strconv.Atoi(cmp.Or(m[3], "1"))
	}
	if step == 0 || last < first {
		err = fmt.Errorf("invalid $GENERATE range %.40q; use a range such as 1-20 or 0-20/2", word)
	}
	return first, last, step, err
}

// expandTemplate substitutes n for each $ and ${offset,width,base} in a $GENERATE template.
func expandTemplate(template string, n int) (text string, err error) {
	text = generatePlaceholder.ReplaceAllStringFunc(template, func(found string) string {
		if found == "$$" {
			return "$"
		}
		if found[0] == '\\' {
			return found
		}
		m := generateModifier.FindStringSubmatch(found)
		if m == nil {
			err = fmt.Errorf("invalid $GENERATE modifier %.40q; expected ${offset,width,base}, such as ${0,3,d}", found)
			return ""
		}
		offset, _ := strconv.Atoi(m[1]) // 0 if omitted
		width, _ := strconv.Atoi(m[2])
		if n+offset < 0 {
			err = fmt.Errorf("$GENERATE modifier %s produces a negative number", found)
			return ""
		}
		if strings.EqualFold(m[3], "n") {
			return formatNibbles(n+offset, width, m[3] == "N")
		}
		return fmt.Sprintf("%0*"+cmp.Or(m[3], "d"), width, n+offset)
	})
	return text, err
}

// formatNibbles formats n as reversed, dot-separated hex digits, as in ip6.arpa. The dots count
// toward width.
func formatNibbles(n, width int, upper bool) string {
	digits := "0123456789abcdef"
	if upper {
		digits = strings.ToUpper(digits)
	}
	var b []byte
	for len(b) == 0 || n > 0 || len(b) < width {
		if len(b)%2 == 1 {
			b = append(b, '.')
		} else {
			b, n = append(b, digits[n%len(digits)]), n/len(digits)
		}
	}
	return string(b)
}

// splitValue splits a record value from a $GENERATE template or a JSON string into words.
func splitValue(value string) ([]string, error) {
	var s statement
	s.scan(value)
	if s.openParens > 0 || strings.ContainsAny(value, "\r\n") {
		return nil, fmt.Errorf("value %.80q must be a single line with balanced parentheses", value)
	}
	return s.words, s.err
}
