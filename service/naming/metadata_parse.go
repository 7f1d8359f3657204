package naming

import (
	"bytes"
	"encoding/json"
	"errors"
	"strings"
	"unicode/utf8"

	"github.com/pharos-registry/pharos/service"
)

// maxQuoteBytes limits how much client input an error message repeats.
const maxQuoteBytes = 256

// Quote truncates client input for use in an error message.
func Quote(text string) string {
	if len(text) <= maxQuoteBytes {
		return text
	}
	return strings.ToValidUTF8(text[:maxQuoteBytes], "") + "..."
}

// ParseMetadata parses a metadata parameter, which is a JSON object of scalars or k=v,k2=v2. Blank
// input yields nil. The result may share memory with raw.
func ParseMetadata(raw string) (*Metadata, error) {
	if strings.TrimSpace(raw) == "" {
		return nil, nil //nolint:nilnil // nil is the empty Metadata
	}
	pairs, err := parsePairs(make([]Pair, 0, typicalPairs), raw)
	return NewMetadata(pairs), err
}

// typicalPairs is a number of entries that most metadata does not exceed.
const typicalPairs = 32

// parsePairs parses a metadata parameter that is not blank. It uses the empty slice buf if it can.
func parsePairs(buf []Pair, raw string) ([]Pair, error) {
	if pairs, ok := scanStringPairs(buf, raw); ok {
		return pairs, nil
	}
	pairs, err := parseJSONPairs(raw)
	if err == nil {
		return pairs, nil
	}
	for _, piece := range splitLikeJava(raw, ",") {
		kv := splitLikeJava(piece, "=")
		if len(kv) != 2 {
			return nil, service.Errorf(service.BadMetadata, "metadata format incorrect:%s", Quote(raw)).Because("format", "example", "key=value").At("metadata")
		}
		pairs = append(pairs, Pair{Name: kv[0], Value: kv[1]})
	}
	return pairs, nil
}

// scanStringPairs is the fast path for a JSON object of strings, which is what SDKs send. It appends
// the members to pairs. ok is false for other input.
func scanStringPairs(pairs []Pair, raw string) (_ []Pair, ok bool) {
	s := pairScanner{raw}
	for more := s.accept('{'); more && len(pairs) < maxSharedPairs; more = s.accept(',') {
		var p Pair
		if p.Name, ok = s.scanString(); !ok || !s.accept(':') {
			break
		}
		if p.Value, ok = s.scanString(); !ok {
			break
		}
		pairs = append(pairs, p)
		if s.accept('}') {
			return pairs, s.rest == "" && utf8.ValidString(raw)
		}
	}
	return nil, false
}

// pairScanner is the tokenizer of scanStringPairs.
type pairScanner struct{ rest string }

// accept skips spaces, and then consumes the next byte if it is c.
func (s *pairScanner) accept(c byte) bool {
	for s.rest != "" && s.rest[0] == ' ' {
		s.rest = s.rest[1:]
	}
	if s.rest == "" || s.rest[0] != c {
		return false
	}
	s.rest = s.rest[1:]
	return true
}

// scanString consumes a JSON string and returns its value.
func (s *pairScanner) scanString() (string, bool) {
	if !s.accept('"') {
		return "", false
	}
	escaped := false
	for i, text := 0, s.rest; i < len(text) && text[i] >= ' '; i++ {
		switch text[i] {
		case '\\':
			escaped = true
			i++
		case '"':
			s.rest = text[i+1:]
			if !escaped {
				return text[:i], true
			}
			var value string
			err := json.Unmarshal([]byte(`"`+text[:i+1]), &value)
			return value, err == nil
		}
	}
	return "", false
}

// splitLikeJava splits s at sep and drops trailing empty parts, as Java's String.split does. A list
// may therefore end with a comma.
func splitLikeJava(s, sep string) []string {
	all := strings.Split(s, sep)
	for len(all) > 1 && all[len(all)-1] == "" {
		all = all[:len(all)-1]
	}
	if len(all) == 1 && all[0] == "" && s != "" { // nothing but separators
		return nil
	}
	return all
}

var errNotPairs = errors.New("not a JSON object with string values")

// parseJSONPairs reads a JSON object whose values are scalars. Numbers and booleans
// become strings, as in Jackson. The literal null, which SDKs send for unset metadata, has no pairs.
func parseJSONPairs(raw string) ([]Pair, error) {
	var obj map[string]json.RawMessage
	if err := json.Unmarshal([]byte(raw), &obj); err != nil {
		return nil, err
	}
	pairs := make([]Pair, 0, len(obj))
	for k, v := range obj {
		p := Pair{Name: k}
		v = bytes.TrimSpace(v)
		switch v[0] {
		case '{', '[':
			return nil, errNotPairs
		case '"':
			if err := json.Unmarshal(v, &p.Value); err != nil {
				return nil, err
			}
		case 'n':
			p.Null = true
		default:
			p.Value = string(v)
		}
		pairs = append(pairs, p)
	}
	return pairs, nil
}
