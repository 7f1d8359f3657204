package cli

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/cmd/client"
)

func TestYAMLPreservesStrings(t *testing.T) {
	for _, text := range []string{"", "no", "1.10", "null", "<<", "2030-01-01", "\n a\n", "\ta\nb", "a\r\nb\r\n", "a: 1\n\n", "配置\x1b", "\ufeffa\n"} {
		out, err := toYAML([]map[string]string{{"k": text}})
		var back []map[string]any
		if err != nil || decodeYAML(t.Context(), out, &back) != nil || back[0]["k"] != text {
			t.Errorf("%q is written as %q: %v", text, out, err)
		}
	}
}

func TestToJSON(t *testing.T) {
	for text, want := range map[string]string{
		"{v: 1.10, d: 2030-01-01, 7: [007, true, null]}": `{"7":["007",true,null],"d":"2030-01-01","v":1.10}`,
		"[&a {x: 1}, {<<: *a, z: 2}]":                    `[{"x":1},{"x":1,"z":2}]`,
		"&a [*a]":                                        "refers to itself",
	} {
		var got json.RawMessage
		from, err := parseSource(t.Context(), "f", text)
		if err == nil {
			_, err = previewRule(from, func(value json.RawMessage) (client.Rule, error) { got = value; return client.Rule{}, nil })
		}
		if !strings.Contains(fmt.Sprint(string(got), err), want) {
			t.Errorf("%s: %s, %v", text, got, err)
		}
	}
}

func TestOverlay(t *testing.T) {
	for text, want := range map[string]string{
		"\ufeffweight: 2\r\n---\r\n": "{true 2 map[a:1]} <nil>",
		"metadata: {b: 1.10}":        "{true 1 map[b:1.10]} <nil>",
		"weight:":                    "weight has no value",
		"weight: 2\n---\nweight: 3":  "a second YAML document",
		"# nothing":                  "empty",
	} {
		var spec instanceSpec
		from, err := parseSource(t.Context(), "f", text)
		if err == nil {
			next, faults := overlay(instanceSpec{true, 1, map[string]string{"a": "1"}}, from)
			spec, err = next, faults.Err()
		}
		if got := fmt.Sprint(spec, err); !strings.Contains(got, want) {
			t.Errorf("%q: %s", text, got)
		}
	}
}
