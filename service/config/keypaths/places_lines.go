package keypaths

import (
	"regexp"
	"strings"
)

var (
	sectionLine = regexp.MustCompile(`^(\[\[?)\s*([^\[\],]+?)\s*\]\]?\s*(?:[#;].*)?$`)
	// lineKey matches the first word of a line, with any comment mark or bracket before it.
	lineKey = regexp.MustCompile(`^[^\pL\pN_]*(?:export\s+)?[\pL\pN_.\[\]-]*`)
)

// outliner builds the outline of a text from its lines.
type outliner struct {
	root  *part
	open  []openPart // the parts that can get members, by increasing column
	lists []openList // the enclosing TOML arrays of tables, outermost first
}

type openPart struct {
	*part

	column int
}

type openList struct {
	name string
	item *part
}

// lineOutline reads INI and TOML sections, YAML list items and indentation.
func lineOutline(text string) *part {
	o := outliner{root: &part{}}
	o.open = []openPart{{o.root, -1}}
	at := 0
	for line := range strings.Lines(text) {
		trimmed := strings.Trim(line, spaces+bom)
		place := &Place{From: at, To: at + len(line)}
		at += len(line)
		if m := sectionLine.FindStringSubmatch(trimmed); m != nil && line[0] != ' ' {
			o.startSection(m[2], m[1] == "[[", place)
		} else if trimmed != "" {
			o.addLine(trimmed, len(line)-len(strings.TrimLeft(line, " \t")), place)
		}
	}
	return o.root
}

func (o *outliner) startSection(name string, isItem bool, place *Place) {
	for len(o.lists) > 0 && !strings.HasPrefix(name, o.lists[len(o.lists)-1].name+".") {
		o.lists = o.lists[:len(o.lists)-1]
	}
	parent := o.root
	if len(o.lists) > 0 {
		parent = o.lists[len(o.lists)-1].item
	}
	place.Key = name
	section := parent.add(&part{key: "[" + name + "]", isItem: isItem, place: place})
	if isItem {
		o.lists = append(o.lists, openList{name, section})
	}
	o.open = append(o.open[:0], openPart{section, -1})
}

// parentAt returns the part that encloses a column, and its index in o.open.
func (o *outliner) parentAt(column int) (*part, int) {
	i := min(len(o.open), maxDepth) - 1
	for o.open[i].column >= column {
		i--
	}
	parent := o.open[i].part
	if parent.text != "" { // a line that opens a block is identified by its whole text
		parent.key = parent.text
	}
	return parent, i
}

// addLine adds a line. Columns are doubled, so that a list item fits under a key with the same indentation.
func (o *outliner) addLine(text string, indent int, place *Place) {
	if rest, ok := strings.CutPrefix(text, "- "); ok {
		parent, i := o.parentAt(2*indent + 1)
		o.open = append(o.open[:i+1], openPart{parent.add(&part{isItem: true}), 2*indent + 1})
		rest = strings.TrimLeft(rest, " ")
		text, indent = rest, indent+len(text)-len(rest)
	}
	parent, i := o.parentAt(2 * indent)
	text = strings.ReplaceAll(strings.ReplaceAll(text, `"`, ""), "'", "")
	line := parent.add(&part{key: lineKey.FindString(text), text: text, place: place})
	place.Key = line.key
	if !strings.HasPrefix(text, "#") { // a comment neither opens nor closes a block
		o.open = append(o.open[:i+1], openPart{line, 2 * indent})
	}
}
