package naming

import (
	"bytes"
	"encoding/json"
	"errors"
	"strings"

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
	pairs, err := parseJSONPairs(raw)
	if err == nil {
		return NewMetadata(pairs), nil
	}
	for _, piece := range splitLikeJava(raw, ",") {
		kv := splitLikeJava(piece, "=")
		if len(kv) != 2 {
			return nil, service.Errorf(service.BadMetadata, "metadata format incorrect:%s", Quote(raw))
		}
		pairs = append(pairs, Pair{Name: kv[0], Value: kv[1]})
	}
	return NewMetadata(pairs), nil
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
// become strings, as in Jackson.
func parseJSONPairs(raw string) ([]Pair, error) {
	var obj map[string]json.RawMessage
	if err := json.Unmarshal([]byte(raw), &obj); err != nil {
		return nil, err
	}
	if obj == nil { // the literal null
		return nil, errNotPairs
	}
	pairs := make([]Pair, 0, len(obj))
	for k, v := range obj {
		p := Pair{Name: k}
		switch v = bytes.TrimSpace(v); v[0] {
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
