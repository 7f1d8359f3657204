// Package form reads the parameters of requests. Nacos reads them in several ways, which
// differ in what they accept; a reader here has one of them, and handlers choose it as the
// reference does:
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
// Texts that are returned "as they are" keep their white space; the others are trimmed.
// Declared, Text, FullText, TextOrNil, DeclaredInt, Long, Millis, Moment and IDs join the
// values of a parameter that is given several times by commas, as Spring does; the others
// take the first one. A test reads this table and holds the readers to it.
package form

import (
	"strings"

	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
)

// Form reads the parameters of one request: single ones as Values, and what several of them
// name together. Read all that is needed, then look at Err once.
type Form struct{ Values }

// Values reads single parameters.
type Values struct {
	Err error // the first one

	q *middleware.Request
}

// Of returns the form of a request.
func Of(q *middleware.Request) Form { return Form{Values{q: q}} }

// Keep sets Err, unless it is set.
func (f *Values) Keep(err error) {
	if f.Err == nil {
		f.Err = err
	}
}

// Fail sets Err, unless it is set.
func (f *Values) Fail(code service.Code, format string, args ...any) {
	if f.Err == nil {
		f.Err = service.Errorf(code, format, args...)
	}
}

// MissingError is returned for a parameter that a handler declares. Each dialect has its own
// text for it.
type MissingError struct{ Name, Kind string }

// Error returns the text of v2.
func (m *MissingError) Error() string {
	return "Required request parameter '" + m.Name + "' for method parameter type " + m.Kind + " is not present"
}

// Required is required() of v1.
func (f *Values) Required(name string) string {
	v := f.q.Params.Get(name)
	if v == "" {
		f.Fail(service.ParamMissing, "Param '%s' is required.", name)
	}
	return strings.TrimSpace(v)
}

// Optional is optional() of v1.
func (f *Values) Optional(name, def string) string {
	if v := strings.TrimSpace(f.q.Params.Get(name)); v != "" {
		return v
	}
	return def
}

// Either is Optional for a parameter with two names, of which the first takes precedence.
func (f *Values) Either(name, other, def string) string {
	if v := f.Optional(name, ""); v != "" {
		return v
	}
	return f.Optional(other, def)
}

// Declared is a parameter that Spring binds. kind is the Java type that the error names.
func (f *Values) Declared(name, kind string) string {
	v, ok := f.q.Params.Joined(name)
	if !ok && f.Err == nil {
		m := &MissingError{name, kind}
		f.Err = service.Wrap(service.ParamMissing, m, m.Error())
	}
	return v
}

// Present is a field of a v2 form that must not be null.
func (f *Values) Present(name string) string {
	v, ok := f.q.Params.Lookup(name)
	if !ok {
		f.Fail(service.ParamMissing, "required parameter '%s' is missing", name)
	}
	return v
}

// Field is a field of a v2 form that must have a value. kind is the Java type that the
// error names.
func (f *Values) Field(name, kind string) string {
	v := f.Optional(name, "")
	if v == "" {
		f.Fail(service.ParamMissing, "Required parameter '%s' type %s is not present", name, kind)
	}
	return v
}

// OrNil is a field of a v2 form that may be null.
func (f *Values) OrNil(name string) *string {
	if v, ok := f.q.Params.Lookup(name); ok {
		return &v
	}
	return nil
}

// Text is a text of the configuration centre.
func (f *Values) Text(name string) string {
	v, _ := f.q.Params.Joined(name)
	return v
}

// FullText is a text of the configuration centre that must have a value.
func (f *Values) FullText(name string) string {
	v := f.Text(name)
	if strings.TrimSpace(v) == "" {
		f.Fail(service.ParamMissing, "Required parameter '%s' type String is not present", name)
	}
	return v
}

// TextOrNil is a text of the configuration centre that may be missing.
func (f *Values) TextOrNil(name string) *string {
	if v, ok := f.q.Params.Joined(name); ok {
		return &v
	}
	return nil
}
