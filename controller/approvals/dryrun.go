package approvals

import (
	"context"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
)

// preview wraps a write handler so that it describes its changes and writes nothing.
func (h *handlers) preview(write middleware.Handler) middleware.Handler {
	return func(q *middleware.Request) (any, error) {
		p, err := h.Previews.OfWrite(q.Context(), h.actor(q), q.Route.Action, service.NamespaceID(form.Tenant(q)), func(ctx context.Context) error {
			return runWithContext(ctx, q, write)
		})
		if err == nil && len(p.Effects) > 0 { // the caller may write to the namespace
			p.NamespaceName = h.displayName(q.Context(), p.Namespace)
		}
		return p, err
	}
}

// displayName returns the name of a namespace if it differs from the ID. The name is optional, so a
// preview does not wait long for it.
func (h *handlers) displayName(ctx context.Context, id string) string {
	if h.Namespaces == nil {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	all, _ := h.Namespaces.KnownNames(ctx, func(other string) bool { return other == id })
	if len(all) != 1 || strings.EqualFold(all[0].Name, id) {
		return ""
	}
	return all[0].Name
}

// runWithContext calls a handler with a different context, and discards its response.
func runWithContext(ctx context.Context, q *middleware.Request, write middleware.Handler) error {
	request := q.Gin.Request
	defer func() { q.Gin.Request = request }()
	q.Gin.Request = request.WithContext(ctx)
	response, err := write(q)
	if r, ok := response.(dialect.Result); ok && err == nil && r.Code != 0 { // import and clone report errors this way
		return service.Errorf(service.BadParam, "%s", r.Message)
	}
	return err
}
