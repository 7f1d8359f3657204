// Package browse implements the HTTP handlers for the service, instance and client pages of the
// Pharos console.
package browse

import (
	"net/http"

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

// Deps holds the dependencies of the handlers.
type Deps struct {
	Naming    *naming.Service
	Nodes     *nodes.Service
	Peers     *peers.Nodes
	Auth      *auth.Service
	Listeners *listeners.Service // nil if the config module is disabled
	Causes    *health.Causes     // explains why instances are unhealthy
	Acts      *bulk.Acts         // applies changes to instances

	Availability lists.Availability
}

type handlers struct {
	Deps

	clients *lists.Clients
	events  *peers.Query[eventsQuery, instanceEvents]
}

// queryEvents is the name of the peer query for instance events.
const queryEvents = "happened"

// Routes returns routes to pass to dialect.ExtRows. It also registers peer query handlers, so it
// must be called before the node starts serving.
func Routes(d Deps) []middleware.Route {
	const get, post = http.MethodGet, http.MethodPost
	a := &handlers{Deps: d, clients: lists.NewClients(d.Naming, d.Listeners, d.Peers, d.Auth)}
	a.events = peers.NewQuery(d.Peers, queryEvents, func(q eventsQuery) instanceEvents { return a.localEvents(q.Service) })
	writeEach := middleware.ManageEach(middleware.Write, middleware.NamingResource)
	readEach := middleware.ManageEach(middleware.Read, middleware.NamingResource)
	return []middleware.Route{
		{Method: get, Path: "/services", Access: readEach, Do: a.listServices},
		{Method: get, Path: "/services/activity", Access: readEach, Do: a.listInstanceEvents},
		{Method: get, Path: "/instances", Access: readEach, Do: a.listInstances},
		{Method: post, Path: "/instances/batch", Access: writeEach, Action: "instance", Do: a.changeInstances},
		{Method: get, Path: "/clients", Access: readEach, Do: a.listClients},
		{Method: get, Path: "/client", Access: readEach, Do: a.getClient},
		{Method: post, Path: "/client/move", Access: middleware.Manage(middleware.Write, "/v1/core/cluster"), Do: a.moveClient},
	}
}
