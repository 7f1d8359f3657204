package registry

import (
	"net/http"
	"slices"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/registry/browse"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/config/listeners"
	"github.com/pharos-registry/pharos/service/console/bulk"
	"github.com/pharos-registry/pharos/service/console/lists"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/naming/health"
	"github.com/pharos-registry/pharos/service/operations/nodes"
)

// ConsoleDeps holds the dependencies of the Pharos console handlers.
type ConsoleDeps struct {
	Naming    *naming.Service
	Nodes     *nodes.Service
	Peers     *peers.Nodes
	Auth      *auth.Service
	Listeners *listeners.Service // nil if the config module is disabled
	Causes    *health.Causes     // explains why instances are unhealthy
	Acts      *bulk.Acts         // applies changes to instances

	Availability lists.Availability

	MaxMetadata  int // maximum length of instance metadata in characters
	NoParamCheck bool
}

// ConsoleRoutes returns the service discovery routes of the Pharos console. It also registers peer
// query handlers, so it must be called before the node starts serving.
func ConsoleRoutes(d ConsoleDeps) []middleware.Route {
	const get, put = http.MethodGet, http.MethodPut
	base := Deps{Naming: d.Naming, MaxMetadata: d.MaxMetadata, NoParamCheck: d.NoParamCheck} // enough for switches and validation
	op := &operatorHandlers{base}
	pages := browse.Routes(browse.Deps{
		Naming: d.Naming, Nodes: d.Nodes, Peers: d.Peers, Auth: d.Auth, Listeners: d.Listeners, Causes: d.Causes, Acts: d.Acts, Availability: d.Availability,
	})
	return middleware.DeclareSafe(safeParams, base.withDefaults(dialect.V3, dialect.ExtRows(middleware.Naming, slices.Concat(pages, []middleware.Route{
		{Method: get, Path: "/switches", Access: middleware.Manage(middleware.Read, "naming/switches"), Do: op.listSwitches},
		{Method: put, Path: "/switches", Access: switchWrite, Do: op.setListedSwitch},
	}))))
}
