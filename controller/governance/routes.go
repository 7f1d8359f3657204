// Package governance implements the HTTP handlers for catalog entries, dependencies, service
// rollouts, rollout plans and intentions.
package governance

import (
	"log/slog"
	"net/http"
	"slices"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/console/lists"
	"github.com/pharos-registry/pharos/service/console/live"
	"github.com/pharos-registry/pharos/service/governance/callers"
	"github.com/pharos-registry/pharos/service/governance/catalog"
	"github.com/pharos-registry/pharos/service/governance/intention"
	"github.com/pharos-registry/pharos/service/governance/rollout"
	"github.com/pharos-registry/pharos/service/governance/usage"
	"github.com/pharos-registry/pharos/service/namespace"
	"github.com/pharos-registry/pharos/service/naming"
)

// Deps holds the dependencies of the handlers.
type Deps struct {
	Catalog *catalog.Service // manages catalog entries
	Usage   *usage.Service
	Naming  *naming.Service
	Peers   *peers.Nodes
	Auth    *auth.Service
	Gate    *intention.Gate // enforces intentions; may be nil
	Log     *slog.Logger

	Namespaces   *namespace.Service // limits the visible history; may be nil
	Availability lists.Availability
}

type handlers struct {
	Deps

	callers       *callers.Service
	subscriptions *live.Subscriptions
}

// safeParams are the parameters of this package's routes whose values may be logged.
const safeParams = `
	all allow client clusterName contacts criticality days default deny depth description dubbo focus force format grace groupBy
	guard healthPort id instances ip kind lifecycle links mode others owner port revision seconds sentinelApp sentinelResources share
	successor sunset tag tags team timeout to unowned weight`

// Routes returns the catalog and dependency routes under /v3/admin/governance, and the console's
// dependency graph. It also registers a peer query handler, so it must be called before the node
// starts serving.
func Routes(d Deps) []middleware.Route {
	const get, put, del = http.MethodGet, http.MethodPut, http.MethodDelete
	const base = "/v3/admin/governance"
	a := &handlers{d, callers.New(d.Naming, d.Usage, d.Gate, d.Peers), live.NewSubscriptions(d.Naming, d.Peers, d.Auth, d.Usage.MayRegister)}
	read, write := middleware.Manage(middleware.Read, middleware.NamingResource), middleware.Manage(middleware.Write, middleware.NamingResource)
	each := middleware.ManageEach(middleware.Read, middleware.NamingResource)
	return middleware.DeclareSafe(safeParams, slices.Concat(
		dialect.V3Rows(middleware.Naming, []middleware.Route{
			{Method: get, Path: base + "/card", Access: read, Do: a.getCatalogEntry},
			{Method: put, Path: base + "/card", Access: write, Do: a.saveCatalogEntry},
			{Method: del, Path: base + "/card", Access: write, Do: a.removeCatalogEntry},
			{Method: get, Path: base + "/card/history", Access: read, Do: a.catalogEntryHistory},
			{Method: get, Path: base + "/card/list", Access: each, Do: a.listCatalog},
			{Method: get, Path: base + "/card/export", Access: each, Do: a.exportCatalog},
			{Method: get, Path: base + "/dependency", Access: read, Do: a.getDependencies},
		}),
		dialect.V3Rows(middleware.Core, []middleware.Route{ // available with either module
			{Method: get, Path: base + "/findings", Access: each, Do: a.getFindings},
			{Method: get, Path: base + "/dependency/export", Access: each, Do: a.exportDependencies},
		}),
		dialect.ExtRows(middleware.Naming, []middleware.Route{
			{Method: get, Path: "/topology", Access: each, Do: a.getTopology},
			{Method: get, Path: "/callers", Access: read, Do: a.listCallers},
			{Method: get, Path: "/callers/denied", Access: each, Do: a.countDenied},
		}),
	))
}

// SteeringDeps holds the dependencies of the traffic control handlers: rollouts, rollout plans and
// intentions.
type SteeringDeps struct {
	Plans      *rollout.Service // manages rollout plans and service rollouts
	Intentions *intention.Service
	Namespaces *namespace.Service
}

type trafficHandlers struct{ SteeringDeps }

// SteeringRoutes returns the traffic control routes: service rollouts, rollout plans and
// intentions. They require permission on the service.
func SteeringRoutes(d SteeringDeps) []middleware.Route {
	const get, post, put, del = http.MethodGet, http.MethodPost, http.MethodPut, http.MethodDelete
	const base = "/v3/admin/governance"
	a := &trafficHandlers{d}
	read, write := middleware.Manage(middleware.Read, middleware.NamingResource), middleware.Manage(middleware.Write, middleware.NamingResource)
	return middleware.DeclareSafe(safeParams, dialect.V3Rows(middleware.Naming, []middleware.Route{
		{Method: get, Path: base + "/plan", Access: read, Do: a.getPlan},
		{Method: post, Path: base + "/plan", Access: write, Action: "plan-start", Do: a.startPlan},
		{Method: get, Path: base + "/plan/list", Access: read, Do: a.listPlans},
		{Method: get, Path: base + "/plan/preview", Access: read, Do: a.previewPlan},
		{Method: post, Path: base + "/plan/undo", Access: write, Action: "plan-undo", Do: a.undoPlan},
		{Method: get, Path: base + "/split", Access: read, Do: a.getRollout},
		{Method: put, Path: base + "/split", Access: write, Action: "rollout-set", Do: a.saveRollout},
		{Method: del, Path: base + "/split", Access: write, Action: "rollout-end", Do: a.endRollout},
		{Method: post, Path: base + "/split/hold", Access: write, Action: "rollout-pause", Do: a.pauseRollout},
		{Method: post, Path: base + "/split/back", Access: write, Action: "rollout-abort", Do: a.rollBackRollout},
		{Method: get, Path: base + "/split/preview", Access: read, Do: a.previewRollout},
		{Method: get, Path: base + "/split/list", Access: middleware.ManageEach(middleware.Read, middleware.NamingResource), Do: a.listRollouts},
		{Method: get, Path: base + "/intention", Access: read, Do: a.getIntentions},
		{Method: put, Path: base + "/intention", Access: write, Proposes: true, Action: "intention", Do: a.saveIntentions},
		{Method: del, Path: base + "/intention", Access: write, Proposes: true, Action: "intention", Do: a.removeIntentions},
		{Method: get, Path: base + "/intention/denied", Access: read, Do: a.listDeniedCallers},
		{Method: get, Path: base + "/intention/list", Access: middleware.ManageEach(middleware.Read, middleware.NamingResource), Do: a.listIntentions},
	}))
}
