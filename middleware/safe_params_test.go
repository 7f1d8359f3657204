package middleware_test

import (
	"net/http"
	"slices"
	"testing"

	"github.com/pharos-registry/pharos/middleware"
)

func TestSafeParamsOf(t *testing.T) {
	var rows []*middleware.Route
	for _, r := range middleware.DeclareSafe("value", []middleware.Route{
		{Method: http.MethodPut, Path: "/switches"},
		{Method: middleware.Any, Path: "/any"},
		{Method: http.MethodPost, Path: "/bulk/:id/apply"},
		{Method: http.MethodGet, Path: "/files/*name"},
	}) {
		rows = append(rows, &r)
	}
	safe := middleware.SafeParamsOf("/nacos", rows)
	for _, c := range []struct {
		method, path string
		declared     bool
	}{
		{http.MethodPut, "/nacos/switches", true},
		{http.MethodPut, "/nacos/switches/", true},
		{http.MethodPost, "/nacos/switches", false},
		{http.MethodDelete, "/nacos/any", true},
		{http.MethodPost, "/nacos/bulk/7/apply", true},
		{http.MethodPost, "/nacos/bulk/7", false},
		{http.MethodPost, "/nacos/bulk/7/undo", false},
		{http.MethodGet, "/nacos/files/a/b", true},
		{http.MethodGet, "/nacos/unknown", false},
	} {
		got := safe(c.method, c.path)
		if slices.Contains(got, "value") != c.declared || !slices.Contains(got, "dataId") {
			t.Errorf("%s %s: got %v; want dataId, and value only if %t", c.method, c.path, got, c.declared)
		}
	}
}
