package rules

import (
	"errors"
	"fmt"
	"math"
	"strconv"

	"go.yaml.in/yaml/v3"
)

// record is a JSON object. Rule values use the types of encoding/json: nil, bool, float64, string,
// []any and record.
type record = map[string]any

// Limits on a rule value, after YAML aliases are expanded.
const (
	MaxBytes        = 1 << 20
	maxNodes        = 100_000
	maxDepth        = 40
	maxExactInteger = 1 << 53 // larger integers do not fit a float64
)

var errTooLarge = errors.New("the content exceeds the limit of 1 MiB, 100,000 values or 40 nesting levels")

func members(v any) record { m, _ := v.(record); return m }

func member(v any, name string) any { return members(v)[name] }

func items(v any) []any { l, _ := v.([]any); return l }

// scalarString formats a string, number or boolean as a string. It returns "" for any other value,
// including nil.
func scalarString(v any) string {
	switch v := v.(type) {
	case float64:
		return strconv.FormatFloat(v, 'f', -1, 64)
	case string, bool, int:
		return fmt.Sprint(v)
	}
	return ""
}

func memberString(v any, name string) string { return scalarString(member(v, name)) }

// parseNumber returns v as a number. Like the clients, it also accepts a number in a string.
func parseNumber(v any) (float64, bool) {
	n, err := strconv.ParseFloat(scalarString(v), 64)
	return n, err == nil && !math.IsNaN(n)
}

func numberOr(v any, name string, defaultValue float64) float64 {
	if n, ok := parseNumber(member(v, name)); ok {
		return n
	}
	return defaultValue
}

// expansionBudget limits the expanded size of a node tree, because aliases can repeat or contain
// themselves.
type expansionBudget struct{ nodes, bytes int }

func (b *expansionBudget) fits(n *yaml.Node, depth int) bool {
	b.nodes++
	b.bytes += len(n.Value)
	if b.nodes > maxNodes || b.bytes > MaxBytes || depth > maxDepth {
		return false
	}
	for _, c := range n.Content {
		if !b.fits(c, depth+1) {
			return false
		}
	}
	return n.Alias == nil || b.fits(n.Alias, depth+1)
}

// valueOf converts a node tree to a value. The tree must fit an expansionBudget.
func valueOf(n *yaml.Node) any {
	switch n.Kind {
	case yaml.DocumentNode:
		return valueOf(n.Content[0])
	case yaml.AliasNode:
		return valueOf(n.Alias)
	case yaml.SequenceNode:
		out := make([]any, len(n.Content))
		for i, c := range n.Content {
			out[i] = valueOf(c)
		}
		return out
	case yaml.MappingNode:
		return recordOf(n)
	default:
		return scalarOf(n)
	}
}

func recordOf(n *yaml.Node) record {
	out := record{}
	for i := 0; i < len(n.Content); i += 2 {
		key, v := n.Content[i], valueOf(n.Content[i+1])
		if key.Tag != "!!merge" {
			out[key.Value] = v
			continue
		}
		for _, base := range append(items(v), v) {
			for name, inherited := range members(base) {
				if _, own := out[name]; !own {
					out[name] = inherited
				}
			}
		}
	}
	return out
}

// javaBooleans lists the unquoted words that are booleans in YAML 1.1, which Java reads.
//
//nolint:gochecknoglobals // read-only table
var javaBooleans = map[string]bool{
	"yes": true, "Yes": true, "YES": true, "on": true, "On": true, "ON": true,
	"no": false, "No": false, "NO": false, "off": false, "Off": false, "OFF": false,
}

// scalarOf converts a scalar node to a value. A number that a browser would alter, such as a 64-bit
// ID or the YAML version 1.10, is returned as a string.
func scalarOf(n *yaml.Node) any {
	switch n.Tag {
	case "!!null":
		return nil
	case "!!bool":
		b, _ := strconv.ParseBool(n.Value)
		return b
	case "!!str":
		if b, ok := javaBooleans[n.Value]; ok && n.Style == 0 {
			return b
		}
	case "!!int", "!!float", jsonNumber:
		if f, ok := parseNumber(n.Value); ok && math.Abs(f) < maxExactInteger && (n.Tag == jsonNumber || scalarString(f) == n.Value) {
			return f
		}
	}
	return n.Value
}
