package rpc

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"time"

	"google.golang.org/grpc/metadata"

	"github.com/pharos-registry/pharos/consistency/lease"
	"github.com/pharos-registry/pharos/controller/rpc/internal/h2grpc"
	"github.com/pharos-registry/pharos/controller/rpc/internal/wire"
	"github.com/pharos-registry/pharos/controller/rpc/message"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/audit"
	"github.com/pharos-registry/pharos/service/monitoring/clients"
)

const (
	typeServerCheck = "ServerCheckRequest"
	typeHealthCheck = "HealthCheckRequest"
)

// unknownType stands in for an unregistered request type.
var unknownType = Type{Name: "unknown", Answer: typeError} //nolint:gochecknoglobals // read-only

// ServeUnary implements h2grpc.Handler. Once the payload is decoded the gRPC status is always OK,
// and errors are reported in the response payload.
func (t *transport) ServeUnary(stream *h2grpc.Stream, request []byte) (response [][]byte, err error) {
	payload, err := message.ParsePayload(request)
	if err != nil {
		return nil, err
	}
	c := &Call{transport: t, stream: stream, payload: &payload}
	response = t.server.handleRequest(stream, c)
	if c.rate.exceeded {
		select {
		case <-time.After(clients.OverLimitDelay):
		case <-stream.Done():
		}
	}
	return response, nil
}

// handleRequest dispatches a request and returns the encoded response. It also recovers from
// panics, logs failures and records metrics.
func (s *Server) handleRequest(ctx context.Context, c *Call) (out [][]byte) {
	start := time.Now()
	c.rate.arrived = start
	t := s.types[c.payload.Type]
	if t == nil {
		t = &unknownType
	}
	var err error
	defer func() {
		if v := recover(); v != nil {
			s.o.Log.Error("gRPC handler panicked", "type", t.Name, "panic", v)
			err = newThrownError(codeInternal, "internal error")
			out = t.encodeError(err)
		}
		elapsed := time.Since(start)
		s.o.Metrics.observe(t, err, elapsed)
		s.o.Requests.Count(httpStatus(err), elapsed)
	}()
	var v any
	if v, err = s.dispatch(ctx, t, c); err != nil {
		if x, ok := errors.AsType[*service.Error](err); ok && x.Err != nil {
			s.o.Log.Warn("gRPC request failed", "type", t.Name, "error", err)
		} else if httpStatus(err) == codeInternal {
			s.o.Log.Debug("gRPC request failed", "type", t.Name, "error", err)
		}
	}
	return compress(c.stream, c.list, t.encodeResponse(v, err))
}

// dispatch runs the connection checks, decodes the request and calls its handler. The checks follow
// the Nacos order, so a request with several problems gets the same error as from Nacos.
func (s *Server) dispatch(ctx context.Context, t *Type, c *Call) (any, error) {
	p := c.payload
	if wire.IsPeerType(p.Type) {
		return nil, newThrownError(codeInvalidRequest, " invoke "+p.Type+" from sdk is forbidden")
	}
	mustMove := t.Name == typeHealthCheck && s.isDraining() // see handleHealthCheck
	if !s.isStarted() && !mustMove {
		return nil, s.unreadyError(t, c)
	}
	if t == &unknownType {
		return nil, s.rejectUnknown(c)
	}
	c.Type, c.Conn = t, c.transport.client()
	if t.Name == typeServerCheck { // precedes setup, and its body is ignored
		return handleServerCheck(c.transport)
	}
	if c.Conn == nil {
		return nil, unregisteredError(c)
	}
	done, err := c.awaitTurn(ctx)
	if err != nil {
		return nil, err
	}
	defer done()
	if err := c.reserveDecoding(); err != nil {
		return nil, err
	}
	if c.request, err = t.parse(p.Body); err != nil {
		return nil, err
	}
	c.Conn.touch()
	if s.o.Observer.On() {
		return s.invokeTraced(ctx, c)
	}
	return s.invoke(ctx, c)
}

// invokeTraced wraps invoke with a trace span and the slow request log.
func (s *Server) invokeTraced(ctx context.Context, c *Call) (any, error) {
	if s.o.Observer.Tracer != nil { // the trace context may be in the HTTP/2 headers
		md := metadata.MD{}
		for _, f := range c.stream.Metadata() {
			md.Append(f.Name, f.Value)
		}
		ctx = metadata.NewIncomingContext(ctx, md)
	}
	ctx, end := s.o.Observer.Call(ctx, c.guardCall(c.request.resource()))
	v, err := s.invoke(ctx, c)
	end(c.User, httpStatus(err))
	return v, err
}

// invoke validates the request, authorizes the caller, runs the handler and writes the audit log.
func (s *Server) invoke(ctx context.Context, c *Call) (v any, err error) {
	t := c.Type
	if !s.o.NoParamCheck {
		if err := c.request.check(&s.limits); err != nil {
			return nil, &RefusalError{Code: codeInvalidParam, Msg: "Param check invalid:" + err.Error(), Fields: t.Failed}
		}
	}
	if t.Access.Class != middleware.Public {
		if err := s.awaitBacklog(ctx, c); err != nil {
			return nil, err
		}
		defer func() { s.writeAudit(c, err) }()
		if !t.Access.Each {
			if err = c.authorize(ctx, s.o.Guard, c.request.resource()); err != nil {
				return nil, toForbidden(t, err)
			}
		}
	}
	if err := s.checkModuleReady(t, c); err != nil {
		return nil, err
	}
	if t.Access.Action == middleware.Read { // the response may be large
		if err := c.stream.Reserve(0); err != nil {
			return nil, err
		}
	}
	return t.handler(ctx, c, c.request)
}

// authorize returns an error unless the caller may perform the request's action on r.
func (c *Call) authorize(ctx context.Context, g *middleware.Guard, r auth.Resource) error {
	return c.authorizeCall(ctx, g, c.guardCall(r))
}

// authorizeCall returns an error unless the caller may perform the described call and is within
// its rate limit. It sets c.User, and adds the login that authorized the call, if any, to the
// connection's logins.
func (c *Call) authorizeCall(ctx context.Context, g *middleware.Guard, call *middleware.Call) (err error) {
	if c.User, err = g.Admit(ctx, call); err == nil {
		c.Conn.logins.Add(call.Login)
		if call.Provisional {
			c.Conn.provisional.Store(true)
		}
		c.transport.http2.Memory.Trust()
	}
	return c.rate.apply(c.Conn.server.o.Limiter, c, err)
}

// trackUser arranges for the connection to close if the calling user is deleted, so that a new user
// with the same name cannot resume the connection's subscriptions. It does nothing if clients
// never need a login.
func (c *Call) trackUser() {
	if c.Conn.server.o.Guard.MayEnforceClients() {
		c.Conn.users.Add(c.User)
	}
}

// guardCall describes c and the resource r for the middleware.
func (c *Call) guardCall(r auth.Resource) *middleware.Call {
	return &middleware.Call{
		Name: c.Type.Name, Access: &c.Type.Access, Resource: r, Header: c.Header,
		Remote: c.Conn.Remote, Client: c.Conn.Version, App: c.Conn.App, Proxied: c.Conn.proxied,
		Reported: [2]string{c.Conn.ClientIP, c.payload.ClientIP}, Conn: c.transport.http2.NetConn(),
	}
}

// toForbidden converts an authorization error to a RefusalError with code 403, and returns other
// errors unchanged. A 403 in the request's own response type makes Java clients log in again.
func toForbidden(t *Type, err error) error {
	if p, ok := errors.AsType[*middleware.PageError](err); ok {
		return &RefusalError{Code: codeForbidden, Msg: p.Msg, Fields: t.Failed, auditText: middleware.DenialText(p)}
	}
	return err
}

// writeAudit records denied requests, and config writes within the rate limit, in the audit log. It
// ignores other requests.
func (s *Server) writeAudit(c *Call, err error) {
	a := c.Type.Access
	r, isRefusal := errors.AsType[*RefusalError](err)
	denied := isRefusal && r.Code == codeForbidden
	isConfigWrite := a.Action == middleware.Write && c.Type.Module == middleware.Config
	audited := denied || (isConfigWrite && !c.rate.exceeded)
	if !audited {
		return
	}
	c.stream.Detach()
	res := c.request.resource()
	rec := audit.Record{
		Time: time.Now(), User: c.User, Address: hostOf(c.Conn.Remote), Outcome: audit.Done,
		Method: "GRPC", Path: c.Type.Name, Resource: a.Resource, Before: c.Before, After: c.After,
		Params: map[string]string{"namespace": truncateLabel(res.Namespace), "group": truncateLabel(res.Group), "name": truncateLabel(res.Name)},
	}
	switch {
	case denied:
		rec.Outcome, rec.Error = audit.Denied, cmp.Or(r.auditText, r.Msg)
		if name := c.Header("username"); c.User == "" && name != "" && !auth.IsNamed(name) {
			rec.Params["username"] = truncateLabel(name) // the name is unverified, so it must not become rec.User
		}
	case isRefusal:
		rec.Outcome, rec.Error = audit.Failed, r.Msg
	case err != nil:
		rec.Outcome, rec.Error = audit.Failed, "error "+strconv.Itoa(httpStatus(err))
	}
	if e := s.o.Audit.Append(rec); e != nil {
		s.o.Log.Error("failed to write the audit log", "error", e)
	}
}

// unregisteredError returns the error for a request on a connection without a setup request. The
// code is normally 301.
//
// The Python (2.x) and Go (2.3.5) SDKs can miss the end of their stream, and treat a 3xx health
// check response as success, so they would never reconnect after a server restart. Their health
// checks get code 500 instead. The Python SDK is recognized by its user agent, and the Go SDK by
// health checks that continue for longer than resetTimeout.
func unregisteredError(c *Call) error {
	if c.Type.Name != "HealthCheckRequest" {
		return errUnregistered
	}
	now := lease.Now()
	first := &c.transport.firstEarlyCheck
	first.CompareAndSwap(0, now) // only the first health check sets it
	if now-first.Load() > resetTimeout.Milliseconds() || c.isFromPython() {
		return newThrownError(codeInternal, "Connection is unregistered.")
	}
	return errUnregistered
}
