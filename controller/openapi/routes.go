// Package openapi serves an OpenAPI 3.1 description of the HTTP API. Paths, permissions and
// envelopes come from the running server's route table. Parameters and response schemas come from
// handlers.json, which test/openapi infers from the handlers' source. Summaries and descriptions
// come from the api*.txt files next to the routes.
package openapi

import (
	"net/http"
	"sync"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/middleware"
)

// Deps holds the dependencies of the handlers.
type Deps struct {
	Table       func() []*middleware.Route // returns the route table; called on the first request
	Version     string
	ContextPath string // "/nacos", or "" for the root
}

// Routes returns the route that serves /openapi.json.
func Routes(d Deps) []middleware.Route {
	rendered := sync.OnceValues(d.render)
	return []middleware.Route{{
		Method: http.MethodGet, Path: "/openapi.json", Dialect: dialect.V1Core, Access: middleware.Access{Class: middleware.Public},
		Do: func(*middleware.Request) (any, error) {
			b, err := rendered()
			return middleware.Raw{ContentType: middleware.JSON, Body: b}, err
		},
	}}
}
