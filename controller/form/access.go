package form

import (
	"context"

	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/auth"
)

// AccessContext returns the context for a change of access. With the parameter force, the change proceeds
// even if it cuts off clients, and a warning header names them.
func (f *Form) AccessContext(q *middleware.Request) context.Context {
	ctx := auth.WithWarnings(q.Context(), q.Warn)
	if f.Strict("force") {
		return auth.WithForce(ctx)
	}
	return ctx
}
