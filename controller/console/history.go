package console

import (
	"cmp"
	"net/http"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/console/changes"
	"github.com/pharos-registry/pharos/service/namespace"
)

type historyHandlers struct {
	changeHistory *changes.Service
	namespaces    *namespace.Service
}

// ChangeHistoryRoutes returns the change history routes. Access to each event requires permission on the
// resource that it changed.
func ChangeHistoryRoutes(t *changes.Service, namespaces *namespace.Service) []middleware.Route {
	a := &historyHandlers{t, namespaces}
	read, write := middleware.ManageEach(middleware.Read, "console/timeline"), middleware.ManageEach(middleware.Write, "console/timeline")
	return middleware.DeclareSafe(safeParams, dialect.ExtRows(middleware.Core, []middleware.Route{
		{Method: http.MethodGet, Path: "/timeline", Access: read, Do: a.list},
		{Method: http.MethodPost, Path: "/timeline/undo", Access: write, Proposes: true, Action: "undo", Progress: middleware.OnRequest, Do: a.undo},
	}))
}

func (h *historyHandlers) list(q *middleware.Request) (any, error) {
	const maxEvents = 500
	f := form.Of(q)
	query := changes.Query{
		From: f.Moment("from"), To: f.Moment("to"), Namespace: f.Text("namespaceId"), Kinds: service.Items(f.Text("kinds")),
		Group: f.Text("groupName"), Name: f.Text("name"), User: f.Text("user"), Cursor: f.Text("cursor"), Limit: f.Limit(maxEvents),
		Without: service.Items(f.Text("without")),
	}
	if f.Err != nil {
		return nil, f.Err
	}
	return h.changeHistory.List(q.Context(), &query, q.Viewer())
}

func (h *historyHandlers) undo(q *middleware.Request) (any, error) {
	f := form.Of(q)
	u := changes.Undoing{IDs: service.Items(f.FullText("ids")), By: form.Signed(q), Viewer: q.Viewer(), Secrets: f.SecretsChoice()}
	ctx := f.AccessContext(q)
	if f.Err != nil {
		return nil, f.Err
	}
	u.By.Note = cmp.Or(u.By.Note, "undo")
	passed := map[auth.Resource]bool{} // the policy is read once for each namespace and kind
	u.May = func(r auth.Resource) error {
		if err := q.May(r, auth.Write); err != nil {
			return err
		}
		scope := auth.Resource{Namespace: r.Namespace, Kind: r.Kind}
		if r.Fixed != "" || r.Kind == auth.Owner || passed[scope] { // the write policy does not apply, or is met
			return nil
		}
		// A protected namespace must be confirmed. Only a config change can also require a note.
		in := []string{config.Namespace(r.Namespace)}
		var noted []string
		if r.Kind == auth.Config {
			noted = in
		}
		err := h.namespaces.Check(q.Context(), form.Consent(q), in, noted)
		passed[scope] = err == nil
		return err
	}
	return h.changeHistory.Undo(ctx, &u)
}
