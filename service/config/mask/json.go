package mask

import (
	"encoding/json"
	"slices"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// findInJSON finds the secrets in a valid JSON object or array. It returns false for any other
// text.
func (m *Masker) findInJSON(text string) ([]span, bool) {
	if t := strings.TrimLeft(text, " \t\r\n"); t == "" || (t[0] != '{' && t[0] != '[') || !json.Valid([]byte(text)) {
		return nil, false
	}
	w := jsonScanner{masker: m, text: text, decoder: json.NewDecoder(strings.NewReader(text))}
	w.decoder.UseNumber()
	for w.next() {
	}
	return w.spans, true
}

// jsonFrame is the state of an object or array that is being read.
type jsonFrame struct {
	from         int
	path         string
	object       bool
	key          string // the key of the next value
	expectsValue bool   // the next token is a value, not a key
	hidden       bool   // the whole container is secret
	namesSecret  bool   // a member names a secret, so the value members are secret
	afterFlag    bool   // the previous element is a flag with a secret value
	values       []span // the value members, to hide if namesSecret is set
}

// jsonScanner reads a JSON document token by token and collects its secrets.
type jsonScanner struct {
	masker  *Masker
	text    string
	decoder *json.Decoder
	stack   []jsonFrame
	spans   []span
	at      int // the end of the last token
}

// next processes one token. It returns false at the end of the document.
func (s *jsonScanner) next() bool {
	t, err := s.decoder.Token()
	if err != nil { // must be EOF, because the document is valid
		return false
	}
	from := s.at
	for isSpace(s.text[from]) || s.text[from] == ',' || s.text[from] == ':' {
		from++
	}
	s.at = int(s.decoder.InputOffset())
	switch t := t.(type) {
	case json.Delim:
		if t == '{' || t == '[' {
			s.openContainer(t == '{', from)
		} else {
			s.closeContainer()
		}
	case string:
		if top := s.top(); top != nil && top.object && !top.expectsValue {
			top.key, top.expectsValue = t, true
			// The key itself can be a connection string with a password.
			if !top.hidden && strings.Contains(t, "@") {
				passwords, _ := s.masker.findInConnections(t, true)
				s.hideParts(t, from, top.path, passwords)
			}
			return true
		}
		s.handleScalar(t, from)
	default: // a number, a boolean or null
		s.handleScalar("", from)
	}
	return true
}

func (s *jsonScanner) top() *jsonFrame {
	if len(s.stack) == 0 {
		return nil
	}
	return &s.stack[len(s.stack)-1]
}

// nextPath returns the path of the next value, and whether that value is secret.
func (s *jsonScanner) nextPath() (path string, hidden bool) {
	top := s.top()
	if top == nil {
		return "", false
	}
	path, hidden = top.path, top.hidden
	if top.object {
		if path != "" {
			path += "."
		}
		path += top.key
		hidden = hidden || s.masker.isSecret(top.path, top.key)
	}
	return path, hidden
}

func (s *jsonScanner) openContainer(object bool, from int) {
	path, hidden := s.nextPath()
	if top := s.top(); top != nil {
		if top.object && hidden && !top.hidden { // the container is one secret; closeContainer sets its end
			s.spans = append(s.spans, span{from: from, to: -1, path: path, quote: `"`})
		}
		top.expectsValue = false
	}
	s.stack = append(s.stack, jsonFrame{from: from, path: path, object: object, hidden: hidden})
}

func (s *jsonScanner) closeContainer() {
	top := *s.top()
	s.stack = s.stack[:len(s.stack)-1]
	if top.namesSecret {
		s.spans = append(s.spans, top.values...)
	}
	outer := s.top()
	// The container becomes secret if a sibling, which may come later, names a secret.
	if outer != nil && outer.object && !top.hidden && isValueKey(outer.key) {
		outer.values = append(outer.values, span{top.from, s.at, top.path, `"`})
	}
	// This is the outermost secret container, so complete the span that openContainer left open.
	if top.hidden && (outer == nil || !outer.hidden) {
		for i := len(s.spans) - 1; i >= 0; i-- {
			if s.spans[i].to < 0 {
				s.spans[i].to = s.at
				break
			}
		}
	}
}

// handleScalar handles a value that is neither an object nor an array, and starts at offset from. t is the
// decoded string, or "" for a value of another type.
func (s *jsonScanner) handleScalar(t string, from int) {
	path, hidden := s.nextPath()
	raw := s.text[from:s.at]
	secret := span{from, s.at, path, `"`}
	top := s.top()
	if top != nil {
		defer func() { top.expectsValue = false }()
	}
	hidden = s.isFlagValue(t) || (hidden && !s.masker.isOption(path, raw))
	// A string that embeds a config with secrets is hidden entirely. In any other string, only the passwords
	// and credentials are hidden.
	if !hidden && s.masker.mayHaveSecrets(t) {
		passwords, rest := s.masker.findInConnections(t, true)
		hidden = s.masker.containsSecrets(rest)
		if !hidden {
			s.hideParts(t, from, path, slices.Concat(passwords, s.masker.findInArguments(t), findHTTPCredentials(t)))
		}
	}
	switch {
	case raw == "null" || raw == `""` || (top != nil && top.hidden): // empty, or hidden together with its object
	case hidden:
		s.spans = append(s.spans, secret)
	case top != nil && top.object && isNameKey(top.key) && s.masker.isSecret("", t):
		top.namesSecret = true
	case top != nil && top.object && isValueKey(top.key):
		top.values = append(top.values, secret)
	}
}

// isFlagValue reports whether t follows a secret flag in an array. Call it once for each scalar.
func (s *jsonScanner) isFlagValue(t string) (secret bool) {
	if top := s.top(); top != nil && !top.object {
		secret = top.afterFlag && !strings.HasPrefix(t, "--")
		top.afterFlag = s.masker.isSecretFlag(t)
	}
	return secret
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
	return m.mayHaveSecrets(value) && len(mergeSpans(value, slices.Concat(m.findInLines(value), m.findInMarkup(value), m.findInProperties(value)))) > 0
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
