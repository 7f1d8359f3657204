package settings

import (
	"errors"
	"slices"
	"strconv"
	"strings"
)

// value parses and formats one settings field.
type value interface {
	Set(raw string) error // does not change the field if it fails
	String() string
	Allowed() string // completes "expected …"
	TakesEmpty() bool
}

// errInvalidValue is the generic error for an invalid field value. The field's Allowed method
// describes the valid values.
var errIll = errors.New("invalid value")

// field implements value for a variable of type T.
type field[T any] struct {
	at      *T
	parse   func(string) (T, error)
	show    func(T) string
	allowed string
	empty   bool // an empty string is a value rather than "unset"
}

func (f field[T]) Set(raw string) error {
	v, err := f.parse(strings.TrimSpace(raw))
	if err != nil {
		return err
	}
	*f.at = v
	return nil
}

func (f field[T]) String() string   { return f.show(*f.at) }
func (f field[T]) Allowed() string  { return f.allowed }
func (f field[T]) TakesEmpty() bool { return f.empty }

func same(s string) string { return s }

func text(at *string) value {
	return field[string]{at: at, show: same, allowed: "a string", empty: true, parse: func(s string) (string, error) {
		return s, nil
	}}
}

// nonEmptyText binds a string for which an empty value counts as unset.
func filled(at *string) value {
	return field[string]{at: at, show: same, allowed: "a non-empty string", parse: func(s string) (string, error) {
		if s == "" { // only flags get here; other sources skip empty values
			return "", errIll
		}
		return s, nil
	}}
}

func oneOf(at *string, choices ...string) value {
	named := slices.DeleteFunc(slices.Clone(choices), func(s string) bool { return s == "" })
	return field[string]{at: at, show: same, allowed: "one of " + strings.Join(named, ", "), parse: func(s string) (string, error) {
		if s = strings.ToLower(s); !slices.Contains(named, s) {
			return "", errIll
		}
		return s, nil
	}}
}

// parseBool parses the boolean spellings that Spring accepts.
func truth(s string) (value, ok bool) {
	switch strings.ToLower(s) {
	case "true", "on", "yes", "1":
		return true, true
	case "false", "off", "no", "0":
		return false, true
	default:
		return false, false
	}
}

func boolean(at *bool) value {
	return field[bool]{at: at, show: strconv.FormatBool, allowed: "true or false", parse: func(s string) (bool, error) {
		v, ok := truth(s)
		if !ok {
			return false, errIll
		}
		return v, nil
	}}
}

// keywordBool binds a boolean that also accepts the Nacos image's keywords for true and false.
func word(at *bool, yes string, no ...string) value {
	return field[bool]{at: at, show: strconv.FormatBool, allowed: "true, false or " + yes, parse: func(s string) (bool, error) {
		if strings.EqualFold(s, yes) {
			return true, nil
		}
		v, ok := truth(s)
		if !ok && !slices.Contains(no, strings.ToLower(s)) {
			return false, errIll
		}
		return v, nil
	}}
}

func preferHost(at *bool) value { return word(at, "hostname", "ip") }
func embedded(at *bool) value   { return word(at, "embedded") }

// Choice is a boolean that may also be unset.
type Choice uint8

// The values of a Choice. Unsaid means unset.
const (
	Unsaid Choice = iota
	Yes
	No
)

// mode returns the authorization mode for a Choice that is set.
func (c Choice) mode() AuthMode {
	if c == Yes {
		return AuthEnforce
	}
	return AuthOff
}

// String returns the choice as it is written in a file.
func (c Choice) String() string {
	switch c {
	case Yes:
		return "true"
	case No:
		return "false"
	default:
		return ""
	}
}

func choice(at *Choice) value {
	return field[Choice]{at: at, show: Choice.String, allowed: "true or false", parse: func(s string) (Choice, error) {
		v, ok := truth(s)
		switch {
		case !ok:
			return Unsaid, errIll
		case v:
			return Yes, nil
		default:
			return No, nil
		}
	}}
}

func list(at *[]string) value {
	return field[[]string]{
		at: at, allowed: "a list separated by commas or spaces", empty: true,
		show: func(all []string) string { return strings.Join(all, ",") },
		parse: func(s string) ([]string, error) {
			return strings.FieldsFunc(s, func(r rune) bool { return r == ',' || r == ' ' || r == '\t' || r == '\n' }), nil
		},
	}
}
