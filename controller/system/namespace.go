package system

import (
	"cmp"
	"strings"
	"unicode/utf8"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/controller/legal"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
)

// namespaceHandlers serves namespace management.
type namespaceHandlers struct{ Deps }

// namespaceView is a namespace in API responses.
type namespaceView struct {
	ID      string  `json:"namespace"`
	Name    string  `json:"namespaceShowName"`
	Desc    *string `json:"namespaceDesc"`
	Quota   int     `json:"quota"`
	Configs int64   `json:"configCount"`
	Type    int     `json:"type"`
}

// getOrList serves three v1 operations, selected by parameters: get one namespace, check whether
// one exists, or list them all.
func (h *namespaceHandlers) getOrList(q *middleware.Request) (any, error) {
	f := form.Of(q)
	all, exist := q.Params.Get("show") == "all", q.Params.Get("checkNamespaceIdExist") == "true"
	switch {
	case all && exist:
		return nil, service.Errorf(service.Internal, "Ambiguous handler methods mapped for '%s'", q.HTTP().URL.Path)
	case all:
		id := f.Declared("namespaceId", "String")
		if err := cmp.Or(f.Err, legal.NamespaceID(id)); err != nil {
			return nil, err
		}
		n, err := h.Namespaces.Get(q.Context(), id)
		if service.Is(err, service.NamespaceMissing) || (err == nil && !q.Viewer().Knows(n.ID)) {
			return nil, service.Errorf(service.Internal, "namespaceId [ %s ] not exist", id)
		}
		return namespaceView(n), err
	case exist:
		id := f.Declared("customNamespaceId", "String")
		if err := cmp.Or(f.Err, legal.NamespaceID(id)); err != nil {
			return nil, err
		}
		return h.exists(q, id)
	default:
		v, err := h.listV2(q)
		return dialect.RestOK(v), err
	}
}

// exists reports whether the namespace exists and is visible to the caller.
func (h *namespaceHandlers) exists(q *middleware.Request, id string) (bool, error) {
	found, err := h.Namespaces.Exists(q.Context(), id)
	return found && q.Viewer().Knows(id), err
}

func (h *namespaceHandlers) listV2(q *middleware.Request) (any, error) {
	all, err := h.Namespaces.Known(q.Context(), q.Viewer().Knows)
	views := make([]namespaceView, 0, len(all))
	for _, n := range all {
		views = append(views, namespaceView(n))
	}
	return views, err
}

func (h *namespaceHandlers) getV2(q *middleware.Request) (any, error) {
	f := form.Of(q)
	id := f.Declared("namespaceId", "String")
	if err := cmp.Or(f.Err, legal.NamespaceID(id)); err != nil {
		return nil, err
	}
	n, err := h.Namespaces.Get(q.Context(), id)
	return namespaceView(n), err
}

// createOrRestore creates a namespace. With inherit=true it restores a deleted namespace of the
// same ID instead.
func (h *namespaceHandlers) createOrRestore(q *middleware.Request, id, name string, desc *string) error {
	f := form.Of(q)
	switch inherit := f.Flag("inherit", false); {
	case f.Err != nil:
		return f.Err
	case inherit:
		return h.Namespaces.Restore(q.Context(), id, name, desc)
	}
	return h.Namespaces.Create(q.Context(), id, name, desc)
}

// create creates a namespace. If the service rejects the ID or name, the v1 response is false
// rather than an error.
func (h *namespaceHandlers) create(q *middleware.Request) (any, error) {
	f := form.Of(q)
	id, name := f.Declared("customNamespaceId", "String"), f.Declared("namespaceName", "String")
	if err := cmp.Or(f.Err, legal.NamespaceID(id), checkNamespaceName(name)); err != nil {
		return nil, err
	}
	return falseIfInvalid(h.createOrRestore(q, id, name, f.OrNil("namespaceDesc")))
}

func (h *namespaceHandlers) update(q *middleware.Request) (any, error) {
	f := form.Of(q)
	id, name := f.Declared("namespace", "String"), f.Declared("namespaceShowName", "String")
	if f.Err != nil {
		return nil, f.Err
	}
	return falseIfInvalid(h.Namespaces.Update(q.Context(), id, name, f.OrNil("namespaceDesc")))
}

// falseIfInvalid converts a NamespaceInvalid error to a false response.
func falseIfInvalid(err error) (any, error) {
	if service.Is(err, service.NamespaceInvalid) {
		return false, nil
	}
	return true, err
}

func (h *namespaceHandlers) createV2(q *middleware.Request) (any, error) {
	f := form.Of(q)
	id, name := f.Present("namespaceId"), f.Present("namespaceName")
	if err := cmp.Or(f.Err, legal.NamespaceID(id), checkNamespaceName(name)); err != nil {
		return nil, err
	}
	return true, h.createOrRestore(q, id, name, f.OrNil("namespaceDesc"))
}

func (h *namespaceHandlers) updateV2(q *middleware.Request) (any, error) {
	f := form.Of(q)
	id, name := f.Present("namespaceId"), f.Present("namespaceName")
	if err := cmp.Or(f.Err, legal.NamespaceID(id), checkNamespaceName(name)); err != nil {
		return nil, err
	}
	return true, h.Namespaces.Update(q.Context(), id, name, f.OrNil("namespaceDesc"))
}

func (h *namespaceHandlers) remove(q *middleware.Request) (any, error) {
	f := form.Of(q)
	id := f.Declared("namespaceId", "String")
	if err := cmp.Or(f.Err, legal.NamespaceID(id)); err != nil {
		return nil, err
	}
	return true, h.Namespaces.Remove(q.Context(), id)
}

// maxNameLen is the Nacos limit for a namespace name, in characters.
const maxNameLen = 256

func checkNamespaceName(v string) error {
	const name = "namespaceShowName"
	switch {
	case strings.TrimSpace(v) == "":
		return nil
	case utf8.RuneCountInString(v) > maxNameLen:
		return legal.TooLong(name, maxNameLen)
	}
	return legal.Without(name, v, "@#$%^&*")
}
