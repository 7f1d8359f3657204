package rules

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"
)

const maxProblems = 100

// Problem is a reason why the client would drop or misread a rule.
type Problem struct {
	Path    string `json:"path"` // the location within the rule, such as /0/count
	Key     string `json:"key"`  // the console's translation key
	Detail  string `json:"detail"`
	Message string `json:"message"`
}

// validator is a position within a rule that is being validated. It records problems against that
// position.
type validator struct {
	path     string
	target   string // the data ID without the kind's suffix
	root     any
	parser   parser
	problems *[]Problem
}

func (p validator) child(name string) validator { p.path += "/" + name; return p }

func (p validator) item(i int) validator { return p.child(strconv.Itoa(i)) }

// addProblem records a problem. The detail is not translated; it is appended to the message in
// every language.
func (p validator) addProblem(key, message string, detail ...string) {
	d := strings.Join(detail, ", ")
	p.appendProblem(Problem{p.path, key, d, strings.TrimSpace(message + " " + d)})
}

func (p validator) appendProblem(problem Problem) {
	if len(*p.problems) < maxProblems {
		*p.problems = append(*p.problems, problem)
	}
}

func validate(f Field, target string, v any) []Problem {
	problems := []Problem{}
	validator{target: target, root: v, parser: f.parser, problems: &problems}.checkValue(f, v)
	return problems
}

func (p validator) checkValue(f Field, v any) {
	s, isText := v.(string)
	if v == nil || (isText && (f.Type == Text || f.Type == Code) && strings.TrimSpace(s) == "") {
		if f.Required {
			p.addProblem("required", "is required")
		}
		return
	}
	if p.parser == springBinder && hasPlaceholder(v) && f.Type != Text && f.Short == nil {
		return
	}
	if isText && f.Short != nil {
		p.checkValue(*f.Short, v)
		return
	}
	if !f.Type.accepts(v) {
		p.appendProblem(Problem{p.path, "type", string(f.Type), f.Type.mismatchMessage(v)})
		return
	}
	if p.parser.misreadsInteger(f, v) {
		p.addProblem("digits", "must be written as plain digits, without quotes")
	}
	p.checkBounds(f, v)
	p.checkFields(f, v)
	for i, item := range items(v) {
		p.item(i).checkValue(*f.Item, item)
	}
	if f.check != nil {
		f.check(p, v)
	}
}

// checkFields validates the members of an object.
func (p validator) checkFields(f Field, v any) {
	for _, c := range f.activeFields(v) {
		x, given := members(v)[c.Name]
		if given && x == nil && p.parser.misreadsNull(c) {
			p.child(c.Name).addProblem("null", "must not be null, which Spring applications reject or read as 0 or false; omit the field to use its default")
		}
		p.child(c.Name).checkValue(c, x)
	}
	if p.parser != sentinelParser {
		return
	}
	for _, c := range f.ignoredFields(v) {
		if !c.isConvertible(member(v, c.Name)) {
			p.child(c.Name).addProblem("unused", "has the wrong type, so clients cannot load the rule; remove the field, which this rule does not use")
		}
	}
}

func (t Type) accepts(v any) bool {
	n, isNumber := parseNumber(v)
	switch t {
	case List:
		return items(v) != nil
	case Object, Map:
		return members(v) != nil
	case Integer:
		return isNumber && n == math.Trunc(n)
	case Number:
		return isNumber
	case Flag:
		return scalarString(v) == "true" || scalarString(v) == "false"
	default:
		return items(v) == nil && members(v) == nil
	}
}

// mismatchMessage returns the error message for a value that does not have type t.
func (t Type) mismatchMessage(v any) string {
	if t == List && members(v) != nil {
		return "must be a list, even for a single entry; enclose it in [ and ]"
	}
	return "must be " + cmp.Or(map[Type]string{
		List: "a list", Object: "a mapping of keys to values", Map: "a mapping of keys to values",
		Integer: "a whole number", Number: "a number", Flag: "true or false",
	}[t], "a single value")
}

func (p validator) checkBounds(f Field, v any) {
	var allowed []string
	for _, o := range f.Options {
		allowed = append(allowed, scalarString(o.Value))
	}
	switch n, _ := parseNumber(v); {
	case allowed != nil && !slices.Contains(allowed, scalarString(v)):
		p.addProblem("choice", "must be one of", allowed...)
	case f.Range != nil && n < float64(f.Range[0]):
		p.addProblem("least", "must be at least", strconv.FormatInt(f.Range[0], 10))
	case f.Range != nil && n > float64(f.Range[1]):
		p.addProblem("most", "must be at most", strconv.FormatInt(f.Range[1], 10))
	case f.Required && (f.Type == List || f.Type == Map) && len(items(v))+len(members(v)) == 0:
		p.addProblem("empty", "must have at least one entry")
	}
}

// uniqueBy returns a check that the items of a list have distinct values in the named field. The
// client would retain only one item for each value.
func uniqueBy(name string) func(validator, any) {
	return func(at validator, v any) {
		seen := map[string]bool{}
		for i, item := range items(v) {
			id := memberString(item, name)
			if id != "" && seen[id] {
				at.item(i).child(name).addProblem("duplicate", "duplicates an earlier entry; the client would keep only one of them")
			}
			seen[id] = true
		}
	}
}
