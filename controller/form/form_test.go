package form_test

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
)

// newForm returns the Form for a request with the given query string.
func newForm(t *testing.T, query string) *form.Form {
	t.Helper()
	q := &middleware.Request{Gin: &gin.Context{Request: httptest.NewRequest(http.MethodGet, "/?"+query, nil)}}
	parse := middleware.BodyLimits{}.Parse()(&middleware.Route{}, func(*middleware.Request) (any, error) { return true, nil })
	if _, err := parse(q); err != nil {
		t.Fatal(err)
	}
	return new(form.Of(q))
}

// readerArgs holds each reader's arguments after the parameter name: a default or a Java type.
var readerArgs = map[string][]any{
	"Optional": {"default"}, "Either": {"other", "default"}, "Declared": {"String"}, "Field": {"String"}, "DeclaredInt": {"int"},
	"Int": {7}, "Integer": {7}, "DefaultInt": {7}, "Double": {7.0}, "Decimal": {7.0}, "Bool": {true}, "Flag": {true}, "IsTrue": {true},
}

// callReader calls a reader on parameter p, and describes the result in the terms of the package
// comment's table.
func callReader(t *testing.T, reader, query string) string {
	t.Helper()
	f, in := newForm(t, query), []reflect.Value{reflect.ValueOf("p")}
	for _, a := range readerArgs[reader] {
		in = append(in, reflect.ValueOf(a))
	}
	v := reflect.Indirect(reflect.ValueOf(f).MethodByName(reader).Call(in)[0])
	_, spring := errors.AsType[*form.ConversionError](f.Err)
	switch {
	case spring:
		return "error of Spring"
	case service.Is(f.Err, service.Internal):
		return "failure"
	case f.Err != nil && strings.HasPrefix(f.Err.Error(), "For input string"):
		return "error of v1"
	case f.Err != nil:
		return "error"
	case !v.IsValid(), v.Kind() == reflect.Slice && v.IsNil():
		return "nil"
	case reader == "Pattern" && f.Pattern("p").MatchString("name"):
		return "any"
	case v.Equal(in[len(in)-1]):
		return "default"
	}
	switch text := fmt.Sprint(v); text {
	case "":
		return `""`
	case " ":
		return "as it is"
	case "0", time.Time{}.String():
		return "zero"
	default:
		return text
	}
}

// parseDocTable returns the cells of the table in the package comment, keyed by reader.
func parseDocTable(t *testing.T) map[string][]string {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), "form.go", nil, parser.PackageClauseOnly|parser.ParseComments)
	if err != nil {
		t.Fatal(err)
	}
	rows, gap := map[string][]string{}, regexp.MustCompile(`  +`)
	for line := range strings.Lines(file.Doc.Text()) {
		if cells := gap.Split(strings.TrimSpace(line), -1); len(cells) == 5 && cells[0] != "reader" {
			for reader := range strings.SplitSeq(cells[0], ", ") {
				rows[reader] = cells[1:]
			}
		}
	}
	return rows
}

func TestReadersFollowTheTable(t *testing.T) {
	rows := parseDocTable(t)
	for reader, cells := range rows {
		for i, query := range []string{"", "p=", "p=+", "p=x("} {
			want := cells[i]
			if want == "-" {
				want = "x("
			}
			if got := callReader(t, reader, query); got != want && (want != "error" || !strings.HasPrefix(got, "error")) {
				t.Errorf("%s of %q: %s; the table says %s", reader, query, got, want)
			}
		}
	}
	for m := range reflect.TypeFor[*form.Values]().Methods() {
		if rows[m.Name] == nil && !slices.Contains([]string{"Keep", "Fail", "Port", "ParsePort"}, m.Name) { // these take no parameter name
			t.Errorf("%s is not in the table", m.Name)
		}
	}
}

func TestValues(t *testing.T) {
	for _, x := range []struct{ readers, query, want string }{
		{"Required Optional Either Field", "p=+a&p=b", "a"},
		{"Present OrNil", "p=+a&p=b", " a"},
		{"Declared Text FullText TextOrNil", "p=+a&p=b", " a,b"},
		{"Either", "other=b", "b"},
		{"Int Integer DeclaredInt DefaultInt IntegerOrNil PrimitiveInt Long Millis Double Decimal", "p=+-12", "-12"},
		{"Integer DeclaredInt DefaultInt PrimitiveInt", "p=2147483648", "error of Spring"},
		{"Long", "p=2147483648", "2147483648"},
		{"DeclaredInt Long Millis Moment", "p=1&p=2", "error of Spring"},
		{"IDs", "p=1,,2&p=3", "[1 2 3]"},
		{"Bool IsTrue", "p=1", "false"},
		{"FlagOrNil", "p=ON", "true"},
		{"Strict", "p=TRUE", "error"},
	} {
		for reader := range strings.FieldsSeq(x.readers) {
			if got := callReader(t, reader, x.query); got != x.want {
				t.Errorf("%s of %q: %q, want %q", reader, x.query, got, x.want)
			}
		}
	}
}

func TestFirstErrorIsKept(t *testing.T) {
	f := newForm(t, "n=x")
	f.Required("first")
	f.Declared("second", "String")
	f.Integer("n", 0)
	f.IDs("n")
	f.Port()
	if f.Err == nil || f.Err.Error() != "Param 'first' is required." {
		t.Error(f.Err)
	}
}

func TestNoNamesDifferOnlyByCase(t *testing.T) {
	names, _ := filepath.Glob("*.go")
	seen := map[string]string{}
	for _, name := range names {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range file.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && file.Name.Name == "form" {
				lower := strings.ToLower(f.Name.Name)
				if other := seen[lower]; other != "" && other != f.Name.Name {
					t.Errorf("%s and %s", other, f.Name)
				}
				seen[lower] = f.Name.Name
			}
		}
	}
}
