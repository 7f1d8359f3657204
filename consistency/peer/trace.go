package peer

import "context"

// Tracer propagates distributed traces across calls. It must be safe for concurrent use.
type Tracer interface {
	// Send starts the client span of a call. parent is its W3C traceparent, or empty if the call is
	// not traced.
	Send(ctx context.Context, kind, addr string) (parent string, end func(error))
	// Receive starts the server span of a traced call.
	Receive(ctx context.Context, kind, parent string) (_ context.Context, end func(error))
	// Join returns ctx with the trace of the context named request attached. If ctx already has a
	// trace, Join returns ctx unchanged.
	Join(ctx, request context.Context) context.Context
}

// OnBehalf returns ctx with the trace of requestCtx attached, unless tracing is off or ctx already
// has a trace. A background loop uses it for the calls that it makes on a request's behalf.
func (n *Node) OnBehalf(ctx, requestCtx context.Context) context.Context {
	if n.opt.Tracer == nil {
		return ctx
	}
	return n.opt.Tracer.Join(ctx, requestCtx)
}

// withSpan wraps h in a server span if tracing is enabled on both nodes.
func (n *Node) withSpan(kind, traceParent string, h Handler) Handler {
	if n.opt.Tracer == nil || traceParent == "" {
		return h
	}
	return func(ctx context.Context, body []byte) ([]byte, error) {
		ctx, end := n.opt.Tracer.Receive(ctx, kind, traceParent)
		out, err := h(ctx, body)
		end(err)
		return out, err
	}
}
