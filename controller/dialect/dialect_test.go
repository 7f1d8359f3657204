package dialect_test

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/gin-gonic/gin"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/peers"
)

var dialects = map[string]middleware.Dialect{
	"V1": dialect.V1, "V1Core": dialect.V1Core, "V1cs": dialect.V1cs,
	"V2": dialect.V2, "V2Bare": dialect.V2Bare, "V2Catalog": dialect.V2Catalog, "V2cs": dialect.V2cs, "V2csBare": dialect.V2csBare,
	"V3": dialect.V3, "V3Auth": dialect.V3Auth, "V3Login": dialect.V3Login, "V3Bare": dialect.V3Bare,
}

// render runs dialect d on a value or an error. It returns the status and body as one string, and
// the headers.
func render(d middleware.Dialect, header http.Header, v any) (string, http.Header) {
	gin.SetMode(gin.ReleaseMode)
	w := httptest.NewRecorder()
	c, _ := gin.CreateTestContext(w)
	c.Request = httptest.NewRequest(http.MethodGet, "/", nil)
	maps.Copy(c.Request.Header, header)
	err, failed := v.(error)
	if failed {
		v = nil
	}
	d(&middleware.Request{Gin: c, Route: &middleware.Route{}}, v, err)
	return fmt.Sprint(w.Code, " ", w.Body), w.Header()
}

func TestDialectOutput(t *testing.T) {
	missing := service.Wrap(service.ParamMissing, &form.MissingError{Name: "p", Kind: "int"}, "no p")
	for _, x := range []struct {
		v    any
		want map[string]string // keyed by dialect names; "" covers the rest
	}{
		{"<a>", map[string]string{
			"V1 V1Core V1cs V2Bare V3Login V3Bare": `200 <a>`,
			"V2csBare":                             `200 "<a>"`,
			"":                                     `200 {"code":0,"message":"success","data":"<a>"}`,
		}},
		{service.Errorf(service.NotFound, "gone"), map[string]string{
			"V1 V2Catalog":               `404 gone`,
			"V1Core V1cs V3Auth V3Login": `404 caused: gone;`,
			"V2Bare":                     `500 {"code":500,"message":"caused: gone;","data":null}`,
			"":                           `404 {"code":20004,"message":"resource not found","data":"gone"}`,
		}},
		{missing, map[string]string{
			"V1 V2Catalog":          `400 Parameter 'p' is missing`,
			"V1Core V3Auth V3Login": `500 caused: no p;`,
			"V1cs":                  `500 caused: Required request parameter &#39;p&#39; for method parameter type int is not present;`,
			"V2Bare":                `500 {"code":500,"message":"caused: no p;","data":null}`,
			"":                      `400 {"code":10000,"message":"parameter missing","data":"no p"}`,
		}},
		{&middleware.BareError{Status: http.StatusBadRequest, Msg: "illegal"}, map[string]string{"": "400 illegal\r\n"}},
		{math.NaN(), map[string]string{"": "500 internal error"}},
	} {
		for name, d := range dialects {
			want := x.want[""]
			for names, text := range x.want {
				if slices.Contains(strings.Fields(names), name) {
					want = text
				}
			}
			if got, _ := render(d, nil, x.v); got != want {
				t.Errorf("%s of %v: %q, want %q", name, x.v, got, want)
			}
		}
	}
}

func TestResponsesAreSafe(t *testing.T) {
	cause := errors.New("a private path")
	for name, d := range dialects {
		for _, err := range []error{cause, service.Wrap(service.Unavailable, cause, "later")} {
			if got, _ := render(d, nil, err); strings.Contains(got, "private") {
				t.Errorf("%s shows the cause: %s", name, got)
			}
		}
		_, h := render(d, http.Header{"Accept": {"text/html"}}, "<script>")
		if strings.HasPrefix(h.Get("Content-Type"), "text/html") && !strings.Contains(h.Get("Content-Security-Policy"), "sandbox") {
			t.Errorf("%s lets a browser run a text: %v", name, h)
		}
		if (h.Get("Cache-Control") == "no-store") != strings.HasPrefix(name, "V3") {
			t.Errorf("%s: Cache-Control is %q", name, h.Get("Cache-Control"))
		}
	}
}

func TestConsoleErrorKeys(t *testing.T) {
	for _, x := range []struct {
		err         error
		status, key string
	}{
		{service.Errorf(service.Stale, "x"), "409", `"conflict"`},
		{service.Errorf(service.BadParam, "x").Keyed("own", "a", "b"), "400", `"own","params":{"a":"b"}`},
		{service.Errorf(service.BadParam, "x").Because("too_long", "limit", 3).At("name"), "400", `"invalid","params":{"field":"name","limit":"3","reason":"too_long"}`},
		{service.Errorf(service.BadParam, "x").At("name").Keyed("own"), "400", `"own","params":{"field":"name"}`},
		{&middleware.PageError{Status: http.StatusForbidden, Code: service.Forbidden, NeedsAdmin: true}, "403", `"forbidden","params":{"action":"","reason":"needs_admin"`},
		{&middleware.PageError{Status: http.StatusForbidden, Code: service.Unauthorized}, "401", `"login"`},
		{&form.ConversionError{Value: "x"}, "400", `"invalid"`},
		{dialect.NotFoundV3("x"), "404", `"not_found"`},
		{errors.New("x"), "500", `"internal"`},
	} {
		got, _ := render(dialect.V3, http.Header{"X-Console": {"1"}}, x.err)
		if !strings.HasPrefix(got, x.status) || !strings.Contains(got, `"error":{"key":`+x.key) {
			t.Errorf("%s, want %s with the key %s", got, x.status, x.key)
		}
	}
}

func TestGather(t *testing.T) {
	for page, want := range map[int][]int{0: {}, 1: {1, 2}, 2: {3}, 3: {}} { // with three rows per node, only the first three overall are reliable
		got := dialect.Gather(peers.Rows[int]{Total: 9, Rows: []int{2, 8, 9, 1, 3, 4}}, 3, page, 2, func(a, b int) int { return a - b }, nil)
		if !reflect.DeepEqual(got.PageItems, want) || got.PagesAvailable != 5 {
			t.Errorf("page %d: %+v, want %v", page, got, want)
		}
	}
}

func TestExtRowsWithSeveralPaths(t *testing.T) {
	var got []string
	for _, r := range dialect.ExtRows(middleware.Core, []middleware.Route{{Path: "/a", Paths: []string{"/b"}}, {Paths: middleware.Below("/c", "/d")("/e")}}) {
		got = append(append(got, r.Path), r.Paths...)
	}
	if want := []string{"/v3/console/ext/a", "/v3/console/ext/b", "/v3/console/ext/c/e", "/v3/console/ext/d/e"}; !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}
