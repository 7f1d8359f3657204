package message

import (
	"bytes"
	"encoding/json"
	"errors"
	"strconv"
	"strings"
	"unicode/utf8"
)

// SDKs rely on Jackson's lenient decoding: they send numbers as strings, strings as numbers, and
// null for any type. The types in this file accept the same input.

// Text is a string that also accepts a JSON number, boolean or null.
type Text string

// Int is an integer that also accepts a JSON string.
type Int int64

// Float is a floating-point number that also accepts a JSON string.
type Float float64

// Bool is a boolean that also accepts a JSON string or number.
type Bool bool

var (
	errWrongType = errors.New("value has the wrong type")
	errEncoding  = errors.New("string is not valid UTF-8")
)

// UnmarshalJSON implements json.Unmarshaler.
func (t *Text) UnmarshalJSON(b []byte) error {
	switch b[0] {
	case '"':
		if !utf8.Valid(b) { // encoding/json would silently replace invalid bytes
			return errEncoding
		}
		if len(b) < 2 || bytes.IndexByte(b, '\\') >= 0 {
			return json.Unmarshal(b, (*string)(t))
		}
		*t = Text(b[1 : len(b)-1]) // the decoder has already validated the string
	case 'n':
	case '{', '[':
		return errWrongType
	default:
		*t = Text(b)
	}
	return nil
}

// scalarString returns a JSON scalar as a trimmed string, or "" for null.
func scalarString(b []byte) (string, error) {
	switch b[0] {
	case '"':
		var s string
		err := json.Unmarshal(b, &s)
		return strings.TrimSpace(s), err
	case 'n':
		return "", nil
	case '{', '[':
		return "", errWrongType
	default:
		return string(b), nil
	}
}

// UnmarshalJSON implements json.Unmarshaler.
func (i *Int) UnmarshalJSON(b []byte) error {
	s, err := scalarString(b)
	if err != nil || s == "" {
		*i = 0
		return err
	}
	n, err := strconv.ParseInt(s, 10, 64)
	if err != nil { // Jackson truncates fractions
		f, ferr := strconv.ParseFloat(s, 64)
		if ferr != nil || f < -1<<53 || f > 1<<53 {
			return errWrongType
		}
		n = int64(f)
	}
	*i = Int(n)
	return nil
}

// UnmarshalJSON implements json.Unmarshaler.
func (f *Float) UnmarshalJSON(b []byte) error {
	s, err := scalarString(b)
	if err != nil || s == "" {
		*f = 0
		return err
	}
	n, err := strconv.ParseFloat(s, 64)
	if err != nil || n != n || n > 1e300 || n < -1e300 { // a JSON response cannot represent NaN or infinity
		return errWrongType
	}
	*f = Float(n)
	return nil
}

// UnmarshalJSON implements json.Unmarshaler.
func (v *Bool) UnmarshalJSON(b []byte) error {
	s, err := scalarString(b)
	if err != nil {
		return err
	}
	switch s {
	case "true", "True", "TRUE":
		*v = true
	case "false", "False", "FALSE", "":
		*v = false
	default:
		n, err := strconv.ParseFloat(s, 64)
		if err != nil {
			return errWrongType
		}
		*v = n != 0
	}
	return nil
}
