// Package tracing records OpenTelemetry spans for requests and for the writes and peer RPCs that
// they cause. Spans omit error messages, which may quote config content.
package tracing

import (
	"context"
	"net/http"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"
)

// W3C Trace Context headers.
const (
	parentHeader = "traceparent"
	stateHeader  = "tracestate"
)

// Tracer starts spans. It is safe for concurrent use.
type Tracer struct {
	spans trace.Tracer
	w3c   propagation.TraceContext
}

// New returns a Tracer that creates its spans with p.
func New(p trace.TracerProvider) *Tracer {
	return &Tracer{spans: p.Tracer("github.com/pharos-registry/pharos")}
}

// Serve starts the server span of a request. It continues the caller's trace if the headers carry
// one.
func (t *Tracer) Serve(ctx context.Context, name string, header func(string) string) (context.Context, trace.Span) {
	ctx = t.w3c.Extract(ctx, propagation.MapCarrier{parentHeader: header(parentHeader), stateHeader: header(stateHeader)})
	return t.spans.Start(ctx, name, trace.WithSpanKind(trace.SpanKindServer))
}

// Inject writes the trace context of ctx to the headers of an outgoing request.
func (t *Tracer) Inject(ctx context.Context, h http.Header) {
	t.w3c.Inject(ctx, propagation.HeaderCarrier(h))
}

// Step starts a child span for part of a request. It does nothing if ctx has no sampled span, as in
// background work.
func (t *Tracer) Step(ctx context.Context, name string, o ...trace.SpanStartOption) (_ context.Context, end func(error)) {
	if !isSampled(ctx) {
		return ctx, func(error) {}
	}
	ctx, span := t.spans.Start(ctx, name, o...)
	return ctx, func(err error) {
		if err != nil {
			span.SetStatus(codes.Error, "")
		}
		span.End()
	}
}

// Send starts the client span of a peer RPC to addr. It returns the traceparent value to send, or
// "" if ctx has no sampled span, and a function that ends the span. It implements peer.Tracer.
func (t *Tracer) Send(ctx context.Context, kind, addr string) (parent string, end func(error)) {
	ctx, end = t.Step(ctx, kind, trace.WithSpanKind(trace.SpanKindClient), trace.WithAttributes(attribute.String("pharos.peer", addr)))
	if !isSampled(ctx) {
		return "", end
	}
	headers := propagation.MapCarrier{}
	t.w3c.Inject(ctx, headers)
	return headers[parentHeader], end
}

// Receive starts the server span of a peer RPC, continuing the trace in the traceparent value
// parent. It starts no span if the trace is not sampled. It implements peer.Tracer.
func (t *Tracer) Receive(ctx context.Context, kind, parent string) (_ context.Context, end func(error)) {
	return t.Step(t.w3c.Extract(ctx, propagation.MapCarrier{parentHeader: parent}), kind, trace.WithSpanKind(trace.SpanKindServer))
}

// Join returns ctx with the span of request attached. It returns ctx unchanged if ctx already has a
// sampled span or request has none. It implements peer.Tracer.
func (*Tracer) Join(ctx, request context.Context) context.Context {
	if isSampled(ctx) || !isSampled(request) {
		return ctx
	}
	return trace.ContextWithSpanContext(ctx, trace.SpanContextFromContext(request))
}

func isSampled(ctx context.Context) bool { return trace.SpanContextFromContext(ctx).IsSampled() }
