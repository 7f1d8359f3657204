package drafts

import (
	"context"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
)

// preview wraps a write handler so that it describes its changes and writes nothing.
func (h *handlers) preview(write middleware.Handler) middleware.Handler {
	return func(q *middleware.Request) (any, error) {
		return h.Drafts.Preview(q.Context(), h.actor(q), q.Route.Action, service.NamespaceID(form.Tenant(q)), func(ctx context.Context) error {
			return runWithContext(ctx, q, write)
		})
	}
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
