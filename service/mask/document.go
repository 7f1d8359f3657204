package mask

import (
	"encoding/json"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// findInJSON finds the secrets in a valid JSON object or array. It returns false for any other
// text.
func (m *Masker) inJSON(text string) ([]span, bool) {
	if t := strings.TrimLeft(text, " \t\r\n"); t == "" || t[0] != '{' && t[0] != '[' || !json.Valid([]byte(text)) {
		return nil, false
	}
	w := jsonWalk{m: m, text: text, in: json.NewDecoder(strings.NewReader(text))}
	w.in.UseNumber()
	for w.next() {
	}
	return w.spans, true
}

// jsonFrame is the state of an object or array that is being read.
type level struct {
	from   int
	path   string
	object bool
	key    string // the key of the next value
	keyed  bool   // the next token is a value, not a key
	hidden bool   // the whole container is secret
	names  bool   // a member names a secret, so the value members are secret
	values []span // the value members, to hide if namesSecret is set
}

// jsonScanner reads a JSON document token by token and collects its secrets.
type jsonWalk struct {
	m     *Masker
	text  string
	in    *json.Decoder
	open  []level
	spans []span
	at    int // the end of the last token
}

// next processes one token. It returns false at the end of the document.
func (w *jsonWalk) next() bool {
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
			w.begin(t == '{', from)
		} else {
			w.end()
		}
	case string:
		if top := w.top(); top != nil && top.object && !top.keyed {
			top.key, top.keyed = t, true
			if !top.hidden && strings.Contains(t, "@") {
				passwords, _ := w.m.inConnections(t, true)
				w.hideParts(t, from, top.path, passwords)
			}
			return true
		}
		w.value(t, from)
	default: // a number, a boolean or null
		w.value("", from)
	}
	return true
}

func (w *jsonWalk) top() *level {
	if len(w.open) == 0 {
		return nil
	}
	return &w.open[len(w.open)-1]
}

// nextPath returns the path of the next value, and whether that value is secret.
func (w *jsonWalk) place() (path string, hidden bool) {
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

func (w *jsonWalk) begin(object bool, from int) {
	path, hidden := w.place()
	if top := w.top(); top != nil {
		if top.object && hidden && !top.hidden { // the container is one secret; closeContainer sets its end
			w.spans = append(w.spans, span{from: from, to: -1, path: path, quote: `"`})
		}
		top.keyed = false
	}
	w.open = append(w.open, level{from: from, path: path, object: object, hidden: hidden})
}

func (w *jsonWalk) end() {
	top := *w.top()
	w.open = w.open[:len(w.open)-1]
	if top.names {
		w.spans = append(w.spans, top.values...)
	}
	outer := w.top()
	if outer != nil && outer.object && !top.hidden && isHolding(outer.key) {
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
func (w *jsonWalk) value(t string, from int) {
	path, hidden := w.place()
	raw := w.text[from:w.at]
	s := span{from, w.at, path, `"`}
	top := w.top()
	if top != nil {
		defer func() { top.keyed = false }()
	}
	var passwords []span
	if !hidden && w.m.suspicious(t) {
		var rest string
		passwords, rest = w.m.inConnections(t, true)
		hidden = w.m.within(rest)
	}
	if !hidden {
		w.hideParts(t, from, path, passwords)
	}
	switch {
	case raw == "null" || raw == `""` || top != nil && top.hidden: // empty, or hidden together with its object
	case hidden:
		w.spans = append(w.spans, s)
	case top != nil && top.object && isNaming(top.key) && w.m.isSecret("", t):
		top.names = true
	case top != nil && top.object && isHolding(top.key):
		top.values = append(top.values, s)
	}
}

// hideParts hides parts of the decoded string t, whose opening quote is at from.
func (w *jsonWalk) hideParts(t string, from int, path string, parts []span) {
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
	for _, s := range joined(t, parts) {
		w.spans = append(w.spans, span{from: rawOffset(s.from), to: rawOffset(s.to), path: path})
	}
}

// containsSecrets reports whether a string value has secrets inside it, as an embedded config can.
func (m *Masker) within(value string) bool {
	return m.suspicious(value) && len(joined(value, append(m.inLines(value), m.inMarkup(value)...))) > 0
}

// isNameKey reports whether a member with this key names the value of a sibling, as "name" does in
// {"name": "DB_PASSWORD", "value": "…"}.
func isNaming(key string) bool {
	switch strings.ToLower(key) {
	case "name", "key", "id", "property":
		return true
	}
	return false
}

// isValueKey reports whether a member with this key holds the value that a sibling names. See
// isNameKey.
func isHolding(key string) bool {
	switch strings.ToLower(key) {
	case "value", "val", "values", "default", "content", "data", "text":
		return true
	}
	return false
}
