// Package traffic implements the HTTP handlers for Sentinel, Dubbo and Spring Cloud Gateway traffic
// rules.
package traffic

import (
	"net/http"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/mask"
	"github.com/pharos-registry/pharos/service/governance/rules"
	"github.com/pharos-registry/pharos/service/namespace"
)

// Deps holds the dependencies of the handlers.
type Deps struct {
	Rules        *rules.Service
	Config       *config.Service
	Namespaces   *namespace.Service
	Masker       *mask.Masker
	NoParamCheck bool
}

type handlers struct{ Deps }

// safeParams are the parameters of this package's routes whose values may be logged.
const safeParams = "callers expect kind preset"

// Routes returns the routes under /v3/admin/governance/rule. Access to a rule requires permission
// on the config that stores it.
func Routes(d Deps) []middleware.Route {
	const get, post, del = http.MethodGet, http.MethodPost, http.MethodDelete
	const base, resource = "/v3/admin/governance/rule", middleware.ConfigResource
	const encoded = 3*rules.MaxBytes + 16384 // each byte may be percent-encoded
	a := &handlers{d}
	read, write := middleware.Manage(middleware.Read, resource), middleware.Manage(middleware.Write, resource)
	readEach := middleware.ManageEach(middleware.Read, resource)
	return middleware.DeclareSafe(safeParams, dialect.V3Rows(middleware.Config, []middleware.Route{
		{Method: get, Path: base + "/kinds", Access: readEach, Do: a.listKinds},
		{Method: get, Path: base + "/list", Access: readEach, Do: a.list},
		{Method: get, Path: base, Access: read, Do: a.getRule},
		{Method: post, Path: base + "/preview", Access: read, MaxBody: encoded, Do: a.preview},
		{Method: post, Path: base, Access: write, MaxBody: encoded, Proposes: true, Action: "rule", Do: a.publish},
		{Method: del, Path: base, Access: write, Proposes: true, Action: "rule", Do: a.remove},
	}))
}
