package rules

import (
	"maps"
	"math"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/pharos-registry/pharos/service/base/textfile"
)

// parser identifies the Java code that reads a kind of rules. Each parser converts values
// differently.
type parser int

const (
	_ parser = iota // the zero value is for the inputs of a preset, which no client reads
	// sentinelParser stands for both Sentinel's fastjson and the stricter Jackson of Spring Cloud Alibaba.
	sentinelParser
	fastjsonParser // for the settings of a Sentinel cluster, which Spring Cloud Alibaba does not read
	dubboParser    // SnakeYAML, followed by casts
	springBinder   // Spring Boot's relaxed binding, after placeholders are resolved
)

func (f Field) readBy(p parser) Field { f.parser = p; return f }

// exactType marks a field that Dubbo casts to its Java type. Dubbo drops the whole rule if such a
// field holds a scalar of another type.
func (f Field) exactType() Field { f.isCast = true; return f }

// isPrimitive reports whether the Java type of the field cannot hold null.
func (f Field) isPrimitive() bool {
	return f.Type == Integer || f.Type == Number || f.Type == Flag || f.Type == Choice
}

// misreadsNull reports whether the parser fails to use the default when the optional field f is
// null. Jackson reads a null primitive as 0 or false, and Spring's binder rejects it.
func (p parser) misreadsNull(f Field) bool {
	defaultIsZero := scalarString(f.Default) == "0" || scalarString(f.Default) == "false"
	return f.isPrimitive() && !f.Required && (p == springBinder || (p == sentinelParser && !defaultIsZero))
}

// misreadsInteger reports whether v is a string that holds an integer, but that the parser does not
// read as that integer.
func (p parser) misreadsInteger(f Field, v any) bool {
	s, isText := v.(string)
	if !isText || f.Type != Integer || !f.Type.accepts(v) {
		return false
	}
	n, err := strconv.ParseInt(s, 10, 64)
	if p == 0 { // no client reads the value
		return false
	}
	if f.isCast || err != nil { // a cast rejects any string, and every parser needs plain digits
		return true
	}
	isYAML := p == dubboParser || p == springBinder // YAML reads 010 as 8
	return isYAML && s != strconv.FormatInt(n, 10)
}

// ignoredFields returns the fields of f that have no effect in the object v, because their When
// condition is not met. Jackson still converts their values, so a wrong type breaks the rule.
func (f Field) ignoredFields(v any) []Field {
	active := f.activeFields(v)
	return slices.DeleteFunc(slices.Clone(f.Fields), func(c Field) bool {
		return slices.ContainsFunc(active, func(a Field) bool { return a.Name == c.Name })
	})
}

// isConvertible reports whether Jackson can convert v to the Java type of the field.
func (f Field) isConvertible(v any) bool {
	if v == nil || (v == "" && f.isPrimitive()) {
		return true
	}
	if f.Type == Choice || f.Type == Integer {
		n, isNumber := parseNumber(v)
		_, err := strconv.ParseInt(scalarString(v), 10, 64)
		_, isText := v.(string)
		hasIntegerSyntax := !isText || err == nil // a string must hold plain digits
		isLong := f.Range != nil && f.Range[1] > math.MaxInt32
		fitsType := isLong || math.Abs(n) <= math.MaxInt32
		return isNumber && hasIntegerSyntax && fitsType
	}
	return f.Type.accepts(v) && !slices.ContainsFunc(f.Fields, func(c Field) bool { return !c.isConvertible(member(v, c.Name)) })
}

// normalize returns a copy of v, spelled so that all clients read it the same way as Pharos does.
// For example, it omits null fields, so that clients use their defaults.
func (p parser) normalize(f Field, v any) any {
	switch {
	case items(v) != nil:
		var item Field
		if f.Item != nil {
			item = *f.Item
		}
		out := make([]any, len(items(v)))
		for i, x := range items(v) {
			out[i] = p.normalize(item, x)
		}
		return out
	case members(v) != nil:
		return p.normalizeRecord(f, members(v))
	case p.misreadsInteger(f, v):
		if n, _ := parseNumber(v); math.Abs(n) < maxExactInteger {
			return n
		}
	case f.isCast && f.Type != Integer && v != nil:
		return scalarString(v)
	}
	return v
}

func (p parser) normalizeRecord(f Field, v record) record {
	out, known := maps.Clone(v), map[string]Field{}
	for _, c := range f.activeFields(v) {
		known[c.Name] = c
	}
	for name, x := range v {
		c, isKnown := known[name]
		out[name] = p.normalize(c, x)
		if x == nil && (isKnown || p == sentinelParser) {
			delete(out, name)
		}
	}
	if p == sentinelParser {
		for _, c := range f.ignoredFields(v) {
			if !c.isConvertible(out[c.Name]) {
				delete(out, c.Name)
			}
		}
	}
	return out
}

// findLenientJSON returns a problem and its line if content has syntax that only fastjson accepts:
// a byte order mark, a comment or a trailing comma. Otherwise line is 0.
func findLenientJSON(content string) (problem Problem, line int) {
	strict, err := textfile.JSON("", content)
	if err != nil || string(strict) == content {
		return Problem{}, 0
	}
	at, syntax := 0, "a byte order mark"
	if !strings.HasPrefix(content, "\ufeff") {
		for strict[at] == content[at] { // textfile.JSON only overwrites bytes
			at++
		}
		syntax = "a comment"
		if content[at] == ',' {
			syntax = "a trailing comma"
		}
	}
	message := "the JSON has " + syntax + ", so Spring Cloud Alibaba loads none of its rules; remove it"
	return Problem{Key: "strictJSON", Message: message}, 1 + strings.Count(content[:at], "\n")
}

var (
	// javaNonString matches the unquoted scalars that SnakeYAML reads as numbers or dates.
	javaNonString = regexp.MustCompile(`^([-+]?(0b[01_]+|0x[0-9a-fA-F_]+|0[0-7_]*|[1-9][0-9_]*(:[0-5]?[0-9])*|` +
		`([0-9][0-9_]*(:[0-5]?[0-9])*\.[0-9_]*|\.[0-9_]+)([eE][-+]?[0-9]+)?|[0-9][0-9_]*[eE][-+]?[0-9]+|\.(inf|Inf|INF))|\.(nan|NaN|NAN)|` +
		`\d{4}-\d\d-\d\d|\d{4}-\d\d?-\d\d?([Tt]| +)\d\d?:\d\d:\d\d(\.\d*)?( *(Z|[-+]\d\d?(:\d\d)?))?)$`)
	// javaKeepsSpelling matches the numbers and booleans that Java prints as they were written.
	javaKeepsSpelling = regexp.MustCompile(`^(true|false|0|-?[1-9]\d*|-?([1-9]\d{0,6}\.(0|\d{0,7}[1-9])|0\.0|0\.0{0,2}[1-9](\d{0,7}[1-9])?))$`)
)

// quoteStrings records a problem for each unquoted scalar under n that the client would reject or
// alter, such as the version 1.10. It also quotes those scalars in the tree, so that the decoded
// value keeps their original spelling.
func (p validator) quoteStrings(field Field, n *yaml.Node) {
	switch {
	case n.Kind == yaml.DocumentNode:
		p.quoteStrings(field, n.Content[0])
	case n.Kind == yaml.AliasNode:
		p.quoteStrings(field, n.Alias)
	case n.Kind == yaml.SequenceNode && field.Item != nil:
		for i, c := range n.Content {
			p.item(i).quoteStrings(*field.Item, c)
		}
	case n.Kind == yaml.MappingNode:
		p.quoteMembers(field, n)
	case field.Type != Text && field.Type != Code, !p.parser.isNonString(n):
		// The field is not a string, or the client already reads the scalar as one.
	case !field.isCast && javaKeepsSpelling.MatchString(n.Value): // the client converts it to the same string
		if scalarString(scalarOf(n)) != n.Value { // to the client, JSON's 5.0 is the string "5.0"
			n.Tag = "!!str"
		}
	default:
		p.addProblem("quote", "must be in quotes, because the client would otherwise reject or alter the value", n.Value)
		n.Tag, n.Style = "!!str", yaml.DoubleQuotedStyle
	}
}

// isNonString reports whether the parser reads a node as a number, boolean or date.
func (p parser) isNonString(n *yaml.Node) bool {
	if p != dubboParser {
		return n.Tag == jsonNumber
	}
	_, isFlag := scalarOf(n).(bool)
	return n.Kind == yaml.ScalarNode && n.Style == 0 && (isFlag || javaNonString.MatchString(n.Value))
}

// dropDuplicateKeys removes all but the last entry for each key, and returns the keys that had
// different values.
func dropDuplicateKeys(n *yaml.Node) (conflicts []string) {
	for _, c := range n.Content {
		conflicts = append(conflicts, dropDuplicateKeys(c)...)
	}
	if n.Kind != yaml.MappingNode {
		return conflicts
	}
	last := map[string]int{}
	for i := 0; i < len(n.Content); i += 2 {
		last[n.Content[i].Value] = i
	}
	if 2*len(last) == len(n.Content) {
		return conflicts
	}
	var kept []*yaml.Node
	values := recordOf(n)
	for i := 0; i < len(n.Content); i += 2 {
		if key := n.Content[i]; last[key.Value] == i || key.Tag == "!!merge" {
			kept = append(kept, key, n.Content[i+1])
		} else if !reflect.DeepEqual(valueOf(n.Content[i+1]), values[key.Value]) {
			conflicts = append(conflicts, key.Value)
		}
	}
	n.Content = kept
	return conflicts
}

// quoteMembers calls quoteStrings for the values of the mapping n.
func (p validator) quoteMembers(f Field, n *yaml.Node) {
	fields := f.activeFields(valueOf(n))
	for i := 0; i < len(n.Content); i += 2 {
		name, value := n.Content[i].Value, n.Content[i+1]
		_, isFlag := scalarOf(value).(bool)
		switch j := slices.IndexFunc(fields, func(c Field) bool { return c.Name == name }); {
		case n.Content[i].Tag == "!!merge":
			p.quoteStrings(f, value)
		case j >= 0:
			p.child(name).quoteStrings(fields[j], value)
		case f.Type == Map && !isFlag: // in "accesslog: on", the boolean is intended
			p.child(name).quoteStrings(text(name), value)
		}
	}
}
