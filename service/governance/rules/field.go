package rules

import (
	"math"
	"slices"
)

// Type is the data type of a Field.
type Type string

// The field types.
const (
	Text    Type = "text"
	Code    Type = "code" // multiline text
	Integer Type = "integer"
	Number  Type = "number"
	Flag    Type = "flag"
	Choice  Type = "choice"
	List    Type = "list"
	Object  Type = "object"
	Map     Type = "map" // an object with arbitrary keys
)

// Field is the schema of a value. It drives both validation and the console's form.
type Field struct {
	Name     string   `json:"name"`
	Label    string   `json:"label"` // the console's translation key
	Type     Type     `json:"type"`
	Required bool     `json:"required,omitempty"`
	Default  any      `json:"default,omitempty"` // the client's default; for a required field, the form's initial value
	Example  string   `json:"example,omitempty"`
	Range    []int64  `json:"range,omitempty"` // the minimum and maximum
	Options  []Option `json:"options,omitempty"`
	When     *When    `json:"when,omitempty"`
	Advanced bool     `json:"advanced,omitempty"`
	Fields   []Field  `json:"fields,omitempty"` // the members of an Object
	Item     *Field   `json:"item,omitempty"`   // the element of a List
	Short    *Field   `json:"short,omitempty"`  // the string shorthand for an Object, if it has one

	check  func(at validator, v any) // additional validation that the fields above cannot express
	expand func(string) any          // converts the one-line form of an Object
	parser parser                    // the client's parser; set only on a kind's root field
	isCast bool                      // Dubbo casts the value to its Java type, and drops the rule on a mismatch
}

// Option is one allowed value of a Choice. If Label is empty, the console shows the value.
type Option struct {
	Value any    `json:"value"`
	Label string `json:"label,omitempty"`
}

// When makes a field conditional. The client reads the conditional field only if an earlier field
// of the same object, whose name is Field, has one of the values in In.
type When struct {
	Field string   `json:"field"`
	In    []string `json:"in"`
}

func field(name string, t Type) Field { return Field{Name: name, Label: name, Type: t} }

func text(name string) Field { return field(name, Text) }

func boolean(name string, defaultValue bool) Field {
	return field(name, Flag).withDefault(defaultValue)
}

func integer(name string, minimum int64) Field {
	return field(name, Integer).withRange(minimum, math.MaxInt32)
}

func long(name string, minimum int64) Field {
	return field(name, Integer).withRange(minimum, math.MaxInt64)
}

func number(name string, minimum int64) Field {
	return field(name, Number).withRange(minimum, math.MaxInt64)
}

func object(name string, fields ...Field) Field {
	f := field(name, Object)
	f.Fields = fields
	return f
}

func list(name string, item Field) Field {
	f := field(name, List)
	item.Required = true
	f.Item = &item
	return f
}

// intEnum returns a Choice of 0, 1, 2 and so on, with a default of 0. An empty label skips its
// number.
func intEnum(name string, labels ...string) Field {
	f := field(name, Choice)
	for i, label := range labels {
		if label != "" {
			f.Options = append(f.Options, Option{i, label})
		}
	}
	return f.withDefault(0)
}

func oneOf(name string, values ...string) Field {
	f := field(name, Choice)
	for _, v := range values {
		f.Options = append(f.Options, Option{Value: v})
	}
	return f
}

func (f Field) required() Field                         { f.Required = true; return f }
func (f Field) advanced() Field                         { f.Advanced = true; return f }
func (f Field) withDefault(v any) Field                 { f.Default = v; return f }
func (f Field) withLabel(label string) Field            { f.Label = label; return f }
func (f Field) withExample(example string) Field        { f.Example = example; return f }
func (f Field) withRange(minimum, maximum int64) Field  { f.Range = []int64{minimum, maximum}; return f }
func (f Field) when(name string, in ...string) Field    { f.When = &When{name, in}; return f }
func (f Field) withCheck(fn func(validator, any)) Field { f.check = fn; return f }

// activeFields returns the fields that the client reads from the object v.
func (f Field) activeFields(v any) []Field {
	var out []Field
	effective := map[string]string{}
	for _, c := range f.Fields {
		if c.When != nil && !slices.Contains(c.When.In, effective[c.When.Field]) {
			continue
		}
		out = append(out, c)
		effective[c.Name] = scalarString(c.Default)
		if given := member(v, c.Name); given != nil {
			effective[c.Name] = scalarString(given)
		}
	}
	return out
}
