package mask

import (
	"encoding/json"
	"strings"

	"github.com/pharos-registry/pharos/service/config/keypaths"
)

// document is a text, with its tree if the text is JSON or YAML.
type document struct {
	text   string
	roots  []*keypaths.Node
	parsed bool // roots has the whole text
	isJSON bool // the text is a JSON object or array without comments
}

func newDocument(content *keypaths.Content) *document {
	d := &document{text: content.Text()}
	if t := strings.TrimLeft(d.text, " \t\r\n"); t != "" && (t[0] == '{' || t[0] == '[') && json.Valid([]byte(t)) {
		d.roots, d.parsed = content.Roots("json")
		d.isJSON = d.parsed
	} else {
		d.roots, d.parsed = content.Roots("yaml")
	}
	return d
}

// childPath returns the path of a member. Unlike the paths of keypaths, it has no list indexes.
func childPath(path string, member *keypaths.Node) string {
	if path == "" || member.Key() == "" {
		return path + member.Key()
	}
	return path + "." + member.Key()
}

// eachScalar calls visit with the scalars in nodes and their descendants.
func eachScalar(nodes []*keypaths.Node, parent string, visit func(n *keypaths.Node, path string)) {
	for _, n := range nodes {
		if n.IsScalar() {
			visit(n, childPath(parent, n))
		} else {
			eachScalar(n.Members(), childPath(parent, n), visit)
		}
	}
}

// valueSpan returns the span of a whole value, which may have quotes.
func valueSpan(text string, from, to int, path string) span {
	s := span{from: from, to: to, path: path}
	if from < to && (text[from] == '"' || text[from] == '\'') {
		s.quote = text[from : from+1]
	}
	return s
}
