package controller_test

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/controller"
	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/middleware"
)

// TestRouteRegistration checks that each path becomes its own route, and that a disabled module
// keeps only its v3 routes.
func TestRouteRegistration(t *testing.T) {
	row := func(m middleware.Module, paths ...string) []middleware.Route {
		return []middleware.Route{{
			Method: http.MethodGet, Paths: paths, Module: m, Dialect: dialect.V2, Access: middleware.Access{Class: middleware.Public},
			Do: func(q *middleware.Request) (any, error) { return q.Route.Path, nil },
		}}
	}
	api, err := controller.New(controller.Options{Off: middleware.Naming, Guard: &middleware.Guard{}, Log: slog.New(slog.DiscardHandler)},
		row(middleware.Config, "/a", "/b"), row(middleware.Naming, "/c"), dialect.V3Rows(middleware.Naming, row(middleware.Naming, "/d")))
	if err != nil {
		t.Fatal(err)
	}
	for target, want := range map[string]string{"/a": `"data":"/a"`, "/b": `"data":"/b"`, "/c": `"status":404`, "/d": "naming module is disabled"} {
		w := httptest.NewRecorder()
		api.ServeHTTP(w, httptest.NewRequest(http.MethodGet, target, nil))
		if !strings.Contains(w.Body.String(), want) {
			t.Errorf("%s: %s, want %s", target, w.Body, want)
		}
	}
}
