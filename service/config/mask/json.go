package mask

import (
	"slices"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/pharos-registry/pharos/service/config/keypaths"
)

// findInJSON finds the secrets in a JSON object or array.
func (m *Masker) findInJSON(d *document) []span {
	s := jsonScanner{masker: m, text: d.text}
	s.walk(d.roots[0], "")
	return s.spans
}

// jsonScanner collects the secrets of a JSON document.
type jsonScanner struct {
	masker *Masker
	text   string
	spans  []span
}

// walk finds the secrets in an object or array that is not secret as a whole.
func (s *jsonScanner) walk(parent *keypaths.Node, parentPath string) {
	namesSecret := s.masker.namesSecret(parent)
	afterFlag := false // the previous scalar of an array is a flag with a secret value
	for _, n := range parent.Members() {
		path, hidden := childPath(parentPath, n), s.masker.isSecret(parentPath, n.Key())
		from, to := n.Range()
		if strings.Contains(n.Key(), "@") { // the key itself can be a connection string with a password
			passwords, _ := s.masker.findInConnections(n.Key(), true)
			s.hideParts(n.Key(), n.Start(), parentPath, passwords)
		}
		if n.IsScalar() {
			hidden = (afterFlag && !strings.HasPrefix(n.Value(), "--")) || (hidden && !s.masker.isOption(path, s.text[from:to]))
			afterFlag = !parent.IsObject() && s.masker.isSecretFlag(n.Value())
		}
		switch {
		case n.IsScalar() && (n.IsNull() || n.Value() == ""):
		case hidden || (namesSecret && isValueKey(n.Key())) || (n.IsString() && s.scanString(n.Value(), from, path)):
			s.spans = append(s.spans, span{from: from, to: to, path: path, quote: `"`})
		default:
			s.walk(n, path)
		}
	}
}

// scanString reports whether the decoded string t embeds a config with secrets. In any other string, it hides
// the passwords and credentials. from is the offset of the opening quote.
func (s *jsonScanner) scanString(t string, from int, path string) (hideWhole bool) {
	if !s.masker.mayHaveSecrets(t) {
		return false
	}
	passwords, rest := s.masker.findInConnections(t, true)
	if s.masker.containsSecrets(rest) {
		return true
	}
	s.hideParts(t, from, path, slices.Concat(passwords, s.masker.findInArguments(t), findHTTPCredentials(t)))
	return false
}

// hideParts hides parts of the decoded string t, whose opening quote is at from.
func (s *jsonScanner) hideParts(t string, from int, path string, parts []span) {
	decoded, raw := 0, from+1
	// rawOffset converts an offset in t to an offset in s.text, where characters may be escaped. It only
	// moves forward, so its arguments must not decrease.
	rawOffset := func(offset int) int {
		for decoded < offset {
			r, size := utf8.DecodeRuneInString(t[decoded:])
			decoded += size
			switch {
			case strings.HasPrefix(s.text[raw:], `\u`):
				size = len(`\u0000`) * utf16.RuneLen(r)
			case s.text[raw] == '\\':
				size = len(`\n`)
			default:
				_, size = utf8.DecodeRuneInString(s.text[raw:])
			}
			raw += size
		}
		return raw
	}
	for _, part := range mergeSpans(t, parts) {
		s.spans = append(s.spans, span{from: rawOffset(part.from), to: rawOffset(part.to), path: path})
	}
}

// containsSecrets reports whether a string value has secrets inside it, as an embedded config can.
func (m *Masker) containsSecrets(value string) bool {
	return m.mayHaveSecrets(value) && len(mergeSpans(value, slices.Concat(m.findInLines(value, false), m.findInMarkup(value), m.findInProperties(value)))) > 0
}

// namesSecret reports whether a member of n names a secret, as in {"name": "DB_PASSWORD", "value": "…"}.
func (m *Masker) namesSecret(n *keypaths.Node) bool {
	return slices.ContainsFunc(n.Members(), func(member *keypaths.Node) bool {
		return isNameKey(member.Key()) && member.IsScalar() && m.isSecret("", member.Value())
	})
}

// isNameKey reports whether a member with this key names the value of a sibling, as "name" does in
// {"name": "DB_PASSWORD", "value": "…"}.
func isNameKey(key string) bool {
	switch strings.ToLower(key) {
	case "name", "key", "id", "property":
		return true
	}
	return false
}

// isValueKey reports whether a member with this key holds the value that a sibling names, as
// "value" does in {"name": "DB_PASSWORD", "value": "…"}.
func isValueKey(key string) bool {
	switch strings.ToLower(key) {
	case "value", "val", "values", "default", "content", "data", "text":
		return true
	}
	return false
}
