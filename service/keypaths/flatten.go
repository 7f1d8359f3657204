package keypaths

import (
	"encoding/json"
	"errors"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/pharos-registry/pharos/service/internal/properties"
	"github.com/pharos-registry/pharos/service/textfile"
)

// addProperties adds the entries of a properties file. Continuation lines are joined, but escapes
// are not decoded.
func (m valuesByPath) addProperties(text string) bool {
	for e := range properties.Entries(text) {
		if !m.put(properties.Join(e.RawKey), properties.Join(e.RawValue)) {
			return false
		}
	}
	return true
}

func (m valuesByPath) addJSON(text string) bool {
	in := json.NewDecoder(strings.NewReader(textfile.BlankJSONComments(text)))
	in.UseNumber()
	var v any
	if err := in.Decode(&v); err != nil {
		return false
	}
	if _, err := in.Token(); !errors.Is(err, io.EOF) {
		return false
	}
	return m.addJSONValue("", v, 0)
}

func (m valuesByPath) addJSONValue(path string, v any, depth int) bool {
	if depth > maxDepth {
		return false
	}
	switch v := v.(type) {
	case map[string]any:
		for _, name := range slices.Sorted(maps.Keys(v)) { // sorted, because two names can yield the same path
			if !m.addJSONValue(joinPath(path, name), v[name], depth+1) {
				return false
			}
		}
		return len(v) > 0 || m.put(path, "{}")
	case []any:
		for i, member := range v {
			if !m.addJSONValue(path+"["+strconv.Itoa(i)+"]", member, depth+1) {
				return false
			}
		}
		return len(v) > 0 || m.put(path, "[]")
	case string:
		return m.put(path, "s"+v)
	case json.Number:
		return m.put(path, "n"+v.String())
	case bool:
		return m.put(path, "b"+strconv.FormatBool(v))
	default:
		return m.put(path, "null")
	}
}

func (m valuesByPath) addYAML(text string) bool {
	in := yaml.NewDecoder(strings.NewReader(text))
	for i := 0; ; i++ {
		var doc yaml.Node
		err := in.Decode(&doc)
		if errors.Is(err, io.EOF) {
			return true
		}
		path := ""
		if i > 0 {
			path = "#" + strconv.Itoa(i+1)
		}
		if err != nil || !m.addYAMLNode(path, &doc, 0) {
			return false
		}
	}
}

// addYAMLNode adds the keys under a YAML node. An alias is stored as a value and not expanded: its
// anchor has its own keys, and expansion could multiply the size.
func (m valuesByPath) addYAMLNode(path string, n *yaml.Node, depth int) bool {
	if depth > maxDepth {
		return false
	}
	switch n.Kind {
	case yaml.DocumentNode:
		return len(n.Content) == 0 || m.addYAMLNode(path, n.Content[0], depth)
	case yaml.MappingNode:
		for i := 0; i+1 < len(n.Content); i += 2 {
			if !m.addYAMLNode(joinPath(path, n.Content[i].Value), n.Content[i+1], depth+1) {
				return false
			}
		}
		return len(n.Content) > 0 || m.put(path, "{}")
	case yaml.SequenceNode:
		for i, c := range n.Content {
			if !m.addYAMLNode(path+"["+strconv.Itoa(i)+"]", c, depth+1) {
				return false
			}
		}
		return len(n.Content) > 0 || m.put(path, "[]")
	case yaml.AliasNode:
		return m.put(path, "*"+n.Value)
	default:
		return m.addYAMLScalar(path, n)
	}
}

// addYAMLScalar adds a scalar. A first document that is a bare scalar is not a YAML config, unless
// it is empty.
func (m valuesByPath) addYAMLScalar(path string, n *yaml.Node) bool {
	if path == "" {
		return n.ShortTag() == "!!null"
	}
	return m.put(path, n.ShortTag()+" "+n.Value)
}
