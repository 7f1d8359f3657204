package mask

import (
	"regexp"
	"strconv"
	"strings"
	"unicode"

	"github.com/pharos-registry/pharos/service/base/properties"
)

// pemHeader starts a PEM block.
const pemHeader = "-----BEGIN"

// lineScanner finds secrets line by line, without knowing the text's format.
type lineScanner struct {
	masker           *Masker
	text             string
	lines            []line
	depth            int // number of brackets open before the current line
	spans            []span
	names            map[int]string // caches blockName
	lastSearchedLine int            // the last line that hideSiblingValues has searched
	searchesBack     bool           // a value entry can precede the entry that names it
	firstUnsearched  int            // the first line that hideEarlierValues has not searched
}

// line describes one line of a text, excluding its newline.
type line struct {
	from, to int
	column   int    // column of the first key, after any list dashes
	dashed   bool   // the line starts with a list dash
	blank    bool   // the line has only white space
	comment  bool   // the line starts with #, a comment in most formats
	parent   int    // the closest earlier line with less indentation, or -1
	section  string // the enclosing INI or TOML section
}

// findInLines finds the secrets in any line-based format: properties, YAML, TOML, INI, invalid
// JSON, scripts and prose. See lineScanner for searchesBack.
func (m *Masker) findInLines(text string, searchesBack bool) []span {
	l := lineScanner{masker: m, text: text, lines: splitLines(text), searchesBack: searchesBack}
	for i := 0; i < len(l.lines); i++ {
		last := l.scanLine(i)
		for ; ; i++ { // skip the hidden lines, but still count their brackets
			if n := &l.lines[i]; !n.comment {
				l.depth = max(0, l.depth+netBrackets(text[n.from:n.to]))
			}
			if i >= last {
				break
			}
		}
	}
	return l.spans
}

// netBrackets returns the number of opening brackets in t minus the number of closing brackets.
func netBrackets(t string) (n int) {
	for i := range len(t) {
		switch t[i] {
		case '{', '[':
			n++
		case '}', ']':
			n--
		}
	}
	return n
}

// scanLine hides a secret that starts on line i. It returns the last line of that secret, or i if
// there is none.
func (l *lineScanner) scanLine(i int) int {
	n := &l.lines[i]
	t := l.text[n.from:n.to]
	if at := strings.Index(t, pemHeader); at >= 0 && strings.Contains(t, "PRIVATE KEY") {
		return l.hidePEM(i, at)
	}
	hasSuffix := mayHaveSuffixName(t)
	if !hasSuffix && !strings.Contains(t, `\`) && !l.masker.keyword.MatchString(t) { // most lines need only this check
		return i
	}
	// A section or an explicit YAML key with a secret name hides everything under it.
	if l.masker.section.MatchString(t) {
		return l.hide(i, n.to, l.sectionEnd(i), strings.Trim(strings.TrimSpace(t), "[]"))
	}
	if l.masker.explicitKey.MatchString(t) {
		return l.hide(i, n.to, l.blockEnd(i, n.column-1, true), l.masker.keyword.FindString(t))
	}
	// An entry such as "name: DB_PASSWORD" makes the value entries next to it secret.
	if mayHaveNameEntry(t) {
		l.scanNameEntry(i, t)
	}
	// Hide the earliest value whose key contains a keyword or has a secret suffix.
	from, path := l.findSecretValue(t)
	if hasSuffix {
		if name, at := l.suffixValue(i, t); at >= 0 && (from < 0 || at < from) {
			from, path = at, name
		}
	}
	if from >= 0 {
		return l.hide(i, n.from+from, l.lastValueLine(i, n.from+from), l.path(i, path))
	}
	return i
}

// scanNameEntry hides the values that belong to a secret name in t, the text of line i.
func (l *lineScanner) scanNameEntry(i int, t string) {
	if keyword := l.masker.keyword.FindString(t); keyword != "" {
		if at := l.masker.nameEntry.FindStringIndex(t); at != nil {
			l.hideSiblingValues(i, at[1], l.path(i, keyword))
		}
	}
	if name, end := l.masker.findSuffix(suffixReference, t, ""); end >= 0 {
		l.hideSiblingValues(i, end-1, l.path(i, name))
	}
}

// suffixValue returns the first secret name in line i that is a suffixName, and the offset
// of its value in t, the text of that line. The offset is -1 if there is no such name.
func (l *lineScanner) suffixValue(i int, t string) (name string, from int) {
	if at := suffixDirective.FindStringSubmatchIndex(directivePart(t)); at != nil {
		name = t[at[2]:at[3]]
		if !forwarding.MatchString(name) && l.masker.hasSecretSuffix("", name) {
			return name, at[3]
		}
	}
	return l.masker.findSuffix(suffixEntry, t[:strings.LastIndexAny(t, ":=>")+1], l.parentName(i))
}

// valueEntry matches a key such as "value:", whose meaning is given by a sibling such as "name:".
var valueEntry = regexp.MustCompile(`(?i)(?:^|[\s{,"'<-])(?:value|val|values|default|content|data|text)["']?[ \t]*[:=]`)

// hideSiblingValues hides the value entries that belong to an entry such as "name: DB_PASSWORD". It
// searches line i after offset at, and the following lines of the same block.
func (l *lineScanner) hideSiblingValues(i, at int, path string) {
	n := &l.lines[i]
	if open := strings.LastIndexByte(l.text[n.from:n.from+at], '<'); open >= 0 {
		if tag := wellFormedTag.FindStringIndex(l.text[n.from+open:]); tag != nil && at <= open+tag[1] {
			return // findInMarkup hides the values and keeps the tag intact
		}
	}
	if l.searchesBack {
		l.hideEarlierValues(i, at, path)
	}
	if rest := l.text[n.from+at : n.to]; valueEntry.MatchString(rest) {
		l.hide(i, n.from+at, i, path)
	}
	if i < l.lastSearchedLine { // this block is part of a block that was already searched
		return
	}
	var last int
	if indent := l.commentIndent(i); indent >= 0 {
		last = l.commentBlock(i, indent-1, false)
	} else {
		last = l.blockEnd(i, n.column-1, false)
	}
	l.lastSearchedLine = last
	for j := i + 1; j <= last; j++ {
		if at := valueEntry.FindStringIndex(l.text[l.lines[j].from:l.lines[j].to]); at != nil {
			from := l.lines[j].from + at[1]
			j = l.hide(j, from, l.lastValueLine(j, from), path)
		}
	}
}

// hideEarlierValues hides the value entries of the same block that precede offset at in line i.
func (l *lineScanner) hideEarlierValues(i, at int, path string) {
	n := &l.lines[i]
	if before := valueEntry.FindStringIndex(l.text[n.from : n.from+at]); before != nil {
		l.hide(i, n.from+before[1], i, path)
	}
	for j, starts := i-1, n.dashed; j >= max(l.firstUnsearched, n.parent+1) && !starts; j-- {
		earlier := &l.lines[j]
		if at := valueEntry.FindStringIndex(l.text[earlier.from:earlier.to]); at != nil {
			l.hide(j, earlier.from+at[1], l.lastValueLine(j, earlier.from+at[1]), path)
		}
		starts = earlier.dashed && earlier.column <= n.column
	}
	l.firstUnsearched = i
}

// escapedKey matches a key that contains a numeric escape or a redundant backslash, and its
// separator.
var escapedKey = regexp.MustCompile(`^[^:=\n]*\\[A-Za-z][^:=\n]*[:=]`)

// escapeSequence matches one backslash escape in a key.
var escapeSequence = regexp.MustCompile(`\\(?:u[0-9A-Fa-f]{4}|U[0-9A-Fa-f]{8}|x[0-9A-Fa-f]{2}|.)`)

func unescapeKey(name string) string {
	return escapeSequence.ReplaceAllStringFunc(name, func(e string) string {
		if n, err := strconv.ParseUint(e[2:], 16, 32); err == nil && n <= unicode.MaxRune {
			return string(rune(n))
		}
		return e[1:]
	})
}

// findSecretValue returns the offset and key name of the first secret value in line t. The offset
// is -1 if there is none.
func (l *lineScanner) findSecretValue(t string) (from int, path string) {
	from, path = l.masker.findKeywordValue(t)
	if !strings.Contains(t, `\`) {
		return from, path
	}
	if at := escapedKey.FindStringIndex(t); at != nil && (from < 0 || at[1] < from) {
		if name := unescapeKey(t[:at[1]-1]); l.masker.keyword.MatchString(name) {
			from, path = at[1], strings.Trim(name, ` "'`)
		}
	}
	return from, path
}

// findKeywordValue is like findSecretValue, but ignores escapes.
func (m *Masker) findKeywordValue(t string) (from int, path string) {
	from = -1
	first, _ := m.keyword.index(t, 0)
	if first < 0 {
		return from, ""
	}
	if at := m.key.FindStringIndex(t[first:]); at != nil {
		from, path = first+at[1], nameAt(t, first+at[0])
	}
	if !mayBeDirective(t, first) {
		return from, path
	}
	// In a directive such as "password secret", only white space separates the name from the value.
	if at := m.directive.FindStringIndex(t); at != nil && (from < 0 || at[1] < from) {
		if end := at[1]; end < len(t) && t[end] != ':' && t[end] != '=' {
			from, path = end, nameAt(t, first)
		}
	}
	return from, path
}

// nameAt returns the key name that contains offset i.
func nameAt(t string, i int) string {
	isNameChar := func(r rune) bool { return !strings.ContainsRune(" \t\"'`,;{}()<>=:?&|#!\\", r) }
	from := strings.LastIndexFunc(t[:i], func(r rune) bool { return !isNameChar(r) }) + 1
	to := strings.IndexFunc(t[i:], func(r rune) bool { return !isNameChar(r) })
	if to < 0 {
		return t[from:]
	}
	return t[from : i+to]
}

// hide adds a span from offset from in line i to the end of lastLine. It returns the last line that
// it covers.
func (l *lineScanner) hide(i, from, lastLine int, path string) int {
	s := span{from: from, to: l.lines[lastLine].to, path: path}
	v := strings.TrimLeft(l.text[s.from:s.to], " \t")
	if v != "" && (v[0] == '"' || v[0] == '\'') {
		s.quote = v[:1]
	}
	if lastLine == i {
		s.to = l.lines[i].from + valueEnd(l.text[l.lines[i].from:s.to], from-l.lines[i].from)
	}
	if lastLine > i && strings.TrimSpace(l.text[from:l.lines[i].to]) == "" && l.lines[i+1].dashed { // keep the dash, which YAML needs if the list is not indented
		s.from = min(s.to, l.lines[i+1].from+l.lines[i+1].column)
	}
	if strings.TrimSpace(l.text[s.from:s.to]) != "" {
		l.spans = append(l.spans, s)
	}
	return max(i, lastLine)
}

// hidePEM hides a PEM block through its END line, or through the end of the text if that line is
// missing.
func (l *lineScanner) hidePEM(i, at int) int {
	last := i
	for last < len(l.lines)-1 && !strings.Contains(l.text[l.lines[last].from:l.lines[last].to], "-----END") {
		last++
	}
	return l.hide(i, l.lines[i].from+at, last, "private key")
}

// sectionHeader matches an INI or TOML section header.
var sectionHeader = regexp.MustCompile(`^[ \t]*\[+[\w.\-"' :/@$]*[A-Za-z_][\w.\-"' :/@$]*\]+[ \t]*(?:[#;].*)?$`)

// sectionEnd returns the last line of the section that starts on line i.
func (l *lineScanner) sectionEnd(i int) int {
	last := i
	for last+1 < len(l.lines) && !sectionHeader.MatchString(l.text[l.lines[last+1].from:l.lines[last+1].to]) {
		last++
	}
	return last
}

// blockEnd returns the last line of the block after line i that is indented by more than column.
// Blank lines and comments do not end the block. If includeListItems is set, list items that start
// in that column are included.
func (l *lineScanner) blockEnd(i, column int, includeListItems bool) int {
	last := i
	for j := i + 1; j < len(l.lines); j++ {
		n := &l.lines[j]
		if n.blank {
			continue
		}
		indent := n.column
		if n.dashed { // use the column of the first dash
			indent = n.column - len(strings.TrimLeft(l.text[n.from:n.from+n.column], " \t"))
		}
		isIncludedItem := includeListItems && n.dashed && indent == column
		if indent <= column && !isIncludedItem {
			if n.comment { // an unindented comment can be inside the block
				continue
			}
			break
		}
		last = j
	}
	return last
}

// heredoc matches the start of a here document and captures its delimiter.
var heredoc = regexp.MustCompile(`^<<[-~]?[ \t]*["']?(\w+)["']?`)

// lastValueLine returns the last line of the value that starts at offset from in line i.
func (l *lineScanner) lastValueLine(i, from int) int {
	n := &l.lines[i]
	v := strings.TrimSpace(l.text[from:n.to])
	indent := l.commentIndent(i)
	if mark := heredoc.FindStringSubmatch(v); mark != nil && indent < 0 {
		last := i + 1
		for last < len(l.lines) && strings.TrimSpace(l.text[l.lines[last].from:l.lines[last].to]) != mark[1] {
			last++
		}
		return min(last, len(l.lines)-1)
	}
	bare := v == "" || strings.IndexByte("#!&|>", v[0]) >= 0 // the value is on the following lines
	last := i
	switch {
	case indent >= 0: // a commented-out value can only continue in comments
		var nesting nestingTracker
		nesting.read(v)
		if nesting.quote != "" {
			indent = 0 // an open quote can continue at any indentation
		}
		last = l.commentBlock(i, indent, bare)
	case !strings.Contains(l.text[n.from:from], " #"): // a comment at the end of a line does not continue
		last = max(l.blockEnd(i, n.column, bare), l.closingLine(i, from))
	}
	for last+1 < len(l.lines) && properties.IsContinued(l.text[l.lines[last].from:l.lines[last].to]) {
		last++
	}
	return last
}

// entryStart matches a line that starts with a key.
var entryStart = regexp.MustCompile(`^[ \t]*["']?[\w.-]+["']?(?:[ \t]*[:=][ \t]|[ \t]+[:=]|:$)`)

// closingLine returns the line that closes the quotes and brackets of the value at offset from in
// line i, or the last line if they are never closed. An unquoted value inside brackets extends to
// the next delimiter or key.
func (l *lineScanner) closingLine(i, from int) int {
	insideBrackets := l.depth+netBrackets(l.text[l.lines[i].from:from]) > 0
	v := strings.TrimLeft(l.text[from:l.lines[i].to], " \t")
	nesting := nestingTracker{brackets: v != "" && strings.IndexByte("{[!&", v[0]) >= 0}
	for j := i; j < len(l.lines); j++ {
		t := l.text[max(from, l.lines[j].from):l.lines[j].to]
		nesting.read(t)
		switch {
		case nesting.quote != "" || nesting.depth > 0:
			continue
		case !insideBrackets:
			return j
		case strings.TrimSpace(l.text[from:l.lines[j].to]) == "": // the value begins in a later line
			continue
		case strings.ContainsAny(t, ",}]\"'"), j+1 < len(l.lines) && entryStart.MatchString(l.text[l.lines[j+1].from:l.lines[j+1].to]):
			return j
		}
	}
	return len(l.lines) - 1
}

// nestingTracker tracks the open quotes and brackets of a value.
type nestingTracker struct {
	quote    string // the open quote, or ""
	brackets bool   // count brackets, because the value starts with a bracket, tag or anchor
	depth    int
}

func (n *nestingTracker) read(t string) {
	quoteMayOpen := true // a quote at this position starts a string
	for k := 0; k < len(t); k++ {
		if n.quote != "" {
			k += n.readQuoted(t[k:])
			continue
		}
		switch c := t[k]; c {
		case '"', '\'', '`':
			if quoteMayOpen {
				n.quote = t[k : k+1]
				if strings.HasPrefix(t[k:], strings.Repeat(n.quote, 3)) {
					n.quote = t[k : k+3]
					k += 2
				}
			}
			quoteMayOpen = false
		case '{', '[':
			quoteMayOpen = true
			if n.brackets {
				n.depth++
			}
		case '}', ']':
			n.depth = max(0, n.depth-1)
			quoteMayOpen = false
		default:
			quoteMayOpen = strings.IndexByte(" \t,:=!&|>(", c) >= 0
		}
	}
}

// readQuoted consumes the first byte of t inside a quoted string, and returns the number of
// additional bytes to skip.
func (n *nestingTracker) readQuoted(t string) int {
	switch {
	case t[0] == '\\' && n.quote[0] != '\'':
		return 1
	case strings.HasPrefix(t, n.quote):
		skip := len(n.quote) - 1
		n.quote = ""
		return skip
	}
	return 0
}
