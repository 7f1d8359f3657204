// Package registry implements the HTTP handlers for service discovery: services, instances and
// clients, in all API versions.
package registry

import (
	"net/http"
	"slices"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/governance/intention"
	"github.com/pharos-registry/pharos/service/governance/usage"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/naming/push"
	"github.com/pharos-registry/pharos/service/operations/admin"
	"github.com/pharos-registry/pharos/service/operations/nodes"
)

// Deps holds the dependencies of the handlers.
type Deps struct {
	Naming *naming.Service
	Nodes  *nodes.Service
	Ops    *admin.Service
	Pushes *push.Stats             // statistics of pushes to SDKs
	Owner  func(tag string) string // returns the node that owns a client address

	Queries    *usage.Queries
	Intentions *intention.Gate

	MaxMetadata  int  // maximum length of instance metadata in characters
	NoParamCheck bool // disables validation of names and lengths
	Gzip         bool // compresses large lists for the clients that can decode them
}

// Access rules for SDK routes and management routes.
//
//nolint:gochecknoglobals // read-only table
var (
	clientRead   = middleware.Access{Class: middleware.Client, Action: middleware.Read, Resource: middleware.NamingResource, Discovery: true}
	clientWrite  = middleware.Access{Class: middleware.Client, Action: middleware.Write, Resource: middleware.NamingResource, Discovery: true}
	clientList   = middleware.Access{Class: middleware.Client, Action: middleware.Read, Resource: middleware.NamingResource, Wide: true, Discovery: true}
	publicAccess = middleware.Access{Class: middleware.Public}

	read        = middleware.Manage(middleware.Read, middleware.NamingResource)
	write       = middleware.Manage(middleware.Write, middleware.NamingResource)
	listAccess  = middleware.Access{Class: middleware.Management, Action: middleware.Read, Resource: middleware.NamingResource, Wide: true}
	readEach    = middleware.ManageEach(middleware.Read, middleware.NamingResource)
	switchWrite = middleware.Manage(middleware.Write, "naming/switches")
	adminRead   = middleware.Manage(middleware.Read, "nacos/admin")
	adminWrite  = middleware.Manage(middleware.Write, "nacos/admin")
)

// withBareName returns a with Bare set. It is for handlers that use ServiceKeyV2, which ignores
// everything from the first "@@" in a service name.
func withBareName(a middleware.Access) middleware.Access {
	a.Bare = true
	return a
}

// withoutDiscovery returns an access rule that the discovery permission does not satisfy. It is for
// client routes that access a service's settings or change many instances.
func withoutDiscovery(a middleware.Access) middleware.Access {
	a.Discovery = false
	return a
}

// safeParams are the parameters of this package's routes whose values may be logged.
const safeParams = `
	action aggregation all app beat board checkPort client clientIP clientId cluster clusterName clusters connection count
	criticality debug detail details dom enable enabled enabledOnly entry env ephemeral expr from groupNameParam hasIpCount
	health healthy healthyOnly heartBeat host ignoreEmptyService instance instances ip items key kind label lifecycle
	logLevel logName metadata name onlyStatus owner port protectThreshold reset selector serviceNameParam state team to
	udpPort unowned useInstancePort4Check valid value weight withInstances`

// Routes returns the Nacos-compatible service discovery routes.
func Routes(d Deps) []middleware.Route {
	return middleware.DeclareSafe(safeParams, slices.Concat(v1Routes(d), v2Routes(d), v3Routes(d), clientRoutes(d), adminRoutes(d)))
}

// withDefaults assigns the routes to the naming module, and sets the dialect and parameter
// validation of those that have none.
func (d Deps) withDefaults(defaultDialect middleware.Dialect, rows []middleware.Route) []middleware.Route {
	for i := range rows {
		rows[i].Module = middleware.Naming
		if rows[i].Dialect == nil {
			rows[i].Dialect = defaultDialect
		}
		if rows[i].Validate == nil {
			rows[i].Validate = d.validateWith(false, (*validator).checkStandard)
		}
	}
	return rows
}

// v1Routes returns the routes under /v1/ns. Routes that Nacos declares without an HTTP method
// accept only GET.
func v1Routes(d Deps) []middleware.Route {
	const get, post, put, del, patch = http.MethodGet, http.MethodPost, http.MethodPut, http.MethodDelete, http.MethodPatch
	in, svc, op := &instanceHandlers{d}, &serviceHandlers{d}, &operatorHandlers{d}
	beat := newBeatHandlers(d, true, (*form.Form).ServiceKey)
	inList, batch := d.validateWith(true, (*validator).checkList), d.validateWith(true, (*validator).checkBatch)
	operator := middleware.Below("/v1/ns/operator", "/v1/ns/ops")
	rows := []middleware.Route{
		{Method: post, Path: "/v1/ns/instance", Access: clientWrite, Tag: in.distroTagV1, Short: true, Do: in.register},
		{Method: del, Path: "/v1/ns/instance", Access: clientWrite, Tag: in.distroTagV1, Do: in.deregister},
		{Method: put, Path: "/v1/ns/instance", Access: clientWrite, Do: in.update},
		{Method: patch, Path: "/v1/ns/instance", Access: clientWrite, Do: in.patch},
		{Method: get, Path: "/v1/ns/instance", Access: clientRead, Lookup: newLookup((*form.Form).ServiceKey), Do: in.instance},
		{Method: put, Path: "/v1/ns/instance/beat", Access: clientWrite, Validate: skipValidation, Tag: beat.distroTag, Copy: beat.canServeLocally, Heartbeat: always, Short: true, Do: beat.beat},
		{Method: get, Path: "/v1/ns/instance/list", Access: clientRead, Validate: inList, Lookup: newLookup((*form.Form).ServiceKey), Short: true, Do: in.list},
		{Method: get, Path: "/v1/ns/instance/statuses", Access: readEach, Do: in.statuses},
		{Method: put, Path: "/v1/ns/instance/metadata/batch", Access: withoutDiscovery(clientWrite), Validate: batch, Do: in.batchMetadata},
		{Method: del, Path: "/v1/ns/instance/metadata/batch", Access: withoutDiscovery(clientWrite), Validate: batch, Do: in.batchMetadata},

		{Method: post, Path: "/v1/ns/service", Access: withoutDiscovery(clientWrite), Do: svc.create},
		{Method: del, Path: "/v1/ns/service", Access: withoutDiscovery(clientWrite), Do: svc.remove},
		{Method: put, Path: "/v1/ns/service", Access: withoutDiscovery(clientWrite), Do: svc.update},
		{Method: get, Path: "/v1/ns/service", Access: withoutDiscovery(clientRead), Lookup: newLookup((*form.Form).DeclaredServiceKey), Do: svc.service},
		{Method: get, Path: "/v1/ns/service/list", Access: clientList, Do: svc.list},
		{Method: get, Path: "/v1/ns/service/names", Access: clientList, Do: svc.searchNames},
		{Method: get, Path: "/v1/ns/service/subscribers", Access: read, Do: svc.listSubscribers},
		{Method: get, Path: "/v1/ns/service/selector/types", Access: publicAccess, Do: selectorTypes},

		{Method: get, Path: "/v1/ns/catalog/service", Access: read, Do: svc.catalogService},
		{Method: get, Path: "/v1/ns/catalog/instances", Access: read, Do: svc.catalogInstances},
		{Method: get, Path: "/v1/ns/catalog/services", Access: listAccess, Do: svc.catalogServices},

		{Method: put, Path: "/v1/ns/cluster", Access: write, Do: svc.updateCluster},
		{Method: put, Paths: []string{"/v1/ns/health", "/v1/ns/health/instance"}, Access: write, Do: in.forceHealth},
		{Method: get, Path: "/v1/ns/health/server", Access: publicAccess, Do: op.healthServer},
		{Method: get, Path: "/v1/ns/health/checkers", Access: publicAccess, Do: healthCheckers},

		{Method: get, Paths: operator("/push/state"), Access: adminRead, OneNode: true, Do: op.getPushStats},
		{Method: get, Paths: operator("/switches"), Access: publicAccess, Do: op.getSwitches},
		{Method: put, Paths: operator("/switches"), Access: switchWrite, Do: op.setSwitch},
		{Method: get, Paths: operator("/metrics"), Access: publicAccess, OneNode: true, Do: op.metrics},
		{Method: get, Paths: operator("/distro/client"), Access: publicAccess, OneNode: true, Do: op.getOwner},
		{Method: get, Paths: operator("/servers"), Access: publicAccess, OneNode: true, Do: op.listServers},
		{Method: put, Paths: operator("/log"), Access: adminWrite, OneNode: true, Do: op.setLogLevel},
	}
	closed, standard := v1Precheck(d.Naming), d.validateWith(true, (*validator).checkStandard)
	for i := range rows {
		rows[i].Gate = closed
		if rows[i].Validate == nil {
			rows[i].Validate = standard
		}
	}
	return d.withDefaults(dialect.V1, rows)
}

// v2Routes returns the routes under /v2/ns.
func v2Routes(d Deps) []middleware.Route {
	const get, post, put, del, patch = http.MethodGet, http.MethodPost, http.MethodPut, http.MethodDelete, http.MethodPatch
	in, svc, cl, op := &instanceHandlers{d}, &serviceHandlers{d}, &clientHandlers{d}, &operatorHandlers{d}
	beat := newBeatHandlers(d, false, (*form.Form).GroupedServiceKey)
	inList, batch := d.validateWith(false, (*validator).checkList), d.validateWith(false, (*validator).checkBatch)
	catalogV2 := read
	catalogV2.NoGroup = true
	bareRead, bareWrite, bareList, bareEach, bareHealth := withBareName(clientRead), withBareName(clientWrite), withBareName(clientList), withBareName(readEach), withBareName(write)
	operator := middleware.Below("/v2/ns/operator", "/v2/ns/ops")
	rows := []middleware.Route{
		{Method: post, Path: "/v2/ns/instance", Access: bareWrite, Tag: in.distroTagV2, Short: true, Do: in.registerV2},
		{Method: del, Path: "/v2/ns/instance", Access: bareWrite, Tag: in.distroTagV2, Do: in.deregisterV2},
		{Method: put, Path: "/v2/ns/instance", Access: bareWrite, Do: in.updateV2},
		{Method: patch, Path: "/v2/ns/instance", Access: clientWrite, Do: in.patchV2},
		{Method: get, Path: "/v2/ns/instance", Access: bareRead, Lookup: newLookup((*form.Form).BoundServiceKey), Do: in.instanceV2},
		{Method: get, Path: "/v2/ns/instance/list", Access: bareRead, Validate: inList, Lookup: newLookup((*form.Form).BoundServiceKey), Short: true, Do: in.listV2},
		{Method: put, Path: "/v2/ns/instance/beat", Access: clientWrite, Validate: skipValidation, Tag: beat.distroTag, Copy: beat.canServeLocally, Heartbeat: always, Short: true, Do: beat.beat},
		{Method: middleware.Any, Path: "/v2/ns/instance/statuses/:key", Access: bareEach, Do: in.statusesV2},
		{Method: put, Path: "/v2/ns/instance/metadata/batch", Access: withoutDiscovery(bareWrite), Validate: batch, Do: in.batchMetadataV2},
		{Method: del, Path: "/v2/ns/instance/metadata/batch", Access: withoutDiscovery(bareWrite), Validate: batch, Do: in.batchMetadataV2},

		{Method: post, Path: "/v2/ns/service", Access: withoutDiscovery(bareWrite), Do: svc.createV2},
		{Method: del, Path: "/v2/ns/service", Access: withoutDiscovery(bareWrite), Do: svc.removeV2},
		{Method: put, Path: "/v2/ns/service", Access: withoutDiscovery(bareWrite), Do: svc.updateV2},
		{Method: get, Path: "/v2/ns/service", Access: withoutDiscovery(bareRead), Lookup: newLookup((*form.Form).BoundServiceKey), Do: svc.serviceV2},
		{Method: get, Path: "/v2/ns/service/list", Access: bareList, Do: svc.listV2},
		{Method: middleware.Any, Path: "/v2/ns/catalog/instances", Dialect: dialect.V2Catalog, Access: catalogV2, Do: svc.catalogInstancesV2},

		{Method: get, Path: "/v2/ns/client/list", Access: adminRead, Do: cl.list},
		{Method: get, Path: "/v2/ns/client", Access: adminRead, Do: cl.client},
		{Method: get, Path: "/v2/ns/client/publish/list", Access: adminRead, Do: cl.listPublications},
		{Method: get, Path: "/v2/ns/client/subscribe/list", Access: adminRead, Do: cl.listSubscriptions},
		{Method: get, Path: "/v2/ns/client/service/publisher/list", Access: adminRead, Do: cl.listPublishers},
		{Method: get, Path: "/v2/ns/client/service/subscriber/list", Access: adminRead, Do: cl.listSubscribers},

		{Method: put, Paths: []string{"/v2/ns/health", "/v2/ns/health/instance"}, Access: bareHealth, Do: in.forceHealthV2},

		{Method: get, Paths: operator("/switches"), Access: publicAccess, Do: op.getSwitches},
		{Method: put, Paths: operator("/switches"), Access: switchWrite, Do: op.setSwitchV2},
		{Method: get, Paths: operator("/metrics"), Access: publicAccess, OneNode: true, Do: op.metricsV2},
	}
	return d.withDefaults(dialect.V2, rows)
}

// v3Routes returns the service and instance routes of the Nacos 3 console.
func v3Routes(d Deps) []middleware.Route {
	const get, post, put, del = http.MethodGet, http.MethodPost, http.MethodPut, http.MethodDelete
	const service, instance = "/v3/console/ns/service", "/v3/console/ns/instance"
	in, svc := &instanceHandlers{d}, &serviceHandlers{d}
	bareRead, bareWrite := withBareName(read), withBareName(write)
	return d.withDefaults(dialect.V3, dialect.V3Rows(middleware.Naming, []middleware.Route{
		{Method: post, Path: service, Access: bareWrite, Do: svc.createV2},
		{Method: put, Path: service, Access: bareWrite, Do: svc.updateV3},
		{Method: del, Path: service, Access: bareWrite, Do: svc.removeV2},
		{Method: get, Path: service, Access: bareRead, Do: svc.serviceV3(func(k naming.Key) (*naming.View, error) { return requireServiceV3(d.Naming, k) })},
		{Method: get, Path: service + "/list", Access: listAccess, Do: svc.listV3(func(v *naming.View) any { return newServiceWithInstances(v) })},
		{Method: get, Path: service + "/subscribers", Access: bareRead, Do: svc.listSubscribersV3},
		{Method: get, Path: service + "/selector/types", Access: publicAccess, Do: selectorTypesV3},
		{Method: put, Path: service + "/cluster", Access: bareWrite, Do: svc.updateClusterV3},

		{Method: get, Path: instance + "/list", Access: bareRead, Validate: d.validateWith(false, (*validator).checkList), Do: in.listV3},
		{Method: post, Path: instance, Access: bareWrite, Tag: in.distroTagV2, Do: in.registerV2},
		{Method: put, Path: instance, Access: bareWrite, Action: "instance", Do: in.updateV3},
		{Method: del, Path: instance, Access: bareWrite, Tag: in.distroTagV2, Action: "instance", Do: in.deregisterV2},
	}))
}

// clientRoutes returns the routes under /v3/client/ns, for applications without an SDK.
func clientRoutes(d Deps) []middleware.Route {
	const instance = "/v3/client/ns/instance"
	in := &instanceHandlers{d}
	return d.withDefaults(dialect.V3, dialect.ProgramRows(middleware.Naming, []middleware.Route{
		{Method: http.MethodPost, Path: instance, Access: withBareName(clientWrite), Tag: in.distroTagV2, Copy: in.canRenewLocally, Heartbeat: isRenewal, Do: in.registerOrRenew},
		{Method: http.MethodDelete, Path: instance, Access: withBareName(clientWrite), Tag: in.distroTagV2, Do: in.deregisterV2},
		{Method: http.MethodGet, Path: instance + "/list", Access: withBareName(clientRead), Validate: d.validateWith(false, (*validator).checkList), Lookup: newLookup((*form.Form).ServiceKeyV2), Do: in.listForConsumer},
	}))
}

// adminRoutes returns the routes under /v3/admin/ns.
func adminRoutes(d Deps) []middleware.Route {
	const get, post, put, del = http.MethodGet, http.MethodPost, http.MethodPut, http.MethodDelete
	const ns = "/v3/admin/ns/"
	in, svc, cl, op := &instanceHandlers{d}, &serviceHandlers{d}, &clientHandlers{d}, &operatorHandlers{d}
	bareRead, bareWrite := withBareName(read), withBareName(write)
	batch := d.validateWith(false, (*validator).checkBatch)
	return d.withDefaults(dialect.V3, dialect.ProgramRows(middleware.Naming, []middleware.Route{
		{Method: post, Path: ns + "service", Access: bareWrite, Do: svc.createV2},
		{Method: put, Path: ns + "service", Access: bareWrite, Do: svc.updateV2},
		{Method: del, Path: ns + "service", Access: bareWrite, Do: svc.removeV3},
		{Method: get, Path: ns + "service", Access: bareRead, Do: svc.serviceV3(svc.requireService)},
		{Method: get, Path: ns + "service/list", Access: listAccess, Do: svc.listV3(newAdminServiceView)},
		{Method: get, Path: ns + "service/subscribers", Access: bareRead, Do: svc.listSubscribersV3},
		{Method: get, Path: ns + "service/selector/types", Access: publicAccess, Do: selectorTypesV3},
		{Method: put, Path: ns + "cluster", Access: bareWrite, Do: svc.updateClusterV3},

		{Method: post, Path: ns + "instance", Access: bareWrite, Tag: in.distroTagV2, Do: in.registerV2},
		{Method: del, Path: ns + "instance", Access: bareWrite, Tag: in.distroTagV2, Do: in.deregisterV2},
		{Method: put, Path: ns + "instance", Access: bareWrite, Do: in.updateV2},
		{Method: get, Path: ns + "instance", Access: bareRead, Do: in.instanceV3},
		{Method: get, Path: ns + "instance/list", Access: bareRead, Validate: d.validateWith(false, (*validator).checkList), Do: in.listAll},
		{Method: put, Path: ns + "instance/partial", Access: bareWrite, Do: in.patchV3},
		{Method: put, Path: ns + "instance/metadata/batch", Access: bareWrite, Validate: batch, Do: in.batchMetadataV2},
		{Method: del, Path: ns + "instance/metadata/batch", Access: bareWrite, Validate: batch, Do: in.batchMetadataV2},

		{Method: put, Path: ns + "health/instance", Access: bareWrite, Do: in.forceHealthV2},
		{Method: get, Path: ns + "health/checkers", Access: publicAccess, Do: healthCheckersV3},

		{Method: get, Path: ns + "client/list", Access: adminRead, Do: cl.list},
		{Method: get, Path: ns + "client", Access: adminRead, Do: cl.clientV3},
		{Method: get, Path: ns + "client/publish/list", Access: adminRead, Do: cl.listPublicationsV3},
		{Method: get, Path: ns + "client/subscribe/list", Access: adminRead, Do: cl.listSubscriptionsV3},
		{Method: get, Path: ns + "client/service/publisher/list", Access: adminRead, Do: cl.listPublishersV3},
		{Method: get, Path: ns + "client/service/subscriber/list", Access: adminRead, Do: cl.listSubscribersV3},
		{Method: get, Path: ns + "client/distro", Access: adminRead, OneNode: true, Do: op.getOwner},

		{Method: get, Path: ns + "ops/switches", Access: adminRead, Do: op.getSwitchesV3},
		{Method: put, Path: ns + "ops/switches", Access: switchWrite, Do: op.setSwitchV2},
		{Method: get, Path: ns + "ops/metrics", Access: adminRead, OneNode: true, Do: op.metricsV3},
		{Method: put, Path: ns + "ops/log", Access: adminWrite, OneNode: true, Do: dialect.Saying("ok", op.setLogLevel)},
	}))
}
