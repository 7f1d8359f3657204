package middleware

import (
	"bytes"
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/service"
)

// A route with an incomplete Access must be rejected at startup, because it would be unprotected.
func TestRouteCheck(t *testing.T) {
	valid := Manage(Write, ConfigResource)
	for _, tt := range []struct {
		name     string
		access   Access
		variants []Variant
		want     error
	}{
		{"public", Access{Class: Public}, nil, nil},
		{"complete with a variant", valid, []Variant{{"beta", "true", valid}}, nil},
		{"no class", Access{Action: Write, Resource: ConfigResource}, nil, ErrNoAccess},
		{"no action", Access{Class: Client, Resource: ConfigResource}, nil, ErrNoAccess},
		{"no resource", Access{Class: Client, Action: Read}, nil, ErrNoAccess},
		{"incomplete variant", valid, []Variant{{"beta", "true", Access{}}}, ErrNoAccess},
		{"protected variant of a public route", Access{Class: Public}, []Variant{{"beta", "true", valid}}, ErrNoAccess},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := Route{Access: tt.access, Variants: tt.variants, Dialect: func(*Request, any, error) {}, Do: func(*Request) (any, error) { return "ok", nil }}
			if err := r.Check(); !errors.Is(err, tt.want) {
				t.Errorf("got error %v, want %v", err, tt.want)
			}
			r.Do = nil
			if r.Check() == nil {
				t.Error("a route without a handler was accepted")
			}
		})
	}
}

// The details of a panic go to the log, never to the client.
func TestRecoverLogsPanic(t *testing.T) {
	var log bytes.Buffer
	route := &Route{Method: http.MethodGet, Path: "/x"}
	h := Chain(route, func(*Request) (any, error) { panic("private detail") }, Recover(slog.New(slog.NewTextHandler(&log, nil))))
	if v, err := h(&Request{}); v != nil || !service.Is(err, service.Internal) || err == nil || err.Error() != "internal error" {
		t.Errorf("got %v and error %v, want only a generic internal error", v, err)
	}
	for _, want := range []string{"level=ERROR", "GET /x", "private detail", "route_test.go"} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("the log lacks %q: %s", want, &log)
		}
	}
}
