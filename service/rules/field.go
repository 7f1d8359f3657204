package rules

import (
	"math"
	"slices"
)

// Type is the shape of a value.
type Type string

// The types of fields.
const (
	Text    Type = "text"
	Code    Type = "code" // text of several lines
	Integer Type = "integer"
	Number  Type = "number"
	Flag    Type = "flag"
	Choice  Type = "choice"
	List    Type = "list"
	Object  Type = "object"
	Map     Type = "map" // an object with any keys
)

// Field describes a value for validation and for the console's form.
type Field struct {
	Name     string   `json:"name"`
	Label    string   `json:"label"` // key of its text in the console
	Type     Type     `json:"type"`
	Required bool     `json:"required,omitempty"`
	Default  any      `json:"default,omitempty"` // what the client assumes; if Required, what a form starts with
	Example  string   `json:"example,omitempty"`
	Range    []int64  `json:"range,omitempty"` // least and most
	Options  []Option `json:"options,omitempty"`
	When     *When    `json:"when,omitempty"`
	Advanced bool     `json:"advanced,omitempty"`
	Fields   []Field  `json:"fields,omitempty"` // of an Object
	Item     *Field   `json:"item,omitempty"`   // of a List
	Short    *Field   `json:"short,omitempty"`  // the text that may stand for an Object

	check  func(at place, v any) // what the members above cannot express
	expand func(string) any      // converts the one-line form of an Object
	parser parser                // set on the root of a kind
	cast   bool                  // see exactType
}

// Option is a value of a Choice. Without a label the console shows the value.
type Option struct {
	Value any    `json:"value"`
	Label string `json:"label,omitempty"`
}

// When says that the client reads a field only while an earlier sibling has one of some values.
type When struct {
	Field string   `json:"field"`
	In    []string `json:"in"`
}

func field(name string, t Type) Field { return Field{Name: name, Label: name, Type: t} }

func text(name string) Field { return field(name, Text) }

func flag(name string, assumed bool) Field { return field(name, Flag).or(assumed) }

func integer(name string, least int64) Field {
	return field(name, Integer).within(least, math.MaxInt32)
}

func long(name string, least int64) Field { return field(name, Integer).within(least, math.MaxInt64) }

func number(name string, least int64) Field { return field(name, Number).within(least, math.MaxInt64) }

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

// numbered is a choice of 0, 1, 2 and so on. An empty label skips a number.
func numbered(name string, labels ...string) Field {
	f := field(name, Choice)
	for i, label := range labels {
		if label != "" {
			f.Options = append(f.Options, Option{i, label})
		}
	}
	return f.or(0)
}

func oneOf(name string, values ...string) Field {
	f := field(name, Choice)
	for _, v := range values {
		f.Options = append(f.Options, Option{Value: v})
	}
	return f
}

func (f Field) required() Field                      { f.Required = true; return f }
func (f Field) advanced() Field                      { f.Advanced = true; return f }
func (f Field) or(v any) Field                       { f.Default = v; return f }
func (f Field) as(label string) Field                { f.Label = label; return f }
func (f Field) like(example string) Field            { f.Example = example; return f }
func (f Field) within(least, most int64) Field       { f.Range = []int64{least, most}; return f }
func (f Field) when(name string, in ...string) Field { f.When = &When{name, in}; return f }
func (f Field) checked(fn func(place, any)) Field    { f.check = fn; return f }

// active returns the fields that the client reads of the object v.
func (f Field) active(v any) []Field {
	var out []Field
	effective := map[string]string{}
	for _, c := range f.Fields {
		if c.When != nil && !slices.Contains(c.When.In, effective[c.When.Field]) {
			continue
		}
		out = append(out, c)
		effective[c.Name] = str(c.Default)
		if given := member(v, c.Name); given != nil {
			effective[c.Name] = str(given)
		}
	}
	return out
}
