package rpc

import (
	"context"
	"errors"
	"strings"

	"github.com/pharos-registry/pharos/consistency/readiness"
	"github.com/pharos-registry/pharos/middleware"
)

// Backlog describes the changes that this node knows of, but has not applied.
type Backlog interface {
	// IsBehind reports whether there are such changes. It must be cheap.
	IsBehind() bool
	// Await waits briefly for the changes. It returns false if they are still missing, and another node is healthier.
	Await(context.Context) bool
	// NeedsSubstitute reports whether Await would return false immediately.
	NeedsSubstitute() bool
}

// errBehind has the code after which the SDKs connect to another node and repeat the request.
var errBehind = newThrownError(codeUnregistered, "this node has not applied the latest changes; connect to another node")

// isDraining reports whether clients are being sent to other nodes.
func (s *Server) isDraining() bool {
	return (s.o.Redirects != nil && s.o.Redirects()) || (s.o.Backlog != nil && s.o.Backlog.NeedsSubstitute())
}

// awaitBacklog waits until this node has applied the changes that it knows of. If that takes too long, it
// sends the client to a healthier node, or lets the request continue if there is none.
func (s *Server) awaitBacklog(ctx context.Context, c *Call) error {
	if s.o.Backlog == nil || !s.o.Backlog.IsBehind() {
		return nil
	}
	c.stream.Detach()
	if s.o.Backlog.Await(ctx) {
		return nil
	}
	return errBehind
}

func (c *Call) isFromPython() bool {
	return strings.HasPrefix(c.stream.UserAgent(), "grpc-python-asyncio")
}

// isStarted reports whether naming or config is ready.
func (s *Server) isStarted() bool {
	return s.o.Naming.Ready() || s.o.Ready == nil || s.o.Ready() == nil
}

// checkModuleReady returns an error if t's module is not ready.
func (s *Server) checkModuleReady(t *Type, c *Call) error {
	switch {
	case t.Module == middleware.Naming && !s.o.Naming.Ready(),
		t.Module == middleware.Config && s.o.Ready != nil && s.o.Ready() != nil:
		return s.unreadyError(t, c)
	default:
		return nil
	}
}

// unreadyError returns errStarting, or the real reason if this node is not starting. The client is then
// sent to another node, unless the shutdown is about to end its stream anyway. The Python SDK misses that
// end, and would raise the error to the application.
func (s *Server) unreadyError(t *Type, c *Call) error {
	if s.o.Ready == nil {
		return errStarting
	}
	reason := s.o.Ready()
	if _, isStarting := errors.AsType[readiness.StartingError](reason); isStarting || reason == nil {
		return errStarting
	}
	if s.stopping() && (!c.isFromPython() || t.Name == typeHealthCheck || t.Name == typeServerCheck) {
		return newThrownError(codeStarting, reason.Error())
	}
	return newThrownError(codeUnregistered, reason.Error())
}
