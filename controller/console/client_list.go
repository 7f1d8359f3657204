package console

import (
	"net/http"
	"slices"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/monitoring/clients"
)

type clientListHandlers struct{ clientList *clients.Service }

// ClientListRoutes returns the routes that list clients. For each client, a caller sees only the
// services and configs that the caller may read. Request counts cover all namespaces, so they
// require permission to read the cluster.
func ClientListRoutes(f *clients.Service) []middleware.Route {
	const get = http.MethodGet
	a, each := &clientListHandlers{f}, middleware.ManageEach(middleware.Read, middleware.NamingResource)
	return middleware.DeclareSafe(safeParams, slices.Concat(
		dialect.ExtRows(middleware.Core, []middleware.Route{ // available with either module
			{Method: get, Path: "/fleet", Access: each, ListsDenials: true, Do: a.listClients},
			{Method: get, Path: "/fleet/client", Access: each, Do: a.getClient},
			{Method: get, Path: "/fleet/loudest", Access: middleware.Manage(middleware.Read, "/v1/core/cluster"), Do: a.listLoudest},
		}),
		dialect.ExtRows(middleware.Config, []middleware.Route{
			{Method: get, Path: "/config/usedby", Access: middleware.Manage(middleware.Read, middleware.ConfigResource), Do: a.listConfigUsers},
		}),
	))
}

func (h *clientListHandlers) listClients(q *middleware.Request) (any, error) {
	f := form.Of(q)
	pageNo, size := f.Page()
	if f.Flag("all", false) {
		pageNo, size = 1, clients.All
	}
	f.Search("q") // only validates the length
	f.Search("namespaceId")
	filter := clients.Filter{Namespace: f.Text("namespaceId"), Text: f.Text("q"), Denied: f.Flag("denied", false), Outdated: f.Flag("outdated", false)}
	if f.Err != nil {
		return nil, f.Err
	}
	_, end := dialect.Window(clients.All, pageNo, size)
	found := h.clientList.List(q.Context(), filter, end, q.Viewer())
	from, to := dialect.Window(len(found.Clients), pageNo, size)
	return struct {
		dialect.Page[*clients.Client]

		Truncated     bool           `json:"truncated"`
		Nodes         []peers.Answer `json:"nodes"`
		ObservedSince int64          `json:"observedSince"`
		Restricted    bool           `json:"restricted"`
	}{
		dialect.NewPage(len(found.Clients)+found.More, pageNo, size, append([]*clients.Client{}, found.Clients[from:to]...)),
		found.Truncated, found.Nodes, found.ObservedSince, !q.Viewer().Admin(),
	}, nil
}

func (h *clientListHandlers) getClient(q *middleware.Request) (any, error) {
	f := form.Of(q)
	selected := clients.Selector{Name: f.FullText("client"), App: f.Text("app"), Account: f.Text("account"), Sender: f.Text("sender")}
	f.Search("client") // only validates the length
	if f.Err != nil {
		return nil, f.Err
	}
	c, answered, err := h.clientList.One(q.Context(), selected, q.Viewer())
	if err != nil {
		return nil, err
	}
	return clientView{*c, answered}, nil
}

type clientView struct {
	clients.Client

	Answered []peers.Answer `json:"answered"`
}

func (h *clientListHandlers) listLoudest(q *middleware.Request) (any, error) {
	return h.clientList.Loudest(q.Context()), nil
}

func (h *clientListHandlers) listConfigUsers(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k := f.ConfigKeyV3() // a stored name can contain any character
	if f.Err != nil {
		return nil, f.Err
	}
	return h.clientList.UsersOf(q.Context(), k, q.Viewer()), nil
}
