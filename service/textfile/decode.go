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
// The error is a Faults that lists unknown keys, duplicate keys and type mismatches. All valid
// values are stored even if there is an error.
func Decode(name string, n *yaml.Node, into any) error {
	d := decoder{file: name}
	d.value(n, reflect.ValueOf(into).Elem(), "the file")
	return d.faults.Err()
}

// decoder walks mappings and lists itself, and uses the YAML library only for scalars. The library
// needs quadratic time for a mapping, and detects unknown keys only while it parses.
type decoder struct {
	file   string
	faults Faults
}

func (d *decoder) fail(n *yaml.Node, format string, args ...any) {
	const most = 1000
	if len(d.faults) < most {
		d.faults = append(d.faults, Fault{d.file, n.Line, fmt.Sprintf(format, args...)})
	}
}

func resolved(n *yaml.Node) *yaml.Node {
	switch {
	case n.Kind == yaml.DocumentNode && len(n.Content) > 0:
		return resolved(n.Content[0])
	case n.Alias != nil:
		return n.Alias
	}
	return n
}

func isNull(n *yaml.Node) bool {
	return n.Kind != yaml.MappingNode && n.Kind != yaml.SequenceNode && n.ShortTag() == "!!null"
}

// decodeValue stores n in v. label names the value in error messages.
func (d *decoder) value(n *yaml.Node, v reflect.Value, what string) {
	n = resolved(n)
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
		d.value(n, v.Elem(), what)
	case readsItself(v):
		if err := n.Decode(v.Addr().Interface()); err != nil {
			d.fail(n, "%s: %v", what, err)
		}
	case kind == reflect.Interface && n.Kind != yaml.ScalarNode:
		typed := reflect.ValueOf(new([]any)).Elem()
		if n.Kind == yaml.MappingNode {
			typed = reflect.ValueOf(new(map[string]any)).Elem()
		}
		d.value(n, typed, what)
		v.Set(typed)
	case kind == reflect.Struct && n.Kind == yaml.MappingNode:
		d.record(n, v)
	case kind == reflect.Map && n.Kind == yaml.MappingNode:
		d.mapping(n, v)
	case kind == reflect.Slice && n.Kind == yaml.SequenceNode:
		d.list(n, v, what)
	case n.Kind != yaml.ScalarNode || !scalar(*n, v):
		d.fail(n, "%s must be %s, not %s", what, wanted(v.Type()), found(n, v))
	}
}

func readsItself(v reflect.Value) bool {
	switch v.Addr().Interface().(type) {
	case yaml.Unmarshaler, encoding.TextUnmarshaler:
		return true
	}
	return false
}

var leadingZeros = regexp.MustCompile(`^([-+]?)0[0_]*([0-9][0-9_]*)$`)

func scalar(n yaml.Node, v reflect.Value) bool {
	if tag := n.ShortTag(); v.Kind() != reflect.String && (tag == "!!int" || tag == "!!float") {
		n.Tag, n.Value = "", leadingZeros.ReplaceAllString(n.Value, "$1$2")
		if f, err := strconv.ParseFloat(n.Value, 64); err == nil && f != math.Trunc(f) && (v.CanInt() || v.CanUint()) {
			return false // the library would truncate the fraction
		}
	}
	return n.Decode(v.Addr().Interface()) == nil
}

func wanted(t reflect.Type) string {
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

func found(n *yaml.Node, v reflect.Value) string {
	switch _, notNumber := strconv.ParseFloat(n.Value, 64); {
	case n.Kind == yaml.MappingNode:
		return "a mapping"
	case n.Kind == yaml.SequenceNode:
		return "a list"
	case n.ShortTag() != "!!str":
		return clip(n.Value)
	case notNumber == nil && v.Type() != reflect.TypeFor[time.Duration]() && (v.CanInt() || v.CanUint() || v.CanFloat()),
		v.Kind() == reflect.Bool && (n.Value == "true" || n.Value == "false"):
		return strconv.Quote(clip(n.Value)) + "; remove the quotes"
	}
	return strconv.Quote(clip(n.Value))
}

type member struct{ key, value *yaml.Node }

// members returns the entries of a mapping, followed by the entries that it inherits through the
// merge key <<.
func (d *decoder) members(n *yaml.Node) (all []member) {
	var bases []*yaml.Node
	lines := map[string]int{}
	for i := 0; n.Kind == yaml.MappingNode && i+1 < len(n.Content); i += 2 {
		key, value := resolved(n.Content[i]), n.Content[i+1]
		switch first, repeated := lines[key.Value]; {
		case key.Kind != yaml.ScalarNode:
			d.fail(key, "a key must be a string; quote any value that starts with { or [")
		case key.ShortTag() == "!!merge" && resolved(value).Kind == yaml.SequenceNode:
			bases = append(bases, resolved(value).Content...)
		case key.ShortTag() == "!!merge":
			bases = append(bases, value)
		case repeated:
			d.fail(key, "key %s is already defined on line %d", clip(key.Value), first)
		default:
			all, lines[key.Value] = append(all, member{key, value}), key.Line
		}
	}
	for _, base := range bases {
		if resolved(base).Kind != yaml.MappingNode {
			d.fail(base, "the merge key << requires a mapping or an alias of a mapping, such as *name")
		}
		for _, m := range d.members(resolved(base)) {
			if _, own := lines[m.key.Value]; !own {
				all, lines[m.key.Value] = append(all, m), m.key.Line
			}
		}
	}
	return all
}

func (d *decoder) record(n *yaml.Node, v reflect.Value) {
	fields := fieldsOf(v)
	for _, m := range d.members(n) {
		if field, ok := fields[m.key.Value]; ok {
			d.value(m.value, field, m.key.Value)
			continue
		}
		name := clip(m.key.Value)
		if quoted := strconv.Quote(name); quoted != `"`+name+`"` || name == "" { // quote names that are empty or have invisible characters
			name = quoted
		}
		d.fail(m.key, "unknown key %s; valid keys are %s", name, strings.Join(slices.Sorted(maps.Keys(fields)), ", "))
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

func (d *decoder) mapping(n *yaml.Node, v reflect.Value) {
	if v.IsNil() {
		v.Set(reflect.MakeMap(v.Type()))
	}
	for _, m := range d.members(n) {
		key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		if key.Kind() == reflect.String {
			key.SetString(m.key.Value)
		} else {
			d.value(m.key, key, "the key")
		}
		d.value(m.value, value, clip(m.key.Value))
		v.SetMapIndex(key, value)
	}
}

func (d *decoder) list(n *yaml.Node, v reflect.Value, what string) {
	items := n.Content
	if v.Type().Elem().Kind() == reflect.String { // drop items that are commented out after their dash
		items = slices.DeleteFunc(slices.Clone(items), func(c *yaml.Node) bool { return isNull(resolved(c)) })
	}
	v.Set(reflect.MakeSlice(v.Type(), len(items), len(items)))
	what = "an item of " + what
	for i, c := range items {
		item := v.Index(i)
		if isNull(resolved(c)) && item.Kind() != reflect.Interface && item.Type() != reflect.TypeFor[yaml.Node]() {
			d.fail(c, "%s is empty", what)
		}
		d.value(c, item, what)
	}
}
