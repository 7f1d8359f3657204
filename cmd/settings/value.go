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
	Allowed() string  // describes the valid values, to follow "expected" in an error
	TakesEmpty() bool // reports whether "" is a value rather than "unset"
}

// errInvalidValue is the generic error for an invalid field value. The field's Allowed method
// describes the valid values.
var errInvalidValue = errors.New("invalid value")

// field implements value for a variable of type T.
type field[T any] struct {
	ptr        *T
	parse      func(string) (T, error)
	format     func(T) string
	allowed    string
	allowEmpty bool // an empty string is a value rather than "unset"
}

func (f field[T]) Set(raw string) error {
	v, err := f.parse(strings.TrimSpace(raw))
	if err != nil {
		return err
	}
	*f.ptr = v
	return nil
}

func (f field[T]) String() string   { return f.format(*f.ptr) }
func (f field[T]) Allowed() string  { return f.allowed }
func (f field[T]) TakesEmpty() bool { return f.allowEmpty }

func identity(s string) string { return s }

// text binds a string that may be empty.
func text(ptr *string) value {
	return field[string]{ptr: ptr, format: identity, allowed: "a string", allowEmpty: true, parse: func(s string) (string, error) {
		return s, nil
	}}
}

// nonEmptyText binds a string for which an empty value counts as unset.
func nonEmptyText(ptr *string) value {
	return field[string]{ptr: ptr, format: identity, allowed: "a non-empty string", parse: func(s string) (string, error) {
		if s == "" { // only flags get here; other sources skip empty values
			return "", errInvalidValue
		}
		return s, nil
	}}
}

// oneOf binds a string that must be one of the nonempty choices, ignoring case.
func oneOf(ptr *string, choices ...string) value {
	named := slices.DeleteFunc(slices.Clone(choices), func(s string) bool { return s == "" })
	return field[string]{ptr: ptr, format: identity, allowed: "one of " + strings.Join(named, ", "), parse: func(s string) (string, error) {
		s = strings.ToLower(s)
		if !slices.Contains(named, s) {
			return "", errInvalidValue
		}
		return s, nil
	}}
}

// parseBool parses the boolean spellings that Spring accepts.
func parseBool(s string) (value, ok bool) {
	switch strings.ToLower(s) {
	case "true", "on", "yes", "1":
		return true, true
	case "false", "off", "no", "0":
		return false, true
	default:
		return false, false
	}
}

func boolean(ptr *bool) value {
	return field[bool]{ptr: ptr, format: strconv.FormatBool, allowed: "true or false", parse: func(s string) (bool, error) {
		v, ok := parseBool(s)
		if !ok {
			return false, errInvalidValue
		}
		return v, nil
	}}
}

// keywordBool binds a boolean that also accepts the Nacos image's keywords for true and false.
func keywordBool(ptr *bool, yes string, no ...string) value {
	return field[bool]{ptr: ptr, format: strconv.FormatBool, allowed: "true, false or " + yes, parse: func(s string) (bool, error) {
		if strings.EqualFold(s, yes) {
			return true, nil
		}
		v, ok := parseBool(s)
		if !ok && !slices.Contains(no, strings.ToLower(s)) {
			return false, errInvalidValue
		}
		return v, nil
	}}
}

func preferHostValue(ptr *bool) value { return keywordBool(ptr, "hostname", "ip") }
func embeddedValue(ptr *bool) value   { return keywordBool(ptr, "embedded") }

// Choice is a boolean that may also be unset.
type Choice uint8

// The values of a Choice.
const (
	Unsaid Choice = iota // unset
	Yes                  // explicitly true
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

func choice(ptr *Choice) value {
	return field[Choice]{ptr: ptr, format: Choice.String, allowed: "true or false", parse: func(s string) (Choice, error) {
		v, ok := parseBool(s)
		switch {
		case !ok:
			return Unsaid, errInvalidValue
		case v:
			return Yes, nil
		default:
			return No, nil
		}
	}}
}

// list binds a list of strings separated by commas or white space.
func list(ptr *[]string) value {
	return field[[]string]{
		ptr: ptr, allowed: "a list separated by commas or spaces", allowEmpty: true,
		format: func(all []string) string { return strings.Join(all, ",") },
		parse: func(s string) ([]string, error) {
			return strings.FieldsFunc(s, func(r rune) bool { return r == ',' || r == ' ' || r == '\t' || r == '\n' }), nil
		},
	}
}
