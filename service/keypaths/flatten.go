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
func (p valuesByPath) addProperties(text string) bool {
	for e := range properties.Entries(text) {
		if !p.put(properties.Join(e.RawKey), properties.Join(e.RawValue)) {
			return false
		}
	}
	return true
}

func (p valuesByPath) addJSON(text string) bool {
	in := json.NewDecoder(strings.NewReader(textfile.BlankJSONComments(text)))
	in.UseNumber()
	var v any
	if err := in.Decode(&v); err != nil {
		return false
	}
	if _, err := in.Token(); !errors.Is(err, io.EOF) {
		return false
	}
	return p.addJSONValue("", v, 0)
}

func (p valuesByPath) addJSONValue(path string, v any, depth int) bool {
	if depth > maxDepth {
		return false
	}
	switch v := v.(type) {
	case map[string]any:
		for _, name := range slices.Sorted(maps.Keys(v)) { // sorted, because two names can yield the same path
			if !p.addJSONValue(joinPath(path, name), v[name], depth+1) {
				return false
			}
		}
		return len(v) > 0 || p.put(path, "{}")
	case []any:
		for i, member := range v {
			if !p.addJSONValue(path+"["+strconv.Itoa(i)+"]", member, depth+1) {
				return false
			}
		}
		return len(v) > 0 || p.put(path, "[]")
	case string:
		return p.put(path, "s"+v)
	case json.Number:
		return p.put(path, "n"+v.String())
	case bool:
		return p.put(path, "b"+strconv.FormatBool(v))
	default:
		return p.put(path, "null")
	}
}

func (p valuesByPath) addYAML(text string) bool {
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
		if err != nil || !p.addYAMLNode(path, &doc, 0) {
			return false
		}
	}
}

// addYAMLNode adds the keys under a YAML node. An alias is stored as a value and not expanded: its
// anchor has its own keys, and expansion could multiply the size.
func (p valuesByPath) addYAMLNode(path string, n *yaml.Node, depth int) bool {
	if depth > maxDepth {
		return false
	}
	switch n.Kind {
	case yaml.DocumentNode:
		return len(n.Content) == 0 || p.addYAMLNode(path, n.Content[0], depth)
	case yaml.MappingNode:
		for i := 0; i+1 < len(n.Content); i += 2 {
			if !p.addYAMLNode(joinPath(path, n.Content[i].Value), n.Content[i+1], depth+1) {
				return false
			}
		}
		return len(n.Content) > 0 || p.put(path, "{}")
	case yaml.SequenceNode:
		for i, c := range n.Content {
			if !p.addYAMLNode(path+"["+strconv.Itoa(i)+"]", c, depth+1) {
				return false
			}
		}
		return len(n.Content) > 0 || p.put(path, "[]")
	case yaml.AliasNode:
		return p.put(path, "*"+n.Value)
	default:
		return p.addYAMLScalar(path, n)
	}
}

// addYAMLScalar adds a scalar. It returns false if a limit is exceeded, or if the whole first
// document is a non-null scalar, because such a text is not a YAML config.
func (p valuesByPath) addYAMLScalar(path string, n *yaml.Node) bool {
	if path == "" {
		return n.ShortTag() == "!!null"
	}
	return p.put(path, n.ShortTag()+" "+n.Value)
}
