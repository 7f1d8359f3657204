package browse

import (
	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/console/lists"
)

func (h *handlers) listClients(q *middleware.Request) (any, error) {
	f := form.Of(q)
	pageNo, size := f.Page()
	filter := lists.ClientFilter{Namespace: f.Text("namespaceId"), Kind: f.Text("kind"), Text: f.Text("q")}
	f.Search("q") // only validates the length
	if f.Err != nil {
		return nil, f.Err
	}
	rows := h.Peers.Need(pageNo, size) // the number of rows to request from each node
	all, nodes := h.clients.List(q.Context(), filter, rows, q.Viewer())
	return dialect.Gather(all, rows, pageNo, size, lists.CompareClients, nodes), nil
}

// getClient returns the details of one client.
func (h *handlers) getClient(q *middleware.Request) (any, error) {
	f := form.Of(q)
	id := f.FullText("clientId")
	if f.Err != nil {
		return nil, f.Err
	}
	return h.clients.One(q.Context(), id, q.Viewer())
}

// moveClient tells a gRPC client to reconnect to another node.
func (h *handlers) moveClient(q *middleware.Request) (any, error) {
	f := form.Of(q)
	id, to := f.FullText("clientId"), f.Text("to")
	if f.Err != nil {
		return nil, f.Err
	}
	return h.Nodes.Move(q.Context(), id, to)
}
