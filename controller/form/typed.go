package form

import (
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service"
)

// Java type names for error messages.
const (
	javaInt     = "int"
	javaInteger = "java.lang.Integer"
	javaLong    = "java.lang.Long"
	javaDouble  = "java.lang.Double"
	javaBoolean = "java.lang.Boolean"
	javaList    = "java.util.List"
)

// ConversionError reports that a parameter value cannot be converted to its declared type.
type ConversionError struct {
	Name  string // the parameter
	Value string
	Kind  string // the Java type
}

// Error returns the message that Spring produces.
func (c *ConversionError) Error() string {
	exception := "java.lang.NumberFormatException: "
	if c.isEnum() {
		exception = "java.lang.IllegalArgumentException: "
	}
	return "Failed to convert value of type 'java.lang.String' to required type '" + c.Kind + "'; nested exception is " + exception + c.Cause()
}

// Verdict implements middleware.Verdict. The message omits the value, which may be secret.
func (c *ConversionError) Verdict() (status int, msg string) {
	return http.StatusBadRequest, "a parameter is not a valid " + c.Kind
}

// Reason returns the reason for the console; see [service.Error.Because].
func (c *ConversionError) Reason() string {
	switch {
	case c.isEnum():
		return "not_a_choice"
	case c.Kind == javaBoolean:
		return "not_boolean"
	case c.Kind == javaDouble:
		return "not_number"
	}
	return "not_integer"
}

func (c *ConversionError) isEnum() bool { return strings.HasSuffix(c.Kind, "SameConfigPolicy") }

// Cause returns the message of the nested Java exception.
func (c *ConversionError) Cause() string {
	if c.isEnum() {
		return "No enum constant " + c.Kind + "." + c.Value
	}
	return `For input string: "` + c.Value + `"`
}

// numberError returns the v1 error for a parameter whose value s is not a number.
func numberError(name, s string) *service.Error {
	return service.Errorf(service.BadParam, "For input string: \"%s\"", s).At(name)
}

// Int returns an optional 32-bit integer, with the v1 error for a malformed value.
func (f *Values) Int(name string, def int) int {
	s := f.Optional(name, "")
	if s == "" {
		return def
	}
	n, err := strconv.ParseInt(s, 10, 32)
	if err != nil {
		f.Keep(numberError(name, s).Because("not_integer"))
	}
	return int(n)
}

// Double returns an optional floating-point number, with the v1 error for a malformed value.
func (f *Values) Double(name string, def float64) float64 {
	s := f.Optional(name, "")
	if s == "" {
		return def
	}
	n, err := strconv.ParseFloat(s, 64)
	if err != nil {
		f.Keep(numberError(name, s).Because("not_number"))
	}
	return n
}

// Integer returns an optional 32-bit integer, with a ConversionError for a malformed value.
func (f *Values) Integer(name string, def int) int {
	s := f.Optional(name, "")
	if s == "" {
		return def
	}
	n, err := strconv.ParseInt(s, 10, 32)
	if err != nil {
		f.Keep(&ConversionError{name, s, javaInteger})
	}
	return int(n)
}

// Decimal returns an optional floating-point number, with a ConversionError for a malformed value.
func (f *Values) Decimal(name string, def float64) float64 {
	s := f.Optional(name, "")
	if s == "" {
		return def
	}
	n, err := strconv.ParseFloat(s, 64)
	if err != nil {
		f.Keep(&ConversionError{name, s, javaDouble})
	}
	return n
}

// parseJavaInt parses v as Spring converts it to the Java type kind.
func (f *Values) parseJavaInt(name, v, kind string) int64 {
	bits := 32
	if kind != javaInt {
		bits = 64
	}
	n, err := strconv.ParseInt(strings.TrimSpace(v), 10, bits)
	if err != nil {
		f.Keep(&ConversionError{name, v, kind})
	}
	return n
}

// DeclaredInt returns a required integer of the Java type kind.
func (f *Values) DeclaredInt(name, kind string) int64 {
	v := f.Declared(name, kind)
	if f.Err != nil {
		return 0
	}
	return f.parseJavaInt(name, v, kind)
}

// DefaultInt returns an integer, or def if the parameter is missing or empty. A blank value is an
// error.
func (f *Values) DefaultInt(name string, def int) int {
	v, ok := f.q.Params.Lookup(name)
	if !ok || v == "" {
		return def
	}
	return int(f.parseJavaInt(name, v, javaInt))
}

// IntegerOrNil returns an integer, or nil if the parameter is missing or empty.
func (f *Values) IntegerOrNil(name string) *int64 {
	v, ok := f.q.Params.Lookup(name)
	if !ok || v == "" {
		return nil
	}
	n := f.parseJavaInt(name, v, javaInteger)
	return &n
}

// PrimitiveInt returns an integer that Nacos binds to a Java primitive. As in Nacos, a missing
// value is an internal server error.
func (f *Values) PrimitiveInt(name string) int {
	v := f.Optional(name, "")
	if v == "" {
		f.Fail(service.Internal, "caused: Optional int parameter '%s' is present but cannot be translated into a null value due to being declared as a primitive type. Consider declaring it as object wrapper for the corresponding primitive type.;", name)
		return 0
	}
	n, err := strconv.ParseInt(v, 10, 32)
	if err != nil {
		f.Keep(&ConversionError{name, v, javaInt})
	}
	return int(n)
}

// Long returns a required 64-bit integer of a v3 form.
func (f *Values) Long(name string) int64 {
	v := f.FullText(name)
	n, err := strconv.ParseInt(strings.TrimSpace(v), 10, 64)
	if err != nil {
		f.Keep(&ConversionError{name, v, javaLong})
	}
	return n
}

// IDs returns a required comma-separated list of integers. Empty elements are ignored.
func (f *Values) IDs(name string) []int64 {
	v := f.Declared(name, "List")
	var ids []int64
	for part := range strings.SplitSeq(v, ",") {
		if strings.TrimSpace(part) == "" || f.Err != nil {
			continue
		}
		n, err := strconv.ParseInt(strings.TrimSpace(part), 10, 64)
		if err != nil {
			f.Err = &ConversionError{name, part, javaList}
		}
		ids = append(ids, n)
	}
	return ids
}

// Bool returns an optional boolean, parsed by [Yes] like ConvertUtils.toBoolean in Nacos v1.
func (f *Values) Bool(name string, def bool) bool {
	v := f.Optional(name, "")
	if v == "" {
		return def
	}
	return Yes(v)
}

// Yes reports whether s is y, yes, on, t or true, ignoring case. These are the values that
// ConvertUtils in Nacos treats as true.
func Yes(s string) bool {
	switch len(s) {
	case 1:
		return s == "y" || s == "Y" || s == "t" || s == "T"
	case 2:
		return strings.EqualFold(s, "on")
	case 3:
		return strings.EqualFold(s, "yes")
	default:
		return strings.EqualFold(s, "true")
	}
}

// Flag returns an optional boolean as Spring converts it: true, on, yes or 1, or false, off, no or
// 0.
func (f *Values) Flag(name string, def bool) bool {
	switch s := f.Optional(name, ""); strings.ToLower(s) {
	case "":
		return def
	case "true", "on", "yes", "1":
		return true
	case "false", "off", "no", "0":
		return false
	default:
		f.Keep(&ConversionError{name, s, javaBoolean})
		return false
	}
}

// FlagOrNil returns an optional boolean as Spring converts it, or nil if the parameter is missing
// or blank.
func (f *Values) FlagOrNil(name string) *bool {
	if f.Optional(name, "") == "" {
		return nil
	}
	v := f.Flag(name, false)
	return &v
}

// IsTrue returns an optional boolean, parsed like Java's Boolean.parseBoolean: only "true",
// ignoring case, is true.
func (f *Values) IsTrue(name string, def bool) bool {
	return strings.EqualFold(f.Optional(name, strconv.FormatBool(def)), "true")
}

// Strict returns a boolean that must be exactly "true" or "false" if present. Use it for safeguards
// that a typo must not disable.
func (f *Values) Strict(name string) bool {
	v := f.Optional(name, "false")
	if v != "true" && v != "false" {
		f.Keep(service.Errorf(service.BadParam, "%s must be true or false", name).Because("not_boolean").At(name))
	}
	return v == "true"
}

// Port returns the required "port" parameter.
func (f *Values) Port() uint16 {
	s := f.Required("port")
	if f.Err != nil {
		return 0
	}
	return f.ParsePort(s)
}

// ParsePort parses s as a port number, and records an error if it is invalid.
func (f *Values) ParsePort(s string) uint16 {
	n, err := strconv.ParseInt(s, 10, 32)
	switch {
	case err != nil:
		f.Keep(numberError("port", s).Because("not_integer"))
	case n < 0 || n > 65535:
		f.Keep(service.Errorf(service.BadParam, "Param 'port' is illegal, the value should be between 0 and 65535.").
			Because("out_of_range", "min", 0, "max", 65535).At("port"))
	}
	return uint16(n) //nolint:gosec // in range, or Err is set
}

// Number parses s like NumberUtils.toInt in Nacos. It returns 0 if s is not a 32-bit integer.
func Number(s string) int {
	n, err := strconv.ParseInt(s, 10, 32)
	if err != nil {
		return 0
	}
	return int(n)
}

// Millis returns a time in Unix milliseconds, or 0 if the parameter is missing or blank.
func (f *Values) Millis(name string) int64 {
	if f.Optional(name, "") == "" {
		return 0
	}
	return f.Long(name)
}

// Moment returns a parameter in Unix milliseconds as a time.Time. The result is the zero time
// unless the parameter is positive.
func (f *Values) Moment(name string) time.Time {
	if n := f.Millis(name); n > 0 {
		return time.UnixMilli(n)
	}
	return time.Time{}
}

// maxPatternBytes limits the length of a regular expression.
const maxPatternBytes = 1024

// Pattern compiles a parameter as an unanchored regular expression. A missing or blank parameter
// matches everything. For an invalid or overlong expression, Pattern records an error and returns
// nil.
func (f *Values) Pattern(name string) *regexp.Regexp {
	expr := f.Optional(name, "")
	if len(expr) > maxPatternBytes {
		f.Keep(service.Errorf(service.BadParam, "the regular expression is limited to %d bytes", maxPatternBytes).
			Because("too_many_bytes", "limit", maxPatternBytes).At(name))
		return nil
	}
	re, err := regexp.Compile("(?s)" + expr)
	if err != nil {
		f.Keep(service.Wrap(service.BadParam, err, "invalid regular expression: "+err.Error()).Because("not_regexp").At(name))
	}
	return re
}
