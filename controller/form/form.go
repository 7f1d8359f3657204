// Package form reads request parameters. Nacos parses parameters in several ways that differ in
// what they accept. Each reader here reproduces one of them, and a handler uses the reader that
// matches its Nacos counterpart:
//
//	reader              missing   empty     blank     ill-formed
//	Required            error     error     ""        -
//	Optional, Either    default   default   default   -
//	Declared            error     ""        as it is  -
//	Present             error     ""        as it is  -
//	Field               error     error     error     -
//	Text                ""        ""        as it is  -
//	FullText            error     error     error     -
//	TextOrNil, OrNil    nil       ""        as it is  -
//	Pattern             any       any       any       error
//
//	Int, Double         default   default   default   error of v1
//	Integer, Decimal    default   default   default   error of Spring
//	DeclaredInt         error     error     error     error of Spring
//	DefaultInt          default   default   error     error of Spring
//	IntegerOrNil        nil       nil       error     error of Spring
//	PrimitiveInt        failure   failure   failure   error of Spring
//	Long                error     error     error     error of Spring
//	Millis, Moment      zero      zero      zero      error of Spring
//	IDs                 error     nil       nil       error of Spring
//
//	Bool                default   default   default   false
//	Flag                default   default   default   error of Spring
//	FlagOrNil           nil       nil       nil       error of Spring
//	IsTrue              default   default   default   false
//	Strict              false     false     false     error
//
// In the table, "error of Spring" is a [ConversionError], "error of v1" is the v1 number format
// error, and "failure" is an internal server error. Readers marked "as it is", and FullText,
// preserve white space; the others trim it.
//
// If a parameter is repeated, Declared, Text, FullText, TextOrNil, DeclaredInt, Long, Millis,
// Moment and IDs join its values with commas, as Spring does. The other readers use the first
// value. A test checks the readers against this table.
package form

import (
	"strings"

	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
)

// Form reads the parameters of one request. It embeds Values for single parameters, and adds
// readers that combine several. Read all parameters first, then check Err once.
type Form struct{ Values }

// Values reads single parameters.
type Values struct {
	Err error // the first error from any reader

	q *middleware.Request
}

// Of returns the Form for q.
func Of(q *middleware.Request) Form { return Form{Values{q: q}} }

// Keep records err in Err, unless Err is already set.
func (f *Values) Keep(err error) {
	if f.Err == nil {
		f.Err = err
	}
}

// Fail records a new service error in Err, unless Err is already set.
func (f *Values) Fail(code service.Code, format string, args ...any) {
	if f.Err == nil {
		f.Err = service.Errorf(code, format, args...)
	}
}

// MissingError reports that a required Spring-bound parameter is missing. Each dialect words it
// differently.
type MissingError struct{ Name, Kind string }

// Error returns the v2 message.
func (m *MissingError) Error() string {
	return "Required request parameter '" + m.Name + "' for method parameter type " + m.Kind + " is not present"
}

// Required returns a trimmed parameter that must not be missing or empty, like required() in the
// Nacos v1 API.
func (f *Values) Required(name string) string {
	v := f.q.Params.Get(name)
	if v == "" {
		f.Keep(service.Errorf(service.ParamMissing, "Param '%s' is required.", name).Because("required").At(name))
	}
	return strings.TrimSpace(v)
}

// Optional returns a trimmed parameter, or def if it is missing or blank, like optional() in the
// Nacos v1 API.
func (f *Values) Optional(name, def string) string {
	if v := strings.TrimSpace(f.q.Params.Get(name)); v != "" {
		return v
	}
	return def
}

// Either returns the trimmed value of the parameter name, or else of its alias. It returns def if
// both are missing or blank.
func (f *Values) Either(name, alias, def string) string {
	if v := f.Optional(name, ""); v != "" {
		return v
	}
	return f.Optional(alias, def)
}

// Declared returns a required parameter as Spring binds it, which allows an empty value. kind is
// the Java type name for the error message.
func (f *Values) Declared(name, kind string) string {
	v, ok := f.q.Params.Joined(name)
	if !ok && f.Err == nil {
		m := &MissingError{name, kind}
		f.Err = service.Wrap(service.ParamMissing, m, m.Error()).Because("required").At(name)
	}
	return v
}

// Present returns a v2 form field that is required but may be empty.
func (f *Values) Present(name string) string {
	v, ok := f.q.Params.Lookup(name)
	if !ok {
		f.Keep(service.Errorf(service.ParamMissing, "required parameter '%s' is missing", name).Because("required").At(name))
	}
	return v
}

// Field returns a trimmed v2 form field that must not be blank. kind is the Java type name for the
// error message.
func (f *Values) Field(name, kind string) string {
	v := f.Optional(name, "")
	if v == "" {
		f.Keep(service.Errorf(service.ParamMissing, "Required parameter '%s' type %s is not present", name, kind).Because("required").At(name))
	}
	return v
}

// OrNil returns an optional v2 form field, or nil if it is missing.
func (f *Values) OrNil(name string) *string {
	if v, ok := f.q.Params.Lookup(name); ok {
		return &v
	}
	return nil
}

// Text returns an optional config API parameter without trimming it.
func (f *Values) Text(name string) string {
	v, _ := f.q.Params.Joined(name)
	return v
}

// FullText returns a required parameter without trimming it. A missing or blank value is an error.
func (f *Values) FullText(name string) string {
	v := f.Text(name)
	if strings.TrimSpace(v) == "" {
		f.Keep(service.Errorf(service.ParamMissing, "Required parameter '%s' type String is not present", name).Because("required").At(name))
	}
	return v
}

// TextOrNil returns an optional parameter without trimming it, or nil if it is missing.
func (f *Values) TextOrNil(name string) *string {
	if v, ok := f.q.Params.Joined(name); ok {
		return &v
	}
	return nil
}
