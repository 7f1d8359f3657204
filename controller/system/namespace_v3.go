package system

import (
	"cmp"
	"net/http"
	"strings"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/controller/legal"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/namespace"
)

// internalNamespaceID converts a v3 namespace ID to the internal form, in which the public
// namespace is "".
func internalNamespaceID(id string) string {
	if id == service.PublicNamespace {
		return ""
	}
	return strings.TrimSpace(id)
}

// typePrivate is the v3 type of every namespace except the public one.
const typePrivate = 1

func viewV3(n namespace.Namespace) namespaceView {
	v := namespaceView(n)
	if v.ID == "" {
		v.ID = service.PublicNamespace
	}
	if v.Type != namespace.TypePublic {
		v.Type = typePrivate
	}
	return v
}

func (h *namespaceHandlers) listV3(q *middleware.Request) (any, error) {
	all, err := h.Namespaces.Known(q.Context(), q.Viewer().Knows)
	views := make([]namespaceView, 0, len(all))
	for _, n := range all {
		views = append(views, viewV3(n))
	}
	return views, err
}

func (h *namespaceHandlers) getV3(q *middleware.Request) (any, error) {
	f := form.Of(q)
	id := f.Present("namespaceId")
	if err := cmp.Or(f.Err, legal.NamespaceID(id)); err != nil {
		return nil, err
	}
	n, err := h.Namespaces.Get(q.Context(), internalNamespaceID(id))
	return viewV3(n), err
}

func (h *namespaceHandlers) existsV3(q *middleware.Request) (any, error) {
	id := q.Params.Get("customNamespaceId")
	if err := legal.NamespaceID(id); err != nil {
		return nil, err
	}
	if id == service.PublicNamespace {
		return true, nil
	}
	return h.exists(q, id)
}

// namespaceExistsError returns the v3 error for creating a namespace that already exists.
func namespaceExistsError(id string) error {
	what := "namespaceId [" + id + "]"
	if id == service.PublicNamespace {
		what += " is default namespace id and"
	}
	exists := service.Errorf(service.Conflict, "%s already exist.", what).Because("exists", "name", id).At("namespaceId")
	return dialect.Recoded(dialect.Wire{Status: http.StatusBadRequest, Code: 22002, Text: "namespace already exist"}, exists)
}

func (h *namespaceHandlers) createV3(q *middleware.Request) (any, error) {
	f := form.Of(q)
	id, name := strings.TrimSpace(q.Params.Get("customNamespaceId")), f.Present("namespaceName")
	if err := cmp.Or(f.Err, legal.NamespaceID(id), checkNamespaceName(name)); err != nil {
		return nil, err
	}
	return h.createNew(q, id, name, f.OrNil("namespaceDesc"))
}

// createAsAdmin creates a namespace for the admin API. It leaves name validation to the service,
// whose errors match that API.
func (h *namespaceHandlers) createAsAdmin(q *middleware.Request) (any, error) {
	f := form.Of(q)
	id, name := f.Present("namespaceId"), f.Present("namespaceName")
	if f.Err != nil {
		return nil, f.Err
	}
	return h.createNew(q, strings.TrimSpace(id), name, f.OrNil("namespaceDesc"))
}

func (h *namespaceHandlers) createNew(q *middleware.Request, id, name string, desc *string) (any, error) {
	found, err := h.Namespaces.Exists(q.Context(), id)
	switch {
	case err != nil:
		return nil, err
	case found, id == service.PublicNamespace:
		return nil, namespaceExistsError(id)
	}
	return true, h.createOrRestore(q, id, name, desc)
}

func (h *namespaceHandlers) updateAsAdmin(q *middleware.Request) (any, error) {
	f := form.Of(q)
	id, name := f.Present("namespaceId"), f.Present("namespaceName")
	if f.Err != nil {
		return nil, f.Err
	}
	return true, h.Namespaces.Update(q.Context(), id, name, f.OrNil("namespaceDesc"))
}

// countByID returns 1 if a stored namespace that is visible to the caller has the requested ID, and
// otherwise 0. The public namespace is not stored.
func (h *namespaceHandlers) countByID(q *middleware.Request) (any, error) {
	f := form.Of(q)
	id := f.Declared("namespaceId", "String")
	if f.Err != nil {
		return nil, f.Err
	}
	if found, err := h.exists(q, id); !found {
		return 0, err
	}
	return 1, nil
}
