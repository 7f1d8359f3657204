package cli

import (
	"encoding/json"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service/base/textfile"
)

// meshRuleAsList converts a mesh rule from Dubbo's format, one YAML document per entry, to the list
// that the API expects.
func meshRuleAsList(from sourceFile) sourceFile {
	if top := from.docs[0]; top.Kind == yaml.MappingNode {
		return sourceFile{file: from.file, docs: []*yaml.Node{{Kind: yaml.SequenceNode, Line: top.Line, Content: from.docs}}}
	}
	return from
}

// previewRule has the server validate a rule file, and returns its problems with their line
// numbers.
func previewRule(from sourceFile, preview func(json.RawMessage) (client.Rule, error)) (r client.Rule, err error) {
	if err := from.checkSingleDocument(); err != nil {
		return r, err
	}
	var faults textfile.Faults
	var value any = json.RawMessage(from.json)
	if from.json == nil {
		value = literalValue(from.file, from.docs[0], &faults)
	}
	// Unless the file already has errors, request a preview. Repeat the request whenever a reported problem
	// turns an ambiguousBool into a boolean. Only the problems of the last preview are returned.
	for again := len(faults) == 0; again; {
		content, err := json.Marshal(value)
		if err != nil {
			return r, err
		}
		if r, err = preview(content); err != nil {
			return r, err
		}
		again = false
		faults = nil
		for _, p := range r.Problems {
			path := strings.Split(p.Path, "/")[1:]
			cause := p.Path + ": " + p.Message
			if p.Path == "" {
				cause = "the rule " + p.Message
			}
			if convertToBool(value, path) {
				again = true
			}
			faults = append(faults, from.errorAt(cause, path...))
		}
	}
	return r, faults.Err()
}

// ambiguousBool is an unquoted yes, no, on or off, which Java reads as a boolean. Only the server
// knows which fields are booleans, so the value is sent as a string first, and as a boolean if the
// server rejects the string.
type ambiguousBool struct {
	text   string
	isBool bool
}

func (b *ambiguousBool) MarshalJSON() ([]byte, error) {
	if b.isBool {
		return json.Marshal(strings.EqualFold(b.text, "yes") || strings.EqualFold(b.text, "on"))
	}
	return json.Marshal(b.text)
}

// convertToBool marks the ambiguousBool at path as a boolean and reports whether that changed
// anything.
func convertToBool(v any, path []string) bool {
	for _, name := range path {
		list, _ := v.([]any)
		members, _ := v.(map[string]any)
		if i, err := strconv.Atoi(name); err == nil && i >= 0 && i < len(list) {
			v = list[i]
		} else {
			v = members[name]
		}
	}
	w, ok := v.(*ambiguousBool)
	if !ok || w.isBool {
		return false
	}
	w.isBool = true
	return true
}

// literalValue converts a YAML node, preserving the spelling of numbers and dates: version 1.10
// must not become 1.1.
func literalValue(file string, n *yaml.Node, faults *textfile.Faults) any {
	switch tag, lower := n.ShortTag(), strings.ToLower(n.Value); {
	case n.Alias != nil:
		return literalValue(file, n.Alias, faults)
	case n.Kind == yaml.MappingNode:
		var members map[string]*yaml.Node
		*faults = append(*faults, faultsOf(textfile.Decode(file, n, &members))...)
		out := map[string]any{}
		for key, member := range members {
			out[key] = nil
			if member != nil {
				out[key] = literalValue(file, member, faults)
			}
		}
		return out
	case n.Kind == yaml.SequenceNode:
		return mapSlice(n.Content, func(c *yaml.Node) any { return literalValue(file, c, faults) })
	case tag == "!!null":
		return nil
	case tag == "!!bool":
		return lower == "true"
	case (tag == "!!int" || tag == "!!float") && json.Valid([]byte(n.Value)):
		return json.Number(n.Value)
	case n.Style == 0 && (lower == "yes" || lower == "no" || lower == "on" || lower == "off"):
		return &ambiguousBool{text: n.Value}
	}
	return n.Value
}
