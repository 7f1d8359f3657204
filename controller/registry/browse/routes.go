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

	clients *peers.Query[clientsQuery, clientRows]
	client  *peers.Query[clientQuery, clientDetail]
	events  *peers.Query[eventsQuery, instanceEvents]
}

// Names of peer queries.
const (
	queryClients = "clients"
	queryClient  = "client"
	queryEvents  = "happened"
)

// Routes returns routes to pass to dialect.ExtRows. It also registers peer query handlers, so it
// must be called before the node starts serving.
func Routes(d Deps) []middleware.Route {
	const get, post = http.MethodGet, http.MethodPost
	a := &handlers{Deps: d}
	a.clients = peers.NewQuery(d.Peers, queryClients, func(q clientsQuery) clientRows {
		return a.localClients(&q.Clients, d.Auth.Viewer(q.User), peers.Bounded(q.Rows))
	})
	a.client = peers.NewQuery(d.Peers, queryClient, func(q clientQuery) clientDetail { return a.localClient(q.ID, d.Auth.Viewer(q.User)) })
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

// visibleIn returns a predicate for the services that the viewer may see in namespace ns, or in any
// namespace if ns is empty.
func visibleIn(who auth.Viewer, ns string) func(naming.Key) bool {
	return func(k naming.Key) bool { return (ns == "" || k.Namespace == ns) && who.Sees(k.Resource()) }
}
