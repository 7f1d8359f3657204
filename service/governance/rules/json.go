package rules

import (
	"bytes"
	"encoding/json"

	"go.yaml.in/yaml/v3"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/textfile"
)

// jsonNumber is the YAML node tag for a JSON number. In JSON, 5.0 and 5 are the same value.
const jsonNumber = "!number"

// ParseValue parses a caller's JSON into a value for Change.Value.
func ParseValue(content string) (any, error) {
	v, err := (&Kind{Format: formatJSON}).read(content)
	if err != nil {
		return nil, service.Errorf(service.BadParam, "content must be JSON, even for rules that are stored as YAML: %v", err).
			Because("not_json").At("content")
	}
	return v, nil
}

// parseJSON parses JSON into a YAML node tree, which preserves the order of keys and the spelling
// of numbers. It skips comments, trailing commas and a byte order mark, which findLenientJSON
// reports.
func parseJSON(content string) (*yaml.Node, error) {
	text, err := textfile.Text("", []byte(content))
	if err != nil {
		return nil, err
	}
	strict, err := textfile.JSON("", text)
	if err != nil {
		return nil, err
	}
	d := json.NewDecoder(bytes.NewReader(strict))
	d.UseNumber()
	return nextJSON(d)
}

func nextJSON(d *json.Decoder) (*yaml.Node, error) {
	token, err := d.Token()
	if err != nil {
		return nil, err
	}
	switch t := token.(type) {
	case json.Number:
		return &yaml.Node{Kind: yaml.ScalarNode, Tag: jsonNumber, Value: t.String()}, nil
	case json.Delim:
		n := &yaml.Node{Kind: yaml.SequenceNode}
		if t == '{' {
			n.Kind = yaml.MappingNode
		}
		for d.More() {
			c, childErr := nextJSON(d)
			if childErr != nil {
				return nil, childErr
			}
			n.Content = append(n.Content, c)
		}
		_, err = d.Token()
		return n, err
	}
	return scalarNode(token), nil
}

func printJSON(n *yaml.Node) (string, error) {
	var flat, out bytes.Buffer
	writeJSON(&flat, n)
	err := json.Indent(&out, flat.Bytes(), "", "  ")
	return out.String() + "\n", err
}

func writeJSON(b *bytes.Buffer, n *yaml.Node) {
	brackets, separators := "[]", ",,"
	switch {
	case n.Tag == "!!str":
		e := json.NewEncoder(b)
		e.SetEscapeHTML(false)
		_ = e.Encode(n.Value) // a string always encodes
		return
	case n.Kind == yaml.ScalarNode:
		b.WriteString(n.Value)
		return
	case n.Kind == yaml.MappingNode:
		brackets, separators = "{}", ",:"
	}
	b.WriteByte(brackets[0])
	for i, c := range n.Content {
		if i > 0 {
			b.WriteByte(separators[i%2])
		}
		writeJSON(b, c)
	}
	b.WriteByte(brackets[1])
}
