package rules

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/pharos-registry/pharos/service/config/keypaths"
)

// property is the result of following a Spring property path, in full or in part, through an
// application's YAML.
type property struct {
	key, value *yaml.Node // key is nil at the top level
	missing    string     // the unmatched rest of the path; empty if the property was found
	inline     bool       // the key is in a flow mapping, between braces
}

// descend returns p and every node under it that lies on its path. One YAML key may span several
// path segments, as in "spring.cloud".
func (p property) descend() []property {
	out := []property{p}
	for i := 0; p.missing != "" && p.value.Kind == yaml.MappingNode && i < len(p.value.Content); i += 2 {
		key := p.value.Content[i]
		if rest, ok := strings.CutPrefix(p.missing+".", key.Value+"."); ok {
			next := property{key, p.value.Content[i+1], strings.TrimSuffix(rest, "."), p.value.Style&yaml.FlowStyle != 0}
			out = append(out, next.descend()...)
		}
	}
	return out
}

// findProperty locates a property in any document of content. If the property is missing, it
// returns the nearest ancestor in the first document, because later documents usually belong to
// profiles.
func findProperty(content, path string) (property, error) {
	best := property{value: scalarNode(nil), missing: path}
	docs, err := parseYAML(content)
	for i, doc := range docs {
		root := doc.Content[0]
		if root.Kind != yaml.MappingNode {
			return best, errors.New("the config is not an application YAML file (its top level must be a mapping)")
		}
		for _, p := range (property{value: root, missing: path}).descend() {
			if p.missing == "" && best.missing == "" {
				return best, fmt.Errorf("the config defines %s more than once", path)
			}
			if p.missing == "" || (i == 0 && len(p.missing) <= len(best.missing)) {
				best = p
			}
		}
	}
	return best, err
}

// definesProperty reports whether any of the YAML nodes has the property at path.
func definesProperty(nodes []*keypaths.Node, path string) bool {
	return slices.ContainsFunc(nodes, func(parent *keypaths.Node) bool {
		return slices.ContainsFunc(parent.Members(), func(n *keypaths.Node) bool {
			rest, isAncestor := strings.CutPrefix(path, n.Key()+".")
			return n.Key() == path || (isAncestor && definesProperty([]*keypaths.Node{n}, rest))
		})
	})
}

// setProperty returns content with the property at path set to v. It rewrites or inserts only the
// lines of that property, and leaves all other lines unchanged.
func setProperty(content, path string, v any, f Field) (string, error) {
	p, err := findProperty(content, path)
	if err != nil {
		return "", err
	}
	// A property in a flow mapping has no lines of its own. The YAML parser also counts the listed
	// characters as line breaks, so its line numbers would not match the lines split here.
	if p.inline || strings.ContainsAny(strings.ReplaceAll(content, "\r\n", ""), "\r\u0085\u2028\u2029") {
		return "", errLayout
	}
	newline := "\n"
	if strings.Contains(content, "\r\n") {
		newline = "\r\n"
	}
	if content != "" && !strings.HasSuffix(content, "\n") {
		content += newline
	}
	lines := slices.Collect(strings.Lines(content))
	from, to, indent := p.span(lines)
	var n *yaml.Node
	if p.missing == "" {
		// Parse again without the following lines, whose comments the parser would attach to the
		// last item.
		if p, err = findProperty(strings.Join(lines[:to], ""), path); err != nil || p.missing != "" {
			return "", errLayout
		}
		p.key.HeadComment = ""
		n = &yaml.Node{Kind: yaml.MappingNode, Content: mappingEntry(*p.key, *patchNode(p.value, v, f))}
	} else {
		n = patchNode(nil, v, f)
		for _, name := range slices.Backward(strings.Split(p.missing, ".")) {
			n = &yaml.Node{Kind: yaml.MappingNode, Content: []*yaml.Node{scalarNode(name), n}}
		}
	}
	printed, err := printYAML(n)
	var block []string
	for line := range strings.Lines(printed) {
		line = strings.TrimSuffix(line, "\n")
		if line != "" {
			line = strings.Repeat(" ", indent) + line
		}
		block = append(block, line+newline)
	}
	return strings.Join(slices.Replace(lines, from, to, block...), ""), err
}

// span returns the property's line range and indentation. If the property is missing, the range is
// empty and marks where to insert it.
func (p property) span(lines []string) (from, to, indent int) {
	switch {
	case p.missing == "":
		return p.key.Line - 1, endOf(p.key, lines), p.key.Column - 1
	case p.value.Kind == yaml.MappingNode && len(p.value.Content) > 0:
		last := p.value.Content[len(p.value.Content)-2]
		end := endOf(last, lines)
		return end, end, last.Column - 1
	case p.key != nil:
		return p.key.Line, p.key.Line, p.key.Column + 1
	}
	return len(lines), len(lines), 0
}

// endOf returns the index after the last line of a key's value, excluding trailing comments.
func endOf(key *yaml.Node, lines []string) int {
	end := key.Line
	for i := end; i < len(lines); i++ {
		rest := strings.TrimSpace(lines[i])
		column := strings.Index(lines[i], rest) + 1
		switch {
		case rest == "" || rest[0] == '#':
		case column > key.Column, column == key.Column && (strings.HasPrefix(rest+" ", "- ") || rest[0] == ']'):
			end = i + 1
		default:
			return end
		}
	}
	return end
}

// otherSettings returns all scalar values outside the property at path, in document order.
func otherSettings(content, path string) (values []string) {
	var skipped *yaml.Node
	var walk func(n *yaml.Node)
	walk = func(n *yaml.Node) {
		if n == skipped {
			return
		}
		if n.Value != "" {
			values = append(values, n.Value)
		}
		for i, c := range n.Content {
			if n.Kind != yaml.MappingNode || i%2 == 1 {
				walk(c)
			}
		}
	}
	docs, _ := parseYAML(content) // the caller has already parsed it successfully
	for _, doc := range docs {
		for _, p := range (property{value: doc.Content[0], missing: path}).descend() {
			if p.missing == "" {
				skipped = p.value
			}
		}
		walk(doc)
	}
	return values
}
