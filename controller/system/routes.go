// Package system implements the HTTP handlers for the server itself: health, state, settings,
// cluster membership and namespaces.
package system

import (
	"net/http"
	"slices"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/monitoring/doctor"
	"github.com/pharos-registry/pharos/service/namespace"
	"github.com/pharos-registry/pharos/service/operations/admin"
	"github.com/pharos-registry/pharos/service/operations/agreement"
	"github.com/pharos-registry/pharos/service/operations/nodes"
)

// Deps holds the dependencies of the handlers.
type Deps struct {
	Ops        *admin.Service
	Nodes      *nodes.Service
	Agreement  *agreement.Auditor // consistency checker; nil in standalone mode
	Namespaces *namespace.Service
	Probed     func() error // returns an error if readiness probes should fail
	Metrics    http.Handler // Prometheus handler; nil disables the endpoint
	SetUp      SetUp

	Unsupported *doctor.Unsupported // records requests for missing features; may be nil

	ContextPath string // "/nacos", or "" for the root
}

// SetUp provides the server configuration that the API exposes. It is unrelated to first-time
// setup.
type SetUp struct {
	State    func() map[string]*string // returns the response of the server/state endpoint
	Settings func() Settings           // returns the effective settings; nil if they are not exposed
	ConfDir  string                    // directory of the announcement and guide files
}

// Access rules for the routes.
//
//nolint:gochecknoglobals // read-only table
var (
	publicAccess   = middleware.Access{Class: middleware.Public}
	adminRead      = middleware.Manage(middleware.Read, "nacos/admin")
	adminWrite     = middleware.Manage(middleware.Write, "nacos/admin")
	clusterRead    = middleware.Manage(middleware.Read, "/v1/core/cluster")
	clusterWrite   = middleware.Manage(middleware.Write, "/v1/core/cluster")
	loaderRead     = middleware.Manage(middleware.Read, "/v2/core/loader")
	loaderWrite    = middleware.Manage(middleware.Write, "/v2/core/loader")
	namespaceRead  = middleware.Manage(middleware.Read, "console/namespaces")
	namespaceWrite = middleware.Manage(middleware.Write, "console/namespaces")

	// Any user may list the namespaces in which they have a permission.
	namespaceList = middleware.Access{Class: middleware.Management, Action: middleware.Read, Resource: "console/namespaces", Self: true}
)

// safeParams are the parameters of this package's routes whose values may be logged.
const safeParams = `
	address addresses all checkNamespaceIdExist cluster color command connectionId count customNamespaceId groupId health inherit
	keyword label loaderFactor loaderFactorStr logLevel logName namespaceDesc namespaceName namespaceShowName noteRequired
	ports protected redirectAddress show state type value`

// Routes returns the health, state, cluster and namespace routes.
func Routes(d Deps) []middleware.Route {
	nacos := slices.Concat(
		middleware.OnOneNode(slices.Concat(serverRoutes(d), clusterRoutes(d))),
		namespaceRoutes(d), v3Routes(d), adminRoutes(d), unsupportedRoutes(d.Unsupported),
	)
	return middleware.DeclareSafe(safeParams, append(nacos, consoleRoutes(d)...))
}

func serverRoutes(d Deps) []middleware.Route {
	const get = http.MethodGet
	a := &serverHandlers{d}
	rows := []middleware.Route{
		{Method: get, Path: "/v1/console/health/liveness", Dialect: dialect.V1, Access: publicAccess, Do: liveness("OK")},
		{Method: get, Path: "/v1/console/health/readiness", Dialect: dialect.V1, Access: publicAccess, Do: a.readiness("OK")},
		{Method: get, Path: "/v2/console/health/liveness", Dialect: dialect.V2, Access: publicAccess, Do: liveness("ok")},
		{Method: get, Path: "/v2/console/health/readiness", Dialect: dialect.V2, Access: publicAccess, Do: a.readiness("ok")},

		{Method: get, Path: "/v1/console/server/state", Dialect: dialect.V1Core, Access: publicAccess, Do: a.state},
		{Method: get, Path: "/v1/console/server/announcement", Dialect: dialect.V1Core, Access: publicAccess, Do: a.announcement},
		{Method: get, Path: "/v1/console/server/guide", Dialect: dialect.V1Core, Access: publicAccess, Do: a.guide},

		{Method: get, Path: "/actuator", Dialect: dialect.V1Core, Access: publicAccess, Do: a.actuator},
		{Method: get, Path: "/actuator/health", Dialect: dialect.V1Core, Access: publicAccess, Do: a.health},
	}
	if d.Metrics != nil {
		rows = append(rows, middleware.Route{Method: get, Path: "/actuator/prometheus", Dialect: dialect.V1Core, Access: publicAccess, Do: a.metrics})
	}
	return rows
}

func clusterRoutes(d Deps) []middleware.Route {
	const get, post, put, del = http.MethodGet, http.MethodPost, http.MethodPut, http.MethodDelete
	const v1, v2 = "/v1/core/", "/v2/core/"
	c, o, l := &memberHandlers{d}, &operatorHandlers{d}, &loaderHandlers{d}
	return []middleware.Route{
		{Method: get, Path: "/serverlist", Dialect: dialect.V1Core, Access: publicAccess, Do: c.serverList},

		{Method: get, Path: v1 + "cluster/self", Dialect: dialect.V1Core, Access: clusterRead, Do: c.self},
		{Method: get, Path: v1 + "cluster/nodes", Dialect: dialect.V1Core, Access: clusterRead, Do: c.list},
		{Method: get, Path: v1 + "cluster/simple/nodes", Dialect: dialect.V1Core, Access: clusterRead, Do: c.listAddresses},
		{Method: get, Path: v1 + "cluster/health", Dialect: dialect.V1Core, Access: clusterRead, Do: c.health},
		{Method: post, Path: v1 + "cluster/report", Dialect: dialect.V1Core, Access: clusterWrite, Do: c.handleReport},
		{Method: post, Path: v1 + "cluster/switch/lookup", Dialect: dialect.V1Core, Access: clusterWrite, Do: c.switchLookup},
		{Method: post, Path: v1 + "cluster/server/leave", Dialect: dialect.V1Core, Access: clusterWrite, Do: leaveHandler("/v1/core/cluster/server/leave")},

		{Method: get, Path: v2 + "cluster/node/self", Dialect: dialect.V2, Access: adminRead, Do: c.selfV2},
		{Method: get, Path: v2 + "cluster/node/list", Dialect: dialect.V2, Access: adminRead, Do: c.listV2},
		{Method: put, Path: v2 + "cluster/node/list", Dialect: dialect.V2, Access: adminWrite, Do: c.updateV2},
		{Method: get, Path: v2 + "cluster/node/self/health", Dialect: dialect.V2, Access: adminRead, Do: c.healthV2},
		{Method: put, Path: v2 + "cluster/lookup", Dialect: dialect.V2, Access: adminWrite, Do: c.switchLookupV2},
		{Method: del, Path: v2 + "cluster/nodes", Dialect: dialect.V2Bare, Access: adminWrite, Do: leaveV2},

		{Method: get, Path: v1 + "ops/divergence", Dialect: dialect.V1Core, Access: adminRead, Do: o.getDivergence},
		{Method: get, Path: v1 + "ops/idInfo", Dialect: dialect.V1Core, Access: publicAccess, Do: o.ids},
		{Method: get, Path: v2 + "ops/ids", Dialect: dialect.V2Bare, Access: publicAccess, Do: o.idsV2},
		{Method: post, Path: v1 + "ops/raft", Dialect: dialect.V1Core, Access: adminWrite, Do: o.runRaftCommand},
		{Method: post, Path: v2 + "ops/raft", Dialect: dialect.V2Bare, Access: adminWrite, Do: o.runRaftCommand},
		{Method: put, Path: v1 + "ops/log", Dialect: dialect.V1Core, Access: adminWrite, Do: o.setLogLevel},
		{Method: put, Path: v2 + "ops/log", Dialect: dialect.V2Bare, Access: adminWrite, Do: o.setLogLevelV2},

		{Method: get, Path: v2 + "loader/current", Dialect: dialect.V2Bare, Access: loaderRead, Do: l.listConnections},
		{Method: get, Path: v2 + "loader/cluster", Dialect: dialect.V2Bare, Access: loaderRead, Do: l.listLoads},
		{Method: get, Path: v2 + "loader/reloadCurrent", Dialect: dialect.V2Bare, Access: loaderWrite, Do: l.shedConnections},
		{Method: get, Path: v2 + "loader/smartReloadCluster", Dialect: dialect.V2Bare, Access: loaderWrite, Do: l.balance},
		{Method: get, Path: v2 + "loader/reloadClient", Dialect: dialect.V2Bare, Access: loaderWrite, Do: l.redirect},
	}
}

func namespaceRoutes(d Deps) []middleware.Route {
	const get, post, put, del = http.MethodGet, http.MethodPost, http.MethodPut, http.MethodDelete
	const v1, v2 = "/v1/console/namespaces", "/v2/console/namespace"
	a := &namespaceHandlers{d}
	return []middleware.Route{
		{Method: get, Path: v1, Dialect: dialect.V1Core, Access: namespaceList, Do: a.getOrList},
		{Method: post, Path: v1, Dialect: dialect.V1Core, Access: namespaceWrite, Do: a.create},
		{Method: put, Path: v1, Dialect: dialect.V1Core, Access: namespaceWrite, Do: a.update},
		{Method: del, Path: v1, Dialect: dialect.V1Core, Access: namespaceWrite, Do: a.remove},

		{Method: get, Path: v2 + "/list", Dialect: dialect.V2, Access: namespaceList, Do: a.listV2},
		{Method: get, Path: v2, Dialect: dialect.V2, Access: namespaceRead, Do: a.getV2},
		{Method: post, Path: v2, Dialect: dialect.V2, Access: namespaceWrite, Do: a.createV2},
		{Method: put, Path: v2, Dialect: dialect.V2, Access: namespaceWrite, Do: a.updateV2},
		{Method: del, Path: v2, Dialect: dialect.V2, Access: namespaceWrite, Do: a.remove},
	}
}

// v3Routes returns the routes of the Nacos 3 console.
func v3Routes(d Deps) []middleware.Route {
	const get, post, put, del = http.MethodGet, http.MethodPost, http.MethodPut, http.MethodDelete
	const server3, space, cluster = "/v3/console/server/", "/v3/console/core/namespace", "/v3/console/core/cluster/"
	s, n, c := &serverHandlers{d}, &namespaceHandlers{d}, &memberHandlers{d}
	rows := []middleware.Route{
		{Method: get, Path: "/v3/console/health/liveness", Access: publicAccess, OneNode: true, Do: liveness("ok")},
		{Method: get, Path: "/v3/console/health/readiness", Access: publicAccess, OneNode: true, Do: s.readiness("ok")},
		{Method: get, Path: server3 + "state", Dialect: dialect.V3Bare, Access: publicAccess, OneNode: true, Do: s.stateV3},
		{Method: get, Path: server3 + "announcement", Access: publicAccess, Do: s.announcementV3},
		{Method: get, Path: server3 + "guide", Access: publicAccess, Do: dialect.Unwrapped(s.guide)},

		{Method: get, Path: space + "/list", Access: namespaceList, Do: n.listV3},
		{Method: get, Path: space, Access: namespaceRead, Do: n.getV3},
		{Method: get, Path: space + "/exist", Access: namespaceList, Do: n.existsV3},
		{Method: post, Path: space, Access: namespaceWrite, Do: n.createV3},
		{Method: put, Path: space, Access: namespaceWrite, Do: n.updateV2},
		{Method: del, Path: space, Access: namespaceWrite, Do: n.remove},

		{Method: get, Path: cluster + "nodes", Access: clusterRead, OneNode: true, Do: c.listV3},
		{Method: post, Path: cluster + "server/leave", Access: clusterWrite, Do: unsupported(d.Unsupported, "to remove a node, change the cluster's member list")},
	}
	return dialect.V3Rows(middleware.Core, rows)
}

// adminRoutes returns the routes under /v3/admin/core.
func adminRoutes(d Deps) []middleware.Route {
	const get, post, put, del = http.MethodGet, http.MethodPost, http.MethodPut, http.MethodDelete
	const core = "/v3/admin/core/"
	s, n, c, o, l := &serverHandlers{d}, &namespaceHandlers{d}, &memberHandlers{d}, &operatorHandlers{d}, &loaderHandlers{d}
	return dialect.ProgramRows(middleware.Core, []middleware.Route{
		{Method: get, Path: core + "state", Access: publicAccess, OneNode: true, Do: s.stateV3},
		{Method: get, Path: core + "state/liveness", Access: publicAccess, OneNode: true, Do: liveness("ok")},
		{Method: get, Paths: []string{core + "state/readiness", core + "ops/readiness"}, Access: publicAccess, OneNode: true, Do: s.readiness("ok")}, // the maintainer SDK uses ops/readiness

		{Method: get, Path: core + "namespace/list", Access: namespaceList, Do: n.listV3},
		{Method: get, Path: core + "namespace/check", Access: namespaceList, Do: n.countByID},
		{Method: get, Path: core + "namespace", Access: namespaceRead, Do: n.getV3},
		{Method: post, Path: core + "namespace", Access: namespaceWrite, Do: n.createAsAdmin},
		{Method: put, Path: core + "namespace", Access: namespaceWrite, Do: n.updateAsAdmin},
		{Method: del, Path: core + "namespace", Access: namespaceWrite, Do: n.remove},

		{Method: get, Path: core + "cluster/node/self", Access: adminRead, OneNode: true, Do: c.selfV2},
		{Method: get, Path: core + "cluster/node/list", Access: adminRead, OneNode: true, Do: c.listV2},
		{Method: put, Path: core + "cluster/node/list", Access: adminWrite, OneNode: true, Do: c.updateV2},
		{Method: put, Path: core + "cluster/lookup", Access: adminWrite, OneNode: true, Do: c.switchLookupV2},

		{Method: get, Path: core + "ops/ids", Access: adminRead, OneNode: true, Do: dialect.Unwrapped(o.idsV2)},
		{Method: post, Path: core + "ops/raft", Access: adminWrite, OneNode: true, Do: o.runRaftCommandV3},
		{Method: put, Path: core + "ops/log", Access: adminWrite, OneNode: true, Do: dialect.Saying(nil, o.setLogLevelV3)},

		{Method: get, Path: core + "loader/current", Access: loaderRead, OneNode: true, Do: l.listConnections},
		{Method: get, Path: core + "loader/cluster", Access: loaderRead, OneNode: true, Do: l.listLoadsV3},
		{Method: post, Path: core + "loader/reloadCurrent", Access: loaderWrite, OneNode: true, Do: dialect.Saying(nil, l.shedConnections)},
		{Method: post, Path: core + "loader/smartReloadCluster", Access: loaderWrite, OneNode: true, Do: l.balanceV3},
		{Method: post, Path: core + "loader/reloadClient", Access: loaderWrite, OneNode: true, Do: dialect.Saying(nil, l.redirect)},
	})
}

// consoleRoutes returns the routes of the Pharos console.
func consoleRoutes(d Deps) []middleware.Route {
	n, s, c := &namespaceHandlers{d}, &serverHandlers{d}, &memberHandlers{d}
	return dialect.ExtRows(middleware.Core, []middleware.Route{
		{Method: http.MethodGet, Path: "/namespace/policies", Access: namespaceList, Do: n.listPolicies},
		{Method: http.MethodPut, Path: "/namespace/policy", Access: namespaceWrite.OrOwner(), Do: n.setPolicy},
		{Method: http.MethodGet, Path: "/settings", Access: adminRead, OneNode: true, Do: s.getSettings},
		{Method: http.MethodGet, Path: "/cluster", Access: clusterRead, Do: c.clusterStatus},
		{Method: http.MethodGet, Path: "/cluster/compared", Access: clusterRead, Do: c.compareNodes},
	})
}
