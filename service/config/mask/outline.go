package mask

import (
	"cmp"
	"regexp"
	"sort"
	"strings"
)

// splitLines splits text into lines and links each line to its parent and its section.
func splitLines(text string) []line {
	lines := make([]line, 0, strings.Count(text, "\n")+1)
	var open []int // the lines that can be parents, by increasing indentation
	section := ""
	from := 0
	for t := range strings.Lines(text) {
		n := newLine(text, from, from+len(strings.TrimSuffix(t, "\n")))
		from += len(t)
		t = strings.TrimSpace(t)
		if strings.HasPrefix(t, "[") && sectionHeader.MatchString(t) {
			section, _, _ = strings.Cut(strings.TrimLeft(t, "["), "]")
		}
		depth := sort.Search(len(open), func(i int) bool { return lines[open[i]].column >= n.column }) // number of ancestors of n
		n.parent = -1
		n.section = section
		if depth > 0 {
			n.parent = open[depth-1]
		}
		if !n.blank && !n.comment {
			open = append(open[:depth], len(lines))
		}
		lines = append(lines, n)
	}
	return lines
}

func newLine(text string, from, to int) line {
	n := line{from: from, to: to}
	at := from
	for at < to && isSpace(text[at]) {
		at++
	}
	n.blank = at == to
	n.comment = !n.blank && text[at] == '#'
	for at < to && text[at] == '-' && (at+1 == to || isSpace(text[at+1])) {
		n.dashed = true
		at++
		for at < to && isSpace(text[at]) {
			at++
		}
	}
	n.column = at - from
	return n
}

// parentKey matches a line that has a key but no inline value.
var parentKey = regexp.MustCompile(`^(?:-[ \t]+)*["']?([^\s"':#][^:#]*?)["']?[ \t]*:[ \t]*(?:[|>&!#].*)?$`)

// blockName returns the key of line i if its value is on the following lines, or else "".
func (l *lineScanner) blockName(i int) string {
	name, ok := l.names[i]
	if ok {
		return name
	}
	if p := parentKey.FindStringSubmatch(strings.TrimSpace(l.text[l.lines[i].from:l.lines[i].to])); p != nil {
		name = p[1]
	}
	if l.names == nil {
		l.names = map[int]string{}
	}
	l.names[i] = name
	return name
}

// path prefixes name with the names of the keys that enclose line i, according to the indentation.
func (l *lineScanner) path(i int, name string) string {
	const maxDepth = 20
	for j, depth := l.lines[i].parent, 0; j >= 0 && depth < maxDepth; j, depth = l.lines[j].parent, depth+1 {
		if p := l.blockName(j); p != "" {
			name = p + "." + name
		}
	}
	return name
}

// parentName returns the name of the key or the section that directly encloses line i.
func (l *lineScanner) parentName(i int) string {
	n := &l.lines[i]
	if n.parent < 0 {
		return n.section
	}
	return cmp.Or(l.blockName(n.parent), n.section)
}

// entry is a line with a key and a separator.
type entry struct {
	key, value string
	from       int // offset of the value in the text
	commented  bool
}

// entryAt reads line i as an entry of any line-based format, which may be commented out.
func (l *lineScanner) entryAt(i int) (e entry, ok bool) {
	n := &l.lines[i]
	t := l.unindented(i)
	e.commented = l.startsWithCommentMark(i)
	t = strings.TrimPrefix(strings.TrimLeft(t, " \t#;!/-\"'"), "export ")
	end := max(0, strings.IndexAny(t, ":= \t\"'"))
	rest := strings.TrimLeft(t[end:], " \t\"'")
	if end == 0 || strings.IndexAny(rest, ":=") != 0 {
		return e, false
	}
	e.key, e.value, e.from = t[:end], strings.TrimSpace(rest[1:]), n.to-len(rest)+1
	return e, true
}

// unindented returns line i without the leading spaces, tabs and byte order marks.
func (l *lineScanner) unindented(i int) string {
	return strings.TrimLeftFunc(l.text[l.lines[i].from:l.lines[i].to], func(r rune) bool { return r == ' ' || r == '\t' || r == '\ufeff' })
}

// startsWithCommentMark reports whether line i is a comment in any format.
func (l *lineScanner) startsWithCommentMark(i int) bool {
	t := l.unindented(i)
	return t != "" && (t[0] == '#' || t[0] == ';' || t[0] == '!' || strings.HasPrefix(t, "//"))
}

// leadingKey matches the key at the start of a line.
var leadingKey = regexp.MustCompile(`^[\s#-]*["'<]?([\pL\pN_.\[\]-]+)["']?[ \t]*(?:[=>]|:(?:[^/]|$))`)

// withPaths sorts and merges the passwords of connection strings, and gives each the path of its
// line's key.
func withPaths(text string, passwords []span) []span {
	passwords = mergeSpans(text, passwords)
	if len(passwords) == 0 {
		return nil
	}
	l := lineScanner{text: text, lines: splitLines(text)}
	i, path := 0, "" // the current line and its path; the path is "" until it is computed
	for k, s := range passwords {
		for l.lines[i].to < s.from {
			i, path = i+1, ""
		}
		if path == "" {
			path = "password"
			if key := leadingKey.FindStringSubmatch(text[l.lines[i].from:s.from]); key != nil {
				path = key[1]
			}
			path = l.path(i, path)
		}
		passwords[k].path = path
	}
	return passwords
}

// commentMark matches the start of a comment line, up to its content.
var commentMark = regexp.MustCompile(`^[ \t]*(?:#+|//|;)[ \t]*`)

// commentIndent returns the column of the content of line i if that line is a comment, or else -1.
func (l *lineScanner) commentIndent(i int) int {
	if mark := commentMark.FindString(l.text[l.lines[i].from:l.lines[i].to]); mark != "" {
		return len(mark)
	}
	return -1
}

// commentBlock returns the last of the comment lines after line i whose content is indented by more
// than column. If includeListItems is set, list items that start in that column are included.
func (l *lineScanner) commentBlock(i, column int, includeListItems bool) int {
	for ; i+1 < len(l.lines); i++ {
		indent := l.commentIndent(i + 1)
		item := includeListItems && indent == column && strings.HasPrefix(l.text[l.lines[i+1].from+indent:], "- ")
		if indent <= column && !item {
			break
		}
	}
	return i
}

// valueEnd returns the offset at which to stop hiding a value that starts at offset from and runs
// to the end of line t. A final quote or bracket stays visible if it was opened before the value.
func valueEnd(t string, from int) int {
	t = strings.TrimRight(t, " \t\r")
	if values := delimitedValues(t); len(values) > 0 {
		// The secret is inside a quoted string that ends the line, so keep the string's closing quote.
		if v := values[len(values)-1]; v.from < from && from <= v.to && v.to == len(t)-1 {
			t = t[:v.to]
		}
	}
	if from >= len(t) {
		return from
	}
	// Keep one final closing bracket for each bracket that is open before the value.
	for open := netBrackets(t[:from]); open > 0 && len(t) > from && strings.IndexByte("}]", t[len(t)-1]) >= 0; open-- {
		t = t[:max(from, len(strings.TrimRight(t[:len(t)-1], " \t")))]
	}
	return len(t)
}
