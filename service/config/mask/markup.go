package mask

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

// findInMarkup finds the secrets in XML or HTML. It hides the content of an element with a secret
// name. If an attribute's value is a secret name, it hides the element's content and its other
// attributes.
func (m *Masker) findInMarkup(text string) []span {
	if !strings.Contains(text, "<") {
		return nil
	}
	var spans []span
	covered := 0 // elements before this offset are already hidden; skipping them avoids quadratic time
	// First pass: elements with a secret name, except self-closing ones. Group 1 is the element's name.
	for _, at := range m.startTag.FindAllStringSubmatchIndex(text, -1) {
		name := text[at[2]:at[3]]
		if at[0] >= covered && m.isSecret("", name) && text[at[1]-2] != '/' {
			covered = findEndTag(text, at[1], name)
			spans = append(spans, span{from: at[1], to: covered, path: name})
		}
	}
	// Second pass: tags with a secret name as an attribute value. In both patterns, at[2:4] delimits the
	// element's name and at[4:6] its attributes. Only suffixTag has at[6:8], which delimits the secret name.
	tags := m.namingTag.FindAllStringSubmatchIndex(text, -1)
	for _, at := range suffixTag.FindAllStringSubmatchIndex(text, -1) {
		if m.hasSecretSuffix("", text[at[6]:at[7]]) {
			tags = append(tags, at)
		}
	}
	slices.SortStableFunc(tags, func(a, b []int) int { return cmp.Compare(a[0], b[0]) })
	covered = 0
	for _, at := range tags {
		if at[0] < covered {
			continue
		}
		name := text[at[2]:at[3]]
		end := at[5] // end of the attributes
		path := m.keyword.FindString(text[at[4]:at[5]])
		if len(at) > 6 { // a match of suffixTag
			path = text[at[6]:at[7]]
		}
		if text[end-1] == '/' { // a self-closing tag has no content
			end--
		} else {
			covered = findEndTag(text, at[1], name)
			spans = append(spans, span{from: at[1], to: covered, path: path})
		}
		if wellFormedTag.MatchString(text[at[0]:at[1]]) {
			spans = append(spans, attributeValues(text, at[4], end, path)...)
		} else {
			spans = append(spans, span{from: at[4], to: end, path: path})
		}
	}
	return spans
}

const attributePattern = `\s+([\pL_][\pL\pN_.:-]*)\s*=\s*("[^"<>]*"|'[^'<>]*')`

var (
	attribute     = regexp.MustCompile(attributePattern)
	wellFormedTag = regexp.MustCompile(`^<[\pL_][\pL\pN_.:-]*(?:` + attributePattern + `)+\s*/?>`)
)

// attributeValues returns the values of the attributes in text[from:to], except for those that
// only name the element.
func attributeValues(text string, from, to int, path string) (spans []span) {
	t := text[from:to]
	for _, at := range attribute.FindAllStringSubmatchIndex(t, -1) {
		if !isNameKey(t[at[2]:at[3]]) {
			// Group 2 is the value with its quotes, which stay visible.
			spans = append(spans, span{from: from + at[4] + 1, to: from + at[5] - 1, path: path})
		}
	}
	return spans
}

// findEndTag returns the offset of the end tag of the element whose content starts at from, or the
// text's length if there is none. It skips nested elements with the same name.
func findEndTag(text string, from int, name string) int {
	at, depth := from, 1
	for {
		i := strings.Index(text[at:], name)
		if i < 0 {
			return len(text)
		}
		i += at
		at = i + len(name)
		if at == len(text) || (text[at] != '>' && text[at] != '/' && !isSpace(text[at])) {
			continue // a longer name, or the end of the text
		}
		switch {
		case text[i-2:i] == "</": // i >= 2, because the start tag precedes it
			depth--
			if depth == 0 {
				return i - 2
			}
		case text[i-1] == '<':
			if end := strings.IndexByte(text[at:], '>'); end < 0 || text[at+end-1] != '/' {
				depth++
			}
		}
	}
}
