package wire

import (
	"encoding/json"
	"strings"
	"unicode/utf8"

	"github.com/pharos-registry/pharos/controller/legal"
	"github.com/pharos-registry/pharos/controller/rpc/message"
)

// maxVerbatimMetadata is the size in bytes up to which metadata can remain undecoded.
const maxVerbatimMetadata = 16 << 10

// metadata decodes like a map[string]message.Text. An object of strings, which is what SDKs send,
// remains undecoded, because the naming service parses it.
type metadata struct {
	verbatim    string                  // a JSON object of strings
	stringBytes int                     // the total size of the names and values in verbatim
	decoded     map[string]message.Text // used if verbatim is empty
}

// UnmarshalJSON implements json.Unmarshaler.
func (m *metadata) UnmarshalJSON(b []byte) error {
	if string(b) == "{}" {
		return nil
	}
	if m.verbatim == "" && m.decoded == nil && len(b) <= maxVerbatimMetadata {
		if n, ok := measureStrings(b); ok {
			m.verbatim, m.stringBytes = string(b), n
			return nil
		}
	}
	m.decode() // a repeated field adds to the earlier entries
	return json.Unmarshal(b, &m.decoded)
}

// measureStrings returns the total size of the strings in b, which must be valid JSON. ok is false
// unless b is an object of UTF-8 strings.
func measureStrings(b []byte) (size int, ok bool) {
	for i := 1; i < len(b); i++ {
		switch b[i] {
		case ':', ',', ' ', '}': // punctuation between the strings
		case '"':
			start := i + 1
			for i++; i < len(b) && b[i] != '"'; i++ {
				if b[i] == '\\' {
					i++
				}
			}
			size += i - start
		default:
			return 0, false
		}
	}
	return size, b[0] == '{' && utf8.Valid(b)
}

// decode converts m to a map and returns it.
func (m *metadata) decode() map[string]message.Text {
	if m.verbatim != "" {
		_ = json.Unmarshal([]byte(m.verbatim), &m.decoded) // an object of UTF-8 strings always decodes
		m.verbatim = ""
	}
	return m.decoded
}

// exceeds reports whether the names and values have more than limit characters in total.
func (m *metadata) exceeds(limit int) bool {
	// A string has no more characters than encoded bytes, so short metadata needs no decoding.
	if m.verbatim != "" && m.stringBytes <= limit {
		return false
	}
	n := 0
	for k, v := range m.decode() {
		n += legal.Length(k) + legal.Length(string(v))
	}
	return n > limit
}

// has reports whether m has an entry with the given name, which consists of letters and dots.
func (m *metadata) has(name string) bool {
	// Avoid decoding if name cannot occur. Only a \u escape can spell a letter or a dot differently.
	if m.verbatim != "" && !strings.Contains(m.verbatim, name) && !strings.Contains(m.verbatim, `\u`) {
		return false
	}
	_, ok := m.decode()[name]
	return ok
}

// encode returns m as a metadata parameter.
func (m *metadata) encode() string {
	if len(m.decoded) > 0 {
		if b, err := json.Marshal(m.decoded); err == nil { // a map of strings always encodes
			return string(b)
		}
	}
	return m.verbatim
}
