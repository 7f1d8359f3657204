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
	if t := strings.TrimLeft(text, " \t\r\n"); t == "" || t[0] != '{' && t[0] != '[' || !json.Valid([]byte(text)) {
		return nil, false
	}
	w := jsonScanner{m: m, text: text, in: json.NewDecoder(strings.NewReader(text))}
	w.in.UseNumber()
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
	values       []span // the value members, to hide if namesSecret is set
}

// jsonScanner reads a JSON document token by token and collects its secrets.
type jsonScanner struct {
	m     *Masker
	text  string
	in    *json.Decoder
	stack []jsonFrame
	spans []span
	at    int // the end of the last token
}

// next processes one token. It returns false at the end of the document.
func (w *jsonScanner) next() bool {
	t, err := w.in.Token()
	if err != nil { // must be EOF, because the document is valid
		return false
	}
	from := w.at
	for isSpace(w.text[from]) || w.text[from] == ',' || w.text[from] == ':' {
		from++
	}
	w.at = int(w.in.InputOffset())
	switch t := t.(type) {
	case json.Delim:
		if t == '{' || t == '[' {
			w.openContainer(t == '{', from)
		} else {
			w.closeContainer()
		}
	case string:
		if top := w.top(); top != nil && top.object && !top.expectsValue {
			top.key, top.expectsValue = t, true
			if !top.hidden && strings.Contains(t, "@") {
				passwords, _ := w.m.findInConnections(t, true)
				w.hideParts(t, from, top.path, passwords)
			}
			return true
		}
		w.handleScalar(t, from)
	default: // a number, a boolean or null
		w.handleScalar("", from)
	}
	return true
}

func (w *jsonScanner) top() *jsonFrame {
	if len(w.stack) == 0 {
		return nil
	}
	return &w.stack[len(w.stack)-1]
}

// nextPath returns the path of the next value, and whether that value is secret.
func (w *jsonScanner) nextPath() (path string, hidden bool) {
	top := w.top()
	if top == nil {
		return "", false
	}
	path, hidden = top.path, top.hidden
	if top.object {
		if path != "" {
			path += "."
		}
		path += top.key
		hidden = hidden || w.m.isSecret(top.path, top.key)
	}
	return path, hidden
}

func (w *jsonScanner) openContainer(object bool, from int) {
	path, hidden := w.nextPath()
	if top := w.top(); top != nil {
		if top.object && hidden && !top.hidden { // the container is one secret; closeContainer sets its end
			w.spans = append(w.spans, span{from: from, to: -1, path: path, quote: `"`})
		}
		top.expectsValue = false
	}
	w.stack = append(w.stack, jsonFrame{from: from, path: path, object: object, hidden: hidden})
}

func (w *jsonScanner) closeContainer() {
	top := *w.top()
	w.stack = w.stack[:len(w.stack)-1]
	if top.namesSecret {
		w.spans = append(w.spans, top.values...)
	}
	outer := w.top()
	if outer != nil && outer.object && !top.hidden && isValueKey(outer.key) {
		outer.values = append(outer.values, span{top.from, w.at, top.path, `"`})
	}
	if top.hidden && (outer == nil || !outer.hidden) {
		for i := len(w.spans) - 1; i >= 0; i-- {
			if w.spans[i].to < 0 {
				w.spans[i].to = w.at
				break
			}
		}
	}
}

// handleScalar handles a value that is neither an object nor an array.
func (w *jsonScanner) handleScalar(t string, from int) {
	path, hidden := w.nextPath()
	raw := w.text[from:w.at]
	s := span{from, w.at, path, `"`}
	top := w.top()
	if top != nil {
		defer func() { top.expectsValue = false }()
	}
	var passwords []span
	if !hidden && w.m.mayHaveSecrets(t) {
		var rest string
		passwords, rest = w.m.findInConnections(t, true)
		hidden = w.m.containsSecrets(rest)
	}
	if !hidden {
		w.hideParts(t, from, path, passwords)
	}
	switch {
	case raw == "null" || raw == `""` || top != nil && top.hidden: // empty, or hidden together with its object
	case hidden:
		w.spans = append(w.spans, s)
	case top != nil && top.object && isNameKey(top.key) && w.m.isSecret("", t):
		top.namesSecret = true
	case top != nil && top.object && isValueKey(top.key):
		top.values = append(top.values, s)
	}
}

// hideParts hides parts of the decoded string t, whose opening quote is at from.
func (w *jsonScanner) hideParts(t string, from int, path string, parts []span) {
	decoded, raw := 0, from+1
	rawOffset := func(offset int) int {
		for decoded < offset {
			r, size := utf8.DecodeRuneInString(t[decoded:])
			decoded += size
			switch {
			case strings.HasPrefix(w.text[raw:], `\u`):
				size = len(`\u0000`) * utf16.RuneLen(r)
			case w.text[raw] == '\\':
				size = len(`\n`)
			default:
				_, size = utf8.DecodeRuneInString(w.text[raw:])
			}
			raw += size
		}
		return raw
	}
	for _, s := range mergeSpans(t, parts) {
		w.spans = append(w.spans, span{from: rawOffset(s.from), to: rawOffset(s.to), path: path})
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

// isValueKey reports whether a member with this key holds the value that a sibling names. See
// isNameKey.
func isValueKey(key string) bool {
	switch strings.ToLower(key) {
	case "value", "val", "values", "default", "content", "data", "text":
		return true
	}
	return false
}
