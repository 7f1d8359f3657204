package textfile

import (
	"cmp"
	"encoding"
	"fmt"
	"maps"
	"math"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"
)

// Decode stores a node from Documents in the value that into points to, using the fields' yaml
// tags. Fields that the node omits are unchanged. A leading zero does not make a number octal.
//
// The error is a Faults that lists unknown keys, duplicate keys and type mismatches, with name as
// the file name. All valid values are stored even if there is an error.
func Decode(name string, n *yaml.Node, into any) error {
	d := decoder{file: name}
	d.decodeValue(n, reflect.ValueOf(into).Elem(), "the file")
	return d.faults.Err()
}

// decoder walks mappings and lists itself, and uses the YAML library only for scalars. The library
// needs quadratic time for a mapping, and detects unknown keys only while it parses.
type decoder struct {
	file   string
	faults Faults
}

func (d *decoder) addFault(n *yaml.Node, format string, args ...any) {
	const maxFaults = 1000
	if len(d.faults) < maxFaults {
		d.faults = append(d.faults, Fault{d.file, n.Line, fmt.Sprintf(format, args...)})
	}
}

func resolveNode(n *yaml.Node) *yaml.Node {
	switch {
	case n.Kind == yaml.DocumentNode && len(n.Content) > 0:
		return resolveNode(n.Content[0])
	case n.Alias != nil:
		return n.Alias
	}
	return n
}

func isNull(n *yaml.Node) bool {
	return n.Kind != yaml.MappingNode && n.Kind != yaml.SequenceNode && n.ShortTag() == "!!null"
}

// decodeValue stores n in v. The label names the value in error messages.
func (d *decoder) decodeValue(n *yaml.Node, v reflect.Value, label string) {
	n = resolveNode(n)
	switch kind := v.Kind(); {
	case v.Type() == reflect.TypeFor[yaml.Node]():
		v.Set(reflect.ValueOf(*n))
	case isNull(n):
		if kind == reflect.Pointer || kind == reflect.Map || kind == reflect.Slice || kind == reflect.Interface {
			v.SetZero()
		}
	case kind == reflect.Pointer:
		if v.IsNil() {
			v.Set(reflect.New(v.Type().Elem()))
		}
		d.decodeValue(n, v.Elem(), label)
	case hasUnmarshaler(v):
		if err := n.Decode(v.Addr().Interface()); err != nil {
			d.addFault(n, "%s: %v", label, err)
		}
	case kind == reflect.Interface && n.Kind != yaml.ScalarNode:
		typed := reflect.ValueOf(new([]any)).Elem()
		if n.Kind == yaml.MappingNode {
			typed = reflect.ValueOf(new(map[string]any)).Elem()
		}
		d.decodeValue(n, typed, label)
		v.Set(typed)
	case kind == reflect.Struct && n.Kind == yaml.MappingNode:
		d.decodeStruct(n, v)
	case kind == reflect.Map && n.Kind == yaml.MappingNode:
		d.decodeMap(n, v)
	case kind == reflect.Slice && n.Kind == yaml.SequenceNode:
		d.decodeList(n, v, label)
	case n.Kind != yaml.ScalarNode || !decodeScalar(*n, v):
		d.addFault(n, "%s must be %s, not %s", label, describeType(v.Type()), describeValue(n, v))
	}
}

func hasUnmarshaler(v reflect.Value) bool {
	switch v.Addr().Interface().(type) {
	case yaml.Unmarshaler, encoding.TextUnmarshaler:
		return true
	}
	return false
}

var leadingZeros = regexp.MustCompile(`^([-+]?)0[0_]*([0-9][0-9_]*)$`)

func decodeScalar(n yaml.Node, v reflect.Value) bool {
	if tag := n.ShortTag(); v.Kind() != reflect.String && (tag == "!!int" || tag == "!!float") {
		n.Tag, n.Value = "", leadingZeros.ReplaceAllString(n.Value, "$1$2")
		if f, err := strconv.ParseFloat(n.Value, 64); err == nil && f != math.Trunc(f) && (v.CanInt() || v.CanUint()) {
			return false // the library would truncate the fraction
		}
	}
	return n.Decode(v.Addr().Interface()) == nil
}

func describeType(t reflect.Type) string {
	switch zero := reflect.Zero(t); {
	case t == reflect.TypeFor[time.Duration]():
		return "a duration such as 2s"
	case zero.CanUint() && t.Bits() < 64:
		return "an integer from 0 to " + strconv.FormatUint(1<<t.Bits()-1, 10)
	case zero.CanInt(), zero.CanUint():
		return "an integer"
	case zero.CanFloat():
		return "a number"
	case t.Kind() == reflect.Bool:
		return "true or false"
	case t.Kind() == reflect.Slice:
		return "a list such as [a, b]"
	case t.Kind() == reflect.Struct, t.Kind() == reflect.Map:
		return "a mapping of keys to values"
	}
	return "a string"
}

func describeValue(n *yaml.Node, v reflect.Value) string {
	switch _, parseErr := strconv.ParseFloat(n.Value, 64); {
	case n.Kind == yaml.MappingNode:
		return "a mapping"
	case n.Kind == yaml.SequenceNode:
		return "a list"
	case n.ShortTag() != "!!str":
		return truncate(n.Value)
	case parseErr == nil && v.Type() != reflect.TypeFor[time.Duration]() && (v.CanInt() || v.CanUint() || v.CanFloat()),
		v.Kind() == reflect.Bool && (n.Value == "true" || n.Value == "false"):
		return strconv.Quote(truncate(n.Value)) + "; remove the quotes"
	}
	return strconv.Quote(truncate(n.Value))
}

type member struct{ key, value *yaml.Node }

// members returns the entries of a mapping, followed by the entries that it inherits through the
// merge key <<.
func (d *decoder) members(n *yaml.Node) (all []member) {
	var bases []*yaml.Node
	lines := map[string]int{}
	for i := 0; n.Kind == yaml.MappingNode && i+1 < len(n.Content); i += 2 {
		key, value := resolveNode(n.Content[i]), n.Content[i+1]
		switch first, repeated := lines[key.Value]; {
		case key.Kind != yaml.ScalarNode:
			d.addFault(key, "a key must be a string; quote any value that starts with { or [")
		case key.ShortTag() == "!!merge" && resolveNode(value).Kind == yaml.SequenceNode:
			bases = append(bases, resolveNode(value).Content...)
		case key.ShortTag() == "!!merge":
			bases = append(bases, value)
		case repeated:
			d.addFault(key, "key %s is already defined on line %d", truncate(key.Value), first)
		default:
			all, lines[key.Value] = append(all, member{key, value}), key.Line
		}
	}
	for _, base := range bases {
		if resolveNode(base).Kind != yaml.MappingNode {
			d.addFault(base, "the merge key << requires a mapping or an alias of a mapping, such as *name")
		}
		for _, m := range d.members(resolveNode(base)) {
			if _, own := lines[m.key.Value]; !own {
				all, lines[m.key.Value] = append(all, m), m.key.Line
			}
		}
	}
	return all
}

func (d *decoder) decodeStruct(n *yaml.Node, v reflect.Value) {
	fields := fieldsOf(v)
	for _, m := range d.members(n) {
		if field, ok := fields[m.key.Value]; ok {
			d.decodeValue(m.value, field, m.key.Value)
			continue
		}
		name := truncate(m.key.Value)
		if quoted := strconv.Quote(name); quoted != `"`+name+`"` || name == "" { // quote names that are empty or have invisible characters
			name = quoted
		}
		d.addFault(m.key, "unknown key %s; valid keys are %s", name, strings.Join(slices.Sorted(maps.Keys(fields)), ", "))
	}
}

func fieldsOf(v reflect.Value) map[string]reflect.Value {
	fields := map[string]reflect.Value{}
	for field, value := range v.Fields() {
		switch name, options, _ := strings.Cut(field.Tag.Get("yaml"), ","); {
		case options == "inline" && value.Kind() == reflect.Struct:
			maps.Copy(fields, fieldsOf(value))
		case name != "-" && field.IsExported():
			fields[cmp.Or(name, strings.ToLower(field.Name))] = value
		}
	}
	return fields
}

func (d *decoder) decodeMap(n *yaml.Node, v reflect.Value) {
	if v.IsNil() {
		v.Set(reflect.MakeMap(v.Type()))
	}
	for _, m := range d.members(n) {
		key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		if key.Kind() == reflect.String {
			key.SetString(m.key.Value)
		} else {
			d.decodeValue(m.key, key, "the key")
		}
		d.decodeValue(m.value, value, truncate(m.key.Value))
		v.SetMapIndex(key, value)
	}
}

func (d *decoder) decodeList(n *yaml.Node, v reflect.Value, label string) {
	items := n.Content
	if v.Type().Elem().Kind() == reflect.String { // drop items that are commented out after their dash
		items = slices.DeleteFunc(slices.Clone(items), func(c *yaml.Node) bool { return isNull(resolveNode(c)) })
	}
	v.Set(reflect.MakeSlice(v.Type(), len(items), len(items)))
	label = "an item of " + label
	for i, c := range items {
		item := v.Index(i)
		if isNull(resolveNode(c)) && item.Kind() != reflect.Interface && item.Type() != reflect.TypeFor[yaml.Node]() {
			d.addFault(c, "%s is empty", label)
		}
		d.decodeValue(c, item, label)
	}
}
