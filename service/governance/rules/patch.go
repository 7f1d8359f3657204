package rules

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// patchNode returns a node tree for v that reuses the unchanged nodes of oldNode, which preserves
// their comments, order and spelling. The old node may be nil. New keys are added in the order of
// f's fields.
func patchNode(oldNode *yaml.Node, v any, f Field) *yaml.Node {
	switch {
	case oldNode == nil:
		oldNode = &yaml.Node{}
	case reflect.DeepEqual(valueOf(oldNode), v):
		return oldNode
	}
	n := &yaml.Node{Kind: yaml.DocumentNode}
	switch {
	case oldNode.Kind == yaml.DocumentNode:
		n.Content = []*yaml.Node{patchNode(oldNode.Content[0], v, f)}
	case members(v) != nil:
		n = patchRecord(oldNode, members(v), f)
	case items(v) != nil:
		n = patchList(oldNode, items(v), f)
	default:
		n = scalarNode(v)
	}
	if len(oldNode.Content) > 0 && oldNode.Kind == n.Kind {
		n.Style = oldNode.Style
	}
	n.HeadComment, n.LineComment, n.FootComment = oldNode.HeadComment, oldNode.LineComment, oldNode.FootComment
	return n
}

func patchRecord(old *yaml.Node, v record, f Field) *yaml.Node {
	n, remaining, fields := &yaml.Node{Kind: yaml.MappingNode}, maps.Clone(v), f.activeFields(v)
	add := func(key, oldValue *yaml.Node) {
		value, ok := remaining[key.Value]
		if !ok {
			return
		}
		delete(remaining, key.Value)
		var schema Field
		if i := slices.IndexFunc(fields, func(c Field) bool { return c.Name == key.Value }); i >= 0 {
			schema = fields[i]
		}
		n.Content = append(n.Content, mappingEntry(*key, *patchNode(oldValue, value, schema))...)
	}
	for i := 0; old.Kind == yaml.MappingNode && i < len(old.Content); i += 2 {
		add(old.Content[i], old.Content[i+1])
	}
	for _, c := range fields {
		add(scalarNode(c.Name), nil)
	}
	for _, name := range slices.Sorted(maps.Keys(remaining)) {
		add(scalarNode(name), nil)
	}
	return n
}

// mappingEntry returns the nodes of a mapping entry. It moves the line comment to where the encoder
// expects it: to the key if the value is a block, and otherwise to the value.
func mappingEntry(key, value yaml.Node) []*yaml.Node {
	comment := strings.TrimSpace(key.LineComment + " " + value.LineComment)
	key.LineComment, value.LineComment = "", comment
	if len(value.Content) > 0 && value.Style&yaml.FlowStyle == 0 {
		key.LineComment, value.LineComment = comment, ""
	}
	return []*yaml.Node{&key, &value}
}

func patchList(old *yaml.Node, v []any, f Field) *yaml.Node {
	var item Field
	if f.Item != nil {
		item = *f.Item
	}
	n := &yaml.Node{Kind: yaml.SequenceNode, Content: make([]*yaml.Node, len(v))}
	if old.Kind == yaml.SequenceNode {
		n.Content = matchOldItems(old.Content, v)
	}
	for i, oldItem := range n.Content {
		n.Content[i] = patchNode(oldItem, v[i], item)
	}
	return n
}

// matchOldItems returns, for each new list item, the old node that it derives from, or nil. It
// prefers an equal item, then an item with the same name, then the item at the same index.
func matchOldItems(old []*yaml.Node, v []any) []*yaml.Node {
	out, taken := make([]*yaml.Node, len(v)), map[*yaml.Node]bool{}
	for _, identity := range []func(any) string{
		func(x any) string { b, _ := json.Marshal(x); return string(b) },
		func(x any) string {
			return memberString(x, "id") + memberString(x, "name") + memberString(x, "resource")
		},
	} {
		free := map[string][]*yaml.Node{}
		for _, n := range old {
			if !taken[n] {
				id := identity(valueOf(n))
				free[id] = append(free[id], n)
			}
		}
		for i, x := range v {
			if id := identity(x); out[i] == nil && len(free[id]) > 0 {
				out[i], free[id] = free[id][0], free[id][1:]
				taken[out[i]] = true
			}
		}
	}
	for i, n := range old[:min(len(old), len(v))] {
		if out[i] == nil && !taken[n] {
			out[i] = n
		}
	}
	return out
}

func scalarNode(v any) *yaml.Node {
	n := &yaml.Node{Kind: yaml.ScalarNode, Value: scalarString(v)}
	switch v := v.(type) {
	case nil:
		n.Tag, n.Value = "!!null", "null"
	case bool:
		n.Tag = "!!bool"
	case string:
		n.Tag = "!!str"
		// Java reads YAML 1.1, in which these words are booleans and 10:30 is a number.
		if slices.Contains([]string{"yes", "no", "on", "off"}, strings.ToLower(v)) || strings.Trim(v, "0123456789:") == "" || javaNonString.MatchString(v) {
			n.Style = yaml.DoubleQuotedStyle
		}
	}
	return n
}
