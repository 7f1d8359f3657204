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

	"github.com/pharos-registry/pharos/service/textfile"
)

// addProperties adds the entries of a properties file. Escapes are not decoded.
func (k valuesByPath) addProperties(text string) bool {
	var line strings.Builder
	for raw := range strings.SplitSeq(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text), "\n") {
		part := strings.TrimLeft(raw, " \t\f")
		if line.Len() == 0 && (part == "" || part[0] == '#' || part[0] == '!') {
			continue
		}
		if whole, goesOn := continued(part); goesOn {
			line.WriteString(whole)
			continue
		}
		line.WriteString(part)
		if !k.property(line.String()) {
			return false
		}
		line.Reset()
	}
	return line.Len() == 0 || k.property(line.String())
}

// continued reports whether a line continues in the next one because an odd number of
// backslashes is at its end. It returns the line without the last one.
func continued(line string) (string, bool) {
	n := len(line) - len(strings.TrimRight(line, `\`))
	if n%2 == 0 {
		return line, false
	}
	return line[:len(line)-1], true
}

func (k valuesByPath) property(line string) bool {
	end := 0
	for end < len(line) && !strings.ContainsRune("=: \t\f", rune(line[end])) {
		if line[end] == '\\' {
			end++
		}
		end++
	}
	end = min(end, len(line))
	value := strings.TrimLeft(line[end:], " \t\f")
	if value != "" && (value[0] == '=' || value[0] == ':') {
		value = strings.TrimLeft(value[1:], " \t\f")
	}
	return k.put(line[:end], value)
}

func (k valuesByPath) addJSON(text string) bool {
	in := json.NewDecoder(strings.NewReader(textfile.BlankJSONComments(text)))
	in.UseNumber()
	var v any
	if err := in.Decode(&v); err != nil {
		return false
	}
	if _, err := in.Token(); !errors.Is(err, io.EOF) {
		return false
	}
	return k.addJSONValue("", v, 0)
}

func (k valuesByPath) addJSONValue(path string, v any, depth int) bool {
	if depth > maxDepth {
		return false
	}
	switch v := v.(type) {
	case map[string]any:
		for _, name := range slices.Sorted(maps.Keys(v)) { // sorted, because two names can yield the same path
			if !k.addJSONValue(joinPath(path, name), v[name], depth+1) {
				return false
			}
		}
		return len(v) > 0 || k.put(path, "{}")
	case []any:
		for i, member := range v {
			if !k.addJSONValue(path+"["+strconv.Itoa(i)+"]", member, depth+1) {
				return false
			}
		}
		return len(v) > 0 || k.put(path, "[]")
	case string:
		return k.put(path, "s"+v)
	case json.Number:
		return k.put(path, "n"+v.String())
	case bool:
		return k.put(path, "b"+strconv.FormatBool(v))
	default:
		return k.put(path, "null")
	}
}

func (k valuesByPath) addYAML(text string) bool {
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
		if err != nil || !k.addYAMLNode(path, &doc, 0) {
			return false
		}
	}
}

// addYAMLNode adds the keys under a YAML node. An alias is stored as a value and not expanded: its
// anchor has its own keys, and expansion could multiply the size.
func (k valuesByPath) addYAMLNode(path string, n *yaml.Node, depth int) bool {
	if depth > maxDepth {
		return false
	}
	switch n.Kind {
	case yaml.DocumentNode:
		return len(n.Content) == 0 || k.addYAMLNode(path, n.Content[0], depth)
	case yaml.MappingNode:
		for i := 0; i+1 < len(n.Content); i += 2 {
			if !k.addYAMLNode(joinPath(path, n.Content[i].Value), n.Content[i+1], depth+1) {
				return false
			}
		}
		return len(n.Content) > 0 || k.put(path, "{}")
	case yaml.SequenceNode:
		for i, c := range n.Content {
			if !k.addYAMLNode(path+"["+strconv.Itoa(i)+"]", c, depth+1) {
				return false
			}
		}
		return len(n.Content) > 0 || k.put(path, "[]")
	case yaml.AliasNode:
		return k.put(path, "*"+n.Value)
	default:
		return k.addYAMLScalar(path, n)
	}
}

// addYAMLScalar adds a scalar. A first document that is a bare scalar is not a YAML config, unless
// it is empty.
func (k valuesByPath) addYAMLScalar(path string, n *yaml.Node) bool {
	if path == "" {
		return n.ShortTag() == "!!null"
	}
	return k.put(path, n.ShortTag()+" "+n.Value)
}
