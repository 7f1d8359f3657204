package peer

import "context"

// Tracer follows calls from node to node. It is safe for concurrent use.
type Tracer interface {
	// Send begins a call. parent is its W3C traceparent, "" if it is not traced.
	Send(ctx context.Context, kind, addr string) (parent string, end func(error))
	// Receive begins to serve a traced call.
	Receive(ctx context.Context, kind, parent string) (_ context.Context, end func(error))
	// Join returns ctx in the trace of request, unless it is in one already.
	Join(ctx, request context.Context) context.Context
}

// OnBehalf returns ctx for calls that a background loop makes for a request.
func (n *Node) OnBehalf(ctx, request context.Context) context.Context {
	if n.opt.Tracer == nil {
		return ctx
	}
	return n.opt.Tracer.Join(ctx, request)
}

// traced returns h inside a span, if both nodes trace.
func (n *Node) traced(kind, parent string, h Handler) Handler {
	if n.opt.Tracer == nil || parent == "" {
		return h
	}
	return func(ctx context.Context, body []byte) ([]byte, error) {
		ctx, end := n.opt.Tracer.Receive(ctx, kind, parent)
		out, err := h(ctx, body)
		end(err)
		return out, err
	}
}
