package accounts

import (
	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
)

// withDefaultSearch adapts a v1 handler that requires the search parameter to v3, where it defaults
// to exact matching.
func withDefaultSearch(do middleware.Handler) middleware.Handler {
	return func(q *middleware.Request) (any, error) {
		if q.Params.Get("search") != "blur" {
			q.Params.Set("search", "accurate")
		}
		return do(q)
	}
}

func (h *userHandlers) createAdminV3(q *middleware.Request) (any, error) {
	v, err := h.createAdmin(q)
	if r, ok := v.(dialect.RestResult); ok { // an administrator already exists
		return dialect.NewResult(r.Code, "have admin user cannot use it.", nil), err
	}
	return v, err
}

// createV3 creates a user. Like v1, it rejects the username reserved for the first administrator.
func (h *userHandlers) createV3(q *middleware.Request) (any, error) {
	if q.Params.Get("username") == auth.AdminName {
		return nil, service.Errorf(service.BadParam, "the username '%s' is reserved for the first administrator; create that user with POST /v3/auth/user/admin", auth.AdminName).
			Because("reserved", "name", auth.AdminName).At("username")
	}
	return dialect.Unwrapped(h.create)(q)
}

func (h *userHandlers) hasPermission(q *middleware.Request) (any, error) {
	f := form.Of(q)
	role, resource, action := f.Declared("role", "String"), f.Declared("resource", "String"), f.Declared("action", "String")
	f.Keep(q.Viewer().MayGrant(resource))
	if f.Err != nil {
		return nil, f.Err
	}
	return h.Auth.HasPermission(role, resource, action), nil
}
