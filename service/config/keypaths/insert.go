package keypaths

import (
	"cmp"
	"slices"
	"strings"
)

// splice is an edit that replaces the byte range [from, to) of a text with the string raw.
type splice struct {
	from, to int
	raw      string
}

// eol returns the line ending of the first line, or "\n" if there is none.
func (t *tree) eol() string {
	switch rest := t.text[t.indexAny(0, "\r\n"):]; {
	case strings.HasPrefix(rest, "\r\n"):
		return "\r\n"
	case strings.HasPrefix(rest, "\r"):
		return "\r"
	}
	return "\n"
}

// inlineValue formats a source node on one line, for insertion into the target. Set inFlow if the
// destination is inside brackets.
func (p *treePair) inlineValue(n *Node, inFlow bool) string {
	raw := p.source.text[n.from:n.to]
	switch oneLine := n.style != styleBlock && !strings.ContainsAny(raw, "\r\n"); {
	case n.style >= styleObject:
		members := make([]string, len(n.members))
		for i, m := range n.members {
			members[i] = p.inlineValue(m, true)
			if m.name != "" {
				members[i] = m.name + ": " + members[i]
			}
		}
		return n.formatFlow(members)
	case n.style == styleProperty && (!oneLine || strings.IndexAny(raw, "=:") == 0):
		return p.source.formatValue(n)
	case n.missingSeparator == " ": // a YAML key without a value
		return "null"
	case !oneLine, inFlow && n.style == stylePlain && n.tag == strTag && strings.ContainsAny(raw, ",[]{}:?"):
		return `"` + p.source.escape(styleDoubleQuoted, n.value) + `"`
	}
	return raw
}

func (n *Node) formatFlow(members []string) string {
	if n.style == styleObject {
		return "{" + strings.Join(members, ", ") + "}"
	}
	return "[" + strings.Join(members, ", ") + "]"
}

// overwrite returns the splice that replaces targetNode with sourceNode, which is a scalar or a
// whole list.
func (p *treePair) overwrite(targetNode, sourceNode *Node) splice {
	s, t := p.source, p.target
	if sourceNode.copyWhole && t.format == "json" {
		raw := s.text[sourceNode.from:sourceNode.to]
		targetHasComments := t.uncommented != t.text
		if !targetHasComments && s.uncommented[sourceNode.from:sourceNode.to] != raw {
			// Omit the comments in the list, because the target's clients may reject comments.
			return splice{targetNode.from, targetNode.to, p.inlineValue(sourceNode, true)}
		}
		return splice{targetNode.from, targetNode.to, reindent(raw, "", "", t.eol())}
	}
	if !sourceNode.copyWhole || targetNode.flow {
		inFlow := targetNode.parent != nil && targetNode.parent.flow
		return splice{targetNode.from, targetNode.to, targetNode.missingSeparator + p.inlineValue(sourceNode, inFlow)}
	}
	// The target is a YAML list in block style, and stays in that style.
	indent := strings.Repeat(" ", targetNode.column)
	end := t.indexAny(targetNode.to, "\r\n")
	if !sourceNode.flow {
		raw := s.text[sourceNode.from:s.indexAny(sourceNode.to, "\r\n")]
		return splice{targetNode.from, end, reindent(raw, strings.Repeat(" ", sourceNode.column), indent, t.eol())}
	}
	items := make([]string, len(sourceNode.members))
	for i, m := range sourceNode.members {
		items[i] = "- " + p.inlineValue(m, false)
	}
	return splice{targetNode.from, end, strings.Join(items, t.eol()+indent)}
}

// reindent converts the line endings of raw to eol. In all lines but the first, it replaces the
// indentation prefix from with the prefix to.
func reindent(raw, from, to, eol string) string {
	lines := strings.Split(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(raw), "\n")
	for i := 1; i < len(lines); i++ {
		if rest, ok := strings.CutPrefix(lines[i], from); ok && rest != "" {
			lines[i] = to + rest
		}
	}
	return strings.Join(lines, eol)
}

// insertionIndex returns the index at which a source member is inserted into a target container. A
// list item that is matched by identity goes before the next of its source siblings that the target
// has, because the order of routes and rules matters. Any other member goes last.
func (p *treePair) insertionIndex(container, member *Node) int {
	if container.style == styleList && p.lists[container.id].key != "" {
		siblings := member.parent.members
		for _, next := range siblings[slices.Index(siblings, member)+1:] {
			if m := p.targetNodes[next.id]; m != nil && m.parent == container {
				return slices.Index(container.members, m)
			}
		}
	}
	return len(container.members)
}

// insertMember returns the splice that adds the chain of missing nodes to a container, at the given
// member index.
func (t *tree) insertMember(container *Node, index int, missing []*Node, value string) splice {
	eol, end := t.eol(), len(t.text)
	switch {
	case container.flow:
		return t.insertInFlow(container, index, missing, value)
	case container.style == styleProperty && strings.TrimRight(t.text, "\r\n") == t.text: // no final line ending
		return splice{end, end, eol + missing[0].name + "=" + value}
	case container.style == styleProperty:
		return splice{end, end, missing[0].name + "=" + value + eol}
	}
	const step = 2
	var b strings.Builder
	for i, n := range missing {
		if i == 0 || missing[i-1].name != "" { // a node after a dash stays on the dash's line
			b.WriteString(eol + strings.Repeat(" ", container.column+i*step))
		} else {
			b.WriteString(" ")
		}
		if n.name == "" {
			b.WriteString("-")
		} else {
			b.WriteString(n.name + ":")
		}
	}
	raw := b.String() + " " + value
	switch {
	case index > 0: // after the previous member's last line
		end = t.indexAny(container.members[index-1].to, "\r\n")
	case container.name != "": // after the line of the container's key
		end = t.indexAny(container.start, "\r\n")
	default: // at the position of the first member, which moves to the next line
		end = container.from
		raw = strings.TrimLeft(raw, spaces) + eol + strings.Repeat(" ", container.column)
	}
	return splice{end, end, raw}
}

// insertInFlow is insertMember for a container that is written in brackets. raw is the value, which it wraps
// in the keys and brackets of the missing nodes, from the innermost node outward.
func (t *tree) insertInFlow(container *Node, index int, missing []*Node, raw string) splice {
	for i, n := range slices.Backward(missing) {
		brackets := "[]"
		if n.name != "" {
			raw, brackets = n.name+": "+raw, "{}"
		}
		if i > 0 {
			raw = brackets[:1] + raw + brackets[1:]
		}
	}
	if len(container.members) == 0 {
		return splice{container.from + 1, container.from + 1, raw}
	}
	neighbor := container.members[max(index-1, 0)]
	before := t.text[:neighbor.start]
	space := before[len(strings.TrimRight(before, spaces)):] // the white space before the neighbor, to imitate
	if index == 0 {
		return splice{container.from + 1, container.from + 1, space + raw + ","}
	}
	// A JSON comment at the end of the neighbor's line stays on that line.
	end := t.indexAny(neighbor.to, "\r\n")
	if rest := t.text[neighbor.to:end]; t.format == "json" && strings.ContainsAny(space, "\r\n") && strings.Count(rest, "/*") <= strings.Count(rest, "*/") {
		switch strings.TrimSpace(t.uncommented[neighbor.to:end]) {
		case "":
			return splice{neighbor.to, end, "," + rest + space + raw}
		case ",":
			return splice{end, end, space + raw + ","}
		}
	}
	return splice{neighbor.to, neighbor.to, "," + cmp.Or(space, " ") + raw}
}
