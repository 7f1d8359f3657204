package controller

import (
	"context"
	"errors"

	"github.com/pharos-registry/pharos/consistency/readiness"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
)

// linearizable is the only valid value of middleware.ReadHeader.
const linearizable = "linearizable"

// Readiness provides the Options.Ready of a server.
type Readiness struct{ Node *readiness.Tracker }

// Check returns an error if this node does not serve the clients of module m. For Core, it returns an
// error if this node serves nobody.
func (r Readiness) Check(m middleware.Module) error {
	switch m {
	case middleware.Core:
		return r.Node.Check(readiness.NoManagement)
	case middleware.Naming:
		return r.Node.Check(readiness.NoDiscovery)
	default:
		return r.Node.CheckConfigs()
	}
}

// requireReady returns the middleware that responds with 503 while this node does not serve a route. The
// client routes of a module wait for that module, whose data may be incomplete until then, and SDKs retry
// a 503 on the next node. Probes and requests forwarded by a peer are exempt. If a client asks for a
// linearizable read, the middleware also waits until this node is up to date.
func (a *API) requireReady() middleware.Middleware {
	return func(r *middleware.Route, next middleware.Handler) middleware.Handler {
		if a.o.Ready == nil || (r.OneNode && r.Access.Class == middleware.Public) {
			return next
		}
		module := r.Module
		if r.Access.Class != middleware.Client {
			module = middleware.Core
		}
		return func(q *middleware.Request) (any, error) {
			if err := a.o.Ready(module); err != nil && !q.FromPeer {
				return nil, toUnavailable(err)
			}
			if module == middleware.Core {
				return next(q)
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

func toUnavailable(reason error) error {
	if _, ok := errors.AsType[readiness.StartingError](reason); ok {
		return service.Wrap(service.Unavailable, reason, "server is STARTING now, please try again later!")
	}
	return service.Wrap(service.Unavailable, reason, "send the request to another node: "+reason.Error())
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
