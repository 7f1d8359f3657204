package controller

import (
	"context"

	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
)

// linearizable is the only valid value of middleware.ReadHeader.
const linearizable = "linearizable"

// requireReady returns the middleware that makes the client routes of a module respond with 503
// until the module is ready. The module's data may be incomplete until then, and SDKs retry a 503
// on the next node. Requests forwarded by a peer are exempt. If a request asks for a linearizable
// read, the middleware also waits until this node is up to date.
func (a *API) requireReady() middleware.Middleware {
	return func(r *middleware.Route, next middleware.Handler) middleware.Handler {
		if r.Module == middleware.Core || r.Access.Class != middleware.Client || a.o.Ready == nil {
			return next
		}
		return func(q *middleware.Request) (any, error) {
			if err := a.o.Ready(r.Module); err != nil && !q.FromPeer {
				return nil, service.Wrap(service.Unavailable, err, "server is STARTING now, please try again later!")
			}
			if level := q.Header(middleware.ReadHeader); level != "" {
				if err := a.awaitConsistency(q.Context(), level); err != nil {
					return nil, err
				}
			}
			return next(q)
		}
	}
}

// awaitConsistency blocks until this node can serve a read at the requested consistency level.
func (a *API) awaitConsistency(ctx context.Context, level string) error {
	switch {
	case level != linearizable:
		return service.Errorf(service.BadParam, "%s must be %s", middleware.ReadHeader, linearizable)
	case a.o.Current == nil:
		return nil
	default:
		return a.o.Current(ctx)
	}
}
