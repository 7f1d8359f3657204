package rules

import (
	"bytes"
	"context"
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
//
//nolint:contextcheck,nolintlint // exempts the callers, because the content is in memory and limited in size
func parseJSON(content string) (*yaml.Node, error) {
	text, err := textfile.Text("", []byte(content))
	if err != nil {
		return nil, err
	}
	n, err := textfile.JSONTree(context.Background(), "", text)
	if err != nil {
		return nil, err
	}
	tagNumbers(n)
	return n, nil
}

func tagNumbers(n *yaml.Node) {
	if n.Kind == yaml.ScalarNode && n.Style == 0 && n.Tag != "!!null" && n.Tag != "!!bool" {
		n.Tag = jsonNumber
	}
	for _, c := range n.Content {
		tagNumbers(c)
	}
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
